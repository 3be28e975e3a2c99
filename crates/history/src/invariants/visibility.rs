//! A message is not delivered again during its visibility timeout.

use super::{Report, clock_error, moment};
use crate::messages::{Delivered, Messages};
use crate::verdict::Invariant;

pub(super) fn check(messages: &Messages<'_>, report: &mut Report) {
    for (body, message) in &messages.by_body {
        for (index, first) in message.deliveries.iter().enumerate() {
            // Sorted by start time: if any receives overlap, successive ones do.
            let Some(second) = message.deliveries.get(index + 1) else {
                break;
            };
            let is_shown =
                |between| shown_by_an_older_handle(messages, &message.deliveries[..index], between);
            if overlap(messages, first, second, is_shown) {
                report.add(
                    Invariant::VisibilityExclusivity,
                    second.call.ended_at,
                    format!(
                        "message {body} was delivered to {} between {} and {}, hidden for {}, and \
                         delivered to {} between {} and {}",
                        first.call.client,
                        moment(first.call.invoked_at),
                        moment(first.call.ended_at),
                        moment(first.visibility_micros),
                        second.call.client,
                        moment(second.call.invoked_at),
                        moment(second.call.ended_at),
                    ),
                );
            }
        }
    }
}

/// Whether the message was hidden for both receives, in whichever order they took effect.
fn overlap(
    messages: &Messages<'_>,
    one: &Delivered<'_>,
    other: &Delivered<'_>,
    is_shown: impl Fn([u64; 2]) -> bool,
) -> bool {
    if one.queue != other.queue || one.delivery.message_id != other.delivery.message_id {
        return false;
    }
    if (one.is_attempt && other.is_attempt) || messages.history.may_duplicate(one.queue) {
        return false;
    }
    let latest = one.call.ended_at.max(other.call.ended_at);
    let earliest = one.call.invoked_at.min(other.call.invoked_at);
    let is_touched = [one, other].into_iter().any(|delivered| {
        let deletes = messages.deletes_of(delivered).iter();
        let changes = messages.changes.get(delivered.delivery.handle.as_str());
        deletes
            .map(|delete| delete.call.invoked_at)
            .any(|at| at < latest)
            || changes.is_some_and(|calls| calls.iter().any(|call| call.invoked_at < latest))
    });
    let advanced = messages.advanced_between(earliest, latest);
    let is_apart = |first: &Delivered<'_>, second: &Delivered<'_>| {
        let longest = second.call.ended_at.saturating_sub(first.call.invoked_at);
        longest + advanced + clock_error(first.visibility_micros) >= first.visibility_micros
    };
    !is_touched
        && !is_shown([earliest, latest])
        && !messages.may_be_purged(one.queue, earliest, latest)
        && !is_apart(one, other)
        && !is_apart(other, one)
}

/// Whether another client may have changed the visibility timeout in this time with the receipt handle of an earlier
/// delivery, which remains valid in standard queues.
fn shown_by_an_older_handle(
    messages: &Messages<'_>,
    older: &[Delivered<'_>],
    [earliest, latest]: [u64; 2],
) -> bool {
    let handles = older.iter().map(|older| older.delivery.handle.as_str());
    let mut changes = handles.filter_map(|handle| messages.changes.get(handle));
    changes.any(|calls| {
        let mut calls = calls.iter();
        calls.any(|call| call.invoked_at < latest && call.logged_by >= earliest)
    })
}
