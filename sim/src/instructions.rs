//! Counts the instructions that a message costs, summed over all nodes. Rates depend on the machine and its load; this
//! count does not, so it shows what a change of the code costs.
//!
//! Two runs under valgrind differ only in their length. The difference of their counts, divided by the number of
//! messages that the longer run sent in addition, leaves out the start of the cluster.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::{Command, ExitCode};
use std::time::Duration;

use anyhow::{Context, ensure};
use serde::Deserialize;
use zonemq_history::event::Operation;
use zonemq_history::{End, History};
use zonemq_recording::Recorder;
use zonemq_scenario::{Load, Size, Store};
use zonemq_sim_determinism as determinism;

use crate::args::InstructionsArgs;
use zonemq_workload::ClientPool;

use crate::cluster::Cluster;
use crate::cluster::builds::Builds;
use crate::run::simulation;
use crate::run::workload;
use crate::world::{EPOCH, last_step};

const SEED: u64 = 1;
const CLIENT_HOSTS: u64 = 3;
/// The number of senders, and also the number of clients that receive and delete. None of them pauses.
const CLIENTS: u64 = 6;
/// Simulated time. Under valgrind, a simulated second takes half a minute.
const SHORT_RUN: Duration = Duration::from_millis(300);
const LONG_RUN: Duration = Duration::from_secs(1);
/// The crates of the simulation itself and of its clients, whose instructions are not counted.
const HARNESS_CRATES: [&str; 6] =
    ["turmoil", "zonemq_history", "zonemq_scenario", "zonemq_sim", "zonemq_sim_determinism", "zonemq_workload"];
/// The count may exceed the recorded one by this much.
const TOLERANCE_PERCENT: u64 = 5;

/// An earlier count, read from the file of `--recorded`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Recorded {
    instructions_per_message: u64,
}

/// Instructions by crate.
type Counts = BTreeMap<String, u64>;

/// Prints the instructions for each message by crate, and compares their sum with the recorded one.
pub(crate) fn count(args: &InstructionsArgs) -> anyhow::Result<ExitCode> {
    if let Some(millis) = args.work_for_millis {
        let busy = Duration::from_millis(millis);
        println!("{}", send_for(busy, args.without_recording)?);
        return Ok(ExitCode::SUCCESS);
    }
    let folder = tempfile::tempdir().context("a folder for the counts")?;
    let (short, short_messages) = run(args, folder.path(), SHORT_RUN)?;
    let (long, long_messages) = run(args, folder.path(), LONG_RUN)?;
    ensure!(
        long_messages > short_messages,
        "the longer run sent no more messages: {short_messages} and {long_messages}"
    );
    let messages = long_messages - short_messages;
    let mut counts: Vec<(u64, &str)> = long
        .iter()
        .map(|(name, count)| {
            let before = short.get(name).copied().unwrap_or_default();
            (count.saturating_sub(before) / messages, name.as_str())
        })
        .filter(|(count, _)| *count > 0)
        .collect();
    counts.sort_unstable_by(|one, other| other.cmp(one));
    for (count, name) in &counts {
        println!("{count:>9}  {name}");
    }
    let total: u64 = counts.iter().map(|(count, _)| count).sum();
    println!("{total:>9}  instructions for each of {messages} messages, sent, received and deleted");
    let Some(path) = &args.recorded else {
        return Ok(ExitCode::SUCCESS);
    };
    let text = crate::case::read(path).with_context(|| path.display().to_string())?;
    let recorded: Recorded = toml::from_str(&text).with_context(|| path.display().to_string())?;
    let before = recorded.instructions_per_message;
    if total * 100 <= before * (100 + TOLERANCE_PERCENT) {
        return Ok(ExitCode::SUCCESS);
    }
    println!(
        "This is over {TOLERANCE_PERCENT} % more than the {before} instructions in {}.\n\
         If the change is worth it, write the new count there, and the reason into the commit.",
        path.display()
    );
    Ok(ExitCode::FAILURE)
}

/// Lets clients work without faults, and returns the number of messages whose sending was acknowledged.
fn send_for(busy: Duration, without_recording: bool) -> anyhow::Result<usize> {
    let load = Load { senders: CLIENTS, receivers: CLIENTS, send_pause_millis: 0, ..Load::default() };
    let size = Size::default();
    let store = Store::default();
    let recorder = if without_recording { Recorder::default } else { || Recorder::new(last_step) };
    let sim = simulation(SEED);
    let mut cluster = Cluster::start(sim, SEED, size, store.into(), CLIENT_HOSTS, Builds::Newest, recorder);
    let pool = ClientPool::new(&load, workload::recorder());
    let clients = workload::workers(&cluster, &pool, &load, (SEED, None));
    workload::start(&mut cluster, clients, Vec::new());
    while cluster.now() < busy {
        cluster.step()?;
        determinism::advance(EPOCH + cluster.now());
    }
    let mut history = History::default();
    for event in pool.recorder.events() {
        history.push(event)?;
    }
    let sent = history.calls().iter().map(|call| match (&call.operation, &call.end) {
        (Operation::Send { messages, .. }, End::Ok(_)) => messages.len(),
        _ => 0,
    });
    Ok(sent.sum())
}

/// Runs the clients for this time under valgrind. Returns the instructions by crate, and the number of messages.
fn run(args: &InstructionsArgs, folder: &Path, busy: Duration) -> anyhow::Result<(Counts, u64)> {
    let program = std::env::current_exe().context("this program's own file is not known")?;
    let counted = folder.join("callgrind");
    let valgrind = &args.valgrind;
    let output = Command::new(valgrind)
        .arg("--tool=callgrind")
        .arg(format!("--callgrind-out-file={}", counted.display()))
        .arg(program)
        .args(["instructions", "--work-for-millis", &busy.as_millis().to_string()])
        .args(args.without_recording.then_some("--without-recording"))
        .output()
        .with_context(|| format!("{} does not start; on Debian: apt install valgrind", valgrind.display()))?;
    let printed = String::from_utf8_lossy(&output.stdout);
    let sent = printed
        .trim()
        .parse()
        .with_context(|| format!("a run under valgrind failed: {}", String::from_utf8_lossy(&output.stderr)))?;
    let counted = std::fs::read_to_string(&counted).context("valgrind's counts")?;
    Ok((by_crate(&counted), sent))
}

/// Sums the instructions of the nodes' functions by the crate that they belong to.
///
/// In callgrind's format, `fn=(7) name` starts a function, and `fn=(7)` continues it later. Lines that start with a
/// position have a number of instructions. The line after `calls=` repeats those of the called function.
fn by_crate(text: &str) -> Counts {
    let mut names: BTreeMap<&str, &str> = BTreeMap::new();
    let mut counts = Counts::new();
    let mut function = "";
    let mut follows_call = false;
    for line in text.lines() {
        if let Some((kind @ ("fn" | "cfn"), named)) = line.split_once('=') {
            let (id, name) = named.split_once(' ').unwrap_or((named, ""));
            if !name.is_empty() {
                names.insert(id, name);
            }
            if kind == "fn" {
                function = id;
            }
        } else if line.starts_with("calls=") {
            follows_call = true;
        } else if line.starts_with(|first: char| first.is_ascii_digit() || "+-*".contains(first)) {
            let count = line.split(' ').nth(1).and_then(|count| count.parse::<u64>().ok());
            let name = crate_of(names.get(function).unwrap_or(&""));
            if !std::mem::take(&mut follows_call) && !HARNESS_CRATES.contains(&name) {
                *counts.entry(name.to_owned()).or_default() += count.unwrap_or_default();
            }
        }
    }
    counts
}

/// The crate of a function such as `<alloc::vec::Vec<T> as core::clone::Clone>::clone`. Functions of C belong to `libc`.
fn crate_of(function: &str) -> &str {
    let is_name = |character: char| character.is_alphanumeric() || character == '_';
    let end = function.find("::").unwrap_or_default();
    let start = function[..end].rfind(|character| !is_name(character)).map_or(0, |before| before + 1);
    if start == end { "libc" } else { &function[start..end] }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn instruction_counts_are_attributed_to_the_crate_of_their_function() {
        let text = "\
fn=(1) <zonemq_queue::state::State>::apply
12 30
cfn=(2) <alloc::vec::Vec<T> as core::clone::Clone>::clone
calls=1 7
12 500
+3 4
fn=(2)
7 500
fn=(3) zonemq_sim::run::run
1 9
fn=(4) memcpy
1 2
";
        let expected = [("alloc", 500), ("libc", 2), ("zonemq_queue", 34)];
        let expected = expected.map(|(name, count)| (name.to_owned(), count));
        assert_eq!(by_crate(text), Counts::from(expected));
    }
}
