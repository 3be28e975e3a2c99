//! The data folder of one node: its files, and the lock that the node holds while it runs.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow};
use nix::unistd::Pid;
use zonemq_node::FolderMark;
use zonemq_world::real::FileSystem;

use crate::failure::Failure;
use crate::files::lock::{self, Held};
use crate::files::{durable_file, text_file};

/// Whether a folder with this entry still counts as empty. File systems, version control and file managers put these
/// into folders that the user has left empty.
pub(crate) fn is_placeholder(name: &OsStr) -> bool {
    const NAMES: [&str; 10] = [
        "lost+found",
        ".snapshot",
        ".gitkeep",
        ".gitignore",
        ".keep",
        ".empty",
        ".placeholder",
        ".DS_Store",
        "Thumbs.db",
        "desktop.ini",
    ];
    // On other file systems than its own, macOS stores the attributes of a file in a second one with this prefix.
    name.to_str().is_some_and(|name| NAMES.contains(&name.trim_prefix("._")))
}

/// The lock that a running node holds.
pub(crate) fn node_lock(node_folder: &Path) -> PathBuf {
    node_folder.join("node.pid")
}

/// The process of the node, if it is running.
pub(crate) fn node_pid(node_folder: &Path) -> anyhow::Result<Option<Pid>> {
    holder(&node_lock(node_folder))
}

/// The folder for stored data. Files about the node itself are next to it.
pub(crate) fn store_folder(node_folder: &Path) -> PathBuf {
    node_folder.join("store")
}

pub(crate) fn holder(path: &Path) -> anyhow::Result<Option<Pid>> {
    lock::holder(path).with_context(|| format!("the lock {} cannot be read", path.display()))
}

/// The file in which a node that joined stores the cluster's response.
pub(crate) fn joined_file(folder: &Path) -> PathBuf {
    folder.join("joined.json")
}

/// The file with the key of a single node that was started without one.
pub(crate) fn own_key_file(folder: &Path) -> PathBuf {
    folder.join("node.key")
}

/// The file that names the cluster key with which the data is encrypted.
pub(crate) fn key_fingerprint_file(folder: &Path) -> PathBuf {
    folder.join("key-fingerprint")
}

/// The fingerprint of the cluster key that has last decrypted the data, if it is known.
pub(crate) fn last_key(folder: &Path) -> Option<String> {
    let text = text_file::read(&key_fingerprint_file(folder)).ok()?;
    Some(text.trim().to_owned()).filter(|it| !it.is_empty())
}

/// Records the fingerprint that [`last_key`] returns.
pub(crate) fn note_key(disk: &FileSystem, folder: &Path, fingerprint: &str) -> anyhow::Result<()> {
    let file = key_fingerprint_file(folder);
    durable_file::write(disk, &file, &format!("{fingerprint}\n"))
}

/// The marker files of the stored data, which say for example that it is a copy, or that its node was removed.
pub(crate) fn marks(folder: &Path) -> Vec<FolderMark> {
    FolderMark::all_of(&store_folder(folder), Path::exists)
}

/// The file that marks the data as that of the image's server for tests.
pub(crate) fn test_server_file(folder: &Path) -> PathBuf {
    folder.join("test-server.json")
}

/// Locks the folder of a node, so that no other node or command uses it.
pub(crate) fn lock_folder(folder: &Path, disk: &FileSystem) -> Result<Held, Failure> {
    // Not a usage error, so that a service manager restarts this node: the other process may be about to end.
    try_lock_folder(folder, disk)?.ok_or_else(|| {
        let shown = folder.display();
        Failure::Runtime(anyhow!("another process uses {shown}: a node, or a command such as `zonemq backup`"))
    })
}

/// Locks the folder of a stopped node for a command.
pub(crate) fn lock_stopped(folder: &Path, disk: &FileSystem) -> Result<Held, Failure> {
    try_lock_folder(folder, disk)?.ok_or_else(|| still_runs(folder))
}

pub(crate) fn still_runs(folder: &Path) -> Failure {
    let shown = folder.display();
    Failure::Usage(format!("the node in {shown} is running: stop it first"))
}

fn try_lock_folder(folder: &Path, disk: &FileSystem) -> anyhow::Result<Option<Held>> {
    let shown = folder.display();
    disk.create_folder(folder).with_context(|| format!("{shown} cannot be created"))?;
    lock::take_when_released(&node_lock(folder)).with_context(|| format!("{shown} cannot be locked"))
}
