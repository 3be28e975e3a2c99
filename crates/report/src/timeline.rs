//! The data of a run that the page shows.
//!
//! The simulator and `zonemq run` create it. Times are microseconds on the scenario's clock, and nodes are
//! identified by their index in [`Timeline::nodes`].

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use zonemq_recording::{Node, Progress, RoleChange, Rpc};

use crate::application::CommandRun;
use crate::expectation::{EXPECTATION_MISSED, Expectation};
use crate::group_leaders::LeaderChange;
use crate::measurements::Measurements;

/// The maximum number of messages between nodes in a report. More would make the page slow.
const MAX_RPCS: usize = 60_000;

/// The data of a run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct Timeline {
    pub scenario: String,
    /// The scenario's description.
    pub teaches: String,
    /// The question that the scenario asks.
    #[serde(default)]
    pub question: String,
    /// The values that a sweep has given this run, such as `fault.0.amount=5`.
    #[serde(default)]
    pub settings: Option<String>,
    /// The bug that the nodes had on purpose.
    #[serde(default)]
    pub planted_bug: Option<PlantedBug>,
    /// Sentences about the other settings of the nodes that the seed has changed.
    #[serde(default)]
    pub conditions: Vec<String>,
    /// The seed, if there is one. On real processes, it does not decide the timing.
    pub seed: Option<u64>,
    /// The command that repeats the run.
    pub replay: Option<String>,
    /// The user's command, if it has taken the place of the scenario's clients.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub command: Option<CommandRun>,
    pub verdict: Verdict,
    /// The limits that the scenario sets for figures.
    #[serde(default)]
    pub expectations: Vec<Expectation>,
    /// The judge's counts in one sentence.
    pub summary: String,
    /// Duration of the run.
    pub end: u64,
    /// The time when all faults were undone, if they were.
    pub healed: Option<u64>,
    /// The nodes, ordered by zone, as the diagram shows them.
    pub nodes: Vec<Node>,
    /// Changes of roles, ordered by time.
    pub roles: Vec<RoleChange>,
    /// Changes of the leaders of queue groups. Roles and log positions are those of the cluster's own group.
    #[serde(default)]
    pub group_leaders: Vec<LeaderChange>,
    /// Where the run differed from its scenario, in sentences.
    #[serde(default)]
    pub warnings: Vec<String>,
    /// Faults, ordered by start time.
    pub faults: Vec<Fault>,
    /// Samples of log positions, ordered by time.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub progress: Vec<Progress>,
    /// Messages between nodes, ordered by the time when they were sent.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rpcs: Vec<Rpc>,
    /// Requests of clients, ordered by start time.
    pub calls: Vec<Call>,
    /// Rate, latency and gaps of sends.
    #[serde(default)]
    pub measurements: Measurements,
    /// Log lines of nodes, ordered by time.
    pub logs: Vec<LogLine>,
    /// Effects of faults with their counts.
    pub coverage: Vec<(String, u64)>,
    /// Data that was left out, with a sentence for each kind.
    pub left_out: Vec<String>,
}

impl Timeline {
    /// The scenario, with the values of a sweep and the planted bug.
    pub(crate) fn title(&self) -> String {
        let bug = self.planted_bug.as_ref().map(|it| format!("the planted bug {}", it.name));
        let changes: Vec<String> = self.settings.iter().cloned().chain(bug).collect();
        if changes.is_empty() {
            return self.scenario.clone();
        }
        format!("{} with {}", self.scenario, changes.join(" and "))
    }

    /// The figures and the warnings for a terminal.
    pub fn lines(&self) -> Vec<String> {
        let mut lines = self.measurements.lines();
        lines.extend(self.leaders_line());
        lines.extend(self.opening().into_iter().filter(|_| self.measurements.queue.is_some()));
        lines.extend(self.warnings.iter().map(|it| format!("warning: {it}")));
        lines
    }

    /// The faults of the scenario's plan, without those that the simulator has added.
    pub(crate) fn planned_faults(&self) -> impl Iterator<Item = &Fault> {
        self.faults.iter().filter(|it| it.number.is_some())
    }

    /// Adds a warning if a fault has hit a zone without senders, but not all zones. The figures then look better than
    /// clients in that zone would find.
    pub fn warn_of_zones_without_senders(&mut self) {
        let all: BTreeSet<&str> = self.nodes.iter().map(|it| it.zone.as_str()).collect();
        let hit = self.planned_faults().map(|fault| {
            let nodes = fault.nodes.iter().filter_map(|at| self.nodes.get(*at));
            nodes.map(|it| it.zone.as_str()).collect::<BTreeSet<_>>()
        });
        let hit: BTreeSet<&str> = hit.filter(|zones| *zones != all).flatten().collect();
        let without_senders: Vec<&str> =
            hit.into_iter().filter(|it| !self.measurements.gaps.contains_key(*it)).collect();
        if !without_senders.is_empty() {
            self.warnings.push(format!(
                "a fault has hit zone {}, where no client sends, so the figures leave out what clients there would see: \
                 set workload.senders to a multiple of {}",
                without_senders.join(" and "),
                self.nodes.len()
            ));
        }
    }

    /// The exit code of a command with this run. A guarantee matters more than an expectation.
    pub fn exit_code(&self) -> u8 {
        match self.verdict.exit_code() {
            0 if self.expectations.iter().any(|it| !it.met) => EXPECTATION_MISSED,
            code => code,
        }
    }

    /// Removes messages between nodes if there are too many for a page: heartbeats first, then the last ones.
    pub fn limit_rpcs(&mut self) {
        let all = self.rpcs.len();
        if all <= MAX_RPCS {
            return;
        }
        self.rpcs.retain(|rpc| !rpc.kind.starts_with("heartbeat"));
        let others = self.rpcs.len();
        let left_out = format!("{} heartbeats and their answers", all - others);
        self.left_out.push(left_out);
        if others > MAX_RPCS {
            let left_out = format!("{} messages between nodes, the last ones", others - MAX_RPCS);
            self.left_out.push(left_out);
            self.rpcs.truncate(MAX_RPCS);
        }
    }
}

/// A bug that the simulator has switched on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlantedBug {
    /// Its name for `--plant`.
    pub name: String,
    /// A description of the wrong behaviour.
    pub explanation: String,
}

/// The verdict of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum Verdict {
    /// All guarantees were kept.
    #[default]
    Pass,
    /// Guarantees were broken.
    Violation {
        /// The violations, ordered by time.
        violations: Vec<Violation>,
    },
    /// The verdict is unknown.
    Unknown {
        /// The reason.
        reason: String,
        /// Whether the verdict is unknown because no fault has hit anything.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        missed_faults: bool,
    },
    /// The clients were those of an application, whose requests the judge does not see.
    NotJudged,
}

impl Verdict {
    /// The verdict of a run that cannot be judged.
    pub fn unknown(reason: String) -> Verdict {
        Verdict::Unknown { reason, missed_faults: false }
    }

    /// The verdict of a run whose faults have all missed.
    pub fn untested(reason: String) -> Verdict {
        Verdict::Unknown { reason, missed_faults: true }
    }

    /// The exit code of a command with this verdict.
    pub fn exit_code(&self) -> u8 {
        match self {
            Verdict::Pass | Verdict::NotJudged => 0,
            Verdict::Violation { .. } => 1,
            Verdict::Unknown { .. } => 2,
        }
    }

    /// `pass`, `violation`, `unknown` or `not judged`.
    pub fn name(&self) -> &'static str {
        match self {
            Verdict::Pass => "pass",
            Verdict::Violation { .. } => "violation",
            Verdict::Unknown { .. } => "unknown",
            Verdict::NotJudged => "not judged",
        }
    }
}

/// A broken guarantee.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Violation {
    /// The guarantee's name, for example `no loss`.
    pub promise: String,
    /// The shortest sequence of events that proves it.
    pub story: String,
    /// The time at which it was certain, if known.
    pub at: Option<u64>,
    /// The numbers of the calls that have sent or delivered the messages in the story.
    #[serde(default)]
    pub calls: Vec<u64>,
}

/// A fault.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct Fault {
    /// Its number in the plan, as in replay commands. A *surprise*, which the simulator adds to the plan, has none.
    pub number: Option<usize>,
    /// Its kind, as in scenarios: `power-loss`.
    pub kind: String,
    /// Its description in one sentence.
    pub words: String,
    pub nodes: Vec<usize>,
    pub from: u64,
    pub to: u64,
}

/// A log line of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct LogLine {
    pub at: u64,
    pub node: usize,
    /// The level: `INFO`, `WARN`, `ERROR` or `DEBUG`.
    pub level: String,
    pub text: String,
}

/// A request of a client.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct Call {
    /// Its number in the history.
    pub number: u64,
    pub client: String,
    pub zone: String,
    /// The SQS operation: `SendMessage`.
    pub operation: String,
    /// The queue and other details, for example bodies and counts.
    pub words: String,
    pub from: u64,
    /// End time; `None` if it never ended.
    pub to: Option<u64>,
    pub end: CallEnd,
    /// A short description of the result.
    pub told: String,
}

/// The kind of a result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs, reason = "plain data")]
pub enum CallEnd {
    Ok,
    /// The call failed, and had no effect.
    Failed,
    Unknown,
}
