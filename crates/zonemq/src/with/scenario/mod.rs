//! `zonemq with --scenario`: runs a command at a regional address while the faults of a scenario happen, and prints a
//! summary of its requests. It can also measure the requests, and check the scenario's expectations.

mod ledger;
mod leftovers;
mod results;
mod summary;
mod traffic;

use std::process::ExitCode;
use std::time::Duration;

use ::http::HeaderValue;
use ::http::header::USER_AGENT;
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;
use zonemq_edge::emulator::bridge::AGENT_OF_SETTINGS;
use zonemq_edge::emulator::forwarding::ServiceCall;
use zonemq_faults::FaultError;
use zonemq_regional::Traffic;
use zonemq_scenario::{Kind, Links, Load, Scenario, Target};
use zonemq_trigger::USER_AGENT as TRIGGER;
use zonemq_workload::{Recorder, Stopwatch, check_expectations};

use self::ledger::Ledger;
use self::summary::Summary;
use self::traffic::Requests;
use crate::failure::Failure;
use crate::files::report_file;
use crate::lab::fault;
use crate::lab::run::fault_driver::FaultDriver;
use crate::lab::run::observer::Observer;
use crate::lab::run::test_cluster::TestCluster;
use crate::lab::run::{self, DEFAULT_SEED, Engine, messages};
use crate::terminal::output::{print_error, print_line};
use crate::with::WithArgs;
use crate::with::runner::{Entry, Runner};

/// The capacity of the channel for requests that have ended, and are not in the ledger yet.
const WAITING_REQUESTS: usize = 256;

/// Returns the command's exit code if the command has failed. Otherwise the code says whether the scenario's
/// expectations were met.
pub(crate) async fn run(args: WithArgs) -> Result<ExitCode, Failure> {
    let name = args.scenario.as_deref().unwrap_or_default();
    let scenario = scenario(name, args.has_other_services())?;
    let outputs = args.report.iter().chain(&args.json);
    for output in outputs.clone() {
        report_file::check_output(output, [name])?;
    }
    if let (Some(report), Some(json)) = (&args.report, &args.json)
        && report_file::will_be_same(report, json)
    {
        return Err(Failure::usage("--report and --json name the same file"));
    }
    run::check_writable(outputs)?;
    let (up, queues) = args.options_of_up()?;
    let (traffic, requests) = mpsc::channel(WAITING_REQUESTS);
    let entry = Entry::Regional {
        // The router repeats nothing, because a scenario tests the application's own retries, which it needs at AWS and
        // behind other proxies.
        repeats: false,
        traffic: Some(traffic),
    };
    let mut runner = args.runner(up, queues.as_ref(), entry)?;
    let size = scenario.cluster;
    let test_cluster = TestCluster::build(size, size.queue_groups, &runner.up, &mut runner.stop);
    let test_cluster = test_cluster.await?;
    let code = play(&args, &scenario, &test_cluster, &mut runner, requests).await;
    test_cluster.close().await?;
    Ok(code?.map_or(ExitCode::FAILURE, ExitCode::from))
}

/// Reads a scenario, without its clients.
fn scenario(name: &str, has_other_services: bool) -> Result<Scenario, Failure> {
    let (_, mut scenario) = run::load(name)?;
    for setting in scenario.ignored_settings() {
        print_error!("warning: {name}: {setting}");
    }
    let load = Load { deadline_millis: scenario.workload.deadline_millis, ..Load::default() };
    if !run::is_bundled(name) && scenario.workload != load {
        print_error!("warning: the workload of {name} is ignored, because the command takes the place of its clients");
    }
    scenario.workload = load;
    if let Some(kind) = scenario.kinds().into_iter().find(|it| it.hits_workers()) {
        return Err(Failure::Usage(format!(
            "{kind} happens only to the workers of `zonemq run`, and not to a command: try the scenario zone-loss"
        )));
    }
    check_expectations(&scenario).map_err(Failure::usage)?;
    scenario.check_times().map_err(Failure::usage)?;
    let mut cluster_scenario = scenario.clone();
    for fault in cluster_scenario.fault.extract_if(.., |it| it.kind == Kind::FailService) {
        check_service(&fault.target, has_other_services).map_err(Failure::Usage)?;
    }
    run::check_possible(&cluster_scenario, Engine::Real).map_err(|failure| {
        Failure::Usage(format!("{failure}. A command needs real processes: `zonemq run` lists the scenarios for them"))
    })?;
    Ok(scenario)
}

fn check_service(target: &Links, has_other_services: bool) -> Result<(), String> {
    let Links::Of(Target::Service(service)) = target else {
        return Err(format!("the target of fail-service is a service, such as dynamodb, and not {target}"));
    };
    zonemq_faults::check_service(service, 1.0).map_err(|why| why.to_string())?;
    has_other_services.then_some(()).ok_or_else(|| FaultError::NoOtherServices.to_string())
}

/// Whether the bridge to `MiniStack` has sent a request for a stack or an alarm. Events that the bridge delivers count
/// as requests of the application.
fn is_for_settings(user_agent: Option<&HeaderValue>) -> bool {
    user_agent.is_some_and(|it| it.as_bytes().starts_with(AGENT_OF_SETTINGS.as_bytes()))
}

async fn play(
    args: &WithArgs,
    scenario: &Scenario,
    test_cluster: &TestCluster,
    runner: &mut Runner,
    mut traffic: mpsc::Receiver<Traffic>,
) -> Result<Option<u8>, Failure> {
    let seed = args.seed.unwrap_or(DEFAULT_SEED);
    let mut faults = FaultDriver::prepare(scenario, seed, test_cluster).await?;
    let is_measured = args.report.is_some() || args.json.is_some() || !scenario.expect.is_empty();
    let mut ledger = Ledger::default();
    let mut requests = Requests::default();
    // The clock begins with the first request, so that the time in which the command starts does not count.
    let first_request = watch::Sender::new(None::<Instant>);
    let origin = first_request.subscribe();
    let elapsed = move || origin.borrow().map_or(Duration::ZERO, |it| it.elapsed());
    let recorder = Recorder::new(Stopwatch::new(elapsed));
    let nodes = &test_cluster.cluster.nodes;
    let observer = is_measured.then(|| Observer::begin(&test_cluster.folder, nodes, &recorder));
    let mut note = |traffic: Traffic| match traffic {
        Traffic::OtherService(ServiceCall { service, has_failed }) => {
            // A call of another service starts the clock only if the scenario lets that service fail. Most such calls
            // belong to a deployment, which should not use up the scenario's time.
            let target = Links::Of(Target::Service(service.clone()));
            if scenario.fault.iter().any(|it| it.target == target) {
                let origin = (*first_request.borrow()).unwrap_or_else(Instant::now);
                first_request.send_if_modified(|first| first.replace(origin).is_none());
                ledger.note_service_call(service, has_failed, origin.elapsed());
            }
        }
        // Requests of triggers do not start the clock: they poll from the start, whatever the command does.
        Traffic::Began { user_agent } => {
            let is_first = first_request.borrow().is_none() && !is_for_settings(user_agent.as_ref());
            if is_first && user_agent.is_none_or(|it| it != TRIGGER) {
                first_request.send_replace(Some(Instant::now()));
            }
        }
        Traffic::Ended(exchange) if is_for_settings(exchange.request.headers().get(USER_AGENT)) => {}
        Traffic::Ended(exchange) => {
            let Some(origin) = *first_request.borrow() else {
                return;
            };
            let began = exchange.began.duration_since(origin);
            ledger.note(&exchange, began);
            if is_measured {
                requests.note(&exchange, began);
            }
        }
    };
    let record_traffic = async {
        while let Some(traffic) = traffic.recv().await {
            note(traffic);
        }
    };
    let inject_faults = async {
        if first_request.subscribe().wait_for(Option::is_some).await.is_ok() {
            faults.run(&recorder, |_| {}).await;
            // An error can be ignored: the attempt after the command fails too, and reports it.
            let _ = fault::heal_quietly(&test_cluster.data).await;
        }
        std::future::pending().await
    };
    let code = tokio::select! {
        code = runner.run_command(&test_cluster.folder, &test_cluster.cluster, None) => code?,
        ((), never) = async { tokio::join!(record_traffic, inject_faults) } => never,
    };
    let took = recorder.elapsed();
    let watched = observer.map(Observer::end);
    while let Ok(traffic) = traffic.try_recv() {
        note(traffic);
    }
    let leftovers = tokio::select! {
        found = leftovers::of(test_cluster, is_measured.then_some(&recorder)) => found.map_err(|it| it.to_string()),
        () = runner.stop.received() => Err("the command was interrupted".to_owned()),
    };
    let summary = Summary { faults: &faults, ledger: &ledger, leftovers };
    print_line!("\n{}", summary.lines().join("\n"));
    let Some(watched) = watched else {
        return Ok(code);
    };
    let rpcs = match args.report {
        Some(_) => messages::recorded(nodes, &recorder).await,
        None => Ok(Vec::new()),
    };
    let timeline = results::timeline(args, test_cluster, &summary, requests, (took, watched, rpcs));
    let verdict_code = results::publish(args, &timeline, &faults.executed)?;
    Ok(code.map(|command_code| if command_code == 0 { verdict_code } else { command_code }))
}
