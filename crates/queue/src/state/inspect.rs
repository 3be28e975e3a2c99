//! Read-only views of queues and messages, for the console and for metrics.
//!
//! The [glossary](crate#glossary) explains *partition*, *queue group*, *queue time* and *stamp*.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::command::Notified;
use crate::ids::{MessageId, MessageKey, QueueKey};
use crate::message::{ContentLocation, SequenceNumber};
use crate::messages::partition::Partition;
use crate::state::State;
use crate::time::Millis;
use crate::topics::subscription::Notification;

/// A message as shown to operators. It has no receipt handle: DeleteMessagesById takes its key and id instead.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "plain data")]
pub struct InspectedMessage {
    /// The position of the message in the order of arrival, which is unique in its queue.
    pub key: MessageKey,
    /// The id of the message in this queue, as receivers see it.
    pub id: MessageId,
    /// Where the content is stored in the log.
    pub content: ContentLocation,
    pub sent_at: Millis,
    pub receive_count: u32,
    /// Whether the message is visible, delayed or in flight.
    pub state: MessageState,
    /// The `MessageGroupId` that the sender has set.
    pub message_group: Option<String>,
    /// The sequence number, if the queue is FIFO.
    pub sequence_number: Option<SequenceNumber>,
    /// For a dead letter: the queue from which it was moved.
    pub dead_letter_source: Option<QueueKey>,
    /// The data of the SNS envelope, if the message is received in one.
    pub notification: Option<Arc<Notification>>,
    /// In a FIFO queue: until when earlier messages of its group are in flight.
    pub group_locked_until: Option<Millis>,
}

/// The state of a message. Delays and timeouts that have ended are still shown until the next command on the queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MessageState {
    /// The message can be received, or waits for earlier messages of its group.
    Visible,
    /// Not yet visible, because of a delay.
    DelayedUntil(Millis),
    /// Received and not deleted, until the visibility timeout ends.
    InFlightUntil(Millis),
}

impl MessageState {
    /// The state at a point in time, by which a delay or a timeout may have ended.
    #[must_use]
    pub fn at(self, now: Millis) -> MessageState {
        match self {
            MessageState::DelayedUntil(until) | MessageState::InFlightUntil(until) if until > now => self,
            _ => MessageState::Visible,
        }
    }
}

/// The dead-letter queue of a queue, and the queues that use the queue as their dead-letter queue.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DeadLetterLinks {
    /// The dead-letter queue of the queue.
    pub target: Option<QueueKey>,
    /// The queues that use it as their dead-letter queue, up to the requested limit.
    pub sources: Vec<QueueKey>,
}

/// Message counts of a queue.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueStatistics {
    /// Messages that can be received, or wait for earlier messages of their group.
    pub visible: u64,
    /// Messages that were received, and are neither deleted nor visible again.
    pub in_flight: u64,
    /// Messages whose delay has not ended.
    pub delayed: u64,
    /// The number of message groups that have such a large share of the messages in flight that other groups go first.
    pub noisy_groups: u64,
    /// When the oldest message was sent.
    pub oldest_sent_at: Option<Millis>,
}

impl QueueStatistics {
    fn of(partition: &Partition) -> QueueStatistics {
        let counts = partition.messages.counts();
        QueueStatistics {
            visible: counts.visible,
            in_flight: counts.in_flight,
            delayed: counts.delayed,
            noisy_groups: partition.messages.noisy_groups(),
            oldest_sent_at: partition.messages.oldest_sent_at(),
        }
    }

    /// The number of messages in each state, by the name of the state.
    pub fn by_state(&self) -> [(&'static str, u64); 3] {
        [("visible", self.visible), ("in_flight", self.in_flight), ("delayed", self.delayed)]
    }

    /// The number of messages in all three states.
    pub fn messages(&self) -> u64 {
        self.visible + self.in_flight + self.delayed
    }

    /// Whether a partition with these counts hands out no more messages.
    pub fn is_at_in_flight_limit(&self) -> bool {
        self.in_flight >= crate::messages::IN_FLIGHT_LIMIT as u64
    }

    /// Adds the counts of another queue.
    pub fn add(&mut self, other: &QueueStatistics) {
        self.visible += other.visible;
        self.in_flight += other.in_flight;
        self.delayed += other.delayed;
        self.noisy_groups += other.noisy_groups;
        let send_times = [self.oldest_sent_at, other.oldest_sent_at];
        self.oldest_sent_at = send_times.into_iter().flatten().min();
    }
}

impl State {
    /// The counts of up to `limit` queues whose keys follow `after`, in order, as of the last command on each.
    pub fn queue_statistics(&self, after: Option<&QueueKey>, limit: usize) -> Vec<(QueueKey, QueueStatistics)> {
        let partitions = self.partitions.after(after).take(limit);
        let statistics = partitions.map(|(key, it)| (key.clone(), QueueStatistics::of(it)));
        statistics.collect()
    }

    /// The counts of one queue. `None` if it does not exist.
    pub fn statistics_of(&self, queue: &QueueKey) -> Option<QueueStatistics> {
        self.partitions.find(queue).ok().map(QueueStatistics::of)
    }

    /// The queue time when the clock of the leader shows `stamp`.
    pub fn queue_time(&self, stamp: Millis) -> Millis {
        self.clock.at(stamp)
    }

    /// The latest time stamp of a batch.
    pub fn latest_stamp(&self) -> Millis {
        self.clock.wall()
    }

    /// The time from which `ApproximateAgeOfOldestMessage` is measured: when the oldest message arrived in this queue,
    /// even if it came as a dead letter. In a standard queue, up to 1,000 messages that were received three times or
    /// more are skipped.
    pub fn waiting_since(&self, queue: &QueueKey) -> Option<Millis> {
        self.partitions.find(queue).ok()?.messages.waiting_since()
    }

    /// When a queue was created, in the queue time.
    pub fn created_at(&self, queue: &QueueKey) -> Option<Millis> {
        Some(self.catalog.find(queue).ok()?.created_at)
    }

    /// Up to `limit` messages of a queue in the order of arrival, beginning after the key `after`. `None` if the queue
    /// does not exist.
    pub fn peek(&self, queue: &QueueKey, after: Option<MessageKey>, limit: usize) -> Option<Vec<InspectedMessage>> {
        let partition = self.partitions.find(queue).ok()?;
        let delay = partition.attributes.delay;
        let messages = partition.messages.inspect(after, delay);
        Some(messages.take(limit).collect())
    }

    /// The first messages of a queue in the form in which receivers get them, with their states. Nothing changes.
    /// `None` if the queue does not exist.
    pub fn preview(
        &self,
        queue: &QueueKey,
        is_wanted: impl Fn(MessageState) -> bool,
        limit: usize,
    ) -> Option<Vec<(Notified<ContentLocation>, MessageState)>> {
        let partition = self.partitions.find(queue).ok()?;
        let messages = &partition.messages;
        let all = messages.inspect(None, partition.attributes.delay);
        let wanted = all.filter(|message| is_wanted(message.state)).take(limit);
        let (deliveries, states): (Vec<_>, Vec<_>) =
            wanted.map(|it| (messages.delivery(partition.queue, it.key), it.state)).unzip();
        Some(messages.notified(deliveries).into_iter().zip(states).collect())
    }

    /// The queues of this name whose home is this group, in all accounts and regions, without outboxes. The cost grows
    /// with the number of accounts and regions, and not with the number of queues.
    pub fn queues_named(&self, name: &str) -> Vec<QueueKey> {
        let next_queue = |after: Option<&QueueKey>| Some(self.partitions.after(after).next()?.0.clone());
        let mut found = Vec::new();
        let mut candidate = next_queue(None);
        while let Some(mut queue) = candidate {
            name.clone_into(&mut queue.name);
            if !queue.is_outbox() && self.partitions.find(&queue).is_ok() && self.is_home_of(&queue) {
                found.push(queue.clone());
            }
            // Skips the other queues of this account and region.
            queue.name = char::MAX.to_string();
            candidate = next_queue(Some(&queue));
        }
        found
    }

    /// The keys of the messages with these ids in a queue. Scans the queue.
    pub fn message_keys(&self, queue: &QueueKey, ids: &BTreeSet<MessageId>) -> Vec<(MessageKey, MessageId)> {
        let Ok(partition) = self.partitions.find(queue) else {
            return Vec::new();
        };
        let messages = partition.messages.ids();
        messages.filter(|(_, id)| ids.contains(id)).take(ids.len()).collect()
    }

    /// How a queue is connected with dead-letter queues, as far as this group knows.
    pub fn dead_letter_links(&self, queue: &QueueKey, limit: usize) -> DeadLetterLinks {
        let partition = self.partitions.find(queue).ok();
        let policy = partition.and_then(|it| it.attributes.redrive_policy.as_ref());
        DeadLetterLinks {
            target: policy.map(|policy| policy.dead_letter_queue.clone()),
            sources: self.catalog.sources_of_dead_letters(queue, limit),
        }
    }

    /// Whether a queue is the dead-letter queue of any queue in this Raft group.
    pub fn is_dead_letter_queue(&self, queue: &QueueKey) -> bool {
        self.catalog.is_dead_letter_queue(queue)
    }

    /// The queues that hold messages with these contents. Scans all messages.
    pub fn holders(&self, contents: &BTreeSet<ContentLocation>) -> BTreeMap<ContentLocation, Vec<QueueKey>> {
        let mut holders: BTreeMap<ContentLocation, Vec<QueueKey>> = BTreeMap::new();
        for (key, partition) in self.partitions.iter() {
            for location in partition.messages.content_locations() {
                if contents.contains(&location) {
                    holders.entry(location).or_default().push(key.clone());
                }
            }
        }
        holders
    }

    /// The message with this id, and its queue. Scans all messages.
    pub fn find_message(&self, id: MessageId) -> Option<(QueueKey, InspectedMessage)> {
        let mut partitions = self.partitions.iter();
        partitions.find_map(|(key, partition)| {
            let delay = partition.attributes.delay;
            let message = partition.messages.inspect_by_id(id, delay)?;
            Some((key.clone(), message))
        })
    }
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::command::{Batch, Command};
    use crate::message::NewMessage;
    use crate::testing;
    use crate::time::Seconds;

    fn queue() -> QueueKey {
        QueueKey { account: "0".to_owned(), region: "r".to_owned(), name: "q".to_owned() }
    }

    fn message(delay: u32) -> NewMessage {
        NewMessage { delay: Some(Seconds(delay)), ..testing::message("body") }
    }

    fn apply(state: &mut State, index: u64, command: Command) {
        let locations = (0..).map(|offset| ContentLocation { index, offset, length: 8 });
        let batch = Batch {
            stamp: Millis(index * 1000),
            nonce: index.into(),
            requests: vec![testing::request(1, index, 0, command)],
        };
        state.apply(&batch, &batch.logged_at(locations));
    }

    fn with_messages() -> State {
        let mut state = State::default();
        apply(&mut state, 1, testing::create_queue(queue()));
        apply(
            &mut state,
            2,
            Command::SendMessages { queue: queue(), messages: vec![message(0), message(0), message(60)] },
        );
        apply(
            &mut state,
            3,
            Command::ReceiveMessages {
                queue: queue(),
                max_messages: 1,
                visibility_timeout: Some(Seconds(30)),
                wait_time: None,
                attempt_id: None,
            },
        );
        state
    }

    #[test]
    fn inspecting_shows_the_state_of_messages_and_changes_nothing() {
        let state = with_messages();
        let before = state.hash();
        let seen = state.peek(&queue(), None, 10).unwrap();
        let locations: Vec<MessageState> = seen.iter().map(|message| message.state).collect();
        assert_eq!(
            locations,
            [
                MessageState::InFlightUntil(Millis(33_000)),
                MessageState::Visible,
                MessageState::DelayedUntil(Millis(62_000)),
            ]
        );
        assert_eq!(seen[0].receive_count, 1);
        assert_eq!(state.peek(&queue(), None, 2).unwrap(), seen[..2]);
        let after_the_first = state.peek(&queue(), Some(seen[0].key), 10);
        assert_eq!(after_the_first.unwrap(), seen[1..]);
        assert_eq!(state.waiting_since(&queue()), Some(Millis(2_000)));
        assert_eq!(state.hash(), before);
    }

    #[test]
    fn messages_are_found_by_id_with_queue_and_log_position() {
        let state = with_messages();
        let third = state.peek(&queue(), None, 3).unwrap().remove(2);
        let (found_in, found) = state.find_message(third.id).unwrap();
        assert_eq!((found_in, &found), (queue(), &third));
        assert_eq!((found.content.index, found.content.offset), (2, 2));
        assert_eq!(state.find_message(MessageId(1)), None);
    }

    #[test]
    fn queue_statistics_are_paginated_in_order() {
        let mut state = with_messages();
        let other = QueueKey { name: "r".to_owned(), ..queue() };
        let create = testing::create_queue(other.clone());
        apply(&mut state, 4, create);
        let first = QueueStatistics {
            visible: 1,
            in_flight: 1,
            delayed: 1,
            noisy_groups: 0,
            oldest_sent_at: Some(Millis(2_000)),
        };
        assert_eq!(state.queue_statistics(None, 1), [(queue(), first)]);
        let empty = QueueStatistics::default();
        assert_eq!(state.queue_statistics(Some(&queue()), 9), [(other.clone(), empty)]);
        assert_eq!(state.queue_statistics(Some(&other), 9), []);
    }

    #[test]
    fn inspecting_a_missing_queue_returns_nothing() {
        let state = State::default();
        assert_eq!(state.peek(&queue(), None, 1), None);
        assert_eq!(state.waiting_since(&queue()), None);
    }
}
