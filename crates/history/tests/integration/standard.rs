//! What the judge takes for a broken promise, and what it must not.

use zonemq_history::event::{DeadLetters, Settings};
use zonemq_history::{Invariant, Verdict, judge, read};

use crate::builder::{HistoryBuilder, fifo, passes, standard, violated};

#[test]
fn a_message_that_is_sent_received_and_deleted_is_well() {
    let mut builder = HistoryBuilder::with("q", standard());
    builder.send("q", "m", "id");
    let handle = builder.receive("q", "m", "id", 1);
    builder.delete("q", &handle);
    builder.drained("q");
    passes(&builder);
}

#[test]
fn an_acknowledged_message_that_never_comes_is_lost() {
    let mut builder = HistoryBuilder::with("q", standard());
    builder.send("q", "m", "id");
    builder.drained("q");
    assert_eq!(violated(&builder), [Invariant::NoLoss]);
}

#[test]
fn a_message_that_came_and_was_not_deleted_must_come_again() {
    let mut builder = HistoryBuilder::with("q", standard());
    builder.send("q", "m", "id");
    builder.receive("q", "m", "id", 1);
    builder.wait(60_000);
    builder.drained("q");
    assert_eq!(violated(&builder), [Invariant::NoLoss]);
}

#[test]
fn nobody_knows_without_a_drain() {
    let mut builder = HistoryBuilder::with("q", standard());
    builder.send("q", "m", "id");
    assert!(matches!(judge(&builder.build()), Verdict::Unknown(_)));
}

#[test]
fn a_send_of_which_nobody_knows_may_come_or_not() {
    let mut builder = HistoryBuilder::with("q", standard());
    builder.send("q", "seen", "id");
    builder.try_to_send("q", "unseen");
    builder.try_to_send("q", "came");
    for (body, id) in [("seen", "id"), ("came", "other")] {
        let handle = builder.receive("q", body, id, 1);
        builder.delete("q", &handle);
    }
    builder.drained("q");
    passes(&builder);
}

#[test]
fn a_delete_of_which_nobody_knows_may_have_been_done_or_not() {
    for is_redelivered in [false, true] {
        let mut builder = HistoryBuilder::with("q", standard());
        builder.send("q", "m", "id");
        let handle = builder.receive("q", "m", "id", 1);
        builder.try_to_delete("q", &handle);
        builder.wait(60_000);
        if is_redelivered {
            let handle = builder.receive("q", "m", "id", 2);
            builder.delete("q", &handle);
        }
        builder.drained("q");
        passes(&builder);
    }
}

#[test]
fn what_nobody_sent_is_a_phantom() {
    let mut builder = HistoryBuilder::with("q", standard());
    builder.receive("q", "m", "id", 1);
    assert_eq!(violated(&builder), [Invariant::NoPhantom]);
}

#[test]
fn what_was_refused_is_a_phantom() {
    let mut builder = HistoryBuilder::with("q", standard());
    builder.fail_to_send("q", "m");
    builder.receive("q", "m", "id", 1);
    assert_eq!(violated(&builder), [Invariant::NoPhantom]);
}

#[test]
fn a_message_keeps_the_id_that_its_sender_was_told() {
    let mut builder = HistoryBuilder::with("q", standard());
    builder.send("q", "m", "id");
    let handle = builder.receive("q", "m", "another", 1);
    builder.delete("q", &handle);
    builder.drained("q");
    assert_eq!(violated(&builder), [Invariant::Integrity]);
}

#[test]
fn a_hidden_message_comes_to_nobody_else() {
    let mut builder = HistoryBuilder::with("q", standard());
    builder.send("q", "m", "id");
    builder.receive("q", "m", "id", 1);
    builder.wait(1_000);
    let handle = builder.receive("q", "m", "id", 2);
    builder.delete("q", &handle);
    builder.drained("q");
    assert_eq!(violated(&builder), [Invariant::VisibilityExclusivity]);
}

#[test]
fn a_message_comes_again_when_its_time_is_over_or_was_changed_or_advanced() {
    for way in 0..3 {
        let mut builder = HistoryBuilder::with("q", standard());
        builder.send("q", "m", "id");
        let handle = builder.receive("q", "m", "id", 1);
        match way {
            0 => builder.wait(30_000),
            1 => builder.change_visibility("q", &handle, 0),
            _ => builder.advance_clock(30_000),
        }
        let handle = builder.receive("q", "m", "id", 2);
        builder.delete("q", &handle);
        builder.drained("q");
        passes(&builder);
    }
}

#[test]
fn an_old_handle_may_show_a_message_that_is_hidden_for_somebody_else() {
    let mut builder = HistoryBuilder::with("q", standard());
    builder.send("q", "m", "id");
    let old = builder.receive("q", "m", "id", 1);
    builder.wait(30_000);
    builder.receive("q", "m", "id", 2);
    builder.change_visibility("q", &old, 0);
    let handle = builder.receive("q", "m", "id", 3);
    builder.delete("q", &handle);
    builder.drained("q");
    passes(&builder);
}

#[test]
fn clocks_that_err_excuse_what_is_only_about_time() {
    let mut builder = HistoryBuilder::with("q", standard());
    builder.inject_clock_fault();
    builder.send("q", "m", "id");
    builder.receive("q", "m", "id", 1);
    builder.wait(1_000);
    let handle = builder.receive("q", "m", "id", 2);
    builder.delete("q", &handle);
    builder.drained("q");
    passes(&builder);
}

#[test]
fn what_was_deleted_never_comes_again() {
    let mut builder = HistoryBuilder::with("q", standard());
    builder.send("q", "m", "id");
    let handle = builder.receive("q", "m", "id", 1);
    builder.delete("q", &handle);
    builder.wait(60_000);
    builder.receive("q", "m", "id", 2);
    builder.drained("q");
    assert_eq!(violated(&builder), [Invariant::NoResurrection]);
}

#[test]
fn each_delivery_counts() {
    let mut builder = HistoryBuilder::with("q", standard());
    builder.send("q", "m", "id");
    builder.receive("q", "m", "id", 1);
    builder.wait(60_000);
    let handle = builder.receive("q", "m", "id", 1);
    builder.delete("q", &handle);
    builder.drained("q");
    assert_eq!(violated(&builder), [Invariant::ReceiveCounts]);
}

fn with_dead_letters() -> Settings {
    Settings {
        dead_letters: Some(DeadLetters {
            queue: "dead".to_owned(),
            max_receives: 2,
        }),
        ..standard()
    }
}

#[test]
fn a_message_dies_when_its_queue_says_so_and_not_before() {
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
fn a_message_dies_after_so_many_receives() {
    let mut builder = HistoryBuilder::with("q", with_dead_letters());
    builder.send("q", "m", "id");
    for count in 1..=3 {
        builder.receive("q", "m", "id", count);
        builder.wait(60_000);
    }
    assert_eq!(violated(&builder), [Invariant::DeadLetters]);
}

#[test]
fn a_queue_for_retries_counts_its_own_receives() {
    for (rules, last_count, expected) in [
        (3, 5, &[][..]),
        (3, 4, &[Invariant::DeadLetters]),
        // By earlier rules, the receives of the first queue counted.
        (2, 4, &[]),
    ] {
        let mut builder = HistoryBuilder::with("q", with_dead_letters());
        let retries = DeadLetters {
            queue: "last".to_owned(),
            max_receives: 2,
        };
        builder.create(
            "dead",
            Settings {
                dead_letters: Some(retries),
                ..standard()
            },
        );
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
fn a_message_is_in_one_queue_at_a_time() {
    let mut builder = HistoryBuilder::with("q", with_dead_letters());
    builder.create("dead", standard());
    builder.send("q", "m", "id");
    builder.receive("q", "m", "id", 1);
    builder.wait(60_000);
    builder.receive_dead_letter("dead", "q", "m", "id", 3);
    builder.wait(60_000);
    let handle = builder.receive("q", "m", "id", 2);
    builder.delete("q", &handle);
    builder.drained("q");
    assert!(violated(&builder).contains(&Invariant::OneQueue));
}

#[test]
fn a_move_gives_one_new_id_and_not_two() {
    for (ids, expected) in [
        (&["id", "new"][..], &[][..]),
        (&["id", "new", "newer"], &[Invariant::OneQueue]),
    ] {
        let mut builder = HistoryBuilder::with("q", standard());
        builder.send("q", "m", "id");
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
fn a_delayed_message_waits() {
    let settings = Settings {
        delay_millis: 10_000,
        ..standard()
    };
    for (pause_millis, expected) in [(9_000, &[Invariant::Delay][..]), (10_000, &[][..])] {
        let mut builder = HistoryBuilder::with("q", settings.clone());
        builder.send("q", "m", "id");
        builder.wait(pause_millis);
        let handle = builder.receive("q", "m", "id", 1);
        builder.delete("q", &handle);
        builder.drained("q");
        assert_eq!(violated(&builder), expected);
    }
}

#[test]
fn an_expired_message_is_gone() {
    let settings = Settings {
        retention_millis: Some(60_000),
        ..standard()
    };
    let mut builder = HistoryBuilder::with("q", settings);
    builder.send("q", "m", "id");
    builder.wait(61_000);
    builder.receive("q", "m", "id", 1);
    builder.drained("q");
    assert_eq!(violated(&builder), [Invariant::Retention]);
}

#[test]
fn a_purge_takes_all_that_is_there() {
    let mut builder = HistoryBuilder::with("q", standard());
    builder.send("q", "m", "id");
    builder.purge("q");
    builder.drained("q");
    passes(&builder);
    let handle = builder.receive("q", "m", "id", 1);
    builder.delete("q", &handle);
    assert_eq!(violated(&builder), [Invariant::Purge]);
}

#[test]
fn a_handle_is_of_one_delivery() {
    let mut builder = HistoryBuilder::with("q", standard());
    for body in ["a", "b"] {
        builder.send("q", body, body);
        builder.receive_with_handle("q", body, body, "same");
    }
    builder.delete("q", "same");
    assert_eq!(violated(&builder), [Invariant::Handles]);
}

#[test]
fn an_old_handle_of_a_fifo_message_is_worth_nothing() {
    for (settings, expected) in [(fifo(), &[Invariant::Handles][..]), (standard(), &[])] {
        let mut builder = HistoryBuilder::with("q", settings);
        builder.send("q", "m", "id");
        let old = builder.receive("q", "m", "id", 1);
        builder.wait(60_000);
        builder.receive("q", "m", "id", 2);
        builder.delete("q", &old);
        builder.drained("q");
        assert_eq!(violated(&builder), expected);
    }
}

#[test]
fn a_history_survives_being_lines() {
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
fn lines_that_are_no_history_are_refused_by_their_number() {
    for (lines, expected) in [
        ("\n{", "line 2 is not an event"),
        (
            "{\"at\":1,\"event\":\"ok\",\"call\":7,\"outcome\":{\"kind\":\"done\"}}",
            "line 1: call 7 ends, but has not begun",
        ),
        (
            "{\"at\":2,\"event\":\"healed\"}\n{\"at\":1,\"event\":\"healed\"}",
            "line 2: it happens at 1 µs, before",
        ),
    ] {
        let error = read(lines.lines()).expect_err(lines).to_string();
        assert!(error.starts_with(expected), "{error}");
    }
}
