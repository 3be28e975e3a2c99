//! Histories that break or keep the guarantees of FIFO queues: order, fairness, sequence numbers, deduplication.

use zonemq_history::Invariant;
use zonemq_history::event::Settings;

use crate::builder::{HistoryBuilder, fifo, message, passes, violated};

#[test]
fn delivery_while_an_earlier_message_of_the_group_is_in_flight_is_a_violation() {
    let mut builder = HistoryBuilder::with("q", fifo());
    for number in 1..=3 {
        builder.send_to_group("q", "g", &number.to_string(), number);
    }
    let one = builder.receive_from_group("q", "g", &[("1", 1)]);
    builder.receive_from_group("q", "g", &[("2", 2)]);
    assert_eq!(violated(&builder), [Invariant::GroupOrder], "1 is in flight");
    assert_eq!(one.len(), 1);
}

#[test]
fn message_group_may_continue_after_its_earlier_messages_are_deleted() {
    let mut builder = HistoryBuilder::with("q", fifo());
    for number in 1..=4 {
        builder.send_to_group("q", "g", &number.to_string(), number);
    }
    let first = builder.receive_from_group("q", "g", &[("1", 1), ("2", 2)]);
    builder.delete("q", &first[0]);
    builder.try_to_delete("q", &first[1]);
    let rest = builder.receive_from_group("q", "g", &[("3", 3), ("4", 4)]);
    for handle in rest {
        builder.delete("q", &handle);
    }
    builder.drained("q");
    passes(&builder);
}

#[test]
fn gap_or_reordering_within_one_receive_is_a_violation() {
    for answer in [&[("1", 1), ("3", 3)][..], &[("2", 2), ("1", 1)]] {
        let mut builder = HistoryBuilder::with("q", fifo());
        for number in 1..=3 {
            builder.send_to_group("q", "g", &number.to_string(), number);
        }
        builder.receive_from_group("q", "g", answer);
        assert_eq!(violated(&builder), [Invariant::GroupOrder]);
    }
}

#[test]
fn redelivery_ahead_of_a_waiting_message_group_is_a_violation() {
    for (rules, is_served, expected) in [
        (3, false, &[Invariant::GroupTurns][..]),
        (3, true, &[]),
        // Earlier rules versions do not guarantee fairness.
        (2, false, &[]),
    ] {
        let mut builder = HistoryBuilder::with("q", fifo());
        builder.rules(rules);
        builder.send_to_group("q", "fails", "bad", 1);
        builder.send_to_group("q", "waits", "good", 2);
        builder.receive_from_group("q", "fails", &[("bad", 1)]);
        let mut handles = Vec::new();
        if is_served {
            handles = builder.receive_from_group("q", "waits", &[("good", 2)]);
        }
        builder.wait(40_000);
        handles.push(builder.receive_again("q", "fails", "bad", 2));
        if !is_served {
            handles.extend(builder.receive_from_group("q", "waits", &[("good", 2)]));
        }
        for handle in handles {
            builder.delete("q", &handle);
        }
        builder.drained("q");
        assert_eq!(violated(&builder), expected, "rules {rules}, {is_served}");
    }
}

#[test]
fn group_fairness_is_relaxed_only_for_published_messages_with_queue_groups() {
    for (subscribed, has_queue_groups) in [(true, true), (true, false), (false, true)] {
        let mut builder = HistoryBuilder::with("q", Settings { subscribed, ..fifo() });
        builder.rules(3);
        if has_queue_groups {
            builder.queue_groups();
        }
        builder.send_to_group("q", "fails", "bad", 1);
        builder.send_to_group("q", "waits", "good", 2);
        builder.receive_from_group("q", "fails", &[("bad", 1)]);
        builder.wait(40_000);
        let again = builder.receive_again("q", "fails", "bad", 2);
        builder.delete("q", &again);
        let late = builder.receive_from_group("q", "waits", &[("good", 2)]);
        builder.delete("q", &late[0]);
        builder.drained("q");
        assert_eq!(violated(&builder).is_empty(), subscribed && has_queue_groups);
    }
}

#[test]
fn receive_may_skip_a_group_whose_first_message_is_in_flight() {
    let mut builder = HistoryBuilder::with("q", fifo());
    builder.rules(3);
    builder.send_to_group("q", "fails", "bad", 1);
    builder.send_to_group("q", "waits", "first", 2);
    builder.send_to_group("q", "waits", "second", 3);
    let first = builder.receive_from_group("q", "waits", &[("first", 2)]);
    builder.receive_from_group("q", "fails", &[("bad", 1)]);
    builder.wait(20_000);
    builder.change_visibility("q", &first[0], 30_000);
    builder.wait(20_000);
    let bad = builder.receive_again("q", "fails", "bad", 2);
    builder.delete("q", &first[0]);
    let second = builder.receive_from_group("q", "waits", &[("second", 3)]);
    builder.delete("q", &second[0]);
    builder.delete("q", &bad);
    builder.drained("q");
    passes(&builder);
}

#[test]
fn sequence_numbers_must_increase() {
    let mut builder = HistoryBuilder::with("q", fifo());
    builder.send_to_group("q", "g", "a", 5);
    builder.send_to_group("q", "g", "b", 5);
    assert_eq!(violated(&builder), [Invariant::SequenceNumbers]);
}

#[test]
fn retried_send_may_return_the_sequence_number_of_the_first_attempt() {
    let mut builder = HistoryBuilder::with("q", fifo());
    let mut first = message("a");
    first.group = Some("g".to_owned());
    first.deduplication_id = Some("d".to_owned());
    builder.try_to_send_message("q", first.clone());
    builder.send_to_group("q", "g", "b", 2);
    builder.send_message("q", first, "a", Some(1));
    for handle in builder.receive_from_group("q", "g", &[("a", 1), ("b", 2)]) {
        builder.delete("q", &handle);
    }
    builder.drained("q");
    passes(&builder);
}

#[test]
fn resend_after_the_deduplication_window_is_ordered_as_a_new_message() {
    let mut builder = HistoryBuilder::with("q", fifo());
    let mut again = message("a");
    again.group = Some("g".to_owned());
    again.deduplication_id = Some("d".to_owned());
    builder.send_message("q", again.clone(), "older", Some(1));
    let first = builder.receive("q", "a", "older", 1);
    builder.delete("q", &first);
    builder.wait(301_000);
    builder.send_to_group("q", "g", "b", 2);
    builder.send_message("q", again, "a", Some(3));
    for handle in builder.receive_from_group("q", "g", &[("b", 2), ("a", 3)]) {
        builder.delete("q", &handle);
    }
    builder.drained("q");
    passes(&builder);
}

#[test]
fn deduplication_id_must_identify_one_message_for_five_minutes() {
    for (pause_millis, expected) in [(1_000, &[Invariant::Deduplication][..]), (301_000, &[][..])] {
        let mut builder = HistoryBuilder::with("q", fifo());
        for (body, id) in [("a", "one"), ("b", "two")] {
            let mut sent = message(body);
            sent.group = Some("g".to_owned());
            sent.deduplication_id = Some("d".to_owned());
            builder.send_message("q", sent, id, Some(builder.now()));
            builder.wait(pause_millis);
        }
        for (body, id) in [("a", "one"), ("b", "two")] {
            builder.consume("q", body, id, 1);
        }
        builder.drained("q");
        assert_eq!(violated(&builder), expected);
    }
}

#[test]
fn retry_with_the_same_deduplication_id_must_not_create_a_second_message() {
    for (delivered, pause_millis, expected) in [
        (&["id"][..], 1_000, &[][..]),
        (&["another"], 1_000, &[Invariant::Deduplication]),
        (&["id", "another"], 1_000, &[Invariant::Deduplication]),
        // It was forgotten, and is sent anew.
        (&["another", "id"], 301_000, &[]),
    ] {
        let mut builder = HistoryBuilder::with("q", fifo());
        let mut sent = message("m");
        sent.group = Some("g".to_owned());
        sent.deduplication_id = Some("d".to_owned());
        builder.try_to_send_message("q", sent.clone());
        builder.wait(pause_millis);
        builder.send_message("q", sent, "id", Some(1));
        for id in delivered {
            builder.consume("q", "m", id, 1);
        }
        builder.drained("q");
        assert_eq!(violated(&builder), expected, "{delivered:?} after {pause_millis} ms");
    }
}
