//! Checks that full disks reject sends with a clear error, still allow deletes, and recover as soon as space is freed.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::Context;
use clap::Args;
use tokio::task::JoinSet;
use zonemq_tests::cluster::{Status, TestCluster};

use crate::report::{Report, mib};
use crate::store::backlog::report_losses;
use crate::store::load::{BATCH, Load, PAUSE_AFTER_ERROR};
use crate::store::tmpfs;

#[derive(Args, Clone, Debug)]
pub struct FullDiskArgs {
    /// Size of each node's disk, in MiB
    #[arg(long, default_value_t = 256, value_name = "MIB")]
    pub disk: u64,
    /// Part of it that is freed after a while, in MiB
    #[arg(long, default_value_t = 96, value_name = "MIB")]
    pub ballast: u64,
    /// Bytes of each body
    #[arg(long, default_value_t = 1024, value_name = "BYTES")]
    pub body: usize,
    /// The longest time that a client may wait for a rejection, in seconds
    #[arg(long, default_value_t = 15.0, value_name = "SECONDS")]
    pub refused_within: f64,
    /// The longest time from freeing space to the first accepted send, in seconds
    #[arg(long, default_value_t = 30.0, value_name = "SECONDS")]
    pub back_within: f64,
}

const NODES: u64 = 3;
const SENDERS: usize = 16;
const DELETES: u64 = 500;
/// The disk is full when no send was accepted for this long.
const REFUSED_FOR: Duration = Duration::from_secs(5);
/// Segments of the log have this size.
const SEGMENT_BYTES: u64 = 16 << 20;
const FILLED_WITHIN: Duration = Duration::from_mins(3);

/// A tmpfs of a fixed size, which is unmounted when this is dropped.
#[derive(Debug)]
struct SmallDisk {
    path: PathBuf,
}

impl SmallDisk {
    /// Mounts a tmpfs on a folder, and keeps the folder's content.
    fn under(folder: &Path, size_mib: u64) -> anyhow::Result<SmallDisk> {
        let aside = folder.with_extension("before");
        std::fs::rename(folder, &aside)?;
        let disk = SmallDisk::mount(folder, size_mib)?;
        copy_all(&aside, folder).context("what is there does not fit on a small disk")?;
        std::fs::remove_dir_all(&aside)?;
        Ok(disk)
    }

    fn mount(path: &Path, size_mib: u64) -> anyhow::Result<SmallDisk> {
        std::fs::create_dir_all(path)?;
        tmpfs::mount(path, size_mib).with_context(|| format!("a tmpfs cannot be mounted on {}", path.display()))?;
        Ok(SmallDisk { path: path.to_owned() })
    }

    /// Occupies space, which `free` releases.
    fn ballast(&self, size_mib: u64) -> std::io::Result<()> {
        let part = vec![1; 1 << 20];
        let mut file = std::fs::File::create(self.path.join("ballast"))?;
        (0..size_mib).try_for_each(|_| std::io::Write::write_all(&mut file, &part))
    }

    fn free_bytes(&self) -> nix::Result<u64> {
        tmpfs::free_bytes(&self.path)
    }

    fn free(&self) -> std::io::Result<()> {
        std::fs::remove_file(self.path.join("ballast"))
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        if let Err(error) = tmpfs::unmount(&self.path) {
            eprintln!("{} is still mounted: {error}", self.path.display());
        }
    }
}

/// Copies a folder recursively.
fn copy_all(from: &Path, to: &Path) -> std::io::Result<()> {
    for entry in std::fs::read_dir(from)? {
        let entry = entry?;
        let copy = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            std::fs::create_dir_all(&copy)?;
            copy_all(&entry.path(), &copy)?;
        } else {
            std::fs::copy(entry.path(), &copy)?;
        }
    }
    Ok(())
}

/// Whether this process may mount a file system.
pub fn can_mount() -> bool {
    tempfile::tempdir().is_ok_and(|folder| SmallDisk::mount(folder.path(), 1).is_ok())
}

/// The errors that senders received.
#[derive(Debug, Default)]
struct Refusals {
    longest: Duration,
    words: std::collections::BTreeMap<String, u64>,
}

/// Fills three small disks, deletes, frees space, and empties the queue.
pub async fn run(args: &FullDiskArgs, report: &mut Report) -> anyhow::Result<()> {
    let home = tempfile::Builder::new().prefix("zonemq-test-").tempdir()?;
    let mut new = TestCluster::start_in(home.path(), &[]);
    new.down();
    // Dropped from the last to the first: the cluster, the disks, the folder.
    let disks: Vec<SmallDisk> =
        (1..=NODES).map(|id| SmallDisk::under(&new.node_folder(id), args.disk)).collect::<anyhow::Result<_>>()?;
    let mut cluster = new;
    cluster.up(&[]);
    let load = Load::create(&cluster, "work", args.body, &[]).await;
    for disk in &disks {
        disk.ballast(args.ballast).context("the ballast")?;
    }
    let before = processes(&cluster);

    let refusals = send_until_refused(&load).await;
    let accepted = load.ledger.counts().acknowledged;
    report.note("accepted until the disks were full", accepted);
    for disk in &disks {
        let free = mib(disk.free_bytes()?);
        report.note("  free of a disk", format!("{free:.1} MiB"));
    }
    report_refusals(args, report, refusals.as_ref());
    report_processes(report, "while the disks are full", &before, &cluster);
    let deleted = delete_some(&load).await;
    let check = "deletes while the disks are full";
    let figure = format!("at least {DELETES}");
    report.figure(check, figure, deleted, deleted >= DELETES);

    for disk in &disks {
        disk.free().context("the ballast")?;
    }
    let freed = Instant::now();
    let limit = Duration::from_secs_f64(args.back_within);
    let back = accepted_within(&load, limit).await;
    let seen = back.map_or("never".to_owned(), |at| format!("{:.2} s", (at - freed).as_secs_f64()));
    let figure = format!("within {} s", args.back_within);
    report.figure("sends accepted again after space was freed", figure, seen, back.is_some());
    report_processes(report, "at the end", &before, &cluster);
    if back.is_some() {
        load.fill(1000).await;
    }
    load.drain().await;
    report_losses(report, &load);
    Ok(())
}

/// Sends more than fits on the small disk of one node, changes the leader, and drains the queue. The node must then
/// catch up, although nobody has freed space on its disk.
pub async fn fill_one(disk_mib: u64, body_bytes: usize) -> anyhow::Result<()> {
    const SMALL: u64 = 2;
    let home = tempfile::Builder::new().prefix("zonemq-test-").tempdir()?;
    let mut new = TestCluster::start_in(home.path(), &[]);
    new.down();
    // Dropped from the last to the first: the cluster, the disk, the folder.
    let disk = SmallDisk::under(&new.node_folder(SMALL), disk_mib)?;
    let mut cluster = new;
    cluster.up(&[]);
    let load = Load::create(&cluster, "work", body_bytes, &[]).await;
    load.fill((disk_mib << 20) / body_bytes as u64 * 5 / 4).await;
    let applied = |status: &Status, id: u64| {
        let mut nodes = status.nodes.iter();
        nodes.find(|node| node.id == id)?.applied_index
    };
    let status = cluster.status();
    let leader = status.leader().context("a node leads")?.id;
    anyhow::ensure!(
        leader != SMALL && applied(&status, SMALL) < applied(&status, leader),
        "the disk of n{SMALL} is not full: {status:#?}"
    );
    // While this leader is away, the next one needs the node with the full disk for its majority, and replicates to it.
    cluster.fault("pause", &format!("n{leader}"));
    cluster
        .wait_until("no segment of the log fits on the disk", |_| {
            disk.free_bytes().is_ok_and(|free| free < SEGMENT_BYTES)
        })
        .await;
    cluster.fault("resume", &format!("n{leader}"));
    load.drain().await;
    cluster.caught_up().await;
    Ok(())
}

/// Sends until all sends are rejected, and returns the errors. Returns `None` if that never happens.
async fn send_until_refused(load: &Load) -> Option<Refusals> {
    let (sender, mut results) = tokio::sync::mpsc::unbounded_channel();
    let mut senders = JoinSet::new();
    for turn in 0..SENDERS {
        let load = load.clone();
        let sender = sender.clone();
        senders.spawn(async move {
            loop {
                let start = Instant::now();
                let sent = load.send_batch(turn, BATCH).await;
                if sender.send((sent, start.elapsed())).is_err() {
                    return;
                }
            }
        });
    }
    let mut refusals = Refusals::default();
    let start = Instant::now();
    let mut accepted = Instant::now();
    // A hanging send produces no result, so the time is also checked between results.
    while accepted.elapsed() < REFUSED_FOR || refusals.words.is_empty() {
        let next = tokio::time::timeout(PAUSE_AFTER_ERROR, results.recv()).await;
        match next {
            Ok(Some((Ok(_), _))) => accepted = Instant::now(),
            Ok(Some((Err(words), took))) => {
                refusals.longest = refusals.longest.max(took);
                *refusals.words.entry(words).or_default() += 1;
            }
            Ok(None) => break,
            Err(_) => {}
        }
        if start.elapsed() > FILLED_WITHIN {
            break;
        }
    }
    // Requests in flight must finish, so that the ledger knows their results.
    drop(results);
    senders.join_all().await;
    (!refusals.words.is_empty()).then_some(refusals)
}

fn report_refusals(args: &FullDiskArgs, report: &mut Report, refusals: Option<&Refusals>) {
    let check = "sends are refused";
    let Some(refusals) = refusals else {
        report.figure(check, "with an SQS error", "no answer at all", false);
        return;
    };
    // Error codes have no spaces. Other errors are sentences.
    let codes = refusals.words.keys();
    let clear = codes.clone().all(|words| !words.contains(' '));
    let codes: Vec<String> = codes.map(|words| words.chars().take(120).collect()).collect();
    report.figure(check, "with an SQS error", codes.join(", "), clear);
    let longest = refusals.longest.as_secs_f64();
    report.at_most("the longest wait for a refusal", args.refused_within, longest, "s");
}

/// Receives and deletes, and returns the number of successful deletes.
async fn delete_some(load: &Load) -> u64 {
    let mut deleted = 0;
    for turn in 0..usize::try_from(DELETES).expect("small") {
        if deleted < DELETES {
            deleted += load.receive_and_delete(turn).await.unwrap_or(0);
        }
    }
    deleted
}

/// When the first send was accepted.
async fn accepted_within(load: &Load, limit: Duration) -> Option<Instant> {
    let accepted = async {
        for turn in 0.. {
            if load.send_batch(turn, BATCH).await.is_ok() {
                break;
            }
            tokio::time::sleep(PAUSE_AFTER_ERROR).await;
        }
        Instant::now()
    };
    tokio::time::timeout(limit, accepted).await.ok()
}

fn processes(cluster: &TestCluster) -> Vec<Option<i32>> {
    let status = cluster.status();
    status.nodes.iter().map(|node| node.pid).collect()
}

fn report_processes(report: &mut Report, when: &str, before: &[Option<i32>], cluster: &TestCluster) {
    let now = processes(cluster);
    let same = before.iter().zip(&now).filter(|(old, new)| old == new).count();
    let check = format!("processes that live on {when}");
    report.figure(&check, NODES, same, same == before.len());
}
