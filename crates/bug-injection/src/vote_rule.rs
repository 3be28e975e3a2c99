//! A script of the sandbox can replace the rule by which a voter decides whether a candidate's log is up to date.

/// The last entry of a log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[allow(missing_docs, reason = "plain data")]
pub struct LogEnd {
    pub term: u64,
    pub index: u64,
}

/// A request for a vote that depends only on the logs. Nodes are named by their ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "plain data")]
pub struct VoteCase {
    pub voter: u64,
    pub voters_log: LogEnd,
    pub candidate: u64,
    pub candidates_log: LogEnd,
}

/// Decides whether the candidate's log is up to date.
pub type VoteRule = dyn Fn(VoteCase) -> bool + Send + Sync;

/// The rule that replaces Raft's. A released program never has one.
#[cfg(not(feature = "inject"))]
#[inline]
pub const fn vote_rule() -> Option<&'static VoteRule> {
    None
}

#[cfg(feature = "inject")]
pub use replacement::{replace_vote_rule, vote_rule};

#[cfg(feature = "inject")]
mod replacement {
    use std::sync::OnceLock;

    use super::VoteRule;

    /// The replacement rule. It is global, so that it also holds for nodes that start later.
    static RULE: OnceLock<Box<VoteRule>> = OnceLock::new();

    /// The rule that replaces Raft's, if there is one.
    pub fn vote_rule() -> Option<&'static VoteRule> {
        RULE.get().map(Box::as_ref)
    }

    /// Replaces the rule in all nodes, for good. Returns `false` if it was replaced before.
    pub fn replace_vote_rule(rule: Box<VoteRule>) -> bool {
        RULE.set(rule).is_ok()
    }
}
