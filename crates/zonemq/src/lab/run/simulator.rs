//! `zonemq run --engine sim`: starts the simulator, which is a separate program.

use std::env;
use std::path::{Path, PathBuf};
use std::process::{ExitCode, Stdio};

use anyhow::{Context, anyhow};
use serde_json::json;
use tokio::process::Command;
use zonemq_report::Timeline;

use super::args::RunArgs;
use super::results::{NO_VERDICT, exit_code};
use crate::failure::Failure;
use crate::files::report_file;
use crate::terminal::output::print_line;

const PROGRAM: &str = "zonemq-sim";
/// Its build profile, which is also the name of its target folder.
const PROFILE: &str = "simulator";
const CANNOT_RUN: &str = "the simulator cannot be run";

/// Runs the simulator, and forwards its output.
pub(super) async fn run_and_print(args: &RunArgs) -> Result<ExitCode, Failure> {
    if !args.json {
        let status = command(args, args.report.as_deref())?.status().await;
        let code = status.context(CANNOT_RUN)?.code();
        let code = code.and_then(|code| u8::try_from(code).ok());
        return Ok(code.unwrap_or(NO_VERDICT).into());
    }
    let (timeline, printed) = run_captured(args).await?;
    let output = json!({
        "scenario": args.name(),
        "engine": "sim",
        "seed": timeline.seed,
        "verdict": timeline.verdict.name(),
        "figures": timeline.measurements.figures(),
        "says": printed.lines().collect::<Vec<_>>(),
        "report": args.report,
    });
    print_line!("{output:#}");
    Ok(exit_code(&timeline.verdict))
}

/// Runs the simulator. Returns the run, which is read from its report, and what the simulator printed.
pub(super) async fn run_captured(args: &RunArgs) -> Result<(Timeline, String), Failure> {
    let temporary = tempfile::NamedTempFile::new().context("cannot create a temporary file")?;
    let report = args.report.as_deref().unwrap_or(temporary.path());
    let output = command(args, Some(report))?
        .output()
        .await
        .context(CANNOT_RUN)?;
    if output
        .status
        .code()
        .is_none_or(|code| code >= NO_VERDICT.into())
    {
        let reason = String::from_utf8_lossy(&output.stderr);
        return Err(anyhow!("{PROGRAM} failed ({}): {}", output.status, reason.trim()).into());
    }
    let printed = String::from_utf8_lossy(&output.stdout).into_owned();
    Ok((report_file::read(report)?, printed))
}

fn command(args: &RunArgs, report: Option<&Path>) -> Result<Command, Failure> {
    if args.data.is_some() {
        return Err(Failure::Usage(
            "the simulator cannot use the cluster of --data: omit one of the two options"
                .to_owned(),
        ));
    }
    let program = find().ok_or_else(|| {
        Failure::Usage(format!(
            "the simulator {PROGRAM} is neither in the folder of zonemq nor in PATH: in a clone of the \
             repository, build it into target/{PROFILE} with `cargo build --profile {PROFILE} -p {PROGRAM}`"
        ))
    })?;
    let mut command = Command::new(&program);
    command.arg("run").arg(args.name());
    if let Some(seed) = args.seed {
        command.args(["--seed", &seed.to_string()]);
    }
    if let Some(seconds) = args.seconds {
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
    command.stdin(Stdio::null()).kill_on_drop(true);
    Ok(command)
}

/// Finds the simulator: next to this program, in its target folder, or in PATH.
fn find() -> Option<PathBuf> {
    let me = env::current_exe().unwrap_or_default();
    let mut built_into = me.ancestors().skip(1);
    let beside = built_into.next().map(|folder| folder.join(PROGRAM));
    let in_its_profile = built_into
        .next()
        .map(|target| target.join(PROFILE).join(PROGRAM));
    let path = env::var_os("PATH").unwrap_or_default();
    let in_path = env::split_paths(&path).map(|folder| folder.join(PROGRAM));
    beside
        .into_iter()
        .chain(in_its_profile)
        .chain(in_path)
        .find(|file| file.is_file())
}
