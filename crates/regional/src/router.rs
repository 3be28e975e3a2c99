//! Starts and stops the router.

use std::net::SocketAddr;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;
use zonemq_edge::body_memory::BodyMemory;
use zonemq_edge::connection_limit::ConnectionLimit;
use zonemq_edge::door::Door;
use zonemq_edge::emulator::config::OtherServices;
use zonemq_edge::emulator::connections::EmulatorConnections;
use zonemq_edge::listener::{ListenError, LocalhostListener, listen};
use zonemq_edge::memory_budget::MemoryBudget;
use zonemq_edge::origin_check::OriginCheck;
use zonemq_edge::plain_http::PlainHttp;
use zonemq_edge::protocols::Protocols;
use zonemq_edge::request_body::RequestBodies;
use zonemq_edge::router_tls::RouterTls;
use zonemq_edge::server;
use zonemq_edge::tls::certificate::ShownCertificate;
use zonemq_edge::tls_acceptor::TlsServer;
use zonemq_keys::{ClusterKey, RouterKey};
use zonemq_world::{Address, AnyWorld, Listener, Ticks, World};

use crate::attempt::Nodes;
use crate::dialer::{Dialer, NodeEncryption};
use crate::forwarder::Forwarder;
use crate::monitor::{Choice, Monitor, fetch_certificate};
use crate::repeats::Sessions;
use crate::response_memory::ResponseMemory;
use crate::standby::Standby;
use crate::traffic::Traffic;

/// The configuration of a [`RegionalRouter`].
#[derive(Debug)]
pub struct RouterConfig {
    /// The address on which the router listens. Port 0 chooses a free port.
    pub address: SocketAddr,
    /// The API addresses of some nodes. The router learns the other members from these.
    pub nodes: Vec<Address>,
    /// The cluster keys, if the cluster has any. For each node, the router signs with the first key that the node accepts.
    pub keys: Vec<ClusterKey>,
    /// Whether the connections to nodes on other machines are encrypted with these keys.
    pub encryption: NodeEncryption,
    /// Host names for the router's certificate, besides its IP address.
    pub host_names: Vec<String>,
    /// Whether the router also serves TLS, with a certificate from the cluster's own authority. This needs a cluster key.
    pub tls: bool,
    /// The process's limit of open files, from which the limit of client connections is derived.
    pub open_files: usize,
    /// The memory that the router may use, from which its limits for bodies and connections are derived.
    pub memory_budget: MemoryBudget,
    /// Whether the router repeats sends and other requests at the next node if theirs fails. Without this, their clients get
    /// status 503, which tests their own retries. Long polls move on in either case.
    pub repeats: bool,
    /// Receives a copy of each SQS and SNS request. The router forwards nothing before the observer has seen it.
    pub traffic: Option<mpsc::Sender<Traffic>>,
    /// The other AWS emulator of a cluster for tests, and the host names that the origin check trusts. Requests for that
    /// emulator bypass the nodes, and with them their limits and all faults but `fail-service`.
    pub other_services: Option<(OtherServices, Vec<String>)>,
}

/// Why a router cannot start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The address is in use, or does not belong to this machine.
    #[error(transparent)]
    Listen(#[from] ListenError),
    /// TLS for clients or nodes cannot be set up.
    #[error("TLS cannot be set up: {0}")]
    Tls(rustls::Error),
}

/// A running router. It accepts no more connections once it is dropped.
#[derive(Debug)]
pub struct RegionalRouter {
    address: SocketAddr,
    stop: watch::Sender<bool>,
    serving: JoinSet<()>,
    _background: JoinSet<()>,
}

impl RegionalRouter {
    /// Starts the router. Requests wait briefly for the first node to answer a probe, and then get 503 until one does.
    pub fn start(world: AnyWorld, config: RouterConfig) -> BoxFuture<'static, Result<RegionalRouter, StartError>> {
        // Boxed, so that the large future is compiled in this crate, and not in each caller.
        Box::pin(RegionalRouter::assemble(world, config))
    }

    async fn assemble(world: AnyWorld, config: RouterConfig) -> Result<RegionalRouter, StartError> {
        let listener = listen(&world, config.address).await?;
        let address = listener.local_addr().unwrap_or(config.address);
        let listener = LocalhostListener::of(listener, world.network()).await;
        let (publish, choice) = watch::channel(Choice::default());
        let keys: Arc<[_]> = config.keys.iter().map(RouterKey::new).collect();
        let standby = Arc::<Standby>::default();
        let ticks = Ticks::start();
        let tls = RouterTls::new(&config.keys).map_err(StartError::Tls)?;
        let monitor = Monitor {
            world: world.clone(),
            dialer: Dialer { network: world.network().clone(), tls, encryption: config.encryption },
            configured_nodes: config.nodes,
            keys: keys.clone(),
            choice: publish,
            standby: standby.clone(),
            ticks,
        };
        let mut background = JoinSet::new();
        background.spawn(monitor.run());
        let tls = (config.tls && !keys.is_empty()).then(|| {
            let mut names = config.host_names;
            names.extend((!address.ip().is_unspecified()).then(|| address.ip().to_string()));
            let shown = ShownCertificate::default();
            background.spawn(fetch_certificate(choice.clone(), config.keys, names, shown.clone()));
            TlsServer::new(shown).map_err(StartError::Tls)
        });
        let tls = tls.transpose()?;
        let bodies_bytes = config.memory_budget.bodies_bytes_of_router();
        let responses = BodyMemory::new(bodies_bytes);
        let forwarder = Arc::new(Forwarder {
            sessions: Sessions::new(world.random(), config.repeats),
            world,
            port: address.port(),
            standby,
            nodes: Nodes {
                started: Instant::now(),
                keys,
                choice,
                responses: ResponseMemory { pools: responses.clone(), is_observed: config.traffic.is_some() },
            },
            request_bodies: RequestBodies::new(bodies_bytes),
            traffic: config.traffic,
            emulator_connections: EmulatorConnections::default(),
            other_services: config.other_services.map(|(to, names)| {
                let origins = OriginCheck::of_router(address.ip(), names);
                (to, Door { origins, plain_http: PlainHttp::FromAnywhere })
            }),
        });
        let answer = move |caller, request, guard| forwarder.clone().answer(caller, request, guard);
        let limit = ConnectionLimit::of_router(config.open_files, config.memory_budget);
        let (stop, stopping) = watch::channel(false);
        let mut serving = JoinSet::new();
        serving.spawn(server::serve(
            listener,
            Protocols { tls, ..Protocols::default() },
            answer,
            limit,
            responses,
            ticks,
            stopping,
        ));
        Ok(RegionalRouter { address, stop, serving, _background: background })
    }

    /// The address on which the router listens.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Gives running requests a few seconds to finish, and stops.
    pub async fn shutdown(self) {
        self.stop.send_replace(true);
        self.serving.join_all().await;
    }
}
