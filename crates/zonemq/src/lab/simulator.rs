//! Starts the simulator, which is a separate program: only its nodes can have injected bugs.

use std::env;
use std::io::{self, IsTerminal};
use std::path::PathBuf;
use std::process::{ExitCode, Output, Stdio};

use anyhow::{Context, anyhow};
use tokio::process::Command;
use zonemq_report::EXPECTATION_MISSED;

use crate::failure::Failure;
use crate::terminal::output::print_error;

const PROGRAM: &str = "zonemq-sim";
/// The simulator's build profile, which is also the name of its target folder.
const PROFILE: &str = "simulator";
const CANNOT_RUN: &str = "the simulator cannot be run";
/// The simulator's exit code for an option that it does not know, and also for an unknown verdict.
const USAGE: i32 = 2;
/// Exit code if nothing was judged, as in `zonemq check`.
pub(crate) const NO_VERDICT: u8 = 3;

/// A subcommand of the simulator. Its process is killed when nobody waits for it any more.
pub(super) fn command(subcommand: &str) -> Result<Command, Failure> {
    let program = find().ok_or_else(|| {
        Failure::Usage(format!(
            "the simulator {PROGRAM} is neither in the folder of zonemq nor in PATH: install the package {PROGRAM}, \
             which runs on Linux, or run `cargo install --locked --profile {PROFILE} --path sim` in a clone of the \
             repository"
        ))
    })?;
    let mut command = Command::new(program);
    command.arg(subcommand).stdin(Stdio::null()).kill_on_drop(true);
    Ok(command)
}

/// Runs the simulator with the output of this program, and returns its exit code.
pub(super) async fn forward(mut command: Command) -> Result<ExitCode, Failure> {
    let code = command.status().await.context(CANNOT_RUN)?.code();
    if code.is_none_or(|code| code >= USAGE && code != i32::from(EXPECTATION_MISSED))
        && let Some(cause) = other_version().await
    {
        print_error!("{cause}");
    }
    Ok(code.and_then(|code| u8::try_from(code).ok()).unwrap_or(NO_VERDICT).into())
}

/// Runs the simulator, and returns what it printed. Fails if it has no verdict.
pub(super) async fn capture(command: Command) -> Result<String, Failure> {
    capture_with(command, Stdio::piped()).await
}

/// Like [`capture`], but a terminal shows the progress of the simulator, and its errors.
pub(super) async fn capture_with_progress(command: Command) -> Result<String, Failure> {
    if io::stderr().is_terminal() { capture_with(command, Stdio::inherit()).await } else { capture(command).await }
}

async fn capture_with(mut command: Command, errors: Stdio) -> Result<String, Failure> {
    let child = command.stdout(Stdio::piped()).stderr(errors).spawn();
    let child = child.context(CANNOT_RUN)?;
    let Output { status, stdout, stderr } = child.wait_with_output().await.context(CANNOT_RUN)?;
    let has_verdict = match status.code() {
        Some(USAGE) => !stdout.is_empty(),
        code => code.is_some_and(|it| it < USAGE || it == i32::from(EXPECTATION_MISSED)),
    };
    if !has_verdict {
        let failure = match String::from_utf8_lossy(&stderr).trim() {
            "" => anyhow!("{PROGRAM} failed ({status})"),
            // The simulator has said what is wrong with its input, or that it has failed itself.
            reason if status.code() == Some(NO_VERDICT.into()) => anyhow!("{reason}"),
            reason => anyhow!("{PROGRAM} failed ({status}): {reason}"),
        };
        return Err(with_cause(failure.into()).await);
    }
    Ok(String::from_utf8_lossy(&stdout).into_owned())
}

/// If the simulator has a different version than zonemq, adds that to the failure as its likely cause.
pub(super) async fn with_cause(failure: Failure) -> Failure {
    match other_version().await {
        Some(cause) => anyhow!("{cause}. {failure}").into(),
        None => failure,
    }
}

async fn other_version() -> Option<String> {
    let printed = command("--version").ok()?.output().await.ok()?.stdout;
    let printed = String::from_utf8_lossy(&printed);
    let own_version = env!("CARGO_PKG_VERSION");
    let version = printed.split_whitespace().nth(1).unwrap_or("unknown");
    let program = find().filter(|_| version != own_version)?;
    Some(format!(
        "the likely cause is that the simulator {} has version {version}, and zonemq {own_version}: install the \
         same version of both",
        program.display()
    ))
}

/// Finds the simulator: next to this program, in its target folder, or in PATH.
fn find() -> Option<PathBuf> {
    let this_program = env::current_exe().unwrap_or_default();
    let mut parent_folders = this_program.ancestors().skip(1);
    let beside = parent_folders.next().map(|folder| folder.join(PROGRAM));
    let in_profile_folder = parent_folders.next().map(|target| target.join(PROFILE).join(PROGRAM));
    let path = env::var_os("PATH").unwrap_or_default();
    let in_path = env::split_paths(&path).map(|folder| folder.join(PROGRAM));
    beside.into_iter().chain(in_profile_folder).chain(in_path).find(|file| file.is_file())
}
