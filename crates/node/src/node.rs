//! Assembles, starts and stops a node.

mod cluster_tasks;
mod listeners;

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, LocalBoxFuture, Shared, join_all};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use zonemq_admin::prediction;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_edge::admission::Admission;
use zonemq_edge::body_memory::BodyMemory;
use zonemq_edge::connection_limit::ConnectionLimit;
use zonemq_edge::file_descriptors::FileDescriptors;
use zonemq_edge::protocols::{Accepted, Protocols};
use zonemq_edge::router_tls::RouterTls;
use zonemq_edge::server;
use zonemq_edge::tls_acceptor::TlsServer;
use zonemq_raft::{
    ExclusionReason, Group, GroupId, Host, NodeIdentity, PeerServer, Peers, StopReason, is_replica, timing,
};
use zonemq_requests::Session;
use zonemq_wal::{Options, Wal};
use zonemq_world::{AnyWorld, Clock, Random, World};

use self::listeners::listen_as_node;
use crate::cluster_query::history_exchange;
use crate::config::{ClientTls, NodeConfig, log_folder};
use crate::contexts::Contexts;
use crate::encryption::keyring::Keyring;
use crate::encryption::message_bodies::Encryption;
use crate::endpoints::Endpoints;
use crate::errors::{NodeFailure, StartError, UnsafeSettings};
use crate::fault_injection::active_faults::remove_expired;
use crate::folder_marks::FolderMark;
use crate::full_nodes::coordination::exchange_reports;
use crate::full_nodes::memory_check;
use crate::inspector::Inspector;
use crate::leader::arrivals::Arrivals;
use crate::leader::bootstrap_barrier::BootstrapBarrier;
use crate::leader::filter_gate::FilterGate;
use crate::leader::long_polling::Waiters;
use crate::leader::service::{Capacity, LeaderService, Statistics};
use crate::leader::topic_contracts::ContractChecker;
use crate::leader::topic_filters::FilterEvaluator;
use crate::member_list::MemberList;
use crate::member_list::stored_addresses::Trust;
use crate::metrics::registry::Metrics;
use crate::mistakes::Mistakes;
use crate::peer_queries;
use crate::placement::group_tasks;
use crate::placement::group_tasks::WAITING_EVENTS;
use crate::placement::replicas::Replicas;
use crate::policies::authorizer::Authorizer;
use crate::router_links;
use crate::routing::dispatcher::Dispatcher;
use crate::routing::forwarding;
use crate::routing::groups::Groups;
use crate::routing::reports::Reports;
use crate::routing::route::Absence;
use crate::secrets::certificates::issue_own_certificate;
use crate::slow_zones::{leaders, measurements};
use crate::space::disk::DiskMonitor;
use crate::space::slowdown::Slowdown;
use crate::startup::Startup;
use crate::statistics::partition_readings::PartitionReadings;
use crate::status::context::StatusContext;
use crate::status::settings_check;
use crate::unreachable_leader;

// The crate `admin` predicts the impact of faults without depending on `raft`, so its copies of these timings must match.
const _: () = {
    assert!(prediction::ELECTION_TIMEOUT_MILLIS == timing::ELECTION_TIMEOUT.released_millis());
    assert!(prediction::MAX_ROUND_TRIP_MILLIS == timing::MAX_ROUND_TRIP.released_millis());
};

const WAITING_FORWARDED: usize = 1024;
const WAITING_LINKS: usize = 8;
/// The capacity of the queue for queries from peers. When it is full, further queries wait in tasks of their own.
const WAITING_INSPECTIONS: usize = 8;

/// A running node.
#[derive(Debug)]
pub struct Node {
    groups: Arc<Groups>,
    wal: Wal,
    /// Set to the reason when the replica of a queue group has stopped unexpectedly.
    replica_ended: watch::Receiver<Option<StopReason>>,
    /// Creates the marker file which says that the node was removed. Runs only when it is awaited, and only once.
    mark_removal: Shared<BoxFuture<'static, ()>>,
    keyring: Arc<Keyring>,
    status: Arc<StatusContext>,
    /// Tells the other nodes not to hand leadership to this one.
    leave: watch::Sender<bool>,
    stop: watch::Sender<bool>,
    /// The tasks that serve clients and routers. They end after `stop` is set.
    serving: JoinSet<()>,
    /// The background tasks, including those that serve peers. They are aborted when this is dropped.
    background: JoinSet<()>,
    peer_server: PeerServer,
}

/// A node that has joined its peers. Its clients wait until [`serve`](StartingNode::serve) is called.
pub struct StartingNode {
    node: Node,
    contexts: Arc<Contexts>,
    startup: Startup,
    links: mpsc::Receiver<Accepted>,
}

impl StartingNode {
    /// Reads the state of this node and of its peers.
    pub fn inspector(&self) -> Inspector {
        Inspector(self.contexts.inspection.clone())
    }

    /// Starts serving clients, with the additional routes of `console`. A route that the table in
    /// `access/path_permissions.rs` does not list is closed.
    pub fn serve(mut self, console: axum::Router) -> Node {
        let endpoints = Arc::new(Endpoints::new(&self.contexts, console));
        let links = router_links::serve(endpoints.clone(), self.links, self.node.stop.subscribe());
        self.node.serving.spawn(links);
        self.startup.finish(endpoints);
        self.node
    }
}

impl Node {
    /// Opens the data folder and starts the node, without a console.
    pub async fn start(world: AnyWorld, config: NodeConfig) -> Result<Node, StartError> {
        Ok(Node::open(world, config).await?.serve(axum::Router::new()))
    }

    /// The first half of [`start`](Node::start): opens the data folder and joins the peers, but serves no clients yet.
    pub fn open(world: AnyWorld, config: NodeConfig) -> LocalBoxFuture<'static, Result<StartingNode, StartError>> {
        // Boxed, because an `async fn` is compiled in the crate that awaits it, with all that it spawns.
        Node::assemble(world, config).boxed_local()
    }

    #[expect(clippy::too_many_lines, reason = "a flat list of the parts of a node")]
    async fn assemble(world: AnyWorld, config: NodeConfig) -> Result<StartingNode, StartError> {
        if config.marks.contains(&FolderMark::Removed) {
            return Err(StartError::NoMember(FolderMark::Removed.file(&config.data)));
        }
        // These steps detect another running instance or a port in use, before anything is written.
        let peers = connect_peers(&world, &config).await?;
        let (api, peer_listener) = listen_as_node(&world, &config).await?;

        let now = Duration::from_millis(world.clock().now_millis());
        let shown = config.tls.certificate();
        let mut metrics = Metrics::new(&config, shown.as_ref(), now);
        let file_descriptors = FileDescriptors::of(config.open_files);
        let limit = ConnectionLimit::of_node(config.open_files, config.memory_budget);
        let connections = limit.usage();
        let tls = shown.clone().map(TlsServer::new).transpose();
        let tls = tls.map_err(StartError::Tls)?;
        let router_tls = RouterTls::new(&config.cluster_keys).map_err(StartError::Tls)?;
        let (stop, stopping) = watch::channel(false);
        let (startup, gate) = Startup::begin();
        let answer = move |caller, request, guard| gate.answer(caller, request, guard);
        let (to_links, links) = mpsc::channel(WAITING_LINKS);
        let to_links = (!config.cluster_keys.is_empty()).then_some(to_links);
        let mut serving = JoinSet::new();
        let responses = BodyMemory::new(config.memory_budget.bodies_bytes());
        serving.spawn(server::serve(
            api,
            Protocols { tls, router_tls, links: to_links },
            answer,
            limit,
            responses.clone(),
            peers.ticks(),
            stopping.clone(),
        ));

        let log = log_options(&config, &file_descriptors);
        let (wal, mut recovered) = Wal::open_with(&world, log, config.marking).await?;
        metrics.add_log(wal.stats());
        metrics.add_connections(connections);
        let log = recovered.groups.remove(&GroupId::CLUSTER).unwrap_or_default();
        let trust = Trust::at_start(&config, is_replica(&log));
        let stored = recovered.groups.iter().filter(|(_, log)| is_replica(log));
        let stored: Vec<GroupId> = stored.map(|(id, _)| *id).chain([GroupId::CLUSTER]).collect();
        let host = Host::start(&world, wal.clone(), peers.clone(), &stored, config.snapshot_log_bytes);
        let host = host.await?;
        let (applied_events, events) = mpsc::channel(WAITING_EVENTS);
        let of_cluster = config.of_group(GroupId::CLUSTER);
        let cluster = Arc::new(Group::start(&world, &host, of_cluster, log, applied_events).await?);

        let disk_monitor = DiskMonitor::new(wal.stats());
        let (settled, bootstrap_barrier) = BootstrapBarrier::channel();
        let keyring = Arc::new(Keyring::new(&config.cluster_keys, cluster.clone()));
        let random = world.random().clone();
        let encryption = Encryption::new(&config, keyring.clone(), random);
        let service = Arc::new(LeaderService {
            group: cluster.clone(),
            session: Arc::new(Session::new(world.random().next_u64())),
            cluster_group: None,
            arrivals: Arrivals::default(),
            waiters: Waiters::default(),
            move_task_started: Arc::default(),
            space: Capacity {
                disk_monitor: disk_monitor.clone(),
                lacks_disk_space: Arc::default(),
                memory: Arc::default(),
                slowdown: Arc::new(Slowdown::new(config.memory_budget, config.request_timeout)),
            },
            statistics: Statistics::default(),
            replies: BodyMemory::new(config.memory_budget.bodies_bytes()),
            mistakes: Arc::new(Mistakes::new(config.setup.gives_hints)),
            partition_readings: PartitionReadings::default(),
            send_load: Arc::default(),
            admission: Admission::default(),
            contracts: ContractChecker::new(&world),
            filters: FilterEvaluator::new(&world),
            filter_gate: FilterGate::default(),
            bootstrap_barrier: bootstrap_barrier.clone(),
            authentication: config.authentication,
            authorizer: Authorizer::default(),
            encryption: encryption.clone(),
            current_in_term: Arc::default(),
            awaited_entry: Arc::default(),
        });
        let (groups, leaders) = Groups::new(service.clone());
        let groups = Arc::new(groups);
        for (id, log) in &recovered.groups {
            if let Some(route) = groups.get(*id) {
                route.absence.send_replace(Absence::of(log));
            }
        }
        let folder = config.data.clone();
        let weak = Arc::downgrade(&groups);
        let replicas = move || Some(replicas_of(&*weak.upgrade()?));
        let watching = disk_monitor.watch(
            &world,
            wal.clone(),
            folder,
            config.segment_bytes,
            service.space.memory.clone(),
            replicas,
        );
        watching.map_err(StartError::Thread)?;
        let (leave, leaving) = watch::channel(false);
        let reports = Arc::new(Reports::new(config.id, groups.clone(), leaving));
        let mut background = JoinSet::new();
        let (passed_on, forwarded) = mpsc::channel(WAITING_FORWARDED);
        let (inspect, inspections) = mpsc::channel(WAITING_INSPECTIONS);
        background.spawn(forwarding::serve(groups.clone(), peers.clone(), reports.clone(), forwarded));
        background.spawn(exchange_reports(service.clone(), peers.clone()));
        let most = file_descriptors.peers;
        let peer_server = PeerServer::start::<AnyWorld>(peer_listener, &host, passed_on, inspect, most);

        if let Some(faults) = &config.faults {
            faults.record_to(&config.recorder);
        }
        background.spawn(remove_expired(config.faults.clone()));
        let dispatcher = Dispatcher {
            me: config.id,
            peers,
            groups: groups.clone(),
            reports,
            wants_queue_groups: config.queue_groups > 0,
            bootstrap_barrier,
            request_timeout: config.request_timeout,
            stopping,
            failures: Arc::default(),
            turn: Arc::default(),
            responses,
        };
        background.spawn(memory_check::run(dispatcher.clone(), config.memory_budget));
        let member_list = MemberList::new(&config.members, trust, config.faults.clone());
        let node = Arc::new(Contexts::new(&world, config, &dispatcher, &member_list, &keyring, metrics));
        let config = &node.api.config;
        background.spawn(peer_queries::serve(node.clone(), inspections));
        cluster_tasks::start(&node, settled, &mut background);
        background.spawn(measurements::run(node.slow_zones.clone(), wal.stats()));
        background.spawn(leaders::run(node.slow_zones.clone(), wal.stats()));
        background.spawn(unreachable_leader::run(dispatcher.clone()));
        group_tasks::start(&world, &dispatcher, &service, events, &mut background);
        let (ended, replica_ended) = watch::channel(None);
        let stored = recovered.groups;
        background.spawn(Replicas { host, stored, leaders, ended }.run(node.placement.clone()));
        if let (ClientTls::Auto, Some(shown)) = (&config.tls, shown) {
            background.spawn(issue_own_certificate(node.secrets.clone(), shown));
        }
        let mark_removal = mark_removal(world, config.data.clone());
        let running = Node {
            groups,
            wal,
            replica_ended,
            mark_removal: mark_removal.boxed().shared(),
            keyring,
            status: node.status.clone(),
            leave,
            stop,
            serving,
            background,
            peer_server,
        };
        Ok(StartingNode { node: running, contexts: node, startup, links })
    }

    /// The replicas that this node has now, that of the cluster's own group first.
    pub fn groups(&self) -> Vec<Arc<Group>> {
        replicas_of(&self.groups)
    }

    /// A receiver that is notified when the [replicas](Node::groups) may have changed.
    pub fn group_news(&self) -> watch::Receiver<()> {
        self.groups.news.subscribe()
    }

    /// The fingerprint of the newest cluster key that decrypts the stored data, as far as this node has read it.
    pub fn key_fingerprint(&self) -> Option<String> {
        self.keyring.fingerprints().into_iter().next()
    }

    /// Resolves when the node must stop, with the reason.
    pub async fn failed(&self) -> NodeFailure {
        let ended = || NodeFailure::Disk("the task that writes the log has ended".to_owned());
        let mut failure = self.wal.failure();
        let log_failed = async {
            let failure = failure.wait_for(Option::is_some).await;
            let failure = failure.ok().and_then(|failure| failure.clone());
            failure.as_ref().map_or_else(ended, NodeFailure::from)
        };
        let mut replica_ended = self.replica_ended.clone();
        let any_ended = async {
            tokio::select! {
                biased;
                ended = self.groups.cluster().ended() => ended,
                Some(ended) = async { replica_ended.wait_for(Option::is_some).await.ok()?.clone() } => ended,
            }
        };
        tokio::select! {
            // Check the log first, because its failure ends Raft as well, and is the real reason.
            biased;
            reason = log_failed => reason,
            ended = any_ended => match (ended, self.wal.check_files().await) {
                (StopReason::UnsupportedRules(newer), _) => NodeFailure::UnsupportedRules(newer.to_string()),
                (StopReason::Excluded(ExclusionReason::Removed), _) => {
                    self.mark_removal.clone().await;
                    NodeFailure::NoMember
                }
                (StopReason::Excluded(ExclusionReason::DuplicateNode(elsewhere)), _) => {
                    NodeFailure::DuplicateNode(elsewhere)
                }
                (StopReason::Excluded(ExclusionReason::BootstrappedTwice(peer)), _) => {
                    NodeFailure::BootstrappedTwice(peer)
                }
                // The data folder was removed, and Raft noticed that before the log did.
                (StopReason::Failed(_), Some(removed)) => NodeFailure::from(&removed),
                (StopReason::Failed(reason), None) => NodeFailure::Disk(reason),
            },
        }
    }

    /// Resolves if the stored data shows that the node must not run with its settings.
    pub async fn unsafe_settings(&self) -> UnsafeSettings {
        settings_check::until_unsafe(&self.status).await
    }

    /// Makes `/health` fail, so that load balancers choose other nodes. The node still serves all requests.
    pub fn announce_shutdown(&self) {
        self.status.is_stopping.store(true, Ordering::Relaxed);
    }

    /// Tries to transfer the leadership of this node's groups to other nodes, gives running requests a few seconds to
    /// finish, and stops.
    pub async fn shutdown(mut self) {
        self.announce_shutdown();
        self.leave.send_replace(true);
        self.groups.news.send_replace(());
        join_all(self.groups().iter().map(|group| group.hand_over_leadership())).await;
        // Sending fails only if no task listens any more.
        let _ = self.stop.send(true);
        while self.serving.join_next().await.is_some() {}
        history_exchange::before_stop(&self.status.dispatcher).await;
        drop(self.peer_server);
        self.background.shutdown().await;
        join_all(replicas_of(&self.groups).iter().map(|group| group.stop())).await;
        self.wal.close().await;
    }
}

async fn mark_removal(world: AnyWorld, data: PathBuf) {
    if !is_injected(Bug::RemovalForgotten)
        && let Err(error) = FolderMark::Removed.set(world.disk(), &data).await
    {
        tracing::error!(%error, "the removal of this node cannot be written down: delete its data folder");
    }
}

fn replicas_of(groups: &Groups) -> Vec<Arc<Group>> {
    groups.replicas().map(|it| it.group.clone()).collect()
}

fn log_options(config: &NodeConfig, file_descriptors: &FileDescriptors) -> Options {
    Options {
        open_segments: file_descriptors.segments,
        segment_bytes: config.segment_bytes,
        progress: config.progress.clone(),
        directory: log_folder(&config.data),
    }
}

/// Connects to the configured peers. Fails if another process runs as this node.
async fn connect_peers(world: &AnyWorld, config: &NodeConfig) -> Result<Peers, StartError> {
    let node = config.id;
    let at = &config.own().ok_or(StartError::NotAMember(node))?.peer;
    let me = NodeIdentity::new(&config.cluster, node, &config.link_keys);
    let me = me.map_err(StartError::LinkKeys)?;
    let me = me.listening_at(at.clone());
    let me = me.recorded_by(config.recorder.clone());
    let peers = Peers::new(world, &me);
    for member in &config.members {
        let known = peers.set_addresses(member.id, vec![member.peer.clone()]);
        known.map_err(StartError::LinkKeys)?;
    }
    peers.check_single_instance(at).await?;
    Ok(peers)
}

#[cfg(test)]
mod tests;
