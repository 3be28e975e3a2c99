//! `cargo sim flips`: flips each bit that one of three nodes has stored, one at a time. Damage must be reported or
//! harmless, no data may be lost, and the node must repair itself from its peers.
//!
//! One process simulates the history of the cluster, and is then forked for each bit. So all trials start from
//! exactly the same state, and do not influence each other.

mod counts;
mod fixture;
mod setup;
mod stored;
mod trial;

use crate::parallel;
use std::collections::VecDeque;
use std::io::{PipeWriter, Write};
use std::process::ExitCode;

use anyhow::{Context, bail, ensure};
use serde::{Deserialize, Serialize};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;
use zonemq_sim_determinism::ProcessCopy;

use self::counts::Counts;
use self::fixture::Fixture;
use self::stored::{BitPosition, Stored};
use self::trial::{DetectedAt, Ending, Outcome};
use crate::args::FlipsArgs;
use crate::report::observer::Observer;

/// Every 37th trial ends by receiving all messages through the node. This is a prime number, so all bits of a byte
/// are included, with any other stride.
const DRAIN_ONE_IN: u64 = 37;

/// The messages of the simulating process, one per line.
#[derive(Serialize, Deserialize)]
enum Progress {
    /// The cluster has been prepared, so the number of trials is known.
    Begun {
        summary: String,
        trials: u64,
    },
    Tried {
        number: u64,
        place: BitPosition,
        outcome: Outcome,
    },
    Failed(String),
}

/// Flips all selected bits and counts the results.
pub(crate) fn flips(args: &FlipsArgs) -> anyhow::Result<ExitCode> {
    // The progress bar must start before other threads, and before time is simulated in this process.
    let mut simulation = ProcessCopy::begin(|pipe| {
        if let Err(error) = simulate(args, pipe) {
            // The reader may have ended.
            let _ = send_progress(pipe, &Progress::Failed(format!("{error:#}")));
        }
    })?;
    let bar = parallel::progress(0, "bits, {eta} left  {msg}")?;
    let mut counts = Counts::default();
    let mut expected = None;
    while let Some(line) = simulation.next_line()? {
        match serde_json::from_str(&line).context("a line of the simulation")? {
            Progress::Begun { summary, trials } => {
                println!("{summary}");
                expected = Some(trials);
                bar.set_length(trials);
            }
            Progress::Tried { number, place, outcome } => {
                counts.add(&place, &outcome);
                if args.bit.is_some() || !outcome.is_good() {
                    bar.suspend(|| show(args, number, &place, &outcome));
                }
                bar.set_message(format!("{} not good", counts.bad()));
                bar.inc(1);
            }
            Progress::Failed(why) => bail!("{why}"),
        }
    }
    simulation.finish()?;
    bar.finish();
    ensure!(expected == Some(counts.trials()), "the simulation ended too early");
    println!("{counts}");
    Ok(ExitCode::from(counts.exit_code()))
}

fn show(args: &FlipsArgs, number: u64, place: &BitPosition, outcome: &Outcome) {
    println!("{place}:");
    let all = [("lost", &outcome.lost), ("not repaired", &outcome.unrepaired), ("told", &outcome.warnings)];
    for (what, texts) in all {
        for text in texts {
            println!("  {what}: {text}");
        }
    }
    if outcome.is_unreported {
        println!("  not told: it is wanted, and damaged without a word");
    }
    if let Some(failure) = &outcome.failure {
        println!("  the simulator failed: {failure}");
    }
    if !outcome.is_good() {
        let FlipsArgs { node, seed, .. } = args;
        let plant = args.plant.map(|bug| format!(" --plant {}", bug.as_str()));
        let plant = plant.unwrap_or_default();
        println!("  again: cargo sim flips --node {node} --seed {seed} --bit {number}{plant}");
    }
}

fn send_progress(pipe: &mut PipeWriter, what: &Progress) -> anyhow::Result<()> {
    let mut line = serde_json::to_string(what)?;
    line.push('\n');
    Ok(pipe.write_all(line.as_bytes())?)
}

/// Simulates the history, and starts a copy of this process for each trial. Between trials, nothing may happen that
/// influences the next one.
fn simulate(args: &FlipsArgs, pipe: &mut PipeWriter) -> anyhow::Result<()> {
    if let Some(bug) = args.plant {
        zonemq_bug_injection::inject(bug);
    }
    let observer = Observer::default();
    let layer = observer.layer_of_warnings();
    tracing_subscriber::registry().with(layer).init();
    let mut fixture = Fixture::play(&args.node, args.seed, observer)?;
    let stored = Stored::of(&fixture);
    let bits = stored.bits();
    let stride = usize::try_from(args.stride).unwrap_or(usize::MAX);
    let is_wanted = |number: &u64| {
        let is_wanted_in = |place: BitPosition| args.file.iter().any(|end| place.is_in(end));
        args.file.is_empty() || stored.place(*number).is_some_and(is_wanted_in)
    };
    let strided = || (args.offset..bits).step_by(stride).filter(is_wanted);
    let numbers: Vec<u64> = match args.bit {
        Some(bit) => vec![bit],
        None => strided().collect(),
    };
    ensure!(
        numbers.last().is_some_and(|last| *last < bits),
        "there is no such bit: there are {bits}, in the files that are listed without --file"
    );
    let jobs = parallel::count(args.jobs);
    if args.plant.is_none() {
        check_without_flip(&mut fixture)?;
    }
    let summary = stored.summary(&fixture);
    let trials = numbers.len() as u64;
    send_progress(pipe, &Progress::Begun { summary, trials })?;
    let mut running: VecDeque<(u64, BitPosition, ProcessCopy)> = VecDeque::new();
    for number in numbers {
        if running.len() == jobs {
            collect(&mut running, pipe)?;
        }
        let place = stored.place(number).context("a bit of the store")?;
        let is_drained = args.bit.is_some() || number % DRAIN_ONE_IN == 0;
        let ending = if is_drained { Ending::Drained } else { Ending::NotDrained };
        let copy = begin(&mut fixture, Some(&place), ending)?;
        running.push_back((number, place, copy));
    }
    while !running.is_empty() {
        collect(&mut running, pipe)?;
    }
    Ok(())
}

/// Starts a copy of this process that runs one trial.
fn begin(fixture: &mut Fixture, place: Option<&BitPosition>, ending: Ending) -> std::io::Result<ProcessCopy> {
    ProcessCopy::begin(|pipe| {
        let outcome = trial::run(fixture, place, ending);
        let line = serde_json::to_string(&outcome).unwrap_or_default();
        // A trial without a message has failed.
        let _ = writeln!(pipe, "{line}");
    })
}

fn collect(running: &mut VecDeque<(u64, BitPosition, ProcessCopy)>, pipe: &mut PipeWriter) -> anyhow::Result<()> {
    let Some((number, place, copy)) = running.pop_front() else {
        return Ok(());
    };
    let outcome =
        outcome(copy).unwrap_or_else(|error| Outcome { failure: Some(format!("{error:#}")), ..Outcome::default() });
    let tried = Progress::Tried { number, place, outcome };
    send_progress(pipe, &tried)
}

fn outcome(mut copy: ProcessCopy) -> anyhow::Result<Outcome> {
    let line = copy.next_line()?;
    copy.finish()?;
    let line = line.context("the trial told nothing")?;
    Ok(serde_json::from_str(&line)?)
}

/// Checks that a trial without a flip reports nothing and loses nothing. Otherwise trials prove nothing.
fn check_without_flip(fixture: &mut Fixture) -> anyhow::Result<()> {
    let outcome = outcome(begin(fixture, None, Ending::Drained)?)?;
    let is_quiet = outcome.notice == DetectedAt::Never && outcome.warnings.is_empty();
    if !outcome.is_good() || !is_quiet || !outcome.is_drained {
        bail!("without a flip it is not as it should be: {outcome:?}");
    }
    Ok(())
}
