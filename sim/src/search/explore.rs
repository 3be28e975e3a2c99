//! Runs many seeds on all cores, each in its own process.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::{Command, ExitCode};
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::Context;
use parking_lot::Mutex;
use zonemq_report::EXPECTATION_MISSED;

use crate::args::{ExploreArgs, GroupsArgs};
use crate::parallel;
use crate::report::HARNESS_FAILED;
use crate::run::features::Pairs;

/// Runs this command of the simulator with all seeds, and counts their results.
pub(crate) fn explore(command: &str, args: &ExploreArgs) -> anyhow::Result<ExitCode> {
    let program = std::env::current_exe().context("this program's own file is not known")?;
    let total = args.seeds.end - args.seeds.start;
    let bar = parallel::progress(total, "seeds, {eta} left  {msg}")?;

    let should_stop = AtomicBool::new(false);
    let codes: Mutex<BTreeMap<u8, u64>> = Mutex::default();
    let pairs: Mutex<Pairs> = Mutex::default();
    let seeds = args.seeds.clone().take_while(|_| !should_stop.load(Ordering::Relaxed));
    parallel::for_each(args.jobs, seeds, |seed| {
        let run = Run { program: &program, command, scenario: &args.scenario, seed, groups: args.groups };
        let (code, text) = if args.twice { run.twice() } else { run.once(&[]) };
        pairs.lock().add(&text);
        if code != 0 {
            bar.suspend(|| println!("{}", text.trim_end()));
        }
        let mut codes = codes.lock();
        *codes.entry(code).or_default() += 1;
        let failed = codes.iter().filter(|(code, _)| **code != 0).map(|(_, n)| n);
        bar.set_message(format!("{} not passed", failed.sum::<u64>()));
        bar.inc(1);
        if code != 0 && !args.keep_going {
            should_stop.store(true, Ordering::Relaxed);
        }
    });
    bar.finish();
    let codes = codes.into_inner();
    if let Some(report) = pairs.into_inner().report() {
        println!("{report}");
    }
    let count = |code: u8| codes.get(&code).copied().unwrap_or(0);
    println!(
        "{}: {} passed, {} violations, {} unknown, {} failures of the simulator",
        args.scenario,
        count(0),
        count(1),
        count(2),
        count(HARNESS_FAILED),
    );
    if let missed @ 1.. = count(EXPECTATION_MISSED) {
        println!("{missed} more kept all guarantees, but missed an expectation");
    }
    // Priority of results: a broken guarantee, a failure of the simulator, an unknown verdict, an expectation.
    let worst = [1, HARNESS_FAILED, 2, EXPECTATION_MISSED].into_iter().find(|code| count(*code) > 0);
    Ok(ExitCode::from(worst.unwrap_or(0)))
}

/// The run of a seed.
struct Run<'r> {
    program: &'r Path,
    command: &'r str,
    scenario: &'r str,
    seed: u64,
    groups: GroupsArgs,
}

impl Run<'_> {
    /// The exit code and the output.
    fn once(&self, extra_args: &[&str]) -> (u8, String) {
        let Run { program, command, scenario, seed, groups } = self;
        let count = groups.queue_groups.map(|count| format!("--queue-groups={count}"));
        let output = Command::new(program)
            .args([*command, scenario, "--seed", &seed.to_string()])
            .args((*command == "run").then_some("--brief"))
            .args(count)
            .args(groups.spread.then_some("--spread"))
            .args(extra_args)
            .output();
        let output = match output {
            Ok(output) => output,
            Err(error) => return (HARNESS_FAILED, format!("seed {seed} was not run: {error}")),
        };
        let mut text = String::from_utf8_lossy(&output.stdout).into_owned();
        let code = output.status.code();
        match code.and_then(|code| u8::try_from(code).ok()) {
            Some(code) if code < HARNESS_FAILED || code == EXPECTATION_MISSED => (code, text),
            _ => {
                text.push_str(&String::from_utf8_lossy(&output.stderr));
                text = format!("{text}the simulator failed: {scenario} with seed {seed}");
                (HARNESS_FAILED, text)
            }
        }
    }

    /// The result of the first of two runs, which must be equal.
    fn twice(&self) -> (u8, String) {
        let [one, other] = [(); 2].map(|()| self.once(&["--trace-hash"]));
        if one == other {
            return one;
        }
        let text = format!("two runs of {} with seed {} differ:\n{}{}", self.scenario, self.seed, one.1, other.1);
        (HARNESS_FAILED, text)
    }
}
