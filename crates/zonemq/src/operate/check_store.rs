//! `zonemq check-store`: reads all data that a stopped node has stored, and reports damage. It changes nothing.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::Context;
use clap::Args;
use indicatif::{HumanBytes, HumanCount};
use time::OffsetDateTime;
use tokio::sync::oneshot;
use zonemq_node::{BackupError, FolderMark, OpenError, Progress, QueueKey, RestoreError, Stored};
use zonemq_world::real::RealWorld;
use zonemq_world::{Disk, Urgency, World};

use crate::failure::Failure;
use crate::files::identity::Identity;
use crate::files::node_folder::{marks, node_pid, store_folder};
use crate::local::cluster::DataFolder;
use crate::operate::backup::new_cluster::read_contents;
use crate::terminal::output::print_line;
use crate::terminal::read_progress;
use crate::terminal::table;

/// Options of `zonemq check-store`.
#[derive(Args, Clone, Debug)]
#[command(after_help = "Exit codes: 0 if intact, 1 if damaged, 2 if not checked")]
pub(crate) struct CheckStoreArgs {
    /// Data folder of a node, or of a local cluster, to check all of its nodes. Or a backup file
    #[arg(value_name = "FOLDER")]
    pub(crate) folder: PathBuf,
}

/// Further problems are only counted.
const PROBLEMS_SHOWN: usize = 20;

/// Prints the contents of each node. Succeeds if all data is intact.
pub(crate) async fn run(args: CheckStoreArgs) -> Result<ExitCode, Failure> {
    if args.folder.is_file() {
        return check_backup(&args.folder).await.map(exit_code);
    }
    let mut is_intact = true;
    for folder in node_folders(&args.folder)? {
        is_intact &= check(&folder).await?;
    }
    Ok(exit_code(is_intact))
}

pub(crate) fn exit_code(is_intact: bool) -> ExitCode {
    if is_intact { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// The folders of all nodes in a local cluster, or the folder of a single node.
fn node_folders(folder: &Path) -> Result<Vec<PathBuf>, Failure> {
    let data = DataFolder::at(folder)?;
    match data.load()? {
        Some(cluster) => Ok(cluster.nodes.iter().map(|node| data.node_folder(node)).collect()),
        None => Ok(vec![data.path().to_owned()]),
    }
}

/// Checks a backup file, which needs no key.
async fn check_backup(file: &Path) -> Result<bool, Failure> {
    let shown = file.display();
    let contents = match read_contents(file).await? {
        Ok(contents) => contents,
        Err(RestoreError::Backup(BackupError::NotABackup)) => {
            return Err(Failure::Usage(format!("{shown} is neither a data folder nor a backup file")));
        }
        Err(error) => {
            print_line!("{shown}\n  DAMAGED: {error}\n");
            return Ok(false);
        }
    };
    let header = &contents.summary().header;
    print_line!("{shown}: backup of cluster {}", header.cluster);
    let made = OffsetDateTime::from_unix_timestamp((header.created_at_millis / 1_000).cast_signed());
    let made = made.ok().map(|it| format!("{} {:02}:{:02} UTC", it.date(), it.hour(), it.minute()));
    print_line!("  made      {}, by release {}", or_none(made), header.release);
    let keys = Some(header.key_fingerprints.join(" or ")).filter(|it| !it.is_empty());
    print_line!("  key       {}", or_none(keys));
    print_messages(&contents.queues(), header.content_bytes);
    print_line!("  intact: all data is as it was written\n");
    Ok(true)
}

/// Checks a node that is not running.
async fn check(folder: &Path) -> Result<bool, Failure> {
    let shown = folder.display();
    let owner = Identity::read(folder)?.ok_or_else(|| {
        Failure::Usage(format!(
            "{shown} holds neither a node nor a cluster: name the folder that you use as --data of `zonemq \
             node` or `zonemq up`"
        ))
    })?;
    if let Some(pid) = node_pid(folder)? {
        return Err(Failure::Usage(format!(
            "the node in {shown} is running (process {pid}): stop it first, for example with `zonemq down`"
        )));
    }
    check_node(folder, &owner).await
}

/// Checks a node whose folder is locked, or new.
pub(crate) async fn check_node(folder: &Path, owner: &Identity) -> Result<bool, Failure> {
    let shown = folder.display();
    if owner.is_unclaimed() {
        print_line!("{shown}: node n{} of a restored cluster that has not run yet", owner.id);
    } else {
        print_line!("{shown}: node n{} of zone {} in cluster {}", owner.id, owner.zone, owner.cluster);
    }
    if marks(folder).contains(&FolderMark::Removed) {
        print_line!("  removed   from its cluster: it does not start with this data");
    }
    let stored = match read(store_folder(folder)).await? {
        Ok(stored) => stored,
        Err(error) => {
            print_line!("  DAMAGED: {error}\n");
            return Ok(false);
        }
    };
    print_contents(&stored);
    Ok(print_verdict(&stored))
}

/// Reads the data in its own thread, because the real disk blocks.
pub(crate) async fn read(store: PathBuf) -> anyhow::Result<Result<Stored, OpenError>> {
    let world = RealWorld::new();
    let progress = Progress::default();
    let (done, result) = oneshot::channel();
    let reading = {
        let world = world.clone();
        let progress = progress.clone();
        async move { drop(done.send(Stored::read(&world, &store, &progress).await)) }
    };
    let spawned = world.disk().spawn("check-store", Urgency::Foreground, reading);
    spawned.context("cannot start a thread")?;
    let read = read_progress::shown(&progress, result).await;
    read.context("the data could not be read completely")
}

fn print_contents(stored: &Stored) {
    let group = &stored.group;
    print_line!("  log       {} segments, {}", stored.segments, HumanBytes(stored.log_bytes));
    if !stored.has_end_mark {
        print_line!("  end mark  none is readable, so lost writes at the end of the log may go unnoticed");
    }
    let vote = group.vote;
    let vote = vote.map(|(term, node)| format!("in term {term}, for n{node}"));
    print_line!("  vote      {}", or_none(vote));
    let snapshot = group.snapshot;
    let snapshot = snapshot.map(|index| format!("up to entry {}", HumanCount(index)));
    print_line!("  snapshot  {}", or_none(snapshot));
    let entries = group.entries;
    let entries = entries.map(|(first, last)| format!("{} to {}", HumanCount(first), HumanCount(last)));
    print_line!("  entries   {}", or_none(entries));
    for (index, (id, addresses)) in group.members.iter().enumerate() {
        print_line!(
            "  {:<8}  {id}={}@{}/{}",
            if index == 0 { "members" } else { "" },
            addresses.zone,
            addresses.api,
            addresses.peer
        );
    }
    if group.queue_groups > 0 {
        let held: Vec<String> = stored.queue_groups.keys().map(u32::to_string).collect();
        let held = if held.len() == group.queue_groups {
            "all".to_owned()
        } else {
            format!("only [{}]: other nodes have the rest", held.join(", "))
        };
        print_line!("  groups    of {} queue groups, {held}", group.queue_groups);
    }
    let queues: Vec<_> = stored.groups().flat_map(|it| it.queues.clone()).collect();
    print_messages(&queues, stored.groups().map(|it| it.content_bytes).sum());
}

fn print_messages(partitions: &[(QueueKey, u64)], bytes: u64) {
    let mut queues = BTreeMap::new();
    for (queue, messages) in partitions {
        *queues.entry(queue).or_insert(0) += messages;
    }
    let messages = queues.values().sum();
    print_line!("  messages  {}, {}", HumanCount(messages), HumanBytes(bytes));
    if queues.is_empty() {
        return;
    }
    let mut table = table::with_header(["queue", "region", "account", "messages"]);
    for (queue, messages) in queues {
        table.add_row([
            queue.name.clone(),
            queue.region.clone(),
            queue.account.clone(),
            HumanCount(messages).to_string(),
        ]);
    }
    print_line!("{table}");
}

fn or_none(value: Option<String>) -> String {
    value.unwrap_or_else(|| "none".to_owned())
}

fn print_verdict(stored: &Stored) -> bool {
    for damage in &stored.restorable {
        print_line!("  restorable  log/{damage}, and the node restores that write from its copy when it starts");
    }
    if stored.is_complete() {
        for damage in stored.damage.iter().take(PROBLEMS_SHOWN) {
            print_line!("  repaired  log/{damage}, where nothing is needed any more");
        }
        let apart = if stored.restorable.is_empty() { "" } else { ", once that is restored" };
        print_line!("  intact: the log and the snapshots are as they were written{apart}\n");
        return true;
    }
    let unknown = "the end of the log is unknown: any group may have lost further entries, or its vote";
    let damaged = stored.damage.iter().map(|damage| format!("log/{damage}"));
    let damaged = damaged.chain(stored.has_unknown_loss.then(|| unknown.to_owned()));
    let problems = stored.group.problems.iter().map(ToString::to_string);
    let of_queue_groups = stored.queue_groups.iter().flat_map(|(number, group)| {
        group.problems.iter().map(move |problem| format!("queue group {number}: {problem}"))
    });
    let problems: Vec<String> = damaged.chain(problems).chain(of_queue_groups).collect();
    print_line!("  DAMAGED: {} places", HumanCount(problems.len() as u64));
    for problem in problems.iter().take(PROBLEMS_SHOWN) {
        print_line!("    {problem}");
    }
    if let Some(more @ 1..) = problems.len().checked_sub(PROBLEMS_SHOWN) {
        print_line!("    and {more} more");
    }
    print_line!(
        "  Start the node while the other nodes are running: it copies the missing data from them before it \
         votes. If no other node has the data, `zonemq recover` then shows what it would give up.\n"
    );
    false
}
