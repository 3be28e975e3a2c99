//! A receive that repeats an attempt id gets the same messages and handles as the first receive. This holds until the
//! messages become visible again, or are deleted, changed or purged, and for five minutes at most.

use std::collections::BTreeMap;

use super::{Report, clock_error, format_time};
use crate::event::{Delivery, Operation, Outcome};
use crate::history::{Call, End};
use crate::messages::Messages;
use crate::verdict::Invariant;

/// How long a queue remembers an attempt id: five minutes.
const ATTEMPT_ID_LIFETIME_MICROS: u64 = 300_000_000;

pub(super) fn check(messages: &Messages<'_>, report: &mut Report) {
    let mut first_by_attempt: BTreeMap<(&str, &str), &Call> = BTreeMap::new();
    for retry in messages.history.calls() {
        let Operation::Receive { queue, attempt: Some(id), visibility_millis: None, .. } = &retry.operation else {
            continue;
        };
        let first = *first_by_attempt.entry((queue, id)).or_insert(retry);
        let (Some(original @ [_, ..]), Some(repeated)) = (received(first), received(retry)) else {
            continue;
        };
        let is_equal = original.iter().map(|it| &it.handle).eq(repeated.iter().map(|it| &it.handle));
        let since = first.invoked_at;
        let until = retry.ended_at;
        let visibility = messages.settings(queue).visibility_millis * 1000;
        let max_elapsed = until - since + messages.advanced_between(since, until);
        let is_untouched = |it: &Delivery| {
            let deletes = messages.deletes.get(it.handle.as_str()).into_iter();
            let changes = messages.changes.get(it.handle.as_str()).into_iter();
            let deletes = deletes.flatten().map(|delete| delete.call);
            deletes.chain(changes.flatten().copied()).all(|call| call.invoked_at > until)
        };
        // A receive from a spread queue skips partitions without a majority, and one of those may know the attempt id.
        let reaches_all_partitions =
            !messages.history.may_have_partitions(queue) || messages.history.reaches_all_groups(retry);
        let is_in_time = max_elapsed + clock_error(visibility) < visibility.min(ATTEMPT_ID_LIFETIME_MICROS);
        let is_timely_retry = first.ended_at < retry.invoked_at && is_in_time;
        let are_unchanged = || original.iter().all(is_untouched) && !messages.may_be_purged(queue, since, until);
        if !is_equal && is_timely_retry && reaches_all_partitions && are_unchanged() {
            report.add(
                Invariant::AttemptIds,
                until,
                &[&original[0].body],
                format!(
                    "attempt {id} at {queue} got message {} at {}, and its repetition at {} got {}",
                    original[0].body,
                    format_time(first.ended_at),
                    format_time(until),
                    repeated.first().map_or("nothing", |it| &it.body),
                ),
            );
        }
    }
}

fn received(call: &Call) -> Option<&[Delivery]> {
    match &call.end {
        End::Ok(Outcome::Received { messages }) => Some(messages),
        _ => None,
    }
}
