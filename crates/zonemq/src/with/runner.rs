//! Runs the command once, with a new cluster, new copies of the application, and the faults of this run.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow};
use serde::de::IgnoredAny;
use tokio::process::Command;
use zonemq_faults::chaos::Rule;
use zonemq_regional::RegionalRouter;
use zonemq_report::application::CommandRun;
use zonemq_world::AnyWorld;
use zonemq_world::real::RealWorld;

use super::chaos_counts::{ChaosCounts, Counting};
use super::command::{Invocation, Output};
use super::scenario::{Experiment, Findings, Play};
use super::{leftovers, summary};
use crate::application::crash::Place;
use crate::application::plan::Plan;
use crate::application::procfile::Procfile;
use crate::application::supervisor::{Duties, Observations, Supervisor, traffic_channel};
use crate::client::view::View;
use crate::failure::Failure;
use crate::files::text_file::quoted_lines;
use crate::http::{self, now_millis};
use crate::lab::run::test_cluster::TestCluster;
use crate::local::bridge::Bridge;
use crate::local::sdk_environment::{SdkEnvironment, command_for};
use crate::local::{copies, journal, router};
use crate::operate::trigger::mappings::Mappings;
use crate::operate::trigger::running::{Outcome, Running, Triggers, local_connection};
use crate::setup::queue_file::Functions;
use crate::terminal::output::print_error;
use crate::terminal::stop_signal::StopSignal;

/// A command that waits for a lost message never ends. It gets this many times the time of the first run, and a minute.
const TIME_FACTOR: u32 = 10;
/// How many lines of each copy follow a failed command, in a terminal and in a file.
const PRINTED_LINES: usize = 10;
const SAVED_LINES: usize = 200;

/// The command, and what all of its runs have in common.
pub(super) struct Settings {
    /// The options of `zonemq up`.
    pub(super) up: Vec<OsString>,
    pub(super) command: Vec<OsString>,
    pub(super) functions: Functions,
    pub(super) procfile: Option<Procfile>,
    pub(super) entry: Entry,
    /// The port of the entry, unless it is a free one.
    pub(super) port: Option<u16>,
    /// Whether a failed command is followed by a summary.
    pub(super) gives_hints: bool,
    /// Whether the runs belong to `--chaos`, even those without faults.
    pub(super) is_chaos: bool,
}

/// The address that the command gets.
#[derive(Clone, Copy)]
pub(super) enum Entry {
    FirstNode,
    /// The address of a router in this process.
    Regional {
        /// Whether the router repeats the requests of a node that fails.
        repeats: bool,
        /// Whether its traffic passes a supervisor.
        is_observed: bool,
    },
}

/// The faults of one run.
#[derive(Clone)]
pub(super) enum Faults<'e> {
    None,
    Behaviour(Rule),
    Crash(Place),
    Scenario(&'e Experiment),
}

/// The result of a run.
#[derive(Default)]
pub(super) struct Run {
    /// The exit code; `None` if the command was killed after its time limit.
    pub(super) code: Option<u8>,
    pub(super) took: Duration,
    pub(super) was_interrupted: bool,
    pub(super) last_output: Vec<String>,
    /// What the nodes have counted, under chaos.
    pub(super) chaos: ChaosCounts,
    /// What the supervisor has seen, and its messages and lanes, if the traffic was observed.
    pub(super) observations: Observations,
    journal: CommandRun,
    pub(super) findings: Option<Findings>,
}

impl Run {
    pub(super) fn has_passed(&self) -> bool {
        self.code == Some(0)
    }

    pub(super) fn limit_of_next_runs(&self) -> Duration {
        self.took * TIME_FACTOR + Duration::from_mins(1)
    }

    /// The run for a report.
    pub(super) fn command_run(&self) -> CommandRun {
        CommandRun {
            passed: self.has_passed(),
            exit_code: self.code,
            last_output: self.last_output.clone(),
            is_incomplete: self.observations.is_journal_incomplete,
            ..self.journal.clone()
        }
    }
}

pub(super) struct Runner {
    pub(super) settings: Settings,
    /// The warnings of all unattended runs, each once.
    pub(super) unprinted_warnings: BTreeSet<String>,
    stop: StopSignal,
}

/// What runs in this process beside the command.
struct Services {
    router: Option<RegionalRouter>,
    supervisor: Option<Supervisor>,
    plan: Plan,
    environment: SdkEnvironment,
    triggers: Running,
    mappings: Mappings,
}

impl Runner {
    pub(super) fn new(mut settings: Settings) -> anyhow::Result<Runner> {
        if let (Entry::FirstNode, Some(port)) = (settings.entry, settings.port) {
            settings.up.extend(["--port".into(), port.to_string().into()]);
        }
        let stop = StopSignal::catch().context("cannot handle signals")?;
        Ok(Runner { settings, unprinted_warnings: BTreeSet::new(), stop })
    }

    pub(super) async fn run(&mut self, faults: &Faults<'_>, output: Output) -> Result<Run, Failure> {
        let cluster = TestCluster::start(self.settings.up.clone(), &mut self.stop).await?;
        let mut invocation = Invocation::new(output);
        let run = Box::pin(self.run_in(&cluster, faults, &mut invocation)).await;
        let data = cluster.data.data.clone();
        // The cluster ends before leftover processes are stopped, because the command may have started some of its
        // nodes.
        cluster.close().await?;
        if let Some(group) = invocation.group {
            leftovers::stop(group, &data, self.settings.port.is_some()).await;
        }
        run
    }

    async fn run_in(
        &mut self,
        cluster: &TestCluster,
        faults: &Faults<'_>,
        invocation: &mut Invocation,
    ) -> Result<Run, Failure> {
        let mut duties = Duties { releases_messages: self.settings.is_chaos, ..Duties::default() };
        let (mut rule, mut play) = (None, None);
        match faults {
            Faults::None => {}
            Faults::Behaviour(given) => rule = Some(given.clone()),
            Faults::Crash(place) => duties.crash = Some(place.clone()),
            Faults::Scenario(experiment) => {
                let (prepared, recorder) = Play::prepare(experiment, cluster).await?;
                (play, duties.recorder) = (Some(prepared), Some(recorder));
            }
        }
        let counting = if self.settings.is_chaos { Some(Counting::begin(cluster, rule).await?) } else { None };
        let services = self.start_services(cluster, duties, &invocation.output).await?;

        let (began, began_millis) = (Instant::now(), now_millis());
        let ministack_ended = async {
            services.mappings.ministack_ended().await;
            "MiniStack has ended"
        };
        let command = self.command(&services)?;
        let running = invocation.run(command, self.settings.procfile.is_some(), &mut self.stop, ministack_ended);
        let code = match &mut play {
            Some(play) => play.during(running).await,
            None => running.await,
        };
        let mut run = Run { took: began.elapsed(), was_interrupted: invocation.was_interrupted, ..Run::default() };
        let places = services.plan.copies.iter().map(|it| (it.place.name.clone(), it.place.zone.clone()));
        let places: Vec<(String, String)> = places.collect();
        let clock = [play.as_ref().and_then(Play::began_millis).unwrap_or(began_millis), now_millis()];
        run.journal = CommandRun::of(&journal::read(&cluster.folder), &places, clock);

        let outcome;
        (outcome, run.observations) = services.stop().await?;
        run.code = code?;
        self.unprinted_warnings.extend(outcome.unprinted_warnings.iter().cloned());
        if let Some(counting) = counting {
            run.chaos = counting.end(&outcome.totals).await?;
        }
        if !run.has_passed() {
            run.last_output = self.explain_failure(cluster, invocation, outcome).await?;
        }
        if let Some(play) = play {
            run.findings = Some(play.finish(&mut self.stop).await?);
        }
        Ok(run)
    }

    /// Starts the router, the triggers of functions and the copies, and waits until all are ready.
    async fn start_services(
        &mut self,
        cluster: &TestCluster,
        duties: Duties,
        output: &Output,
    ) -> Result<Services, Failure> {
        let TestCluster { folder, cluster, .. } = cluster;
        let (mut router, mut traffic) = (None, None);
        if let Entry::Regional { repeats, is_observed } = self.settings.entry {
            let sender;
            (sender, traffic) = is_observed.then(traffic_channel).unzip();
            let place = (AnyWorld::new(RealWorld::new()), self.settings.port.unwrap_or(0));
            router = Some(router::start_here(folder, cluster, place, repeats, sender).await?);
        }
        let regional: Option<SocketAddr> = router.as_ref().map(RegionalRouter::address);
        let mut environment =
            SdkEnvironment::for_command(folder, cluster, regional.unwrap_or(cluster.first_address()))?;
        let mut plan = Plan::default();
        if let Some(procfile) = &self.settings.procfile {
            plan = Plan::prepare(procfile, folder, cluster, &Plan::default()).await?;
            environment.add_this_program(folder)?;
        }
        let supervise = |traffic| Supervisor::start((folder, cluster), &plan, &environment, traffic, duties);
        let supervisor = traffic.map(supervise).transpose()?;
        let connection = local_connection(folder, cluster, regional)?.temporary();
        let triggers = Triggers::check(self.settings.functions.mappings(), &connection).await?;
        let triggers = triggers.quiet_if(output.is_unattended()).start();
        let bridge = Bridge::of(folder, cluster)?;
        if let Some((bridge, address)) = bridge.as_ref().zip(regional) {
            let url = http::url(address, "");
            let response = bridge.call::<IgnoredAny>("address", &url).await;
            response.context("MiniStack has not taken the regional address")?;
        }
        let mappings = Mappings::follow(bridge, &connection, output.is_unattended());
        if !plan.copies.is_empty() {
            let warnings = tokio::select! {
                warnings = copies::start(folder) => warnings?,
                () = self.stop.received() => return Err(anyhow!("the command was interrupted").into()),
            };
            for warning in warnings {
                if output.is_unattended() {
                    self.unprinted_warnings.insert(warning);
                } else {
                    print_error!("{warning}");
                }
            }
        }
        Ok(Services { router, supervisor, plan, environment, triggers, mappings })
    }

    fn command(&self, Services { plan, environment, .. }: &Services) -> Result<Command, Failure> {
        let Some((program, arguments)) = self.settings.command.split_first() else {
            return Err(Failure::usage("name a command after --"));
        };
        let mut command = command_for(program.as_ref());
        command.args(arguments);
        plan.apply(&mut command);
        environment.apply(&mut command);
        if !plan.copies.is_empty() {
            command.env("AWS_ACCESS_KEY_ID", &plan.command_key);
        }
        Ok(command)
    }

    /// Adds the state of the queues and the output of the copies to that of a failed command. Returns the last lines before
    /// those of the copies.
    async fn explain_failure(
        &self,
        cluster: &TestCluster,
        invocation: &Invocation,
        outcome: Outcome,
    ) -> Result<Vec<String>, Failure> {
        let TestCluster { folder, cluster, .. } = cluster;
        let output = &invocation.output;
        if self.settings.gives_hints {
            let summary = summary::of(&View::local(folder, cluster)?, outcome.failures, &outcome.states).await;
            summary.inspect(|text| output.add(text));
        }
        let last_output = invocation.last_output();
        let count = if output.is_unattended() { SAVED_LINES } else { PRINTED_LINES };
        for name in copies::published(folder).into_iter().map(|it| it.status.name) {
            let lines = copies::last_output(folder, &name, count);
            if !lines.is_empty() {
                output.add(&format!("zonemq: the last output of {name}:{}\n", quoted_lines(&lines)));
            }
        }
        Ok(last_output)
    }
}

impl Services {
    /// Stops the clients of the router, and then the router.
    async fn stop(self) -> anyhow::Result<(Outcome, Observations)> {
        let stopping_copies = async {
            match &self.supervisor {
                Some(supervisor) => supervisor.stop_copies().await,
                None => Ok(()),
            }
        };
        let (of_file, of_ministack, copies) =
            tokio::join!(self.triggers.stop_soon(), self.mappings.stop_soon(), stopping_copies);
        copies?;
        if let Some(router) = self.router {
            router.shutdown().await;
        }
        let observations = match self.supervisor {
            Some(supervisor) => supervisor.finish().await?,
            None => Observations::default(),
        };
        Ok((of_file.and(of_ministack), observations))
    }
}
