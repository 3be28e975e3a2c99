//! A written rule for votes. The nodes obey it, so its harm is found by the usual judge.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use zonemq_bug_injection::{LogEnd, VoteCase, replace_vote_rule};
use zonemq_lessons::BrokenGuarantee;

use super::expression::{BadRule, Expression};
use super::inputs::Inputs;
use super::{Deviation, Harm};

/// A node reports a vote in which the rule has differed from the paper's, or that the rule has failed.
type Report = Result<(VoteCase, Inputs), BadRule>;

/// The votes in which the rule has differed from the paper's.
pub(in crate::lessons) struct Votes {
    reported: Arc<Mutex<Vec<Report>>>,
    deviations: Vec<Deviation>,
}

impl Votes {
    /// Lets all nodes obey the rule. The replay leaves out the entries up to `hidden`, and so does the rule.
    pub(super) fn install(rule: Expression, hidden: u64) -> Votes {
        let reported = Arc::<Mutex<Vec<_>>>::default();
        let reports = reported.clone();
        let as_shown = move |LogEnd { term, index }| match index.saturating_sub(hidden) {
            0 => (0, 0),
            index => (term, index),
        };
        replace_vote_rule(Box::new(move |case| {
            let inputs = Inputs::Vote { candidate: as_shown(case.candidates_log), voter: as_shown(case.voters_log) };
            let answer = rule.evaluate(inputs);
            let is_up_to_date = answer == Ok(true);
            if answer != Ok(inputs.paper_answer()) {
                reports.lock().push(answer.map(|_| (case, inputs)));
            }
            is_up_to_date
        }));
        Votes { reported, deviations: Vec::new() }
    }

    /// Collects the votes that the nodes have reported. Call this after each step of the simulation.
    pub(super) fn observe(&mut self, now: Duration) -> Result<(), BadRule> {
        for report in self.reported.lock().drain(..) {
            let (case, inputs) = report?;
            self.deviations.push(Deviation {
                at: now,
                inputs,
                question: format!("n{} asks n{} for its vote.", case.candidate, case.voter),
            });
        }
        Ok(())
    }

    /// The most important broken guarantee, with the first vote that can have broken it: a refusal can only prevent an
    /// election, and any other harm needs a vote that the paper would refuse.
    pub(super) fn harm(&self, broken: &[BrokenGuarantee]) -> Option<Harm> {
        broken.iter().find_map(|broken| {
            let is_by_refusal = broken.guarantee == "liveness";
            let mut deviations = self.deviations.iter();
            let cause = deviations.find(|it| it.inputs.paper_answer() == is_by_refusal)?;
            Some(Harm { guarantee: broken.guarantee.clone(), cause: cause.clone(), words: broken.evidence.clone() })
        })
    }
}
