//! Deleted messages are not delivered again.

use super::{Report, format_time};
use crate::messages::Messages;
use crate::verdict::Invariant;

pub(super) fn check(messages: &Messages<'_>, report: &mut Report) {
    for (body, message) in &messages.by_body {
        // The first time at which the message is certainly deleted from a queue.
        let deleted = message.deliveries.iter().flat_map(|delivered| {
            let deletes = messages.deletes_of(delivered).iter();
            deletes
                .filter(|delete| delete.is_acknowledged)
                .map(move |delete| (delete.call.ended_at, delete.call, delivered))
        });
        let Some((gone_at, delete, deleted_delivery)) = deleted.min_by_key(|(at, ..)| *at) else {
            continue;
        };
        // In a standard queue, any receipt handle of the queue deletes the message.
        let redelivery = message.deliveries.iter().find(|delivered| {
            delivered.call.invoked_at > gone_at
                && delivered.delivery.message_id == deleted_delivery.delivery.message_id
                && delivered.queue == deleted_delivery.queue
                && !messages.history.may_duplicate(deleted_delivery.queue)
        });
        if let Some(redelivery) = redelivery {
            report.add(
                Invariant::NoResurrection,
                redelivery.call.ended_at,
                &[body],
                format!(
                    "message {body} was deleted by {} at {}, and delivered to {} at {} from a \
                     receive that began at {}",
                    delete.client,
                    format_time(gone_at),
                    redelivery.call.client,
                    format_time(redelivery.call.ended_at),
                    format_time(redelivery.call.invoked_at),
                ),
            );
        }
    }
}
