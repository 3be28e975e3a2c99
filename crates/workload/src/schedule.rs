//! When the sends of each sender were due, including those that it did not make because it waited for a response.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use zonemq_report::DueSends;
use zonemq_scenario::Pace;

/// The sends of all senders, by their names. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Schedules(Arc<Mutex<BTreeMap<String, Vec<Send>>>>);

/// A send with its retries. Times are those of the scenario.
#[derive(Clone, Copy, Debug)]
struct Send {
    due: Duration,
    began: Duration,
    ended: Option<Duration>,
    is_acknowledged: bool,
}

impl Schedules {
    /// Notes a sender, even if it never sends.
    pub(crate) fn add(&self, sender: &str) {
        self.0.lock().insert(sender.to_owned(), Vec::new());
    }

    pub(crate) fn senders(&self) -> Vec<String> {
        self.0.lock().keys().cloned().collect()
    }

    pub(crate) fn begin(&self, sender: &str, due: Duration, began: Duration) {
        let send = Send { due, began, ended: None, is_acknowledged: false };
        self.0.lock().entry(sender.to_owned()).or_default().push(send);
    }

    pub(crate) fn end(&self, sender: &str, now: Duration, is_acknowledged: bool) {
        if let Some(last) = self.0.lock().get_mut(sender).and_then(|it| it.last_mut()) {
            last.ended = Some(now);
            last.is_acknowledged = is_acknowledged;
        }
    }

    /// A warning if the senders, and not the cluster, have limited the measured availability. That is so if many
    /// requests were answered within the deadline, but began late because they had waited for an earlier request.
    pub(crate) fn warning(&self, deadline: Duration) -> Option<String> {
        let by_sender = self.0.lock();
        let sends = by_sender.values().flatten();
        let was_held_up = |it: &&Send| {
            let ended = it.ended.filter(|_| it.is_acknowledged);
            ended.is_some_and(|at| at <= it.began + deadline && at > it.due + deadline)
        };
        let late = sends.clone().filter(was_held_up).count();
        let total = sends.count();
        (late * 20 > total).then(|| {
            format!(
                "{late} of {total} sends were late only because their sender waited for an earlier response: \
                 [arrivals] sends without waiting"
            )
        })
    }

    /// The sends of a sender that were due before `until`.
    pub(crate) fn due_sends(&self, sender: &str, pace: Pace, until: Duration) -> DueSends {
        let by_sender = self.0.lock();
        let sends = by_sender.get(sender).map_or(&[][..], Vec::as_slice);
        let made = &sends[..sends.partition_point(|send| send.due < until)];
        let mut due = DueSends::default();
        let mut count = |send: Send| match send.ended.filter(|_| send.is_acknowledged) {
            Some(ended) => due.latencies.push(micros(ended.saturating_sub(send.due))),
            None => due.unacknowledged += 1,
        };
        made.iter().copied().for_each(&mut count);
        let period = period(pace, made);
        if let Pace::Pause(_) = pace {
            for send in made {
                // While this send waited for several periods, further sends were due. Count them with its result.
                let end = send.ended.map_or(until, |it| it.saturating_sub(period));
                let times = (1..).map(|number| send.due + period * number);
                for due in times.take_while(|due| *due < end.min(until)) {
                    count(Send { due, ..*send });
                }
            }
        }
        // A sender at a fixed rate catches up, so only the end of its schedule can be left out.
        let unsent_from = match (made.last(), pace) {
            (None, _) => Duration::ZERO,
            (Some(last), Pace::Interval(_)) if made.len() == sends.len() => last.due + period,
            (Some(_), _) => until,
        };
        due.unacknowledged += micros(until.saturating_sub(unsent_from)).div_ceil(micros(period));
        due
    }
}

/// The time between two sends if nothing delays them. At least a microsecond.
fn period(pace: Pace, sends: &[Send]) -> Duration {
    match pace {
        Pace::Interval(interval) => interval.max(Duration::from_micros(1)),
        Pace::Pause(pause) => {
            let acknowledged = sends.iter().filter(|send| send.is_acknowledged);
            let latencies = acknowledged.filter_map(|it| Some(it.ended?.saturating_sub(it.due)));
            let mut latencies: Vec<Duration> = latencies.collect();
            latencies.sort_unstable();
            let median = latencies.get(latencies.len().saturating_sub(1) / 2);
            (pause + median.copied().unwrap_or_default()).max(Duration::from_millis(1))
        }
    }
}

pub(crate) fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The latencies in milliseconds, and the number of unacknowledged sends, in the first second.
    fn due(pace: Pace, sends: &[(u64, Option<u64>)]) -> (Vec<u64>, u64) {
        let schedules = Schedules::default();
        for (due, acknowledged) in sends {
            schedules.begin("s", Duration::from_millis(*due), Duration::ZERO);
            if let Some(at) = acknowledged {
                schedules.end("s", Duration::from_millis(*at), true);
            }
        }
        let due = schedules.due_sends("s", pace, Duration::from_secs(1));
        let latencies = due.latencies.iter().map(|micros| micros / 1000);
        (latencies.collect(), due.unacknowledged)
    }

    #[test]
    fn a_sender_at_a_fixed_rate_is_measured_against_its_whole_schedule() {
        let pace = Pace::Interval(Duration::from_millis(200));
        let late = [(0, Some(500)), (200, Some(510)), (400, None)];
        assert_eq!(due(pace, &late), (vec![500, 310], 3));
        assert_eq!(due(pace, &[]), (vec![], 5), "it never had a queue");
    }

    #[test]
    fn senders_that_are_their_own_limit_get_a_warning() {
        let warning = |began| {
            let schedules = Schedules::default();
            let at = Duration::from_secs;
            schedules.begin("s", at(0), at(began));
            schedules.end("s", at(5), true);
            schedules.warning(at(1))
        };
        assert_eq!(warning(0), None, "the cluster was slow");
        assert!(warning(4).unwrap().starts_with("1 of 1 sends were late only"));
    }

    #[test]
    fn a_long_wait_of_a_sender_with_a_pause_counts_for_each_send_that_it_has_displaced() {
        let pace = Pace::Pause(Duration::from_millis(90));
        let sends = [(0, Some(10)), (100, Some(110)), (200, Some(610)), (700, None)];
        assert_eq!(due(pace, &sends), (vec![10, 10, 410, 310, 210, 110], 3));
    }
}
