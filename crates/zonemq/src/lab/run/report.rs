//! Collects the data of a run for its report.

use std::collections::BTreeMap;
use std::time::Duration;

use zonemq_history::event::{Event, EventKind};
use zonemq_report::{Fault, Measurements, Node, Rpc, Timeline, Verdict};
use zonemq_scenario::Scenario;
use zonemq_workload::calls;

use super::fault_driver::ExecutedStep;
use super::observer::Observations;
use super::test_cluster::TestCluster;

/// More requests make the page slow.
const MAX_CALLS: usize = 30_000;

/// The results of a run.
pub(super) struct FinishedRun {
    pub(super) verdict: Verdict,
    pub(super) summary: String,
    /// Requests of clients and their results.
    pub(super) events: Vec<Event>,
    pub(super) seen: Observations,
    /// Messages between nodes, if the nodes could be asked.
    pub(super) rpcs: anyhow::Result<Vec<Rpc>>,
    /// The zone of each client.
    pub(super) zones: BTreeMap<String, String>,
    pub(super) took: Duration,
}

/// The data of the report.
pub(super) fn timeline(
    title: String,
    scenario: &Scenario,
    test_cluster: &TestCluster,
    ended: FinishedRun,
    all: &[ExecutedStep],
) -> Timeline {
    let mut left_out = vec![
        "logs of nodes, and messages that a node had recorded when it was stopped: use the simulator to see them"
            .to_owned(),
    ];
    let rpcs = ended.rpcs.unwrap_or_else(|error| {
        left_out.push(format!("messages between nodes: {error:#}"));
        Vec::new()
    });
    let mut calls = calls(&ended.events, &ended.zones);
    // Senders go on while the faults are undone, which can take seconds and is not part of the experiment.
    let in_time = calls.partition_point(|call| call.from < micros(scenario.run.seconds));
    let measurements = Measurements::of(&calls[..in_time], &ended.seen.roles);
    if calls.len() > MAX_CALLS {
        left_out.push(format!(
            "{} calls of clients, the last ones",
            calls.len() - MAX_CALLS
        ));
        calls.truncate(MAX_CALLS);
    }
    if ended.seen.left_out > 0 {
        left_out.push(format!(
            "{} positions of logs, the last ones",
            ended.seen.left_out
        ));
    }
    let healed = ended.events.iter().find_map(|event| match event.kind {
        EventKind::Healed => Some(event.at),
        _ => None,
    });
    let end = micros(ended.took);
    let nodes = test_cluster.cluster.nodes.iter();
    let ids: Vec<u64> = nodes.clone().map(|node| node.id).collect();
    let mut timeline = Timeline {
        scenario: title,
        teaches: scenario.teaches.trim().to_owned(),
        verdict: ended.verdict,
        summary: ended.summary,
        end,
        healed,
        nodes: nodes
            .map(|node| Node {
                name: node.name(),
                zone: node.zone.clone(),
            })
            .collect(),
        roles: ended.seen.roles,
        faults: all
            .iter()
            .filter_map(|step| shown(step, &ids, healed.unwrap_or(end)))
            .collect(),
        progress: ended.seen.progress,
        rpcs,
        calls,
        measurements,
        coverage: coverage(all),
        left_out,
        ..Timeline::default()
    };
    timeline.limit_rpcs();
    timeline
}

/// An executed command as a time span in the report.
fn shown(step: &ExecutedStep, ids: &[u64], healed: u64) -> Option<Fault> {
    let set = step.done.as_ref().ok()?;
    let indexes = set.nodes.iter();
    let indexes = indexes.filter_map(|id| ids.iter().position(|known| known == id));
    Some(Fault {
        number: step.number,
        kind: step.kind.to_string(),
        words: format!("{} for {:.2} s", set.words, step.lasts.as_secs_f64()),
        nodes: indexes.collect(),
        from: micros(step.at),
        to: micros(step.at + step.lasts).min(healed),
    })
}

/// Counts how often each kind of fault was injected, and how often that was not possible.
fn coverage(all: &[ExecutedStep]) -> Vec<(String, u64)> {
    let mut counts: BTreeMap<String, u64> = BTreeMap::new();
    for step in all {
        let what = match step.done {
            Ok(_) => format!("fault: {}", step.kind),
            Err(_) => format!("fault that was not possible: {}", step.kind),
        };
        *counts.entry(what).or_default() += 1;
    }
    counts.into_iter().collect()
}

fn micros(at: Duration) -> u64 {
    u64::try_from(at.as_micros()).unwrap_or(u64::MAX)
}
