//! Decides what a node does whose disk is empty or was rolled back: bootstrap a new cluster, or catch up with an
//! existing one.
//!
//! A cluster is bootstrapped only when all its nodes answer that they have no data, and each has stored the cluster id
//! durably, as a *note* in its log, before the first entry is written. So a node that has neither a log nor a note must
//! have lost its disk. It waits for a leader that is confirmed by a majority without this node. That leader's log has
//! every committed entry that this node can have acknowledged. In a group of two, the other node's complete log is
//! enough.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep, timeout};
use zonemq_wal::{GroupId, WalFailed};
use zonemq_world::{Random, World};

use crate::elections::Elections;
use crate::elections::data_status::{self, DataStatus};
use crate::elections::machine::voter::Completeness;
use crate::group_config::GroupConfig;
use crate::notes::ClusterId;
use crate::timing::CANDIDATE_GRACE;
use crate::transport::cluster_id::OwnClusterId;
use crate::transport::frame::Service;
use crate::transport::peers::Peers;
use crate::types::{LogId, NodeId};

/// How long to wait for a peer to take part in a bootstrap. After that, the attempt is repeated from its start, so this must
/// exceed two syncs of a very slow disk.
const REPLY_TIMEOUT: Duration = Duration::from_secs(20);
/// The first pause between two rounds of questions. Each further pause is twice as long, up to [`LONGEST_PAUSE`].
const FIRST_PAUSE: Duration = Duration::from_millis(10);
const LONGEST_PAUSE: Duration = Duration::from_millis(500);
/// How long a node waits before it logs what it is waiting for. The interval doubles after each message.
const LOG_AFTER: Duration = Duration::from_secs(5);

/// How long a lone node waits for an incoming connection before it bootstraps. An existing leader would contact it far
/// sooner.
const LEADER_CONTACT_TIMEOUT: Duration = Duration::from_secs(2);

/// The data status of each other node, if it answered.
type Answers = BTreeMap<NodeId, Option<DataStatus>>;

/// The next step of a search, which follows from the peers' answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum NextStep {
    /// Get all entries up to this one from the leader. Until then, this node votes only for nodes that have them.
    CatchUp(Option<LogId>),
    /// No node has data, and this node must bootstrap the cluster.
    Bootstrap,
    Wait,
}

/// One node's search for the cluster, or the queue group, that it belongs to.
pub(crate) struct Discovery {
    peers: Peers,
    group: GroupId,
    me: NodeId,
    voters: BTreeSet<NodeId>,
    /// Whether this node was started with `--bootstrap`.
    bootstrap: bool,
    /// The id of the cluster that this node would bootstrap.
    cluster_id: ClusterId,
    elections: Elections,
}

impl Discovery {
    pub(crate) fn new<W: World>(world: &W, config: &GroupConfig, peers: &Peers, elections: &Elections) -> Discovery {
        Discovery {
            peers: peers.clone(),
            group: config.group,
            me: config.me,
            voters: config.voters.clone(),
            bootstrap: config.bootstrap,
            cluster_id: match config.group {
                GroupId::CLUSTER => world.random().next_u128(),
                // Only one node ever bootstraps a queue group. With a fixed id, it can continue after losing its disk.
                _ => 0,
            },
            elections: elections.clone(),
        }
    }

    /// Runs a search whenever the disk is found to be empty or rolled back.
    pub(crate) async fn run(self) {
        let guard = &self.elections.guard;
        loop {
            guard.until_loss_is_known(false).await;
            tokio::select! {
                biased;
                // The search is over if another node has bootstrapped the cluster, or an operator has ordered a
                // recovery.
                () = guard.until_loss_is_known(true) => {}
                found = self.search() => if let Err(error) = found {
                    // The node stops because of this failure.
                    tracing::error!(%error, "the note about this node's log cannot be written");
                    return;
                },
            }
        }
    }

    async fn search(&self) -> Result<(), WalFailed> {
        let mut pause = FIRST_PAUSE;
        let mut log_after = LOG_AFTER;
        let mut log_at = Instant::now() + log_after;
        let is_empty = self.elections.guard.completeness() == Completeness::Empty;
        let bootstrap = self.bootstrap && is_empty;
        let is_cluster = self.group == GroupId::CLUSTER;
        if is_cluster && bootstrap && self.others().next().is_none() && self.is_reachable_remotely() {
            // This node may have lost its disk after other nodes had joined: give them time to call.
            sleep(LEADER_CONTACT_TIMEOUT).await;
        }
        // Continue an interrupted bootstrap under the same id.
        let cluster_id = self.elections.guard.cluster_id().await.unwrap_or(self.cluster_id);
        loop {
            let answers = self.ask().await;
            let next = next_step(self.me, bootstrap, cluster_id, &answers);
            if let (NextStep::CatchUp(_), Some(source)) = (next, source_among(&answers)) {
                self.own_cluster_id().adopt(source);
            }
            debug_assert!(
                !matches!(next, NextStep::CatchUp(_)) || !answers.is_empty(),
                "a node catches up only with a peer that has answered"
            );
            match next {
                NextStep::CatchUp(until) if is_empty && !is_cluster => {
                    tracing::info!(group = self.group.0, "receiving a copy of a queue group");
                    return self.elections.guard.set_missing(until).await;
                }
                NextStep::CatchUp(until) => {
                    tracing::warn!(
                        group = self.group.0,
                        until = until.map(tracing::field::display),
                        is_empty,
                        "this node's disk is empty or was rolled back: the leader sends the missing data, and until \
                         then this node votes only for nodes that have it"
                    );
                    return self.elections.guard.set_missing(until).await;
                }
                NextStep::Bootstrap => {
                    self.elections.guard.begin_bootstrap(cluster_id).await?;
                    let own_id = &self.own_cluster_id();
                    own_id.begin(cluster_id);
                    // If another node has called in the meantime, ask it first.
                    let has_asked_all = !is_cluster || self.peers.nodes().len() == answers.len();
                    if has_asked_all && self.all_store_cluster_id(cluster_id).await {
                        self.bootstrap().await;
                        return Ok(());
                    }
                    own_id.set_empty();
                }
                NextStep::Wait => {}
            }
            if Instant::now() >= log_at {
                log_after *= 2;
                log_at += log_after;
                self.log_waiting(&answers, is_empty);
            }
            sleep(pause).await;
            pause = LONGEST_PAUSE.min(pause * 2);
        }
    }

    /// The cell that stores the id of this bootstrap. Only the id of the cluster's own group is announced to peers, so
    /// other groups get a cell that nothing reads.
    fn own_cluster_id(&self) -> OwnClusterId {
        match self.group {
            GroupId::CLUSTER => self.peers.me.cluster_id.clone(),
            _ => OwnClusterId::default(),
        }
    }

    fn others(&self) -> impl Iterator<Item = NodeId> {
        let others = self.voters.iter().copied();
        others.filter(|node| *node != self.me)
    }

    /// Whether this node has an address that other machines can reach.
    fn is_reachable_remotely(&self) -> bool {
        let at = self.peers.me.at.as_ref();
        at.is_some_and(|at| !at.is_loopback())
    }

    /// Asks all configured peers, and all nodes that have connected to this node: nodes may have joined after this node
    /// lost its disk.
    async fn ask(&self) -> Answers {
        let nodes = self.peers.nodes().into_iter();
        let requests = nodes.map(|node| async move { (node, data_status::ask(&self.peers, node, self.group).await) });
        let mut answers: Answers = join_all(requests).await.into_iter().collect();
        if self.group != GroupId::CLUSTER && self.bootstrap {
            // Nodes without a replica give no answer, and the bootstrapping node needs none.
            answers.retain(|node, status| status.is_some() || self.voters.contains(node));
        }
        answers
    }

    /// Asks all other nodes to store the cluster id. Returns `false` if one of them does not.
    async fn all_store_cluster_id(&self, cluster_id: ClusterId) -> bool {
        let asked = self.others().map(|node| {
            let asked = self.peers.ask(node, Service::Bootstrap, self.group, &cluster_id);
            timeout(REPLY_TIMEOUT, asked)
        });
        join_all(asked).await.iter().all(|it| *it == Ok(Some(true)))
    }

    async fn bootstrap(&self) {
        match self.elections.raft.initialize(self.voters.clone()).await {
            Ok(()) if self.group == GroupId::CLUSTER => {
                tracing::info!(group = 0, "bootstrapped the cluster");
            }
            Ok(()) => tracing::info!(group = self.group.0, "bootstrapped a queue group"),
            Err(error) => tracing::error!(%error, "the cluster cannot be bootstrapped"),
        }
        // openraft holds the first election by itself.
        self.elections.machine.update(|machine, now| machine.defer(now + CANDIDATE_GRACE.get()));
        // Marking the log as complete ends the search.
        self.elections.guard.bootstrapped();
    }

    /// Logs what this node is waiting for, and what the operator can do.
    fn log_waiting(&self, answers: &Answers, is_empty: bool) {
        let held = answers.iter().map(|(node, status)| match status {
            None => format!("n{node} does not answer"),
            Some(DataStatus::Empty { .. } | DataStatus::Bootstrapped(_)) => {
                format!("n{node} has no data")
            }
            Some(DataStatus::PartialLog(_)) => format!("n{node} has a log that may be incomplete"),
            Some(DataStatus::CompleteLog(_) | DataStatus::LeaderLog(_)) => {
                format!("n{node} has a log")
            }
            Some(DataStatus::LearnerLog(_)) => format!("n{node} has a copy, but no vote"),
        });
        let held = held.collect::<Vec<_>>().join(", ");
        let is_new = answers
            .values()
            .all(|status| matches!(status, Some(DataStatus::Empty { .. } | DataStatus::Bootstrapped(_))));
        let advice = if self.group != GroupId::CLUSTER {
            "this node waits until the other replicas of this queue group have a leader; if they or their data are \
             lost for good, `zonemq recover` accepts the loss"
        } else if answers.is_empty() {
            "this node waits until another one calls: name one with --member or --join, or create a new cluster with \
             --bootstrap"
        } else if is_new {
            "to create a new cluster, start one node with --bootstrap"
        } else if answers.values().all(Option::is_none) {
            "start the other nodes, or check the messages above for the reason why they refuse this one"
        } else {
            "this node waits until the others have a leader; if they or their data are lost for good, `zonemq \
             recover` accepts the loss"
        };
        let group = self.group.0;
        if is_empty {
            tracing::warn!(group, held, advice, "this node has no data");
        } else {
            tracing::warn!(group, held, advice, "this node's disk was rolled back to an older state");
        }
    }
}

/// The node from whose log this node catches up.
fn source_among(answers: &Answers) -> Option<NodeId> {
    let leads = |status: &Option<DataStatus>| matches!(status, Some(DataStatus::LeaderLog(_)));
    // Without a leader, a node catches up only in a cluster of two, so there is only one answer.
    answers.iter().min_by_key(|(_, status)| !leads(status)).map(|(node, _)| *node)
}

fn next_step(me: NodeId, bootstrap: bool, cluster_id: ClusterId, answers: &Answers) -> NextStep {
    let leader_last = answers.values().flatten().find_map(|status| match status {
        DataStatus::LeaderLog(last) => Some(*last),
        _ => None,
    });
    if let Some(last) = leader_last {
        return NextStep::CatchUp(last);
    }
    let is_one_of_two = answers.len() == 1;
    let mut all = answers.iter();
    // With two nodes, each has all committed entries, and neither can lead without the vote of the other.
    if is_one_of_two && let Some((_, Some(DataStatus::CompleteLog(last)))) = all.next() {
        return NextStep::CatchUp(*last);
    }
    let allows_bootstrap = |(node, status): (&NodeId, &Option<DataStatus>)| match status {
        // If two nodes were started with `--bootstrap`, the node with the lower id bootstraps.
        Some(DataStatus::Empty { bootstraps }) => !bootstraps || *node > me,
        Some(DataStatus::Bootstrapped(peer_cluster_id)) => *peer_cluster_id == cluster_id,
        Some(
            DataStatus::PartialLog(_)
            | DataStatus::CompleteLog(_)
            | DataStatus::LeaderLog(_)
            | DataStatus::LearnerLog(_),
        )
        | None => false,
    };
    if bootstrap && answers.iter().all(allows_bootstrap) { NextStep::Bootstrap } else { NextStep::Wait }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINE: ClusterId = 7;
    const NOTHING: Option<DataStatus> = Some(DataStatus::Empty { bootstraps: false });
    const ALSO_BOOTSTRAPS: Option<DataStatus> = Some(DataStatus::Empty { bootstraps: true });

    fn entry() -> LogId {
        LogId::new_term_index(2, 9)
    }

    /// What node 2 does if it was started with `--bootstrap`.
    fn next_of_bootstrap_node<const N: usize>(others: [(NodeId, Option<DataStatus>); N]) -> NextStep {
        next_step(2, true, MINE, &BTreeMap::from(others))
    }

    #[test]
    fn a_cluster_is_bootstrapped_if_all_nodes_answer_without_data() {
        assert_eq!(next_of_bootstrap_node([]), NextStep::Bootstrap);
        assert_eq!(next_of_bootstrap_node([(1, NOTHING), (3, NOTHING)]), NextStep::Bootstrap);
        assert_eq!(next_of_bootstrap_node([(1, NOTHING), (3, None)]), NextStep::Wait);
        for held in [DataStatus::PartialLog(Some(entry())), DataStatus::CompleteLog(Some(entry()))] {
            let others = [(1, NOTHING), (3, Some(held))];
            assert_eq!(next_of_bootstrap_node(others), NextStep::Wait);
        }
        let others = BTreeMap::from([(1, NOTHING), (3, NOTHING)]);
        assert_eq!(next_step(2, false, MINE, &others), NextStep::Wait);
    }

    #[test]
    fn interrupted_bootstrap_is_resumed_by_the_node_that_began_it() {
        let bootstrapped = |id| [(1, Some(DataStatus::Bootstrapped(id))), (3, NOTHING)];
        assert_eq!(next_of_bootstrap_node(bootstrapped(MINE)), NextStep::Bootstrap);
        assert_eq!(next_of_bootstrap_node(bootstrapped(8)), NextStep::Wait);
    }

    #[test]
    fn lower_node_id_wins_when_two_nodes_bootstrap_at_once() {
        let others = [(1, ALSO_BOOTSTRAPS), (3, NOTHING)];
        assert_eq!(next_of_bootstrap_node(others), NextStep::Wait);
        let others = [(1, NOTHING), (3, ALSO_BOOTSTRAPS)];
        assert_eq!(next_of_bootstrap_node(others), NextStep::Bootstrap);
    }

    #[test]
    fn node_with_an_empty_disk_must_catch_up_with_a_confirmed_leader() {
        let led = Some(DataStatus::LeaderLog(Some(entry())));
        let others = [(1, NOTHING), (3, led)];
        assert_eq!(next_of_bootstrap_node(others), NextStep::CatchUp(Some(entry())));
        let others = [(1, None), (3, led), (4, None), (5, NOTHING)];
        assert_eq!(next_of_bootstrap_node(others), NextStep::CatchUp(Some(entry())));
    }

    #[test]
    fn empty_node_of_a_two_node_cluster_waits_for_a_peer_with_a_complete_log() {
        let log = |held| [(1, Some(held))];
        assert_eq!(
            next_of_bootstrap_node(log(DataStatus::CompleteLog(Some(entry())))),
            NextStep::CatchUp(Some(entry()))
        );
        assert_eq!(next_of_bootstrap_node(log(DataStatus::PartialLog(Some(entry())))), NextStep::Wait);
    }
}
