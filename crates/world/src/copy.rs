//! Copies files on any disk.

use std::io;
use std::path::Path;

use crate::{Disk, DiskFile, OpenMode};

/// The number of bytes that are read at once.
const CHUNK_BYTES: usize = 1 << 20;

/// Copies a file in place of any earlier attempt. The copy is durable after [`Disk::sync_dir`].
pub async fn copy_file(disk: &impl Disk, from: &Path, to: &Path) -> io::Result<()> {
    // The file usually does not exist. After any other error, creating the copy fails too.
    let _ = disk.remove(to).await;
    let copied = copy_to_new(disk, from, to).await;
    if copied.is_err() {
        // Half a copy would only take up space.
        let _ = disk.remove(to).await;
    }
    copied
}

async fn copy_to_new(disk: &impl Disk, from: &Path, to: &Path) -> io::Result<()> {
    let source = disk.open(from, OpenMode::Read).await?;
    let length = source.len().await?;
    let copy = disk.open(to, OpenMode::CreateNew).await?;
    for offset in (0..length).step_by(CHUNK_BYTES) {
        let rest = usize::try_from(length - offset).unwrap_or(CHUNK_BYTES);
        let chunk = source.read_at(offset, rest.min(CHUNK_BYTES)).await?;
        copy.write_at(offset, &chunk).await?;
    }
    copy.sync_data().await
}

/// Like [`copy_file`], for a file that never changes. Makes a hard link instead if the disk supports them.
pub async fn link_or_copy(disk: &impl Disk, from: &Path, to: &Path) -> io::Result<()> {
    let _ = disk.remove(to).await;
    match disk.hard_link(from, to).await {
        Ok(()) => Ok(()),
        Err(_) => copy_file(disk, from, to).await,
    }
}
