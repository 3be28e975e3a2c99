//! Watches the processes of the nodes: until the cluster is ready, and while it runs.

use std::fs;
use std::pin::pin;
use std::process::ExitStatus;
use std::time::Duration;

use anyhow::anyhow;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};
use zonemq_admin::diagnosis::NextStep;
use zonemq_admin::prediction::names;

use crate::client::status::{self, ClusterStatus};
use crate::failure::Failure;
use crate::local::children::Children;
use crate::local::cluster::{Cluster, DataFolder, LocalNode};
use crate::local::launch;
use crate::setup::until_available;
use crate::terminal::output::print_error;

/// How long to wait until the cluster is ready. An empty cluster needs a fraction of a second, and one with a long log
/// longer.
const READY_TIMEOUT: Duration = Duration::from_mins(1);
/// The pause between two looks at a cluster that is not ready.
const CHECK_PAUSE: Duration = Duration::from_secs(1);
/// The shortest time between two reports of what a start waits for, and before the first one.
const REPORT_PAUSE: Duration = Duration::from_secs(10);
/// Number of log lines to show if a node does not start.
const LOG_LINES_SHOWN: usize = 8;
const HOW_TO_START_OVER: &str =
    "To start over, add --fresh to this command, and also --restore FILE if you have a backup";

/// Waits until all nodes are available. Fails as soon as one of them ends, or waiting cannot help.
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
    let mut stuck = pin!(until_stuck(folder, cluster));
    loop {
        tokio::select! {
            _ = &mut all_healthy => return Ok(()),
            ended = children.next_ended() => {
                if let Some((node, exit_status)) = ended? {
                    return Err(start_failure(folder, &node, exit_status));
                }
            }
            Err(failure) = &mut stuck => return Err(failure),
        }
    }
}

/// Reports what the start waits for, and fails if it cannot succeed. There is no time limit for nodes that catch up or
/// receive missing data, nor for a recovery while `up` runs in the foreground.
async fn until_stuck(folder: &DataFolder, cluster: &Cluster) -> Result<!, Failure> {
    let shown = folder.path().display();
    let mut last_progress = Instant::now();
    let mut last_report = (Instant::now(), Vec::new());
    loop {
        sleep(CHECK_PAUSE).await;
        let status = status::collect(folder, cluster).await?;
        // A node that does not answer may have the data, and the nodes of a new cluster have none yet.
        let is_certain = cluster.formed && status.nodes.iter().all(|it| it.role.is_some());
        let step = status.diagnosis.next_steps.first().filter(|_| is_certain);
        if step == Some(&NextStep::Restore) {
            return Err(Failure::Usage(format!(
                "no node in {shown} has its data any more: put the missing files back. {HOW_TO_START_OVER}"
            )));
        }
        let needs_recovery = matches!(step, Some(NextStep::Recover { .. }));
        let is_late = last_progress.elapsed() >= READY_TIMEOUT;
        // Several nodes may still repair each other's logs.
        if needs_recovery && !cluster.follows_up && (is_late || cluster.nodes.len() == 1) {
            return Err(Failure::Usage(format!(
                "the cluster in {shown} has lost data. To continue with the rest, run this command without --detach, and \
                 then `zonemq recover` in another terminal. {HOW_TO_START_OVER}"
            )));
        }
        let unfinished = status.temporary_problems();
        let is_worth_waiting = if needs_recovery { cluster.follows_up } else { !unfinished.is_empty() };
        if is_worth_waiting {
            last_progress = Instant::now();
        } else if is_late {
            let seconds = READY_TIMEOUT.as_secs();
            return Err(
                anyhow!("the cluster did not respond within {seconds} s; the logs are {shown}/n*/node.log").into()
            );
        }
        if last_report.0.elapsed() >= REPORT_PAUSE {
            let reasons = if unfinished.is_empty() || needs_recovery { reasons_to_wait(&status) } else { unfinished };
            if reasons != last_report.1 {
                print_error!("the cluster is not ready yet. {}", reasons.join(" "));
                last_report = (Instant::now(), reasons);
            }
        }
    }
}

fn reasons_to_wait(status: &ClusterStatus) -> Vec<String> {
    let silent: Vec<u64> = status.nodes.iter().filter(|it| it.role.is_none()).map(|it| it.id).collect();
    if !silent.is_empty() {
        return vec![format!("Waiting for an answer from {}, which may still be reading stored data.", names(&silent))];
    }
    let description = status.diagnosis.describe();
    let steps = description.next_steps.into_iter().filter(|_| status.diagnosis.next_steps != [NextStep::Restore]);
    let reasons: Vec<String> = description.outages.into_iter().chain(steps).collect();
    if reasons.is_empty() { vec!["Waiting for all nodes to pass their health checks.".to_owned()] } else { reasons }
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
