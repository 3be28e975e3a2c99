//! The members of the cluster and their addresses, as this node knows them. The list starts with the configured members,
//! and then follows the replicated state. It also tells the transport which peers to connect to.

pub(crate) mod stored_addresses;

use std::collections::BTreeSet;
use std::sync::Arc;

use tokio::sync::watch;
use zonemq_queue::cluster::members::{MemberCommand, Members, NodeAddresses};
use zonemq_raft::{GroupMembers, LinkKeyError, Peers};

use crate::config::Member;
use crate::fault_injection::active_faults::ActiveFaults;
use crate::member_list::stored_addresses::{Trust, UNKNOWN, is_foreign};
use crate::routing::dispatcher::Dispatcher;

/// The members with their addresses. Clones share the list.
#[derive(Clone, Debug)]
pub(crate) struct MemberList {
    members: watch::Sender<Arc<[Member]>>,
    /// Nodes that are being removed, but are still in Raft's membership. One of them may even be the leader.
    leaving: watch::Sender<Vec<Member>>,
    /// The members from the configuration. Their addresses are tried too, in case the stored ones are outdated.
    configured: Arc<[Member]>,
    trust: watch::Sender<Trust>,
    faults: Option<ActiveFaults>,
}

impl MemberList {
    /// Creates the list from the configured members, which count until the replicated state has its own.
    pub(crate) fn new(members: &[Member], trust: Trust, faults: Option<ActiveFaults>) -> MemberList {
        MemberList {
            configured: members.into(),
            faults,
            trust: watch::Sender::new(trust),
            members: watch::Sender::new(members.into()),
            leaving: watch::Sender::default(),
        }
    }

    /// Whether the stored addresses are not used, because they may be those of another cluster.
    pub(crate) fn is_distrusted(&self) -> bool {
        *self.trust.borrow() == Trust::None
    }

    pub(crate) async fn until_distrusted(&self) {
        // The wait cannot fail, because `self` owns the sender.
        let _ = self.trust.subscribe().wait_for(|it| *it == Trust::None).await;
    }

    pub(crate) fn trust(&self) {
        self.trust.send_replace(Trust::Full);
    }

    fn configured(&self, id: u64) -> Option<&Member> {
        self.configured.iter().find(|member| member.id == id)
    }

    /// Returns a stored member with the addresses to use: the configured ones if the stored ones are distrusted or unknown.
    fn with_usable_addresses(&self, stored: Member) -> Member {
        if !self.is_distrusted() && stored.peer != UNKNOWN.into() {
            return stored;
        }
        let configured = self.configured(stored.id).map(|it| (it.api.clone(), it.peer.clone()));
        let (api, peer) = configured.unwrap_or((UNKNOWN.into(), UNKNOWN.into()));
        Member { api, peer, ..stored }
    }

    pub(crate) fn current(&self) -> Arc<[Member]> {
        self.members.borrow().clone()
    }

    /// Nodes that are being removed.
    pub(crate) fn leaving(&self) -> Vec<Member> {
        self.leaving.borrow().clone()
    }

    /// All nodes that a new node must be able to reach.
    pub(crate) fn including_leaving(&self) -> Vec<Member> {
        let mut all = self.current().to_vec();
        all.extend(self.leaving());
        all
    }

    /// Resolves when the current members differ from `members`.
    pub(crate) async fn changed_from(&self, members: &[Member]) {
        let mut current = self.members.subscribe();
        // The wait cannot fail, because `self` owns the sender.
        let _ = current.wait_for(|current| **current != *members).await;
    }

    pub(crate) fn ids(&self) -> Vec<u64> {
        self.current().iter().map(|member| member.id).collect()
    }

    /// The ids of all nodes that apply the log: the desired members, and all others in Raft's current membership
    /// `raft_members`.
    pub(crate) fn replicas(&self, raft_members: &GroupMembers) -> BTreeSet<u64> {
        let mut all = raft_members.all();
        all.extend(self.ids());
        all
    }

    /// Updates the members and the links to them from the replicated state.
    pub(crate) fn update(&self, state: &Members, dispatcher: &Dispatcher) {
        let raft_members = dispatcher.groups.cluster().members();
        if let Err(error) = self.try_update(state, &raft_members, &dispatcher.peers) {
            tracing::error!(%error, "the links to the members cannot be set up");
        }
    }

    fn try_update(&self, state: &Members, raft_members: &GroupMembers, peers: &Peers) -> Result<(), LinkKeyError> {
        if !state.are_known() {
            return Ok(());
        }
        if *self.trust.borrow() == Trust::UnlessForeign && is_foreign(&self.configured, state) {
            self.trust.send_replace(Trust::None);
        }
        let members = state.nodes().iter();
        let members: Arc<[Member]> = members
            .filter_map(|(id, member)| member_at(*id, &member.addresses))
            .map(|stored| self.with_usable_addresses(stored))
            .collect();
        for member in members.iter() {
            let mut addresses = vec![member.peer.clone()];
            addresses.extend(self.configured(member.id).map(|it| it.peer.clone()));
            addresses.retain(|address| *address != UNKNOWN.into());
            addresses.dedup();
            if let Some(faults) = &self.faults {
                faults.locate(member.id, &addresses);
            }
            peers.set_addresses(member.id, addresses)?;
        }
        // Keep the link to a removed node until it has left Raft's membership, so that it can finish its requests.
        let raft_members = raft_members.all();
        for removed in state.removed().filter(|removed| !raft_members.contains(removed)) {
            peers.forget(removed)?;
        }
        let mut leaving = self.including_leaving();
        let stays = |id: u64| members.iter().any(|member| member.id == id);
        leaving.retain(|member| raft_members.contains(&member.id) && !stays(member.id));
        self.leaving.send_replace(leaving);
        self.members.send_if_modified(|known| {
            let has_changed = *known != members;
            *known = members;
            has_changed
        });
        Ok(())
    }
}

/// The command that records the initial members. It has no effect if members are recorded already.
pub(crate) fn initial_members(members: &[Member]) -> MemberCommand {
    let nodes = members.iter();
    let nodes = nodes.map(|member| (member.id, addresses_of(member)));
    MemberCommand::Bootstrap { nodes: nodes.collect() }
}

/// Parses a stored member. Returns `None` for an invalid address, which is never recorded.
fn member_at(id: u64, addresses: &NodeAddresses) -> Option<Member> {
    Some(Member {
        id,
        zone: addresses.zone.clone(),
        api: addresses.api.parse().ok()?,
        peer: addresses.peer.parse().ok()?,
    })
}

/// A member's zone and addresses in the form in which the state stores them.
pub(crate) fn addresses_of(member: &Member) -> NodeAddresses {
    NodeAddresses { zone: member.zone.clone(), api: member.api.to_string(), peer: member.peer.to_string() }
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use super::*;

    #[test]
    fn a_removed_node_is_a_replica_as_long_as_raft_has_it_as_a_member() {
        let member = |id| Member {
            id,
            zone: "a".to_owned(),
            api: SocketAddr::from(([127, 0, 0, 1], 1)).into(),
            peer: SocketAddr::from(([127, 0, 0, 1], 2)).into(),
        };
        // Node 4 replaces node 2.
        let member_list = MemberList::new(&[1, 3, 4].map(member), Trust::Full, None);
        let served = |voters| GroupMembers { voters: vec![BTreeSet::from(voters)], learners: BTreeSet::new() };
        let replicas = member_list.replicas(&served([1, 2, 3]));
        assert_eq!(replicas, BTreeSet::from([1, 2, 3, 4]));
        let replicas = member_list.replicas(&served([1, 3, 4]));
        assert_eq!(replicas, BTreeSet::from([1, 3, 4]));
    }
}
