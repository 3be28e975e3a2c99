//! `cargo sim syncs`: fails each call of a run that makes data durable, one per run, and judges each run. If a node
//! ignores such an error, a loss of power can lose acknowledged messages.

use std::fmt;
use std::path::PathBuf;
use std::process::{Command, ExitCode};
use std::str::FromStr;

use anyhow::{Context, bail};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use zonemq_bug_injection::Bug;
use zonemq_world::World;

use crate::args::SyncsArgs;
use crate::cluster::Cluster;
use crate::parallel;
use crate::report::HARNESS_FAILED;
use crate::search::kinds::count;

/// A call that fails: the node, and the number of the call, counted over all restarts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(crate) struct FailingSync {
    node: String,
    number: u64,
}

impl FailingSync {
    /// Lets this call fail.
    pub(crate) fn arm(&self, cluster: &Cluster) -> anyhow::Result<()> {
        let mut hosts = cluster.hosts.iter();
        let host =
            hosts.find(|host| host.name == self.node).with_context(|| format!("there is no node {}", self.node))?;
        host.world.disk().fail_sync(self.number);
        Ok(())
    }
}

impl fmt::Display for FailingSync {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.node, self.number)
    }
}

impl FromStr for FailingSync {
    type Err = String;

    fn from_str(text: &str) -> Result<FailingSync, String> {
        let parsed = text.split_once(':').and_then(|(node, number)| {
            let number = number.parse().ok().filter(|number| *number > 0)?;
            let node = node.to_owned();
            Some(FailingSync { node, number })
        });
        parsed.ok_or_else(|| "write it like n1:17".to_owned())
    }
}

impl TryFrom<String> for FailingSync {
    type Error = String;

    fn try_from(text: String) -> Result<FailingSync, String> {
        text.parse()
    }
}

impl From<FailingSync> for String {
    fn from(failing: FailingSync) -> String {
        failing.to_string()
    }
}

/// The name of the counter for the calls of a node.
pub(crate) fn counter(node: &str) -> String {
    format!("disk: syncs of {node}")
}

/// Counts the calls of a run, repeats the run once for each, and counts the results.
pub(crate) fn syncs(args: &SyncsArgs) -> anyhow::Result<ExitCode> {
    let runs = Runs {
        program: std::env::current_exe().context("this program's own file is not known")?,
        scenario: &args.scenario,
        seed: args.seed,
        plant: args.plant,
    };
    let calls = runs.calls(args.node.as_deref())?;
    let stride = usize::try_from(args.stride).unwrap_or(usize::MAX);
    let calls: Vec<FailingSync> = calls.into_iter().step_by(stride).collect();
    let bar = parallel::progress(calls.len() as u64, "calls, {eta} left  {msg}")?;

    let counts: Mutex<Counts> = Mutex::default();
    parallel::for_each(args.jobs, calls.iter(), |call| {
        let result = runs.run_failing(call);
        if result.code != 0 {
            bar.suspend(|| println!("{}", result.text.trim_end()));
        }
        let mut counts = counts.lock();
        counts.add(&result);
        bar.set_message(format!("{} not passed", counts.not_passed()));
        bar.inc(1);
    });
    bar.finish();
    let counts = counts.into_inner();
    println!("{counts}");
    Ok(ExitCode::from(counts.exit_code()))
}

/// Numbers of runs by result.
#[derive(Debug, Default)]
struct Counts {
    passed: u64,
    violations: u64,
    unknown: u64,
    failures: u64,
    /// Number of runs in which the call belonged to the log.
    log_calls: u64,
    /// Number of these runs in which a node stopped by itself.
    stopped: u64,
}

impl Counts {
    fn add(&mut self, result: &RunResult) {
        match result.code {
            0 => self.passed += 1,
            1 => self.violations += 1,
            2 => self.unknown += 1,
            _ => self.failures += 1,
        }
        self.log_calls += u64::from(result.call == Call::OfLog);
        self.stopped += u64::from(result.call == Call::OfLog && result.stops > 0);
    }

    fn not_passed(&self) -> u64 {
        self.violations + self.unknown + self.failures
    }

    fn exit_code(&self) -> u8 {
        // Priority of results, as in `explore`: a broken guarantee, a failure of the simulator, an unknown verdict.
        if self.violations > 0 {
            1
        } else if self.failures > 0 {
            HARNESS_FAILED
        } else if self.unknown > 0 {
            2
        } else {
            0
        }
    }
}

impl fmt::Display for Counts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let total = self.passed + self.not_passed();
        let Counts { passed, violations, unknown, failures, log_calls, stopped } = self;
        write!(
            f,
            "{total} sync calls failed once each: {passed} passed, {violations} violations, \
             {unknown} unknown, {failures} failures of the simulator; {log_calls} of the calls were \
             on the log, and the node stopped after {stopped} of these"
        )
    }
}

/// The file to which the failed call belonged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Call {
    OfLog,
    OfSnapshots,
}

/// The result of a run.
struct RunResult {
    code: u8,
    call: Call,
    /// Number of nodes that stopped by themselves.
    stops: u64,
    text: String,
}

struct Runs<'r> {
    program: PathBuf,
    scenario: &'r str,
    seed: u64,
    plant: Option<Bug>,
}

impl Runs<'_> {
    fn command(&self) -> Command {
        let mut command = Command::new(&self.program);
        command.args(["run", self.scenario, "--verbose", "--brief"]);
        command.args(["--seed", &self.seed.to_string()]);
        if let Some(bug) = self.plant {
            command.args(["--plant", bug.as_str()]);
        }
        command
    }

    /// All calls of a node, or of all nodes, in a run without failures.
    fn calls(&self, only: Option<&str>) -> anyhow::Result<Vec<FailingSync>> {
        let output = self.command().output();
        let output = output.context("the first run was not run")?;
        let stdout = String::from_utf8_lossy(&output.stdout);
        if output.status.code() != Some(0) {
            let errors = String::from_utf8_lossy(&output.stderr);
            bail!("the run does not pass when no call fails:\n{stdout}{errors}");
        }
        let mut calls = Vec::new();
        let nodes = (1_u64..).map(|number| format!("n{number}"));
        let counted = nodes.map_while(|node| Some((count(&stdout, &counter(&node))?, node)));
        for (count, node) in counted {
            if only.is_none_or(|only| only == node) {
                calls.extend((1..=count).map(|number| FailingSync { node: node.clone(), number }));
            }
        }
        if calls.is_empty() {
            bail!("there is no such node, or it makes nothing durable");
        }
        Ok(calls)
    }

    /// Runs the scenario with this failed call.
    fn run_failing(&self, call: &FailingSync) -> RunResult {
        let mut command = self.command();
        let output = command.args(["--failing-sync", &call.to_string()]).output();
        let failed = |text: String| RunResult {
            code: HARNESS_FAILED,
            call: Call::OfSnapshots,
            stops: 0,
            text: format!("{text}the simulator failed: sync call {call}"),
        };
        let output = match output {
            Ok(output) => output,
            Err(error) => return failed(format!("{error}\n")),
        };
        let stdout = String::from_utf8_lossy(&output.stdout);
        let code = output.status.code().and_then(|code| u8::try_from(code).ok());
        let code = code.filter(|code| *code < HARNESS_FAILED);
        // All runs are the same until the call. If no call failed, the run proves nothing.
        let (Some(code), Some(1)) = (code, count(&stdout, "disk: syncs failed")) else {
            return failed(format!("{stdout}{}", String::from_utf8_lossy(&output.stderr)));
        };
        let log_calls = count(&stdout, "disk: syncs of the log failed");
        RunResult {
            code,
            call: log_calls.map_or(Call::OfSnapshots, |_| Call::OfLog),
            stops: count(&stdout, "node: gave up by itself").unwrap_or(0),
            text: verdict(&stdout),
        }
    }
}

/// The end of the verbose output of a run.
fn verdict(stdout: &str) -> String {
    let begins = |line: &&str| {
        let words = ["pass: ", "violation: ", "unknown: "];
        words.iter().any(|word| line.starts_with(word))
    };
    let lines: Vec<&str> = stdout.lines().skip_while(|line| !begins(line)).collect();
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failing_sync_argument_round_trips_through_text() {
        let failing: FailingSync = "n1:17".parse().unwrap();
        assert_eq!(failing.to_string(), "n1:17");
        for text in ["n1", "n1:0", "n1:x", "17"] {
            assert!(text.parse::<FailingSync>().is_err(), "{text}");
        }
    }
}
