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
    /// Nodes wait for different times before they become candidates.
    VaryTimeouts,
    /// A leader answers a read only after a quorum has confirmed that it still leads.
    ConfirmLeadership,
    /// A leader sends its snapshot to a follower that needs entries which it has discarded.
    SendSnapshots,
    /// A candidate holds a pre-vote, and a node that hears its leader refuses it.
    PreVote,
    /// A node that starts compares the end of its log with a mark in another file.
    CheckLogEnd,
}

impl Rule {
    /// All rules.
    pub const ALL: [Rule; 9] = [
        Rule::WaitForCommit,
        Rule::SyncBeforeAnswering,
        Rule::StoreTheVote,
        Rule::CompareLogs,
        Rule::VaryTimeouts,
        Rule::ConfirmLeadership,
        Rule::SendSnapshots,
        Rule::PreVote,
        Rule::CheckLogEnd,
    ];

    /// Its name in files and options.
    pub const fn name(self) -> &'static str {
        match self {
            Rule::WaitForCommit => "wait-for-commit",
            Rule::SyncBeforeAnswering => "sync-before-answering",
            Rule::StoreTheVote => "store-the-vote",
            Rule::CompareLogs => "compare-logs",
            Rule::VaryTimeouts => "vary-timeouts",
            Rule::ConfirmLeadership => "confirm-leadership",
            Rule::SendSnapshots => "send-snapshots",
            Rule::PreVote => "pre-vote",
            Rule::CheckLogEnd => "check-log-end",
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
            Rule::VaryTimeouts => "Use different election timeouts",
            Rule::ConfirmLeadership => "Confirm leadership before a read",
            Rule::SendSnapshots => "Send a snapshot for discarded entries",
            Rule::PreVote => "Use the pre-vote and the lease",
            Rule::CheckLogEnd => "Check the end of the log at a start",
        }
    }

    /// Whether the log itself can be damaged without it. Reads and progress then mean nothing, and are not judged.
    pub const fn protects_the_log(self) -> bool {
        !matches!(self, Rule::VaryTimeouts | Rule::ConfirmLeadership | Rule::SendSnapshots | Rule::PreVote)
    }
}

/// How the nodes of a simulation hold their elections.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Elections {
    /// As the server does, with a pre-vote and the leader's lease.
    #[default]
    Zonemq,
    /// As in the Raft paper: a node that times out begins a new term, and votes for itself.
    Paper,
}

/// A term of the textbooks, which is defined where the course first uses it.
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

pub(crate) const GLOSSARY: [Definition; 17] = [
    define("Raft", "the algorithm with which the nodes agree on one log."),
    define("leader", "the elected node that orders all requests."),
    define("follower", "a node that copies the leader’s log."),
    define("candidate", "a node that asks for votes to become the leader."),
    define("log", "the numbered list of all requests, its entries. Each node applies them in order."),
    define("quorum", "a majority of the nodes that vote. Any two quorums share a node."),
    define(
        "commit",
        "an entry is committed once the leader that created it has stored it on a quorum. It is never lost then.",
    ),
    define("term", "a numbered period that begins with an election, and has at most one leader."),
    define("pre-vote", "a trial election. A node begins a new term only if a quorum would vote for it."),
    define("lease", "a short time after each heartbeat, in which a follower refuses all candidates."),
    define("up to date", "the log that ends in the higher term, or else the longer one."),
    define("sync", "waiting until the disk itself has the data (fsync). Until then, it is only in memory."),
    define("heartbeat", "the leader’s regular sign of life."),
    define(
        "joint consensus",
        "a phase in which elections and commits need a quorum of both the old and the new voters.",
    ),
    define("split vote", "an election in which no candidate gets the votes of a quorum."),
    define("snapshot", "the state of the queues after some entry. It replaces the log up to that entry."),
    define("visibility timeout", "the time for which a received message is hidden from other workers."),
];

impl Definition {
    /// Whether a word of the text begins with this term.
    pub fn is_used_in(&self, text: &str) -> bool {
        format!(" {text}").to_lowercase().contains(&format!(" {}", self.term.to_lowercase()))
    }
}
