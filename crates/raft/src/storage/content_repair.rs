//! Restores damaged message bodies: fetches them from the peers and writes them to the log again.
//!
//! Only a scan of all messages can distinguish a damaged body from the body of a deleted message. Ordinary deletes
//! leave thousands of unreadable bodies, so each scan checks many bodies at once.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use tokio::time::{Instant, sleep, timeout};
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::message::ContentLocation;
use zonemq_queue::state::State;
use zonemq_wal::{GroupId, Part, Record, Wal};

use crate::applied::{self, Applied};
use crate::members::Membership;
use crate::storage::entry;
use crate::storage::location_list::{Entries, LocationList, bytes_of};
use crate::storage::log_store::LogStore;
use crate::storage::segment_lookup::with_segments;
use crate::transport::frame::Service;
use crate::transport::peers::Peers;
use crate::types::NodeId;

/// Peers that do not answer in this time are skipped.
const REPLY_TIMEOUT: Duration = Duration::from_secs(2);
/// If no node has a body, its message may have been deleted meanwhile. That is checked this many times, with
/// `DELETION_CHECK_INTERVAL` in between, before the body is reported as lost.
const DELETION_CHECKS: u32 = 10;
const DELETION_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The most bodies that one request asks for.
const LOCATIONS_PER_REQUEST: usize = 256;
/// The most entries whose bodies are fetched and written together. `BATCH_BYTES` limits their size, because a peer must
/// read them within the timeout.
const ENTRIES_PER_BATCH: usize = 16;
const BATCH_BYTES: usize = 1 << 20;

/// Asks a peer for message bodies by their location.
pub(crate) type ContentsRequest = Vec<ContentLocation>;
/// The requested bodies in the order of the request. `None` for a body that the peer cannot read either.
pub(crate) type ContentsReply = Vec<Option<Bytes>>;

/// The result of a repair, for each body that a message still uses. `None` if no node can deliver that body now.
pub(crate) type Restored = BTreeMap<ContentLocation, Option<Bytes>>;

/// Restores message bodies of one group. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct ContentRepair {
    pub(crate) group: GroupId,
    pub(crate) peers: Peers,
    pub(crate) membership: Membership,
    pub(crate) wal: Wal,
    pub(crate) log: LogStore,
    pub(crate) applied: Applied,
}

impl ContentRepair {
    /// All bodies that messages use in the entries of these locations, in the order of the log. Scans all messages.
    fn live_in_entries(&self, locations: impl Iterator<Item = ContentLocation>) -> LocationList {
        // A sparse bitset of the entries' indexes, in words of 64 bits.
        let mut indexes: BTreeMap<u64, u64> = BTreeMap::new();
        let bit = |location: &ContentLocation| 1_u64 << (location.index % 64);
        for location in locations {
            *indexes.entry(location.index / 64).or_default() |= bit(&location);
        }
        if indexes.is_empty() {
            return LocationList::default();
        }
        #[cfg(test)]
        tests::SCANS.set(tests::SCANS.get() + 1);
        // Scan a clone of the state, so that applying entries does not wait for the scan.
        let state = applied::read(&self.applied, Clone::clone);
        let is_in_entries = |location: &ContentLocation| {
            let bits = indexes.get(&(location.index / 64));
            bits.is_some_and(|bits| bits & bit(location) != 0)
        };
        LocationList::in_log_order(state.content_locations().filter(is_in_entries))
    }

    /// Filters sorted `locations` down to the bodies that messages still use. Scans all messages.
    pub(crate) fn live_among(&self, locations: LocationList) -> LocationList {
        debug_assert!(locations.iter().is_sorted(), "both lists are walked in the order of the log");
        let wanted = self.live_in_entries(locations.iter());
        let mut wanted = wanted.into_iter().peekable();
        let live = locations.into_iter().filter(|location| {
            while wanted.next_if(|it| it < location).is_some() {}
            wanted.peek() == Some(location)
        });
        live.collect()
    }

    /// Fetches message bodies from the peers, except those of deleted messages. It also writes the bodies of their
    /// entries to the log again, durably, with two exceptions. An entry that is not purged yet is restored after its
    /// purge. An entry that is still on the disk stays as it is unless all its bodies were found.
    pub(crate) async fn restore_all(&self, locations: &[ContentLocation]) -> Restored {
        let asked: BTreeSet<&ContentLocation> = locations.iter().collect();
        let wanted = self.live_in_entries(locations.iter().copied());
        let damaged = wanted.into_entries().filter(|entry| entry.iter().any(|it| asked.contains(it)));
        let damaged: LocationList = damaged.flatten().collect();
        let mut restored = Restored::new();
        let mut damaged = damaged.into_entries();
        while let Some(batch) = next_batch(&mut damaged) {
            let fetched = self.fetch(&batch).await;
            restored.extend(fetched.into_iter().filter(|(it, _)| asked.contains(it)));
        }
        restored
    }

    /// Like [`restore_all`](Self::restore_all), for one body.
    pub(crate) async fn restore(&self, location: ContentLocation) -> Option<Bytes> {
        self.restore_all(&[location]).await.remove(&location)?
    }

    /// Collects the bodies of whole entries from this node and its peers, and writes them again.
    async fn fetch(&self, locations: &[ContentLocation]) -> Restored {
        let mut contents = Vec::with_capacity(locations.len());
        for read in self.log.contents(locations).await {
            contents.push(read.ok().filter(|bytes| entry::is_content(bytes)));
        }
        for node in self.membership.others() {
            let missing: Vec<usize> = (0..locations.len()).filter(|at| contents[*at].is_none()).collect();
            if missing.is_empty() {
                break;
            }
            for asked in missing.chunks(LOCATIONS_PER_REQUEST) {
                let request = asked.iter().map(|at| locations[*at]).collect();
                let reply = self.ask(node, request).await.unwrap_or_default();
                for (at, content) in asked.iter().zip(reply) {
                    contents[*at] = content.filter(|bytes| entry::is_content(bytes));
                }
            }
        }
        let fetched = locations.iter().copied().zip(contents).collect();
        self.write_back(locations, &fetched).await;
        fetched
    }

    /// The bodies that are missing completely, for example because the entries that held them were damaged and a
    /// snapshot covers those.
    pub(crate) fn missing(&self) -> LocationList {
        // A clone is cheap, and does not block the state machine: pages of messages are copied on write.
        let state = applied::read(&self.applied, Clone::clone);
        LocationList::in_log_order(self.missing_in(&state))
    }

    /// The number of messages whose body is [missing](Self::missing).
    pub(crate) fn count_missing(&self) -> u64 {
        let state = applied::read(&self.applied, Clone::clone);
        self.missing_in(&state).count() as u64
    }

    fn missing_in(&self, state: &State) -> impl Iterator<Item = ContentLocation> {
        with_segments(&self.wal, self.group, state.content_locations())
            .filter_map(|(location, segment)| segment.is_none().then_some(location))
    }

    /// Restores the `missing` bodies that messages still use. Returns the number of entries that lacked such a body.
    pub(crate) async fn restore_missing(&self, missing: LocationList) -> usize {
        let mut wanted = self.live_in_entries(missing.into_iter()).into_entries();
        let mut scanned_at = Instant::now();
        let mut fetched = 0;
        let mut not_found = LocationList::default();
        while let Some(batch) = next_batch(&mut wanted) {
            tracing::debug!(place = ?batch[0], "fetching the contents of messages");
            let found = self.fetch(&batch).await;
            let is_lacking = |location: &&ContentLocation| found[*location].is_none();
            let complete = by_entry(&batch).filter(|entry| !entry.iter().any(|it| is_lacking(&it)));
            fetched += complete.count();
            not_found.extend(batch.iter().filter(is_lacking).copied());
            // Scan again from time to time: a node that is catching up may have learned that most remaining messages
            // were deleted.
            if scanned_at.elapsed() >= DELETION_CHECK_INTERVAL {
                wanted = self.live_in_entries(wanted.flatten()).into_entries();
                scanned_at = Instant::now();
            }
        }
        // A node that was away or out of space may not have applied yet that these messages were deleted.
        for _ in 0..DELETION_CHECKS {
            not_found = self.live_among(not_found);
            if not_found.is_empty() {
                break;
            }
            sleep(DELETION_CHECK_INTERVAL).await;
        }
        if fetched > 0 {
            tracing::info!(entries = fetched, "fetched missing message contents from other nodes");
        }
        let lost = not_found.into_entries().count();
        if lost > 0 {
            tracing::error!(
                entries = lost,
                "message contents are missing on this node and on all nodes that can be reached"
            );
        }
        fetched + lost
    }

    async fn ask(&self, node: NodeId, locations: ContentsRequest) -> Option<ContentsReply> {
        let asked = self.peers.ask(node, Service::Contents, self.group, &locations);
        timeout(REPLY_TIMEOUT, asked).await.ok()?
    }

    /// Writes the bodies of purged entries again.
    async fn write_back(&self, locations: &[ContentLocation], fetched: &Restored) {
        let kept = by_entry(locations).filter_map(|entry| self.replacement(entry, fetched));
        let kept: Vec<(u64, Vec<Part>)> = kept.collect();
        if kept.is_empty() || is_injected(Bug::RepairNotKept) {
            return;
        }
        let with_bodies = kept.iter().filter(|(_, parts)| !parts.is_empty());
        let restored: Vec<u64> = with_bodies.map(|(index, _)| *index).collect();
        if append_retained(&self.wal, self.group, kept).await {
            for index in restored {
                tracing::warn!(index, "restored an entry from a peer");
            }
        }
    }

    /// The new log record for the bodies of one purged entry: its index and parts. The record replaces everything that
    /// this node has of the entry, so this returns `None` while a body that cannot be read now may be readable later.
    fn replacement(&self, entry: &[ContentLocation], fetched: &Restored) -> Option<(u64, Vec<Part>)> {
        debug_assert!(!entry.is_empty(), "an entry is named by its bodies");
        let index = entry.first()?.index;
        if self.log.purged_index() < Some(index) {
            return None;
        }
        let parts = entry.iter().filter_map(|location| {
            let offset = location.offset;
            let bytes = fetched.get(location)?.clone()?;
            Some(Part { offset, bytes })
        });
        let parts: Vec<Part> = parts.collect();
        if parts.len() < entry.len() {
            tracing::debug!(index, "no reachable node has the whole entry");
            if self.wal.segment_of(self.group, index).is_some() {
                return None;
            }
        }
        Some((index, parts))
    }
}

/// Splits sorted locations into those of each entry.
fn by_entry(locations: &[ContentLocation]) -> impl Iterator<Item = &[ContentLocation]> {
    debug_assert!(locations.is_sorted(), "the bodies of one entry follow each other");
    locations.chunk_by(|one, next| one.index == next.index)
}

/// Takes the entries that are fetched together; `None` at the end.
fn next_batch(entries: &mut Entries) -> Option<Vec<ContentLocation>> {
    let mut batch = entries.next()?;
    for _ in 1..ENTRIES_PER_BATCH {
        let bytes = bytes_of(&batch);
        match entries.next_if(|entry| bytes + bytes_of(entry) <= BATCH_BYTES) {
            Some(entry) => batch.extend(entry),
            None => break,
        }
    }
    Some(batch)
}

/// Writes parts of entries durably. Returns `false` if the log has failed.
pub(crate) async fn append_retained(wal: &Wal, group: GroupId, kept: Vec<(u64, Vec<Part>)>) -> bool {
    let records = kept.into_iter().map(|(index, parts)| Record::Retained { group, index, parts });
    wal.append_durably(records.collect()).await.is_ok()
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use zonemq_queue::cluster::rules::RulesVersion;
    use zonemq_queue::command::Command;
    use zonemq_queue::testing::{LoggedState, create_queue, message, queue_key};

    use super::*;
    use crate::test_node::TestNode;

    thread_local! {
        pub(super) static SCANS: Cell<usize> = const { Cell::new(0) };
    }

    /// Gives the node two messages in each of 100 entries, without their bodies.
    fn lose_bodies(repair: &ContentRepair) -> Vec<ContentLocation> {
        let mut logged = LoggedState::new(RulesVersion::NEWEST);
        logged.execute(create_queue(queue_key("q"))).unwrap();
        for _ in 0..100 {
            let queue = queue_key("q");
            let messages = vec![message("a"), message("b")];
            logged.execute(Command::SendMessages { queue, messages }).unwrap();
        }
        repair.applied.write().state = logged.state;
        repair.missing().into_iter().collect()
    }

    fn of_deleted_messages() -> Vec<ContentLocation> {
        let location = |index| ContentLocation { index, offset: 9, length: 1 };
        (1_000..2_000).map(location).collect()
    }

    #[tokio::test]
    async fn missing_bodies_of_deleted_messages_cost_one_scan_together() {
        let node = TestNode::start().await;
        let store = node.store().await;
        let repair = &store.contents.repair;
        lose_bodies(repair);
        assert_eq!(repair.restore_missing(LocationList::default()).await, 0);
        assert_eq!(SCANS.get(), 0);
        let deleted = of_deleted_messages().into_iter().collect();
        assert_eq!(repair.restore_missing(deleted).await, 0);
        assert_eq!(SCANS.get(), 1);
    }

    #[tokio::test]
    async fn only_the_asked_bodies_that_messages_use_are_wanted() {
        let node = TestNode::start().await;
        let store = node.store().await;
        let repair = &store.contents.repair;
        let used: Vec<_> = lose_bodies(repair).into_iter().step_by(3).collect();
        let beside = used.iter().map(|it| ContentLocation { length: 0, ..*it });
        let asked = beside.chain(used.clone()).chain(of_deleted_messages());
        let wanted = repair.live_among(LocationList::in_log_order(asked));
        assert_eq!(wanted.into_iter().collect::<Vec<_>>(), used);
    }

    #[tokio::test]
    async fn one_scan_tells_lost_bodies_from_deleted_ones() {
        let node = TestNode::start().await;
        let store = node.store().await;
        let repair = &store.contents.repair;
        let lost: Vec<_> = lose_bodies(repair).into_iter().step_by(2).collect();
        let asked = [of_deleted_messages(), lost.clone()].concat();
        let restored = repair.restore_all(&asked).await;
        assert_eq!(restored, lost.iter().map(|it| (*it, None)).collect());
        assert_eq!((restored.len(), SCANS.get()), (100, 1));
        store.contents.readable(&asked).await;
        assert_eq!(SCANS.get(), 2);
    }
}
