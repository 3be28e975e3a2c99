//! The role of a node in a group.

use openraft::ServerState;

/// The role of a node in Raft.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// The node replicates the log, and does not vote.
    Learner,
    /// The node follows a leader, or waits for one.
    Follower,
    /// The node has asked for votes.
    Candidate,
    /// The node leads the group.
    Leader,
}

impl Role {
    /// The role's name in lower case.
    pub fn as_str(self) -> &'static str {
        match self {
            Role::Learner => "learner",
            Role::Follower => "follower",
            Role::Candidate => "candidate",
            Role::Leader => "leader",
        }
    }
}

impl From<ServerState> for Role {
    fn from(state: ServerState) -> Role {
        match state {
            ServerState::Learner | ServerState::Shutdown => Role::Learner,
            ServerState::Follower => Role::Follower,
            ServerState::Candidate => Role::Candidate,
            ServerState::Leader => Role::Leader,
        }
    }
}

impl From<Role> for zonemq_recording::Role {
    fn from(role: Role) -> zonemq_recording::Role {
        match role {
            Role::Learner => zonemq_recording::Role::Learner,
            Role::Follower => zonemq_recording::Role::Follower,
            Role::Candidate => zonemq_recording::Role::Candidate,
            Role::Leader => zonemq_recording::Role::Leader,
        }
    }
}
