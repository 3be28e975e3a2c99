//! A FIFO queue keeps the order between published messages and those that are sent to it directly.

use std::collections::BTreeMap;

use super::fifo::Group;
use super::{Report, format_time};
use crate::messages::{Message, Messages, Send};
use crate::verdict::Invariant;

/// A message whose place in its queue is known.
struct Placed<'h> {
    send: Send<'h>,
    number: u128,
}

pub(super) fn check<'h>(messages: &Messages<'h>, report: &mut Report) {
    let mut groups: BTreeMap<Group<'h>, Vec<Placed<'h>>> = BTreeMap::new();
    for message in messages.by_body.values() {
        if let Some(placed) = place_of(messages, message)
            && let Some(group) = placed.send.message.group.as_deref()
        {
            let group = (placed.send.queue, group);
            groups.entry(group).or_default().push(placed);
        }
    }
    let is_published = |it: &Placed<'_>| it.send.message.published;
    for ((queue, group), in_group) in groups {
        if !in_group.iter().any(is_published) {
            continue;
        }
        for later in &in_group {
            let overtaken = in_group.iter().find(|earlier| {
                // A direct send waits for earlier publishes only if it can reach the Raft group of their topic.
                let is_awaited = !is_published(earlier)
                    || is_published(later)
                    || messages.history.reaches_all_groups(later.send.call);
                earlier.send.call.ended_at < later.send.call.invoked_at && earlier.number > later.number && is_awaited
            });
            if let Some(earlier) = overtaken {
                report.add(
                    Invariant::GroupOrder,
                    later.send.call.ended_at,
                    &[&earlier.send.message.body, &later.send.message.body],
                    format!(
                        "group {group} of {queue}: message {} was acknowledged at {}, and is behind message {}, \
                         which was sent from {} on",
                        earlier.send.message.body,
                        format_time(earlier.send.call.ended_at),
                        later.send.message.body,
                        format_time(later.send.call.invoked_at),
                    ),
                );
            }
        }
    }
}

/// The place of a message in its queue. `None` unless the message was sent once and acknowledged, and its first
/// sequence number in the queue is known.
fn place_of<'h>(messages: &Messages<'h>, message: &Message<'h>) -> Option<Placed<'h>> {
    let [send] = message.sends[..] else {
        return None;
    };
    let number = if let Some(number) = &send.accepted?.sequence_number {
        number.parse().ok()?
    } else {
        let first = message.deliveries.first()?;
        let may_be_back =
            messages.may_be_moved_to(send.queue, first.call.ended_at) || first.delivery.dead_letter_source.is_some();
        first.number().filter(|_| first.queue == send.queue && !may_be_back)?
    };
    Some(Placed { send, number })
}
