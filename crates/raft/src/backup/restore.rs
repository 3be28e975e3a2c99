//! Turns a backup file into the data of the only voter of a new cluster. Further nodes start empty, and copy the data
//! from that voter.
//!
//! The file is read twice: first to check it and to assemble the states, then to copy the message bodies into the log.

use std::collections::BTreeSet;
use std::path::Path;

use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::message::ContentLocation;
use zonemq_queue::state::State;
use zonemq_queue::time::Millis;
use zonemq_wal::{GroupId, Options, Progress, Record, Wal};
use zonemq_world::{Clock, Disk, DiskFile, OpenMode, Random, World, millis};

use super::file::{BackupError, BackupReader, BackupSummary};
use crate::applied::AppliedState;
use crate::clock::wall_clock::MAX_CLOCK_OFFSET;
use crate::clock_sync::correction;
use crate::codec;
use crate::snapshots::file::{self, Assembly};
use crate::snapshots::parts::{EntryContents, SnapshotMessage, into_log_parts};
use crate::snapshots::store::path_of;
use crate::storage::location_list::LocationList;
use crate::transport::cluster_id;
use crate::types::{LogId, Membership, NodeId, StoredMembership, Vote};

/// The id of the node that has the restored data.
pub const RESTORED_NODE: NodeId = 1;
/// The term in which a restored cluster begins. It may reuse the log ids of its original, since no node accepts entries
/// from both clusters.
const FIRST_TERM: u64 = 1;
const READ_BYTES: u64 = 1 << 20;

/// A backup file that is complete and intact. The methods use the disk as [`Disk`] describes.
#[derive(Debug)]
pub struct CheckedBackup<F> {
    file: F,
    summary: BackupSummary,
    /// The state of each group, indexed by group number.
    groups: Vec<AppliedState>,
}

/// One pass over the parts in a file.
struct Pass<'p, F> {
    file: &'p F,
    progress: &'p Progress,
    reader: BackupReader,
    offset: u64,
    length: u64,
}

impl<'p, F: DiskFile> Pass<'p, F> {
    async fn begin(file: &'p F, progress: &'p Progress) -> Result<Pass<'p, F>, BackupError> {
        let length = file.len().await?;
        progress.add_total(length);
        Ok(Pass { file, progress, reader: BackupReader::default(), offset: 0, length })
    }

    /// The next part with the number of its group, or `None` at the end of a complete file.
    async fn next(&mut self) -> Result<Option<(u32, SnapshotMessage)>, BackupError> {
        loop {
            if let Some(part) = self.reader.next_part()? {
                return Ok(Some(part));
            }
            let bytes = READ_BYTES.min(self.length - self.offset);
            if bytes == 0 {
                return self.reader.finish().map(|_| None);
            }
            #[expect(clippy::cast_possible_truncation, reason = "at most READ_BYTES")]
            self.reader.push(&self.file.read_at(self.offset, bytes as usize).await?);
            self.offset += bytes;
            self.progress.add_done(bytes);
        }
    }
}

fn locations(entries: &[EntryContents]) -> impl Iterator<Item = ContentLocation> {
    entries.iter().flat_map(|entry| {
        entry.parts.iter().map(|(offset, bytes)| ContentLocation {
            index: entry.index,
            offset: *offset,
            length: u32::try_from(bytes.len()).unwrap_or(u32::MAX),
        })
    })
}

impl<F: DiskFile> CheckedBackup<F> {
    /// Reads the whole file, and changes nothing. Needs the memory that a node needs for these messages.
    pub async fn read(file: F, progress: &Progress) -> Result<CheckedBackup<F>, BackupError> {
        let mut pass = Pass::begin(&file, progress).await?;
        let mut groups = Vec::new();
        let mut assembly = Assembly::default();
        let mut bodies = LocationList::default();
        while let Some((_, part)) = pass.next().await? {
            let reader = &pass.reader;
            match part {
                SnapshotMessage::Frame(frame) => {
                    assembly.push(&frame).map_err(|it| reader.explain(it))?;
                }
                SnapshotMessage::Contents(entries) => bodies.extend(locations(&entries)),
                SnapshotMessage::End => {
                    let assembled = std::mem::take(&mut assembly).finish();
                    let (_, applied) = assembled.map_err(|it| reader.explain(it))?;
                    if std::mem::take(&mut bodies) != LocationList::in_log_order(applied.state.content_locations()) {
                        return Err(reader.damaged(&"message bodies are missing"));
                    }
                    groups.push(applied);
                }
            }
        }
        let summary = pass.reader.finish()?;
        Ok(CheckedBackup { file, summary, groups })
    }

    /// A summary of the file's contents.
    pub fn summary(&self) -> &BackupSummary {
        &self.summary
    }

    /// The state of each group, beginning with the cluster's own.
    pub fn states(&self) -> impl Iterator<Item = &State> {
        self.groups.iter().map(|applied| &applied.state)
    }

    /// Writes a log and snapshots, which must not exist. The new cluster does not call the URLs in `paused_webhooks`
    /// until an operator says so. After an error, the caller must delete both folders.
    pub async fn restore<W: World>(
        self,
        world: &W,
        log: Options,
        snapshots: &Path,
        paused_webhooks: &[String],
    ) -> Result<(), BackupError> {
        let progress = log.progress.clone();
        let (wal, _) = Wal::open(world, Options { progress: Progress::default(), ..log }).await?;
        let written = async {
            self.copy_bodies(&wal, &progress).await?;
            world.disk().create_dir_all(snapshots).await?;
            // The queue time never goes back, so a wall clock that was ahead must not move it into the future.
            let created_at = self.summary.header.created_at_millis;
            let created_at = Millis(created_at.min(world.clock().now_millis()));
            for (group, mut applied) in (0..).map(GroupId).zip(self.groups) {
                skip_lag(&mut applied.state, created_at);
                applied.state.forget_nodes();
                applied.state.skip_sequence_numbers();
                if group == GroupId::CLUSTER {
                    let original_id = applied.state.access_keys().cluster_id();
                    let original_id = original_id.filter(|_| is_injected(Bug::RestoreKeepsClusterId));
                    let id = original_id.unwrap_or(cluster_id::for_restored(world.random().next_u128()));
                    applied.state.begin_cluster(id, RESTORED_NODE, paused_webhooks);
                }
                begin_group(world, &wal, group, applied, snapshots).await?;
            }
            Ok(world.disk().sync_dir(snapshots).await?)
        };
        let written = written.await;
        wal.close().await;
        written
    }

    async fn copy_bodies(&self, wal: &Wal, progress: &Progress) -> Result<(), BackupError> {
        let mut pass = Pass::begin(&self.file, progress).await?;
        while let Some((group, part)) = pass.next().await? {
            if let SnapshotMessage::Contents(entries) = part {
                // Fail here, because the log would wait for space for ever.
                if !wal.has_room().await {
                    return Err(std::io::Error::from(std::io::ErrorKind::StorageFull).into());
                }
                let group = GroupId(group);
                let records = into_log_parts(entries).into_iter();
                let records = records.map(|(index, parts)| Record::Retained { group, index, parts });
                wal.append_durably(records.collect()).await?;
            }
        }
        Ok(())
    }
}

/// Skips the span by which the queue time was behind the wall clock when the backup was made, as a restart of all nodes
/// does. The new cluster takes its time from the wall clocks, and would count that span as the age of its messages.
fn skip_lag(state: &mut State, created_at: Millis) {
    let lag = created_at.millis_since(state.latest_stamp());
    if lag > millis(MAX_CLOCK_OFFSET) {
        state.apply(&correction(created_at, lag), &[]);
    }
}

/// Writes the snapshot in which the restored node is the only voter, and a log that begins after it.
async fn begin_group<W: World>(
    world: &W,
    wal: &Wal,
    group: GroupId,
    applied: AppliedState,
    snapshots: &Path,
) -> Result<(), BackupError> {
    // The index is kept, because the locations of message bodies are indexes of the original log.
    let index = applied.last_applied.map_or(0, |last| last.index);
    let last = LogId::new_term_index(FIRST_TERM, index);
    let members = Membership::new_with_defaults(vec![BTreeSet::from([RESTORED_NODE])], []);
    let applied = AppliedState {
        last_applied: Some(last),
        membership: StoredMembership::new(Some(last), members),
        state: applied.state,
    };
    let snapshot = world.disk().open(&path_of(group, snapshots), OpenMode::CreateNew).await?;
    file::write(&snapshot, world.random().next_u64(), applied).await?;
    let vote = codec::encode(&Vote::new(FIRST_TERM, RESTORED_NODE)).into();
    let records = vec![
        Record::Vote { group, payload: vote },
        Record::PurgeThrough { group, index, payload: codec::encode(&last).into() },
    ];
    Ok(wal.append_durably(records).await?)
}
