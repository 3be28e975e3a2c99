//! Marker files: empty files in the data folder that record an event in the history of that folder, such as the removal
//! of its node. They are not in the log, so that an operator can see and delete them.

use std::io;
use std::path::{Path, PathBuf};

use zonemq_world::{Disk, OpenMode};

/// A marker file in a data folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FolderMark {
    /// The node has learned that it was removed from its cluster. It refuses to start, because it could form a majority
    /// with other removed nodes.
    Removed,
    /// The data may come from other machines, so the addresses in it may lead to the original cluster.
    Copied,
}

impl FolderMark {
    /// The marks of a [data folder](crate::NodeConfig::data).
    pub fn all_of(data: &Path, exists: impl Fn(&Path) -> bool) -> Vec<FolderMark> {
        let all = [FolderMark::Removed, FolderMark::Copied].into_iter();
        all.filter(|mark| exists(&mark.file(data))).collect()
    }

    /// The path of this mark's file in a data folder.
    pub fn file(self, data: &Path) -> PathBuf {
        data.join(match self {
            FolderMark::Removed => "removed",
            FolderMark::Copied => "copied",
        })
    }

    /// Creates this mark's file durably, unless it exists.
    pub async fn set(self, disk: &impl Disk, data: &Path) -> io::Result<()> {
        match disk.open(&self.file(data), OpenMode::CreateNew).await {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => Err(error),
            _ => disk.sync_dir(data).await,
        }
    }
}
