//! Merges the recordings of the nodes, and compares them with the trace of the simulator.

use std::collections::BTreeMap;
use std::future::Future;
use std::pin::pin;
use std::task::{Context as Waiting, Poll, Waker};
use std::time::Duration;

use anyhow::{bail, ensure};
use zonemq_lessons::SnapshotMark;
use zonemq_raft::{MAX_RECENT_ENTRIES, timing};
use zonemq_recording::{
    ClockOffset, Entry, EntryCommand, Node, NodeBuffer, Progress, Recording, Role, RoleChange, Rpc, merge, micros,
};

use super::runner::LessonRunner;
use crate::cluster::HostIndex;
use crate::report::observer::Seen;
use crate::script::Scripted;

/// Messages this close to the start or the end of a recording are not compared.
const EDGE_MICROS: u64 = 20_000;

/// How many entries of each log a recording begins with.
const OLD_ENTRIES: usize = 10;

/// The end of each node's log after the last recording, by the name of the node. A node that is down cannot say what
/// its log has, and one that has lost power does not know what it had.
#[derive(Debug, Default)]
pub(super) struct Logs {
    ends: BTreeMap<String, Vec<Entry>>,
    /// By term and index.
    commands: BTreeMap<(u64, u64), String>,
}

impl Logs {
    /// Makes a recording begin with these logs, and then stores the logs that the recording ends with.
    fn continue_in(&mut self, recording: &mut Recording) {
        for entry in &mut recording.entries {
            let known = self.commands.entry((entry.term, entry.index)).or_default();
            if known.is_empty() {
                known.clone_from(&entry.command);
            }
            entry.command.clone_from(known);
        }
        for (node, Node { name, .. }) in recording.nodes.iter().enumerate() {
            if let Some(known) = self.ends.get(name) {
                recording.entries.retain(|entry| entry.node != node || entry.at > 0);
                recording.entries.splice(0..0, known.iter().map(|entry| Entry { at: 0, node, ..entry.clone() }));
            }
            let mut log: Vec<Entry> = Vec::new();
            for entry in recording.entries.iter().filter(|entry| entry.node == node) {
                log.retain(|earlier| earlier.index < entry.index);
                log.push(entry.clone());
            }
            let last = recording.progress.iter().rfind(|position| position.node == node);
            log.retain(|entry| last.is_some_and(|position| entry.index <= position.last));
            self.ends.insert(name.clone(), log.split_off(log.len().saturating_sub(OLD_ENTRIES)));
        }
    }
}

/// Combines the recordings of all nodes between two moments. Also returns their snapshots.
pub(super) fn recorded(
    runner: &mut LessonRunner,
    start: Duration,
    end: Duration,
) -> anyhow::Result<(Recording, Vec<SnapshotMark>)> {
    if let Some(left) = end.checked_sub(runner.cluster.now()) {
        runner.pass(left)?;
    }
    let mut buffers = Vec::new();
    for index in runner.members_since(start) {
        let commands = commands(runner, index)?;
        let now = runner.cluster.now();
        let host = runner.cluster.host(index);
        buffers.push(NodeBuffer {
            id: host.id,
            node: Node { name: host.name.clone(), zone: host.zone.clone() },
            recorded: Some(host.recorder.last(now.saturating_sub(start))),
            offset: ClockOffset::default(),
            commands,
        });
    }
    let mut recording = Recording {
        election_timeout: timing::ELECTION_TIMEOUT.released_millis() * 1000,
        ..merge(&buffers, micros(start), micros(end))
    };
    runner.faults.add_to(&mut recording, start, &runner.cluster);
    runner.timers.add_to(&mut recording, start);
    let snapshots = runner.disks.correct(&mut recording, start);
    runner.logs.continue_in(&mut recording);
    Ok((recording, snapshots))
}

/// Lets the replay begin at this time. Earlier messages are kept only if they may still arrive or have an effect.
pub(super) fn show_from(recording: &mut Recording, from: u64) {
    // A replay narrates only what comes after its start.
    recording.complete_from.fill(Some(from.saturating_sub(1)));
    let recent = from.saturating_sub(recording.election_timeout);
    recording.rpcs.retain(|rpc| rpc.sent >= recent || rpc.kind.contains("vote") || rpc.kind.contains("append"));
}

/// The last entries in the log of a node; none while it is down.
fn commands(runner: &mut LessonRunner, index: HostIndex) -> anyhow::Result<Vec<EntryCommand>> {
    let Some(group) = runner.cluster.group(index) else {
        return Ok(Vec::new());
    };
    let entries = wait_for(runner, async move { group.last_entries(MAX_RECENT_ENTRIES).await })?;
    // Without a rule of Raft, a node can end at any time.
    Ok(entries.iter().flatten().map(EntryCommand::from).collect())
}

/// Polls a future of a node from outside of its host.
pub(super) fn wait_for<T>(runner: &mut LessonRunner, future: impl Future<Output = T>) -> anyhow::Result<T> {
    let mut future = pin!(future);
    loop {
        let mut waiting = Waiting::from_waker(Waker::noop());
        if let Poll::Ready(output) = future.as_mut().poll(&mut waiting) {
            return Ok(output);
        }
        runner.pass(Duration::from_millis(1))?;
    }
}

/// Fails if the nodes have recorded anything other than what the simulator has seen, or in another order.
pub(super) fn compare(recording: &Recording, seen: &mut Seen) -> anyhow::Result<()> {
    for node in 0..recording.nodes.len() {
        compare_roles(recording, seen, node)?;
        compare_logs(recording, seen, node)?;
    }
    if recording.nodes.len() == 1 {
        return Ok(());
    }
    compare_messages(&recording.rpcs, &seen.take_rpcs())
}

/// The simulator samples the roles each millisecond. It misses none, because an election needs answers.
fn compare_roles(recording: &Recording, seen: &Seen, node: usize) -> anyhow::Result<()> {
    let of_node = |roles: &[RoleChange]| {
        // Before the first election, there is nothing to compare.
        let roles = roles.iter().filter(|change| change.node == node && change.term > 0);
        let mut roles: Vec<_> = roles.map(|change| (change.role, change.term)).collect();
        roles.dedup();
        roles
    };
    let recorded = of_node(&recording.roles);
    let mut seen = of_node(&seen.roles);
    // A node that was removed cannot record its own end.
    if seen.last().map(|(role, _)| role) != recorded.last().map(|(role, _)| role) {
        seen.pop_if(|(role, _)| *role == Role::Down);
    }
    ensure!(
        seen.ends_with(&recorded),
        "n{} has recorded the roles {recorded:?}, and the simulator has seen {seen:?}",
        node + 1
    );
    Ok(())
}

fn compare_logs(recording: &Recording, seen: &Seen, node: usize) -> anyhow::Result<()> {
    let last = |positions: &[Progress]| {
        let last = positions.iter().rfind(|position| position.node == node);
        last.map(|position| (position.last, position.committed, position.applied))
    };
    let recorded = last(&recording.progress);
    let seen = last(&seen.progress);
    ensure!(
        recorded == seen,
        "the log of n{} ends with the positions {recorded:?} in its recording, and with {seen:?} for the simulator",
        node + 1
    );
    Ok(())
}

fn compare_messages(recorded: &[Rpc], traced: &[Rpc]) -> anyhow::Result<()> {
    let (Some(first), Some(last)) = (recorded.first(), recorded.last()) else {
        bail!("no message between nodes was recorded");
    };
    // Messages at the edges may have been recorded in part.
    let compared_range = first.sent + EDGE_MICROS..last.sent.saturating_sub(EDGE_MICROS);
    let ordered = |rpcs: &[Rpc]| {
        let rpcs = rpcs.iter().filter(|rpc| compared_range.contains(&rpc.sent));
        // The simulator's trace has a message's description, but not its structured fields.
        let in_words = |rpc: &Rpc| Rpc { says: None, answers: None, ..rpc.clone() };
        let mut rpcs: Vec<Rpc> = rpcs.map(in_words).collect();
        // At the same moment, any order is right.
        rpcs.sort_by_key(|rpc| (rpc.sent, rpc.from, rpc.to, rpc.kind.clone()));
        rpcs
    };
    let recorded = ordered(recorded);
    let traced = ordered(traced);
    let differs = recorded.iter().zip(&traced).find(|(one, other)| one != other);
    ensure!(
        differs.is_none() && recorded.len() == traced.len(),
        "the nodes have recorded {} messages, and the simulator has traced {}; the first difference: {differs:?}",
        recorded.len(),
        traced.len()
    );
    Ok(())
}
