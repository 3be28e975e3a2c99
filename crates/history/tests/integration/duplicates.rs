//! A send that may have been acknowledged as a duplicate creates no message that could be lost.

use std::assert_matches;

use zonemq_history::Invariant;
use zonemq_history::event::{DeadLetters, NewMessage, Settings};

use crate::builder::{HistoryBuilder, fifo, message, standard, violated};

fn sent(body: &str, deduplication_id: &str) -> NewMessage {
    NewMessage {
        group: Some(deduplication_id.to_owned()),
        deduplication_id: Some(deduplication_id.to_owned()),
        ..message(body)
    }
}

fn published(body: &str, deduplication_id: &str) -> NewMessage {
    NewMessage { published: true, ..sent(body, deduplication_id) }
}

fn subscribed(mut settings: Settings) -> Settings {
    settings.subscribed = true;
    settings
}

/// Whether these requests lose a message of the queue `q`, whose dead-letter queue is `dead`.
fn loses(mut settings: Settings, requests: impl Fn(&mut HistoryBuilder)) -> bool {
    let mut builder = HistoryBuilder::with("dead", fifo());
    settings.dead_letters = Some(DeadLetters { queue: "dead".to_owned(), max_receives: 2 });
    builder.create("q", settings);
    requests(&mut builder);
    builder.drained("q");
    builder.drained("dead");
    let broken = violated(&builder);
    assert_matches!(broken[..], [] | [Invariant::NoLoss], "{broken:?}");
    !broken.is_empty()
}

fn retry_after_purge(builder: &mut HistoryBuilder, message: NewMessage) {
    builder.try_to_send_message("q", message.clone());
    builder.purge("q");
    builder.send_message("q", message, "id", None);
}

#[test]
fn retried_publish_may_be_the_duplicate_of_a_purged_message() {
    for message in [published("m", "d"), sent("m", "d")] {
        assert!(!loses(subscribed(fifo()), |it| {
            retry_after_purge(it, message.clone());
        }));
    }
}

#[test]
fn retry_after_the_deduplication_window_must_be_delivered() {
    for (seconds, clocks_err, is_lost) in [(299, false, false), (301, false, true), (301, true, false)] {
        let requests = |it: &mut HistoryBuilder| {
            if clocks_err {
                it.inject_clock_fault();
            }
            it.try_to_send_message("q", published("m", "d"));
            it.purge("q");
            it.wait(seconds * 1000);
            it.send_message("q", published("m", "d"), "id", None);
        };
        assert_eq!(loses(subscribed(fifo()), requests), is_lost, "{seconds} s");
    }
}

#[test]
fn retried_send_may_be_the_duplicate_of_a_purged_dead_letter_only_if_it_may_have_moved() {
    let loses_after = |request: fn(&mut HistoryBuilder)| {
        loses(fifo(), |it| {
            it.try_to_send_message("q", sent("m", "d"));
            request(it);
            it.purge("dead");
            it.send_message("q", sent("m", "d"), "id", None);
        })
    };
    assert!(loses_after(|it| drop(it.receive("q", "m", "id", 1))));
    assert!(!loses_after(|it| drop(it.receive("q", "m", "id", 2))));
    assert!(!loses_after(|it| it.try_to_receive("q")));
    assert!(!loses_after(|it| it.start_move("q")));
    assert!(loses_after(|it| it.try_to_receive("dead")));
}

#[test]
fn retried_send_to_a_purged_queue_must_be_delivered() {
    assert!(loses(fifo(), |it| retry_after_purge(it, sent("m", "d"))));
    assert!(loses(subscribed(fifo()), |it| {
        it.try_to_send_message("q", published("other", "other"));
        retry_after_purge(it, sent("m", "d"));
    }));
}

#[test]
fn purge_excuses_no_message_that_is_first_published_or_delivered_after_it() {
    assert!(loses(subscribed(fifo()), |it| {
        it.try_to_send_message("q", sent("m", "d"));
        it.purge("q");
        it.send_message("q", published("m", "d"), "id", None);
    }));
    assert!(loses(subscribed(fifo()), |it| {
        retry_after_purge(it, published("m", "d"));
        it.receive("q", "m", "id", 1);
    }));
}

#[test]
fn fifo_topic_may_drop_a_duplicate_for_a_standard_queue() {
    for (second_id, is_lost) in [("d", false), ("another", true)] {
        let requests = |it: &mut HistoryBuilder| {
            it.send_message("q", published("first", "d"), "d", None);
            it.send_message("q", published("second", second_id), second_id, None);
            it.consume("q", "first", "id", 1);
        };
        assert_eq!(loses(subscribed(standard()), requests), is_lost);
    }
}

#[test]
fn message_is_no_duplicate_of_a_later_one() {
    assert!(loses(fifo(), |it| {
        it.send_message("q", sent("first", "d"), "id", None);
        it.send_message("q", sent("second", "d"), "id", None);
    }));
}

#[test]
fn deduplication_window_begins_with_the_first_attempt_and_follows_queue_time() {
    assert!(loses(subscribed(fifo()), |it| {
        it.try_to_send_message("q", published("m", "d"));
        it.receive("q", "m", "id", 1);
        it.advance_clock(301_000);
        it.purge("q");
        it.send_message("q", published("m", "d"), "id", None);
    }));
}

#[test]
fn purge_of_dead_letters_excuses_no_message_that_is_received_only_after_it() {
    assert!(loses(subscribed(fifo()), |it| {
        it.try_to_send_message("q", published("m", "d"));
        it.purge("dead");
        it.try_to_receive("q");
        it.send_message("q", published("m", "d"), "id", None);
    }));
}

#[test]
fn another_body_excuses_a_message_only_while_the_queue_remembers_its_id() {
    let loses_after = |request: fn(&mut HistoryBuilder), group: &str| {
        let mut settings = fifo();
        settings.deduplicates_by_group = true;
        loses(settings, |it| {
            it.try_to_send_message("q", sent("first", "d"));
            it.consume("q", "first", "id", 1);
            request(it);
            let mut second = sent("second", "d");
            second.group = Some(group.to_owned());
            it.send_message("q", second, "id", None);
        })
    };
    assert!(!loses_after(|it| it.wait(299_000), "d"));
    assert!(loses_after(|it| it.wait(301_000), "d"));
    assert!(loses_after(|it| it.purge("q"), "d"));
    assert!(loses_after(|_| {}, "another"));
}

#[test]
fn publish_from_another_queue_group_may_be_the_duplicate_of_a_later_message_that_is_delivered() {
    for later in [sent("second", "d"), published("second", "d")] {
        for is_delivered in [true, false] {
            let requests = |it: &mut HistoryBuilder| {
                it.queue_groups();
                it.send_message("q", published("first", "d"), "other", None);
                it.send_message("q", later.clone(), "id", None);
                if is_delivered {
                    it.consume("q", "second", "id", 1);
                }
            };
            assert_eq!(loses(fifo(), requests), !is_delivered);
        }
    }
}

#[test]
fn topic_may_drop_the_retry_of_a_publish_that_the_queue_has_dropped() {
    for original in ["m", "another"] {
        assert!(!loses(subscribed(fifo()), |it| {
            it.try_to_send_message("q", sent(original, "d"));
            it.receive("q", original, "id", 2);
            it.purge("dead");
            it.wait(200_000);
            it.try_to_send_message("q", published("m", "d"));
            it.wait(200_000);
            it.send_message("q", published("m", "d"), "other", None);
        }));
    }
}

#[test]
fn retry_of_a_purged_message_may_be_the_duplicate_of_another_body() {
    assert!(!loses(fifo(), |it| {
        it.try_to_send_message("q", sent("m", "d"));
        it.receive("q", "m", "purged", 1);
        it.purge("q");
        it.send_message("q", sent("another", "d"), "id", None);
        it.send_message("q", sent("m", "d"), "id", None);
        it.consume("q", "another", "id", 1);
    }));
}

#[test]
fn duplicate_does_not_extend_the_deduplication_window() {
    for (seconds, broken) in [(149, &[Invariant::Deduplication][..]), (151, &[])] {
        let mut builder = HistoryBuilder::with("q", fifo());
        for (body, id) in [("first", "id"), ("second", "id"), ("third", "new")] {
            builder.send_message("q", sent(body, "d"), id, None);
            builder.wait(seconds * 1000);
        }
        builder.purge("q");
        builder.drained("q");
        assert_eq!(violated(&builder), broken, "{seconds} s");
    }
}

#[test]
fn unanswered_send_of_another_body_excuses_a_send_only_if_it_arrives_with_its_message_id() {
    for delivered_as in [Some("id"), Some("other"), None] {
        let requests = |it: &mut HistoryBuilder| {
            it.try_to_send_message("q", sent("another", "d"));
            it.send_message("q", sent("m", "d"), "id", None);
            if let Some(id) = delivered_as {
                it.consume("q", "another", id, 1);
            }
        };
        assert_eq!(loses(fifo(), requests), delivered_as != Some("id"));
    }
}

#[test]
fn old_unanswered_send_does_not_begin_the_window_of_another_body_that_is_delivered() {
    let mut builder = HistoryBuilder::with("q", fifo());
    builder.try_to_send_message("q", sent("old", "d"));
    builder.wait(3_600_000);
    for (body, id) in [("first", "id"), ("second", "new")] {
        builder.send_message("q", sent(body, "d"), id, None);
        builder.consume("q", body, id, 1);
    }
    builder.drained("q");
    assert_eq!(violated(&builder), [Invariant::Deduplication]);
}
