//! A message is in one queue at a time, also after a redrive or a move task.

use std::collections::BTreeSet;

use super::{Report, moment};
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
    let mut left: Vec<(&Delivered<'_>, &Delivered<'_>)> = Vec::new();
    for pair in message.deliveries.windows(2) {
        let is_other_life = life(&pair[0]) != life(&pair[1]);
        if is_other_life && pair[0].call.ended_at < pair[1].call.invoked_at {
            left.push((&pair[0], &pair[1]));
        }
    }
    for (before, after) in left {
        let back = message
            .deliveries
            .iter()
            .find(|delivered| life(delivered) == life(before) && delivered.call.invoked_at > after.call.ended_at);
        if let Some(back) = back {
            report.add(
                Invariant::OneQueue,
                back.call.ended_at,
                &[body],
                format!(
                    "message {body} was delivered from {} at {}, then from {} at {}, and then \
                     again from {} at {}",
                    before.queue,
                    moment(before.call.ended_at),
                    after.queue,
                    moment(after.call.ended_at),
                    back.queue,
                    moment(back.call.ended_at),
                ),
            );
        }
    }
}

fn life<'h>(delivered: &Delivered<'h>) -> (&'h str, &'h str) {
    (delivered.queue, &delivered.delivery.message_id)
}
