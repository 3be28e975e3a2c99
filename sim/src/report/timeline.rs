//! Collects the data of a finished run for its report.

use zonemq_history::event::EventKind;
use zonemq_recording::micros;
use zonemq_report::{Fault, PlantedBug, Timeline};
use zonemq_scenario::{ClientAddress, Scenario};
use zonemq_workload::{calls, expectations};

use crate::case::Case;
use crate::report::observer::Seen;
use crate::run::finished::Finished;

/// Maximum number of items, because more make the page slow.
const MAX_CALLS: usize = 30_000;
const MAX_PROGRESS: usize = 60_000;

/// Creates all data of the page.
pub(crate) fn timeline(case: &Case, scenario: &Scenario, finished: &Finished, mut seen: Seen) -> Timeline {
    let mut left_out = Vec::new();
    let mut calls = calls(&finished.events, &finished.client_zones);
    let origin = micros(finished.origin);
    let mut rpcs = seen.take_rpcs();
    let mut group_leaders = seen.group_leaders.into_changes();
    rpcs.retain(|rpc| rpc.sent >= origin);
    let times = seen
        .roles
        .iter_mut()
        .map(|it| &mut it.at)
        .chain(seen.progress.iter_mut().map(|it| &mut it.at))
        .chain(seen.logs.iter_mut().map(|it| &mut it.at))
        .chain(group_leaders.iter_mut().map(|it| &mut it.at))
        .chain(rpcs.iter_mut().flat_map(|it| it.received.iter_mut().chain([&mut it.sent])));
    for time in times {
        *time = time.saturating_sub(origin);
    }
    let measurements = finished.measurements(&seen.roles);
    limit(&mut calls, MAX_CALLS, "calls of clients", &mut left_out);
    limit(&mut seen.progress, MAX_PROGRESS, "positions of logs", &mut left_out);
    let healed = finished.events.iter().find_map(|event| match event.kind {
        EventKind::Healed => Some(event.at),
        _ => None,
    });
    let teaches = if case.calls.is_some() {
        format!("A run of {}, shrunk to the faults and requests that it needs to fail.", case.scenario)
    } else {
        scenario.teaches.trim().to_owned()
    };
    let mut timeline = Timeline {
        command: None,
        scenario: case.scenario.clone(),
        teaches,
        question: scenario.question.clone(),
        settings: None,
        planted_bug: case
            .bug()
            .ok()
            .flatten()
            .map(|bug| PlantedBug { name: bug.as_str().to_owned(), explanation: bug.explanation().trim().to_owned() }),
        conditions: finished.conditions.clone(),
        seed: Some(case.seed),
        replay: Some(case.command_line("replay")),
        verdict: finished.verdict.clone(),
        summary: finished.summary.clone(),
        end: micros(finished.simulated),
        healed,
        nodes: finished.nodes.clone(),
        roles: seen.roles,
        group_leaders,
        warnings: finished.warnings.clone(),
        faults: all_faults(finished),
        progress: seen.progress,
        rpcs,
        calls,
        expectations: expectations(scenario, &measurements),
        measurements,
        logs: seen.logs,
        coverage: finished.coverage.clone().into_iter().collect(),
        left_out,
    };
    if scenario.workload.address != ClientAddress::Regional {
        timeline.warn_of_zones_without_senders();
    }
    timeline.limit_rpcs();
    timeline
}

/// The faults of the plan and the surprises, ordered by their start.
fn all_faults(finished: &Finished) -> Vec<Fault> {
    let surprises =
        finished.surprises.iter().map(|it| Fault { to: it.to.min(micros(finished.simulated)), ..it.clone() });
    let mut all: Vec<Fault> = finished.faults.iter().cloned().chain(surprises).collect();
    all.sort_by_key(|it| it.from);
    all
}

fn limit<T>(items: &mut Vec<T>, max_items: usize, what: &str, left_out: &mut Vec<String>) {
    if items.len() > max_items {
        left_out.push(format!("{} {what}, the last ones", items.len() - max_items));
        items.truncate(max_items);
    }
}
