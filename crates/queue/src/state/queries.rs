//! Read-only queries about queues and messages. Topics, access keys and members have query methods of their own.
//!
//! The [glossary](crate#glossary) explains the terms of this crate.

use super::State;
use crate::channels::Item;
use crate::cluster::legacy_policies::PolicyOf;
use crate::command::Notified;
use crate::ids::{AWS_PARTITION, MoveTaskId, QueueKey, RequestId, TopicKey, partition_of};
use crate::message::ContentLocation;
use crate::queues::attributes::Tags;
use crate::time::{Millis, Seconds};
use crate::topics::Topic;

/// Whether a receive is worth proposing now, later, or not at all.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Readiness {
    /// A message can be received, or a delay, timeout or retention period has ended, which may make one receivable.
    Now,
    /// No message can be received now. That may change when the leader's clock reaches this stamp.
    At(Millis),
    /// No message is visible, delayed or in flight.
    Empty,
    /// The queue does not exist.
    NoQueue,
}

impl State {
    /// Whether a receive proposed with this time stamp may return a message. It can still find none, for example
    /// because the messages expire or become dead letters.
    pub fn readiness(&self, queue: &QueueKey, stamp: Millis) -> Readiness {
        let Ok(partition) = self.partitions.find(queue) else {
            return Readiness::NoQueue;
        };
        if partition.messages.can_receive() {
            return Readiness::Now;
        }
        match partition.messages.next_change_at(&partition.attributes, &self.skipped) {
            None => Readiness::Empty,
            Some(moment) if moment <= self.clock.at(stamp) => Readiness::Now,
            Some(moment) => Readiness::At(self.clock.stamp_of(moment)),
        }
    }

    /// Whether so many messages are in flight that the queue hands out no more. Short polls of a standard queue then
    /// fail.
    pub fn is_at_in_flight_limit(&self, queue: &QueueKey) -> bool {
        let partition = self.partitions.find(queue);
        partition.is_ok_and(|partition| partition.messages.is_at_in_flight_limit())
    }

    /// The number of visible messages of a queue.
    pub fn visible_messages(&self, queue: &QueueKey) -> u64 {
        let partition = self.partitions.find(queue);
        partition.map_or(0, |partition| partition.messages.counts().visible)
    }

    /// The first `max` visible messages of an outbox that were sent at or before `time`. The messages are not received,
    /// so their receipt handles only serve to identify them.
    pub fn visible_sent_by(&self, outbox: &QueueKey, time: Millis, max: usize) -> Vec<Notified<ContentLocation>> {
        let partition = self.partitions.find(outbox);
        let found = partition.map(|it| it.messages.visible_sent_by(it.queue, time, max));
        found.unwrap_or_default()
    }

    /// The likely size of the contents that the next receive from a queue returns.
    pub fn next_receive_bytes(&self, queue: &QueueKey, max_messages: u64) -> u64 {
        let partition = self.partitions.find(queue);
        partition.map_or(0, |it| it.messages.next_receive_bytes(max_messages))
    }

    /// The queue's ReceiveMessageWaitTimeSeconds.
    pub fn receive_wait_time(&self, queue: &QueueKey) -> Option<Seconds> {
        let partition = self.partitions.find(queue).ok()?;
        Some(partition.attributes.receive_message_wait_time)
    }

    /// The dead-letter queue of a queue.
    pub fn redrive_target(&self, queue: &QueueKey) -> Option<&QueueKey> {
        let policy = self.partitions.find(queue).ok()?.attributes.redrive_policy.as_ref();
        Some(&policy?.dead_letter_queue)
    }

    /// The queue's DelaySeconds.
    pub fn delay(&self, queue: &QueueKey) -> Option<Seconds> {
        Some(self.partitions.find(queue).ok()?.attributes.delay)
    }

    /// The queue's VisibilityTimeout.
    pub fn visibility_timeout(&self, queue: &QueueKey) -> Option<Seconds> {
        let partition = self.partitions.find(queue).ok()?;
        Some(partition.attributes.visibility_timeout)
    }

    /// The keys of all queues, in order.
    pub fn queue_keys(&self) -> impl Iterator<Item = &QueueKey> {
        self.partitions.iter().map(|(key, _)| key)
    }

    /// Queues in which delays, timeouts or retention periods have ended since the last command. Their counts are
    /// outdated, and expired messages still take up disk space.
    pub fn queues_with_due_maintenance(&self, stamp: Millis) -> impl Iterator<Item = &QueueKey> {
        let now = self.clock.at(stamp);
        let rules = self.cluster.rules;
        let partitions = self.partitions.iter();
        let due = partitions.filter(move |(_, partition)| {
            let attributes = &partition.attributes;
            partition.messages.is_behind(now, attributes, &self.skipped, rules)
        });
        due.map(|(key, _)| key)
    }

    /// The total by which the clock was advanced, in milliseconds.
    pub fn advanced_millis(&self) -> u64 {
        self.clock.advanced_millis()
    }

    /// Whether no queue was ever created, and there are no queue groups that could have one. Such a cluster need not
    /// support a downgrade.
    pub fn is_new(&self) -> bool {
        self.catalog.is_new() && !self.channels.are_used()
    }

    /// The number of messages in a queue: visible, delayed and in flight.
    pub fn messages_in(&self, queue: &QueueKey) -> u64 {
        let partition = self.partitions.find(queue);
        partition.map_or(0, |partition| partition.messages.len())
    }

    /// The number of messages in all queues and channels.
    pub fn messages(&self) -> u64 {
        let partitions = self.partitions.iter();
        let queued = partitions.map(|(_, partition)| partition.messages.len());
        queued.sum::<u64>() + self.channels.messages()
    }

    /// Whether a reply to this request is kept, so that a retry would get it. The reply may be an error.
    pub fn has_reply(&self, id: RequestId) -> bool {
        self.sessions.has_reply(id)
    }

    /// Whether the stored reply to this request has no messages, for example because it is an error. A
    /// [fence](crate::command::Outcome::is_fence) does not count.
    pub fn has_found_nothing(&self, id: RequestId) -> bool {
        self.sessions.reply(id).is_some_and(|reply| !reply.as_ref().is_ok_and(|it| it.has_messages() || it.is_fence()))
    }

    /// The queues that are subscribed to a topic, whatever their filters and groups. For any other endpoint, this has
    /// the key of its outbox, which may not exist.
    pub fn subscribed_queues(&self, topic: &TopicKey) -> impl Iterator<Item = &QueueKey> {
        self.topics.subscriptions_to(topic).map(|(_, it)| &*it.queue)
    }

    /// The number of replies that are kept for retries.
    pub fn remembered_replies(&self) -> usize {
        self.sessions.replies()
    }

    /// Where the contents of all messages are stored in the log.
    pub fn content_locations(&self) -> impl Iterator<Item = ContentLocation> + '_ {
        let partitions = self.partitions.iter();
        let queued = partitions.flat_map(|(_, partition)| partition.messages.content_locations());
        queued.chain(self.channels.items().filter_map(Item::content))
    }

    /// The `KmsMasterKeyId` with which new messages of a queue are encrypted, or an empty string for the default key.
    /// `None` if messages are not encrypted. A send to a queue that does not exist is logged too, so it gets the
    /// default key.
    pub fn master_key_of_queue(&self, queue: &QueueKey) -> Option<String> {
        match self.catalog.find(queue) {
            Ok(entry) => entry.attributes.encryption.master_key().map(str::to_owned),
            Err(_) => Some(String::new()),
        }
    }

    /// Like [`master_key_of_queue`](Self::master_key_of_queue), for a topic, whose messages are always encrypted.
    pub fn master_key_of_topic(&self, topic: &TopicKey) -> String {
        let master_key = self.topics.get(topic).map_or("", Topic::master_key);
        master_key.to_owned()
    }

    /// The access policy of a queue. The outer `None` means that the queue does not exist.
    pub fn queue_policy(&self, queue: &QueueKey) -> Option<Option<&str>> {
        let entry = self.catalog.find(queue).ok()?;
        Some(entry.attributes.policy.as_deref())
    }

    /// The tags of a queue, for `aws:ResourceTag` in policies.
    pub fn queue_tags(&self, queue: &QueueKey) -> Option<&Tags> {
        Some(&self.catalog.find(queue).ok()?.tags)
    }

    /// Whether an access policy was set before rules 8, when requests had fewer condition keys.
    pub fn is_legacy_policy(&self, policy: PolicyOf<'_>) -> bool {
        !self.cluster.rules.supports_all_condition_keys() || self.legacy_policies.has(policy)
    }

    /// Whether an access policy was set before rules 10, when the ARNs of all requests began with `arn:aws:`.
    pub fn is_policy_without_partitions(&self, policy: PolicyOf<'_>) -> bool {
        !self.cluster.rules.supports_partitions() || self.policies_without_partitions.has(policy)
    }

    /// The AWS partition, such as `aws-cn`, that the ARNs in a new statement of this policy need to match requests in a
    /// region.
    pub(crate) fn partition_in_policy(&self, policy: PolicyOf<'_>, region: &str) -> &'static str {
        if self.is_policy_without_partitions(policy) { AWS_PARTITION } else { partition_of(region) }
    }

    /// The size of the contents of all messages in queues and channels. Shared contents count for each message, and
    /// items in channels count with their metadata.
    pub fn content_bytes(&self) -> u64 {
        let partitions = self.partitions.iter();
        let queued = partitions.map(|(_, partition)| partition.messages.content_bytes());
        queued.sum::<u64>() + self.channels.bytes()
    }

    /// Running move tasks with their source queues. The leader proposes
    /// [`MoveMessages`](crate::command::Command::MoveMessages) for each.
    pub fn running_move_tasks(&self) -> impl Iterator<Item = (&QueueKey, MoveTaskId)> {
        self.move_tasks.running()
    }
}
