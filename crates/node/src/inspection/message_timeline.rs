//! The timeline of a message: its sends, receives and deletes, as each leader has recorded them.

use zonemq_admin::messages::TimelineEvent;
use zonemq_queue::ids::{MessageId, QueueKey};
use zonemq_queue::time::{Millis, Seconds};

use super::backlog::duration;
use crate::statistics::message_events::{EventKind, MessageEvent, MessageHistory};

fn event_at(at: Millis, event: &str, queue: &QueueKey, says: String) -> TimelineEvent {
    TimelineEvent {
        at_millis: at.0,
        event: event.to_owned(),
        queue: queue.name.clone(),
        says,
        other_id: None,
    }
}

/// The events of a message until now.
pub(super) fn timeline_of(
    id: MessageId,
    history: &MessageHistory,
    now: Millis,
) -> Vec<TimelineEvent> {
    let mut life = Vec::new();
    // Until when the message is hidden, if nothing else happens to it.
    let mut hidden: Option<(Millis, &MessageEvent)> = None;
    let mut was_sent = false;
    for event in &history.events {
        let MessageEvent { at, queue, kind } = event;
        if let Some((until, by)) = hidden.take_if(|(until, _)| *until <= *at) {
            life.push(returned(until, by));
        }
        match kind {
            EventKind::Sent(_) if was_sent => {
                let says = "sent again, and dropped as a duplicate".to_owned();
                life.push(event_at(*at, "sent", queue, says));
            }
            EventKind::Copied { original, copy } if *original == id => {
                life.push(copied(*at, queue, *copy));
            }
            EventKind::Sent(_) | EventKind::Copied { .. } => {
                was_sent = true;
                let says = format!("sent to {}, and committed", queue.name);
                life.push(event_at(*at, "sent", queue, says));
            }
            EventKind::Received {
                receive_count,
                timeout,
                ..
            } => {
                // With a timeout of zero, it stays in the queue.
                let timeout = Some(*timeout).filter(|timeout| timeout.0 > 0);
                hidden = timeout.map(|timeout| (*at + timeout, event));
                let until = timeout.map_or_else(String::new, |timeout| {
                    format!(", and hidden for {}", seconds(timeout))
                });
                let says = format!("received, delivery {receive_count}{until}");
                life.push(event_at(*at, "received", queue, says));
            }
            EventKind::Hidden { timeout, .. } if timeout.0 == 0 => {
                hidden = None;
                let says = "returned to the queue by its consumer".to_owned();
                life.push(event_at(*at, "returned", queue, says));
            }
            EventKind::Hidden { timeout, .. } => {
                hidden = Some((*at + *timeout, event));
                let says = format!("hidden for {} more", seconds(*timeout));
                life.push(event_at(*at, "hidden", queue, says));
            }
            EventKind::Deleted(_) => {
                hidden = None;
                life.push(event_at(*at, "deleted", queue, "deleted".to_owned()));
            }
            EventKind::DeletedById(_) => {
                hidden = None;
                life.push(event_at(
                    *at,
                    "deleted",
                    queue,
                    "deleted by an operator".to_owned(),
                ));
            }
            EventKind::Moved(moved) => {
                hidden = None;
                let (from, to) = (&moved.from.name, &moved.to.name);
                let mut event = event_at(*at, "moved", queue, String::new());
                event.says = if moved.message == moved.now {
                    format!("moved to {to} as a dead letter, after the maximum receives of {from}")
                } else {
                    let (other, whose) = if moved.message == id {
                        (moved.now, "where it has a new id")
                    } else {
                        (moved.message, "and had another id before")
                    };
                    event.other_id = Some(other.to_string());
                    format!("moved from {from} back to {to}, {whose}")
                };
                life.push(event);
            }
        }
    }
    if let Some((until, by)) = hidden.filter(|(until, _)| *until <= now) {
        life.push(returned(until, by));
    }
    life
}

fn copied(at: Millis, queue: &QueueKey, copy: MessageId) -> TimelineEvent {
    if queue.is_outbox() {
        return event_at(
            at,
            "queued",
            queue,
            format!("queued for the HTTP endpoint of {}", queue.name),
        );
    }
    let says = format!("delivered to {}, as a copy with its own id", queue.name);
    TimelineEvent {
        other_id: Some(copy.to_string()),
        ..event_at(at, "copied", queue, says)
    }
}

fn returned(at: Millis, by: &MessageEvent) -> TimelineEvent {
    let says = "returned to the queue, since its visibility timeout ended".to_owned();
    event_at(at, "returned", &by.queue, says)
}

fn seconds(time: Seconds) -> String {
    duration(u64::from(time.0) * 1000)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use zonemq_queue::command::Moved;
    use zonemq_queue::ids::MessageKey;
    use zonemq_queue::testing::queue_key;

    use super::*;

    const ID: MessageId = MessageId(7);
    const KEY: MessageKey = MessageKey(1);

    fn queue(name: &str) -> Arc<QueueKey> {
        Arc::new(queue_key(name))
    }

    fn life(events: Vec<(u64, EventKind)>, now: u64) -> Vec<(u64, String)> {
        let events = events.into_iter().map(|(at, kind)| MessageEvent {
            at: Millis(at),
            queue: queue("orders"),
            kind,
        });
        let history = MessageHistory {
            events: events.collect(),
            since: None,
        };
        let life = timeline_of(ID, &history, Millis(now));
        life.into_iter().map(|it| (it.at_millis, it.says)).collect()
    }

    fn received(receive_count: u32, timeout: Seconds) -> EventKind {
        EventKind::Received {
            message: ID,
            key: KEY,
            receive_count,
            timeout,
        }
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
        let actual: Vec<(u64, &str)> = actual
            .iter()
            .map(|(at, says)| (*at, says.as_str()))
            .collect();
        assert_eq!(
            actual,
            [
                (1, "sent to orders, and committed"),
                (10, "received, delivery 1, and hidden for 2 s"),
                (
                    2_010,
                    "returned to the queue, since its visibility timeout ended"
                ),
                (5_000, "received, delivery 2, and hidden for 30 s"),
                (6_000, "deleted"),
            ]
        );
    }

    #[test]
    fn timeline_does_not_show_an_in_flight_message_as_visible() {
        assert_eq!(life(vec![(10, received(1, Seconds(30)))], 30_009).len(), 1);
        assert_eq!(life(vec![(10, received(1, Seconds(30)))], 30_010).len(), 2);
    }

    #[test]
    fn timeline_of_a_redriven_message_links_to_its_new_id() {
        let moved = Moved {
            message: ID,
            now: MessageId(8),
            from: queue("graves"),
            to: queue("orders"),
        };
        let history = MessageHistory {
            events: vec![MessageEvent {
                at: Millis(1),
                queue: queue("graves"),
                kind: EventKind::Moved(Box::new(moved)),
            }],
            since: None,
        };
        let of = |id| timeline_of(id, &history, Millis(2)).remove(0).other_id;
        assert_eq!(of(ID), Some(MessageId(8).to_string()));
        assert_eq!(of(MessageId(8)), Some(ID.to_string()));
    }
}
