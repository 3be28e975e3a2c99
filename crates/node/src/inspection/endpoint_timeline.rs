//! Describes the events of a published message at an HTTP endpoint or a function.

use axum::http::StatusCode;
use zonemq_admin::messages::{Attempt, CopyOutcome, TimelineEvent};
use zonemq_queue::ids::{MessageId, QueueKey};
use zonemq_queue::time::Millis;

use super::backlog::duration;
use super::subscriber_names::SubscriberNames;
use crate::statistics::endpoint_events::{AttemptEnd, GiveUpCause};
use crate::statistics::message_events::EventKind;

/// Describes an event of the endpoint that `outbox` delivers to, for the timeline of the message `id`. An outbox is the
/// internal queue of an endpoint's pending messages. Returns `None` for other kinds of events.
pub(super) fn described(
    id: MessageId,
    (at, outbox, kind): (Millis, &QueueKey, &EventKind),
    names: &SubscriberNames,
) -> Option<TimelineEvent> {
    let subscriber = names.of(outbox);
    let event = |event: &str, outcome, says| TimelineEvent {
        at_millis: at.0,
        event: event.to_owned(),
        queue: outbox.name.clone(),
        says,
        subscriber: Some(subscriber.clone()),
        outcome,
        ..TimelineEvent::default()
    };
    let name = &subscriber.name;
    Some(match kind {
        EventKind::Attempted { number, status, failure, end, .. } => {
            let result = match (status, failure) {
                (Some(status), _) => format!("it answered {status}"),
                (None, why) => why.as_deref().unwrap_or("there was no response").to_owned(),
            };
            let failed = |next_step: &str| {
                let says = format!("attempt {number} at {name} failed: {result}. {next_step}");
                event("attempt_failed", Some(CopyOutcome::Waiting), says)
            };
            let mut attempt = Attempt { number: *number, status: status.map(|it| it.as_u16()), next_at_millis: None };
            let event = match *end {
                AttemptEnd::Delivered if names.is_function(outbox) => {
                    let says = format!("accepted for {name} in attempt {number}");
                    event("delivered", Some(CopyOutcome::Accepted), says)
                }
                AttemptEnd::Delivered => {
                    let says = format!("delivered to {name} in attempt {number}: {result}");
                    event("delivered", Some(CopyOutcome::Delivered), says)
                }
                AttemptEnd::Repeated => event("repeated", None, format!("sent to {name} again by chaos: {result}")),
                AttemptEnd::Retried(delay) => {
                    attempt.next_at_millis = Some((at + delay).0);
                    failed(&format!("The next one is due {} later", duration(u64::from(delay.0) * 1000)))
                }
                AttemptEnd::GivenUp => failed("It was the last one"),
            };
            TimelineEvent { attempt: Some(attempt), ..event }
        }
        EventKind::Dropped { cause, is_rejected, .. } => {
            let queue = if *is_rejected {
                "the dead-letter queue rejected it"
            } else {
                "the subscription has no dead-letter queue"
            };
            let says = format!("dropped, because {}, and {queue}", reason(name, *cause));
            event("dropped", Some(CopyOutcome::Dropped), says)
        }
        EventKind::DeadLettered { original, letter, to, cause } => {
            let why = reason(name, *cause);
            let (event, other) = if *original == id {
                let says = format!("moved to {} as a dead letter, because {why}", to.name);
                (event("copied", Some(CopyOutcome::DeadLetter), says), letter)
            } else {
                let says = format!("it is the dead letter of a published message, because {why}");
                (event("dead_letter", None, says), original)
            };
            TimelineEvent {
                queue: to.name.clone(),
                queue_arn: Some(to.arn()),
                is_dead_letter: true,
                other_id: Some(other.to_string()),
                ..event
            }
        }
        _ => return None,
    })
}

fn reason(name: &str, cause: GiveUpCause) -> String {
    let last =
        |status: Option<StatusCode>| status.map_or_else(|| "without a response".to_owned(), |it| format!("with {it}"));
    match cause {
        GiveUpCause::Refused(status) => format!("{name} refused it with {status}"),
        GiveUpCause::Exhausted(1, status) => {
            format!("its only attempt at {name} failed {}", last(status))
        }
        GiveUpCause::Exhausted(count, status) => {
            format!("all {count} attempts at {name} failed, the last one {}", last(status))
        }
        GiveUpCause::Overdue => format!("{name} had failed for an hour"),
    }
}
