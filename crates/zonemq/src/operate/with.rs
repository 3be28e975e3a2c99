//! `zonemq with -- COMMAND`: runs a command, for example a test suite, with a temporary cluster.

use std::ffi::OsString;
use std::io::ErrorKind;
use std::os::unix::process::ExitStatusExt;
use std::process::{ExitCode, ExitStatus};

use anyhow::Context;
use clap::Args;
use nix::sys::signal::Signal;
use nix::unistd::Pid;
use tokio::process::Command;

use crate::failure::Failure;
use crate::local::cluster::{Cluster, DataFolder};
use crate::local::launch;
use crate::local::sdk_environment::SdkEnvironment;
use crate::local::temporary_cluster::TemporaryCluster;
use crate::operate::queue_file::CheckedFile;
use crate::operate::setup::SetupArgs;
use crate::options::{Tls, zone};
use crate::terminal::stop_signal::{Stop, StopSignal};

const ABOUT_THE_COMMAND: &str = "\
The environment variables of the AWS SDKs lead the command to the cluster, which is deleted when the command ends. The
exit code is that of the command.";

#[derive(Args, Debug)]
#[command(after_help = ABOUT_THE_COMMAND)]
pub(crate) struct WithArgs {
    /// Availability zones, with one node in each. A single node is the fastest
    #[arg(long, value_delimiter = ',', value_parser = zone, default_value = "a")]
    pub(crate) zones: Vec<String>,
    #[command(flatten)]
    pub(crate) setup: SetupArgs,
    /// Use TLS, with certificates that the cluster creates
    #[arg(long, value_name = "AUTO", env = "ZONEMQ_TLS")]
    pub(crate) tls: Option<Tls>,
    /// Command with its arguments
    #[arg(last = true, required = true, value_name = "COMMAND")]
    pub(crate) command: Vec<OsString>,
}

/// Exit codes of shells if a command does not exist or cannot be run.
const NOT_FOUND: u8 = 127;
const NOT_EXECUTABLE: u8 = 126;
/// Shells add the number of the signal that ended a command.
const ENDED_BY_SIGNAL: i32 = 128;

/// Runs the command, and returns its exit code.
pub(crate) async fn run(args: WithArgs) -> Result<ExitCode, Failure> {
    let mut stop = StopSignal::catch().context("cannot handle signals")?;
    let mut up: Vec<OsString> = vec!["--zones".into(), args.zones.join(",").into()];
    // Errors in the file should be reported here, not as a failed start of the cluster.
    let queues = args
        .setup
        .queues
        .as_deref()
        .map(CheckedFile::of)
        .transpose()?;
    if let Some(queues) = &queues {
        up.extend(["--queues".into(), queues.path.clone().into()]);
    }
    if let Some(scripts) = &args.setup.init_scripts {
        up.extend(["--init-scripts".into(), scripts.into()]);
    }
    if let Some(Tls::Auto) = args.tls {
        up.extend(["--tls".into(), "auto".into()]);
    }
    let (own, cluster) = TemporaryCluster::start(up, &mut stop).await?;
    let ended = run_with_cluster(&args.command, &own, &cluster, &mut stop).await;
    own.end().await?;
    ended
}

async fn run_with_cluster(
    words: &[OsString],
    own: &TemporaryCluster,
    cluster: &Cluster,
    stop: &mut StopSignal,
) -> Result<ExitCode, Failure> {
    let Some((program, arguments)) = words.split_first() else {
        return Err(Failure::Usage("name a command after --".to_owned()));
    };
    let mut command = Command::new(program);
    command.args(arguments);
    SdkEnvironment::of(&DataFolder::at(own.data())?, cluster)?.apply(&mut command);
    let mut child = match command.spawn() {
        Ok(child) => child,
        Err(error) => {
            crate::terminal::output::print_error!(
                "{} cannot be started: {error}",
                program.display()
            );
            let is_missing = error.kind() == ErrorKind::NotFound;
            let code = if is_missing {
                NOT_FOUND
            } else {
                NOT_EXECUTABLE
            };
            return Ok(code.into());
        }
    };
    let pid = child.id().and_then(|pid| i32::try_from(pid).ok());
    let mut interrupts = 0;
    loop {
        tokio::select! {
            ended = child.wait() => {
                let ended = ended.context("cannot wait for the command")?;
                return Ok(exit_code(ended));
            }
            stop = stop.next() => {
                interrupts += u32::from(stop == Stop::Interrupted);
                // The command also receives Ctrl-C, and can end in its own way. Only the second one is forwarded as
                // SIGTERM.
                if let Some(pid) = pid && (stop == Stop::Terminated || interrupts > 1) {
                    launch::signal(Pid::from_raw(pid), Signal::SIGTERM)?;
                }
            }
        }
    }
}

/// The exit code that a shell would return.
fn exit_code(ended: ExitStatus) -> ExitCode {
    let by_signal = || ENDED_BY_SIGNAL + ended.signal().unwrap_or_default();
    let code = ended.code().unwrap_or_else(by_signal);
    u8::try_from(code).unwrap_or(u8::MAX).into()
}
