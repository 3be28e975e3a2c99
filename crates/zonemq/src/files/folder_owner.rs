//! Gives the files in a node's data folder to the owner of that folder, so that the service can read them after root
//! has copied them there.

use std::fs::{self, OpenOptions};
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use anyhow::Context;
use nix::libc::O_NOFOLLOW;
use zonemq_world::give_to_folder_owner;

/// Has no effect if this process does not run as root.
pub(crate) fn give_files(folder: &Path) -> anyhow::Result<()> {
    give_all(folder).with_context(|| {
        let shown = folder.display();
        format!("cannot change the owner of the files in {shown}")
    })
}

fn give_all(folder: &Path) -> io::Result<()> {
    // Do not follow links: the owner could place one to another user's file in the folder at any time.
    let mut reading = OpenOptions::new();
    reading.read(true).custom_flags(O_NOFOLLOW);
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let path = entry.path();
        let kind = entry.file_type()?;
        if kind.is_file() || kind.is_dir() {
            give_to_folder_owner(reading.open(&path)?, &path);
        }
        if kind.is_dir() {
            give_all(&path)?;
        }
    }
    Ok(())
}
