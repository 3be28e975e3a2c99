//! The cluster as the prediction sees it: processes, leader and links. Pure data.

use serde::Deserialize;
use zonemq_faults::{Effect, FaultRules};

/// Members, leader and faults at one point in time.
#[derive(Clone, Debug, Deserialize)]
pub struct ClusterView {
    /// Sorted by id.
    pub nodes: Vec<ClusterViewNode>,
    /// The current leader.
    pub leader: Option<u64>,
    /// Effects of active faults.
    pub effects: Vec<Effect>,
}

/// A node of the cluster.
#[derive(Clone, Debug, Deserialize)]
pub struct ClusterViewNode {
    /// The id.
    pub id: u64,
    /// The availability zone.
    pub zone: String,
    /// The state of the node's process.
    pub state: ProcessState,
    /// Whether the node is a voter.
    #[serde(default = "yes")]
    pub votes: bool,
    /// Whether the node lacks committed entries, and gets none from a leader. A majority then refuses to vote for it.
    #[serde(default)]
    pub has_old_log: bool,
}

fn yes() -> bool {
    true
}

/// The state of a node's process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProcessState {
    /// Running.
    Running,
    /// Suspended: it does not respond.
    Paused,
    /// Not running.
    Down,
}

impl ClusterView {
    /// A healthy cluster: node 1 in the first zone, node 2 in the second, and so on.
    pub fn of_zones<'z>(zones: impl IntoIterator<Item = &'z str>, leader: Option<u64>) -> ClusterView {
        let nodes = (1..).zip(zones).map(|(id, zone)| ClusterViewNode {
            id,
            zone: zone.to_owned(),
            state: ProcessState::Running,
            votes: true,
            has_old_log: false,
        });
        ClusterView { nodes: nodes.collect(), leader, effects: Vec::new() }
    }

    /// The ids of all nodes.
    pub fn ids(&self) -> impl Iterator<Item = u64> + '_ {
        self.nodes.iter().map(|node| node.id)
    }

    /// A node by its id.
    pub fn node(&self, id: u64) -> Option<&ClusterViewNode> {
        self.nodes.iter().find(|node| node.id == id)
    }

    /// Whether the node's process is running.
    pub fn runs(&self, id: u64) -> bool {
        let node = self.node(id);
        node.is_some_and(|node| node.state == ProcessState::Running)
    }

    /// The voters.
    pub fn voters(&self) -> impl Iterator<Item = u64> + '_ {
        let voters = self.nodes.iter().filter(|node| node.votes);
        voters.map(|node| node.id)
    }

    /// The number of voters that form a majority.
    pub fn majority(&self) -> usize {
        self.voters().count() / 2 + 1
    }

    /// The same cluster with more effects of faults.
    #[must_use]
    pub fn with_effects(&self, more: &[Effect]) -> ClusterView {
        let mut after = self.clone();
        after.effects.extend_from_slice(more);
        after
    }

    /// The same cluster with these processes in another state.
    #[must_use]
    pub fn with_state(&self, ids: &[u64], state: ProcessState) -> ClusterView {
        let mut after = self.clone();
        for node in &mut after.nodes {
            if ids.contains(&node.id) {
                node.state = state;
            }
        }
        after
    }

    /// The combined rules of all links.
    pub fn links(&self) -> FaultRules {
        let mut rules = FaultRules::default();
        for effect in &self.effects {
            if let Effect::Link { from, to, rule } = *effect {
                rules.add_link(from, to, rule);
            }
        }
        rules
    }

    /// Whether both nodes run, and the first one can connect to the other. Only a firewall makes the order matter.
    pub fn connected(&self, one: u64, other: u64) -> bool {
        let links = self.links();
        let is_link_open = links.can_connect(one, other);
        one == other || is_link_open && self.runs(one) && self.runs(other)
    }

    /// The number of voters that a node is connected with, including itself if it votes.
    pub fn reach(&self, id: u64) -> usize {
        if !self.runs(id) {
            return 0;
        }
        self.voters().filter(|other| self.connected(id, *other)).count()
    }

    /// Whether a majority of the voters can connect to a node, including itself if it votes.
    pub(super) fn is_reached(&self, id: u64) -> bool {
        self.voters().filter(|other| self.connected(*other, id)).count() >= self.majority()
    }

    /// Whether the leader keeps its majority, but gives way because that cannot connect to it.
    pub(super) fn has_unreachable_leader(&self) -> bool {
        let has_successor = || self.ids().any(|id| self.can_be_elected(id) && self.is_reached(id));
        self.leader.is_some_and(|leader| self.can_lead(leader) && !self.is_reached(leader)) && has_successor()
    }

    /// Whether the node is a voter that reaches a majority.
    pub fn can_lead(&self, id: u64) -> bool {
        self.voters().any(|voter| voter == id) && self.reach(id) >= self.majority()
    }

    /// Whether the node can also win an election: its log is up to date, or the current leader can still update it.
    pub fn can_be_elected(&self, id: u64) -> bool {
        let is_old = self.node(id).is_some_and(|node| node.has_old_log);
        self.can_lead(id) && (!is_old || self.leader.is_some_and(|leader| self.connected(leader, id)))
    }

    /// Marks the nodes that lack committed entries. `logs` has the id, the last index and the commit index of each node
    /// that has answered. A node that reaches the leader lacks entries only for a moment.
    pub fn note_logs(&mut self, logs: &[(u64, u64, u64)]) {
        let committed = logs.iter().map(|(_, _, committed)| *committed).max();
        let is_old = |&&(id, last, _): &&(u64, u64, u64)| {
            Some(last) < committed && self.leader.is_none_or(|leader| !self.connected(leader, id))
        };
        let old: Vec<u64> = logs.iter().filter(is_old).map(|(id, ..)| *id).collect();
        for node in &mut self.nodes {
            node.has_old_log = old.contains(&node.id);
        }
    }

    /// Whether clients can send requests to a node and get responses.
    pub fn takes_clients(&self, id: u64) -> bool {
        self.runs(id)
            && self.effects.iter().all(|effect| match effect {
                Effect::Clients { node, rule } if *node == id => rule.requests.is_open() && rule.answers.is_open(),
                _ => true,
            })
    }

    /// Additional delay of an fsync on a node's disk.
    pub fn fsync_millis(&self, id: u64) -> u64 {
        let slow = self.effects.iter().filter_map(|effect| match effect {
            Effect::Disk { node, rule } if *node == id => Some(rule.fsync_millis),
            _ => None,
        });
        slow.sum()
    }

    /// The maximum number of bytes that a node's disk can write in a second, if a fault limits it.
    pub fn disk_bytes_per_second(&self, id: u64) -> Option<u64> {
        let limits = self.effects.iter().filter_map(|effect| match effect {
            Effect::Disk { node, rule } if *node == id => rule.bytes_per_second,
            _ => None,
        });
        limits.min().map(u64::from)
    }

    /// Whether a node's disk is full.
    pub fn is_full(&self, id: u64) -> bool {
        self.effects.iter().any(|effect| matches!(effect, Effect::Disk { node, rule } if *node == id && rule.is_full))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stopped_nodes_do_not_count_as_reachable() {
        let three = ClusterView::of_zones(["a", "b", "c"], Some(1));
        assert_eq!(three.reach(1), 3);
        let one_is_down = three.with_state(&[3], ProcessState::Down);
        assert_eq!((one_is_down.reach(1), one_is_down.reach(3)), (2, 0));
        assert!(one_is_down.can_lead(2) && !one_is_down.can_lead(3));
    }

    #[test]
    fn learner_cannot_lead_and_does_not_count_toward_the_quorum() {
        let mut four = ClusterView::of_zones(["a", "b", "c", "d"], Some(1));
        assert_eq!(four.majority(), 3);
        four.nodes[3].votes = false;
        assert_eq!((four.majority(), four.reach(1), four.reach(4)), (2, 3, 3));
        assert!(!four.can_lead(4));
        let one_is_left = four.with_state(&[2, 3], ProcessState::Down);
        assert!(!one_is_left.can_lead(1), "the fourth has no voice");
    }
}
