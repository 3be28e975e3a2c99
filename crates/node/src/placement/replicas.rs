//! Starts the replicas of queue groups that belong on this node, and deletes those that have moved elsewhere.
//!
//! Each queue group has a [`ReplicaSupervisor`] here, which loops: wait until the group is wanted on this node, run the
//! replica, and remove it. A replica is removed only after the group's leader has reported a settled membership without
//! this node, with a term that is not behind the replica's, and a commit index that covers the replica's whole log.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::interval;
use zonemq_queue::cluster::members::Members;
use zonemq_queue::ids;
use zonemq_raft::{EntryEvents, Group, GroupError, GroupId, Host, Leadership, StopReason, is_replica};
use zonemq_wal::RecoveredGroup;

use super::context::PlacementContext;
use super::group_tasks::WAITING_EVENTS;
use super::{exchange, group_tasks, key_revision, moves, recovery};
use crate::full_nodes::queue_groups as full_nodes;
use crate::routing::reports::wanted_voters;
use crate::routing::route::{Absence, Route};

/// How often a removed replica releases the log segments that have filled since its removal, so that they can be deleted.
const RELEASE_PAUSE: Duration = Duration::from_secs(5);

/// The inputs of the task that runs this node's replicas of queue groups.
pub(crate) struct Replicas {
    pub(crate) host: Arc<Host>,
    /// The contents of the write-ahead log for each group, as recovered at the start.
    pub(crate) stored: BTreeMap<GroupId, RecoveredGroup>,
    /// Where the leader of each group is published, beginning with group 1.
    pub(crate) leaders: Vec<watch::Sender<Leadership>>,
    /// Receives the reason if a replica stops unexpectedly, which forces the node to stop.
    pub(crate) ended: watch::Sender<Option<StopReason>>,
}

impl Replicas {
    /// Runs until the node stops. Stored replicas start at once, even if the cluster's own group has no leader.
    pub(crate) async fn run(mut self, node: Arc<PlacementContext>) {
        let mut placed = node.groups.placed.subscribe();
        let mut leaders = (1..).map(GroupId).zip(self.leaders).peekable();
        let is_stored = |(id, _): &(GroupId, _)| self.stored.contains_key(id);
        let stored = leaders.clone().filter(is_stored).map(|(id, _)| id.0 as usize);
        let stored = stored.max().unwrap_or(0);
        let mut tasks = JoinSet::new();
        let mut detours = JoinSet::new();
        detours.spawn(exchange::look_for_detours(node.clone()));
        loop {
            let groups = placed.borrow_and_update().placement().len().max(stored);
            if groups > 0 && tasks.is_empty() {
                tasks.spawn(exchange::run(node.clone()));
            }
            while let Some((id, leader)) = leaders.next_if(|(id, _)| id.0 as usize <= groups) {
                let supervisor = ReplicaSupervisor { node: node.clone(), host: self.host.clone(), id, leader };
                let log = self.stored.remove(&id).unwrap_or_default();
                let ended = self.ended.clone();
                tasks.spawn(async move { drop(ended.send_replace(Some(supervisor.run(log).await))) });
            }
            // The wait cannot fail, because the sender lives as long as the node.
            let _ = placed.changed().await;
        }
    }
}

/// Starts and removes this node's replica of one queue group.
struct ReplicaSupervisor {
    node: Arc<PlacementContext>,
    host: Arc<Host>,
    id: GroupId,
    leader: watch::Sender<Leadership>,
}

impl ReplicaSupervisor {
    fn route(&self) -> &Route {
        self.node.groups.route(ids::GroupId(self.id.0))
    }

    async fn run(self, mut log: RecoveredGroup) -> StopReason {
        loop {
            match self.run_until_removed(log).await {
                Ok(removed) => log = removed,
                Err(ended) => return ended,
            }
        }
    }

    /// Waits until the group belongs here, runs its replica until the group has moved away, and removes the replica.
    /// Returns what is left of its log.
    async fn run_until_removed(&self, log: RecoveredGroup) -> Result<RecoveredGroup, StopReason> {
        let node = &self.node;
        let route = self.route();
        let (events, applied) = mpsc::channel(WAITING_EVENTS);
        let group = tokio::select! { biased; group = self.start_or_start_empty(log, events) => Arc::new(group?),
            never = self.publish_leader(None) => match never {},
        };
        let service = node.groups.of_cluster().for_queue_group(group.clone(), route.session.clone());
        let service = Arc::new(service);
        let mut running = JoinSet::new();
        group_tasks::start(&node.world, &node.dispatcher, &service, applied, &mut running);
        running.spawn(moves::run(node.clone(), service.clone()));
        running.spawn(key_revision::run(node.clone(), service.clone()));
        running.spawn(full_nodes::run(node.dispatcher.clone(), service.clone()));
        running.spawn(recovery::follow_decisions(node.clone(), group.clone()));
        node.groups.set_replica(route, Some(service));
        let committed = tokio::select! {
            biased;
            ended = group.ended() => return Err(ended),
            committed = self.until_moved(&group) => committed,
            never = self.publish_leader(Some(&group)) => match never {},
        };
        route.absence.send_replace(Absence::GivenUp { index: committed });
        node.groups.set_replica(route, None);
        running.shutdown().await;
        tracing::info!(group = self.id.0, "a queue group has moved to other nodes: its data here is dropped");
        let removed = group.remove_replica(committed).await;
        removed.map_err(|error| StopReason::Failed(error.to_string()))
    }

    /// Starts the replica: immediately if it has data, and otherwise once it is wanted here. A replica that returns to this
    /// node needs a peer's snapshot. If the group's data is lost for good, there is none, so a recovery can order it to
    /// start empty.
    async fn start_or_start_empty(
        &self,
        log: RecoveredGroup,
        events: mpsc::Sender<EntryEvents>,
    ) -> Result<Group, StopReason> {
        if is_replica(&log) {
            return self.start(log, events).await;
        }
        let when_wanted = async {
            self.until_wanted(log.purged.is_some()).await;
            self.start(log, events.clone()).await
        };
        tokio::select! {
            biased;
            started = when_wanted => return started,
            () = self.route().start_empty.notified() => {}
        }
        self.start(RecoveredGroup::default(), events).await
    }

    async fn start(&self, log: RecoveredGroup, events: mpsc::Sender<EntryEvents>) -> Result<Group, StopReason> {
        let node = &self.node;
        let mut config = node.config.of_group(self.id);
        (config.bootstrap, config.voters) = match self.initial_voters().await {
            Some(voters) => (true, voters.into_iter().collect()),
            None => (false, node.member_list.replicas(&node.groups.cluster().members())),
        };
        let group = Box::pin(Group::start(&node.world, &self.host, config, log, events)).await;
        group.map_err(|error| match error {
            GroupError::UnsupportedRules(newer) => StopReason::UnsupportedRules(newer),
            error => StopReason::Failed(format!("queue group {}: {error}", self.id.0)),
        })
    }

    /// The group's first voters, if this node is the one to bootstrap it. The answer is confirmed with the leader of the
    /// cluster's own group, because a node with an emptied disk replays the old bootstrap from that group's log.
    async fn initial_voters(&self) -> Option<Vec<u64>> {
        let node = &self.node;
        let voters = |members: &Members| {
            let voters = wanted_voters(members, self.id);
            let is_bootstrap_node = members.is_bootstrapping() && voters.first() == Some(&node.config.id);
            is_bootstrap_node.then(|| voters.to_vec())
        };
        let voters = || node.groups.cluster().read(|state| voters(state.members()));
        voters()?;
        while node.dispatcher.until_cluster_is_current().await.is_err() {}
        voters()
    }

    /// Waits until the placement or the group's leader wants a replica on this node. If the node has had one before
    /// (`was_here`), the placement is not enough while the group has a leader: the new replica must begin with a snapshot
    /// from after the removal, so it waits until the leader has added it.
    async fn until_wanted(&self, was_here: bool) {
        let me = self.node.config.id;
        let mut placed = self.node.groups.placed.subscribe();
        let mut reports = self.route().report.subscribe();
        let mut release = interval(RELEASE_PAUSE);
        loop {
            let is_placed = wanted_voters(&placed.borrow_and_update(), self.id).contains(&me);
            reports.mark_unchanged();
            let is_wanted = match self.route().current_report() {
                Some(report) => report.members.standing(me).is_some() || (is_placed && !was_here),
                None => is_placed,
            };
            if is_wanted {
                return;
            }
            // The waits cannot fail, because the senders live as long as the node.
            tokio::select! {
                biased;
                _ = release.tick(), if was_here => self.host.release_segments(self.id),
                _ = placed.changed() => {}
                _ = reports.changed() => {}
            }
        }
    }

    /// Waits until a leader that is not behind this replica reports that the group has settled without this node. Returns
    /// that leader's commit index.
    async fn until_moved(&self, group: &Group) -> u64 {
        let me = self.node.config.id;
        let mut reports = self.route().report.subscribe();
        loop {
            reports.mark_unchanged();
            // Use only a current report. An old one may be from a lost group, which this replica is starting anew.
            let report = self.route().current_report();
            if let Some(report) = report.filter(|it| it.members.standing(me).is_none()) {
                let local_status = group.status();
                let placed = self.node.groups.placed.borrow().clone();
                let is_up_to_date =
                    report.term >= local_status.term && report.committed_index >= local_status.last_log_index;
                let is_placed = wanted_voters(&placed, self.id).contains(&me);
                if is_up_to_date && !is_placed && report.settled_at >= Some(placed.revision()) {
                    return report.committed_index;
                }
            }
            // The wait cannot fail, because the sender lives as long as the node.
            let _ = reports.changed().await;
        }
    }

    /// Keeps telling the dispatcher who leads the group: the leader with the highest term, according to the local
    /// replica or to the reports of other nodes. The local replica learns of a new leader first, unless it is behind or
    /// no longer a member.
    async fn publish_leader(&self, replica: Option<&Group>) -> ! {
        let mut reports = self.route().report.subscribe();
        let (_sender, unknown) = watch::channel(Leadership::default());
        let mut local = replica.map_or(unknown, Group::leadership);
        loop {
            let reported = reports
                .borrow_and_update()
                .as_ref()
                .map(|(_, report)| Leadership { term: report.term, leader: Some(report.leader) });
            let known = reported.into_iter().chain([*local.borrow_and_update()]);
            let latest = known.max_by_key(|it| (it.term, it.leader.is_some()));
            let latest = latest.unwrap_or_default();
            self.leader.send_if_modified(|published| std::mem::replace(published, latest) != latest);
            tokio::select! {
                _ = reports.changed() => {}
                Ok(()) = local.changed() => self.node.groups.news.send_replace(()),
            }
        }
    }
}
