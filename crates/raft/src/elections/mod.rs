//! Elections: who leads, and how a failed leader is replaced.
//!
//! openraft keeps Raft's rules: one vote per term, which is durable before it is sent, and only for a log that is up to
//! date. This module decides when to run for leader, how long to wait for votes and which requests to refuse. openraft
//! has one setting for the election timeout and for the deadline of votes, and the two must not depend on each other.
//!
//! All times are in `timing`. No vote is requested or given while the lease of a leader lasts.

pub(crate) mod candidate;
mod election_timeout;
pub(crate) mod heartbeat_replies;
mod heartbeats;
mod leader_contact;
pub(crate) mod leadership;
pub(crate) mod node_heartbeats;
pub mod timing;
mod transfer;
pub(crate) mod vote_guard;
pub(crate) mod voter;

use std::sync::Arc;

use tokio::sync::watch;
use tokio::task::JoinSet;
use zonemq_wal::GroupId;
use zonemq_world::Random;

use crate::membership::members::Membership;
use crate::raft::Raft;
use crate::replication::applied::Applied;
use crate::storage::log_store::LogStore;
use crate::transport::peers::Peers;
use candidate::{Candidacy, Candidate};
use election_timeout::ElectionTimeout;
use heartbeats::Heartbeats;
use leader_contact::{LeaderContact, SilenceTimer};
use leadership::Leadership;
use node_heartbeats::NodeHeartbeats;
use vote_guard::VoteGuard;
use voter::Voter;

/// The parts that one node needs to take part in the elections of one group.
pub(crate) struct Elections<C> {
    pub(crate) raft: Raft,
    pub(crate) log: LogStore,
    pub(crate) peers: Peers,
    pub(crate) guard: VoteGuard,
    pub(crate) candidacy: Candidacy,
    pub(crate) group: GroupId,
    pub(crate) membership: Membership,
    /// Whether this node has ever voted or followed a leader.
    pub(crate) has_voted: bool,
    pub(crate) applied: Applied,
    pub(crate) node_heartbeats: NodeHeartbeats,
    pub(crate) random: C,
}

impl<C: Random> Elections<C> {
    /// Starts the tasks, and returns the part that answers vote requests.
    pub(crate) fn start(
        self,
        tasks: &mut JoinSet<()>,
        leadership: &watch::Receiver<Leadership>,
    ) -> Voter {
        let voter = Voter {
            raft: self.raft,
            log: self.log,
            guard: self.guard,
            candidacy: self.candidacy,
            contact: watch::Sender::new(LeaderContact::at_start(self.has_voted)),
            peers: self.peers,
            scheduling_delay: Arc::default(),
        };
        let heartbeats = Heartbeats {
            raft: voter.raft.clone(),
            log: voter.log.clone(),
            membership: self.membership.clone(),
            contact: voter.contact.clone(),
            group: self.group,
            applied: self.applied,
            of_node: self.node_heartbeats,
        };
        tasks.spawn(heartbeats.run(leadership.clone()));
        let election_timeout = ElectionTimeout {
            candidate: Candidate {
                raft: voter.raft.clone(),
                peers: voter.peers.clone(),
                group: self.group,
                membership: self.membership,
                log: voter.log.clone(),
                candidacy: voter.candidacy.clone(),
                contact: voter.contact.subscribe(),
            },
            guard: voter.guard.clone(),
            silence: SilenceTimer {
                contact: voter.contact.subscribe(),
                scheduling_delay: voter.scheduling_delay.clone(),
            },
            random: self.random,
        };
        tasks.spawn(election_timeout.run(leadership.clone()));
        voter
    }
}
