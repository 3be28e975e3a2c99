//! Restores damaged message bodies: fetches them from the peers and writes them to the log again.

use std::time::Duration;

use bytes::Bytes;
use tokio::time::{sleep, timeout};
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::message::ContentLocation;
use zonemq_wal::{GroupId, Part, Record, Wal};

use crate::codec;
use crate::membership::members::Membership;
use crate::replication::applied::{self, Applied};
use crate::storage::entry;
use crate::storage::log_store::LogStore;
use crate::storage::segment_lookup::with_segments;
use crate::transport::frame::Service;
use crate::transport::peers::Peers;
use crate::types::NodeId;

/// Peers that do not answer in this time are skipped.
const REPLY_TIMEOUT: Duration = Duration::from_secs(2);
/// If no node has a body, the message may have been deleted meanwhile. This is checked this many times, with this
/// pause.
const DELETION_CHECKS: u32 = 10;
const DELETION_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The most bodies that one request asks for.
const LOCATIONS_PER_REQUEST: usize = 256;

/// Asks a peer for message bodies by their location.
pub(crate) type ContentsRequest = Vec<ContentLocation>;
/// The bodies in the same order; `None` if the peer cannot read one either.
pub(crate) type ContentsReply = Vec<Option<Bytes>>;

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
    /// Whether any message uses the body at this location. Scans all messages, so it is for the case of damage only.
    pub(crate) fn is_wanted(&self, location: ContentLocation) -> bool {
        self.wanted_of(location.index).contains(&location)
    }

    fn wanted_of(&self, index: u64) -> Vec<ContentLocation> {
        let applied = self.applied.read();
        let locations = applied.state.content_locations();
        entry::in_log_order(locations.filter(|location| location.index == index))
    }

    /// Fetches a message body from the peers. When this returns, all bodies of the same entry that were found are
    /// durable here again. Entries that are not purged yet are an exception: their bodies are restored after the purge.
    pub(crate) async fn restore(&self, location: ContentLocation) -> Option<Bytes> {
        let locations = self.wanted_of(location.index);
        let mut contents = Vec::with_capacity(locations.len());
        for read in self.log.contents(&locations).await {
            contents.push(read.ok().filter(|bytes| entry::is_content(bytes)));
        }
        for node in self.membership.others() {
            let missing: Vec<usize> = (0..locations.len())
                .filter(|at| contents[*at].is_none())
                .collect();
            if missing.is_empty() {
                break;
            }
            for asked in missing.chunks(LOCATIONS_PER_REQUEST) {
                let question = asked.iter().map(|at| locations[*at]).collect();
                let reply = self.ask(node, question).await.unwrap_or_default();
                for (at, content) in asked.iter().zip(reply) {
                    contents[*at] = content.filter(|bytes| entry::is_content(bytes));
                }
            }
        }
        let at = locations.iter().position(|known| *known == location)?;
        let wanted = contents[at].clone();
        if self.log.purged_index() >= Some(location.index) {
            self.keep(location.index, &locations, contents).await;
        }
        wanted
    }

    /// The bodies that are missing completely, for example because the entries that held them were damaged and a
    /// snapshot covers those.
    pub(crate) fn missing(&self) -> Vec<ContentLocation> {
        // A clone is cheap, and does not block the state machine: pages of messages are copied on write.
        let state = applied::read(&self.applied, Clone::clone);
        with_segments(&self.wal, self.group, state.content_locations())
            .filter_map(|(location, segment)| segment.is_none().then_some(location))
            .collect()
    }

    /// Restores those bodies that are still needed. Returns the number of entries that lacked something.
    pub(crate) async fn restore_missing(&self, mut missing: Vec<ContentLocation>) -> usize {
        missing.sort_unstable();
        missing.dedup_by_key(|location| location.index);
        let (mut fetched, mut not_found) = (0, Vec::new());
        for location in missing {
            if self.is_wanted(location) {
                tracing::debug!(place = ?location, "fetching the content of a message");
                match self.restore(location).await {
                    Some(_) => fetched += 1,
                    None => not_found.push(location),
                }
            }
        }
        // A node that was away or out of space may not have applied yet that these messages were deleted.
        for _ in 0..DELETION_CHECKS {
            not_found.retain(|location| self.is_wanted(*location));
            if not_found.is_empty() {
                break;
            }
            sleep(DELETION_CHECK_INTERVAL).await;
        }
        if fetched > 0 {
            tracing::info!(
                entries = fetched,
                "fetched missing message contents from other nodes"
            );
        }
        if !not_found.is_empty() {
            tracing::error!(
                entries = not_found.len(),
                "message contents are missing on this node and on all nodes that can be reached"
            );
        }
        fetched + not_found.len()
    }

    async fn ask(&self, node: NodeId, locations: ContentsRequest) -> Option<ContentsReply> {
        let question = codec::encode(&locations).into();
        let call = self
            .peers
            .call(node, Service::Contents, self.group, question);
        let reply = timeout(REPLY_TIMEOUT, call).await.ok()?.ok()?;
        codec::decode(&reply).ok()
    }

    /// Writes the bodies of an entry again. The new record replaces everything that this node has of the entry, so it
    /// is not written while a body that cannot be read now may be readable later.
    async fn keep(&self, index: u64, locations: &[ContentLocation], contents: Vec<Option<Bytes>>) {
        let is_lacking = |at: &usize| contents[*at].is_none();
        let lacking = (0..locations.len()).filter(is_lacking);
        let lacking: Vec<ContentLocation> = lacking.map(|at| locations[at]).collect();
        if !lacking.is_empty() {
            tracing::debug!(index, "no reachable node has the whole entry");
        }
        let mut lacking_here = with_segments(&self.wal, self.group, lacking.into_iter());
        if lacking_here.any(|(_, segment)| segment.is_some()) {
            return;
        }
        let found = locations.iter().zip(contents);
        let parts = found.filter_map(|(location, bytes)| {
            let (offset, bytes) = (location.offset, bytes?);
            Some(Part { offset, bytes })
        });
        let parts = parts.collect();
        if is_injected(Bug::RepairNotKept) {
            return;
        }
        if append_retained(&self.wal, self.group, vec![(index, parts)]).await {
            tracing::warn!(index, "restored an entry from a peer");
        }
    }
}

/// Writes parts of entries durably. Returns `false` if the log has failed.
pub(crate) async fn append_retained(
    wal: &Wal,
    group: GroupId,
    kept: Vec<(u64, Vec<Part>)>,
) -> bool {
    let records = kept.into_iter().map(|(index, parts)| Record::Retained {
        group,
        index,
        parts,
    });
    wal.append_durably(records.collect()).await.is_ok()
}
