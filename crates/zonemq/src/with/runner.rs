//! Runs the command once, with a new cluster.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::File;
use std::io::{ErrorKind, Write};
use std::os::unix::process::ExitStatusExt;
use std::process::{ExitCode, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow};
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use serde::de::IgnoredAny;
use tokio::process::Child;
use tokio::sync::mpsc;
use zonemq_faults::chaos::{Behaviour, Report};
use zonemq_regional::{RegionalRouter, Traffic};
use zonemq_world::AnyWorld;
use zonemq_world::real::RealWorld;

use super::{leftovers, summary};
use crate::client::chaos;
use crate::client::view::View;
use crate::failure::Failure;
use crate::http;
use crate::local::bridge::Bridge;
use crate::local::cluster::{Cluster, DataFolder};
use crate::local::sdk_environment::{SdkEnvironment, command_for};
use crate::local::temporary_cluster::TemporaryCluster;
use crate::local::{launch, router};
use crate::operate::trigger::mappings::Mappings;
use crate::operate::trigger::running::{Triggers, local_connection};
use crate::setup::queue_file::Functions;
use crate::terminal::output::{error_text, print_error};
use crate::terminal::stop_signal::{Stop, StopSignal};
use crate::terminal::style::escaped;

/// Exit codes of shells if a command does not exist or cannot be run.
const NOT_FOUND: u8 = 127;
const NOT_EXECUTABLE: u8 = 126;
/// Shells add the number of the signal that ended a command.
const ENDED_BY_SIGNAL: i32 = 128;

/// The time in which a command can clean up before it is killed.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);

/// A command and the options of its cluster.
pub(crate) struct Runner {
    pub(crate) up: Vec<OsString>,
    command: Vec<OsString>,
    functions: Functions,
    /// How many requests the triggers have made in the last run, apart from one for each delivery.
    requests_of_triggers: u64,
    /// The warnings of the functions' triggers in all unattended runs.
    pub(super) unprinted_warnings: BTreeSet<String>,
    entry: Entry,
    /// The port of the entry, unless it is a free one.
    port: Option<u16>,
    /// Whether a failed command is followed by a summary.
    gives_hints: bool,
    /// The process group of the last command that had one.
    group: Option<Pid>,
    pub(crate) stop: StopSignal,
}

/// The address that the command gets.
pub(crate) enum Entry {
    FirstNode,
    /// The address of a router in this process.
    Regional {
        /// Whether the router repeats the requests of a node that fails.
        repeats: bool,
        /// Gets a report of each request.
        traffic: Option<mpsc::Sender<Traffic>>,
    },
}

/// The settings of a run whose output goes to a file, as under chaos.
pub(crate) struct Unattended {
    /// Gets everything that the command prints.
    pub(super) output: File,
    /// The command and its children are killed after this time.
    pub(super) limit: Duration,
}

/// The result of a run.
pub(super) struct Run {
    /// The exit code; `None` if the command was killed after its time limit.
    pub(super) code: Option<u8>,
    pub(super) took: Duration,
    pub(super) report: Report,
    /// Whether the report has all requests. A node that the command has stopped or restarted loses its counts.
    pub(super) is_report_whole: bool,
    /// Whether the command has ended the behaviour, for example with `zonemq fault heal`.
    pub(super) was_switched_off: bool,
}

impl Run {
    pub(super) fn has_passed(&self) -> bool {
        self.code == Some(0)
    }
}

impl Runner {
    pub(crate) fn new(
        mut up: Vec<OsString>,
        command: Vec<OsString>,
        functions: Functions,
        entry: Entry,
        port: Option<u16>,
        gives_hints: bool,
    ) -> anyhow::Result<Runner> {
        let port = port.filter(|port| *port != 0);
        if let (Entry::FirstNode, Some(port)) = (&entry, port) {
            up.extend(["--port".into(), port.to_string().into()]);
        }
        let stop = StopSignal::catch().context("cannot handle signals")?;
        Ok(Runner {
            up,
            command,
            functions,
            requests_of_triggers: 0,
            unprinted_warnings: BTreeSet::new(),
            entry,
            port,
            gives_hints,
            group: None,
            stop,
        })
    }

    /// Runs the command without chaos, and returns its exit code.
    pub(super) async fn run_plainly(mut self) -> Result<ExitCode, Failure> {
        let (temporary, cluster) = TemporaryCluster::start(&self.up, &mut self.stop).await?;
        let ended = self.run_command(&DataFolder::at(temporary.data())?, &cluster, None).await;
        temporary.end().await?;
        Ok(ended?.map_or(ExitCode::FAILURE, ExitCode::from))
    }

    /// Runs the command in a cluster that must allow chaos, and reports what its nodes have seen.
    pub(super) async fn run(
        &mut self,
        behaviour: Option<Behaviour>,
        unattended: Option<Unattended>,
    ) -> Result<Run, Failure> {
        let (temporary, cluster) = TemporaryCluster::start(&self.up, &mut self.stop).await?;
        let running = async {
            let folder = DataFolder::at(temporary.data())?;
            if !cluster.allows_chaos() {
                return Err(Failure::usage("chaos does not work while clients must sign: unset ZONEMQ_AUTH"));
            }
            if let Some(behaviour) = behaviour {
                chaos::switch_on(&folder, &cluster, behaviour).await?;
            }
            if let Some(bridge) = Bridge::of(&folder, &cluster)? {
                // With Lambda's pauses between retries, a correct function would exceed the time limit of a run.
                bridge.call::<IgnoredAny>("chaos", &()).await.context("MiniStack has not shortened its pauses")?;
            }
            let processes = || -> anyhow::Result<Vec<Pid>> {
                let living = folder.living(&cluster.nodes)?;
                Ok(living.into_iter().map(|(_, pid)| pid).collect())
            };
            // Init scripts have made requests as well.
            let before = chaos::report(&folder, &cluster).await.0.requests;
            let first_processes = processes()?;
            let began = Instant::now();
            let code = self.run_command(&folder, &cluster, unattended).await?;
            let took = began.elapsed();
            let (mut report, all_respond) = chaos::report(&folder, &cluster).await;
            report.requests = report.requests.saturating_sub(before + self.requests_of_triggers);
            Ok(Run {
                code,
                took,
                report,
                is_report_whole: all_respond && processes()? == first_processes,
                was_switched_off: behaviour.is_some() && chaos::is_off(&folder, &cluster).await,
            })
        };
        let run = running.await;
        let data = temporary.data().to_owned();
        // The cluster ends before leftover processes are stopped, because the command may have started some of its
        // nodes.
        temporary.end().await?;
        if let Some(group) = self.group.take() {
            leftovers::stop(group, &data, self.port.is_some()).await;
        }
        run
    }

    /// Runs the command in a cluster that is ready, and calls the functions meanwhile. Returns its exit code; `None` if it
    /// was killed after its time limit.
    pub(crate) async fn run_command(
        &mut self,
        folder: &DataFolder,
        cluster: &Cluster,
        unattended: Option<Unattended>,
    ) -> Result<Option<u8>, Failure> {
        let router = match &self.entry {
            Entry::FirstNode => None,
            Entry::Regional { repeats, traffic } => {
                let place = (AnyWorld::new(RealWorld::new()), self.port.unwrap_or(0));
                Some(router::start_here(folder, cluster, place, *repeats, traffic.clone()).await?)
            }
        };
        let regional = router.as_ref().map(RegionalRouter::address);
        let environment = SdkEnvironment::for_command(folder, cluster, regional.unwrap_or(cluster.first_address()))?;
        let connection = local_connection(folder, cluster, regional)?.temporary();
        let triggers = Triggers::check(self.functions.mappings(), &connection).await?;
        let triggers = triggers.quiet_if(unattended.is_some()).start();
        let bridge = Bridge::of(folder, cluster)?;
        if let Some((bridge, address)) = bridge.as_ref().zip(regional) {
            let url = http::url(address, "");
            let response = bridge.call::<IgnoredAny>("address", &url).await;
            response.context("MiniStack has not taken the regional address")?;
        }
        let mappings = Mappings::follow(bridge, &connection, unattended.is_some());
        let code = self.run_in(&environment, unattended.as_ref(), &mappings).await;
        let (file_outcome, ministack_outcome) = tokio::join!(triggers.stop_soon(), mappings.stop_soon());
        let outcome = file_outcome.and(ministack_outcome);
        // An application may consist of functions alone, so a receive with a message counts as its request.
        let deliveries = outcome.totals.succeeded + outcome.totals.failed;
        self.requests_of_triggers = outcome.totals.requests.saturating_sub(deliveries);
        self.unprinted_warnings.extend(outcome.unprinted_warnings);
        if let Some(router) = router {
            router.shutdown().await;
        }
        if self.gives_hints && code.as_ref().is_ok_and(|code| *code != Some(0)) {
            let view = View::local(folder, cluster)?;
            let summary = summary::of(&view, outcome.failures, &outcome.states).await;
            match (summary, unattended) {
                (None, _) => {}
                (Some(text), None) => error_text(&text),
                // A failed write is ignored, because the exit code tells the result anyway.
                (Some(text), Some(mut run)) => {
                    drop(run.output.write_all(escaped(&text).as_bytes()));
                }
            }
        }
        code
    }

    async fn run_in(
        &mut self,
        environment: &SdkEnvironment,
        unattended: Option<&Unattended>,
        mappings: &Mappings,
    ) -> Result<Option<u8>, Failure> {
        let Some((program, arguments)) = self.command.split_first() else {
            return Err(Failure::usage("name a command after --"));
        };
        let mut command = command_for(program.as_ref());
        command.args(arguments);
        environment.apply(&mut command);
        if let Some(Unattended { output, .. }) = unattended {
            let shared = || output.try_clone().context("the output file cannot be shared");
            command.stdin(Stdio::null()).stdout(shared()?).stderr(shared()?).process_group(0);
        }
        let mut child = match command.spawn() {
            Ok(child) => child,
            Err(error) => {
                print_error!("{} cannot be started: {error}", program.display());
                return Ok(Some(if error.kind() == ErrorKind::NotFound { NOT_FOUND } else { NOT_EXECUTABLE }));
            }
        };
        let waiting = async {
            match unattended {
                None => self.wait(&mut child).await.map(Some),
                Some(Unattended { limit, .. }) => self.wait_at_most(&mut child, *limit).await,
            }
        };
        tokio::select! {
            code = waiting => return code,
            () = mappings.ministack_ended() => {}
        }
        if let Some(pid) = pid_of(&child) {
            launch::signal(pid, Signal::SIGTERM)?;
        }
        if tokio::time::timeout(STOP_TIMEOUT, child.wait()).await.is_err() {
            child.kill().await.context("the command cannot be stopped")?;
        }
        Err(anyhow!("the command was stopped, because MiniStack has ended").into())
    }

    async fn wait(&mut self, child: &mut Child) -> Result<u8, Failure> {
        let pid = pid_of(child);
        let mut interrupts = 0;
        loop {
            tokio::select! {
                ended = child.wait() => return Ok(exit_code(ended.context("cannot wait for the command")?)),
                stop = self.stop.next() => {
                    interrupts += u32::from(stop == Stop::Interrupted);
                    // The command also receives Ctrl-C, and can end in its own way. Only the second one is forwarded
                    // as SIGTERM.
                    if let Some(pid) = pid
                        && (stop == Stop::Terminated || interrupts > 1)
                    {
                        launch::signal(pid, Signal::SIGTERM)?;
                    }
                }
            }
        }
    }

    /// Waits for a command that has its own process group, which Ctrl-C does not reach.
    async fn wait_at_most(&mut self, child: &mut Child, limit: Duration) -> Result<Option<u8>, Failure> {
        let group = pid_of(child).context("the command has no process")?;
        self.group = Some(group);
        let is_interrupted = tokio::select! {
            ended = child.wait() => return Ok(Some(exit_code(ended.context("cannot wait for the command")?))),
            () = tokio::time::sleep(limit) => false,
            () = self.stop.received() => true,
        };
        // An error means that all of its processes have ended.
        let _ = killpg(group, Signal::SIGTERM);
        let _ = tokio::time::timeout(STOP_TIMEOUT, child.wait()).await;
        let _ = killpg(group, Signal::SIGKILL);
        if is_interrupted {
            return Err(anyhow!("the command was interrupted").into());
        }
        Ok(None)
    }
}

fn pid_of(child: &Child) -> Option<Pid> {
    child.id().and_then(|pid| i32::try_from(pid).ok()).map(Pid::from_raw)
}

/// The exit code that a shell would return.
fn exit_code(ended: ExitStatus) -> u8 {
    let by_signal = || ENDED_BY_SIGNAL + ended.signal().unwrap_or_default();
    let code = ended.code().unwrap_or_else(by_signal);
    u8::try_from(code).unwrap_or(u8::MAX)
}
