use zonemq_queue::testing::queue_key;

use super::*;

pub(super) fn reading(name: &str, visible: u64, sent: u64) -> QueueRecord {
    let reading = QueueReading {
        key: queue_key(name),
        holds: QueueStatistics { visible, ..QueueStatistics::default() },
        oldest_age_millis: None,
        moved: Counts { sent, ..Counts::default() },
    };
    QueueRecord { reading, waiting_since: None, duplicates: 0 }
}

fn step(number: u64) -> Millis {
    Millis(number * STEP_MILLIS)
}

pub(super) fn moment(number: u64) -> Moment {
    Moment { at: step(number), ..Moment::default() }
}

fn history(readings: &[&[QueueRecord]], max_points: usize) -> History {
    let mut history = History::default();
    for (number, queues) in (1..).zip(readings) {
        history.record(moment(number), queues, max_points);
    }
    history
}

#[test]
fn empty_replica_knows_the_beginning_of_its_group_only_in_the_first_term() {
    for (term, expected) in [(1, Some(0)), (2, None)] {
        let history = QueueHistory::default();
        history.begin(1, true);
        history.note_term(term, false, step(0));
        history.record(moment(1), &[]);
        assert_eq!(history.0.lock().own.steps[0].standing.first_term, expected);
    }
}

#[test]
fn queue_history_shows_depth_and_throughput() {
    let history = history(
        &[
            &[reading("a", 0, 0), reading("b", 5, 5)],
            &[reading("a", 2, 2), reading("b", 5, 5)],
            &[reading("a", 2, 2), reading("b", 5, 5)],
            &[reading("a", 1, 12), reading("b", 5, 5)],
        ],
        MAX_POINTS,
    );
    let window = Window { from_millis: 0, interval_millis: 2 * STEP_MILLIS, intervals: 3 };
    let curves = history.curves(&queue_key("a"), window);
    assert_eq!(curves.visible, [Some(2), Some(1), None]);
    assert_eq!(curves.sent, [2, 10, 0]);
    assert_eq!(history.curves(&queue_key("b"), window).visible, [Some(5), Some(5), None]);
    assert_eq!(history.points, 3, "idle queues take no memory");
    assert!((history.rates(&queue_key("a")).sent - 1.0).abs() < 1e-9);
}

#[test]
fn idle_queue_keeps_its_history_when_old_samples_are_evicted() {
    let busy = |number| [reading("busy", number, number), reading("old", 7, 7)];
    let readings: Vec<_> = (1..=9).map(busy).collect();
    let readings: Vec<&[QueueRecord]> = readings.iter().map(<[_; 2]>::as_slice).collect();
    let history = history(&readings, 3);
    assert_eq!(history.steps.len(), 3);
    let window = Window { from_millis: 6 * STEP_MILLIS, interval_millis: STEP_MILLIS, intervals: 3 };
    assert_eq!(history.curves(&queue_key("old"), window).visible, [Some(7); 3]);
}

#[test]
fn recreated_queue_starts_with_an_empty_history() {
    let history = history(&[&[reading("a", 9, 9)], &[], &[reading("a", 1, 1)]], MAX_POINTS);
    let window = Window { from_millis: 0, interval_millis: STEP_MILLIS, intervals: 3 };
    let curves = history.curves(&queue_key("a"), window);
    assert_eq!(curves.visible, [Some(0), Some(0), Some(1)]);
    assert_eq!(curves.sent, [0, 0, 1]);
}

#[test]
fn default_time_window_covers_the_recorded_history() {
    let queue_history = QueueHistory::default();
    queue_history.record(moment(100), &[]);
    let window = queue_history.window(Millis(step(103).0 + 7), 4);
    assert_eq!(window.interval_millis, STEP_MILLIS);
    assert_eq!(window.from_millis, step(100).0);
    let later = queue_history.window(step(10_000), 60);
    assert_eq!(later.interval_millis, 60_000);
}

#[test]
fn seven_thousand_busy_queues_keep_an_hour_of_exact_minutes() {
    let share = 2 * MAX_POINTS / 7_000;
    let queue = &queue_key("a");
    let mut merged = History::default();
    let mut exact = History::default();
    for number in 1..=1_001 {
        let mut moment = moment(number);
        moment.standing.first_term = Some(number - 1);
        moment.standing.last_term = number;
        moment.standing.led_terms.insert(number);
        let queues = [reading("a", number, 3 * number), reading("b", 0, number)];
        merged.record(moment.clone(), &queues, share);
        exact.record(moment, &queues, MAX_POINTS);
        assert!(merged.steps.iter().map(|it| it.changed.len()).sum::<usize>() <= share);
    }
    assert_eq!(merged.periods(queue, 60, |_| true).len(), 60);
    assert_eq!(merged.periods(queue, 60, |_| true), exact.periods(queue, 60, |_| true));
    for seconds in [5, 10, 20, 30] {
        let few = merged.periods(queue, seconds, |_| true);
        let all = exact.periods(queue, seconds, |_| true);
        assert!(few.len() as u64 >= 60 / seconds);
        assert!(few.iter().all(|(start, period)| all[start] == *period));
    }
    let window = Window { from_millis: step(300).0, interval_millis: STEP_MILLIS, intervals: 700 };
    assert_eq!(merged.curves(queue, window).sent, [3; 700]);
}
