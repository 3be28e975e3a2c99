//! Judges a rule of Raft that a student has written: the comparison of logs in a vote, or the commit of an entry.
//!
//! A random search seldom reaches figure 8 of the paper, so the rule is tried in prepared scripts, the shortest first.
//! Each of these trials needs a process of its own. The rule is broken if a trial shows harm after an answer that differs
//! from the paper's. Otherwise the verdict depends on a table of inputs, on which the rule agrees with the paper or
//! does not. A rule that differs may still be safe, such as one that also commits what all nodes have.

mod commits;
mod expression;
mod inputs;
mod votes;

use std::collections::BTreeMap;
use std::time::Duration;

use zonemq_lessons::{
    CommitMark, Counterexample, Decision, Lesson, Moment, RecordedStep, RuleVerdict, Story, WrittenRule,
};
use zonemq_recording::{Recording, micros};

use self::commits::{Commits, EntryId};
pub(crate) use self::expression::BadRule;
use self::expression::Expression;
use self::inputs::Inputs;
use self::votes::Votes;
use crate::cluster::Cluster;

macro_rules! scripts {
    ($($name:literal)+) => {
        &[$(include_str!(concat!("scripts/", $name, ".toml"))),+]
    };
}

/// The files of the prepared scripts, in the order in which they are tried.
///
/// In the scripts for votes, two nodes survive, and the one whose log is not the better one asks first. Together they
/// reach all nine comparisons of two terms and two indexes.
pub(super) const fn scripts(decision: Decision) -> &'static [&'static str] {
    match decision {
        Decision::Vote => {
            scripts! { "equal-logs" "shorter-log" "older-shorter-log" "older-equally-long-log" "older-longer-log" }
        }
        Decision::Commit => scripts! {
            "one-of-three" "two-of-five" "quorum-of-three" "quorum-of-five" "figure-8-of-three" "figure-8-of-five"
        },
    }
}

/// Evaluates the rule on the whole table, and returns the verdict that it gets if no script shows harm.
pub(super) fn verdict_without_harm(rule: &WrittenRule) -> Result<RuleVerdict, BadRule> {
    let expression = Expression::parse(rule)?;
    let table = Inputs::table(rule);
    let scripts = scripts(rule.decision).len();
    let mut difference = None;
    for &inputs in &table {
        if expression.evaluate(inputs)? != inputs.paper_answer() {
            difference.get_or_insert(inputs);
        }
    }
    Ok(match difference {
        None => RuleVerdict::Agrees {
            words: format!(
                "Your rule agrees with the paper on {} inputs, and passes all {scripts} scripts.",
                table.len()
            ),
        },
        Some(inputs) => RuleVerdict::Differs {
            words: format!(
                "{} None of the {scripts} scripts shows harm: the rule may be safe, or fail where they do not reach.",
                inputs.difference()
            ),
        },
    })
}

/// An answer of the rule that differs from the paper's.
#[derive(Clone, Debug)]
struct Deviation {
    /// The time of the simulation.
    at: Duration,
    inputs: Inputs,
    /// A sentence that says which node has asked the rule, and about what.
    question: String,
}

/// A broken guarantee, and the answer that has broken it.
struct Harm {
    guarantee: String,
    cause: Deviation,
    words: String,
}

/// A rule that is being tried in one script.
pub(super) enum Trial {
    Votes(Votes),
    Commits(Box<Commits>),
}

impl Trial {
    /// Begins the trial on a cluster whose log has `hidden` entries before the first step.
    pub(super) fn begin(rule: &WrittenRule, hidden: u64) -> Result<Trial, BadRule> {
        let expression = Expression::parse(rule)?;
        Ok(match rule.decision {
            Decision::Vote => Trial::Votes(Votes::install(expression, hidden)),
            Decision::Commit => Trial::Commits(Box::new(Commits::new(expression, hidden))),
        })
    }

    /// To be called after each step of the simulation. `has_ended` says whether the steps of the script are over.
    pub(super) fn observe(&mut self, cluster: &Cluster, has_ended: bool) -> Result<(), BadRule> {
        match self {
            Trial::Votes(votes) => votes.observe(cluster.now()),
            Trial::Commits(commits) => commits.observe(cluster, has_ended),
        }
    }

    /// The commit indexes under a written rule for commits, during a recording that begins at `start`.
    pub(super) fn commits(&self, recording: &Recording, start: Duration) -> Vec<CommitMark> {
        match self {
            Trial::Votes(_) => Vec::new(),
            Trial::Commits(commits) => commits.marks(recording, start),
        }
    }

    /// The counterexample, if the run shows harm, and one of its steps has the answer that caused it.
    pub(super) fn counterexample(&self, script: &Lesson, story: &Story<Recording>) -> Option<Counterexample> {
        let harm = match self {
            Trial::Votes(votes) => votes.harm(&story.broken),
            Trial::Commits(commits) => commits.harm(&bodies(script, &story.steps)),
        }?;
        let Deviation { at, inputs, question } = harm.cause;
        let mut steps = story.steps.iter().zip(1..);
        let (step, number) = steps.find(|(it, _)| micros(at) <= it.start + it.recording.end)?;
        Some(Counterexample {
            guarantee: harm.guarantee,
            decision: Moment {
                step: number,
                at: micros(at).saturating_sub(step.start),
                words: format!("{question} {}", inputs.difference()),
            },
            harm: Moment { step: story.steps.len(), at: story.steps.last()?.recording.end, words: harm.words },
        })
    }
}

/// The bodies of the entries that steps have sent. A step is left out if its numbers of sends and of new entries
/// differ.
fn bodies(script: &Lesson, steps: &[RecordedStep<Recording>]) -> BTreeMap<EntryId, String> {
    let mut bodies = BTreeMap::new();
    let mut known = Vec::new();
    for (step, recorded) in script.steps.iter().zip(steps) {
        let before = known.len();
        for entry in &recorded.recording.entries {
            let index = entry.index;
            let term = entry.term;
            if entry.command.starts_with("SendMessages") && !known.contains(&EntryId { index, term }) {
                known.push(EntryId { index, term });
            }
        }
        let sent = step.act.messages();
        if sent.len() == known.len() - before {
            let sent = sent.into_iter().map(|message| message.body);
            bodies.extend(known[before..].iter().copied().zip(sent));
        }
    }
    bodies
}
