//! Acknowledged messages are delivered until they are deleted.
//!
//! At the end, receivers drain a queue: they receive and delete until nothing arrives. So by then, a delete must have
//! been requested for each acknowledged message.

use super::deduplication::WINDOW;
use super::time::FAILOVER_DRIFT_MICROS;
use super::{Report, clock_error, moment};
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
                moment(last.call.ended_at),
                last.call.client
            ),
        };
        report.add(
            Invariant::NoLoss,
            drained_at,
            format!(
                "message {body} ({id}) was acknowledged to {} at {}, {last}, and is not in the \
                 queue {}, which was drained at {}",
                send.call.client,
                moment(send.call.ended_at),
                send.queue,
                moment(drained_at),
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
    let settings = messages.settings(send.queue);
    let may_expire = settings.retention_millis.is_some();
    let is_purged = |queue: &str| {
        let since = purgeable_since(messages, message, send, queue);
        messages.may_be_purged(queue, since, u64::MAX)
    };
    // It is a duplicate of another message, which is checked instead.
    let is_duplicate = message.deliveries.is_empty()
        && (settings.fifo || messages.is_published(send))
        && may_repeat_another_body(messages, send);
    may_expire
        || is_duplicate
        || messages.may_be_deleted_before(message, u64::MAX)
        || (messages.reachable_from(send.queue).iter()).any(|queue| is_purged(queue))
}

/// The time from which a purge of the queue `purged` can remove the message that `send` acknowledges.
///
/// A retry may be acknowledged as the duplicate of an earlier attempt, whose message is already purged. A queue forgets
/// its deduplication ids when it is purged, but its topic and the source of its dead letters keep theirs.
fn purgeable_since(
    messages: &Messages<'_>,
    message: &Message<'_>,
    send: &Send<'_>,
    purged: &str,
) -> u64 {
    let (id, retried_at) = (&send.message.deduplication_id, send.call.invoked_at);
    let by_source = messages.settings(send.queue).fifo
        && purged != send.queue
        && may_have_left(messages, message, send.queue, retried_at);
    let is_remembered = |attempt: &Send<'_>| by_source || messages.is_published(attempt);
    if id.is_none() || !is_remembered(send) {
        return retried_at;
    }
    let mut attempts = message.sends.iter().filter(|it| is_remembered(it));
    let first = attempts.find(|it| !it.is_refused && it.message.deduplication_id == *id);
    // A delivery shows that the message has survived the purges before it.
    let deliveries = message.deliveries.iter().map(|it| it.call.invoked_at);
    let seen_at = deliveries.fold(first.unwrap_or(send).call.invoked_at, u64::max);
    let remembered_for = if messages.history.clocks_are_right() {
        WINDOW + clock_error(WINDOW) + FAILOVER_DRIFT_MICROS
    } else {
        u64::MAX
    };
    seen_at.clamp(retried_at.saturating_sub(remembered_for), retried_at)
}

/// Whether the message may have left a queue before this time, as a dead letter or by a move task.
fn may_have_left(messages: &Messages<'_>, message: &Message<'_>, queue: &str, until: u64) -> bool {
    let deliveries = message.deliveries.iter().map(|it| (it.queue, it.call));
    let lost_receives = messages.lost_receives.iter().map(|it| (it.queue, it.call));
    let moves = messages.moves.iter().map(|it| (it.source, it.call));
    let mut calls = deliveries.chain(lost_receives).chain(moves);
    calls.any(|(from, call)| from == queue && call.invoked_at < until)
}

/// Whether a different body with the same deduplication id may have been accepted first.
fn may_repeat_another_body(messages: &Messages<'_>, send: &Send<'_>) -> bool {
    let Some(id) = &send.message.deduplication_id else {
        return false;
    };
    // A direct send can overtake a publish that is on its way from another queue group.
    let may_arrive_later =
        messages.is_published(send) && !messages.history.arrives_at_once(send.queue);
    messages.by_body.values().any(|other| {
        other.sends.iter().any(|other| {
            other.queue == send.queue
                && other.message.deduplication_id.as_ref() == Some(id)
                && other.message.body != send.message.body
                && !other.is_refused
                && (other.call.invoked_at <= send.call.ended_at
                    || may_arrive_later && !messages.is_published(other))
        })
    })
}
