//! The catalog: all queues without their messages, with their names, attributes, tags and dead-letter relations.
//!
//! The [glossary](crate#glossary) explains *home*, *recovery* and *spread queue*.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::channels::Channels;
use crate::cluster::rules::RulesVersion;
use crate::collections::paged_map::PagedMap;
use crate::collections::paged_set::PagedSet;
use crate::command::{CommandError, Cooldown, OTHER_TAGS, Outcome, Reply};
use crate::ids::{QueueId, QueueKey};
use crate::message::ContentLocation;
use crate::queues::access_policy;
use crate::queues::attributes::{AttributeChanges, DeduplicationScope, FifoThroughputLimit, QueueAttributes, Tags};
use crate::queues::entry::CatalogEntry;
use crate::time::{Millis, Seconds};

/// How long a name stays reserved after DeleteQueue, and the minimum time between two purges, for commands with
/// [`Cooldown::Minute`].
const COOLDOWN: Seconds = Seconds(60);
/// The maximum number of recently deleted queues that one command forgets.
const EVICTIONS_PER_COMMAND: usize = 100;
/// The maximum number of tags of a queue, as recommended by AWS.
const TAG_LIMIT: usize = 50;

/// All queues, and the names of recently deleted queues.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Catalog {
    /// Entries are shared with clones of the state until one of them changes an entry.
    queues: PagedMap<QueueKey, Arc<CatalogEntry>>,
    /// The number of queue ids that were assigned.
    created: u64,
    /// Pairs of dead-letter queue and source. The dead-letter queue may have been deleted.
    dead_letter_sources: PagedSet<(QueueKey, QueueKey)>,
    /// When each recently deleted queue was deleted. This has all deletions of the last minute, and possibly some older
    /// ones.
    deleted: PagedMap<QueueKey, Millis>,
    deleted_by_age: PagedSet<(Millis, QueueKey)>,
}

/// The catalog without its queues, in snapshots.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct CatalogHead {
    created: u64,
    deleted: BTreeMap<QueueKey, Millis>,
    deleted_by_age: BTreeSet<(Millis, QueueKey)>,
}

/// The deletion of a queue, in snapshots.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Deletion {
    at: Millis,
    queue: QueueKey,
}

impl Deletion {
    /// An upper estimate of the encoded size.
    pub(crate) fn size_bytes(&self) -> usize {
        16 + self.queue.encoded_bytes()
    }
}

impl Catalog {
    /// Takes the recent deletions out of the catalog, oldest first, so that its head has a fixed size.
    pub(crate) fn take_deletions(&mut self) -> impl Iterator<Item = Deletion> + Send + use<> {
        self.deleted = PagedMap::default();
        let by_age = std::mem::take(&mut self.deleted_by_age).into_iter();
        by_age.map(|(at, queue)| Deletion { at, queue })
    }

    /// Records a deletion that is not older than any other.
    pub(crate) fn note_deletion(&mut self, Deletion { at, queue }: Deletion) {
        self.deleted.insert(queue.clone(), at);
        self.deleted_by_age.insert((at, queue));
    }

    /// The parts for a snapshot: the head, and the entries in the order of their keys.
    pub(crate) fn into_parts(self) -> (CatalogHead, impl Iterator<Item = (QueueKey, Arc<CatalogEntry>)> + Send) {
        let head = CatalogHead {
            created: self.created,
            deleted: self.deleted.into_iter().collect(),
            deleted_by_age: self.deleted_by_age.into_iter().collect(),
        };
        (head, self.queues.into_iter())
    }

    pub(crate) fn restore(head: CatalogHead) -> Catalog {
        let mut catalog = Catalog { created: head.created, ..Catalog::default() };
        for (key, at) in head.deleted {
            catalog.deleted.insert(key, at);
        }
        for deleted in head.deleted_by_age {
            catalog.deleted_by_age.insert(deleted);
        }
        catalog
    }

    /// Restores an entry. `None` if the queue exists.
    pub(crate) fn restore_entry(&mut self, key: QueueKey, entry: Arc<CatalogEntry>) -> Option<()> {
        self.note_dead_letter_queue(&key, None, &entry.attributes);
        let previous = self.queues.insert(key, entry);
        previous.is_none().then_some(())
    }

    /// Whether no queue was ever created.
    pub(crate) fn is_new(&self) -> bool {
        self.created == 0
    }

    pub(crate) fn find(&self, key: &QueueKey) -> Result<&CatalogEntry, CommandError> {
        let queue = self.queues.get(key).map(Arc::as_ref);
        queue.ok_or(CommandError::QueueDoesNotExist)
    }

    pub(crate) fn find_mut(&mut self, key: &QueueKey) -> Result<&mut CatalogEntry, CommandError> {
        let queue = self.queues.get_mut(key).map(Arc::make_mut);
        queue.ok_or(CommandError::QueueDoesNotExist)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&QueueKey, &CatalogEntry)> {
        self.queues.iter().map(|(key, queue)| (key, queue.as_ref()))
    }

    /// The keys of all queues, and of those that were deleted recently.
    pub(crate) fn names_in_use(&self) -> impl Iterator<Item = &QueueKey> {
        let deleted = self.deleted.iter().map(|(key, _)| key);
        self.iter().map(|(key, _)| key).chain(deleted)
    }

    pub(crate) fn create(
        &mut self,
        now: Millis,
        key: &QueueKey,
        (changes, tags): (&AttributeChanges, &Tags),
        cooldown: Cooldown,
        channels: &Channels,
        rules: RulesVersion,
    ) -> Result<(), CommandError> {
        if let Some(queue) = self.queues.get(key) {
            let has_other_tags =
                rules.compares_queue_tags() && tags.iter().any(|(key, value)| queue.tags.get(key) != Some(value));
            return match changes.first_difference(&queue.attributes).or(has_other_tags.then_some(OTHER_TAGS)) {
                None => Ok(()),
                Some(attribute) => Err(CommandError::QueueNameExists { attribute: attribute.to_owned() }),
            };
        }
        self.forget_deleted(now);
        if cooldown == Cooldown::Minute && self.was_just_deleted(now, key) {
            return Err(CommandError::QueueDeletedRecently);
        }
        if tags.len() > TAG_LIMIT {
            return Err(CommandError::TooManyTags);
        }
        let mut attributes = QueueAttributes::defaults_for(key);
        changes.apply_to(&mut attributes);
        self.check_attributes(key, &attributes, channels, rules)?;
        self.note_dead_letter_queue(key, None, &attributes);
        self.created += 1;
        let entry = CatalogEntry {
            id: QueueId(channels.queue_ids_from().0 + self.created),
            attributes: Arc::new(attributes),
            tags: tags.clone(),
            created_at: now,
            last_modified_at: now,
            purged_at: None,
        };
        self.queues.insert(key.clone(), Arc::new(entry));
        Ok(())
    }

    /// Whether a queue of this name was deleted in the last minute.
    pub(crate) fn was_just_deleted(&self, now: Millis, key: &QueueKey) -> bool {
        self.deleted.get(key).is_some_and(|at| *at + COOLDOWN > now)
    }

    /// Adds or replaces the entry of a spread queue, which its home has checked.
    pub(crate) fn put(&mut self, key: &QueueKey, entry: CatalogEntry) {
        let entry = Arc::new(entry);
        let old = self.queues.insert(key.clone(), Arc::clone(&entry));
        self.note_dead_letter_queue(key, old.as_ref().map(|it| &*it.attributes), &entry.attributes);
    }

    /// Makes sure that no new queue gets this id, which this Raft group had assigned before a recovery set it back.
    pub(crate) fn reserve(&mut self, id: QueueId, channels: &Channels) {
        let number = id.0.saturating_sub(channels.queue_ids_from().0);
        self.created = self.created.max(number);
    }

    pub(crate) fn delete(&mut self, now: Millis, key: &QueueKey) -> Result<(), CommandError> {
        let entry = self.queues.remove(key);
        let entry = entry.ok_or(CommandError::QueueDoesNotExist)?;
        if let Some(policy) = entry.attributes.redrive_policy.clone() {
            self.dead_letter_sources.remove(&(policy.dead_letter_queue, key.clone()));
        }
        self.forget_deleted(now);
        self.note_deletion(Deletion { at: now, queue: key.clone() });
        Ok(())
    }

    /// Forgets queues that were deleted more than a minute ago. One call removes a limited number, because a hundred
    /// thousand at once would block the node. Each deletion adds only one, so the list still shrinks.
    fn forget_deleted(&mut self, now: Millis) {
        for _ in 0..EVICTIONS_PER_COMMAND {
            let Some((at, key)) = self.deleted_by_age.first() else {
                return;
            };
            if *at + COOLDOWN > now {
                return;
            }
            let oldest = (*at, key.clone());
            self.deleted_by_age.remove(&oldest);
            let (at, key) = oldest;
            // The queue may have been created and deleted again since.
            if self.deleted.get(&key) == Some(&at) {
                self.deleted.remove(&key);
            }
        }
    }

    pub(crate) fn set_attributes(
        &mut self,
        now: Millis,
        key: &QueueKey,
        changes: &AttributeChanges,
        channels: &Channels,
        rules: RulesVersion,
    ) -> Result<(), CommandError> {
        let old = Arc::clone(&self.find(key)?.attributes);
        let mut attributes = old.as_ref().clone();
        changes.apply_to(&mut attributes);
        if changes.redrive_policy.is_some() || attributes.fifo != old.fifo {
            self.check_attributes(key, &attributes, channels, rules)?;
        }
        self.note_dead_letter_queue(key, Some(&old), &attributes);
        let entry = self.find_mut(key)?;
        entry.attributes = Arc::new(attributes);
        entry.last_modified_at = now;
        Ok(())
    }

    /// Runs the checks that the protocol layer cannot do, because they need all attributes of the queue, or other
    /// queues of this Raft group.
    fn check_attributes(
        &self,
        key: &QueueKey,
        attributes: &QueueAttributes,
        channels: &Channels,
        rules: RulesVersion,
    ) -> Result<(), CommandError> {
        if let Some(fifo) = attributes.fifo
            && fifo.throughput_limit == FifoThroughputLimit::PerMessageGroupId
            && fifo.deduplication_scope != DeduplicationScope::MessageGroup
        {
            return Err(CommandError::ThroughputLimitNeedsGroupScope);
        }
        let policy = attributes.redrive_policy.as_ref();
        match policy.map(|policy| &policy.dead_letter_queue) {
            Some(target) if channels.other_group_of(target).is_none() => {
                self.check_dead_letter_queue(key, target, rules)
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Checks that `target`, a queue of this Raft group, may be the dead-letter queue of `key`.
    pub(crate) fn check_dead_letter_queue(
        &self,
        key: &QueueKey,
        target: &QueueKey,
        rules: RulesVersion,
    ) -> Result<(), CommandError> {
        let Some(dead_letter_queue) = self.queues.get(target) else {
            return Err(CommandError::DeadLetterQueueDoesNotExist);
        };
        if target.is_fifo() != key.is_fifo() && !rules.mixes_dead_letter_types() {
            return Err(CommandError::DeadLetterQueueOfOtherType);
        }
        match &dead_letter_queue.attributes.redrive_allow_policy {
            Some(allowed) if !allowed.allows(key) => Err(CommandError::DeadLetterQueueNotAllowed),
            Some(_) | None => Ok(()),
        }
    }

    /// Updates `dead_letter_sources` for a queue whose attributes change from `old` to `new`.
    fn note_dead_letter_queue(&mut self, key: &QueueKey, old: Option<&QueueAttributes>, new: &QueueAttributes) {
        if let Some(policy) = old.and_then(|old| old.redrive_policy.clone()) {
            self.dead_letter_sources.remove(&(policy.dead_letter_queue, key.clone()));
        }
        if let Some(policy) = new.redrive_policy.clone() {
            self.dead_letter_sources.insert((policy.dead_letter_queue, key.clone()));
        }
    }

    fn sources_of(&self, dead_letter_queue: &QueueKey, after: Bound<QueueKey>) -> impl Iterator<Item = &QueueKey> {
        let first = QueueKey { account: String::new(), region: String::new(), name: String::new() };
        let from = match after {
            Bound::Excluded(source) => Bound::Excluded((dead_letter_queue.clone(), source)),
            Bound::Included(_) | Bound::Unbounded => Bound::Included((dead_letter_queue.clone(), first)),
        };
        self.dead_letter_sources
            .range_from(from)
            .take_while(move |(target, _)| target == dead_letter_queue)
            .map(|(_, source)| source)
    }

    /// All pairs of a dead-letter queue and one of its source queues, in order.
    pub(crate) fn dead_letter_links(&self) -> impl Iterator<Item = &(QueueKey, QueueKey)> {
        self.dead_letter_sources.iter()
    }

    /// Whether any queue of this Raft group uses this one as its dead-letter queue.
    pub(crate) fn is_dead_letter_queue(&self, key: &QueueKey) -> bool {
        self.sources_of(key, Bound::Unbounded).next().is_some()
    }

    /// Up to `limit` queues of this Raft group that use this one as their dead-letter queue, in order.
    pub(crate) fn sources_of_dead_letters(&self, key: &QueueKey, limit: usize) -> Vec<QueueKey> {
        let sources = self.sources_of(key, Bound::Unbounded);
        sources.take(limit).cloned().collect()
    }

    pub(crate) fn dead_letter_sources(
        &self,
        key: &QueueKey,
        after: Option<&QueueKey>,
        limit: u16,
    ) -> Outcome<ContentLocation> {
        let after = after.map_or(Bound::Unbounded, |after| Bound::Excluded(after.clone()));
        let mut sources = self.sources_of(key, after).cloned();
        let queues = sources.by_ref().take(limit.into()).collect();
        Outcome::DeadLetterSourceQueues { queues, more: sources.next().is_some() }
    }

    pub(crate) fn list(
        &self,
        account: &str,
        region: &str,
        prefix: &str,
        after: Option<&str>,
        limit: u16,
    ) -> Outcome<ContentLocation> {
        let key =
            |name: &str| QueueKey { account: account.to_owned(), region: region.to_owned(), name: name.to_owned() };
        let from = match after {
            Some(after) if after >= prefix => Bound::Excluded(key(after)),
            _ => Bound::Included(key(prefix)),
        };
        let mut names = self
            .queues
            .range_from(from)
            .map(|(key, _)| key)
            .take_while(|key| key.account == account && key.region == region && key.name.starts_with(prefix))
            .map(|key| key.name.clone());
        let page: Vec<String> = names.by_ref().take(limit.into()).collect();
        Outcome::Queues { more: names.next().is_some(), names: page }
    }
}

impl CatalogEntry {
    /// Records a purge. With [`Cooldown::Minute`], fails if the last one was less than a minute ago.
    pub(crate) fn note_purge(&mut self, now: Millis, cooldown: Cooldown) -> Result<(), CommandError> {
        self.check_purge(now, cooldown)?;
        self.purged_at = Some(now);
        Ok(())
    }

    pub(crate) fn check_purge(&self, now: Millis, cooldown: Cooldown) -> Result<(), CommandError> {
        let is_too_early = self.purged_at.is_some_and(|at| at + COOLDOWN > now);
        if cooldown == Cooldown::Minute && is_too_early {
            return Err(CommandError::PurgeQueueInProgress);
        }
        Ok(())
    }

    pub(crate) fn tag(&mut self, tags: &Tags) -> Reply<ContentLocation> {
        let mut merged = self.tags.clone();
        merged.extend(tags.clone());
        if merged.len() > TAG_LIMIT {
            return Err(CommandError::TooManyTags);
        }
        self.tags = merged;
        Ok(Outcome::Done)
    }

    pub(crate) fn untag(&mut self, keys: &[String]) {
        for key in keys {
            self.tags.remove(key);
        }
    }

    pub(crate) fn add_permission(
        &mut self,
        now: Millis,
        key: &QueueKey,
        permission: access_policy::Permission<'_>,
    ) -> Result<(), CommandError> {
        let old_policy = self.attributes.policy.as_deref();
        let policy = access_policy::with_statement(old_policy, key, permission)?;
        Arc::make_mut(&mut self.attributes).policy = Some(policy);
        self.last_modified_at = now;
        Ok(())
    }

    pub(crate) fn remove_permission(&mut self, now: Millis, label: &str) -> Result<(), CommandError> {
        let old_policy = self.attributes.policy.as_deref();
        let policy = access_policy::without_statement(old_policy, label)?;
        Arc::make_mut(&mut self.attributes).policy = policy;
        self.last_modified_at = now;
        Ok(())
    }
}
