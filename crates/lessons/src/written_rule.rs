//! The rules of Raft that students write themselves, as expressions, and the verdicts on them.

use serde::{Deserialize, Serialize};

use crate::FileError;

/// The longest expression. The rules of the paper need less than a fifth of it.
pub const MAX_RULE_CHARS: usize = 500;

/// A decision of Raft for which a student can write the rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Decision {
    /// Whether a candidate's log is up to date. The nodes obey this rule.
    Vote,
    /// Whether an entry is committed. The nodes keep Raft's rule, and the written one is judged beside it.
    Commit,
}

impl Decision {
    /// The key of a script that has the rule.
    pub const fn key(self) -> &'static str {
        match self {
            Decision::Vote => "vote_rule",
            Decision::Commit => "commit_rule",
        }
    }
}

/// A student's rule. Only the simulator knows whether its text is an expression.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "plain data")]
pub struct WrittenRule {
    pub decision: Decision,
    /// At most [`MAX_RULE_CHARS`] characters.
    pub text: String,
}

impl WrittenRule {
    pub(crate) fn new(decision: Decision, text: String) -> Result<WrittenRule, FileError> {
        match text.chars().count() {
            length if length > MAX_RULE_CHARS => Err(FileError::RuleTooLong(length)),
            _ => Ok(WrittenRule { decision, text }),
        }
    }
}

/// The verdict on a written rule. Its sentences number entries as the picture does.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "verdict", rename_all = "kebab-case")]
#[allow(missing_docs, reason = "plain data")]
pub enum RuleVerdict {
    /// A script shows harm.
    Broken(Counterexample),
    /// The rule gives the paper's answer for all inputs of a table, and no script shows harm.
    Agrees { words: String },
    /// The rule gives another answer than the paper's for some input, but no script shows harm.
    Differs { words: String },
}

/// Where a run shows that a rule is broken.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counterexample {
    /// The guarantee that is broken, for example `no loss`.
    pub guarantee: String,
    /// The moment at which the rule gives another answer than the paper's, with its inputs.
    pub decision: Moment,
    /// The moment at which the harm is seen.
    pub harm: Moment,
}

/// A moment of a run, and what happens at it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct Moment {
    /// The number of the step, from 1.
    pub step: usize,
    /// Microseconds since the start of that step's recording.
    pub at: u64,
    pub words: String,
}

impl RuleVerdict {
    /// The verdict in plain sentences.
    pub fn words(&self) -> String {
        match self {
            RuleVerdict::Broken(Counterexample { decision, harm, .. }) => {
                format!("{} {}", decision.words, harm.words)
            }
            RuleVerdict::Agrees { words } | RuleVerdict::Differs { words } => words.clone(),
        }
    }
}
