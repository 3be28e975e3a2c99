//! Histories that break or keep the guarantees of all queues.

use std::assert_matches;

use zonemq_history::event::{DeadLetters, Settings};
use zonemq_history::{Invariant, Verdict, judge, read};

use crate::builder::{HistoryBuilder, fifo, passes, standard, violated};

/// A history in which the message `m` was sent to the queue `q`.
fn with_one_message(settings: Settings) -> HistoryBuilder {
    let mut builder = HistoryBuilder::with("q", settings);
    builder.send("q", "m", "id");
    builder
}

#[test]
fn send_receive_and_delete_is_a_valid_history() {
    let mut builder = with_one_message(standard());
    builder.consume("q", "m", "id", 1);
    builder.drained("q");
    passes(&builder);
}

#[test]
fn acknowledged_message_that_is_never_delivered_is_reported_as_lost() {
    let mut builder = with_one_message(standard());
    builder.drained("q");
    assert_eq!(violated(&builder), [Invariant::NoLoss]);
}

#[test]
fn undeleted_message_that_is_never_redelivered_is_reported_as_lost() {
    let mut builder = with_one_message(standard());
    builder.receive("q", "m", "id", 1);
    builder.wait(60_000);
    builder.drained("q");
    assert_eq!(violated(&builder), [Invariant::NoLoss]);
}

#[test]
fn violation_lists_the_calls_of_its_message_and_no_others() {
    let mut builder = with_one_message(standard());
    builder.send("q", "other", "other-id");
    builder.consume("q", "other", "other-id", 1);
    builder.receive("q", "m", "id", 1);
    builder.drained("q");
    let history = builder.build();
    let Verdict::Violated(_, violations) = judge(&history) else {
        panic!("m is lost");
    };
    let [_create, send, .., receive] = history.calls() else {
        panic!("the history has six calls");
    };
    assert_eq!(violations[0].calls, [send.number, receive.number]);
}

#[test]
fn verdict_is_unknown_if_no_queue_was_drained() {
    let builder = with_one_message(standard());
    assert_matches!(judge(&builder.build()), Verdict::Unknown(_));
}

#[test]
fn send_with_unknown_outcome_may_or_may_not_be_delivered() {
    let mut builder = HistoryBuilder::with("q", standard());
    builder.send("q", "seen", "id");
    builder.try_to_send("q", "unseen");
    builder.try_to_send("q", "came");
    for (body, id) in [("seen", "id"), ("came", "other")] {
        builder.consume("q", body, id, 1);
    }
    builder.drained("q");
    passes(&builder);
}

#[test]
fn delete_with_unknown_outcome_allows_but_does_not_require_redelivery() {
    for is_redelivered in [false, true] {
        let mut builder = with_one_message(standard());
        let handle = builder.receive("q", "m", "id", 1);
        builder.try_to_delete("q", &handle);
        builder.wait(60_000);
        if is_redelivered {
            builder.consume("q", "m", "id", 2);
        }
        builder.drained("q");
        passes(&builder);
    }
}

#[test]
fn delivery_of_a_message_that_was_never_sent_is_a_violation() {
    let mut builder = HistoryBuilder::with("q", standard());
    builder.receive("q", "m", "id", 1);
    assert_eq!(violated(&builder), [Invariant::NoPhantom]);
}

#[test]
fn delivery_of_a_rejected_send_is_a_violation() {
    let mut builder = HistoryBuilder::with("q", standard());
    builder.fail_to_send("q", "m");
    builder.receive("q", "m", "id", 1);
    assert_eq!(violated(&builder), [Invariant::NoPhantom]);
}

#[test]
fn delivery_with_another_id_than_the_sender_received_is_a_violation() {
    let mut builder = with_one_message(standard());
    builder.consume("q", "m", "another", 1);
    builder.drained("q");
    assert_eq!(violated(&builder), [Invariant::Integrity]);
}

#[test]
fn redelivery_within_the_visibility_timeout_is_a_violation() {
    let mut builder = with_one_message(standard());
    builder.receive("q", "m", "id", 1);
    builder.wait(1_000);
    builder.consume("q", "m", "id", 2);
    builder.drained("q");
    assert_eq!(violated(&builder), [Invariant::VisibilityExclusivity]);
}

#[test]
fn redelivery_is_valid_after_a_timeout_a_visibility_change_or_a_clock_advance() {
    for way in 0..3 {
        let mut builder = with_one_message(standard());
        let handle = builder.receive("q", "m", "id", 1);
        match way {
            0 => builder.wait(30_000),
            1 => builder.change_visibility("q", &handle, 0),
            _ => builder.advance_clock(30_000),
        }
        builder.consume("q", "m", "id", 2);
        builder.drained("q");
        passes(&builder);
    }
}

#[test]
fn visibility_change_with_an_old_receipt_handle_may_cause_a_redelivery() {
    let mut builder = with_one_message(standard());
    let old = builder.receive("q", "m", "id", 1);
    builder.wait(30_000);
    builder.receive("q", "m", "id", 2);
    builder.change_visibility("q", &old, 0);
    builder.consume("q", "m", "id", 3);
    builder.drained("q");
    passes(&builder);
}

#[test]
fn timing_guarantees_are_not_checked_after_a_clock_fault() {
    let mut builder = HistoryBuilder::with("q", standard());
    builder.inject_clock_fault();
    builder.send("q", "m", "id");
    builder.receive("q", "m", "id", 1);
    builder.wait(1_000);
    builder.consume("q", "m", "id", 2);
    builder.drained("q");
    passes(&builder);
}

#[test]
fn delivery_after_an_acknowledged_delete_is_a_violation() {
    let mut builder = with_one_message(standard());
    builder.consume("q", "m", "id", 1);
    builder.wait(60_000);
    builder.receive("q", "m", "id", 2);
    builder.drained("q");
    assert_eq!(violated(&builder), [Invariant::NoResurrection]);
}

#[test]
fn allowed_duplicates_excuse_standard_queues_only() {
    let both = [Invariant::VisibilityExclusivity, Invariant::NoResurrection];
    for (settings, is_broken) in [(standard(), false), (fifo(), true)] {
        let mut builder = with_one_message(settings);
        builder.duplicates_allowed();
        builder.receive("q", "m", "id", 1);
        builder.consume("q", "m", "id", 2);
        builder.wait(60_000);
        builder.consume("q", "m", "id", 3);
        builder.drained("q");
        let broken = violated(&builder);
        assert_eq!(both.map(|it| broken.contains(&it)), [is_broken; 2]);
    }
}

#[test]
fn receive_count_must_increase_with_each_delivery() {
    let mut builder = with_one_message(standard());
    builder.receive("q", "m", "id", 1);
    builder.wait(60_000);
    builder.consume("q", "m", "id", 1);
    builder.drained("q");
    assert_eq!(violated(&builder), [Invariant::ReceiveCounts]);
}

fn with_dead_letters() -> Settings {
    Settings { dead_letters: Some(DeadLetters { queue: "dead".to_owned(), max_receives: 2 }), ..standard() }
}

#[test]
fn dead_letter_before_max_receive_count_is_a_violation() {
    for (count, expected) in [(2, &[Invariant::DeadLetters][..]), (3, &[][..])] {
        let mut builder = HistoryBuilder::with("q", with_dead_letters());
        builder.create("dead", standard());
        builder.send("q", "m", "id");
        builder.receive("q", "m", "id", 1);
        builder.wait(60_000);
        let handle = builder.receive_dead_letter("dead", "q", "m", "id", count);
        builder.delete("dead", &handle);
        builder.drained("q");
        builder.drained("dead");
        assert_eq!(violated(&builder), expected);
    }
}

#[test]
fn delivery_beyond_max_receive_count_is_a_violation() {
    let mut builder = with_one_message(with_dead_letters());
    for count in 1..=3 {
        builder.receive("q", "m", "id", count);
        builder.wait(60_000);
    }
    assert_eq!(violated(&builder), [Invariant::DeadLetters]);
}

#[test]
fn chained_dead_letter_queue_counts_only_its_own_receives() {
    for (rules, last_count, expected) in [
        (3, 5, &[][..]),
        (3, 4, &[Invariant::DeadLetters]),
        // By earlier rules, the receives of the first queue counted.
        (2, 4, &[]),
    ] {
        let mut builder = HistoryBuilder::with("q", with_dead_letters());
        let retries = DeadLetters { queue: "last".to_owned(), max_receives: 2 };
        builder.create("dead", Settings { dead_letters: Some(retries), ..standard() });
        builder.rules(rules);
        builder.send("q", "m", "id");
        for count in 1..=2 {
            builder.receive("q", "m", "id", count);
            builder.wait(60_000);
        }
        for count in 3..last_count {
            builder.receive_dead_letter("dead", "q", "m", "id", count);
            builder.wait(60_000);
        }
        let handle = builder.receive_dead_letter("last", "dead", "m", "id", last_count);
        builder.delete("last", &handle);
        for queue in ["q", "dead", "last"] {
            builder.drained(queue);
        }
        assert_eq!(violated(&builder), expected, "rules {rules}, {last_count}");
    }
}

#[test]
fn message_in_two_queues_at_once_is_a_violation() {
    let mut builder = HistoryBuilder::with("q", with_dead_letters());
    builder.create("dead", standard());
    builder.send("q", "m", "id");
    builder.receive("q", "m", "id", 1);
    builder.wait(60_000);
    builder.receive_dead_letter("dead", "q", "m", "id", 3);
    builder.wait(60_000);
    builder.consume("q", "m", "id", 2);
    builder.drained("q");
    assert!(violated(&builder).contains(&Invariant::OneQueue));
}

#[test]
fn move_task_may_assign_only_one_new_message_id() {
    for (ids, expected) in [(&["id", "new"][..], &[][..]), (&["id", "new", "newer"], &[Invariant::OneQueue])] {
        let mut builder = with_one_message(standard());
        builder.start_move("q");
        let mut last = String::new();
        for id in ids {
            last = builder.receive("q", "m", id, 1);
            builder.wait(60_000);
        }
        builder.delete("q", &last);
        builder.drained("q");
        assert_eq!(violated(&builder), expected);
    }
}

#[test]
fn delivery_before_the_delay_has_ended_is_a_violation() {
    let settings = Settings { delay_millis: 10_000, ..standard() };
    for (pause_millis, expected) in [(9_000, &[Invariant::Delay][..]), (10_000, &[][..])] {
        let mut builder = with_one_message(settings.clone());
        builder.wait(pause_millis);
        builder.consume("q", "m", "id", 1);
        builder.drained("q");
        assert_eq!(violated(&builder), expected);
    }
}

#[test]
fn delivery_after_the_retention_period_is_a_violation() {
    let settings = Settings { retention_millis: Some(60_000), ..standard() };
    let mut builder = with_one_message(settings);
    builder.wait(61_000);
    builder.receive("q", "m", "id", 1);
    builder.drained("q");
    assert_eq!(violated(&builder), [Invariant::Retention]);
}

#[test]
fn delivery_of_a_purged_message_is_a_violation() {
    let mut builder = with_one_message(standard());
    builder.purge("q");
    builder.drained("q");
    passes(&builder);
    builder.consume("q", "m", "id", 1);
    assert_eq!(violated(&builder), [Invariant::Purge]);
}

#[test]
fn same_receipt_handle_for_two_deliveries_is_a_violation() {
    let mut builder = HistoryBuilder::with("q", standard());
    for body in ["a", "b"] {
        builder.send("q", body, body);
        builder.receive_with_handle("q", body, body, "same");
    }
    builder.delete("q", "same");
    assert_eq!(violated(&builder), [Invariant::Handles]);
}

#[test]
fn delete_with_an_old_receipt_handle_is_a_violation_only_in_fifo_queues() {
    for (settings, expected) in [(fifo(), &[Invariant::Handles][..]), (standard(), &[])] {
        let mut builder = with_one_message(settings);
        let old = builder.receive("q", "m", "id", 1);
        builder.wait(60_000);
        builder.receive("q", "m", "id", 2);
        builder.delete("q", &old);
        builder.drained("q");
        assert_eq!(violated(&builder), expected);
    }
}

#[test]
fn old_receipt_handle_is_accepted_for_a_message_that_may_have_become_a_dead_letter() {
    let policy = DeadLetters { queue: "dead".to_owned(), max_receives: 2 };
    let mut builder = with_one_message(Settings { dead_letters: Some(policy), ..fifo() });
    builder.create("dead", fifo());
    let old = builder.receive("q", "m", "id", 1);
    builder.wait(60_000);
    builder.receive("q", "m", "id", 2);
    builder.wait(60_000);
    builder.delete("q", &old);
    builder.drained("q");
    assert_eq!(violated(&builder), []);
}

#[test]
fn history_round_trips_through_json_lines() {
    let mut builder = HistoryBuilder::with("q", fifo());
    builder.send_to_group("q", "g", "a", 1);
    builder.try_to_send("q", "b");
    builder.receive_from_group("q", "g", &[("a", 1)]);
    builder.drained("q");
    let lines = builder.lines();
    let history = read(lines.lines()).expect("a history");
    assert_eq!(history.calls(), builder.build().calls());
    assert_eq!(judge(&history), judge(&builder.build()));
}

#[test]
fn invalid_history_is_rejected_with_the_line_number() {
    for (lines, expected) in [
        ("\n{", "line 2 is not an event"),
        (
            "{\"at\":1,\"event\":\"ok\",\"call\":7,\"outcome\":{\"kind\":\"done\"}}",
            "line 1: call 7 ends, but has not begun",
        ),
        ("{\"at\":2,\"event\":\"healed\"}\n{\"at\":1,\"event\":\"healed\"}", "line 2: it happens at 1 µs, before"),
    ] {
        let error = read(lines.lines()).expect_err(lines).to_string();
        assert!(error.starts_with(expected), "{error}");
    }
}
