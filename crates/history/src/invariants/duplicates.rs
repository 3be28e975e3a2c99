//! Decides whether a send may have been acknowledged as a duplicate. Such a send has created no message that could be
//! lost.
//!
//! A FIFO topic and a FIFO queue each remember deduplication ids for five minutes. A purge makes only the purged queue
//! forget them.

use super::clock_error;
use super::time::FAILOVER_DRIFT_MICROS;
use crate::history::Call;
use crate::messages::{Message, Messages, Send};

/// How long a deduplication id is remembered, in microseconds.
pub(super) const WINDOW: u64 = 300_000_000;

/// Whether `send` may be the duplicate of an earlier attempt, whose message was purged in the meantime.
pub(super) fn may_repeat_purged_attempt(messages: &Messages<'_>, message: &Message<'_>, send: &Send<'_>) -> bool {
    let reachable = messages.reachable_from(send.queue);
    message.sends.iter().any(|first| {
        // A delivery shows that the message has survived the purges before it.
        let deliveries = message.deliveries.iter().map(|it| it.call.invoked_at);
        let seen_at = deliveries.fold(first.call.invoked_at, u64::max);
        let accepted_by = accepted_by(messages, message, first);
        messages.purges.iter().any(|purge| {
            let purged_by = purge.call.logged_by;
            let removes_only_the_message = if purge.queue == send.queue {
                messages.is_published(first) && messages.is_published(send)
            } else {
                reachable.iter().any(|it| it == purge.queue) && may_have_left(messages, message, first, purged_by)
            };
            let accepted_by = accepted_by.min(purged_by);
            let repeats = |attempt| may_repeat(messages, attempt, first, accepted_by);
            let is_repeated = || {
                if messages.is_published(first) {
                    repeats(send)
                } else {
                    attempts_at_queue(messages, message, send).any(repeats)
                }
            };
            seen_at <= purged_by && removes_only_the_message && is_repeated()
        })
    })
}

/// Whether `send` may be the duplicate of a message with another body, which is checked instead.
pub(super) fn may_repeat_another_body(messages: &Messages<'_>, message: &Message<'_>, send: &Send<'_>) -> bool {
    let may_follow = |attempt: &Send<'_>, other: &Message<'_>, first: &Send<'_>| {
        // Only a delivery shows which message came first. Without that condition, two lost messages could each pass as
        // the duplicate of the other.
        let may_be_overtaken = may_arrive_later(messages, attempt) && !other.deliveries.is_empty();
        first.message.body != send.message.body
            && (first.call.invoked_at <= send.call.ended_at || may_be_overtaken)
            && may_repeat(messages, attempt, first, accepted_by(messages, other, first))
    };
    // The response to a direct send has the id of a message in the queue. That message must not vanish, whichever of
    // the two bodies it has.
    let is_accounted_for = |other: &Message<'_>, first: &Send<'_>| {
        messages.is_published(send)
            || other.sends.iter().any(|it| it.accepted.is_some() && may_have_same_id(it, send))
            || is_delivered_with_id_of(other, send)
            || may_have_left(messages, other, first, u64::MAX)
    };
    // A message that was delivered is no duplicate, unless it was purged before its retry.
    let reachable = messages.reachable_from(send.queue);
    let may_be_purged = |since| reachable.iter().any(|it| messages.may_be_purged(it, since, u64::MAX));
    message.deliveries.iter().all(|it| may_be_purged(it.call.invoked_at))
        && messages.sharing_id_with(send).any(|(other, first)| {
            attempts_at_queue(messages, message, send).any(|it| may_follow(it, other, first))
                && is_accounted_for(other, first)
        })
}

/// The earliest time at which the deduplication window that `send` falls into can have begun.
pub(super) fn window_start(messages: &Messages<'_>, send: &Send<'_>) -> u64 {
    let candidates = || messages.sharing_id_with(send);
    // A delivery with the same message id shows which body the original had.
    let delivered = candidates().find(|(message, _)| is_delivered_with_id_of(message, send));
    let originals = candidates().filter(|(message, first)| {
        delivered.is_none_or(|(_, it)| it.message.body == first.message.body)
            && may_have_same_id(first, send)
            && may_repeat(messages, send, first, accepted_by(messages, message, first))
    });
    let starts = originals.map(|(_, first)| first.call.invoked_at);
    starts.fold(send.call.invoked_at, u64::min)
}

fn may_have_same_id(one: &Send<'_>, other: &Send<'_>) -> bool {
    let ids = one.message_id().zip(other.message_id());
    ids.is_none_or(|(one, other)| one == other)
}

fn is_delivered_with_id_of(message: &Message<'_>, send: &Send<'_>) -> bool {
    message.deliveries.iter().any(|it| send.message_id() == Some(&it.delivery.message_id))
}

/// The attempts that can have reached the queue in place of `send`: the send itself, and each publish of which the
/// topic may have considered it a duplicate.
fn attempts_at_queue<'m, 'h>(
    messages: &'m Messages<'h>,
    message: &'m Message<'h>,
    send: &'m Send<'h>,
) -> impl Iterator<Item = &'m Send<'h>> {
    let publishes = message.sends.iter().filter(|it| {
        messages.is_published(it) && messages.is_published(send) && may_repeat(messages, send, it, it.call.logged_by)
    });
    publishes.chain([send])
}

/// Whether `send` may be dropped as a duplicate of `first`, because the topic or the queue may still remember the
/// deduplication id. `accepted_by` is the latest time at which `first` can have been accepted.
fn may_repeat(messages: &Messages<'_>, send: &Send<'_>, first: &Send<'_>, accepted_by: u64) -> bool {
    let id = &send.message.deduplication_id;
    let sent_at = send.call.invoked_at;
    let is_same = first.queue == send.queue && first.message.deduplication_id == *id;
    if id.is_none() || !is_same || first.is_refused {
        return false;
    }
    let is_between = |call: &Call| accepted_by < call.invoked_at && call.ended_at < sent_at;
    let advances = messages.advances.iter().filter(|(it, _)| is_between(it));
    let skipped: u64 = advances.map(|(_, millis)| millis * 1000).sum();
    let min_age = sent_at.saturating_sub(accepted_by) + skipped;
    let has_expired =
        messages.history.clocks_are_right() && min_age > WINDOW + clock_error(WINDOW) + FAILOVER_DRIFT_MICROS;

    let settings = messages.settings(send.queue);
    let by_topic = messages.is_published(first) && messages.is_published(send);
    let by_queue = settings.fifo
        && (!settings.deduplicates_by_group || first.message.group == send.message.group)
        && !messages.purges.iter().any(|it| it.queue == send.queue && is_between(it.call));
    !has_expired && (by_topic || by_queue)
}

/// The latest time at which an attempt can have reached the topic and the queue that remember its deduplication id.
fn accepted_by(messages: &Messages<'_>, message: &Message<'_>, attempt: &Send<'_>) -> u64 {
    let latest = if may_arrive_later(messages, attempt) { u64::MAX } else { attempt.call.logged_by };
    // After a second attempt has begun, a delivery can stem from either.
    let is_only_attempt = |until: &u64| {
        let begun = message.sends.iter().filter(|it| it.call.invoked_at <= *until);
        attempt.call.invoked_at <= *until && begun.count() == 1
    };
    let deliveries = message.deliveries.iter().map(|it| it.call.ended_at);
    deliveries.filter(is_only_attempt).fold(latest, u64::min)
}

/// Whether `send` is a publish that can be acknowledged while it is still on its way from another queue group to a FIFO
/// queue.
fn may_arrive_later(messages: &Messages<'_>, send: &Send<'_>) -> bool {
    messages.is_published(send) && messages.settings(send.queue).fifo && messages.history.has_queue_groups()
}

/// Whether the message of an attempt may have left its queue by this time, as a dead letter or by a move task.
fn may_have_left(messages: &Messages<'_>, message: &Message<'_>, attempt: &Send<'_>, until: u64) -> bool {
    let policy = messages.settings(attempt.queue).dead_letters;
    let max_receives = policy.map_or(u64::MAX, |it| it.max_receives);
    let last_deliveries =
        message.deliveries.iter().filter(|it| it.delivery.receive_count >= max_receives).map(|it| (it.queue, it.call));
    let lost_receives = messages
        .lost_receives
        .iter()
        .filter(|it| it.call.logged_by >= attempt.call.invoked_at)
        .map(|it| (it.queue, it.call));
    let moves = messages.moves.iter().map(|it| (it.source, it.call));
    let mut calls = last_deliveries.chain(lost_receives).chain(moves);
    calls.any(|(from, call)| from == attempt.queue && call.invoked_at <= until)
}
