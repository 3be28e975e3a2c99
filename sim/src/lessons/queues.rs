//! The messages in the state machine of each node. Nodes record which entries they apply, but not what that changes.

use std::collections::BTreeMap;
use std::time::Duration;

use zonemq_lessons::{Queue, QueueMark, QueuedMessage};
use zonemq_queue::ids::QueueKey;
use zonemq_queue::state::State;
use zonemq_queue::state::inspect::MessageState;
use zonemq_recording::{Recording, micros};
use zonemq_workload::Names;

use crate::cluster::Cluster;

/// Only this many of a node's oldest messages are recorded. The replay has room for fewer.
const MAX_MESSAGES: usize = 20;

/// The queue of one node over time.
#[derive(Debug, Default)]
struct Changes {
    /// The last entry that the node has applied; `None` while it is down.
    applied: Option<u64>,
    messages: Vec<(Duration, Vec<QueuedMessage>)>,
}

/// The changes of all nodes, by their names.
#[derive(Debug, Default)]
pub(super) struct Queues(BTreeMap<String, Changes>);

impl Queues {
    /// Records the queues that have changed. Call this after each step of the simulation.
    pub(super) fn observe(&mut self, cluster: &Cluster) {
        for index in cluster.indexes() {
            let name = &cluster.host(index).name;
            let group = cluster.group(index);
            let applied = group.as_ref().map(|group| group.applied_index());
            if self.0.get(name).and_then(|known| known.applied) == applied {
                continue;
            }
            let known = self.0.entry(name.clone()).or_default();
            known.applied = applied;
            let now = group.map_or_else(Vec::new, |group| group.read(messages));
            if known.messages.last().is_none_or(|(_, last)| *last != now) {
                known.messages.push((cluster.now(), now));
            }
        }
    }

    /// The queues during a recording that begins at `start`.
    pub(super) fn marks(&self, recording: &Recording, start: Duration) -> Vec<QueueMark> {
        let mut marks = Vec::new();
        for (node, named) in recording.nodes.iter().enumerate() {
            let changes = self.0.get(&named.name).map_or(&[][..], |it| &it.messages);
            let (before, during) = changes.split_at(changes.partition_point(|it| it.0 <= start));
            let first = before.last().map(|(_, messages)| messages.clone());
            marks.push(QueueMark { at: 0, node, messages: first.unwrap_or_default() });
            marks.extend(during.iter().map(|(at, messages)| QueueMark {
                at: micros(at.saturating_sub(start)),
                node,
                messages: messages.clone(),
            }));
        }
        marks.retain(|mark| mark.at <= recording.end);
        marks.sort_by_key(|mark| mark.at);
        marks
    }
}

/// The messages of both queues of a lesson, in the order of the log.
fn messages(state: &State) -> Vec<QueuedMessage> {
    let peek = |queue: Queue| {
        let key = QueueKey::of_arn(&Names::default().arn(queue.name()))?;
        state.peek(&key, None, MAX_MESSAGES)
    };
    let all = [Queue::Standard, Queue::Fifo].into_iter().filter_map(peek);
    let mut messages: Vec<QueuedMessage> = all
        .flatten()
        .map(|message| QueuedMessage {
            index: message.content.index,
            is_hidden: matches!(message.state, MessageState::InFlightUntil(_)),
        })
        .collect();
    messages.sort_by_key(|message| message.index);
    messages.truncate(MAX_MESSAGES);
    messages
}
