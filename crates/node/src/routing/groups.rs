//! The Raft groups of the cluster: which of them holds each queue and topic, and which have a replica on this node.
//!
//! Group 0 is the *cluster's own group*, and the others are *queue groups*. The [`Directory`] maps names to groups.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::Instant;
use zonemq_queue::cluster::members::Members;
use zonemq_queue::directory::{Directory, MAX_QUEUE_GROUPS};
use zonemq_queue::ids::{self, QueueKey, TopicKey};
use zonemq_queue::state::State;
use zonemq_raft::{Group, GroupId, Leadership};

use super::balance::Balance;
use super::lines::Lines;
use super::route::Route;
use super::spread_sightings::SpreadSightings;
use super::unfinished_batches::UnfinishedBatches;
use super::ways::Ways;
use crate::leader::service::LeaderService;
use crate::statistics::queue_samples::ReplicaPeriods;

#[derive(Debug)]
pub(crate) struct Groups {
    cluster: Arc<LeaderService>,
    /// The route to each group that a cluster can have, indexed by group number.
    routes: Vec<Route>,
    /// The highest number of a group that has had a replica on this node.
    highest_replica_group: AtomicUsize,
    /// A cached copy of the directory, set once the cluster's own group has put it in force.
    directory: OnceLock<Directory>,
    no_directory: Directory,
    /// The members, with the placement of the queue groups on nodes. Empty in a cluster without queue groups.
    pub(crate) placed: watch::Sender<Arc<Members>>,
    /// Notifies when a replica of a queue group on this node comes or goes, or has a new leader or new members.
    pub(crate) news: watch::Sender<()>,
    /// The long polls of spread queues that wait on this node.
    pub(super) polls: Lines,
    pub(super) balance: Mutex<Balance>,
    pub(super) unfinished_batches: UnfinishedBatches,
    pub(super) spread_sightings: SpreadSightings,
    /// The groups that other nodes can reach, from which detours are chosen.
    pub(super) ways: Mutex<Ways>,
    /// For each group, the time until which its channels to other groups count as lagging.
    pub(super) lagging: watch::Sender<BTreeMap<u32, Instant>>,
    pub(super) started: Instant,
}

impl Groups {
    /// Creates the routes. Also returns a sender for each queue group, from group 1 on, by which its leader is
    /// published.
    pub(crate) fn new(cluster: Arc<LeaderService>) -> (Groups, Vec<watch::Sender<Leadership>>) {
        let session = &cluster.session;
        let own = Route::new(GroupId::CLUSTER, session.clone(), cluster.group.leadership());
        own.set_replica(Some(cluster.clone()));
        let mut routes = vec![own];
        let mut leaders = Vec::new();
        for id in (1..=MAX_QUEUE_GROUPS).map(GroupId) {
            let (leader, leadership) = watch::channel(Leadership::default());
            routes.push(Route::new(id, Arc::new(session.for_another_group()), leadership));
            leaders.push(leader);
        }
        let groups = Groups {
            cluster,
            routes,
            highest_replica_group: AtomicUsize::new(0),
            directory: OnceLock::new(),
            no_directory: Directory::default(),
            placed: watch::Sender::default(),
            news: watch::Sender::default(),
            polls: Lines::default(),
            balance: Mutex::default(),
            unfinished_batches: UnfinishedBatches::default(),
            spread_sightings: SpreadSightings::default(),
            ways: Mutex::default(),
            lagging: watch::Sender::default(),
            started: Instant::now(),
        };
        (groups, leaders)
    }

    /// The group with the members, access keys, secrets and rules version of the cluster. Every node has a replica.
    pub(crate) fn cluster(&self) -> &Arc<Group> {
        &self.cluster.group
    }

    /// The desired members, as applied on this node.
    pub(crate) fn members(&self) -> Members {
        self.cluster().read(|state| state.members().clone())
    }

    /// The service of this node's replica of the cluster's own group.
    pub(crate) fn of_cluster(&self) -> &Arc<LeaderService> {
        &self.cluster
    }

    /// The directory that maps queues and topics to groups, as far as this node knows it.
    pub(crate) fn directory(&self) -> &Directory {
        let in_force = |state: &State| Some(state.directory()).filter(|it| it.is_in_force()).cloned();
        let known = self.directory.get().or_else(|| {
            let found = self.cluster().read(in_force)?;
            Some(self.directory.get_or_init(|| found))
        });
        known.unwrap_or(&self.no_directory)
    }

    /// Waits until the directory is in force.
    pub(crate) async fn until_directory(&self) -> &Directory {
        let is_in_force = |it: &Arc<Members>| !it.placement().is_empty() && !it.is_bootstrapping();
        // The sender lives as long as `self`.
        let _ = self.placed.subscribe().wait_for(is_in_force).await;
        self.directory()
    }

    /// Whether queues are divided among queue groups.
    pub(crate) fn is_sharded(&self) -> bool {
        self.directory().is_in_force()
    }

    /// The route to a group of the directory.
    pub(crate) fn route(&self, group: ids::GroupId) -> &Route {
        &self.routes[group.0 as usize]
    }

    /// The route to a group whose number comes from a peer, and may be out of range.
    pub(crate) fn get(&self, id: GroupId) -> Option<&Route> {
        self.routes.get(id.0 as usize)
    }

    /// The routes to all groups that a cluster can have.
    pub(crate) fn all_routes(&self) -> &[Route] {
        &self.routes
    }

    /// Whether each queue group has a [current report](Route::current_report) of a leader with a majority.
    pub(crate) fn have_leaders(&self) -> bool {
        self.queue_groups().iter().all(|route| route.current_report().is_some())
    }

    /// Whether a group has a leader with a majority, as far as this node can tell.
    pub(crate) fn serves(&self, route: &Route) -> bool {
        if route.id == GroupId::CLUSTER {
            let status = self.cluster().status();
            return status.has_working_leader();
        }
        route.current_report().is_some() && route.leader().is_some()
    }

    /// Whether the queue groups are on enough nodes for two disjoint sets of voters. On fewer nodes, spreading a queue
    /// gains little.
    pub(crate) fn is_large(&self) -> bool {
        let placed = self.placed.borrow();
        let nodes: BTreeSet<&u64> = placed.placement().iter().flatten().collect();
        let first = placed.placement().first();
        first.is_some_and(|voters| nodes.len() >= 2 * voters.len())
    }

    /// The number of spread queues, according to the replica on this node that knows the most of them.
    pub(crate) fn spread_queues(&self) -> usize {
        let counts = self.replicas().map(|it| it.group.read(State::spread_count));
        counts.max().unwrap_or(0)
    }

    /// The history of a queue's metrics from each replica on this node, in periods of `seconds`.
    pub(crate) fn periods_of(&self, queue: &QueueKey, seconds: u64) -> Vec<ReplicaPeriods> {
        let replicas = self.routes_to_partitions(queue).into_iter().filter_map(Route::local_service);
        let periods = replicas.map(|it| {
            let created_at = it.group.read(|state| state.created_at(queue));
            it.statistics.queue_history.periods(it.group.id().0, queue, created_at, seconds)
        });
        periods.collect()
    }

    /// The routes to the partitions of a queue, beginning with its home: the group that its name maps to. Unless this
    /// node knows that the queue is spread, that is the only route.
    pub(crate) fn routes_to_partitions(&self, queue: &QueueKey) -> Vec<&Route> {
        let is_spread = self.replicas().any(|it| it.spread_of(queue).is_some());
        let groups = self.directory().partitions_of(queue).map(|group| self.route(group));
        groups.take(if is_spread { usize::MAX } else { 1 }).collect()
    }

    /// The routes to the groups that hold queues and topics.
    pub(crate) fn routes_to_queues(&self) -> impl Iterator<Item = &Route> {
        self.directory().groups().map(|group| self.route(group))
    }

    /// The routes to the queue groups that have been assigned to nodes.
    pub(crate) fn queue_groups(&self) -> &[Route] {
        &self.routes[1..=self.placed.borrow().placement().len()]
    }

    /// The route to the group that holds a queue, or would hold it.
    pub(crate) fn route_to_queue(&self, queue: &QueueKey) -> &Route {
        self.route(self.directory().group_of_queue(queue))
    }

    /// The route to the group that holds a topic and its subscriptions, or would hold them.
    pub(crate) fn route_to_topic(&self, topic: &TopicKey) -> &Route {
        self.route(self.directory().group_of_topic(topic))
    }

    /// The replicas on this node that hold queues and topics.
    pub(crate) fn with_queues(&self) -> Vec<Arc<LeaderService>> {
        self.routes_to_queues().filter_map(Route::local_service).collect()
    }

    /// All replicas on this node, beginning with the replica of the cluster's own group.
    pub(crate) fn replicas(&self) -> impl Iterator<Item = Arc<LeaderService>> {
        let held = &self.routes[..=self.highest_replica_group.load(Relaxed)];
        held.iter().filter_map(Route::local_service)
    }

    /// The receivers that wait on this node: at its leaders, and for spread queues.
    pub(crate) fn waiting_receivers(&self) -> usize {
        let at_leader = |replica: Arc<LeaderService>| {
            // The waiters of a spread queue at a leader are nodes, and not receivers. `polls` counts its receivers.
            let waiting_nodes: usize = if replica.group.read(State::spread_count) == 0 {
                0
            } else {
                let all = replica.waiters.by_queue().into_iter();
                all.filter(|(queue, _)| replica.spread_of(queue).is_some()).map(|(_, count)| count).sum()
            };
            replica.waiters.count().saturating_sub(waiting_nodes)
        };
        self.replicas().map(at_leader).sum::<usize>() + self.polls.count()
    }

    /// Adds or removes the replica of a queue group.
    pub(crate) fn set_replica(&self, route: &Route, replica: Option<Arc<LeaderService>>) {
        route.set_replica(replica);
        self.highest_replica_group.fetch_max(route.id.0 as usize, Relaxed);
        self.news.send_replace(());
    }

    /// Whether a queue group may still need `node`. That is assumed until the group's leader reports a committed
    /// membership without it.
    pub(crate) fn may_need(&self, node: u64, members: &Members) -> bool {
        let has_settled_without_node = |(voters, route): (&Vec<u64>, &Route)| {
            let settled_at = route.current_report().and_then(|it| it.settled_at);
            !voters.contains(&node) && settled_at >= Some(members.revision())
        };
        let mut groups = members.placement().iter().zip(&self.routes[1..]);
        !groups.all(has_settled_without_node)
    }
}
