//! Replicates the settings of a spread queue from its home to all other groups.
//!
//! Only the home changes the settings. After each change it sends a *copy* of all of them through the channels.
//! Channels keep the order and survive changes of leader, so each copy simply replaces the one before. Deletions and
//! the starts of move tasks travel in the same way. The home raises the revision with each copy of the settings. If a
//! recovery sets the home back, a partition may have a higher revision than the home. Since rules 13, the home then
//! takes over that partition's settings.
//!
//! The [glossary](crate#glossary) explains the terms of this crate.

use std::sync::Arc;

use zonemq_bug_injection::{Bug, is_injected};

use super::Spread;
use crate::channels::item::Kind;
use crate::cluster::legacy_policies::PolicyOf;
use crate::command::{Command, CommandError, Event};
use crate::ids::{GroupId, MessageKey, QueueId, QueueKey};
use crate::messages::partition::Partition;

use super::settings::{QueueCopy, Settings};
use crate::queues::attributes::DeduplicationScope;
use crate::state::{Context, State};

impl Command {
    fn changes_settings(&self) -> bool {
        matches!(
            self,
            Command::SetQueueAttributes { .. }
                | Command::TagQueue { .. }
                | Command::UntagQueue { .. }
                | Command::AddPermission { .. }
                | Command::RemovePermission { .. }
        )
    }

    /// Whether the home of a spread queue copies the effect of this command to the partitions.
    pub fn is_copied(&self) -> bool {
        self.changes_settings() || matches!(self, Command::DeleteQueue { .. } | Command::StartMessageMoveTask { .. })
    }
}

impl State {
    /// The settings of a spread queue, if this group has a partition of it.
    pub fn settings_of(&self, queue: &QueueKey) -> Option<Settings> {
        let policies = [&self.legacy_policies, &self.policies_without_partitions];
        Some(Settings {
            spread: self.spread_of(queue)?,
            entry: self.catalog.find(queue).ok()?.without_purge(),
            legacy_policy: policies.map(|it| it.has(PolicyOf::Queue(queue))),
        })
    }

    /// Whether any queue group has not yet acknowledged a change of this spread queue.
    pub fn has_pending_copies(&self, queue: &QueueKey) -> bool {
        self.channels.has_copies_of(queue)
    }

    /// Spreads a queue of this group, unless it is spread already. Fails if it cannot be spread, or a channel is too
    /// full.
    pub(crate) fn spread_queue(&mut self, queue: &QueueKey, context: &mut Context<'_>) -> Result<(), CommandError> {
        if !self.channels.are_used() || !self.is_home_of(queue) {
            return Err(CommandError::NeedsDirectory);
        }
        let id = self.maintained_partition(queue, context)?.queue;
        if self.spread_of(queue).is_some() {
            return Ok(());
        } else if !self.can_be_spread(queue) {
            return Err(CommandError::CannotBeSpread);
        } else if self.channels.lack_room_for_copies(self.cluster.rules) {
            return Err(CommandError::ChannelFull);
        }
        self.begin_spread(queue, id, self.needs_hand_over(queue), context);
        Ok(())
    }

    fn begin_spread(&mut self, queue: &QueueKey, id: QueueId, is_handing_over: bool, context: &mut Context<'_>) {
        let spread = Spread { id, revision: 0, is_handing_over, deduplicates_across_partitions: false };
        self.announce(queue, spread, context);
    }

    /// Records a queue as spread, and sends its settings to all other groups.
    fn announce(&mut self, queue: &QueueKey, spread: Spread, context: &mut Context<'_>) {
        self.spread.by_queue.insert(queue.clone(), spread);
        self.copy_settings(queue, context);
        let queue = queue.clone();
        context.events.push(Event::QueueSpread { queue });
    }

    /// Whether a command must be refused, because its copies would grow a full channel. DeleteQueue is never refused,
    /// since it frees space.
    pub(crate) fn lacks_room_for_copies(&self, command: &Command) -> bool {
        let is_spread = |queue| self.spread_of(queue).is_some();
        self.channels.are_used()
            && command.is_copied()
            && !matches!(command, Command::DeleteQueue { .. })
            && command.queue().is_some_and(is_spread)
            && self.channels.lack_room_for_copies(self.cluster.rules)
    }

    /// Tells the other groups what a successful command has changed, if its queue is spread.
    pub(crate) fn copy_changes(&mut self, command: &Command, context: &mut Context<'_>) {
        let queue = command.queue().filter(|_| command.is_copied());
        let Some(queue) = queue.filter(|queue| self.spread_of(queue).is_some()) else {
            return;
        };
        if command.changes_settings() {
            self.copy_settings(queue, context);
        } else if matches!(command, Command::DeleteQueue { .. }) {
            self.spread.by_queue.remove(queue);
            self.send_copy(queue, QueueCopy::Deleted, context);
        } else if let Some(task) = self.move_tasks.latest(queue).cloned() {
            self.send_copy(queue, QueueCopy::MoveTask(task), context);
        }
    }

    /// Raises the revision of a spread queue, and sends its settings to all other groups.
    pub(super) fn copy_settings(&mut self, queue: &QueueKey, context: &mut Context<'_>) {
        let entry = self.catalog.find(queue).ok();
        let scope = entry.and_then(|it| Some(it.attributes.fifo?.deduplication_scope));
        let stops_forwarding = self.can_stop_forwarding(queue);
        if let Some(spread) = self.spread.by_queue.get_mut(queue) {
            spread.revision += 1;
            if stops_forwarding {
                spread.revision |= Spread::STOPPED_FORWARDING;
            }
            spread.deduplicates_across_partitions = scope == Some(DeduplicationScope::Queue);
        }
        if let Some(settings) = self.settings_of(queue) {
            if let Some(grants) = self.withdrawn_grants(queue).cloned() {
                self.send_copy(queue, QueueCopy::WithdrawnGrants(grants), context);
            }
            self.send_copy(queue, QueueCopy::Settings(settings), context);
        }
    }

    fn send_copy(&mut self, queue: &QueueKey, copy: QueueCopy, context: &mut Context<'_>) {
        let is_change = matches!(&copy, QueueCopy::Settings(it) if !it.spread.is_first_copy());
        let skipped = usize::from(is_change && is_injected(Bug::CopySkipped));
        let copy = Arc::new((queue.clone(), copy));
        let groups = self.directory().all_groups().rev().skip(skipped);
        for to in groups {
            if to != self.channels.group() {
                self.send_item(to, Kind::Copy(Arc::clone(&copy)), context);
            }
        }
    }

    /// Applies a copy from the home: creates, updates or removes the partition in this group, or starts its part of a
    /// move task. The cluster's own group holds no partition, and only records that the queue is spread.
    pub(crate) fn apply_copy(&mut self, queue: &QueueKey, copy: &QueueCopy, context: &mut Context<'_>) {
        match copy {
            QueueCopy::Settings(settings) => {
                self.spread.by_queue.insert(queue.clone(), settings.spread);
                let group = self.channels.group();
                if group == GroupId::CLUSTER {
                    return;
                }
                let first_key =
                    if is_injected(Bug::PartitionStartsAtZero) { MessageKey(0) } else { MessageKey::first_in(group) };
                self.apply_settings(queue, settings, first_key, context);
            }
            QueueCopy::WithdrawnGrants(_) if self.channels.group() == GroupId::CLUSTER => {}
            QueueCopy::WithdrawnGrants(grants) => {
                self.guarded_queues.insert(queue.clone(), Arc::new(grants.clone()));
            }
            QueueCopy::Deleted => {
                self.spread.by_queue.remove(queue);
                self.mark_legacy_policy(queue, [false; 2]);
                // The deletion only fails if this group has no partition, and then there is nothing to do.
                let _ = self.delete_queue(queue, context);
            }
            QueueCopy::MoveTask(task) => {
                let now = self.clock.now();
                if let Ok(partition) = self.maintained_partition(queue, context) {
                    let to_move = partition.messages.counts().visible;
                    self.move_tasks.start_part(queue, task, to_move, now);
                }
            }
        }
    }

    /// Updates the queue in this group, or creates it with `first_key` as its first message key. Existing messages
    /// stay, even if a recovery has given the queue another id.
    fn apply_settings(
        &mut self,
        queue: &QueueKey,
        settings: &Settings,
        first_key: MessageKey,
        context: &mut Context<'_>,
    ) {
        let id = settings.entry.id;
        let attributes = &settings.entry.attributes;
        let changes_policy = self.queue_policy(queue) != Some(attributes.policy.as_deref());
        self.catalog.put(queue, settings.entry.clone());
        // A home that a recovery has set back learns of a change only from these settings.
        if changes_policy && self.is_home_of(queue) {
            self.note_policy_change(queue);
        }
        // The home may have sent these settings before its own rules guarded the queue.
        self.guard_if_denying(queue);
        if let Ok(partition) = self.maintained_partition(queue, context) {
            partition.queue = id;
            partition.attributes = Arc::clone(attributes);
        } else {
            let mut partition = Partition::new(queue, id, Arc::clone(attributes));
            partition.messages.begin_at(first_key);
            self.partitions.insert(queue.clone(), partition);
        }
        if let Some(policy) = &attributes.redrive_policy {
            self.channels.note_found(&policy.dead_letter_queue);
        }
        self.mark_legacy_policy(queue, settings.legacy_policy);
        self.report_end_of_delay(queue, context);
    }

    /// Sets whether the queue's access policy is from before rules 8, and whether it is from before rules 10.
    fn mark_legacy_policy(&mut self, queue: &QueueKey, marks: [bool; 2]) {
        self.legacy_policies.mark_queue(queue, marks[0]);
        self.policies_without_partitions.mark_queue(queue, marks[1]);
    }

    /// Whether this group is the home of a queue, and has an older revision of it than `reported`, which another group
    /// has reported. This happens only after a recovery has set the home back.
    pub fn is_behind(&self, queue: &QueueKey, reported: Spread) -> bool {
        let revision = self.spread_of(queue).map_or(0, |it| it.revision);
        let is_older = match self.catalog.find(queue) {
            Ok(entry) => (entry.id, revision) < (reported.id, reported.revision),
            // The other group may not have heard of a deletion yet.
            Err(_) => {
                self.is_home_of(queue)
                    && !self.catalog.was_just_deleted(self.clock.now(), queue)
                    && self.channel_ends_of_copies(queue).is_empty()
            }
        };
        is_older && self.is_home_of(queue) && !is_injected(Bug::RecoveredHomePrevails)
    }

    /// Lets a home that a recovery has set back continue from the newer settings of a partition. The messages at home
    /// stay.
    fn catch_up_with(&mut self, queue: &QueueKey, newer: &Settings, context: &mut Context<'_>) {
        self.catalog.reserve(newer.entry.id, &self.channels);
        self.apply_settings(queue, newer, MessageKey(0), context);
        let spread =
            Spread { is_handing_over: newer.spread.is_handing_over || self.needs_hand_over(queue), ..newer.spread };
        self.announce(queue, spread, context);
    }

    /// Creates this group's missing partition directly from the settings, unless the queue was just deleted. Since
    /// rules 13. A copy from the home might never arrive, because it could be in the channel behind messages that wait
    /// for this partition.
    fn restore_partition(&mut self, queue: &QueueKey, reported: Option<&Settings>, context: &mut Context<'_>) {
        if let Some(reported) = reported
            && self.cluster.rules.deliver_to_owners()
            && self.spread_of(queue).is_none()
            && !self.catalog.was_just_deleted(self.clock.now(), queue)
        {
            self.apply_copy(queue, &QueueCopy::Settings(reported.clone()), context);
        }
    }

    /// Makes all groups agree on a queue again, after a recovery has set back one of them. `reported` has the settings
    /// of a partition, if any exists. These settings restore a queue or a change that the home has forgotten. The home
    /// does nothing while copies for the queue are unacknowledged, or a channel has no room for more.
    pub(crate) fn restore_spread(&mut self, queue: &QueueKey, reported: Option<&Settings>, context: &mut Context<'_>) {
        if !self.is_home_of(queue) {
            return self.restore_partition(queue, reported, context);
        } else if self.has_pending_copies(queue) || self.channels.lack_room_for_copies(self.cluster.rules) {
            return;
        }
        if let Some(newer) = reported.filter(|it| self.is_behind(queue, it.spread))
            && self.cluster.rules.restore_newest_settings()
        {
            return self.catch_up_with(queue, newer, context);
        } else if self.spread_of(queue).is_some() {
            return self.copy_settings(queue, context);
        }
        // The partition may have been read just before the deletion reached it.
        let is_deleted = self.catalog.was_just_deleted(self.clock.now(), queue);
        let Some(reported) = reported.filter(|_| !is_deleted) else {
            return self.send_copy(queue, QueueCopy::Deleted, context);
        };
        if self.catalog.find(queue).is_err() {
            self.catalog.reserve(reported.entry.id, &self.channels);
            self.apply_settings(queue, reported, MessageKey(0), context);
        }
        if let Ok(id) = self.catalog.find(queue).map(|entry| entry.id) {
            self.begin_spread(queue, id, self.needs_hand_over(queue), context);
        }
    }
}
