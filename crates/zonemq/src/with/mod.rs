//! `zonemq with -- COMMAND`: runs a command, for example a test suite, with a temporary cluster.

mod chaos;
mod leftovers;
pub(crate) mod runner;
pub(crate) mod scenario;
mod summary;
mod surroundings;
mod verdicts;

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use zonemq_faults::chaos::Behaviour;

use self::runner::{Entry, Runner};
use crate::client::chaos::behaviours;
use crate::failure::Failure;
use crate::local::ministack;
use crate::operate::ignored_input;
use crate::options::other_services::OtherServicesArgs;
use crate::options::service::public_url;
use crate::options::{Switch, Tls, queue_groups, zone};
use crate::setup::queue_file::CheckedFile;
use crate::setup::{SetupArgs, persistence};
use crate::terminal::output::print_error;

const ABOUT_THE_COMMAND: &str = "\
The environment variables of the AWS SDKs lead the command to the cluster, which is deleted when the command ends. The
exit code is that of the command. With --chaos, it is 1 if a behaviour makes the command fail or shows a mistake, and if
no request has reached the cluster. If the command succeeds under a scenario with expectations, it is 4 if one is
missed, and 2 if the command did not meet the faults.";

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
    /// Write a report of the command's requests under the scenario, for the browser, to this file
    #[arg(long, value_name = "FILE", requires = "scenario")]
    pub(crate) report: Option<PathBuf>,
    /// Write their figures, and the results of the scenario's expectations, to this file as JSON
    #[arg(long, value_name = "FILE", requires = "scenario")]
    pub(crate) json: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) setup: SetupArgs,
    /// Use TLS, with certificates that the cluster creates
    #[arg(long, value_name = "AUTO|OFF", env = "ZONEMQ_TLS")]
    pub(crate) tls: Option<Tls>,
    /// Port of the address that the command gets, for an application with a fixed endpoint. Further nodes take the next ports [default: a free one]
    #[arg(long)]
    port: Option<u16>,
    /// URL with which queue URLs begin, for tests that compare them [default: with --port, ZONEMQ_PUBLIC_URL]
    #[arg(long, value_name = "URL", value_parser = public_url)]
    public_url: Option<String>,
    /// AWS region of the cluster and of the command [default: us-east-1, or ZONEMQ_REGION]
    #[arg(long, value_parser = NonEmptyStringValueParser::new())]
    region: Option<String>,
    /// Divide queues and topics among this many Raft groups
    #[arg(long, value_name = "COUNT", value_parser = queue_groups(), conflicts_with = "scenario")]
    queue_groups: Option<u32>,
    /// File with the KMS keys that queues and topics may name, as for `zonemq node`
    #[arg(long, value_name = "FILE")]
    kms_keys: Option<PathBuf>,
    /// Print a line when a message is dropped, or a request names a queue or topic that does not exist. If the command fails, say what is left in the queues [default: on]
    #[arg(long, value_name = "ON|OFF", env = "ZONEMQ_HINTS")]
    hints: Option<Switch>,
    #[command(flatten)]
    other_services: OtherServicesArgs,
    /// Run the command once for each thing that AWS is allowed to do, and report which of them make it fail. With one
    /// name, it runs once with its normal output. With several, separated by commas, only these are compared
    #[arg(long, value_name = "NAME", require_equals = true, num_args = 0..=1, value_delimiter = ',', value_parser = behaviours())]
    chaos: Option<Vec<Behaviour>>,
    /// Leave these behaviours of chaos out
    #[arg(long, value_name = "NAME", requires = "chaos", value_delimiter = ',', value_parser = behaviours())]
    except: Vec<Behaviour>,
    /// Let chaos fail if a behaviour stays untested, or if one that was named is skipped
    #[arg(long, requires = "chaos")]
    fail_untested: bool,
    /// Command with its arguments
    #[arg(last = true, required = true, value_name = "COMMAND")]
    pub(crate) command: Vec<OsString>,
}

impl WithArgs {
    fn other_services(&self) -> OtherServicesArgs {
        self.other_services.clone().or_remembered(None)
    }

    pub(crate) fn has_other_services(&self) -> bool {
        self.other_services().other_services.is_some()
    }

    /// The public URL of the cluster. `ZONEMQ_PUBLIC_URL` counts only with `--port`: it cannot name a random port, so
    /// it would lead SDKs to another cluster.
    fn public_url(&self) -> Option<String> {
        let from_variable = || surroundings::public_url().filter(|_| self.port > Some(0));
        self.public_url.clone().or_else(from_variable)
    }

    /// The options of `up` apart from the size of the cluster, and the queue file, which must outlive the cluster.
    pub(crate) fn options_of_up(&self) -> Result<(Vec<OsString>, Option<CheckedFile>), Failure> {
        let hints = if self.hints == Some(Switch::Off) { "--hints=off" } else { "--hints=on" };
        let mut up: Vec<OsString> = vec![hints.into()];
        // Errors in the file should be reported here, not as a failed start of the cluster.
        let queues = self.setup.queues.as_deref().map(CheckedFile::of);
        let queues = queues.transpose()?;
        if let Some(queues) = &queues {
            queues.storage.as_deref().map_or(Ok(()), |it| Err(persistence::refusal(it)))?;
            up.extend(["--queues".into(), queues.path.clone().into()]);
        }
        if let Some(scripts) = &self.setup.init_scripts {
            up.extend(["--init-scripts".into(), scripts.into()]);
        }
        if let Some(Tls::Auto) = self.tls {
            up.extend(["--tls".into(), "auto".into()]);
        }
        if let Some(region) = &self.region {
            up.extend(["--region".into(), region.into()]);
        }
        if let Some(keys) = &self.kms_keys {
            up.extend(["--kms-keys".into(), keys.into()]);
        }
        if let Some(url) = self.public_url() {
            up.extend(["--public-url".into(), url.into()]);
        }
        let emulator = std::env::var("AWS_ENDPOINT_URL").unwrap_or_default();
        up.extend(self.other_services().with_sts_at(&emulator, self.port).words());
        Ok((up, queues))
    }

    /// The runner of the command. First warns about environment variables that are ignored or misleading.
    pub(crate) fn runner(
        &self,
        up: Vec<OsString>,
        queues: Option<&CheckedFile>,
        entry: Entry,
    ) -> Result<Runner, Failure> {
        self.other_services.check(self.port)?;
        if self.other_services.starts_ministack() {
            ministack::python()?;
        }
        ignored_input::warn_for_local_cluster();
        if self.public_url().is_none() && surroundings::public_url().is_some() {
            print_error!(
                "ZONEMQ_PUBLIC_URL is ignored, because the cluster has a free port: add --port, or use --public-url"
            );
        }
        if let Some(emulator) = &self.other_services().other_services {
            surroundings::warn_of_third_servers(emulator, self.port);
        }
        surroundings::warn(self.port, self.region.is_some());
        let functions = queues.map_or_default(|it| it.functions.clone());
        Ok(Runner::new(up, self.command.clone(), functions, entry, self.port, self.hints != Some(Switch::Off))?)
    }
}

/// Runs the command without a scenario, and returns its exit code.
pub(crate) async fn run(args: WithArgs) -> Result<ExitCode, Failure> {
    let (mut up, queues) = args.options_of_up()?;
    up.extend(["--zones".into(), args.zones.join(",").into()]);
    let entry = if args.regional {
        Entry::Regional {
            // Chaos must see each request, and does not see those that can be repeated.
            repeats: args.chaos.is_none(),
            traffic: None,
        }
    } else {
        Entry::FirstNode
    };
    if let Some(groups) = args.queue_groups {
        up.extend(["--queue-groups".into(), groups.to_string().into()]);
    }
    let runner = args.runner(up, queues.as_ref(), entry)?;
    let fails_untested = args.fail_untested;
    let Some(named) = args.chaos else {
        return runner.run_plainly().await;
    };
    // Most test suites poll once and expect a message, so `empty-poll` says little about their application.
    let is_wanted = |it: &Behaviour| named.contains(it) || (named.is_empty() && *it != Behaviour::EmptyPoll);
    let wanted = Behaviour::ALL.into_iter().filter(is_wanted);
    let behaviours: Vec<Behaviour> = wanted.filter(|it| !args.except.contains(it)).collect();
    match (named.as_slice(), behaviours.is_empty()) {
        (_, true) => Err(Failure::usage("--except leaves no behaviour of chaos")),
        ([one], _) => chaos::run_one(runner, *one, fails_untested).await,
        _ => chaos::run_all(runner, chaos::Series { behaviours, are_named: !named.is_empty(), fails_untested }).await,
    }
}
