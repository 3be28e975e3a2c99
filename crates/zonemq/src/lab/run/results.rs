//! Output of a run: progress and verdict, as text or JSON.

use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use serde::Serialize;
use zonemq_report::application::CommandRun;
use zonemq_report::{Expectation, Timeline, Verdict, Violation};

use super::args::RunArgs;
use super::fault_driver::ExecutedStep;
use crate::terminal::output::print_line;

/// The output of `--json`, which is a stable format.
#[derive(Debug, Serialize)]
struct RunOutput<'t> {
    /// The outcome of the user's command, under `zonemq with`.
    #[serde(skip_serializing_if = "Option::is_none")]
    command: Option<&'t CommandRun>,
    scenario: &'t str,
    engine: &'static str,
    seed: u64,
    verdict: &'static str,
    /// Why the verdict is unknown.
    reason: Option<&'t str>,
    violations: &'t [Violation],
    expectations: &'t [Expectation],
    summary: &'t str,
    warnings: &'t [String],
    figures: serde_json::Value,
    faults: Vec<Fault<'t>>,
    report: Option<&'t Path>,
}

#[derive(Debug, Serialize)]
struct Fault<'t> {
    number: usize,
    kind: String,
    planned_at_millis: u64,
    at_millis: u64,
    for_millis: u64,
    /// Description of the injected fault, if there is one.
    words: Option<&'t str>,
    /// Why no fault was injected.
    problem: Option<&'t str>,
}

/// Prints an event with its time.
pub(super) fn print_event(at: Duration, event: &str) {
    print_line!("{:>7.2} s  {event}", at.as_secs_f64());
}

/// Prints the verdict and the figures. Returns the exit code.
pub(super) fn print_results(
    args: &RunArgs,
    timeline: &Timeline,
    executed: &[ExecutedStep],
) -> anyhow::Result<ExitCode> {
    if args.json {
        let run = (args.name(), args.seed(), args.report.as_deref());
        print_line!("{}", json(run, timeline, executed)?);
    } else {
        print_text(args, timeline);
    }
    Ok(timeline.exit_code().into())
}

fn print_text(args: &RunArgs, timeline: &Timeline) {
    print_line!("{}", timeline.lines().join("\n"));
    let summary = &timeline.summary;
    match &timeline.verdict {
        Verdict::Pass | Verdict::NotJudged => print_line!("pass: {summary}"),
        Verdict::Violation { violations } => {
            for Violation { promise, story, .. } in violations {
                print_line!("violation of {promise}: {story}");
            }
            print_line!("{} guarantees broken: {summary}", violations.len());
        }
        Verdict::Unknown { reason, .. } => print_line!("unknown: {reason}"),
    }
    for expectation in &timeline.expectations {
        print_line!("{}", expectation.line());
    }
    if let Some(path) = &args.report {
        print_line!("{} shows it in a browser.", path.display());
    }
}

/// The results of the scenario with this name, seed and report.
pub(crate) fn json(
    (scenario, seed, report): (&str, u64, Option<&Path>),
    timeline: &Timeline,
    executed: &[ExecutedStep],
) -> serde_json::Result<String> {
    let (reason, violations) = match &timeline.verdict {
        Verdict::Pass | Verdict::NotJudged => (None, &[][..]),
        Verdict::Violation { violations } => (None, violations.as_slice()),
        Verdict::Unknown { reason, .. } => (Some(reason.as_str()), &[][..]),
    };
    let faults = executed.iter().map(|step| Fault {
        number: step.number,
        kind: step.kind.to_string(),
        planned_at_millis: millis(step.planned_at),
        at_millis: millis(step.at),
        for_millis: millis(step.lasts),
        words: step.done.as_ref().ok().map(|injected| injected.description.as_str()),
        problem: step.done.as_ref().err().map(String::as_str),
    });
    let output = RunOutput {
        command: timeline.command.as_ref(),
        scenario,
        engine: "real",
        seed,
        verdict: timeline.verdict.name(),
        reason,
        violations,
        expectations: &timeline.expectations,
        summary: &timeline.summary,
        warnings: &timeline.warnings,
        figures: timeline.measurements.figures(),
        faults: faults.collect(),
        report,
    };
    serde_json::to_string_pretty(&output)
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
