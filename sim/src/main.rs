//! The simulator: runs a whole cluster in one thread with a simulated network, disk and clock, injects faults, and
//! judges the responses to clients. Runs with the same seed are the same, byte for byte.

#![cfg_attr(target_os = "wasi", allow(dead_code, unused_imports))]

// First, because its macros apply only to the modules that follow it.
#[macro_use]
mod output;

mod args;
mod case;
mod cluster;
mod faults;
mod instructions;
mod invariants;
mod lessons;
mod parallel;
mod report;
mod run;
mod script;
mod scripted_checks;
mod search;
mod world;

use std::process::ExitCode;

use clap::Parser;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;
use zonemq_scenario::{Impossible, ScenarioError};

use crate::args::{Args, RunArgs};
use crate::case::Case;
use crate::report::observer::Observer;
use crate::report::trace::Trace;
use crate::report::{HARNESS_FAILED, timeline};
#[cfg(unix)]
use crate::search::bit_flips;
use crate::search::{bugs, explore, kinds, shrink, syncs};

/// The same allocator as in the server.
#[cfg(unix)]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    match dispatch(&Args::parse()) {
        Ok(code) => code,
        Err(error) => {
            if error.is::<ScenarioError>()
                || error.is::<Impossible>()
                || error.is::<zonemq_workload::InvalidExpectation>()
                || error.is::<shrink::NotBroken>()
                || error.is::<case::ReplacesSource>()
                || error.is::<lessons::BadScript>()
                || error.is::<lessons::BadRule>()
            {
                eprintln!("{error}");
            } else {
                eprintln!("the simulator itself failed: {error:#}");
            }
            ExitCode::from(HARNESS_FAILED)
        }
    }
}

fn dispatch(args: &Args) -> anyhow::Result<ExitCode> {
    anyhow::ensure!(
        zonemq_sim_determinism::IS_SUPPORTED,
        "it can replace the clock and the random numbers of the system only on Linux: run it there, or in a container"
    );
    // Without unwinding, the simulator would abort at the first panic of a node, and print no verdict.
    anyhow::ensure!(
        cfg!(panic = "unwind"),
        "it was built for the server's profile: start it with `cargo sim`, which builds it for its own"
    );
    // The module for browsers is smaller without the other commands.
    #[cfg(target_os = "wasi")]
    return match args {
        Args::Play(args) => lessons::play(args),
        _ => anyhow::bail!("in a browser, it has only the command `play`"),
    };
    #[cfg(unix)]
    match args {
        Args::Run(args) | Args::Replay(args) => run(args),
        Args::Explore(args) => explore::explore("run", args),
        Args::Shrink(args) => shrink::shrink(args),
        Args::Flips(args) => bit_flips::flips(args),
        Args::Syncs(args) => syncs::syncs(args),
        Args::Groups(args) => scripted_checks::check(args),
        Args::Bugs(args) => bugs::find_bugs(args),
        Args::Instructions(args) => instructions::count(args),
        Args::Lecture(args) => lessons::record(args),
        Args::Play(args) => lessons::play(args),
        Args::Faults { seed } => kinds::check_kinds(*seed),
        Args::List => {
            for (name, text) in zonemq_scenario::BUNDLED {
                let scenario = zonemq_scenario::parse(name, text)?;
                let first = scenario.teaches.split(". ").next().unwrap_or_default();
                println!("{name:<24} {first}");
            }
            Ok(ExitCode::SUCCESS)
        }
        Args::Explain { scenario } => {
            println!("{}", case::scenario(scenario)?.teaches.trim());
            Ok(ExitCode::SUCCESS)
        }
    }
}

fn run(args: &RunArgs) -> anyhow::Result<ExitCode> {
    let case = Case::of(&args.case)?;
    for output in [&args.report, &args.history, &args.trace].into_iter().flatten() {
        case::check_output(output)?;
    }
    let scenario = case.scenario()?;
    if let Some(bug) = case.bug()? {
        zonemq_bug_injection::inject(bug);
    }
    let is_traced = args.trace_hash || args.trace.is_some();
    let trace = is_traced.then(|| Trace::begin(args.trace.as_deref())).transpose()?;
    let observer = (args.report.is_some() || !args.brief || !scenario.expect.is_empty()).then(Observer::default);
    let listener = observer.as_ref().filter(|_| args.report.is_some());
    tracing_subscriber::registry().with(trace.as_ref().map(Trace::layer)).with(listener.map(Observer::layer)).init();
    let finished = run::run(&scenario, &case, observer.as_ref())?;
    let timeline = observer.map(|it| timeline::timeline(&case, &scenario, &finished, it.seen()));
    if let Some(timeline) = timeline.as_ref().filter(|_| !args.brief) {
        report::print_summary(args, timeline);
    }
    let expectations = timeline.as_ref().map_or(&[][..], |it| &it.expectations);
    report::print(args, &case, &finished, expectations);
    if let Some(path) = &args.verdict {
        std::fs::write(path, serde_json::to_vec(&finished.verdict)?)?;
    }
    if let (Some(path), Some(timeline)) = (&args.report, &timeline) {
        report::write_page(path, timeline)?;
    }
    if let Some(path) = &args.history {
        report::write_history(path, &finished.events)?;
    }
    if let Some(trace) = trace {
        let (hash, bytes) = trace.finish()?;
        println!("trace {hash} over {bytes} bytes");
    }
    let code = timeline.map_or(finished.verdict.exit_code(), |it| it.exit_code());
    Ok(code.into())
}
