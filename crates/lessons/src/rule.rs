//! The rules of Raft that the simulator can switch off, and the terms that lessons define.

use serde::{Deserialize, Serialize};

/// A rule of Raft.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Rule {
    /// The leader answers a client only after the entry is committed.
    WaitForCommit,
    /// A node confirms an entry only after its disk has it.
    SyncBeforeAnswering,
    /// A node sends its vote only after its disk has it.
    StoreTheVote,
    /// A node votes only for a candidate whose log is at least as up to date as its own.
    CompareLogs,
}

impl Rule {
    /// All rules.
    pub const ALL: [Rule; 4] = [
        Rule::WaitForCommit,
        Rule::SyncBeforeAnswering,
        Rule::StoreTheVote,
        Rule::CompareLogs,
    ];

    /// Its name in files and options.
    pub const fn name(self) -> &'static str {
        match self {
            Rule::WaitForCommit => "wait-for-commit",
            Rule::SyncBeforeAnswering => "sync-before-answering",
            Rule::StoreTheVote => "store-the-vote",
            Rule::CompareLogs => "compare-logs",
        }
    }

    /// The rule with this name.
    pub fn named(name: &str) -> Option<Rule> {
        Rule::ALL.into_iter().find(|rule| rule.name() == name)
    }

    /// The rule in a few words.
    pub const fn title(self) -> &'static str {
        match self {
            Rule::WaitForCommit => "Answer only after the commit",
            Rule::SyncBeforeAnswering => "Sync before answering",
            Rule::StoreTheVote => "Store a vote before sending it",
            Rule::CompareLogs => "Vote only for an up-to-date log",
        }
    }
}

/// A term of the textbooks, which is defined wherever a step uses it.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct Definition {
    /// The term.
    pub term: &'static str,
    /// Its meaning.
    pub means: &'static str,
}

const fn define(term: &'static str, means: &'static str) -> Definition {
    Definition { term, means }
}

pub(crate) const GLOSSARY: [Definition; 11] = [
    define(
        "Raft",
        "the algorithm with which the nodes agree on one log.",
    ),
    define(
        "log",
        "the numbered list of all requests. Each node keeps a copy, and applies its entries in order.",
    ),
    define(
        "quorum",
        "a majority of the voters, such as two of three. Any two quorums share a node.",
    ),
    define(
        "commit",
        "an entry is committed once a quorum has it on disk. It is never lost after that.",
    ),
    define(
        "term",
        "a numbered period that begins with an election, and has at most one leader.",
    ),
    define(
        "pre-vote",
        "a trial election. A node begins a new term only if a quorum would vote for it.",
    ),
    define(
        "up to date",
        "of two logs, the one whose last entry has the higher term. If these are equal, the longer one.",
    ),
    define(
        "sync",
        "waiting until the disk itself has the data (fsync). Until then, it is only in memory.",
    ),
    define(
        "heartbeat",
        "a message with which the leader tells its followers that it is alive.",
    ),
    define(
        "joint consensus",
        "a phase in which elections and commits need a quorum of both the old and the new voters.",
    ),
    define(
        "visibility timeout",
        "the time for which a received message is hidden from other workers.",
    ),
];

impl Definition {
    /// Whether a word of the text begins with this term.
    pub fn is_used_in(&self, text: &str) -> bool {
        format!(" {text}")
            .to_lowercase()
            .contains(&format!(" {}", self.term.to_lowercase()))
    }
}
