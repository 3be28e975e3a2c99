//! `zonemq run`: runs a scenario on real processes. Clients work while faults happen; then all faults are undone, the
//! queues are drained, and the judge decides whether all guarantees were kept.
//!
//! Scenario files and clients are those of the simulator. [`steps`] translates faults into commands of `zonemq fault`,
//! and [`fault_driver`] runs them on time, usually on a temporary cluster ([`test_cluster`]).
//!
//! 1. The crate `scenario` reads the file, and derives the plan of its faults from the seed, for both engines.
//! 2. `workload` runs the clients, and records their requests. The scenario's clock begins when all have their queues.
//! 3. `history` judges the run, and `report` shows it. A report contains its run as JSON, from which `zonemq sweep` and
//!    `compare` read the figures.
//!
//! `zonemq with --scenario` (`with/scenario/`) injects the same faults, but runs a command in place of the clients. Its
//! figures come from the requests and responses that pass the regional router.

mod args;
mod clients;
pub(crate) mod fault_driver;
pub(crate) mod messages;
pub(crate) mod observer;
pub(crate) mod report;
pub(crate) mod results;
mod simulator;
mod steps;
mod supported;
pub(crate) mod test_cluster;

use std::fs::OpenOptions;
use std::io::{self, IsTerminal};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow};
use tokio::time::timeout;
use zonemq_history::event::EventKind;
use zonemq_history::judge;
use zonemq_report::{Timeline, Verdict, Violation};
use zonemq_scenario::{BUNDLED, ClientAddress, FOR_USERS, Scenario};
use zonemq_workload::{
    NOT_SET_UP, Names, Recorder, SET_UP_TIMEOUT, Seeded, Stopwatch, calls, expectations, unmeasurable, verdict,
};
use zonemq_world::{Random, World, real::RealWorld};

pub(crate) use self::args::{DEFAULT_SEED, Engine, PlantArgs, RunArgs};
use self::clients::Clients;
use self::fault_driver::{ExecutedStep, FaultDriver};
use self::observer::Observer;
use self::report::FinishedRun;
pub(crate) use self::supported::check_possible;
use self::test_cluster::TestCluster;

use crate::failure::Failure;
use crate::files::{report_file, text_file};
use crate::lab::fault;
use crate::terminal::output::{print_error, print_line};
use crate::terminal::paragraph::labelled;
use crate::terminal::stop_signal::StopSignal;

/// Runs the scenario. The exit code is 0 if all guarantees were kept.
pub(crate) async fn run(args: &RunArgs) -> Result<ExitCode, Failure> {
    if args.scenario.is_none() {
        return Ok(list());
    }
    if args.print {
        let (text, scenario) = load(args.name())?;
        warn(args.name(), &scenario);
        print_line!("{}", text.trim_end());
        return Ok(ExitCode::SUCCESS);
    }
    args.bug.check(args.engine)?;
    for output in args.report.iter().chain(&args.history) {
        report_file::check_output(output, [args.name()])?;
    }
    if let Some((report, history)) = args.report.as_ref().zip(args.history.as_ref())
        && report_file::will_be_same(report, history)
    {
        print_error!(
            "warning: --report and --history name the same file, {}, so one replaces the other",
            report.display()
        );
    }
    if !(args.is_failure() && args.engine == Engine::Sim) {
        warn(args.name(), &scenario(args)?);
    }
    if args.engine == Engine::Sim {
        return simulator::run_and_print(args).await;
    }
    let mut stop = StopSignal::catch().context("cannot handle signals")?;
    let (timeline, executed) = on_processes(args, &mut stop).await?;
    Ok(results::print_results(args, &timeline, &executed)?)
}

/// Runs a scenario, writes its report, and returns what happened.
pub(crate) async fn once(args: &RunArgs, stop: &mut StopSignal) -> Result<Timeline, Failure> {
    match args.engine {
        Engine::Real => Ok(on_processes(args, stop).await?.0),
        Engine::Sim => tokio::select! {
            biased;
            () = stop.received() => Err(interrupted()),
            captured = simulator::run_captured(args) => Ok(captured?.0),
        },
    }
}

fn interrupted() -> Failure {
    anyhow!("the run was interrupted").into()
}

/// Reads a scenario by its name or from a file, and returns it with its text.
pub(crate) fn load(name: &str) -> Result<(String, Scenario), Failure> {
    load_with_processes(name, &[])
}

/// Like [`load`], for a scenario whose faults may also hit the processes and copies with these names.
pub(crate) fn load_with_processes(name: &str, processes: &[&str]) -> Result<(String, Scenario), Failure> {
    let text = zonemq_scenario::source(name, |file| text_file::read(Path::new(file))).map_err(Failure::usage)?;
    let scenario = zonemq_scenario::parse_with_processes(name, &text, processes).map_err(Failure::usage)?;
    if text.parse::<toml::Table>().is_ok_and(|it| it.is_empty()) {
        print_error!(
            "warning: {name} is empty, so it has no faults: `zonemq run leader-kill --print` shows a scenario"
        );
    }
    Ok((text, scenario))
}

/// Warnings about settings that will be ignored, and about expectations that cannot be measured.
pub(crate) fn warnings(scenario: &Scenario) -> Vec<String> {
    let ignored = scenario.ignored_settings().into_iter();
    ignored.chain(unmeasurable(scenario)).collect()
}

fn warn(name: &str, scenario: &Scenario) {
    for warning in warnings(scenario) {
        print_error!("warning: {name}: {warning}");
    }
}

pub(crate) fn is_bundled(name: &str) -> bool {
    name.starts_with(zonemq_scenario::PREFIX) || BUNDLED.iter().any(|(known, _)| *known == name)
}

/// Lists the bundled scenarios with one sentence each.
fn list() -> ExitCode {
    // Headings go only to a terminal, because scripts read each line that is not indented as a scenario's name.
    let heading = |text: &str| {
        if io::stdout().is_terminal() {
            print_line!("{text}\n");
        }
    };
    heading("For your experiments:");
    FOR_USERS.into_iter().for_each(print_entry);
    heading("\nThe tests of zonemq itself:");
    let names = BUNDLED.iter().map(|(name, _)| *name);
    names.filter(|it| !FOR_USERS.contains(it)).for_each(print_entry);
    ExitCode::SUCCESS
}

fn print_entry(name: &str) {
    let Ok((_, scenario)) = load(name) else {
        return;
    };
    let engine = match supported::check(&scenario) {
        Ok(()) => "",
        Err(_) => " (only with --engine sim)",
    };
    let first = scenario.teaches.split(". ").next().unwrap_or_default();
    print_line!("{name}{engine}\n{}", labelled("", first.trim()));
}

async fn on_processes(args: &RunArgs, stop: &mut StopSignal) -> Result<(Timeline, Vec<ExecutedStep>), Failure> {
    let scenario = scenario(args)?;
    supported::check(&scenario)?;
    check_writable(args.report.iter().chain(&args.history))?;
    let test_cluster = if let Some(data) = &args.data {
        let test_cluster = TestCluster::existing(data)?;
        supported::check_targets(&scenario, &test_cluster.places())?;
        test_cluster
    } else {
        supported::check_targets(&scenario, &scenario.cluster.places())?;
        let options = TestCluster::options(scenario.cluster, args.queue_groups.or(scenario.cluster.queue_groups));
        TestCluster::start(options, stop).await?
    };
    let seed = args.seed();
    let names = names(&test_cluster);
    let played = tokio::select! {
        played = play(args, &scenario, seed, &test_cluster, &names) => played,
        () = stop.received() => Err(interrupted()),
    };
    if !test_cluster.is_temporary() {
        // The user's cluster must be left as it was, however the run has ended.
        fault::heal_quietly(&test_cluster.data).await?;
        clients::remove_queues(&scenario.workload, &test_cluster, &names).await?;
    }
    let closed = test_cluster.close().await;
    let (timeline, executed) = played?;
    closed?;
    if let Some(path) = &args.report {
        report_file::write(path, &zonemq_report::render(&timeline))?;
    }
    Ok((timeline, executed))
}

/// Checks before a run that its output files can be written. Existing files are not truncated.
pub(crate) fn check_writable<'p>(files: impl Iterator<Item = &'p PathBuf>) -> Result<(), Failure> {
    for file in files {
        let opened = OpenOptions::new().append(true).create(true).open(file);
        opened.map_err(|error| Failure::Usage(format!("{} cannot be written: {error}", file.display())))?;
    }
    Ok(())
}

/// Reads the scenario, and checks that all of its faults begin before the end of the run.
fn scenario(args: &RunArgs) -> Result<Scenario, Failure> {
    if args.is_failure() {
        return Err(Failure::Usage(format!(
            "{} is a failure of the simulator: repeat it with --engine sim",
            args.name()
        )));
    }
    let (_, mut scenario) = load(args.name())?;
    scenario.cluster.draw_switches(&mut Seeded::new(args.seed(), "switches"));
    if let Some(seconds) = args.seconds() {
        let wanted = Duration::try_from_secs_f64(seconds);
        scenario.run.seconds = wanted.map_err(|error| Failure::Usage(format!("--seconds {seconds}: {error}")))?;
    }
    supported::check_times(&scenario)?;
    Ok(scenario)
}

/// Runs the scenario. Returns what happened, and all executed commands.
async fn play(
    args: &RunArgs,
    scenario: &Scenario,
    seed: u64,
    test_cluster: &TestCluster,
    names: &Names,
) -> Result<(Timeline, Vec<ExecutedStep>), Failure> {
    let mut faults = FaultDriver::prepare(scenario, seed, test_cluster).await?;
    let started = Instant::now();
    let recorder = Recorder::new(Stopwatch::new(move || started.elapsed()));
    let announce = |what: &str| {
        if !args.json {
            results::print_event(recorder.elapsed(), what);
        }
    };
    let nodes = &test_cluster.cluster.nodes;
    let mut clients = Clients::start(scenario, test_cluster, seed, names, recorder.clone()).await?;
    if scenario.run.requests_expire {
        recorder.note_expiry(zonemq_node::Lease::LIMIT);
    }
    let observer = Observer::begin(&test_cluster.folder, nodes, &recorder);
    let set_up = timeout(SET_UP_TIMEOUT, clients.pool.start.until_set_up()).await;
    clients.pool.begin(started.elapsed());
    let client_count = clients.zones.len();
    let node_count = nodes.len();
    announce(&format!("{client_count} clients are working on {node_count} nodes"));
    faults.run(&recorder, |step| announce(&step.describe())).await;

    let mut violations = crashed_nodes(test_cluster)?;
    match fault::heal_quietly(&test_cluster.data).await {
        Ok(_) => {
            announce("all faults are undone, and clients receive the remaining messages");
            if !clients.drain().await {
                violations.push(liveness("the queues were not drained in time".to_owned()));
            }
        }
        Err(failure) => violations.push(liveness(failure.to_string())),
    }
    let rpcs = messages::recorded(nodes, &recorder).await;
    if let Some(file) = &args.history {
        let lines = zonemq_history::write(&recorder.events()).context("an event cannot be written as JSON")?;
        report_file::write(file, &lines)?;
    }
    let history = recorder.history().context("the history is out of order")?;
    let (verdict, summary, lost) = verdict(judge(&history), violations);
    let verdict = match faults.hits.why_untested() {
        Some(reason) if verdict == Verdict::Pass && scenario.has_faults() => Verdict::untested(reason),
        _ => verdict,
    };
    let events = recorder.events();
    let ended = FinishedRun {
        verdict,
        summary,
        lost: Some(lost),
        calls: calls(&events, &clients.zones),
        healed: events.iter().find(|it| it.kind == EventKind::Healed).map(|it| it.at),
        // Senders go on while the faults are undone, which can take seconds and is not part of the experiment.
        measured: scenario.run.seconds,
        seen: observer.end(),
        rpcs,
        took: recorder.elapsed(),
    };
    let title = format!("{} on real processes", args.name());
    let mut timeline = report::timeline(title, scenario, test_cluster, ended, &faults.executed);
    timeline.seed = Some(seed);
    let length = scenario.run.seconds;
    clients.pool.measure(&mut timeline.measurements, &clients.zones, length);
    timeline.expectations = expectations(scenario, &timeline.measurements);
    timeline.warnings.extend(faults.hits.warnings());
    timeline.warnings.extend(clients.pool.warnings());
    timeline.warnings.extend(set_up.is_err().then(|| NOT_SET_UP.to_owned()));
    if scenario.workload.address != ClientAddress::Regional {
        timeline.warn_of_zones_without_senders();
    }
    Ok((timeline, faults.executed))
}

/// Names of queues. In the user's cluster, they have a unique prefix.
fn names(test_cluster: &TestCluster) -> Names {
    let prefix = if test_cluster.is_temporary() {
        String::new()
    } else {
        format!("run-{:08x}-", RealWorld::new().random().next_u64() >> 32)
    };
    Names {
        account: test_cluster.cluster.service.account.clone(),
        region: test_cluster.cluster.service.region.clone(),
        prefix,
    }
}

/// A violation for each node that has ended without being stopped, even if no client has noticed.
fn crashed_nodes(test_cluster: &TestCluster) -> anyhow::Result<Vec<Violation>> {
    let crashed = test_cluster.crashed_nodes()?.into_iter();
    let violations = crashed.map(|name| Violation {
        promise: "a node goes on".to_owned(),
        story: format!("{name} has ended, but was not stopped"),
        ..Violation::default()
    });
    Ok(violations.collect())
}

fn liveness(story: String) -> Violation {
    Violation { promise: "liveness".to_owned(), story, ..Violation::default() }
}
