//! Reads the whole log of a stopped node without changing it, to check that it is intact.
//!
//! The [glossary](crate#glossary) explains *end mark*.

use std::path::Path;

use bytes::Bytes;
use zonemq_world::World;

use crate::error::OpenError;
use crate::options::{Options, Progress};
use crate::reader::{self, PartLocation, ReadError};
use crate::record::GroupId;
use crate::recovery::{self, Access};
use crate::replay::{Recovered, RecoveredEntry};
use crate::shared_index::SharedIndex;

/// The maximum number of open segment files. Few are needed, since there is one reader, which reads most segments from
/// start to end.
const OPEN_SEGMENTS: usize = 16;

/// The log of a stopped node, opened for reading.
pub struct OfflineLog<W: World> {
    /// The state that a node would recover from this log.
    pub recovered: Recovered,
    /// The number of segments.
    pub segments: usize,
    /// The size of all segments, including preallocated space.
    pub bytes: u64,
    shared: SharedIndex<W::Disk>,
}

impl<W: World> std::fmt::Debug for OfflineLog<W> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("StoppedLog").field("segments", &self.segments).finish_non_exhaustive()
    }
}

impl<W: World> OfflineLog<W> {
    /// Reads the whole log. If it has no end mark, this may miss that the last segment is truncated, because the size of
    /// segments is unknown. [`OfflineLog::read_with`] takes that size.
    pub async fn read(world: &W, directory: &Path, progress: &Progress) -> Result<OfflineLog<W>, OpenError> {
        let options = Options {
            directory: directory.to_owned(),
            segment_bytes: 0,
            open_segments: OPEN_SEGMENTS,
            progress: progress.clone(),
        };
        OfflineLog::read_with(world, options).await
    }

    /// Reads the whole log, which was written with these options.
    pub async fn read_with(world: &W, options: Options) -> Result<OfflineLog<W>, OpenError> {
        let (recovered, position) = recovery::recover(world, &options, Access::ReadOnly).await?;
        let sealed = position.sealed.iter().map(|sealed| sealed.length);
        let current = position.current.iter().map(|current| current.length);
        let lengths: Vec<u64> = sealed.chain(current).collect();
        let disk = world.disk();
        let shared = SharedIndex::new(disk, options.directory, position.entry_index, OPEN_SEGMENTS);
        // Only this handle on the file knows the copies that a node would write back.
        position.current.inspect(|current| shared.set_current_file(current));
        Ok(OfflineLog { recovered, segments: lengths.len(), bytes: lengths.iter().sum(), shared })
    }

    /// Reads entries of a group in the range `from..until`, like [`Wal::read_entries`](crate::Wal::read_entries).
    pub async fn read_entries(
        &self,
        group: GroupId,
        from: u64,
        until: u64,
        limit_bytes: usize,
    ) -> Result<Vec<RecoveredEntry>, ReadError> {
        reader::read_entries(&self.shared, group, from, until, limit_bytes).await
    }

    /// Reads parts of entries of a group, without checking them.
    pub async fn read_parts(&self, group: GroupId, locations: &[PartLocation]) -> Vec<Result<Bytes, ReadError>> {
        reader::read_parts(&self.shared, group, locations).await
    }
}
