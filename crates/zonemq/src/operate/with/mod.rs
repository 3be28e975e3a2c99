//! `zonemq with -- COMMAND`: runs a command, for example a test suite, with a temporary cluster.

mod chaos;
pub(crate) mod runner;
mod verdicts;

use std::ffi::OsString;
use std::process::ExitCode;

use clap::Args;
use zonemq_faults::chaos::Behaviour;

use self::runner::{Entry, Runner};
use crate::client::chaos::behaviours;
use crate::failure::Failure;
use crate::operate::queue_file::CheckedFile;
use crate::operate::setup::SetupArgs;
use crate::options::{Tls, zone};

const ABOUT_THE_COMMAND: &str = "\
The environment variables of the AWS SDKs lead the command to the cluster, which is deleted when the command ends. The
exit code is that of the command. With --chaos, it is 1 if a behaviour
makes the command fail, or shows a mistake.";

#[derive(Args, Debug)]
#[command(after_help = ABOUT_THE_COMMAND)]
pub(crate) struct WithArgs {
    /// Availability zones, with one node in each. A single node is the fastest
    #[arg(long, value_delimiter = ',', value_parser = zone, default_value = "a")]
    pub(crate) zones: Vec<String>,
    /// Lead the command to a regional address, which outlasts the loss of any zone, and not to the first node
    #[arg(long)]
    regional: bool,
    /// Run the command at a regional address while the faults of this scenario happen, and report what its requests
    /// met: a bundled scenario such as `leader-kill`, or a file that ends in .toml
    #[arg(long, value_name = "FILE", conflicts_with_all = ["zones", "chaos"])]
    pub(crate) scenario: Option<String>,
    /// Seed of the scenario's random choices [default: 1]
    #[arg(long, requires = "scenario")]
    pub(crate) seed: Option<u64>,
    #[command(flatten)]
    pub(crate) setup: SetupArgs,
    /// Use TLS, with certificates that the cluster creates
    #[arg(long, value_name = "AUTO", env = "ZONEMQ_TLS")]
    pub(crate) tls: Option<Tls>,
    /// Run the command once for each thing that AWS is allowed to do, or only with this one, and report which
    /// assumptions it makes
    #[arg(long, value_name = "NAME", require_equals = true, value_parser = behaviours())]
    #[expect(clippy::option_option, reason = "an option whose value is optional")]
    chaos: Option<Option<Behaviour>>,
    /// Command with its arguments
    #[arg(last = true, required = true, value_name = "COMMAND")]
    pub(crate) command: Vec<OsString>,
}

impl WithArgs {
    /// The options of `up` apart from the size of the cluster, and the queue file, which must outlive the cluster.
    pub(crate) fn options_of_up(&self) -> Result<(Vec<OsString>, Option<CheckedFile>), Failure> {
        let mut up: Vec<OsString> = Vec::new();
        // Errors in the file should be reported here, not as a failed start of the cluster.
        let queues = self.setup.queues.as_deref().map(CheckedFile::of);
        let queues = queues.transpose()?;
        if let Some(queues) = &queues {
            up.extend(["--queues".into(), queues.path.clone().into()]);
        }
        if let Some(scripts) = &self.setup.init_scripts {
            up.extend(["--init-scripts".into(), scripts.into()]);
        }
        if let Some(Tls::Auto) = self.tls {
            up.extend(["--tls".into(), "auto".into()]);
        }
        Ok((up, queues))
    }
}

/// Runs the command without a scenario, and returns its exit code.
pub(crate) async fn run(args: WithArgs) -> Result<ExitCode, Failure> {
    let (mut up, _queues) = args.options_of_up()?;
    up.extend(["--zones".into(), args.zones.join(",").into()]);
    let entry = if args.regional {
        Entry::Regional(None)
    } else {
        Entry::FirstNode
    };
    let runner = Runner::new(up, args.command, entry)?;
    match args.chaos {
        None => runner.run_plainly().await,
        Some(Some(behaviour)) => chaos::run_one(runner, behaviour).await,
        Some(None) => chaos::run_all(runner).await,
    }
}
