//! A receive or a FIFO send does not take effect after its request has expired.
//!
//! Late purges, settings and visibility timeouts need no check here. An expired request no longer counts as an
//! explanation in the other checks, so those checks report its effects.

use std::collections::BTreeMap;

use super::{Report, format_time};
use crate::messages::{Delivered, Message, Messages};
use crate::verdict::Invariant;

pub(super) fn check(messages: &Messages<'_>, report: &mut Report) {
    if messages.history.expiry.is_some() {
        for (body, message) in &messages.by_body {
            check_receives(messages, body, message, report);
        }
        check_sends(messages, report);
    }
}

/// Each gap in the receive counts of a message must be explained by a receive with an unknown result that can have
/// entered the log during the gap, or by one whose response [may omit the message](may_be_omitted).
fn check_receives(messages: &Messages<'_>, body: &str, message: &Message<'_>, report: &mut Report) {
    let (Some(send), Some(sent_at)) = (message.sends.first(), message.first_tried_at()) else {
        return;
    };
    for delivered in &message.deliveries {
        let count = delivered.delivery.receive_count;
        let until = delivered.call.ended_at;
        let earlier = message.deliveries.iter().filter(|it| it.delivery.receive_count < count);
        if count <= 1 || earlier.clone().any(|it| it.delivery.receive_count == count - 1) {
            continue;
        }
        let same_id = earlier.filter(|it| it.delivery.message_id == delivered.delivery.message_id && !it.is_attempt);
        let since = same_id.map(|it| it.call.invoked_at).fold(sent_at, u64::max);
        let queues = messages.reachable_from(send.queue);
        let is_explained = messages.lost_receives.iter().any(|lost| {
            lost.call.invoked_at <= until && lost.call.logged_by >= since && queues.iter().any(|it| it == lost.queue)
        });
        if !is_explained && !may_be_omitted(messages, message, delivered) {
            let story = format!(
                "message {body} was delivered to {} at {} as delivery {count}. No client got the delivery before, \
                 although all receives that can have taken effect since {} have their results",
                delivered.call.client,
                format_time(until),
                format_time(since),
            );
            report.add(Invariant::LateRequests, until, &[body], story);
        }
    }
}

/// Whether a successful receive may have taken the message before `delivered`, without showing it in its response. If a
/// reply is lost between nodes, the leader repeats it later, and leaves out the messages that were deleted meanwhile. So
/// that receive must have been open for its whole visibility timeout before this delivery, and still when a delete began.
fn may_be_omitted(messages: &Messages<'_>, message: &Message<'_>, delivered: &Delivered<'_>) -> bool {
    let deletes = message.deliveries.iter().flat_map(|it| messages.deletes_of(it));
    deletes.map(|it| it.call.invoked_at).min().is_some_and(|deleted_from| {
        messages.slow_receives.iter().any(|slow| {
            slow.queue == delivered.queue
                && slow.expires_from <= delivered.call.ended_at
                && deleted_from <= slow.call.ended_at
        })
    })
}

/// A FIFO message whose sends have all expired is not ordered behind a message of its group that was first sent after
/// that expiry.
fn check_sends(messages: &Messages<'_>, report: &mut Report) {
    let numbered = messages.by_body.iter().filter_map(|(body, message)| {
        let send = message.sends.first()?;
        let first = message.deliveries.first()?;
        let number: u128 = first.delivery.sequence_number.as_ref()?.parse().ok()?;
        let is_direct = first.queue == send.queue
            && !messages.settings(send.queue).subscribed
            && !messages.may_be_moved_to(send.queue, u64::MAX);
        is_direct.then_some(((send.queue, &send.message.group, number), (*body, message, first.call.ended_at)))
    });
    let mut latest = BTreeMap::new();
    for ((queue, group, _), (body, message, at)) in numbered.collect::<BTreeMap<_, _>>() {
        let first_tried = (message.first_tried_at().unwrap_or(0), body);
        let latest_ahead = latest.entry((queue, group)).or_insert(first_tried);
        let logged_by = message.sends.iter().map(|it| it.call.logged_by).max().unwrap_or(0);
        if message.acknowledged().is_none() && logged_by < latest_ahead.0 {
            let story = format!(
                "the send of message {body} had expired at {}, but it is behind message {}, which was sent at {}",
                format_time(logged_by),
                latest_ahead.1,
                format_time(latest_ahead.0)
            );
            report.add(Invariant::LateRequests, at, &[body, latest_ahead.1], story);
        }
        *latest_ahead = first_tried.max(*latest_ahead);
    }
}
