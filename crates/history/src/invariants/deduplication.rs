//! Within five minutes, a deduplication id identifies one message.

use std::collections::BTreeMap;

use super::duplicates::{WINDOW, window_start};
use super::{Report, clock_error, format_time};
use crate::messages::{Message, Messages, Send};
use crate::verdict::Invariant;

/// Queue, group (if ids are unique per group), and deduplication id.
type Key<'h> = (&'h str, Option<&'h str>, &'h str);

pub(super) fn check(messages: &Messages<'_>, report: &mut Report) {
    check_responses(messages, report);
    for (body, message) in &messages.by_body {
        check_retries(messages, body, message, report);
    }
}

/// Senders that repeat a deduplication id get the same message id.
fn check_responses(messages: &Messages<'_>, report: &mut Report) {
    let mut by_key: BTreeMap<Key<'_>, Vec<&Send<'_>>> = BTreeMap::new();
    for send in messages.by_body.values().flat_map(|message| &message.sends) {
        let settings = messages.settings(send.queue);
        let Some(id) = send.message.deduplication_id.as_deref() else {
            continue;
        };
        if !settings.fifo || send.message_id().is_none() {
            continue;
        }
        let group = send.message.group.as_deref();
        let group = group.filter(|_| settings.deduplicates_by_group);
        by_key.entry((send.queue, group, id)).or_default().push(send);
    }
    for ((queue, _, id), mut sends) in by_key {
        sends.sort_by_key(|send| send.call.invoked_at);
        for pair in sends.windows(2) {
            let (Some(one), Some(other)) = (pair[0].accepted, pair[1].accepted) else {
                continue;
            };
            // Sends that overlap can take effect in any order.
            let until = pair[0].call.ended_at.max(pair[1].call.ended_at);
            if one != other && pair.iter().all(|send| is_remembered(messages, send, until)) {
                report.add(
                    Invariant::Deduplication,
                    until,
                    &[&pair[0].message.body, &pair[1].message.body],
                    format!(
                        "deduplication id {id} of {queue} was accepted as message {} by {} and as \
                         message {} by {}",
                        one.message_id,
                        format_time(pair[0].call.ended_at),
                        other.message_id,
                        format_time(pair[1].call.ended_at),
                    ),
                );
            }
        }
    }
}

/// An attempt with an unknown result may have created the message of a later attempt, or none.
fn check_retries(messages: &Messages<'_>, body: &str, message: &Message<'_>, report: &mut Report) {
    let Some(first) = message.sends.first() else {
        return;
    };
    let is_unknown = |send: &Send<'_>| send.message_id().is_none() && !send.is_refused;
    let is_same_as_first = |send: &Send<'_>| {
        let (one, other) = (send.message, first.message);
        send.queue == first.queue && one.group == other.group && one.deduplication_id == other.deduplication_id
    };
    if !messages.settings(first.queue).fifo
        || first.message.deduplication_id.is_none()
        || !message.sends.iter().any(is_unknown)
        || !message.sends.iter().all(is_same_as_first)
        // Move tasks assign new ids.
        || !messages.moves.is_empty()
    {
        return;
    }
    let sends = message.sends.iter();
    let acknowledged = sends.filter_map(|send| Some((send.call.ended_at, send.message_id()?)));
    let delivered = message.deliveries.iter();
    let delivered = delivered.map(|d| (d.call.ended_at, d.delivery.message_id.as_str()));
    let mut seen: Vec<(u64, &str)> = acknowledged.chain(delivered).collect();
    seen.sort_unstable();
    let Some(&(_, id)) = seen.first() else {
        return;
    };
    let Some(&(until, other)) = seen.iter().find(|(_, other)| *other != id) else {
        return;
    };
    // Both messages were created between the first attempt and the time at which the second id was first seen.
    if is_remembered(messages, first, until) {
        report.add(
            Invariant::Deduplication,
            until,
            &[body],
            format!(
                "message {body} of {} was retried with the same deduplication id, and got two ids: \
                 {id}, and by {} also {other}",
                first.queue,
                format_time(until),
            ),
        );
    }
}

/// Whether the queue certainly remembers the id of a send until this time. A duplicate does not extend the window.
fn is_remembered(messages: &Messages<'_>, send: &Send<'_>, until: u64) -> bool {
    let is_within = |since: u64| {
        let max_elapsed = until.saturating_sub(since) + messages.advanced_between(since, until);
        max_elapsed + clock_error(WINDOW) < WINDOW
    };
    // The last condition implies the first. The first is a cheap test that avoids searching all sends with the id.
    is_within(send.call.invoked_at)
        && !messages.may_be_purged(send.queue, send.call.invoked_at, until)
        && is_within(window_start(messages, send))
}
