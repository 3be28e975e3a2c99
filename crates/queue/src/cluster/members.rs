//! The nodes of the cluster, with their addresses and the roles that they should have. The leader changes Raft's
//! membership step by step until it matches these roles. Ids are never reused, so removed nodes can be recognized.
//!
//! The [glossary](crate#glossary) explains *queue group* and *rules*.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use zonemq_bug_injection::{Bug, is_injected};

use crate::command::outcome::Outcome;
use crate::directory::MAX_QUEUE_GROUPS;
use crate::message::ContentLocation;

/// The maximum number of nodes. Each has a replica of the cluster's own group, whose leader must serve them all.
pub const MAX_MEMBERS: usize = 32;
/// The maximum number of removed nodes that are reported. Nodes with lower ids are rejected without learning that they
/// were removed.
const MAX_REMOVED: usize = 1000;

/// The zone and addresses of a node.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct NodeAddresses {
    /// The zone, which is the failure domain.
    pub zone: String,
    /// Host and port for clients.
    pub api: String,
    /// Host and port for other nodes.
    pub peer: String,
}

/// The role that a node should have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum NodeRole {
    /// The node votes, and its replica counts towards the majority.
    Voter,
    /// The node has a replica but no vote, and can be promoted to a voter.
    Learner,
    /// A learner that must not be promoted, because it is about to be stopped.
    Drained,
}

/// A node of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct Member {
    pub addresses: NodeAddresses,
    pub wanted: NodeRole,
    /// A random id of the node's disk. `None` for the initial nodes of the cluster.
    pub disk: Option<u128>,
}

/// The nodes that should vote in each queue group, beginning with group 1. The first node of a group should lead it.
pub type Placement = Vec<Vec<u64>>;

/// Commands about the nodes of the cluster. New variants go at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub enum MemberCommand {
    /// Records the initial nodes of the cluster, unless that was done before.
    Bootstrap {
        /// All voters by id.
        nodes: Vec<(u64, NodeAddresses)>,
    },
    /// Adds a new node as a learner, and returns its id.
    Join {
        /// The id of the node's disk. A second request for the same disk returns the same node id.
        disk: u128,
        addresses: NodeAddresses,
    },
    /// Changes the addresses of a node.
    Move { node: u64, addresses: NodeAddresses },
    /// Changes the roles of several nodes atomically.
    Change {
        /// The [revision](Members::revision) on which the change is based. The command fails if there is a newer one.
        revision: u64,
        /// New roles by node id. `None` removes the node for good.
        wanted: Vec<(u64, Option<NodeRole>)>,
    },
    /// Sets the [placement](Members::placement). The first placement decides the number of queue groups. Since rules 9.
    Place {
        /// The [revision](Members::revision) on which the placement is based. The command fails if there is a newer
        /// one.
        revision: u64,
        placement: Placement,
    },
}

impl MemberCommand {
    pub(crate) fn name(&self) -> &'static str {
        match self {
            MemberCommand::Bootstrap { .. } => "FoundMembers",
            MemberCommand::Join { .. } => "JoinMember",
            MemberCommand::Move { .. } => "MoveMember",
            MemberCommand::Change { .. } => "ChangeMembers",
            MemberCommand::Place { .. } => "PlaceGroups",
        }
    }
}

/// Why a command about members failed. New variants go at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, thiserror::Error)]
pub enum MemberError {
    /// The initial nodes are not recorded yet.
    #[error("the cluster has not recorded its initial nodes yet: try again in a moment")]
    NotBootstrapped,
    /// The node was never a member, or was removed.
    #[error("n{0} is no node of this cluster")]
    Unknown(u64),
    /// The limit for nodes is reached.
    #[error("the cluster already has {MAX_MEMBERS} nodes: remove one first")]
    TooMany,
    /// The members were changed in the meantime.
    #[error("the members were changed at the same time: check them and try again")]
    ChangedMeanwhile,
    /// No voter would be left.
    #[error("no voter would be left")]
    NoVoter,
    /// The voters of queue groups must stay the same until all queue groups are bootstrapped.
    #[error("the queue groups are being bootstrapped, which needs all nodes: start those that are down, and try again")]
    Bootstrapping,
    /// The placement changes the number of groups, or leaves one without known voters.
    #[error("the placement of the queue groups is invalid")]
    InvalidPlacement,
}

/// All nodes of the cluster. Empty until the initial nodes are recorded; until then, only Raft's own membership is
/// known.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Members {
    nodes: BTreeMap<u64, Member>,
    /// The highest id that was ever assigned.
    last_id: u64,
    revision: u64,
    placement: Placement,
    /// Whether the queue groups are placed, and the directory is not in force yet.
    is_bootstrapping: bool,
}

/// A part of a snapshot. New variants go at the end.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum MembersPart {
    Head { last_id: u64, revision: u64 },
    Member(u64, Member),
    Placement { placement: Placement, is_bootstrapping: bool },
}

impl MembersPart {
    /// An upper estimate of the encoded size.
    pub(crate) fn size_bytes(&self) -> usize {
        match self {
            MembersPart::Head { .. } => 32,
            MembersPart::Placement { placement, .. } => 16 + 9 * MAX_MEMBERS * placement.len(),
            MembersPart::Member(_, Member { addresses, .. }) => {
                64 + addresses.zone.len() + addresses.api.len() + addresses.peer.len()
            }
        }
    }
}

impl Members {
    /// The members of a restored cluster: its nodes are not recorded yet, but its queue groups exist with this
    /// placement.
    pub(crate) fn placing(placement: Placement) -> Members {
        Members { placement, ..Members::default() }
    }

    /// All nodes by id.
    pub fn nodes(&self) -> &BTreeMap<u64, Member> {
        &self.nodes
    }

    /// The voters that each queue group should have. Empty in a cluster without queue groups.
    pub fn placement(&self) -> &Placement {
        &self.placement
    }

    /// Whether queue groups are placed, but the directory that assigns queues to them is not in force yet.
    pub fn is_bootstrapping(&self) -> bool {
        self.is_bootstrapping
    }

    /// Ends the bootstrap of the queue groups, and returns their number. `None` if no bootstrap is in progress.
    pub(crate) fn finish_bootstrap(&mut self) -> Option<u32> {
        std::mem::take(&mut self.is_bootstrapping).then(|| self.revision += 1)?;
        u32::try_from(self.placement.len()).ok()
    }

    /// The number of changes of the nodes and the placement so far.
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// Whether the initial nodes are recorded.
    pub fn are_known(&self) -> bool {
        self.revision > 0
    }

    /// Whether this node was removed from the cluster.
    pub fn have_removed(&self, node: u64) -> bool {
        (1..=self.last_id).contains(&node) && !self.nodes.contains_key(&node)
    }

    /// Up to 1,000 removed nodes, highest ids first. Ids that were skipped by the initial nodes count as removed.
    pub fn removed(&self) -> impl Iterator<Item = u64> {
        let ids = (1..=self.last_id).rev();
        let removed_ids = ids.filter(|node| !self.nodes.contains_key(node));
        removed_ids.take(MAX_REMOVED)
    }

    pub(crate) fn apply(&mut self, command: &MemberCommand) -> Result<Outcome<ContentLocation>, MemberError> {
        match command {
            MemberCommand::Bootstrap { nodes } => {
                // Two successive leaders can both propose this.
                if !self.are_known() {
                    self.bootstrap(nodes);
                }
            }
            MemberCommand::Join { disk, addresses } => return self.join(*disk, addresses),
            MemberCommand::Move { node, addresses } => {
                let member = self.nodes.get_mut(node);
                let member = member.ok_or(MemberError::Unknown(*node))?;
                if member.addresses != *addresses {
                    member.addresses = addresses.clone();
                    self.revision += 1;
                }
            }
            MemberCommand::Change { revision, wanted } => self.change(*revision, wanted)?,
            MemberCommand::Place { revision, placement } => self.set_placement(*revision, placement)?,
        }
        Ok(Outcome::Done)
    }

    fn bootstrap(&mut self, nodes: &[(u64, NodeAddresses)]) {
        self.nodes = nodes
            .iter()
            .map(|(node, addresses)| {
                let member = Member { addresses: addresses.clone(), wanted: NodeRole::Voter, disk: None };
                (*node, member)
            })
            .collect();
        self.last_id = self.nodes.keys().copied().max().unwrap_or(0);
        self.revision = 1;
    }

    fn join(&mut self, disk: u128, addresses: &NodeAddresses) -> Result<Outcome<ContentLocation>, MemberError> {
        if !self.are_known() {
            return Err(MemberError::NotBootstrapped);
        }
        let existing = self.nodes.iter().find(|(_, member)| member.disk == Some(disk));
        if let Some((id, _)) = existing {
            return Ok(Outcome::Member(*id));
        }
        if self.nodes.len() >= MAX_MEMBERS {
            return Err(MemberError::TooMany);
        }
        if !is_injected(Bug::IdUsedAgain) || self.nodes.contains_key(&self.last_id) {
            self.last_id += 1;
        }
        self.revision += 1;
        let member = Member { addresses: addresses.clone(), wanted: NodeRole::Learner, disk: Some(disk) };
        self.nodes.insert(self.last_id, member);
        Ok(Outcome::Member(self.last_id))
    }

    fn change(&mut self, revision: u64, wanted: &[(u64, Option<NodeRole>)]) -> Result<(), MemberError> {
        self.check_unchanged(revision)?;
        let mut nodes = self.nodes.clone();
        for (node, wanted) in wanted {
            let member = nodes.get_mut(node).ok_or(MemberError::Unknown(*node))?;
            match wanted {
                Some(wanted) => member.wanted = *wanted,
                None => drop(nodes.remove(node)),
            }
        }
        if !nodes.values().any(|it| it.wanted == NodeRole::Voter) {
            return Err(MemberError::NoVoter);
        }
        self.nodes = nodes;
        self.revision += 1;
        Ok(())
    }

    fn set_placement(&mut self, revision: u64, placement: &Placement) -> Result<(), MemberError> {
        self.check_unchanged(revision)?;
        let has_valid_length = match self.placement.len() {
            0 => (1..=MAX_QUEUE_GROUPS as usize).contains(&placement.len()),
            groups => placement.len() == groups,
        };
        let has_known_voters =
            |voters: &Vec<u64>| !voters.is_empty() && voters.iter().all(|node| self.nodes.contains_key(node));
        if !has_valid_length || !placement.iter().all(has_known_voters) {
            return Err(MemberError::InvalidPlacement);
        }
        self.is_bootstrapping = self.placement.is_empty();
        self.placement.clone_from(placement);
        self.revision += 1;
        Ok(())
    }

    fn check_unchanged(&self, revision: u64) -> Result<(), MemberError> {
        if revision != self.revision {
            Err(MemberError::ChangedMeanwhile)
        } else if self.is_bootstrapping {
            Err(MemberError::Bootstrapping)
        } else {
            Ok(())
        }
    }

    /// The parts for a snapshot, in order.
    pub(crate) fn into_parts(self) -> impl Iterator<Item = MembersPart> + Send {
        let head = self.are_known().then_some(MembersPart::Head { last_id: self.last_id, revision: self.revision });
        let nodes = self.nodes.into_iter();
        let placement = (!self.placement.is_empty())
            .then_some(MembersPart::Placement { placement: self.placement, is_bootstrapping: self.is_bootstrapping });
        head.into_iter().chain(nodes.map(|(node, member)| MembersPart::Member(node, member))).chain(placement)
    }

    /// Restores the next part. `None` if it is inconsistent.
    pub(crate) fn restore(&mut self, part: MembersPart) -> Option<()> {
        match part {
            MembersPart::Head { last_id, revision } => {
                self.last_id = last_id;
                self.revision = revision;
                Some(())
            }
            MembersPart::Member(node, member) => {
                let previous = self.nodes.insert(node, member);
                previous.is_none().then_some(())
            }
            MembersPart::Placement { placement, is_bootstrapping } => {
                self.placement = placement;
                self.is_bootstrapping = is_bootstrapping;
                Some(())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn addresses(zone: &str) -> NodeAddresses {
        NodeAddresses { zone: zone.to_owned(), api: format!("{zone}:1"), peer: format!("{zone}:2") }
    }

    fn bootstrapped() -> Members {
        let mut members = Members::default();
        let nodes = vec![(1, addresses("a")), (2, addresses("b")), (3, addresses("c"))];
        members.apply(&MemberCommand::Bootstrap { nodes }).expect("the first");
        members
    }

    fn join(members: &mut Members, disk: u128) -> Result<Outcome<ContentLocation>, MemberError> {
        let addresses = addresses("d");
        members.apply(&MemberCommand::Join { disk, addresses })
    }

    fn change(members: &mut Members, wanted: &[(u64, Option<NodeRole>)]) -> Result<(), MemberError> {
        let revision = members.revision();
        let wanted = wanted.to_vec();
        let change = MemberCommand::Change { revision, wanted };
        members.apply(&change).map(drop)
    }

    #[test]
    fn node_ids_are_never_reused() {
        let mut members = bootstrapped();
        assert_eq!(join(&mut members, 7), Ok(Outcome::Member(4)));
        assert_eq!(join(&mut members, 7), Ok(Outcome::Member(4)), "it asks twice");
        assert_eq!(change(&mut members, &[(4, None)]), Ok(()));
        assert_eq!(join(&mut members, 7), Ok(Outcome::Member(5)));
        let gone = [1, 4, 5, 6].map(|node| members.have_removed(node));
        assert_eq!(gone, [false, true, false, false]);
    }

    #[test]
    fn nodes_can_join_only_after_the_initial_members_are_recorded() {
        assert_eq!(join(&mut Members::default(), 7), Err(MemberError::NotBootstrapped));
        let mut members = bootstrapped();
        let other = MemberCommand::Bootstrap { nodes: vec![(9, addresses("z"))] };
        assert_eq!(members.apply(&other), Ok(Outcome::Done));
        assert_eq!(members, bootstrapped());
    }

    #[test]
    fn membership_changes_are_atomic_and_require_the_current_revision() {
        let mut members = bootstrapped();
        let before = members.clone();
        let swap = [(2, None), (4, Some(NodeRole::Voter))];
        assert_eq!(change(&mut members, &swap), Err(MemberError::Unknown(4)));
        let all = [1, 2, 3].map(|node| (node, Some(NodeRole::Drained)));
        assert_eq!(change(&mut members, &all), Err(MemberError::NoVoter));
        assert_eq!(members, before);
        let late = MemberCommand::Change { revision: members.revision(), wanted: vec![(3, None)] };
        assert_eq!(change(&mut members, &[(2, None)]), Ok(()));
        assert_eq!(members.apply(&late), Err(MemberError::ChangedMeanwhile));
    }

    #[test]
    fn the_number_of_members_is_limited() {
        let mut members = bootstrapped();
        for disk in 4..=MAX_MEMBERS as u128 {
            join(&mut members, disk).expect("room");
        }
        assert_eq!(join(&mut members, 99), Err(MemberError::TooMany));
    }
}
