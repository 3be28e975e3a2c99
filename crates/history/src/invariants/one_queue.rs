//! A message is in one queue at a time, also after a redrive or a move task.

use std::collections::BTreeSet;

use super::{Report, format_time};
use crate::messages::{Delivered, Message, Messages};
use crate::verdict::Invariant;

pub(super) fn check(messages: &Messages<'_>, report: &mut Report) {
    for (body, message) in &messages.by_body {
        // Clients that retry a send in a standard queue create two messages with the same body.
        if message.sends.len() > 1 {
            continue;
        }
        let ids: BTreeSet<&str> =
            message.deliveries.iter().map(|delivered| delivered.delivery.message_id.as_str()).collect();
        if ids.len() > messages.moves.len() + 1 {
            let last = message.deliveries.last().map_or(0, |d| d.call.ended_at);
            let explanation = format!(
                "message {body} was delivered under {} ids, though only {} move tasks were begun",
                ids.len(),
                messages.moves.len()
            );
            report.add(Invariant::OneQueue, last, &[body], explanation);
        }
        check_returns(body, message, report);
    }
}

/// Checks that a message has a new id when it returns to a queue.
fn check_returns(body: &str, message: &Message<'_>, report: &mut Report) {
    // Consecutive deliveries, one certainly after the other, between which the message has left a queue.
    let mut departures: Vec<(&Delivered<'_>, &Delivered<'_>)> = Vec::new();
    for pair in message.deliveries.windows(2) {
        let has_moved = queue_and_id(&pair[0]) != queue_and_id(&pair[1]);
        if has_moved && pair[0].call.ended_at < pair[1].call.invoked_at {
            departures.push((&pair[0], &pair[1]));
        }
    }
    for (before, after) in departures {
        let returned = message.deliveries.iter().find(|delivered| {
            queue_and_id(delivered) == queue_and_id(before) && delivered.call.invoked_at > after.call.ended_at
        });
        if let Some(returned) = returned {
            report.add(
                Invariant::OneQueue,
                returned.call.ended_at,
                &[body],
                format!(
                    "message {body} was delivered from {} at {}, then from {} at {}, and then \
                     again from {} at {}",
                    before.queue,
                    format_time(before.call.ended_at),
                    after.queue,
                    format_time(after.call.ended_at),
                    returned.queue,
                    format_time(returned.call.ended_at),
                ),
            );
        }
    }
}

fn queue_and_id<'h>(delivered: &Delivered<'h>) -> (&'h str, &'h str) {
    (delivered.queue, &delivered.delivery.message_id)
}
