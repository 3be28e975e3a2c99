//! Each delivery increases the receive count and has its own receipt handle. A message is moved to the dead-letter
//! queue after the maximum receive count.

use std::collections::{BTreeMap, BTreeSet};

use super::{Report, format_time};
use crate::messages::{Delivered, Message, Messages};
use crate::verdict::Invariant;

/// The first rules version with which a queue only counts its own deliveries.
const RULES_WITH_OWN_RECEIVE_COUNTS: u16 = 3;

pub(super) fn check(messages: &Messages<'_>, report: &mut Report) {
    let mut handles: BTreeMap<&str, &Delivered<'_>> = BTreeMap::new();
    for (body, message) in &messages.by_body {
        check_counts(body, message, report);
        check_dead_letters(messages, body, message, report);
        check_old_handles(messages, body, message, report);
        for delivered in &message.deliveries {
            let previous = handles.insert(&delivered.delivery.handle, delivered);
            if let Some(previous) = previous
                && !(previous.is_attempt && delivered.is_attempt)
            {
                report.add(
                    Invariant::Handles,
                    delivered.call.ended_at,
                    &[body],
                    format!(
                        "the deliveries of message {body} to {} at {} and to {} at {} have the \
                         same receipt handle",
                        previous.call.client,
                        format_time(previous.call.ended_at),
                        delivered.call.client,
                        format_time(delivered.call.ended_at),
                    ),
                );
            }
        }
    }
}

/// In a FIFO queue, a new delivery invalidates earlier receipt handles.
fn check_old_handles(messages: &Messages<'_>, body: &str, message: &Message<'_>, report: &mut Report) {
    for pair in message.deliveries.windows(2) {
        let (old, new) = (&pair[0], &pair[1]);
        let is_fifo = messages.settings(old.queue).fifo && old.queue == new.queue;
        // Overlapping receives can take effect in any order.
        let is_later = new.delivery.receive_count > old.delivery.receive_count;
        // After the message's last allowed delivery, any receive can move it to the dead-letter queue.
        let policy = messages.settings(old.queue).dead_letters;
        let may_leave = policy.is_some_and(|it| new.delivery.receive_count >= it.max_receives);
        if !is_fifo || !is_later || may_leave {
            continue;
        }
        // Deleting a message that is already deleted succeeds.
        let is_gone_before = |time: u64| {
            let others = message.deliveries.iter();
            let mut others = others.filter(|other| other.delivery.handle != old.delivery.handle);
            others.any(|other| {
                let mut deletes = messages.deletes_of(other).iter();
                deletes.any(|delete| delete.call.invoked_at < time)
            }) || messages.may_be_purged(old.queue, old.call.invoked_at, time)
        };
        let stale_delete = messages.deletes_of(old).iter().find(|delete| {
            delete.is_acknowledged
                && delete.call.invoked_at > new.call.ended_at
                && !is_gone_before(delete.call.ended_at)
        });
        if let Some(delete) = stale_delete {
            report.add(
                Invariant::Handles,
                delete.call.ended_at,
                &[body],
                format!(
                    "message {body} was deleted by {} at {} with the handle of its delivery at {}, \
                     after it was delivered again at {}",
                    delete.call.client,
                    format_time(delete.call.ended_at),
                    format_time(old.call.ended_at),
                    format_time(new.call.ended_at),
                ),
            );
        }
    }
}

/// The receive count increases from one delivery to the next.
fn check_counts(body: &str, message: &Message<'_>, report: &mut Report) {
    for pair in message.deliveries.windows(2) {
        let (first, second) = (&pair[0], &pair[1]);
        let is_after = first.call.ended_at < second.call.invoked_at;
        let is_same =
            first.delivery.message_id == second.delivery.message_id && !(first.is_attempt && second.is_attempt);
        if is_after && is_same && second.delivery.receive_count <= first.delivery.receive_count {
            report.add(
                Invariant::ReceiveCounts,
                second.call.ended_at,
                &[body],
                format!(
                    "message {body} was delivered to {} at {} as delivery {}, and after that to {} \
                     at {} as delivery {}",
                    first.call.client,
                    format_time(first.call.ended_at),
                    first.delivery.receive_count,
                    second.call.client,
                    format_time(second.call.ended_at),
                    second.delivery.receive_count,
                ),
            );
        }
    }
}

fn check_dead_letters(messages: &Messages<'_>, body: &str, message: &Message<'_>, report: &mut Report) {
    for delivered in &message.deliveries {
        let count = delivered.delivery.receive_count;
        let settings = messages.settings(delivered.queue);
        let receives_here = count.saturating_sub(earlier_receives(message, delivered));
        if let Some(dead_letters) = &settings.dead_letters
            && receives_here > dead_letters.max_receives
        {
            report.add(
                Invariant::DeadLetters,
                delivered.call.ended_at,
                &[body],
                format!(
                    "message {body} was delivered from {} at {} as delivery {receives_here} there, although \
                     maxReceiveCount is {}",
                    delivered.queue,
                    format_time(delivered.call.ended_at),
                    dead_letters.max_receives,
                ),
            );
        }
        let needed = receives_of_sources(messages, message, delivered);
        // A dead letter's count includes the receives in its source queues, plus this receive, so it exceeds `needed`.
        if needed > 0 && count <= needed {
            report.add(
                Invariant::DeadLetters,
                delivered.call.ended_at,
                &[body],
                format!(
                    "message {body} was a dead letter in {} at {}, after {} receives instead of {needed}",
                    delivered.queue,
                    format_time(delivered.call.ended_at),
                    count.saturating_sub(1),
                ),
            );
        }
    }
}

/// Maximum number of receives of a message before it came into this dead-letter queue; 0 for other messages.
fn earlier_receives(message: &Message<'_>, delivered: &Delivered<'_>) -> u64 {
    if delivered.delivery.dead_letter_source.is_none() {
        return 0;
    }
    let in_this_queue = deliveries_with_same_id(message, delivered).filter(|other| other.queue == delivered.queue);
    let lowest_count = in_this_queue.map(|other| other.delivery.receive_count).min();
    lowest_count.unwrap_or(0).saturating_sub(1)
}

/// Sum of the maximum receive counts of the queues that a dead letter came from: each queue counts its own deliveries.
fn receives_of_sources(messages: &Messages<'_>, message: &Message<'_>, delivered: &Delivered<'_>) -> u64 {
    let Some(source) = delivered.delivery.dead_letter_source.as_deref() else {
        return 0;
    };
    let mut sources = BTreeSet::from([source]);
    // With earlier rules versions, a queue also counted deliveries of other queues.
    let mut sends = message.sends.iter();
    if sends.all(|send| messages.history.had_rules(RULES_WITH_OWN_RECEIVE_COUNTS, send.call)) {
        let earlier = deliveries_with_same_id(message, delivered)
            .filter(|other| other.delivery.receive_count < delivered.delivery.receive_count);
        sources.extend(earlier.filter_map(|other| other.delivery.dead_letter_source.as_deref()));
    }
    let allowed = sources.iter().filter_map(|source| {
        let dead_letters = messages.settings(source).dead_letters;
        dead_letters.map(|dead_letters| dead_letters.max_receives)
    });
    allowed.sum()
}

/// The deliveries of a message that have the same message id as `delivered`. A move task assigns a new id.
fn deliveries_with_same_id<'m, 'h>(
    message: &'m Message<'h>,
    delivered: &'m Delivered<'h>,
) -> impl Iterator<Item = &'m Delivered<'h>> {
    let id = &delivered.delivery.message_id;
    let deliveries = message.deliveries.iter();
    deliveries.filter(move |other| other.delivery.message_id == *id)
}
