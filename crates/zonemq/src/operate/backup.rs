//! `zonemq backup` and `zonemq restore`: copy the data folder of a stopped node, and verify the copy.

use std::ffi::{OsStr, OsString};
use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::Context;
use clap::Args;
use zonemq_world::World;
use zonemq_world::real::{FileSystem, RealWorld};

use crate::failure::Failure;
use crate::files::durable_file;
use crate::files::identity::{Identity, identity_file};
use crate::files::node_folder::{lock_stopped, node_lock, node_pid, still_runs};
use crate::operate::check_store;
use crate::terminal::output::print_line;

/// Every new ext4 file system contains this folder.
const LOST_AND_FOUND: &str = "lost+found";

#[derive(Args, Debug)]
#[command(after_help = "Exit codes: 0 if the copy is intact, 1 if not")]
pub(crate) struct BackupArgs {
    /// Data folder of the stopped node, for example `/var/lib/zonemq`
    #[arg(value_name = "NODE_FOLDER")]
    node: PathBuf,
    /// Folder for the copy. It must be empty, or not exist
    #[arg(value_name = "BACKUP")]
    backup: PathBuf,
}

#[derive(Args, Debug)]
#[command(after_help = "Exit codes: 0 if the copy is intact, 1 if not")]
pub(crate) struct RestoreArgs {
    /// Folder that `zonemq backup` has written
    #[arg(value_name = "BACKUP")]
    backup: PathBuf,
    /// Data folder of the node, for example `/var/lib/zonemq`. It must be empty, or not exist. Its owner becomes the
    /// owner of the files
    #[arg(value_name = "NODE_FOLDER")]
    node: PathBuf,
}

/// Copies the data folder of a node. Succeeds if the copy is intact.
pub(crate) async fn backup(args: BackupArgs) -> Result<ExitCode, Failure> {
    let owner = owner_of(&args.node)?;
    let world = RealWorld::new();
    let _held = lock_stopped(&args.node, world.disk())?;
    prepare(&args.node, &args.backup, world.disk())?;
    copy(&args.node, &args.backup, world.disk())?;
    let is_intact = check_store::check_node(&args.backup, &owner).await?;
    print_line!(
        "If the node is started with --cluster-key, also back up that file, because messages are encrypted \
         with it."
    );
    Ok(check_store::exit_code(is_intact))
}

/// Copies a backup into the data folder of a node. Succeeds if the copy is intact.
pub(crate) async fn restore(args: RestoreArgs) -> Result<ExitCode, Failure> {
    let owner = owner_of(&args.backup)?;
    let world = RealWorld::new();
    if node_pid(&args.node)?.is_some() {
        return Err(still_runs(&args.node));
    }
    prepare(&args.backup, &args.node, world.disk())?;
    let _held = lock_stopped(&args.node, world.disk())?;
    copy(&args.backup, &args.node, world.disk())?;
    let is_intact = check_store::check_node(&args.node, &owner).await?;
    Ok(check_store::exit_code(is_intact))
}

fn owner_of(folder: &Path) -> Result<Identity, Failure> {
    Identity::read(folder)?.ok_or_else(|| {
        Failure::Usage(format!(
            "{} is neither the data folder of a node nor a backup of one",
            folder.display()
        ))
    })
}

/// Creates the target folder, or checks that it is empty.
fn prepare(from: &Path, to: &Path, disk: &FileSystem) -> Result<(), Failure> {
    let shown = to.display();
    disk.create_folder(to)
        .with_context(|| format!("{shown} cannot be created"))?;
    let real = |path: &Path| {
        path.canonicalize()
            .with_context(|| format!("{} cannot be read", path.display()))
    };
    if real(to)?.starts_with(real(from)?) {
        // This fails unless the folder is empty.
        let _ = fs::remove_dir(to);
        return Err(Failure::Usage(format!(
            "{shown} is inside of {}: choose another folder",
            from.display()
        )));
    }
    if names_in(to)?.is_empty() {
        Ok(())
    } else {
        Err(Failure::Usage(format!(
            "{shown} is not empty: move or delete its files, or choose another folder"
        )))
    }
}

/// Copies all files of a node into an empty folder. If this fails, the copied files are deleted.
fn copy(from: &Path, to: &Path, disk: &FileSystem) -> anyhow::Result<()> {
    let identity = identity_file(Path::new(""));
    let mut names = names_in(from)?;
    // Last, so that an incomplete copy does not count as the folder of a node.
    names.sort_by_key(|name| identity == Path::new(name));
    copy_all(&names, from, to, disk).inspect_err(|_| {
        for name in &names {
            let copied = to.join(name);
            // The original error is more important.
            let _ = fs::remove_file(&copied).or_else(|_| fs::remove_dir_all(&copied));
        }
    })
}

fn copy_all(names: &[OsString], from: &Path, to: &Path, disk: &FileSystem) -> anyhow::Result<()> {
    for name in names {
        let (source, copy) = (from.join(name), to.join(name));
        if source.is_dir() {
            disk.create_folder(&copy)
                .with_context(|| format!("{} cannot be created", copy.display()))?;
            copy_all(&names_in(&source)?, &source, &copy, disk)?;
        } else {
            copy_file(&source, &copy).with_context(|| {
                format!("{} cannot be copied to {}", source.display(), to.display())
            })?;
        }
    }
    disk.sync_folder(to)
        .with_context(|| format!("{} cannot be written", to.display()))
}

/// Copies a file durably.
fn copy_file(from: &Path, to: &Path) -> io::Result<()> {
    let mut source = File::open(from)?;
    let mut private = OpenOptions::new();
    private.write(true).mode(0o600);
    let mut copy = durable_file::open_or_create(&private, to)?;
    io::copy(&mut source, &mut copy)?;
    copy.sync_all()
}

/// The files in a folder, except those that a copy does not need.
fn names_in(folder: &Path) -> anyhow::Result<Vec<OsString>> {
    let lock = node_lock(Path::new(""));
    let counts = |name: &OsStr| name != LOST_AND_FOUND && name != lock;
    let read = || {
        let entries = fs::read_dir(folder)?.map(|entry| Ok(entry?.file_name()));
        entries.collect::<io::Result<Vec<OsString>>>()
    };
    let mut names = read().with_context(|| format!("{} cannot be read", folder.display()))?;
    names.retain(|name| counts(name));
    Ok(names)
}
