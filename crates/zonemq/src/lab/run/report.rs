//! Collects the data of a run for its report.

use std::collections::BTreeMap;
use std::time::Duration;

use zonemq_recording::micros;
use zonemq_report::{Call, Fault, Measurements, Node, Progress, Rpc, Timeline, Verdict};
use zonemq_scenario::{Kind, Scenario};

use super::fault_driver::ExecutedStep;
use super::observer::Observations;
use super::test_cluster::TestCluster;

/// The maximum number of requests in a report. More would make the page slow.
const MAX_CALLS: usize = 30_000;
/// A fault may be this late without a warning, because a process needs some time to start.
const TOLERATED_DELAY_MICROS: u64 = 1_000_000;

/// The results of a run.
pub(crate) struct FinishedRun {
    pub(crate) verdict: Verdict,
    pub(crate) summary: String,
    /// Acknowledged messages that are lost, if the run was judged.
    pub(crate) lost: Option<u64>,
    /// Requests of clients and their results, ordered by their start.
    pub(crate) calls: Vec<Call>,
    /// When all faults were undone.
    pub(crate) healed: Option<u64>,
    /// The requests that begin within this time are measured.
    pub(crate) measured: Duration,
    pub(crate) seen: Observations,
    /// Messages between nodes, if the nodes could be asked.
    pub(crate) rpcs: anyhow::Result<Vec<Rpc>>,
    pub(crate) took: Duration,
}

/// The data of the report.
pub(crate) fn timeline(
    title: String,
    scenario: &Scenario,
    test_cluster: &TestCluster,
    ended: FinishedRun,
    executed: &[ExecutedStep],
) -> Timeline {
    let mut left_out = vec![
        "logs of nodes, and messages that a node had recorded when it was stopped: use the simulator to see them"
            .to_owned(),
    ];
    let rpcs = ended.rpcs.unwrap_or_else(|error| {
        left_out.push(format!("messages between nodes: {error:#}"));
        Vec::new()
    });
    let mut calls = ended.calls;
    let healed = ended.healed;
    let measured_calls = calls.partition_point(|call| call.from < micros(ended.measured));

    if ended.seen.left_out > 0 {
        left_out.push(format!("{} positions of logs, the last ones", ended.seen.left_out));
    }
    let end = micros(ended.took);
    let nodes = test_cluster.cluster.nodes.iter();
    let ids: Vec<u64> = nodes.clone().map(|node| node.id).collect();
    let shown = executed.iter().filter_map(|step| fault_of(step, &ids, &ended.seen.progress, healed.unwrap_or(end)));
    let (faults, delays): (Vec<Fault>, Vec<Delay>) = shown.unzip();
    let mut measurements = Measurements::of(&calls[..measured_calls], &ended.seen.roles, &faults);
    if calls.len() > MAX_CALLS {
        left_out.push(format!("{} calls of clients, the last ones", calls.len() - MAX_CALLS));
        calls.truncate(MAX_CALLS);
    }
    measurements.lost = ended.lost;
    measurements.fault_delay = delays.iter().map(|it| it.start.max(it.end)).max().unwrap_or(0);
    let warnings = faults.iter().zip(delays).filter_map(|(fault, delay)| delay.warning(fault));
    let warnings = warnings.collect();
    let group_leaders = ended.seen.group_leaders.into_changes();
    let mut timeline = Timeline {
        scenario: title,
        question: scenario.question.clone(),
        teaches: scenario.teaches.trim().to_owned(),
        verdict: ended.verdict,
        summary: ended.summary,
        end,
        healed,
        nodes: nodes.map(|node| Node { name: node.name(), zone: node.zone.clone() }).collect(),
        roles: ended.seen.roles,
        group_leaders,
        warnings,
        faults,
        progress: ended.seen.progress,
        rpcs,
        calls,
        measurements,
        coverage: coverage(executed),
        left_out,
        ..Timeline::default()
    };
    timeline.limit_rpcs();
    timeline
}

/// By how much a fault has missed its plan, in microseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Delay {
    start: u64,
    /// How much longer than planned the fault has lasted.
    end: u64,
}

impl Delay {
    fn warning(self, fault: &Fault) -> Option<String> {
        let parts = [(self.start, "began", "late"), (self.end, "lasted", "longer than planned")];
        let parts = parts.iter().filter(|(delay, ..)| *delay > TOLERATED_DELAY_MICROS);
        let parts: Vec<String> = parts
            .map(|(delay, verb, how)| format!("{verb} {:.1} s {how}", Duration::from_micros(*delay).as_secs_f64()))
            .collect();
        let number = fault.number?;
        (!parts.is_empty())
            .then(|| format!("[{number}] {} {}. The charts show the real times.", fault.kind, parts.join(" and ")))
    }
}

/// An executed command as the time span in which it really had an effect.
fn fault_of(step: &ExecutedStep, ids: &[u64], responses: &[Progress], healed: u64) -> Option<(Fault, Delay)> {
    let injected = step.done.as_ref().ok()?;
    let nodes: Vec<usize> = injected.nodes.iter().filter_map(|id| ids.iter().position(|known| known == id)).collect();
    let due = micros(step.at + step.lasts);
    let stops_process = matches!(step.kind, Kind::Kill | Kind::Pause | Kind::RestartStorm | Kind::RollingRestart);
    let stopped = if stops_process { &nodes[..] } else { &[] };
    let to = all_respond_after(due, stopped, responses).min(healed);
    let delay = Delay { start: micros(step.at.saturating_sub(step.planned_at)), end: to.saturating_sub(due) };
    let fault = Fault {
        number: Some(step.number),
        kind: step.kind.to_string(),
        words: format!("{} for {:.2} s", injected.description, step.lasts.as_secs_f64()),
        nodes,
        from: micros(step.at),
        to,
    };
    Some((fault, delay))
}

/// The time, not before `due`, by which all of these nodes are known to have responded again.
fn all_respond_after(due: u64, nodes: &[usize], responses: &[Progress]) -> u64 {
    let later = &responses[responses.partition_point(|it| it.at < due)..];
    let first = nodes.iter().filter_map(|node| later.iter().find(|it| it.node == *node));
    first.map(|it| it.at).max().unwrap_or(due)
}

/// Counts how often each kind of fault was injected, and how often that was not possible.
fn coverage(executed: &[ExecutedStep]) -> Vec<(String, u64)> {
    let mut counts: BTreeMap<String, u64> = BTreeMap::new();
    for step in executed {
        let label = match step.done {
            Ok(_) => format!("fault: {}", step.kind),
            Err(_) => format!("fault that was not possible: {}", step.kind),
        };
        *counts.entry(label).or_default() += 1;
    }
    counts.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fault_lasts_until_its_nodes_respond_again_and_a_missed_plan_is_reported() {
        let responses = [(1, 0), (9, 1), (11, 0), (12, 0)].map(|(seconds, node)| Progress {
            at: seconds * 1_000_000,
            node,
            ..Progress::default()
        });
        assert_eq!(all_respond_after(8_000_000, &[0, 1], &responses), 11_000_000);
        assert_eq!(all_respond_after(8_000_000, &[], &responses), 8_000_000);

        let fault = Fault { number: Some(1), kind: "kill".to_owned(), ..Fault::default() };
        assert_eq!(Delay { start: 40_000, end: 300_000 }.warning(&fault), None);
        assert_eq!(
            Delay { start: 4_180_000, end: 3_000_000 }.warning(&fault).as_deref(),
            Some("[1] kill began 4.2 s late and lasted 3.0 s longer than planned. The charts show the real times.")
        );
    }
}
