//! Counts the message groups of a FIFO queue, without reading any body.

use std::collections::BTreeMap;

use zonemq_admin::messages::{MessageGroup, Tally};
use zonemq_queue::ids::{MessageKey, QueueKey};
use zonemq_queue::state::State;
use zonemq_queue::state::inspect::MessageState;
use zonemq_queue::time::Millis;

/// The maximum number of groups that are listed for one partition.
const MAX_GROUPS: usize = 100;

/// The groups among up to `max_messages` messages after the key `after`. `None` if the queue does not exist.
pub(super) fn count(
    state: &State,
    queue: &QueueKey,
    after: Option<MessageKey>,
    max_messages: usize,
    now: Millis,
) -> Option<Tally> {
    let mut messages = state.peek(queue, after, max_messages + 1)?;
    let is_complete = messages.len() <= max_messages;
    messages.truncate(max_messages);
    let mut groups = Vec::new();
    let mut positions = BTreeMap::new();
    for message in &messages {
        let name = message.message_group.as_deref().unwrap_or_default();
        let position = *positions.entry(name).or_insert_with(|| {
            groups.push(MessageGroup {
                name: name.to_owned(),
                first: message.id.to_string(),
                ..MessageGroup::default()
            });
            groups.len() - 1
        });
        let group = &mut groups[position];
        group.messages += 1;
        if let MessageState::InFlightUntil(until) = message.state.at(now) {
            group.in_flight.push(message.id.to_string());
            group.locked_until_millis = group.locked_until_millis.max(Some(until.0));
        }
    }
    groups.truncate(MAX_GROUPS);
    Some(Tally {
        messages: messages.len(),
        is_complete,
        matching: 0,
        more_groups: positions.len() - groups.len(),
        message_groups: groups,
    })
}
