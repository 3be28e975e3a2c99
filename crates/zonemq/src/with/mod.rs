//! `zonemq with -- COMMAND`: runs a command, for example a test suite, with a temporary cluster.
//!
//! `runner` makes one run, with or without faults. `chaos` and `scenario` decide which runs are made, and report on them.

mod chaos;
mod chaos_counts;
mod command;
mod leftovers;
mod runner;
mod scenario;
mod summary;
mod surroundings;

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context;
use clap::builder::NonEmptyStringValueParser;
use clap::{ArgGroup, Args};

use self::chaos::selection::ChaosArgs;
use self::command::Output;
use self::runner::{Entry, Faults, Runner, Settings};
use self::scenario::{Experiment, Outputs};
use crate::application::procfile::{Procfile, ProcfileArgs};
use crate::failure::Failure;
use crate::files::report_file;
use crate::lab::run::{DEFAULT_SEED, check_writable};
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
#[command(after_help = ABOUT_THE_COMMAND, group = ArgGroup::new("faults").args(["scenario", "chaos"]).multiple(true))]
pub(crate) struct WithArgs {
    /// Availability zones, with one node in each. A single node is the fastest
    #[arg(long, value_delimiter = ',', value_parser = zone, default_value = "a")]
    zones: Vec<String>,
    /// Lead the command to a regional address, which outlasts the loss of any zone, and not to the first node
    #[arg(long)]
    regional: bool,
    /// Run the command at a regional address while the faults of this scenario happen, and report what its requests
    /// met: a bundled scenario such as `leader-kill`, or a file that ends in .toml
    #[arg(long, value_name = "FILE", conflicts_with_all = ["zones", "chaos"])]
    scenario: Option<String>,
    /// Seed of the scenario's random choices [default: 1]
    #[arg(long, requires = "scenario")]
    seed: Option<u64>,
    /// Write a report of the command's requests under the scenario or chaos, for the browser, to this file
    #[arg(long, value_name = "FILE", requires = "faults")]
    report: Option<PathBuf>,
    /// Write their figures, and the results of the scenario's expectations, to this file as JSON
    #[arg(long, value_name = "FILE", requires = "scenario")]
    json: Option<PathBuf>,
    #[command(flatten)]
    setup: SetupArgs,
    #[command(flatten)]
    application: ProcfileArgs,
    /// Use TLS, with certificates that the cluster creates
    #[arg(long, value_name = "AUTO|OFF", env = "ZONEMQ_TLS")]
    tls: Option<Tls>,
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
    #[command(flatten)]
    chaos: ChaosArgs,
    /// Command with its arguments
    #[arg(last = true, required = true, value_name = "COMMAND")]
    command: Vec<OsString>,
}

impl WithArgs {
    fn other_services(&self) -> OtherServicesArgs {
        self.other_services.clone().or_remembered(None)
    }

    /// The public URL of the cluster. `ZONEMQ_PUBLIC_URL` counts only with `--port`: it cannot name a random port, so
    /// it would lead SDKs to another cluster.
    fn public_url(&self) -> Option<String> {
        let from_variable = || surroundings::public_url().filter(|_| self.port > Some(0));
        self.public_url.clone().or_else(from_variable)
    }

    /// The options of `up` apart from the size of the cluster, and the queue file, which must outlive the cluster.
    fn options_of_up(&self) -> Result<(Vec<OsString>, Option<CheckedFile>), Failure> {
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

    /// Warns about environment variables that are ignored or misleading.
    fn warn(&self, procfile: Option<&Procfile>) {
        ignored_input::warn_for_local_cluster();
        if self.public_url().is_none() && surroundings::public_url().is_some() {
            print_error!(
                "ZONEMQ_PUBLIC_URL is ignored, because the cluster has a free port: add --port, or use --public-url"
            );
        }
        if let Some(emulator) = &self.other_services().other_services {
            surroundings::warn_of_third_servers(emulator, self.port);
        }
        surroundings::warn(self.port, self.region.is_some(), procfile.map_or(&[], |it| &it.variables));
    }

    /// Fails if a report would replace an input or another report, or cannot be written.
    fn check_outputs(&self) -> Result<(), Failure> {
        let outputs = self.report.iter().chain(&self.json);
        let procfile = self.application.procfile.as_ref().and_then(|it| it.to_str());
        for output in outputs.clone() {
            report_file::check_output(output, self.scenario.as_deref().into_iter().chain(procfile))?;
        }
        if let (Some(report), Some(json)) = (&self.report, &self.json)
            && report_file::will_be_same(report, json)
        {
            return Err(Failure::usage("--report and --json name the same file"));
        }
        check_writable(outputs)
    }

    fn entry(&self) -> Entry {
        let is_observed = self.application.procfile.is_some() || self.scenario.is_some() || self.report.is_some();
        // Chaos must see each request, and does not see those that can be repeated. A scenario tests the application's own
        // retries, which it needs at AWS and behind other proxies.
        let repeats = !self.chaos.is_on() && self.scenario.is_none();
        if is_observed || self.regional { Entry::Regional { repeats, is_observed } } else { Entry::FirstNode }
    }
}

/// Runs the command as often as the options ask, and returns the exit code.
pub(crate) async fn run(args: WithArgs) -> Result<ExitCode, Failure> {
    let procfile = args.application.read()?;
    let selection = args.chaos.selection(procfile.as_ref())?;
    let outputs = Outputs { report: args.report.clone(), json: args.json.clone() };
    let has_other_services = args.other_services().other_services.is_some();
    let seed = args.seed.unwrap_or(DEFAULT_SEED);
    let read = |name: &str| Experiment::read(name, seed, outputs, procfile.as_ref(), has_other_services);
    let experiment = args.scenario.as_deref().map(read).transpose()?;
    args.check_outputs()?;
    let (mut up, queues) = args.options_of_up()?;
    match &experiment {
        Some(experiment) => up.extend(experiment.options_of_up()),
        None => up.extend(["--zones".into(), args.zones.join(",").into()]),
    }
    if let Some(groups) = args.queue_groups {
        up.extend(["--queue-groups".into(), groups.to_string().into()]);
    }
    args.other_services.check(args.port)?;
    if args.other_services.starts_ministack() {
        ministack::python()?;
    }
    args.warn(procfile.as_ref());
    let mut runner = Runner::new(Settings {
        up,
        command: args.command.clone(),
        functions: queues.as_ref().map_or_default(|it| it.functions.clone()),
        procfile,
        entry: args.entry(),
        port: args.port.filter(|port| *port != 0),
        gives_hints: args.hints != Some(Switch::Off),
        is_chaos: selection.is_some(),
    })?;
    let code = match (experiment, selection) {
        (Some(experiment), _) => under_scenario(&mut runner, &experiment).await,
        (None, Some(selection)) => chaos::run(&mut runner, selection, args.report.as_deref()).await,
        (None, None) => runner.run(&Faults::None, Output::Terminal).await.map(|run| run.code.unwrap_or(1)),
    };
    for warning in &runner.unprinted_warnings {
        print_error!("{warning}");
    }
    code.map(ExitCode::from)
}

/// Runs the command under a scenario. If it fails, a run without faults shows whether they are the reason.
async fn under_scenario(runner: &mut Runner, experiment: &Experiment) -> Result<u8, Failure> {
    let run = runner.run(&Faults::Scenario(experiment), Output::Recorded).await?;
    let mut command = run.command_run();
    let limit = run.limit_of_next_runs();
    let findings = run.findings.context("the run has no findings")?;
    if !command.passed && !run.was_interrupted && experiment.has_faults() {
        print_error!("the command has failed: a second run without faults rules out chance");
        let file = tempfile::NamedTempFile::new().context("cannot create a temporary file")?;
        match runner.run(&Faults::None, Output::File { path: file.path().to_owned(), limit }).await {
            Ok(second) => command.passed_without_faults = Some(second.has_passed()),
            // The first run is still worth its report.
            Err(why) => print_error!("the second run has no result: {why}"),
        }
    }
    let verdict_code = scenario::publish(experiment, findings, command)?;
    Ok(run.code.map_or(1, |code| if code == 0 { verdict_code } else { code }))
}
