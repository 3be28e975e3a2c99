//! Acknowledged messages are delivered until they are deleted.
//!
//! At the end, receivers drain a queue: they receive and delete until nothing arrives. So by then, a delete must have
//! been requested for each acknowledged message.

use super::{Report, duplicates, format_time};
use crate::messages::{Message, Messages, Send};
use crate::verdict::Invariant;

/// Each lost message with its body, its acknowledged send, and the time at which the loss was certain.
pub(crate) fn lost<'m>(
    messages: &'m Messages<'m>,
) -> impl Iterator<Item = (&'m str, &'m Message<'m>, &'m Send<'m>, u64)> {
    messages.by_body.iter().filter_map(|(body, message)| {
        let send = message.acknowledged()?;
        let drained_at = all_drained_at(messages, send)?;
        let is_lost = send.call.ended_at <= drained_at && !is_excused(messages, message, send);
        is_lost.then_some((*body, message, send, drained_at))
    })
}

pub(super) fn check(messages: &Messages<'_>, report: &mut Report) {
    for (body, message, send, drained_at) in lost(messages) {
        let id = send.accepted.map_or("", |accepted| &accepted.message_id);
        let last = match message.deliveries.last() {
            None => "was never delivered".to_owned(),
            Some(last) => format!(
                "was delivered last at {} to {}, which did not delete it",
                format_time(last.call.ended_at),
                last.call.client
            ),
        };
        report.add(
            Invariant::NoLoss,
            drained_at,
            &[body],
            format!(
                "message {body} ({id}) was acknowledged to {} at {}, {last}, and is not in the \
                 queue {}, which was drained at {}",
                send.call.client,
                format_time(send.call.ended_at),
                send.queue,
                format_time(drained_at),
            ),
        );
    }
}

/// The time when the queue, and all queues to which its messages are moved, had been drained; `None` if one was not.
fn all_drained_at(messages: &Messages<'_>, send: &Send<'_>) -> Option<u64> {
    let mut drained_at = messages.history.drained_at(send.queue)?;
    if let Some(dead_letters) = messages.settings(send.queue).dead_letters {
        drained_at = drained_at.min(messages.history.drained_at(&dead_letters.queue)?);
    }
    Some(drained_at)
}

fn is_excused(messages: &Messages<'_>, message: &Message<'_>, send: &Send<'_>) -> bool {
    let may_expire = messages.settings(send.queue).retention_millis.is_some();
    let is_purged = |queue: &str| messages.may_be_purged(queue, send.call.invoked_at, u64::MAX);
    may_expire
        || messages.may_be_deleted_before(message, u64::MAX)
        || messages.reachable_from(send.queue).iter().any(|queue| is_purged(queue))
        || duplicates::may_repeat_purged_attempt(messages, message, send)
        || duplicates::may_repeat_another_body(messages, message, send)
}
