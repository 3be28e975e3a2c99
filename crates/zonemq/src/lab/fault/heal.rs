//! Undoes one fault, or all of them.

use std::time::{Duration, Instant};

use anyhow::anyhow;
use nix::sys::signal::Signal;
use serde::Serialize;
use zonemq_admin::prediction::names;

use super::args::ChangeFlags;
use super::copies;
use super::target_cluster::TargetCluster;
use crate::client::status::ClusterStatus;
use crate::failure::Failure;
use crate::local::stopped_nodes::{self, StopKind};
use crate::local::{launch, router};
use crate::options::DataArgs;
use crate::terminal::output::{print_error, print_line};

/// How often to check whether another command has undone the fault before its time.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// How long to repeat the request to a running node that does not respond yet.
const START_TIMEOUT: Duration = Duration::from_secs(20);
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(30);
const RETRY_PAUSE: Duration = Duration::from_millis(20);

/// The output of `heal --json`.
#[derive(Debug, Serialize)]
pub(crate) struct Healed {
    restarted: usize,
    leader: u64,
    term: u64,
    took_millis: u64,
}

pub(super) async fn undo(number: u64, flags: &ChangeFlags) -> Result<(), Failure> {
    let target = TargetCluster::of(&flags.cluster).await?;
    let _lock = target.lock_for_change().await?;
    let stopped = target.stopped();
    let mut unreached = Vec::new();
    let words = if let Some(stopped) = stopped.into_iter().find(|it| it.number == number) {
        if !flags.dry_run {
            let processes = target.processes()?;
            match stopped.how {
                _ if stopped.nodes.is_empty() => {}
                StopKind::Paused => {
                    processes.signal(&stopped.nodes, Signal::SIGCONT)?;
                    target.catch_up(&stopped.nodes).await?;
                }
                StopKind::Killed => {
                    let faults = target.state().await?.faults();
                    let nodes = processes.nodes(&stopped.nodes);
                    processes.start_dead(&nodes, &faults).await?;
                }
            }
            stopped_nodes::no_longer_stopped(&processes.folder, &stopped.nodes).await?;
            copies::release(&processes.folder, &stopped.copies).await?;
        }
        stopped.words
    } else {
        let state = target.state().await?;
        let active = state.active.get(&number).ok_or_else(|| {
            Failure::Usage(format!("no fault {number} is active; `zonemq fault status` lists those that are"))
        })?;
        if !flags.dry_run {
            unreached = target.undo(number, &state.running()?).await?;
        }
        active.fault.words.clone()
    };
    if !unreached.is_empty() {
        let unreached = names(&unreached);
        let undo = format!("zonemq fault undo {number}");
        return Err(anyhow!("{unreached} did not respond, and still has the fault {words}: run `{undo}` again").into());
    }
    let verb = if flags.dry_run { "Would undo" } else { "Undone" };
    if flags.json {
        print_line!("{}", serde_json::json!({ "number": number, "fault": words }));
    } else {
        print_line!("{verb}: {words}.");
    }
    Ok(())
}

/// Undoes a fault of links, disks or clients without output.
pub(crate) async fn undo_quietly(number: u64, data: &DataArgs) -> Result<(), Failure> {
    let target = TargetCluster::local(data)?;
    let _lock = target.lock_for_change().await?;
    let running = target.state().await?.running()?;
    let unreached = target.undo(number, &running).await?;
    if unreached.is_empty() {
        return Ok(());
    }
    let unreached = names(&unreached);
    Err(anyhow!("{unreached} did not respond, and still has the fault {number}").into())
}

/// Undoes a stop of processes when its time is over, unless another command does so earlier.
pub(super) async fn undo_when_due(number: u64, flags: &ChangeFlags) -> Result<(), Failure> {
    let target = TargetCluster::of(&flags.cluster).await?;
    loop {
        let stopped = target.stopped();
        let Some(stopped) = stopped.iter().find(|it| it.number == number) else {
            return Ok(());
        };
        match stopped_nodes::left(stopped) {
            None => return Ok(()),
            Some(left) if left.is_zero() => return undo(number, flags).await,
            Some(left) => tokio::time::sleep(left.min(POLL_INTERVAL)).await,
        }
    }
}

/// Undoes all faults, waits until the cluster has recovered, and reports its state.
pub(super) async fn heal(flags: &ChangeFlags) -> Result<(), Failure> {
    let target = TargetCluster::of(&flags.cluster).await?;
    if flags.dry_run {
        print_line!("Would undo all faults, resume paused nodes, and restart stopped ones.");
        return Ok(());
    }
    let began = Instant::now();
    let healed = heal_cluster(&target).await?;
    if flags.json {
        print_line!("{}", serde_json::to_string_pretty(&healed)?);
    } else {
        print_line!(
            "Healed within {:.2} s: all {} nodes respond and are up to date; n{} leads in term {}.",
            began.elapsed().as_secs_f64(),
            target.view()?.nodes.len(),
            healed.leader,
            healed.term,
        );
    }
    Ok(())
}

/// Undoes all faults, and waits until the cluster has recovered.
pub(crate) async fn heal_quietly(data: &DataArgs) -> Result<Healed, Failure> {
    heal_cluster(&TargetCluster::local(data)?).await
}

async fn heal_cluster(target: &TargetCluster) -> Result<Healed, Failure> {
    let began = Instant::now();
    let _lock = target.lock_for_change().await?;
    let restarted = if let Ok(processes) = target.processes() {
        let folder = &processes.folder;
        let nodes = &processes.cluster.nodes;
        for (_, pid) in folder.living(nodes)? {
            launch::signal(pid, Signal::SIGCONT)?;
        }
        let stopped = stopped_nodes::change(folder, |record| std::mem::take(&mut record.stopped)).await?;
        copies::release(folder, &Vec::from_iter(stopped.into_iter().flat_map(|it| it.copies))).await?;
        // In parallel: a node that is slow to start may need the running ones without their faults.
        let (restarted, undone) = tokio::join!(processes.start_dead(nodes, &[]), undo_all_faults(target));
        undone?;
        restarted?
    } else {
        // Fail if a node rejects requests about faults, because it would keep those that it has.
        target.state().await?.allows_faults()?;
        undo_all_faults(target).await?;
        0
    };
    let (leader, term) = wait_until_recovered(target).await?;
    if let Ok(local) = target.processes()
        && let Err(error) = router::start_dead(&local.folder, &local.cluster).await
    {
        print_error!("the router of the regional address did not start: {error:#}");
    }
    Ok(Healed { restarted, leader, term, took_millis: u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX) })
}

/// Undoes all faults on the running nodes, until each has responded.
async fn undo_all_faults(target: &TargetCluster) -> Result<(), Failure> {
    let deadline = Instant::now() + START_TIMEOUT;
    let mut left: Vec<u64> = target.reachable()?.iter().map(|node| node.id).collect();
    loop {
        left = target.undo_all(&left).await?;
        let reachable = target.reachable()?;
        if !reachable.iter().any(|node| left.contains(&node.id)) {
            return Ok(());
        }
        if Instant::now() > deadline {
            return Err(anyhow!("{} did not respond, and may still have faults", names(&left)).into());
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    }
}

async fn wait_until_recovered(target: &TargetCluster) -> Result<(u64, u64), Failure> {
    let deadline = Instant::now() + RECOVERY_TIMEOUT;
    loop {
        let status = target.status().await?;
        if let Some(leader_and_term) = recovered_leader(&status) {
            return Ok(leader_and_term);
        }
        if Instant::now() > deadline {
            return Err(anyhow!(
                "all faults are undone, but the cluster has not recovered after {} s: `zonemq status` shows \
                 the nodes",
                RECOVERY_TIMEOUT.as_secs()
            )
            .into());
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    }
}

/// The leader and its term, once all nodes follow it and have applied all committed entries, and all queue groups are
/// up to date as well.
fn recovered_leader(status: &ClusterStatus) -> Option<(u64, u64)> {
    let leader = status.leading()?;
    let all_follow =
        status.nodes.iter().all(|node| node.term == leader.term && node.applied_index >= leader.committed_index);
    let mut groups = status.queue_groups.iter();
    let are_current = groups.all(|group| group.leader.is_some() && group.behind.is_empty());
    (all_follow && are_current).then_some((leader.id, leader.term?))
}

#[cfg(test)]
mod tests {
    use zonemq_admin::responses::{QueueGroup, ReplicaCopy, Role};

    use super::*;
    use crate::client::status::tests::node;

    #[test]
    fn a_cluster_has_recovered_only_when_all_its_queue_groups_have() {
        let with_group = |leader, behind: &[u64]| {
            let mut first = node(1, ReplicaCopy::Whole, 1);
            first.role = Some(Role::Leader);
            recovered_leader(&ClusterStatus {
                nodes: vec![first, node(2, ReplicaCopy::Whole, 1)],
                queue_groups: vec![QueueGroup {
                    leader,
                    behind: behind.iter().copied().collect(),
                    ..QueueGroup::default()
                }],
                ..ClusterStatus::default()
            })
        };
        assert_eq!(with_group(Some(2), &[]), Some((1, 1)));
        assert_eq!(with_group(Some(2), &[1]), None);
        assert_eq!(with_group(None, &[]), None);
    }
}
