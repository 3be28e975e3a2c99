//! Watches the processes of the nodes: until the cluster is ready, and while it runs.

use std::fs;
use std::pin::pin;
use std::process::ExitStatus;
use std::time::Duration;

use anyhow::anyhow;
use tokio::task::JoinSet;

use crate::client::status;
use crate::failure::Failure;
use crate::local::children::Children;
use crate::local::cluster::{Cluster, DataFolder, LocalNode};
use crate::local::launch;
use crate::setup::until_available;
use crate::terminal::output::print_line;

/// How long to wait until the cluster is ready. An empty cluster needs a fraction of a second, and one with a long log
/// longer.
const READY_TIMEOUT: Duration = Duration::from_mins(1);
/// Number of log lines to show if a node does not start.
const LOG_LINES_SHOWN: usize = 8;

/// Waits until all nodes are available, and fails as soon as one of them ends. There is no time limit for nodes that
/// catch up, receive missing data, or wait for nodes that have it.
pub(super) async fn wait_until_ready(
    folder: &DataFolder,
    cluster: &Cluster,
    children: &mut Children,
) -> Result<(), Failure> {
    let mut checks = JoinSet::new();
    for node in &cluster.nodes {
        checks.spawn(until_available(node.api));
    }
    let mut all_healthy = pin!(checks.join_all());
    loop {
        tokio::select! {
            _ = &mut all_healthy => return Ok(()),
            ended = children.next_ended() => {
                if let Some((node, exit_status)) = ended? {
                    return Err(start_failure(folder, &node, exit_status));
                }
            }
            () = tokio::time::sleep(READY_TIMEOUT) => {}
        }
        let status = status::collect(folder, cluster).await?;
        let unfinished = status.temporary_problems();
        if unfinished.is_empty() {
            return Err(anyhow!(
                "the cluster did not respond within {} s; the logs are {}/n*/node.log",
                READY_TIMEOUT.as_secs(),
                folder.path().display()
            )
            .into());
        }
        for sentence in unfinished {
            print_line!("{sentence}");
        }
    }
}

/// Explains why a node ended during its start, with its last log lines.
fn start_failure(folder: &DataFolder, node: &LocalNode, exit_status: ExitStatus) -> Failure {
    let log_file = launch::log_file(folder, node);
    let log = fs::read_to_string(&log_file).unwrap_or_default();
    let lines: Vec<&str> = log.lines().collect();
    let name = node.name();
    if exit_status.code() == Some(Failure::USAGE.into()) {
        let last = lines.last().copied().unwrap_or_default();
        let reason = last.trim_start_matches("zonemq: ");
        return Failure::Usage(format!("{name} did not start: {reason}"));
    }
    let shown = lines[lines.len().saturating_sub(LOG_LINES_SHOWN)..].join("\n  ");
    let sentence =
        format!("{name} did not start ({exit_status}); its log is {} and ends with\n  {shown}", log_file.display());
    if exit_status.code() == Some(Failure::DISK.into()) {
        Failure::Disk(sentence)
    } else {
        Failure::Runtime(anyhow!(sentence))
    }
}

/// Reports nodes that end. Returns after the last one if the data folder was removed, because no node can be
/// restarted then.
pub(super) async fn supervise(
    folder: &DataFolder,
    children: &mut Children,
    announce: impl Fn(&str),
) -> Result<(), Failure> {
    loop {
        let Some((node, exit_status)) = children.next_ended().await? else {
            if folder.load()?.is_none() {
                return Err(Failure::Removed(format!(
                    "{} was removed while the cluster was running: all nodes have stopped",
                    folder.path().display()
                )));
            }
            return std::future::pending().await;
        };
        let name = node.name();
        let latest = folder.load()?;
        let is_member = latest.is_none_or(|it| it.nodes.iter().any(|other| other.id == node.id));
        if !is_member {
            announce(&format!("{name} ended: it was removed from the cluster."));
        } else if exit_status.code() == Some(Failure::REMOVED.into()) {
            announce(&format!("{name} ended: its folder was removed."));
        } else {
            announce(&format!("{name} ended ({exit_status}): start it again with `zonemq fault restart {name}`."));
        }
    }
}
