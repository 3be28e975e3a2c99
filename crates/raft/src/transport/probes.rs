//! Finds out between which nodes requests get through, by indirect probes as in SWIM (Das, Gupta and Motivala, 2002).
//!
//! Heartbeats are small, and use connections that the leader opens. So they pass a firewall that blocks the connections
//! to the leader, and a link that drops large packets, while requests do not. A *probe* is a call that the other node
//! echoes: first an empty one on the connection for requests, and then a large one. A node can ask any peer to probe
//! a third node, and gets the result on the connection for heartbeats.
//!
//! A probe fails only if its connection fails, as a request would. A probe that is merely slow has no result, so a
//! busy node or a narrow link never looks unreachable.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;
use zonemq_wal::GroupId;

use crate::members::GroupMembers;
use crate::transport::connection::SILENCE_LIMIT;
use crate::transport::frame::Service;
use crate::transport::peers::Peers;
use crate::types::NodeId;

/// The content of a large probe. It fills a packet even in a network with jumbo frames, of 9,000 bytes.
const PADDING: &[u8] = &[0; 9_500];
/// How long a node waits for the results of probes. A broken connection has failed by then.
const RESULT_TIMEOUT: Duration = SILENCE_LIMIT.saturating_add(Duration::from_secs(2));

/// The result of a probe. It is part of the format on the link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum ProbeResult {
    Passed,
    /// No connection could be opened.
    NoConnection,
    /// An open connection has fallen silent or was closed. If no new one can be opened, the next probe shows that.
    NoAnswer,
}

/// The way from one node to another, on connections that the first one opens.
type Path = (NodeId, NodeId);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PathState {
    Pending,
    /// The node that was asked to probe has not answered.
    Unanswered,
    Probed(ProbeResult),
}

/// The results of one round of probes.
#[derive(Debug)]
pub struct Probes(BTreeMap<Path, PathState>);

impl Probes {
    fn has_passed(&self, (from, to): Path) -> bool {
        from == to || self.0.get(&(from, to)) == Some(&PathState::Probed(ProbeResult::Passed))
    }

    /// Whether a majority of the voters, which includes `node` itself, gets requests through to `node`.
    pub fn is_reached(&self, node: NodeId, members: &GroupMembers) -> bool {
        members.is_majority(|voter| self.has_passed((voter, node)))
    }

    /// Whether no majority reaches `node`, even if all probes that are still pending should pass.
    pub fn is_unreachable(&self, node: NodeId, members: &GroupMembers) -> bool {
        let is_pending = |path| self.0.get(&path) == Some(&PathState::Pending);
        !members.is_majority(|voter| self.has_passed((voter, node)) || is_pending((voter, node)))
    }

    /// The voters that could take over from `leader`. A majority reaches each of them, for requests, and each reaches
    /// a majority, for votes and entries.
    pub fn successors(&self, leader: NodeId, members: &GroupMembers) -> BTreeSet<NodeId> {
        let reaches_majority = |node| members.is_majority(|voter| self.has_passed((node, voter)));
        let mut voters = members.all_voters();
        voters.retain(|node| *node != leader && self.is_reached(*node, members) && reaches_majority(*node));
        voters
    }

    /// A sentence about the probes of `node` that have failed, with their likely cause. `None` if no node has reported
    /// such a failure.
    pub fn diagnosis(&self, node: NodeId) -> Option<String> {
        let causes = [
            (ProbeResult::NoConnection, "cannot be opened: check the firewall at its peer port"),
            (ProbeResult::NoAnswer, "fall silent: its network may drop large packets, so check the MTU"),
        ];
        let sentences = causes.into_iter().filter_map(|(result, finding)| {
            let failed = self.0.iter().filter(|((_, to), state)| *to == node && **state == PathState::Probed(result));
            let sources: Vec<String> = failed.map(|((from, _), _)| format!("n{from}")).collect();
            (!sources.is_empty()).then(|| format!("connections from {} to n{node} {finding}", sources.join(", ")))
        });
        sentences.reduce(|all, next| format!("{all}; {next}"))
    }
}

impl Peers {
    /// Lets the voters of these groups probe `node`, until a majority of each group has reached it, or no more results
    /// come.
    pub async fn probe_node(&self, node: NodeId, groups: &[&GroupMembers]) -> Probes {
        let paths = groups.iter().flat_map(|it| it.all_voters()).map(|voter| (voter, node));
        self.probe_paths(paths.collect(), |probes| groups.iter().all(|it| probes.is_reached(node, it))).await
    }

    /// Lets the voters of these groups probe each other, until each group has a [successor](Probes::successors) for
    /// this node, or no more results come.
    pub async fn probe_successors(&self, groups: &[&GroupMembers]) -> Probes {
        let mut paths = BTreeSet::new();
        for voters in groups.iter().map(|it| it.all_voters()) {
            paths.extend(voters.iter().flat_map(|from| voters.iter().map(|to| (*from, *to))));
        }
        let me = self.me.node;
        self.probe_paths(paths, |probes| groups.iter().all(|it| !probes.successors(me, it).is_empty())).await
    }

    async fn probe_paths(&self, mut paths: BTreeSet<Path>, is_enough: impl Fn(&Probes) -> bool) -> Probes {
        paths.retain(|(from, to)| from != to);
        let mut probes = Probes(paths.iter().map(|path| (*path, PathState::Pending)).collect());
        let mut results: FuturesUnordered<_> =
            paths.into_iter().map(|path| async move { (path, self.probe_path(path).await) }).collect();
        let collect = async {
            while !is_enough(&probes)
                && let Some((path, result)) = results.next().await
            {
                probes.0.insert(path, result.map_or(PathState::Unanswered, PathState::Probed));
            }
        };
        // After the timeout, the remaining probes stay pending.
        let _ = timeout(RESULT_TIMEOUT, collect).await;
        probes
    }

    async fn probe_path(&self, (from, to): Path) -> Option<ProbeResult> {
        if from == self.me.node {
            return Some(self.probe(to).await);
        }
        self.ask(from, Service::IndirectProbe, GroupId::CLUSTER, &to).await
    }

    /// Probes a peer. The large probe has another connection than requests, which would be stuck behind it if it were
    /// dropped.
    pub(crate) async fn probe(&self, node: NodeId) -> ProbeResult {
        for (service, content) in [(Service::Probe, &[][..]), (Service::LargeProbe, PADDING)] {
            if self.call(node, service, GroupId::CLUSTER, Bytes::from_static(content)).await.is_err() {
                let has_dialed = self.client(node, service).is_ok_and(|it| !it.reach.has_failed_to_dial());
                return if has_dialed { ProbeResult::NoAnswer } else { ProbeResult::NoConnection };
            }
        }
        ProbeResult::Passed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FAILED: PathState = PathState::Probed(ProbeResult::NoConnection);

    /// The voters 1 to `count`, and their probes of each other. All pass, unless `exception` gives them a state.
    fn probed(count: NodeId, exception: impl Fn(Path) -> Option<PathState>) -> (Probes, GroupMembers) {
        let paths = (1..=count).flat_map(|from| (1..=count).map(move |to| (from, to))).filter(|(from, to)| from != to);
        let states = paths.map(|path| (path, exception(path).unwrap_or(PathState::Probed(ProbeResult::Passed))));
        let members = GroupMembers { voters: vec![(1..=count).collect()], learners: BTreeSet::new() };
        (Probes(states.collect()), members)
    }

    #[test]
    fn node_is_unreachable_only_if_no_majority_can_still_reach_it() {
        for (second, third, is_unreachable) in [
            (FAILED, FAILED, true),
            (FAILED, PathState::Unanswered, true),
            (FAILED, PathState::Pending, false),
            (FAILED, PathState::Probed(ProbeResult::Passed), false),
        ] {
            let (probes, members) = probed(3, |(from, to)| (to == 1).then_some(if from == 2 { second } else { third }));
            assert_eq!(probes.is_unreachable(1, &members), is_unreachable, "{second:?}, {third:?}");
        }
    }

    #[test]
    fn successor_reaches_a_majority_and_is_reached_by_one() {
        let (probes, members) = probed(5, |(_, to)| (to <= 3).then_some(FAILED));
        assert!(probes.successors(1, &members).is_empty(), "n4 and n5 reach only each other");
        let (probes, members) = probed(5, |(_, to)| (to <= 2).then_some(FAILED));
        assert_eq!(probes.successors(1, &members), BTreeSet::from([3, 4, 5]));
        let (probes, members) = probed(5, |(from, to)| (to == 1 || from == 3).then_some(FAILED));
        assert_eq!(probes.successors(1, &members), BTreeSet::from([2, 4, 5]));
        let (probes, members) = probed(3, |_| Some(FAILED));
        assert!(probes.successors(1, &members).is_empty());
    }

    #[test]
    fn diagnosis_names_only_reported_failures() {
        let (probes, _) = probed(5, |path| match path {
            (2 | 3, 1) => Some(FAILED),
            (_, 1 | 2) => Some(PathState::Unanswered),
            _ => None,
        });
        let expected = "connections from n2, n3 to n1 cannot be opened: check the firewall at its peer port";
        assert_eq!(probes.diagnosis(1).as_deref(), Some(expected));
        assert_eq!(probes.diagnosis(2), None);
    }
}
