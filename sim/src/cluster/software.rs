//! The software on a host: a real node, with the configuration that an operator would give it.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use zonemq_edge::memory_budget::MemoryBudget;
use zonemq_edge::plain_http::PlainHttp;
use zonemq_edge::tls::authorities::Authorities;
use zonemq_node::{
    Authentication, BodyEncryption, Build, ClientTls, ClockCommand, Cooldown, FolderMark, LinkKey, Marking, Member,
    Node, NodeConfig, NodeFailure, Progress, RulesVersion, StartError, TopicSignatures,
};
use zonemq_raft::{Group, GroupError};
use zonemq_scenario::Store;
use zonemq_wal::OpenError;
use zonemq_workload::Credentials;
use zonemq_world::{AnyWorld, World};

use crate::cluster::addresses::{AddressBook, FIRST_PEER_PORT};
use crate::cluster::builds::Installed;
use crate::cluster::joining::Joining;
use crate::cluster::{Host, signatures};
use crate::world::SimWorld;

pub(crate) const API_PORT: u16 = 4100;
pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// Why a node stopped by itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct End {
    pub(crate) reason: String,
    pub(crate) cause: Cause,
}

/// The kind of an [`End`], which decides whether the node is restarted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    /// The cluster has removed the node.
    Removed,
    /// The cluster uses a rules version that the node's build does not support.
    UnsupportedRules,
    /// The node refuses to start with its data, so retries are useless.
    RefusedData,
    Other,
}

/// The state of a running node for the simulator. Clones share it.
#[derive(Clone, Debug, Default)]
pub(crate) struct NodeHandle(Arc<Mutex<NodeHandleState>>);

#[derive(Debug, Default)]
pub(crate) struct NodeHandleState {
    /// The groups of a running node, the cluster's own first.
    pub(crate) groups: Vec<Arc<Group>>,
    pub(crate) end: Option<End>,
    /// Asks the node for an orderly stop.
    pub(crate) shutdown: Arc<Notify>,
    pub(crate) has_shut_down: bool,
}

impl NodeHandle {
    pub(crate) fn with<T>(&self, access: impl FnOnce(&mut NodeHandleState) -> T) -> T {
        access(&mut self.0.lock())
    }
}

/// The software on a host.
#[derive(Clone, Debug)]
pub(crate) struct Software {
    pub(crate) world: SimWorld,
    pub(crate) config: NodeConfig,
    pub(crate) build: Installed,
    pub(crate) addresses: AddressBook,
    /// How the node joins the cluster. `None` for the initial nodes.
    pub(crate) joining: Option<Joining>,
    pub(crate) handle: NodeHandle,
}

impl Software {
    /// Starts the node. This future never completes: the simulator must also stop tasks that are left.
    pub(crate) async fn run(self) -> turmoil::Result {
        let Software { world, mut config, build, addresses, joining, handle } = self;
        config.build.knows = build.knows();
        let Some(joining) = joining else {
            addresses.apply(&mut config);
            return run_node(world, config, handle).await;
        };
        config.bootstrap = false;
        let peer = SocketAddr::new(config.peers.ip(), addresses.peer_port());
        (config.id, config.members) = joining.join(&world, peer).await;
        if let Some(own) = config.members.iter().find(|known| known.id == config.id) {
            addresses.add(own);
        }
        addresses.apply(&mut config);
        let (running, ()) = tokio::join!(run_node(world.clone(), config, handle), joining.operate(&world));
        running
    }
}

async fn run_node(world: SimWorld, mut config: NodeConfig, handle: NodeHandle) -> turmoil::Result {
    config.marks = FolderMark::all_of(&config.data, |file| world.disk().has(file));
    let disk = world.disk().clone();
    let end = match Node::start(AnyWorld::new(world), config).await {
        Ok(node) => {
            let mut group_changes = node.group_news();
            let publish_groups = async {
                loop {
                    handle.with(|state| state.groups = node.groups());
                    // The sender lives as long as the node.
                    let _ = group_changes.changed().await;
                }
            };
            let shutdown = handle.with(|state| state.shutdown.clone());
            let failure = tokio::select! {
                biased;
                failure = node.failed() => Some(failure),
                () = shutdown.notified() => None,
                never = publish_groups => never,
            };
            let Some(failure) = failure else {
                Box::pin(node.shutdown()).await;
                handle.with(|state| state.has_shut_down = true);
                return std::future::pending().await;
            };
            End {
                reason: failure.to_string(),
                cause: match failure {
                    NodeFailure::NoMember => Cause::Removed,
                    NodeFailure::UnsupportedRules(_) => Cause::UnsupportedRules,
                    _ => Cause::Other,
                },
            }
        }
        Err(error) => End { cause: cause_of(&error, disk.reads_fail()), reason: format!("does not start: {error}") },
    };
    tracing::warn!(?end, "the node gives up");
    handle.with(|state| state.end = Some(end));
    std::future::pending().await
}

fn cause_of(error: &StartError, reads_fail: bool) -> Cause {
    match error {
        // openraft reads the log when it starts, and its error does not tell a failed read from unusable data.
        StartError::Group(GroupError::Raft(_)) if reads_fail => Cause::Other,
        StartError::NoMember(_) => Cause::Removed,
        StartError::UnsupportedRules(_) => Cause::UnsupportedRules,
        StartError::Log(OpenError::Disk(_))
        | StartError::Group(GroupError::Disk(_))
        | StartError::Listen { .. }
        | StartError::Thread(_) => Cause::Other,
        StartError::Log(_)
        | StartError::Group(_)
        | StartError::NotAMember(_)
        | StartError::DuplicateNode(_)
        | StartError::LinkKeys(_)
        | StartError::Tls(_) => Cause::RefusedData,
    }
}

/// The options that all nodes of a run share.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Layout {
    pub(crate) store: Store,
    /// See [`NodeConfig::queue_groups`].
    pub(crate) queue_groups: u32,
    pub(crate) cooldown: Cooldown,
    /// See [`NodeConfig::leaves_slow_zones`].
    pub(crate) leaves_slow_zones: bool,
    /// Whether nodes record the end of their log before each acknowledgement.
    pub(crate) sync_end_mark: bool,
    /// See [`NodeConfig::takes_detours`].
    pub(crate) takes_detours: bool,
    pub(crate) request_timeout: Duration,
    /// Each node's limit on open files. The default is so low that clients reach it.
    pub(crate) open_files: Option<usize>,
}

impl From<Store> for Layout {
    /// The default options, without queue groups.
    fn from(store: Store) -> Layout {
        Layout {
            store,
            queue_groups: 0,
            cooldown: Cooldown::Off,
            leaves_slow_zones: false,
            sync_end_mark: true,
            takes_detours: false,
            request_timeout: REQUEST_TIMEOUT,
            open_files: None,
        }
    }
}

pub(crate) fn memory_budget(store: Store, host: &Host) -> MemoryBudget {
    let first_node_bytes = store.first_node_memory_bytes.filter(|_| host.id == 1);
    MemoryBudget(first_node_bytes.unwrap_or(store.memory_bytes))
}

/// The configuration of one of the initial nodes.
pub(crate) fn node_config(
    host: &Host,
    hosts: &[Host],
    Layout {
        store,
        queue_groups,
        cooldown,
        leaves_slow_zones,
        sync_end_mark,
        takes_detours,
        request_timeout,
        open_files,
    }: Layout,
    credentials: Option<&Credentials>,
) -> NodeConfig {
    let members = hosts.iter().map(|member| Member {
        id: member.id,
        zone: member.zone.clone(),
        api: member.api.into(),
        peer: SocketAddr::new(member.ip, FIRST_PEER_PORT).into(),
    });
    NodeConfig {
        recorder: host.recorder.clone(),
        segment_bytes: store.segment_bytes,
        marking: if sync_end_mark { Marking::EachWrite } else { Marking::Background },
        // With queue groups, each node has connections to all others.
        open_files: open_files.unwrap_or(if queue_groups > 0 { 512 } else { 128 }),
        memory_budget: memory_budget(store, host),
        scrub_pause: Duration::from_millis(store.scrub_pause_millis),
        progress: Progress::default(),
        compare_every: 100,
        build: Build { release: "simulated".to_owned(), knows: RulesVersion::NEWEST },
        raise_rules_after: Some(Duration::from_secs(3)),
        snapshot_log_bytes: store.snapshot_log_bytes,
        cluster: "simulated".to_owned(),
        id: host.id,
        zone: host.zone.clone(),
        pid: 1,
        api: host.api,
        peers: SocketAddr::new(host.ip, FIRST_PEER_PORT),
        chosen: zonemq_node::ChosenAddresses::default(),
        link_keys: vec![LinkKey::None],
        tls: ClientTls::Off,
        plain_http: PlainHttp::FromAnywhere,
        authentication: match credentials {
            Some(_) => Authentication::On,
            None => Authentication::Off,
        },
        routers_need_key: true,
        cluster_keys: vec![signatures::cluster_key()],
        body_encryption: BodyEncryption::On,
        kms_keys: None,
        data: PathBuf::from("/data"),
        marks: Vec::new(),
        last_key: None,
        is_key_lost: false,
        members: members.collect(),
        bootstrap: host.id == 1,
        queue_groups,
        spreading: None,
        leaves_slow_zones,
        takes_detours,
        request_timeout,
        account: "000000000000".to_owned(),
        region: "us-east-1".to_owned(),
        cooldown,
        host_names: Vec::new(),
        public_url: None,
        setup: zonemq_node::Setup::default(),
        sns_certificate_host: None,
        // Signing notifications would take longer than the rest of the simulation.
        topic_signatures: TopicSignatures::Off,
        webhooks_to: Vec::new(),
        webhooks_ca: Authorities::default(),
        metrics_from: Vec::new(),
        metrics_all_queues: false,
        admin_from: Vec::new(),
        other_services: None,
        clock_command: ClockCommand::FromAnywhere,
        faults: None,
    }
}
