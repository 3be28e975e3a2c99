//! The figures, the expectations and the report of a command under a scenario.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Context;
use zonemq_recording::micros;
use zonemq_report::application::CommandRun;
use zonemq_report::{Expectation, Part, Rpc, Timeline, Verdict};
use zonemq_workload::expectations;

use super::experiment::{Experiment, Outputs};
use super::summary::Summary;
use super::traffic::{MAX_MEASURED, Requests};
use crate::failure::Failure;
use crate::files::report_file;
use crate::lab::run::fault_driver::ExecutedStep;
use crate::lab::run::observer::Observations;
use crate::lab::run::report::{self, FinishedRun};
use crate::lab::run::results;
use crate::lab::run::test_cluster::TestCluster;
use crate::terminal::output::print_line;

/// What a run under a scenario has shown.
pub(in crate::with) struct Findings {
    /// The summary of its faults and requests.
    pub(super) lines: Vec<String>,
    /// `None` unless the run was measured.
    pub(super) timeline: Option<Timeline>,
    pub(super) faults: Vec<ExecutedStep>,
}

/// Measures all requests of a command that took this long.
pub(super) fn timeline(
    experiment: &Experiment,
    test_cluster: &TestCluster,
    summary: &Summary<'_>,
    mut requests: Requests,
    (took, seen, rpcs): (Duration, Observations, anyhow::Result<Vec<Rpc>>),
) -> Timeline {
    let faults = summary.faults;
    let scenario = summary.faults.scenario;
    let mut calls = std::mem::take(&mut requests.calls);
    calls.sort_by_key(|it| it.from);
    let ended = FinishedRun {
        verdict: summary.why_untested().map_or(Verdict::NotJudged, Verdict::untested),
        summary: String::new(),
        lost: None,
        calls,
        healed: Some(micros(took.min(scenario.run.seconds))),
        measured: Duration::MAX,
        seen,
        rpcs,
        took,
    };
    let title = format!("Your command under {}", experiment.name);
    let mut timeline = report::timeline(title, scenario, test_cluster, ended, &faults.executed);
    let times = [1_000 * scenario.workload.deadline_millis, micros(took)];
    let figures = &mut timeline.measurements;
    let unknown = requests.measure(figures, times, summary.leftovers.as_deref().ok());
    timeline.expectations = expectations(scenario, figures);
    timeline.warnings.extend(faults.hits.warnings());
    let names = timeline.measurements.queue_names();
    let expected = scenario.expect.keys().filter_map(|key| Part::split(key).0);
    let absent: BTreeSet<&str> = expected.map(|Part(_, name)| name).filter(|it| !names.contains(it)).collect();
    let absent = absent.into_iter().map(|name| {
        format!("[expect] names {}, but only these queues have figures: {}", name.escape_debug(), names.join(", "))
    });
    timeline.warnings.extend(absent);
    if requests.is_incomplete {
        timeline
            .warnings
            .push(format!("only the first {MAX_MEASURED} requests were measured, so no expectation is met"));
        let unmeasured = |it: &Expectation| Expectation::unmeasured(&it.figure, it.min, it.max);
        timeline.expectations = timeline.expectations.iter().map(unmeasured).collect();
    } else if !unknown.is_empty() {
        timeline.warnings.push(format!(
            "the backlog of {} is unknown, because the command's requests do not account for the messages there",
            unknown.join(", ")
        ));
    }
    timeline
}

/// Prints the results, and writes their files. Returns the exit code for a command that has succeeded.
pub(in crate::with) fn publish(
    experiment: &Experiment,
    findings: Findings,
    command: CommandRun,
) -> Result<u8, Failure> {
    print_line!("\n{}\n\n{}", command.lines().join("\n"), findings.lines.join("\n"));
    let Some(timeline) = findings.timeline else {
        return Ok(0);
    };
    let timeline = &Timeline { command: Some(command), ..timeline };
    let Outputs { report, json } = &experiment.outputs;
    print_line!("\n{}", timeline.lines().join("\n"));
    for expectation in &timeline.expectations {
        print_line!("{}", expectation.line());
    }
    if let Some(path) = report {
        report_file::write(path, &zonemq_report::render(timeline))?;
        print_line!("{} shows it in a browser.", path.display());
    }
    if let Some(path) = json {
        let run = (&*experiment.name, experiment.seed, report.as_deref());
        let json = results::json(run, timeline, &findings.faults).context("the results cannot be written as JSON")?;
        report_file::write(path, &(json + "\n"))?;
    }
    if timeline.expectations.is_empty() {
        return Ok(0);
    }
    if let Verdict::Unknown { reason, .. } = &timeline.verdict {
        print_line!("unknown: {reason}, so the expectations prove nothing");
    }
    Ok(timeline.exit_code())
}
