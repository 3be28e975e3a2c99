//! Histories with events about the health of the cluster: progress, settings, attempt ids, and the order of publishes.

use zonemq_history::Invariant;
use zonemq_history::event::{EventKind, Health, NewMessage, Operation, Outcome, Settings};

use crate::builder::{HistoryBuilder, fifo, message, standard, violated};

/// The violations of the same requests without a known state, and in each state from worst to best.
fn by_state(settings: &Settings, requests: impl Fn(&mut HistoryBuilder)) -> [Vec<Invariant>; 4] {
    let states = [Health::Faulty, Health::Connected, Health::Healthy].map(Some);
    [None, states[0], states[1], states[2]].map(|state| {
        let mut builder = HistoryBuilder::with("q", settings.clone());
        builder.queue_groups();
        if let Some(state) = state {
            builder.event(EventKind::Health { state });
        }
        requests(&mut builder);
        builder.drained("q");
        violated(&builder)
    })
}

/// The expected result of [`by_state`] if `invariant` is violated in the states from index `first` on.
fn from(first: usize, invariant: Invariant) -> [Vec<Invariant>; 4] {
    [0, 1, 2, 3].map(|at| Vec::from_iter((at >= first).then_some(invariant)))
}

const NONE: [Vec<Invariant>; 4] = [const { Vec::new() }; 4];

#[test]
fn request_without_a_result_is_a_violation_only_in_a_healthy_cluster() {
    let verdicts = by_state(&standard(), |it| {
        it.send("q", "first", "1");
        it.consume("q", "first", "1", 1);
        it.try_to_send("q", "lost");
    });
    assert_eq!(verdicts, from(3, Invariant::AnswersInTime));
}

#[test]
fn empty_receive_is_a_violation_if_a_message_was_available_and_all_nodes_were_connected() {
    let requests = |it: &mut HistoryBuilder| {
        it.send("q", "first", "1");
        it.deliver("q", Vec::new());
        it.wait(1_000);
        it.consume("q", "first", "1", 1);
    };
    let verdicts = by_state(&standard(), requests);
    assert_eq!(verdicts, from(2, Invariant::EmptyReceives));
    let delayed = Settings { delay_millis: 1_000, ..standard() };
    assert_eq!(by_state(&delayed, requests), NONE);
}

#[test]
fn empty_long_poll_is_a_violation_if_a_message_arrived_a_second_before_its_end() {
    let with_rest_of = |millis: u64| {
        by_state(&standard(), |it| {
            let client = "waiting".to_owned();
            let call = u64::MAX;
            let operation = Operation::Receive {
                queue: "q".to_owned(),
                visibility_millis: None,
                attempt: None,
                wait_millis: Some(5_000),
            };
            it.event(EventKind::Invoke { client, call, operation });
            it.wait(5_000 - millis);
            it.send("q", "first", "1");
            it.wait(millis);
            let messages = Vec::new();
            let outcome = Outcome::Received { messages };
            it.event(EventKind::Ok { call, outcome });
            it.consume("q", "first", "1", 1);
        })
    };
    assert_eq!(with_rest_of(1_100), from(2, Invariant::EmptyReceives));
    assert_eq!(with_rest_of(900), NONE);
}

#[test]
fn receive_may_be_empty_while_the_message_group_has_a_message_in_flight() {
    let verdicts = by_state(&fifo(), |it| {
        it.send_to_group("q", "g", "1", 1);
        it.send_to_group("q", "g", "2", 2);
        for next in [("1", 1), ("2", 2)] {
            let handles = it.receive_from_group("q", "g", &[next]);
            it.deliver("q", Vec::new());
            it.delete("q", &handles[0]);
        }
    });
    assert_eq!(verdicts, NONE);
}

#[test]
fn acknowledged_change_of_a_setting_holds_and_one_without_a_result_may() {
    let probed_after = |revoked: Option<Outcome>| {
        by_state(&standard(), |it| {
            it.send("q", "first", "1");
            it.consume("q", "first", "1", 1);
            it.event(EventKind::Health { state: Health::Faulty });
            let queue = "q".to_owned();
            let setting = "permission".to_owned();
            for (on, outcome) in [(true, Some(Outcome::Done)), (false, revoked.clone())] {
                let queue = queue.clone();
                let setting = setting.clone();
                it.call(Operation::Change { queue, setting, on }, outcome);
            }
            let seen = Outcome::Probed { on: true };
            it.call(Operation::Probe { queue, setting }, Some(seen));
        })
    };
    let verdicts = probed_after(Some(Outcome::Done));
    assert_eq!(verdicts, from(0, Invariant::Settings));
    assert_eq!(probed_after(None), NONE);
}

#[test]
fn repeated_attempt_gets_the_same_messages_unless_their_partition_may_be_unavailable() {
    let requests = |it: &mut HistoryBuilder| {
        it.send_to_group("q", "g", "1", 1);
        let mut delivery = it.delivery("1", "1", 1);
        delivery.group = Some("g".to_owned());
        for messages in [vec![delivery.clone()], Vec::new()] {
            let receive = Operation::Receive {
                queue: "q".to_owned(),
                visibility_millis: None,
                attempt: Some("attempt".to_owned()),
                wait_millis: None,
            };
            it.call(receive, Some(Outcome::Received { messages }));
        }
        it.delete("q", &delivery.handle);
    };
    assert_eq!(by_state(&fifo(), requests), from(1, Invariant::AttemptIds));
    let spreadable = Settings { deduplicates_by_group: true, ..fifo() };
    let verdicts = by_state(&spreadable, requests);
    assert_eq!(verdicts, from(2, Invariant::AttemptIds));
}

#[test]
fn send_stays_behind_an_acknowledged_publish_unless_its_topic_may_be_unavailable() {
    let subscribed = Settings { subscribed: true, ..fifo() };
    let verdicts = by_state(&subscribed, |it| {
        let published = NewMessage { group: Some("g".to_owned()), published: true, ..message("published") };
        it.send_message("q", published, "published", None);
        it.send_to_group("q", "g", "sent", 1);
        for handle in it.receive_from_group("q", "g", &[("sent", 1), ("published", 2)]) {
            it.delete("q", &handle);
        }
    });
    assert_eq!(verdicts, from(2, Invariant::GroupOrder));
}

#[test]
fn published_message_that_is_first_seen_as_a_dead_letter_has_no_known_place() {
    let subscribed = Settings { subscribed: true, ..fifo() };
    let is_out_of_order = |source: Option<&str>| {
        let mut builder = HistoryBuilder::with("q", subscribed.clone());
        builder.queue_groups();
        let state = Health::Healthy;
        builder.event(EventKind::Health { state });
        let published = NewMessage { group: Some("g".to_owned()), published: true, ..message("published") };
        builder.send_message("q", published, "published", None);
        builder.send_to_group("q", "g", "sent", 1);
        let handles = builder.receive_from_group("q", "g", &[("sent", 1)]);
        builder.delete("q", &handles[0]);
        let mut late = builder.delivery("published", "published", 2);
        late.group = Some("g".to_owned());
        late.sequence_number = Some("2".to_owned());
        late.dead_letter_source = source.map(str::to_owned);
        let handles = builder.deliver("q", vec![late]);
        builder.delete("q", &handles[0]);
        builder.drained("q");
        violated(&builder).contains(&Invariant::GroupOrder)
    };
    assert!(is_out_of_order(None));
    assert!(!is_out_of_order(Some("other")));
}
