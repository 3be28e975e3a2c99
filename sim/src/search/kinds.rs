//! `cargo sim faults`: checks that each kind of fault takes effect in its own scenario.

use std::path::Path;
use std::process::{Command, ExitCode, Output};

use anyhow::Context;
use zonemq_scenario::{Kind, PREFIX};

use crate::report::HARNESS_FAILED;

/// Most kinds take effect in this time. The others get the whole time of their scenario.
const ENOUGH_SECONDS: &str = "5";

fn run(program: &Path, kind: Kind, seed: u64, extra_args: &[&str]) -> anyhow::Result<Output> {
    Command::new(program)
        .args(["run", &format!("{PREFIX}{kind}"), "--verbose", "--brief"])
        .args(["--seed", &seed.to_string()])
        .args(extra_args)
        .output()
        .with_context(|| format!("the scenario of {kind} was not run"))
}

/// An effect of this kind of fault that the run has counted, with its count.
fn effect_in(output: &Output, kind: Kind) -> Option<(&'static str, u64)> {
    let stdout = String::from_utf8_lossy(&output.stdout);
    let mut effects = kind.evidence().iter();
    effects.find_map(|effect| Some((*effect, count(&stdout, effect)?)))
}

/// Runs the scenario of each kind. Fails if a kind has no effect, or breaks a guarantee.
pub(crate) fn check_kinds(seed: u64) -> anyhow::Result<ExitCode> {
    let program = std::env::current_exe().context("this program's own file is not known")?;
    let mut effective = 0;
    let kinds: Vec<Kind> = Kind::ALL.into_iter().filter(|it| *it != Kind::FailService).collect();
    for &kind in &kinds {
        let mut output = run(&program, kind, seed, &["--seconds", ENOUGH_SECONDS])?;
        let mut counted = effect_in(&output, kind);
        if counted.is_none() {
            output = run(&program, kind, seed, &[])?;
            counted = effect_in(&output, kind);
        }
        let verdict = match output.status.code() {
            Some(0) => "pass",
            Some(1) => "VIOLATION",
            Some(2) => "unknown",
            _ => "the simulator failed",
        };
        match counted {
            Some((effect, count)) => println!("{:<20} {count:>8}  {effect:<40} {verdict}", kind.to_string()),
            None => println!("{:<20} {:>8}  {:<40} {verdict}", kind.to_string(), 0, "had no effect"),
        }
        let code = output.status.code();
        effective += usize::from(counted.is_some() && matches!(code, Some(0 | 2)));
    }
    println!("{effective} of {} kinds took effect", kinds.len());
    let all_effective = effective == kinds.len();
    Ok(if all_effective { ExitCode::SUCCESS } else { ExitCode::from(HARNESS_FAILED) })
}

/// The count of an effect in the output of a run; `None` if it did not happen.
pub(crate) fn count(stdout: &str, effect: &str) -> Option<u64> {
    stdout
        .lines()
        .filter_map(|line| line.trim().split_once("  "))
        .find(|(_, name)| *name == effect)
        .and_then(|(count, _)| count.parse().ok())
        .filter(|count| *count > 0)
}
