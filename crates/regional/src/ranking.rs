//! Ranks the nodes for a regional router by the results of their probes. This is pure logic, without I/O.
//!
//! New requests go to the node with the best [`Reach`]. Among equals, a node that can serve is preferred, then the one
//! with the highest term, then the leader. The router *leaves* a node whose reach has been worse than another's for
//! [`GRACE`]: it stops waiting for that node's responses. Nodes are only compared with each other, so the router leaves
//! none if all are silent, or if all respond but lack a majority.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;
use zonemq_world::Address;

use crate::probe::Report;

/// How long another node must have had a better reach before a node is left. This is longer than the pause between two
/// probes, so that all nodes have been probed again after a change.
const GRACE: Duration = Duration::from_millis(150);

/// The result of a probe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Observation {
    Reported(Report),
    /// There is no connection, or no response in time.
    Silent(String),
    /// The address responds, but not as a node of this cluster that accepts this router. The text is the reason.
    Refused(String),
}

/// How far a request to a node would get. The variants are ordered from worst to best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Reach {
    Nowhere,
    /// A request reaches the node, but the node is cut off from the majority.
    Node,
    Majority,
}

#[derive(Debug)]
struct NodeState {
    latest: Observation,
    /// Whether the node has sent a report, and no refusal since. Only such nodes get requests.
    is_accepted: bool,
    /// Since when another node has had a better reach; `None` if none has.
    worse_since: Option<Instant>,
}

impl NodeState {
    fn report(&self) -> Option<&Report> {
        match &self.latest {
            Observation::Reported(report) => Some(report),
            Observation::Silent(_) | Observation::Refused(_) => None,
        }
    }

    fn reach(&self) -> Reach {
        match self.report() {
            Some(report) if report.reaches_majority => Reach::Majority,
            Some(_) => Reach::Node,
            None => Reach::Nowhere,
        }
    }
}

/// The latest observations of all nodes.
#[derive(Debug, Default)]
pub(crate) struct Ranking(BTreeMap<Address, NodeState>);

impl Ranking {
    pub(crate) fn note(&mut self, node: Address, latest: Observation, now: Instant) {
        let before = self.0.remove(&node);
        let is_accepted = match latest {
            Observation::Reported(_) => true,
            Observation::Silent(_) => before.as_ref().is_some_and(|it| it.is_accepted),
            Observation::Refused(_) => false,
        };
        let known = NodeState { latest, is_accepted, worse_since: before.and_then(|it| it.worse_since) };
        self.0.insert(node, known);
        let best = self.0.values().map(NodeState::reach).max();
        for known in self.0.values_mut() {
            let is_worse = Some(known.reach()) < best;
            known.worse_since = is_worse.then(|| known.worse_since.unwrap_or(now));
        }
        debug_assert!(self.0.values().any(|it| it.worse_since.is_none()), "a node is left only for a better one");
    }

    /// The number of nodes that were probed.
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn retain(&mut self, is_kept: impl Fn(&Address) -> bool) {
        self.0.retain(|node, _| is_kept(node));
    }

    /// The nodes in the order in which a request tries to connect to them.
    pub(crate) fn order(&self) -> Vec<&Address> {
        let mut nodes: Vec<_> = self.0.iter().filter(|(_, it)| it.is_accepted).collect();
        nodes.sort_by_key(|(_, known)| {
            let role = known.report().map(|it| (it.can_serve, it.term, it.leads));
            Reverse((known.reach(), role))
        });
        nodes.into_iter().map(|(node, _)| node).collect()
    }

    /// Returns the node's reach if the router should leave it, and `None` otherwise.
    pub(crate) fn left(&self, node: &Address, now: Instant) -> Option<Reach> {
        let known = self.0.get(node)?;
        (now >= known.worse_since? + GRACE).then(|| known.reach())
    }

    /// The best node, if it leads, and all nodes can serve in its term.
    pub(crate) fn undisputed_leader(&self) -> Option<&Address> {
        let best = *self.order().first()?;
        let term = self.report_of(best).filter(|it| it.leads)?.term;
        let follows = |it: &Report| it.reaches_majority && it.can_serve && it.term == term;
        let mut reports = self.0.values().map(NodeState::report);
        reports.all(|it| it.is_some_and(follows)).then_some(best)
    }

    /// The last report of a node, if it responds.
    pub(crate) fn report_of(&self, node: &Address) -> Option<&Report> {
        self.0.get(node)?.report()
    }

    /// The cluster's members according to the best node. If that node has no majority, it may have missed a change, so the
    /// nodes that are already known are kept too.
    pub(crate) fn members(&self) -> Option<Vec<Address>> {
        let report = self.0.get(*self.order().first()?)?.report()?;
        let known =
            self.0.iter().filter(|(_, it)| it.is_accepted && !report.reaches_majority).map(|(node, _)| node.clone());
        let reported = report.members.iter().filter_map(|it| it.parse().ok());
        Some(reported.chain(known).collect())
    }

    /// Why a node has less than the full reach, for the log.
    pub(crate) fn problem_of(&self, node: &Address) -> Option<&str> {
        Some(match &self.0.get(node)?.latest {
            Observation::Reported(_) => "it reaches no majority",
            Observation::Silent(why) | Observation::Refused(why) => why,
        })
    }

    /// Why nodes do not report, for an error message.
    pub(crate) fn problems(&self) -> String {
        let problems = self.0.iter().filter_map(|(node, known)| match &known.latest {
            Observation::Reported(_) => None,
            Observation::Silent(why) | Observation::Refused(why) => Some(format!("{node}: {why}")),
        });
        problems.collect::<Vec<_>>().join("; ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(port: u16) -> Address {
        format!("n:{port}").parse().unwrap()
    }

    fn follower(term: u64) -> Report {
        Report { reaches_majority: true, can_serve: true, term, ..Report::default() }
    }

    fn leader(term: u64) -> Report {
        Report { leads: true, ..follower(term) }
    }

    fn cut_off() -> Observation {
        Observation::Reported(Report { reaches_majority: false, ..leader(1) })
    }

    fn silent() -> Observation {
        Observation::Silent("no response".to_owned())
    }

    /// Node 2 leads.
    fn three(now: Instant) -> Ranking {
        let mut ranking = Ranking::default();
        for (port, report) in [(1, follower(1)), (2, leader(1)), (3, follower(1))] {
            ranking.note(node(port), Observation::Reported(report), now);
        }
        ranking
    }

    fn ports(ranking: &Ranking) -> Vec<u16> {
        ranking.order().iter().map(|node| node.port).collect()
    }

    #[test]
    fn requests_go_to_the_leader_of_the_latest_term() {
        let now = Instant::now();
        let mut ranking = three(now);
        assert_eq!(ports(&ranking), [2, 1, 3]);
        ranking.note(node(3), Observation::Reported(leader(2)), now);
        assert_eq!(ports(&ranking), [3, 2, 1]);
    }

    #[test]
    fn a_silent_or_isolated_node_gets_no_new_requests_and_is_left_after_the_grace() {
        for (observation, reach) in [(silent(), Reach::Nowhere), (cut_off(), Reach::Node)] {
            let now = Instant::now();
            let mut ranking = three(now);
            ranking.note(node(2), observation, now);
            assert_eq!(ports(&ranking), [1, 3, 2]);
            assert_eq!(ranking.left(&node(2), now + GRACE / 2), None);
            assert_eq!(ranking.left(&node(2), now + GRACE), Some(reach));
            ranking.note(node(2), Observation::Reported(follower(2)), now + GRACE);
            assert_eq!(ranking.left(&node(2), now + GRACE), None);
        }
    }

    #[test]
    fn a_leader_is_undisputed_only_while_all_nodes_are_well() {
        let now = Instant::now();
        assert_eq!(three(now).undisputed_leader(), Some(&node(2)));
        for observation in [silent(), cut_off(), Observation::Reported(follower(2))] {
            for port in [1, 2] {
                let mut ranking = three(now);
                ranking.note(node(port), observation.clone(), now);
                assert_eq!(ranking.undisputed_leader(), None);
            }
        }
    }

    #[test]
    fn no_node_is_left_if_all_are_as_bad() {
        for observation in [silent(), cut_off()] {
            let now = Instant::now();
            let mut ranking = three(now);
            for port in 1..=3 {
                ranking.note(node(port), observation.clone(), now);
            }
            let later = now + 100 * GRACE;
            assert!((1..=3).all(|port| ranking.left(&node(port), later).is_none()));
            assert_eq!(ports(&ranking).len(), 3);
        }
    }

    #[test]
    fn a_server_of_another_cluster_gets_no_request_even_if_it_falls_silent() {
        let now = Instant::now();
        let mut ranking = three(now);
        ranking.note(node(1), Observation::Refused("wrong key".to_owned()), now);
        assert_eq!(ranking.problems(), "n:1: wrong key");
        ranking.note(node(1), silent(), now);
        assert_eq!(ports(&ranking), [2, 3]);
    }
}
