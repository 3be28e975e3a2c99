//! CreateQueue, GetQueueAttributes, SetQueueAttributes, PurgeQueue and DeleteQueue: the commands that need both the
//! catalog entry of a queue and its messages.
//!
//! The [glossary](crate#glossary) explains *home*, *partition* and *spread queue*.

use std::sync::Arc;

use zonemq_bug_injection::{Bug, is_injected};

use crate::command::{CommandError, Cooldown, Event, Outcome, Reply};
use crate::ids::QueueKey;
use crate::message::ContentLocation;
use crate::messages::partition::Partition;
use crate::queues::attributes::{AttributeChanges, QueueDescription, Tags};
use crate::queues::entry::CatalogEntry;
use crate::state::{Context, State};

impl State {
    pub(crate) fn create_queue(
        &mut self,
        key: &QueueKey,
        attributes: &AttributeChanges,
        tags: &Tags,
        cooldown: Cooldown,
    ) -> Reply<ContentLocation> {
        let now = self.clock.now();
        // A spread queue of this name was deleted, and some groups have not heard of that yet. Their old partitions
        // would accept messages for the new queue, and lose them.
        if self.has_pending_copies(key) && self.catalog.find(key).is_err() && !is_injected(Bug::NameReusedEarly) {
            return Err(CommandError::QueueDeletedRecently);
        }
        self.catalog.create(now, key, (attributes, tags), cooldown, &self.channels, self.cluster.rules)?;
        self.channels.note_redrive_policy(attributes);
        if self.partitions.find(key).is_err() {
            self.note_policy_change(key);
            let entry = self.catalog.find(key)?;
            let partition = Partition::new(key, entry.id, Arc::clone(&entry.attributes));
            self.partitions.insert(key.clone(), partition);
        }
        Ok(Outcome::Exists)
    }

    pub(crate) fn describe_queue(&self, key: &QueueKey) -> Reply<ContentLocation> {
        let description = describe(self.catalog.find(key)?, self.partitions.find(key)?);
        Ok(Outcome::Described(Box::new(description)))
    }

    pub(crate) fn set_attributes(
        &mut self,
        key: &QueueKey,
        changes: &AttributeChanges,
        context: &mut Context<'_>,
    ) -> Reply<ContentLocation> {
        let clock = self.clock;
        let rules = self.cluster.rules;
        self.maintained_partition(key, context)?;
        self.catalog.set_attributes(clock.now(), key, changes, &self.channels, rules)?;
        self.channels.note_redrive_policy(changes);
        if changes.policy.is_some() {
            self.note_policy_change(key);
        }
        self.update_partition_attributes(key)?;
        if rules.applies_new_delay_to_delayed_messages() && changes.delay.is_some() {
            self.report_end_of_delay(key, context);
        }
        Ok(Outcome::Done)
    }

    /// Reports when the next delayed message of a FIFO queue becomes visible. A new delay of the queue changes that
    /// time for the messages that are already delayed.
    pub(crate) fn report_end_of_delay(&mut self, key: &QueueKey, context: &mut Context<'_>) {
        let clock = self.clock;
        if key.is_fifo()
            && let Ok(partition) = self.maintained_partition(key, context)
            && let Some(moment) = partition.messages.next_delay_ends_at(partition.attributes.delay)
        {
            context.report_visible_at(key, clock.stamp_of(moment));
        }
    }

    /// Passes changed attributes on to the partition of the queue.
    pub(crate) fn update_partition_attributes(&mut self, key: &QueueKey) -> Reply<ContentLocation> {
        let attributes = &self.catalog.find(key)?.attributes;
        self.partitions.find_mut(key)?.attributes = Arc::clone(attributes);
        Ok(Outcome::Done)
    }

    pub(crate) fn purge_queue(
        &mut self,
        key: &QueueKey,
        cooldown: Cooldown,
        context: &mut Context<'_>,
    ) -> Reply<ContentLocation> {
        let now = self.clock.now();
        self.maintained_partition(key, context)?;
        self.catalog.find_mut(key)?.note_purge(now, cooldown)?;
        let partition = self.partitions.find_mut(key)?;
        partition.purge(key, context.garbage);
        self.channels.note_purge(partition.queue, partition.messages.next_key());
        Ok(Outcome::Done)
    }

    pub(crate) fn delete_queue(&mut self, key: &QueueKey, context: &mut Context<'_>) -> Reply<ContentLocation> {
        self.channels.forget_queue(self.catalog.find(key)?.id);
        self.catalog.delete(self.clock.now(), key)?;
        self.partitions.remove(key, context.garbage);
        self.move_tasks.forget(key);
        self.guarded_queues.remove(key);
        context.events.push(Event::QueueDeleted { queue: key.clone() });
        Ok(Outcome::Done)
    }

    /// One page of the queues in this Raft group that use `key` as their dead-letter queue. Only the home of `key` can
    /// check that it exists.
    pub(crate) fn list_dead_letter_sources(
        &self,
        key: &QueueKey,
        after: Option<&QueueKey>,
        limit: u16,
    ) -> Reply<ContentLocation> {
        if self.is_home_of(key) {
            self.catalog.find(key)?;
        }
        Ok(self.catalog.dead_letter_sources(key, after, limit))
    }

    /// All queues with attributes and counts, as of the last command on each.
    pub fn queues(&self) -> impl Iterator<Item = (&QueueKey, QueueDescription)> {
        // The catalog and the partitions have the same queues in the same order.
        let queues = self.catalog.iter().zip(self.partitions.iter());
        queues.map(|((key, entry), (_, partition))| (key, describe(entry, partition)))
    }
}

fn describe(entry: &CatalogEntry, partition: &Partition) -> QueueDescription {
    debug_assert_eq!(entry.id, partition.queue, "the entry and the partition are of the same queue");
    let counts = partition.messages.counts();
    QueueDescription {
        attributes: entry.attributes.as_ref().clone(),
        created_at: entry.created_at,
        last_modified_at: entry.last_modified_at,
        visible: counts.visible,
        in_flight: counts.in_flight,
        delayed: counts.delayed,
        noisy_groups: partition.messages.noisy_groups(),
    }
}
