//! A message is not delivered again during its visibility timeout.

use std::collections::BTreeSet;

use super::{Report, clock_error, format_time};
use crate::history::Call;
use crate::messages::{Delivered, Messages};
use crate::verdict::Invariant;

pub(super) fn check(messages: &Messages<'_>, report: &mut Report) {
    for (body, message) in &messages.by_body {
        // The receipt handles of earlier deliveries remain valid in standard queues.
        let mut older_changes = Vec::new();
        // A server other than zonemq may return the same handle for many deliveries.
        let mut older_handles = BTreeSet::new();
        // Sorted by start time: if any receives overlap, successive ones do.
        for pair in message.deliveries.windows(2) {
            let (first, second) = (&pair[0], &pair[1]);
            if overlap(messages, first, second, &older_changes) {
                report.add(
                    Invariant::VisibilityExclusivity,
                    second.call.ended_at,
                    &[body],
                    format!(
                        "message {body} was delivered to {} between {} and {}, hidden for {}, and \
                         delivered to {} between {} and {}",
                        first.call.client,
                        format_time(first.call.invoked_at),
                        format_time(first.call.ended_at),
                        format_time(first.visibility_micros),
                        second.call.client,
                        format_time(second.call.invoked_at),
                        format_time(second.call.ended_at),
                    ),
                );
            }
            let handle = first.delivery.handle.as_str();
            if older_handles.insert(handle) {
                older_changes.extend(messages.changes.get(handle).into_iter().flatten());
            }
        }
    }
}

/// Whether the message was hidden for both receives, in whichever order they took effect.
fn overlap(messages: &Messages<'_>, one: &Delivered<'_>, other: &Delivered<'_>, older_changes: &[&Call]) -> bool {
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
        deletes.map(|delete| delete.call.invoked_at).any(|at| at < latest)
            || changes.is_some_and(|calls| calls.iter().any(|call| call.invoked_at < latest))
    });
    let advanced = messages.advanced_between(earliest, latest);
    let is_apart = |first: &Delivered<'_>, second: &Delivered<'_>| {
        let max_elapsed = second.call.ended_at.saturating_sub(first.call.invoked_at);
        max_elapsed + advanced + clock_error(first.visibility_micros) >= first.visibility_micros
    };
    !is_touched
        && !messages.may_be_purged(one.queue, earliest, latest)
        && !is_apart(one, other)
        && !is_apart(other, one)
        && !older_changes.iter().rev().any(|it| it.invoked_at < latest && it.logged_by >= earliest)
}
