//! The verdict on a run with chaos. Only the traffic can prove a mistake of the application: a failed run may just as well be
//! the fault of its tests.

use zonemq_faults::chaos::{Behaviour, Counts};

use crate::application::crash::Crash;
use crate::with::runner::{Faults, Run};

/// The result of running the command with one behaviour. Of several runs, the highest verdict counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Verdict {
    /// The run without chaos had no request that the behaviour changes.
    Skipped,
    /// It passed, but never saw the behaviour.
    Untested,
    Passed,
    /// It failed, but not because of the behaviour.
    Unstable,
    Failed,
    /// The traffic proves a mistake, whether or not it passed.
    Mistake,
}

impl Verdict {
    pub(super) fn of(faults: &Faults<'_>, run: &Run) -> Verdict {
        let (has_acted, is_unseen, is_known) = match faults {
            Faults::Behaviour(rule) => {
                let counts = run.chaos.report.counts(rule.behaviour);
                (counts.acted > 0, is_unseen(rule.behaviour, &counts), run.chaos.is_whole)
            }
            _ => (matches!(run.observations.crash, Some(Crash::Killed { .. })), false, true),
        };
        match (run.has_passed(), has_acted) {
            _ if run.chaos.report.findings.iter().any(|finding| finding.is_proven) => Verdict::Mistake,
            (false, false) if is_known => Verdict::Unstable,
            (false, _) => Verdict::Failed,
            (true, true) if !is_unseen => Verdict::Passed,
            (true, _) => Verdict::Untested,
        }
    }

    pub(super) fn word(self) -> &'static str {
        match self {
            Verdict::Skipped => "skipped",
            Verdict::Untested => "untested",
            Verdict::Passed => "passed",
            Verdict::Unstable => "UNSTABLE",
            Verdict::Failed => "FAILED",
            Verdict::Mistake => "MISTAKE",
        }
    }
}

/// Whether the behaviour has made copies, none of which is known to have reached the command.
pub(super) fn is_unseen(behaviour: Behaviour, counts: &Counts) -> bool {
    let makes_copies = matches!(behaviour, Behaviour::Redelivery | Behaviour::DuplicateWebhook);
    makes_copies && counts.acted > 0 && counts.repeated == 0
}

/// The runs that support blaming a behaviour for a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Evidence {
    OneRun,
    /// Of the runs with the behaviour, some or all have failed. Those without it before, between and after them have passed.
    Repeated {
        failures: usize,
        runs: usize,
    },
}

impl Evidence {
    /// The first sentences about a failed run; `None` if the command has passed.
    pub(super) fn describe(self, verdict: Verdict) -> Option<String> {
        Some(match (verdict, self) {
            (Verdict::Failed | Verdict::Unstable, Evidence::OneRun) => {
                "the command failed. One run does not show whether \
                this behaviour is the reason: --chaos without a name compares several runs."
                    .to_owned()
            }
            (Verdict::Failed, Evidence::Repeated { failures, runs }) if failures == runs => {
                format!("the command failed {failures} times with this behaviour, and never without it.")
            }
            (Verdict::Failed, Evidence::Repeated { failures, runs }) => {
                format!("the command failed in {failures} of {runs} runs with this behaviour, and never without it.")
            }
            (Verdict::Unstable, _) => {
                "the command failed, but not only or not always because of this behaviour, so it is \
                not blamed. Make the tests repeatable first."
                    .to_owned()
            }
            _ => return None,
        })
    }
}

/// The judgement on one behaviour, in words.
pub(super) struct Judgement {
    pub(super) verdict: Verdict,
    /// What the behaviour has done, in one line.
    pub(super) details: String,
    /// A paragraph for the verdict, if it needs one, and for each finding.
    pub(super) explanations: Vec<String>,
}

impl Judgement {
    pub(super) fn skipped(why: &str) -> Judgement {
        Judgement { verdict: Verdict::Skipped, details: why.to_owned(), explanations: Vec::new() }
    }
}

pub(super) fn counted(count: u64, one: &str, many: &str) -> String {
    format!("{count} {}", if count == 1 { one } else { many })
}
