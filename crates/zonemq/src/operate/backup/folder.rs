//! Copies the data folder of a stopped node, and verifies the copy. The copy keeps the ids of its node and its cluster.

use std::ffi::{OsStr, OsString};
use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::process::ExitCode;

use anyhow::Context;
use zonemq_node::FolderMark;
use zonemq_world::World;
use zonemq_world::real::{FileSystem, RealWorld, or_fsync};

use crate::failure::Failure;
use crate::files::durable_file;
use crate::files::identity::{Identity, identity_file};
use crate::files::node_folder::is_placeholder;
use crate::files::node_folder::{last_key, lock_stopped, node_lock, node_pid, still_runs, store_folder};
use crate::operate::check_store;
use crate::terminal::output::print_line;

/// Copies the data folder of a node. Succeeds if the copy is intact.
pub(super) async fn backup(node: &Path, backup: &Path) -> Result<ExitCode, Failure> {
    let owner = identity_of(node)?;
    let world = RealWorld::new();
    let _held = lock_stopped(node, world.disk())?;
    prepare(node, backup, world.disk())?;
    copy(node, backup, world.disk()).await?;
    let is_intact = check_store::check_node(backup, &owner).await?;
    print_line!(
        "If the node is started with --cluster-key, also back up that file, because messages are encrypted \
         with it."
    );
    Ok(check_store::exit_code(is_intact))
}

/// Copies a backup into the data folder of a node. Succeeds if the copy is intact.
pub(super) async fn restore(backup: &Path, node: &Path) -> Result<ExitCode, Failure> {
    let owner = identity_of(backup)?;
    let world = RealWorld::new();
    if node_pid(node)?.is_some() {
        return Err(still_runs(node));
    }
    prepare(backup, node, world.disk())?;
    let _held = lock_stopped(node, world.disk())?;
    copy(backup, node, world.disk()).await?;
    let is_intact = check_store::check_node(node, &owner).await?;
    if let Some(fingerprint) = last_key(node) {
        print_line!("Its messages are encrypted with the cluster key that has the fingerprint {fingerprint}.");
    }
    Ok(check_store::exit_code(is_intact))
}

fn identity_of(folder: &Path) -> Result<Identity, Failure> {
    Identity::read(folder)?.ok_or_else(|| {
        Failure::Usage(format!("{} is neither the data folder of a node nor a backup of one", folder.display()))
    })
}

/// Creates the target folder, or checks that it is empty.
fn prepare(from: &Path, to: &Path, disk: &FileSystem) -> Result<(), Failure> {
    let shown = to.display();
    disk.create_folder(to).with_context(|| format!("{shown} cannot be created"))?;
    let real = |path: &Path| path.canonicalize().with_context(|| format!("{} cannot be read", path.display()));
    if real(to)?.starts_with(real(from)?) {
        // This fails unless the folder is empty.
        let _ = fs::remove_dir(to);
        return Err(Failure::Usage(format!("{shown} is inside of {}: choose another folder", from.display())));
    }
    check_empty(to)
}

/// Fails if a folder exists and has files.
pub(super) fn check_empty(folder: &Path) -> Result<(), Failure> {
    if folder.exists() && !names_in(folder)?.is_empty() {
        let shown = folder.display();
        return Err(Failure::Usage(format!(
            "{shown} is not empty: move or delete its files, or choose another folder"
        )));
    }
    Ok(())
}

/// Copies all files of a node into an empty folder. If this fails, the copied files are deleted.
async fn copy(from: &Path, to: &Path, disk: &FileSystem) -> anyhow::Result<()> {
    let names = names_in(from)?;
    // The identity is last, so that an incomplete copy does not count as the folder of a node.
    let is_identity = |name: &OsString| identity_file(Path::new("")) == Path::new(name);
    let (identity, data): (Vec<OsString>, Vec<OsString>) = names.iter().cloned().partition(is_identity);
    let copied = async {
        copy_all(&data, from, to, disk)?;
        let store = store_folder(to);
        if store.exists() {
            let marked = FolderMark::Copied.set(disk, &store).await;
            marked.with_context(|| format!("{} cannot be written", store.display()))?;
        }
        copy_all(&identity, from, to, disk)
    };
    copied.await.inspect_err(|_| {
        for name in &names {
            let copied = to.join(name);
            // The original error is more important.
            let _ = fs::remove_file(&copied).or_else(|_| fs::remove_dir_all(&copied));
        }
    })
}

fn copy_all(names: &[OsString], from: &Path, to: &Path, disk: &FileSystem) -> anyhow::Result<()> {
    for name in names {
        let source = from.join(name);
        let copy = to.join(name);
        if source.is_dir() {
            disk.create_folder(&copy).with_context(|| format!("{} cannot be created", copy.display()))?;
            copy_all(&names_in(&source)?, &source, &copy, disk)?;
        } else {
            copy_file(&source, &copy)
                .with_context(|| format!("{} cannot be copied to {}", source.display(), to.display()))?;
        }
    }
    disk.sync_folder(to).with_context(|| format!("{} cannot be written", to.display()))
}

/// Copies a file durably.
fn copy_file(from: &Path, to: &Path) -> io::Result<()> {
    let mut source = File::open(from)?;
    let mut private = OpenOptions::new();
    private.write(true).mode(0o600);
    let mut copy = durable_file::open_or_create(&private, to)?;
    io::copy(&mut source, &mut copy)?;
    or_fsync(copy.sync_all(), &copy)
}

/// The files in a folder, except those that a copy does not need.
fn names_in(folder: &Path) -> anyhow::Result<Vec<OsString>> {
    let lock = node_lock(Path::new(""));
    let is_needed = |name: &OsStr| !is_placeholder(name) && name != lock;
    let read = || {
        let entries = fs::read_dir(folder)?.map(|entry| Ok(entry?.file_name()));
        entries.collect::<io::Result<Vec<OsString>>>()
    };
    let mut names = read().with_context(|| format!("{} cannot be read", folder.display()))?;
    names.retain(|name| is_needed(name));
    Ok(names)
}
