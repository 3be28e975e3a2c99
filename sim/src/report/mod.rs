//! Prints the results of a run.

pub(crate) mod observer;
pub(crate) mod progress_line;
pub(crate) mod timeline;
pub(crate) mod trace;

use std::path::Path;
use std::time::Duration;

use anyhow::Context;
use zonemq_history::event::Event;
use zonemq_report::{Expectation, Timeline, Verdict};

use crate::args::RunArgs;
use crate::case::Case;
use crate::run::finished::Finished;

/// Maximum number of violations in the output.
const SHOWN: usize = 10;
/// The exit code if the simulator failed.
pub(crate) const HARNESS_FAILED: u8 = 3;

/// Writes the report for the browser.
pub(crate) fn write_page(path: &Path, timeline: &Timeline) -> anyhow::Result<()> {
    let page = zonemq_report::render(timeline);
    std::fs::write(path, page).with_context(|| format!("{} cannot be written", path.display()))
}

/// Writes a history as a file for the judge.
pub(crate) fn write_history(path: &Path, events: &[Event]) -> anyhow::Result<()> {
    std::fs::write(path, zonemq_history::write(events)?)
        .with_context(|| format!("{} cannot be written", path.display()))
}

/// Prints the faults, the figures and the warnings, as `zonemq run` does for real processes.
pub(crate) fn print_summary(args: &RunArgs, timeline: &Timeline) {
    if let Some(bug) = &timeline.planted_bug {
        println!("The bug {} is planted. {}", bug.name, bug.explanation);
    }
    for condition in &timeline.conditions {
        println!("{condition}");
    }
    // With `--verbose`, `print` lists the faults among all other events.
    for fault in timeline.faults.iter().filter(|_| !args.verbose) {
        let at = Duration::from_micros(fault.from).as_secs_f64();
        println!("{at:>7.2} s  {}", fault.words);
    }
    println!("{}", timeline.lines().join("\n"));
    if !args.verbose && !timeline.summary.is_empty() {
        println!("{}", timeline.summary);
    }
}

pub(crate) fn print(args: &RunArgs, case: &Case, finished: &Finished, expectations: &[Expectation]) {
    if args.verbose {
        for happened in &finished.happened {
            println!("{:>9.3} s  {}", happened.at.as_secs_f64(), happened.what);
        }
        for (what, count) in &finished.coverage {
            println!("{count:>12}  {what}");
        }
        println!("{}", finished.summary);
        let simulated = finished.simulated.as_secs_f64();
        let wall = finished.wall.as_secs_f64();
        println!("{simulated:.1} simulated seconds in {wall:.2} s: {:.0} times as fast", simulated / wall);
    }
    for line in &finished.features {
        println!("{line}");
    }
    let title = case.title();
    match &finished.verdict {
        Verdict::Pass | Verdict::NotJudged => println!("pass: {title}"),
        Verdict::Unknown { reason, .. } => {
            println!("unknown: {title}: {reason}");
        }
        Verdict::Violation { violations } => {
            println!("violation: {title}");
            for violation in violations.iter().take(SHOWN) {
                println!("  {}: {}", violation.promise, violation.story);
            }
            if violations.len() > SHOWN {
                println!("  and {} more", violations.len() - SHOWN);
            }
        }
    }
    for expectation in expectations {
        println!("{}", expectation.line());
    }
    if finished.verdict != Verdict::Pass || expectations.iter().any(|it| !it.met) {
        println!("replay: {}", case.command_line("replay"));
    }
    if matches!(finished.verdict, Verdict::Violation { .. }) && case.calls.is_none() {
        println!("shrink: {}", case.command_line("shrink"));
    }
}
