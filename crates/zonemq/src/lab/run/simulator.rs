//! `zonemq run --engine sim`: passes the scenario to the simulator.

use std::path::Path;
use std::process::ExitCode;

use anyhow::Context;
use serde_json::json;
use tokio::process::Command;
use zonemq_report::Timeline;

use super::args::RunArgs;
use crate::failure::Failure;
use crate::files::report_file;
use crate::lab::simulator;
use crate::terminal::output::print_line;

/// Runs the simulator, and forwards its output.
pub(super) async fn run_and_print(args: &RunArgs) -> Result<ExitCode, Failure> {
    if !args.json {
        return simulator::forward(command(args, args.report.as_deref())?).await;
    }
    let (timeline, printed) = run_captured(args).await?;
    let output = json!({
        "scenario": args.name(),
        "engine": "sim",
        "seed": timeline.seed,
        "verdict": timeline.verdict.name(),
        "expectations": timeline.expectations,
        "warnings": timeline.warnings,
        "figures": timeline.measurements.figures(),
        "says": printed.lines().collect::<Vec<_>>(),
        "report": args.report,
    });
    print_line!("{output:#}");
    Ok(timeline.exit_code().into())
}

/// Runs the simulator. Returns the run, which is read from its report, and what the simulator printed.
pub(super) async fn run_captured(args: &RunArgs) -> Result<(Timeline, String), Failure> {
    let temporary = tempfile::NamedTempFile::new().context("cannot create a temporary file")?;
    let report = args.report.as_deref().unwrap_or(temporary.path());
    let mut command = command(args, Some(report))?;
    command.arg("--brief");
    let printed = simulator::capture_with_progress(command).await?;
    match report_file::read(report) {
        Ok(timeline) => Ok((timeline, printed)),
        Err(failure) => Err(simulator::with_cause(failure).await),
    }
}

fn command(args: &RunArgs, report: Option<&Path>) -> Result<Command, Failure> {
    if args.data.is_some() {
        return Err(Failure::usage("the simulator cannot use the cluster of --data: omit one of the two options"));
    }
    let mut command = simulator::command("run")?;
    command.arg(args.name());
    if let Some(bug) = args.bug.plant {
        command.args(["--plant", bug.as_str()]);
    }
    if let Some(seed) = args.seed {
        command.args(["--seed", &seed.to_string()]);
    }
    if let Some(seconds) = args.seconds() {
        command.args(["--seconds", &seconds.to_string()]);
    }
    if let Some(count) = args.queue_groups {
        command.args(["--queue-groups", &count.to_string()]);
    }
    if let Some(report) = report {
        command.arg("--report").arg(report);
    }
    if let Some(history) = &args.history {
        command.arg("--history").arg(history);
    }
    Ok(command)
}
