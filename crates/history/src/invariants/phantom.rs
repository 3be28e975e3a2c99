//! Delivered messages were sent, and with the same content.

use std::collections::BTreeMap;

use super::{Report, format_time};
use crate::messages::Messages;
use crate::verdict::Invariant;

pub(super) fn check(messages: &Messages<'_>, report: &mut Report) {
    let mut bodies: BTreeMap<&str, &str> = BTreeMap::new();
    for (body, message) in &messages.by_body {
        let Some(first) = message.deliveries.first() else {
            continue;
        };
        let delivered =
            format!("message {body} was delivered to {} at {}", first.call.client, format_time(first.call.ended_at));
        let at = first.call.ended_at;
        if message.sends.iter().all(|send| send.is_refused) {
            let why = if message.sends.is_empty() { "it was never sent" } else { "its send was rejected" };
            report.add(Invariant::NoPhantom, at, &[body], format!("{delivered}, and {why}"));
            continue;
        }
        if message.first_tried_at().is_some_and(|tried| tried > at) {
            let explanation = format!("{delivered}, before it was sent");
            report.add(Invariant::NoPhantom, at, &[body], explanation);
        }
        for delivery in &message.deliveries {
            let id = delivery.delivery.message_id.as_str();
            let first_body = *bodies.entry(id).or_insert(body);
            if first_body != *body {
                let explanation = format!("messages {first_body} and {body} were both delivered under the id {id}");
                report.add(Invariant::Integrity, delivery.call.ended_at, &[first_body, body], explanation);
            }
        }
        let was_sent_with_id = |id: &str| message.sends.iter().any(|it| it.message_id() == Some(id));
        // A move task assigns new ids, and so may a send with an unknown result.
        let all_known = message.sends.iter().all(|it| it.message_id().is_some());
        if all_known && messages.moves.is_empty() && !was_sent_with_id(&first.delivery.message_id) {
            let explanation = format!(
                "{delivered} under the id {}, which is not the id that its sender received",
                first.delivery.message_id
            );
            report.add(Invariant::Integrity, at, &[body], explanation);
        }
    }
}
