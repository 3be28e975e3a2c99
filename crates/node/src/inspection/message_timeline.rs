//! The timeline of a message: its sends, receives and deletes, as each leader has recorded them.

use zonemq_admin::messages::{CopyOutcome, TimelineEvent};
use zonemq_queue::command::Moved;
use zonemq_queue::ids::{MessageId, QueueKey, TopicKey};
use zonemq_queue::time::{Millis, Seconds};
use zonemq_queue::topics::omission::Omission;

use super::backlog::duration;
use super::endpoint_timeline;
use super::subscriber_names::SubscriberNames;
use crate::statistics::message_events::{EventKind, MessageEvent, MessageHistory, Miss};

fn event_at(at: Millis, event: &str, queue: &QueueKey, says: String) -> TimelineEvent {
    TimelineEvent {
        at_millis: at.0,
        event: event.to_owned(),
        queue: queue.name.clone(),
        queue_arn: (!queue.is_outbox()).then(|| queue.arn()),
        says,
        ..TimelineEvent::default()
    }
}

/// Turns the recorded events of a message into its timeline. The end of a visibility timeout is not recorded, so it is
/// inferred. After the last event, the end is inferred only if a queue still holds the message at the time `held_at`.
/// Otherwise the message may have been purged or have expired while it was hidden.
pub(super) fn timeline_of(
    id: MessageId,
    history: &MessageHistory,
    held_at: Option<Millis>,
    names: &SubscriberNames,
) -> Vec<TimelineEvent> {
    let mut timeline = Vec::new();
    // When the current visibility timeout ends, and in which queue.
    let mut hidden: Option<(Millis, &QueueKey)> = None;
    let mut was_sent = false;
    let mut deliveries = 0;
    for event in &history.events {
        let MessageEvent { at, queue, kind } = event;
        let Some(queue) = queue.as_deref() else {
            timeline.extend(topic_event(*at, kind));
            continue;
        };
        // A receive is recorded a moment after its timeout has begun, so the next delivery may seem to come too early.
        let was_visible = match kind {
            EventKind::Received { receive_count, .. } => {
                std::mem::replace(&mut deliveries, *receive_count) < *receive_count
            }
            EventKind::Moved(_) => true,
            _ => false,
        };
        if let Some((until, hidden_in)) = hidden.take_if(|(until, _)| was_visible || *until <= *at) {
            timeline.push(returned(until.min(*at), hidden_in));
        }
        match kind {
            EventKind::Sent(_) if was_sent => {
                let says = "sent again, and dropped as a duplicate".to_owned();
                timeline.push(TimelineEvent { is_duplicate: true, ..event_at(*at, "sent", queue, says) });
            }
            EventKind::Copied { original, copy, is_dead_letter } => timeline.push(if *original == id {
                copied(*at, queue, *copy, *is_dead_letter, names)
            } else {
                arrived(*at, queue, *original, *is_dead_letter)
            }),
            EventKind::NotCopied { why, .. } => timeline.push(not_copied(*at, queue, why, names)),
            EventKind::Attempted { .. } | EventKind::DeadLettered { .. } | EventKind::Dropped { .. } => {
                timeline.extend(endpoint_timeline::described(id, (*at, queue, kind), names));
            }
            EventKind::Published { .. } | EventKind::PublishedAgain(_) => {}
            EventKind::Sent(_) => {
                was_sent = true;
                let says = format!("sent to {}, and committed", queue.name);
                timeline.push(event_at(*at, "sent", queue, says));
            }
            EventKind::Received { receive_count, timeout, .. } => {
                // With a visibility timeout of zero, the message stays visible.
                let timeout = Some(*timeout).filter(|timeout| timeout.0 > 0);
                hidden = timeout.map(|timeout| (*at + timeout, queue));
                let until =
                    timeout.map_or_else(String::new, |timeout| format!(", and hidden for {}", seconds(timeout)));
                let says = format!("received, delivery {receive_count}{until}");
                timeline.push(event_at(*at, "received", queue, says));
            }
            EventKind::Hidden { timeout, .. } if timeout.0 == 0 => {
                hidden = None;
                let says = "returned to the queue by its consumer".to_owned();
                timeline.push(event_at(*at, "returned", queue, says));
            }
            EventKind::Hidden { timeout, .. } => {
                hidden = Some((*at + *timeout, queue));
                let says = format!("hidden for {} more", seconds(*timeout));
                timeline.push(event_at(*at, "hidden", queue, says));
            }
            EventKind::Deleted(_) => {
                hidden = None;
                timeline.push(event_at(*at, "deleted", queue, "deleted".to_owned()));
            }
            EventKind::DeletedById(_) => {
                hidden = None;
                let says = "deleted by an operator".to_owned();
                timeline.push(event_at(*at, "deleted", queue, says));
            }
            EventKind::Moved(moved) => {
                hidden = None;
                timeline.push(moved_event(*at, queue, id, moved));
            }
        }
    }
    if let Some((until, hidden_in)) = hidden.filter(|(until, _)| Some(*until) <= held_at) {
        timeline.push(returned(until, hidden_in));
    }
    timeline
}

/// An event that concerns no queue.
fn topic_event(at: Millis, kind: &EventKind) -> Option<TimelineEvent> {
    match kind {
        EventKind::Published { topic, subscriptions, is_taken, .. } => {
            Some(published(at, topic, *subscriptions, *is_taken))
        }
        EventKind::PublishedAgain(_) => Some(published_again(at)),
        _ => None,
    }
}

fn moved_event(at: Millis, queue: &QueueKey, id: MessageId, moved: &Moved) -> TimelineEvent {
    let (from, to) = (&moved.from.name, &moved.to.name);
    if moved.message == moved.now {
        let says = format!("moved to {to} as a dead letter, after the maximum receives of {from}");
        return event_at(at, "moved", queue, says);
    }
    let (other, id_note) = if moved.message == id {
        (moved.now, "where it has a new id")
    } else {
        (moved.message, "and had another id before")
    };
    let says = format!("moved from {from} back to {to}, {id_note}");
    TimelineEvent { other_id: Some(other.to_string()), ..event_at(at, "moved", queue, says) }
}

fn published(at: Millis, topic: &TopicKey, subscriptions: u32, is_taken: bool) -> TimelineEvent {
    let result = match (subscriptions, is_taken) {
        (0, _) => ", which had no confirmed subscription, so nobody got it",
        (_, false) => ", and no subscriber took it",
        (_, true) => "",
    };
    TimelineEvent {
        at_millis: at.0,
        event: TimelineEvent::PUBLISHED.to_owned(),
        says: format!("published to the topic {}{result}", topic.name),
        ..TimelineEvent::default()
    }
}

fn published_again(at: Millis) -> TimelineEvent {
    TimelineEvent {
        at_millis: at.0,
        event: TimelineEvent::PUBLISHED.to_owned(),
        is_duplicate: true,
        says: "published again, and dropped as a duplicate".to_owned(),
        ..TimelineEvent::default()
    }
}

fn not_copied(at: Millis, queue: &QueueKey, why: &Miss, names: &SubscriberNames) -> TimelineEvent {
    let event = match why {
        Miss::Duplicate => "duplicate",
        Miss::Filtered(_) | Miss::Rejected(_) | Miss::NotConfirmed | Miss::Email => "not_copied",
    };
    let subscriber = names.of(queue);
    let says = not_delivered(&subscriber.name, why);
    TimelineEvent {
        subscriber: Some(subscriber),
        outcome: Some(CopyOutcome::NotCopied),
        ..event_at(at, event, queue, says)
    }
}

/// Explains why a subscriber has not received a published message.
pub(super) fn not_delivered(subscriber: &str, why: &Miss) -> String {
    let why = match why {
        Miss::Filtered(Some(reason)) => format!("its filter rejected it, because {reason}"),
        Miss::Filtered(None) => "its filter rejected it".to_owned(),
        Miss::Rejected(why) => format!("the queue {why}"),
        Miss::Duplicate => "the queue dropped it as a duplicate".to_owned(),
        Miss::NotConfirmed => Omission::NotConfirmed.to_string(),
        Miss::Email => Omission::Email.to_string(),
    };
    format!("not delivered to {subscriber}: {why}")
}

/// The first event of a message that a topic has delivered to a queue, as a copy of the published `original`.
fn arrived(at: Millis, queue: &QueueKey, original: MessageId, is_dead_letter: bool) -> TimelineEvent {
    let what = if is_dead_letter { "a dead letter of a subscription" } else { "the copy of a message" };
    let says = format!("sent to {} by a topic, as {what}", queue.name);
    TimelineEvent { is_dead_letter, other_id: Some(original.to_string()), ..event_at(at, "sent", queue, says) }
}

fn copied(
    at: Millis,
    queue: &QueueKey,
    copy: MessageId,
    is_dead_letter: bool,
    names: &SubscriberNames,
) -> TimelineEvent {
    let subscriber = names.of(queue);
    if queue.is_outbox() {
        let says = format!("queued for {}", subscriber.name);
        return TimelineEvent {
            subscriber: Some(subscriber),
            outcome: Some(CopyOutcome::Waiting),
            ..event_at(at, "queued", queue, says)
        };
    }
    let says = if is_dead_letter {
        format!("moved to {} as a dead letter, with its own id", queue.name)
    } else {
        format!("delivered to {}, as a copy with its own id", queue.name)
    };
    TimelineEvent {
        is_dead_letter,
        other_id: Some(copy.to_string()),
        // A dead-letter queue is not a subscriber. The rejection by the subscriber has an event of its own.
        subscriber: (!is_dead_letter).then_some(subscriber),
        outcome: (!is_dead_letter).then_some(CopyOutcome::Delivered),
        ..event_at(at, "copied", queue, says)
    }
}

fn returned(at: Millis, queue: &QueueKey) -> TimelineEvent {
    let says = "returned to the queue, since its visibility timeout ended".to_owned();
    event_at(at, "returned", queue, says)
}

fn seconds(time: Seconds) -> String {
    duration(u64::from(time.0) * 1000)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use zonemq_queue::ids::MessageKey;
    use zonemq_queue::testing::queue_key;

    use super::*;

    const ID: MessageId = MessageId(7);
    const KEY: MessageKey = MessageKey(1);

    fn queue(name: &str) -> Arc<QueueKey> {
        Arc::new(queue_key(name))
    }

    fn life(events: Vec<(u64, EventKind)>, now: u64) -> Vec<(u64, String)> {
        let events =
            events.into_iter().map(|(at, kind)| MessageEvent { at: Millis(at), queue: Some(queue("orders")), kind });
        let history = MessageHistory { events: events.collect(), since: None };
        let life = timeline_of(ID, &history, Some(Millis(now)), &SubscriberNames::default());
        life.into_iter().map(|it| (it.at_millis, it.says)).collect()
    }

    fn received(receive_count: u32, timeout: Seconds) -> EventKind {
        EventKind::Received { message: ID, key: KEY, receive_count, timeout }
    }

    #[test]
    fn timeline_shows_a_message_as_visible_after_its_visibility_timeout() {
        let events = vec![
            (1, EventKind::Sent(ID)),
            (10, received(1, Seconds(2))),
            (5_000, received(2, Seconds(30))),
            (6_000, EventKind::Deleted(KEY)),
        ];
        let actual = life(events, 90_000);
        let actual: Vec<(u64, &str)> = actual.iter().map(|(at, says)| (*at, says.as_str())).collect();
        assert_eq!(
            actual,
            [
                (1, "sent to orders, and committed"),
                (10, "received, delivery 1, and hidden for 2 s"),
                (2_010, "returned to the queue, since its visibility timeout ended"),
                (5_000, "received, delivery 2, and hidden for 30 s"),
                (6_000, "deleted"),
            ]
        );
    }

    #[test]
    fn timeline_has_a_return_before_each_further_delivery() {
        let deliveries = [(10, 1), (20, 1), (1_018, 2)];
        let events = deliveries.map(|(at, count)| (at, received(count, Seconds(1))));
        let life = life(events.to_vec(), 1_018);
        let returns = life.iter().filter(|(_, says)| says.starts_with("returned"));
        assert_eq!(returns.map(|(at, _)| *at).collect::<Vec<_>>(), [1_018]);
    }

    #[test]
    fn timeline_does_not_show_an_in_flight_message_as_visible() {
        assert_eq!(life(vec![(10, received(1, Seconds(30)))], 30_009).len(), 1);
        assert_eq!(life(vec![(10, received(1, Seconds(30)))], 30_010).len(), 2);
    }

    #[test]
    fn timeline_of_a_redriven_message_links_to_its_new_id() {
        let moved = Moved { message: ID, now: MessageId(8), from: queue("graves"), to: queue("orders") };
        let history = MessageHistory {
            events: vec![MessageEvent {
                at: Millis(1),
                queue: Some(queue("graves")),
                kind: EventKind::Moved(Box::new(moved)),
            }],
            since: None,
        };
        let of = |id| timeline_of(id, &history, None, &SubscriberNames::default()).remove(0).other_id;
        assert_eq!(of(ID), Some(MessageId(8).to_string()));
        assert_eq!(of(MessageId(8)), Some(ID.to_string()));
    }
}
