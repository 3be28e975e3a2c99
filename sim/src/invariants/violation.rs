//! A broken invariant of the nodes. Code decides by its kind, and the text is only for the reader.

use std::fmt;

use zonemq_raft::GroupId;

/// Which invariant is broken, and where.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Broken {
    DurableVotes,
    DurableEntries,
    ElectionSafety,
    LeaderCompleteness,
    LogMatching,
    StateMachineSafety,
    /// Two nodes have this id.
    DuplicateId(u64),
    /// A voter of the cluster's own group lacks most of the log.
    VoterWithoutData,
    TooFewVoters(GroupId),
    /// A node has joined or left the cluster's own group without a decision.
    UndecidedMember,
    /// A partition of a spread queue has other settings than its home.
    PartitionDiffers {
        home: GroupId,
        partition: GroupId,
    },
    /// A message group has messages in two partitions.
    DividedMessageGroup {
        home: GroupId,
        partitions: [GroupId; 2],
    },
    NoLeader,
    /// A leader that reaches a majority has lost its role.
    LeaderDeposed,
    NodeStopped,
}

impl Broken {
    /// The name of the guarantee in verdicts.
    fn guarantee(self) -> &'static str {
        match self {
            Broken::DurableVotes => "durable votes",
            Broken::DurableEntries => "durable before acknowledged",
            Broken::ElectionSafety => "election safety",
            Broken::LeaderCompleteness => "leader completeness",
            Broken::LogMatching => "log matching",
            Broken::StateMachineSafety => "state machine safety",
            Broken::DuplicateId(_) | Broken::VoterWithoutData | Broken::TooFewVoters(_) | Broken::UndecidedMember => {
                "members"
            }
            Broken::PartitionDiffers { .. } => "partitions",
            Broken::DividedMessageGroup { .. } => "group order",
            Broken::NoLeader => "liveness",
            Broken::LeaderDeposed => "stable leader",
            Broken::NodeStopped => "a node goes on",
        }
    }
}

/// A broken invariant with its evidence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Violation {
    pub(crate) kind: Broken,
    pub(crate) evidence: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.kind.guarantee(), self.evidence)
    }
}
