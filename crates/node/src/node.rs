//! Assembles, starts and stops a node.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join_all, select_all};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use zonemq_queue::command::Event;
use zonemq_queue::directory::Directory;
use zonemq_raft::{
    Ended, Exclusion, Group, GroupConfig, GroupId, Host, LogThrottle, NodeIdentity, PeerServer,
    Peers,
};
use zonemq_recording::Recorder;
use zonemq_sqs::Defaults;
use zonemq_wal::{Options, Wal};
use zonemq_world::{Chance, Clock, World};

use crate::access::authentication::Authenticator;
use crate::access::policies::authorizer::Authorizer;
use crate::api::endpoints::Endpoints;
use crate::config::NodeConfig;
use crate::console::queue_query::QueueReadings;
use crate::console::viewers::{ClusterViews, Detail};
use crate::console::{aggregation, fan_out};
use crate::data_folder;
use crate::disk_space::coordination::exchange_reports;
use crate::disk_space::monitor::DiskMonitor;
use crate::encryption::cipher::Randomness;
use crate::encryption::cluster_secrets;
use crate::encryption::keyring::Keyring;
use crate::encryption::message_bodies::Encryption;
use crate::errors::{NodeFailure, StartError};
use crate::fault_injection::active_faults::keep_time;
use crate::file_descriptors::FileDescriptors;
use crate::http::connection_limit::ConnectionLimit;
use crate::http::listener::{LocalhostListener, listen};
use crate::http::origin_check::OriginCheck;
use crate::http::request_body::RequestBodies;
use crate::http::server;
use crate::leader::admission::Admission;
use crate::leader::arrivals::Arrivals;
use crate::leader::bootstrap_barrier::BootstrapBarrier;
use crate::leader::long_polling::Waiters;
use crate::leader::message_counts::MessageCounters;
use crate::leader::queue_group::QueueGroup;
use crate::leader::queue_history::QueueHistory;
use crate::leader::request_ids::Session;
use crate::leader::rules_upgrade::RulesUpgrade;
use crate::leader::service::LeaderService;
use crate::leader::topic_contracts::ContractChecker;
use crate::leader::{channels, expirations, message_moves, queue_readings};
use crate::membership::member_list::MemberList;
use crate::membership::reconciler;
use crate::metrics::registry::Metrics;
use crate::node_state::NodeState;
use crate::routing::forwarding;
use crate::routing::groups::{self, Groups};
use crate::routing::router::Router;
use crate::sns_signatures::signer::Signer;
use crate::tls::acceptor::port;
use crate::webhooks::workers;

const WAITING_FORWARDED: usize = 1024;
const WAITING_EVENTS: usize = 1024;
/// Queries of peers are answered in sequence. Each peer sends one at a time.
const WAITING_INSPECTIONS: usize = 8;

/// A running node.
#[derive(Debug)]
pub struct Node {
    groups: Groups,
    wal: Wal,
    stop: watch::Sender<bool>,
    /// Serves clients; ends after `stop`.
    serving: JoinSet<()>,
    /// Background tasks and service for peers; ends when dropped.
    background: JoinSet<()>,
    peer_server: PeerServer,
}

impl Node {
    /// Opens the data folder and starts the node.
    #[expect(clippy::too_many_lines, reason = "a flat list of the parts of a node")]
    pub async fn start<W: World>(world: W, config: NodeConfig) -> Result<Node, StartError> {
        // Detects a running instance or a port in use before anything is written.
        let recorder = config.recorder.clone();
        let peers = links(&world, &config, &recorder).await?;
        let api = listen(&world, config.api).await?;
        let api = LocalhostListener::of(api, world.network()).await;
        let peer_listener = listen(&world, config.peers).await?;

        let now = Duration::from_millis(world.clock().now_millis());
        let shown = config.tls.certificate();
        let mut metrics = Metrics::new(&config, shown.as_ref(), now);
        let file_descriptors = FileDescriptors::of(config.open_files);
        let log = log_options(&config, &file_descriptors);
        let (wal, mut recovered) = Wal::open(&world, log).await?;
        metrics.add_log(wal.stats());
        let limit = ConnectionLimit::new(file_descriptors.clients);
        metrics.add_connections(limit.usage());
        let directory = Directory {
            queue_groups: config.queue_groups,
        };
        let (hosted, snapshot_log_bytes) = (groups::hosted(directory), config.snapshot_log_bytes);
        let host = Host::start(
            &world,
            wal.clone(),
            peers.clone(),
            &hosted,
            snapshot_log_bytes,
        )
        .await?;
        let (mut replicas, mut events) = (Vec::new(), Vec::new());
        for id in hosted {
            let (applied_events, its_events) = mpsc::channel(WAITING_EVENTS);
            let log = recovered.groups.remove(&id).unwrap_or_default();
            let group = Group::start(
                &world,
                &host,
                group_config(&config, id),
                log,
                applied_events,
            );
            replicas.push(Arc::new(group.await?));
            events.push(its_events);
        }
        let cluster = replicas[0].clone();

        let (stop, stopping) = watch::channel(false);
        let disk_monitor = DiskMonitor::new(wal.stats());
        let (folder, segment_bytes) = (config.data.clone(), config.segment_bytes);
        let watching = disk_monitor.watch(&world, wal.clone(), folder, segment_bytes, &replicas);
        watching.map_err(StartError::Thread)?;
        let (settled, bootstrap_barrier) = BootstrapBarrier::channel();
        let keyring = Arc::new(Keyring::new(&config.cluster_keys, cluster.clone()));
        let random = Randomness::of(world.chance());
        let encryption = Encryption::new(&config, keyring.clone(), random);
        let (admission, authorizer) = (Admission::default(), Authorizer::default());
        let contracts = ContractChecker::new(&world);
        let mut background = JoinSet::new();
        let services = replicas.iter().zip(events).map(|(group, events)| {
            let is_queue_group = group.id() != GroupId::CLUSTER;
            let others = directory.groups().filter(|other| other.0 != group.id().0);
            let service = LeaderService {
                group: group.clone(),
                session: Arc::new(Session::new(world.chance().next_u64())),
                queue_group: is_queue_group.then(|| QueueGroup {
                    cluster: cluster.clone(),
                    directory,
                }),
                arrivals: Arrivals::new(others.filter(|_| is_queue_group)),
                waiters: Waiters::default(),
                move_task_started: Arc::default(),
                disk_monitor: disk_monitor.clone(),
                message_counters: MessageCounters::default(),
                queue_history: QueueHistory::default(),
                admission: admission.clone(),
                contracts: contracts.clone(),
                bootstrap_barrier: bootstrap_barrier.clone(),
                authorizer: authorizer.clone(),
                encryption: encryption.clone(),
                filters_known_in_term: Arc::default(),
            };
            start_queue_tasks(config.id, &service, events, &mut background);
            service
        });
        let groups = Groups::new(directory, services.collect());
        let (passed_on, forwarded) = mpsc::channel(WAITING_FORWARDED);
        let (inspect, inspections) = mpsc::channel(WAITING_INSPECTIONS);
        background.spawn(forwarding::serve(groups.clone(), forwarded));
        background.spawn(exchange_reports(config.id, &cluster, &peers, &disk_monitor));
        let (me, most) = (peers.clone(), file_descriptors.peers);
        let served: Vec<&Group> = replicas.iter().map(Arc::as_ref).collect();
        let peer_server =
            PeerServer::start::<W>(peer_listener, me, &served, passed_on, inspect, most);

        if let Some(faults) = &config.faults {
            faults.record_to(&recorder);
        }
        background.spawn(keep_time(config.faults.clone()));
        let router = Router {
            me: config.id,
            peers,
            groups: groups.clone(),
            bootstrap_barrier,
            request_timeout: config.request_timeout,
            stopping: stopping.clone(),
            failures: LogThrottle::default(),
        };
        let state = Arc::new(NodeState {
            body_sums: zonemq_sqs::SharedSums::default(),
            request_bodies: RequestBodies::default(),
            origin_check: OriginCheck::new(&config),
            authenticator: Authenticator::new(&config, keyring.clone()),
            keyring,
            defaults: defaults(&config),
            world,
            member_list: MemberList::new(&config.members),
            config,
            groups: groups.clone(),
            router,
            disk_monitor,
            encryption,
            metrics,
            recorder,
            cluster_views: ClusterViews::default(),
            queue_readings: QueueReadings::default(),
            signer: Signer::default(),
        });
        background.spawn(fan_out::serve(state.clone(), inspections));
        watch(&state, settled, &mut background);
        start_channels(&state, &mut background);
        let tls = port(&state, shown, &mut background).map_err(StartError::Tls)?;
        let mut serving = JoinSet::new();
        let endpoints = Arc::new(Endpoints::new(state));
        let answer = move |caller, request| endpoints.clone().answer(caller, request);
        serving.spawn(server::serve(api, tls, answer, limit, stopping));
        Ok(Node {
            groups,
            wal,
            stop,
            serving,
            background,
            peer_server,
        })
    }

    /// The Raft groups that this node hosts, the cluster's own first.
    pub fn groups(&self) -> impl Iterator<Item = &Arc<Group>> {
        self.groups.all()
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
        let any_ended = select_all(self.groups().map(|group| Box::pin(group.ended())));
        tokio::select! {
            // The log first: its failure ends Raft as well.
            biased;
            reason = log_failed => reason,
            (ended, ..) = any_ended => match (ended, self.wal.check_files().await) {
                (Ended::NewerRules(newer), _) => NodeFailure::NewerRules(newer.to_string()),
                (Ended::Excluded(Exclusion::Removed), _) => NodeFailure::NoMember,
                (Ended::Excluded(Exclusion::DuplicateNode(elsewhere)), _) => {
                    NodeFailure::DuplicateNode(elsewhere)
                }
                (Ended::Excluded(Exclusion::BootstrappedTwice(peer)), _) => {
                    NodeFailure::FoundedTwice(peer)
                }
                // Raft noticed the missing files first.
                (Ended::Failed(_), Some(removed)) => NodeFailure::from(&removed),
                (Ended::Failed(reason), None) => NodeFailure::Disk(reason),
            },
        }
    }

    /// Hands over the groups that this node leads, lets running requests finish, and stops.
    pub async fn shutdown(mut self) {
        join_all(self.groups().map(|group| group.hand_over_leadership())).await;
        // The receiver lives in the serving task.
        let _ = self.stop.send(true);
        while self.serving.join_next().await.is_some() {}
        drop(self.peer_server);
        self.background.shutdown().await;
        join_all(self.groups.all().map(|group| group.stop())).await;
        self.wal.close().await;
    }
}

/// Starts background tasks that watch the cluster.
fn watch<W: World>(
    state: &Arc<NodeState<W>>,
    settled: watch::Sender<bool>,
    background: &mut JoinSet<()>,
) {
    background.spawn(rules_upgrade(&state.config, settled).run(state.clone()));
    background.spawn(reconciler::run(state.clone()));
    for detail in Detail::ALL {
        background.spawn(aggregation::run(state.clone(), detail));
    }
    background.spawn(workers::run(state.clone()));
    background.spawn(cluster_secrets::wrap_for_all_keys(state.clone()));
}

/// Starts the tasks that carry messages between queue groups.
fn start_channels<W: World>(state: &Arc<NodeState<W>>, background: &mut JoinSet<()>) {
    let groups = state.groups.with_queues();
    for from in groups.filter(|service| service.queue_group.is_some()) {
        for to in from.arrivals.receivers() {
            background.spawn(channels::deliver(state.clone(), from.clone(), to));
        }
        background.spawn(channels::find_missing_queues(state.clone(), from.clone()));
    }
}

/// Starts the background tasks for the queues of one group.
fn start_queue_tasks(
    me: u64,
    service: &LeaderService,
    events: mpsc::Receiver<Vec<Event>>,
    background: &mut JoinSet<()>,
) {
    let LeaderService { group, session, .. } = service;
    background.spawn(service.clone().wake_receivers(me, events));
    background.spawn(queue_readings::keep_history(me, service.clone()));
    let started = service.move_task_started.clone();
    background.spawn(message_moves::run(
        me,
        group.clone(),
        session.clone(),
        started,
    ));
    background.spawn(expirations::run(me, group.clone(), session.clone()));
}

fn log_options(config: &NodeConfig, file_descriptors: &FileDescriptors) -> Options {
    Options {
        open_segments: file_descriptors.segments,
        segment_bytes: config.segment_bytes,
        progress: config.progress.clone(),
        directory: data_folder::log_folder(&config.data),
    }
}

/// Connects to the configured peers. Fails if another process runs as this node.
async fn links<W: World>(
    world: &W,
    config: &NodeConfig,
    recorder: &Recorder,
) -> Result<Peers, StartError> {
    let node = config.id;
    let at = &config.own().ok_or(StartError::NotAMember(node))?.peer;
    let me = NodeIdentity::new(&config.cluster, node, &config.link_keys);
    let me = me.map_err(StartError::LinkKeys)?;
    let me = me.listening_at(at.clone()).recorded_by(recorder.clone());
    let peers = Peers::new(world, &me);
    for member in &config.members {
        let known = peers.know(member.id, vec![member.peer.clone()]);
        known.map_err(StartError::LinkKeys)?;
    }
    peers.check_single_instance(at).await?;
    Ok(peers)
}

fn rules_upgrade(config: &NodeConfig, settled: watch::Sender<bool>) -> RulesUpgrade {
    RulesUpgrade {
        me: config.id,
        build: config.build.clone(),
        raise_after: config.raise_rules_after,
        settled,
    }
}

fn defaults(config: &NodeConfig) -> Defaults {
    Defaults {
        account: config.account.clone(),
        region: config.region.clone(),
        public_url: config.public_url.clone(),
        certificate_host: config.sns_certificate_host.clone(),
        address: Some(config.api),
        cooldown: config.cooldown,
    }
}

fn group_config(config: &NodeConfig, group: GroupId) -> GroupConfig {
    GroupConfig {
        group,
        me: config.id,
        voters: config.members.iter().map(|member| member.id).collect(),
        bootstrap: config.bootstrap,
        snapshots: data_folder::snapshots_folder(&config.data),
        scrub_pause: config.scrub_pause,
        compare_every: config.compare_every,
        knows: config.build.knows,
        progress: config.progress.clone(),
    }
}
