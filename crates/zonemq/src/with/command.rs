//! Starts the user's command, passes signals on to it, and waits for its end.

use std::fs::File;
use std::io::{ErrorKind, Write};
use std::path::PathBuf;
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow};
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::process::{Child, Command};
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::failure::Failure;
use crate::files::text_file::{self, TAIL_BYTES};
use crate::local::launch;
use crate::local::process_group::{Guard, exit_code, pid_of};
use crate::terminal::output::{error_text, print_error};
use crate::terminal::stop_signal::{Stop, StopSignal};
use crate::terminal::style::escaped;

/// Exit codes of shells if a command does not exist or cannot be run.
const NOT_FOUND: u8 = 127;
const NOT_EXECUTABLE: u8 = 126;
/// The time in which a command can clean up before it is killed.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the rest of a recorded output is awaited. A daemon that the command has started keeps the pipes open.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(2);
/// The end of a failing output, where test runners list what has failed.
const TAIL_LINES: usize = 30;

/// Where the output of a run goes.
#[derive(Clone, Debug)]
pub(super) enum Output {
    /// The command shares the terminal.
    Terminal,
    /// The output passes through this process, which keeps its end for a report.
    Recorded,
    /// Nobody attends the run: it gets no input, and is killed with its children after this time.
    File { path: PathBuf, limit: Duration },
}

impl Output {
    pub(super) fn is_unattended(&self) -> bool {
        matches!(self, Output::File { .. })
    }

    /// Adds zonemq's own text to the output of the run.
    pub(super) fn add(&self, text: &str) {
        let Output::File { path, .. } = self else {
            return error_text(text);
        };
        // A failed write is ignored, because the exit code tells the result anyway.
        let _ = File::options().append(true).open(path).and_then(|mut it| it.write_all(escaped(text).as_bytes()));
    }
}

/// One run of the command.
pub(super) struct Invocation {
    pub(super) output: Output,
    /// The process group of an unattended command.
    pub(super) group: Option<Pid>,
    pub(super) was_interrupted: bool,
    guard: Option<Guard>,
    tail: Arc<Mutex<Vec<u8>>>,
}

impl Invocation {
    pub(super) fn new(output: Output) -> Invocation {
        Invocation { output, group: None, was_interrupted: false, guard: None, tail: Arc::default() }
    }

    /// Runs the command, and returns its exit code; `None` if it was killed after its time limit. If `is_guarded`, an attended
    /// command is stopped when this process is killed. If `broken` resolves first, the command is stopped for that reason.
    pub(super) async fn run(
        &mut self,
        mut command: Command,
        is_guarded: bool,
        stop: &mut StopSignal,
        broken: impl Future<Output = &'static str>,
    ) -> Result<Option<u8>, Failure> {
        self.connect(&mut command)?;
        let mut child = match command.spawn() {
            Ok(child) => child,
            Err(error) => {
                print_error!("{} cannot be started: {error}", command.as_std().get_program().display());
                return Ok(Some(if error.kind() == ErrorKind::NotFound { NOT_FOUND } else { NOT_EXECUTABLE }));
            }
        };
        let pid = pid_of(&child).context("the command has no process")?;
        let mut copying = JoinSet::new();
        if let Some((stdout, stderr)) = child.stdout.take().zip(child.stderr.take()) {
            copying.spawn(copy(stdout, tokio::io::stdout(), self.tail.clone()));
            copying.spawn(copy(stderr, tokio::io::stderr(), self.tail.clone()));
        }
        let waiting = async {
            if let Output::File { limit, .. } = self.output {
                self.group = Some(pid);
                self.guard = Some(Guard::of_group(pid).context("the command cannot be guarded")?);
                return wait_at_most(&mut child, pid, limit, stop).await;
            }
            let _guard =
                is_guarded.then(|| Guard::of_process(pid)).transpose().context("the command cannot be guarded")?;
            self.wait(&mut child, pid, stop).await.map(Some)
        };
        let why = tokio::select! {
            code = waiting => {
                let _ = timeout(DRAIN_TIMEOUT, copying.join_all()).await;
                return code;
            }
            why = broken => why,
        };
        launch::signal(pid, Signal::SIGTERM)?;
        if timeout(STOP_TIMEOUT, child.wait()).await.is_err() {
            child.kill().await.context("the command cannot be stopped")?;
        }
        Err(anyhow!("the command was stopped, because {why}").into())
    }

    fn connect(&self, command: &mut Command) -> anyhow::Result<()> {
        match &self.output {
            Output::Terminal => {}
            Output::Recorded => drop(command.stdout(Stdio::piped()).stderr(Stdio::piped())),
            Output::File { path, .. } => {
                let opened = File::options().create(true).append(true).open(path);
                let file = opened.with_context(|| format!("{} cannot be written", path.display()))?;
                let shared = file.try_clone().context("the output file cannot be shared")?;
                command.stdin(Stdio::null()).stdout(shared).stderr(file).process_group(0);
            }
        }
        Ok(())
    }

    async fn wait(&mut self, child: &mut Child, pid: Pid, stop: &mut StopSignal) -> Result<u8, Failure> {
        loop {
            tokio::select! {
                // A signal comes first, because Ctrl-C also ends the command.
                biased;
                stop = stop.next() => {
                    // The command also receives Ctrl-C, and can end in its own way. Only the second one is forwarded
                    // as SIGTERM.
                    if std::mem::replace(&mut self.was_interrupted, true) || stop == Stop::Terminated {
                        launch::signal(pid, Signal::SIGTERM)?;
                    }
                }
                ended = child.wait() => return Ok(exit_code(ended.context("cannot wait for the command")?)),
            }
        }
    }

    /// The last lines of the output, unless it has gone straight to the terminal.
    pub(super) fn last_output(&self) -> Vec<String> {
        match &self.output {
            Output::File { path, .. } => text_file::tail(path, TAIL_LINES).unwrap_or_default(),
            Output::Terminal | Output::Recorded => text_file::last_lines(&self.tail.lock(), TAIL_LINES),
        }
    }
}

/// Waits for a command that has its own process group, which Ctrl-C does not reach.
async fn wait_at_most(
    child: &mut Child,
    group: Pid,
    limit: Duration,
    stop: &mut StopSignal,
) -> Result<Option<u8>, Failure> {
    let is_interrupted = tokio::select! {
        ended = child.wait() => return Ok(Some(exit_code(ended.context("cannot wait for the command")?))),
        () = tokio::time::sleep(limit) => false,
        () = stop.received() => true,
    };
    // An error means that all of its processes have ended.
    let _ = killpg(group, Signal::SIGTERM);
    let _ = timeout(STOP_TIMEOUT, child.wait()).await;
    let _ = killpg(group, Signal::SIGKILL);
    if is_interrupted {
        return Err(anyhow!("the command was interrupted").into());
    }
    Ok(None)
}

/// Passes one output of the command on, and keeps its end.
async fn copy(mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin, tail: Arc<Mutex<Vec<u8>>>) {
    let kept = usize::try_from(TAIL_BYTES).unwrap_or(usize::MAX);
    let mut part = vec![0; kept];
    while let Ok(length @ 1..) = from.read(&mut part).await {
        {
            let mut tail = tail.lock();
            tail.extend(&part[..length]);
            let surplus = tail.len().saturating_sub(kept);
            tail.drain(..surplus);
        }
        // If this output is closed, the run still gets its verdict.
        let _ = to.write_all(&part[..length]).await;
        let _ = to.flush().await;
    }
}
