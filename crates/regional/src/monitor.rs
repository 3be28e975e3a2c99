//! The health checks of a regional router. One task for each node probes it up to ten times a second. The [`Monitor`] ranks
//! the nodes by the results, learns the cluster's members from them, and publishes where requests go as a [`Choice`].

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddr};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::http::header::HOST;
use axum::http::{HeaderMap, HeaderValue, Request};
use http_body_util::Full;
use serde::de::DeserializeOwned;
use tokio::sync::{mpsc, watch};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep, timeout, timeout_at};
use zonemq_edge::client::Connection;
use zonemq_edge::connection_limit::FREE_CONNECTIONS;
use zonemq_edge::emulator::failing_services::FailingServices;
use zonemq_edge::tls::certificate::ShownCertificate;
use zonemq_keys::{ClusterKey, RouterKey};
use zonemq_queue::cluster::requester::Transport;
use zonemq_requests::RemoteClock;
use zonemq_world::{Address, AnyWorld, Random, Ticks, World};

use crate::caller::Caller;
use crate::cluster_choice::ClusterChoice;
use crate::dialer::{DialError, Dialer};
use crate::link::handshake;
use crate::probe::{CERTIFICATE_PATH, REPORT_PATH, Report, SealedCertificate};
use crate::ranking::{Observation, Ranking, Reach};
use crate::standby::Standby;
use crate::upstream::{Probed, Upstream};

const PROBE_PAUSE: Duration = Duration::from_millis(100);
/// The pause between the probes of a node that [stands by](Standby).
const STANDBY_PAUSE: Duration = Duration::from_secs(1);
/// A node counts as silent if a probe takes longer than this. Together with [`PROBE_PAUSE`] and the grace period of the
/// ranking, the router abandons a silent node within a second.
const SILENT_AFTER: Duration = Duration::from_millis(500);
/// How much longer a probe is awaited after [`SILENT_AFTER`], before it is repeated on a new connection. The wait is long
/// because probes must still succeed on a slow link, to renew the router's lease.
const LOST_AFTER: Duration = Duration::from_millis(2_500);
/// The maximum size of a node's response. Reports and certificates are far smaller.
const MAX_RESPONSE_BYTES: usize = 1 << 20;
/// The maximum number of reported members that are probed. Real clusters have far fewer.
const MAX_MEMBERS: usize = 256;

/// Each known node, with the tasks of its link and of its probes.
type Nodes = BTreeMap<Address, (Arc<Upstream>, [AbortHandle; 2])>;

/// The nodes to which the router currently sends requests.
#[derive(Default)]
pub(crate) struct Choice {
    /// The nodes that may get requests, the best one first.
    pub(crate) nodes: Vec<Arc<Upstream>>,
    /// The reasons why other nodes have failed their probes, for error messages.
    pub(crate) problems: String,
    /// The emulator's services whose calls must fail, according to the best node's last report.
    pub(crate) failing_services: FailingServices,
    /// Whether chaos is on at the best node.
    pub(crate) has_chaos: bool,
}

/// The task that keeps a [`Choice`] up to date.
pub(crate) struct Monitor {
    pub(crate) world: AnyWorld,
    pub(crate) dialer: Dialer,
    /// The configured addresses. They are always probed, since all members that the router has learned of may go away.
    pub(crate) configured_nodes: Vec<Address>,
    pub(crate) keys: Arc<[RouterKey]>,
    pub(crate) choice: watch::Sender<Choice>,
    pub(crate) standby: Arc<Standby>,
    pub(crate) ticks: Ticks,
}

impl Monitor {
    /// Probes the nodes and publishes the choice, until it is dropped.
    pub(crate) async fn run(self) {
        let (observation_sender, mut observations) = mpsc::channel(MAX_MEMBERS);
        let mut ranking = Ranking::default();
        let mut probes = JoinSet::new();
        let mut nodes = Nodes::new();
        let ticks = self.ticks;
        let mut members = Vec::new();
        let mut cluster = ClusterChoice::new(self.configured_nodes.clone());
        loop {
            let wanted: BTreeSet<&Address> =
                self.configured_nodes.iter().chain(members.iter().take(MAX_MEMBERS)).collect();
            for (_, (node, tasks)) in nodes.extract_if(.., |it, _| !wanted.contains(it)) {
                tasks.iter().for_each(AbortHandle::abort);
                node.set_left(Some(Reach::Nowhere));
            }
            while probes.try_join_next().is_some() {}
            ranking.retain(|node| wanted.contains(node));
            for address in wanted {
                nodes.entry(address.clone()).or_insert_with(|| {
                    let node =
                        Arc::new(Upstream::new(self.dialer.clone(), address.clone(), self.world.random().next_u64()));
                    let keys = self.keys.clone();
                    let standby = self.standby.clone();
                    let probing = keep_probing(node.clone(), keys, standby, ticks, observation_sender.clone());
                    let linked = node.clone();
                    let keys = self.keys.clone();
                    // A task of its own, so that the frames of a busy link do not poll the probe.
                    let linking = async move { linked.keep_link(&keys).await };
                    (node, [probes.spawn(linking), probes.spawn(probing)])
                });
            }
            self.publish(&ranking, &nodes);
            // The channel never closes, because this task holds the sender `observation_sender`.
            let Some((address, observation, details)) = observations.recv().await else {
                return;
            };
            if cluster.note(&address, &observation, members.contains(&address)) {
                tracing::warn!("all configured addresses belong to another cluster now, so requests go there");
                (ranking, members) = Default::default();
            }
            let observation = cluster.admit(observation, members.contains(&address));
            // Only nodes of the chosen cluster get valid grants. So a foreign node at a member's former address executes no
            // request that was meant for that member.
            if let (Observation::Reported(_), Some((node, _))) = (&observation, nodes.get(&address)) {
                node.set_probed(details);
            }
            ranking.note(address, observation, Instant::now());
            members = ranking.members().unwrap_or(members);
        }
    }

    fn publish(&self, ranking: &Ranking, nodes: &Nodes) {
        let order = ranking.order();
        let now = Instant::now();
        let first = order.first().copied();
        let report = first.and_then(|it| ranking.report_of(it));
        let choice = Choice {
            nodes: order.iter().filter_map(|it| Some(nodes.get(*it)?.0.clone())).collect(),
            problems: ranking.problems(),
            failing_services: report.map_or_default(|it| it.failing_services.clone()),
            has_chaos: report.is_some_and(|it| it.has_chaos),
        };
        debug_assert!(ranking.len() <= nodes.len(), "a node that is no longer probed is removed from the ranking");
        let has_started = ranking.len() >= nodes.len();
        self.standby.stand_by_all_except(ranking.undisputed_leader().filter(|_| has_started));
        // Publish the new order before requests are given up below, so that a client which retries at once gets another
        // node.
        let before = self.choice.send_replace(choice);
        if let Some(node) = first.filter(|_| before.nodes.first().map(|it| &it.address) != first) {
            tracing::info!(%node, "requests go to this node");
        }
        if first.is_none() && has_started && before.problems != ranking.problems() {
            tracing::warn!(problems = ranking.problems(), "no node accepts this router yet");
        }
        for (address, (node, _)) in nodes {
            let reach_if_left = ranking.left(address, now);
            node.close_idle(reach_if_left.is_none() && order.contains(&address));
            if node.set_left(reach_if_left) && reach_if_left.is_some() {
                let problem = ranking.problem_of(address);
                tracing::warn!(node = %address, problem, "left a node that is down or cut off");
            }
        }
    }
}

async fn keep_probing(
    node: Arc<Upstream>,
    keys: Arc<[RouterKey]>,
    standby: Arc<Standby>,
    ticks: Ticks,
    observation_sender: mpsc::Sender<(Address, Observation, Probed)>,
) {
    let mut connection = None;
    // An error means that the monitor has ended, which ends this task too.
    let announce = async |observation, probed| {
        let _ = observation_sender.send((node.address.clone(), observation, probed)).await;
    };
    loop {
        let mut probe = pin!(probe(&node, &mut connection, &keys));
        let result = if let Ok(result) = timeout(SILENT_AFTER, &mut probe).await {
            result
        } else {
            let silent = Observation::Silent("it does not respond".to_owned());
            announce(silent.clone(), Probed::default()).await;
            timeout(LOST_AFTER, probe).await.unwrap_or(Err(silent))
        };
        match result {
            Ok((report, probed)) => announce(Observation::Reported(report), probed).await,
            Err(problem) => announce(problem, Probed::default()).await,
        }
        ticks.sleep(PROBE_PAUSE).await;
        // A node on standby is probed as soon as it is needed, or after the longer pause at the latest.
        let _ = timeout_at(ticks.next(STANDBY_PAUSE), standby.until_needed(&node.address)).await;
    }
}

/// Requests a node's report, on the connection of the last probe if that has succeeded. For a new connection, the allowed
/// transports are tried in order while the node refuses them. The error is that of the preferred one.
async fn probe(
    node: &Upstream,
    cached_connection: &mut Option<(Transport, Connection)>,
    keys: &[RouterKey],
) -> Result<(Report, Probed), Observation> {
    cached_connection.take_if(|(_, connection)| !connection.is_open());
    let (cached_transport, mut connection) = cached_connection.take().unzip();
    let transports = cached_transport.as_ref().map_or(node.transports(), std::slice::from_ref);
    let mut refusal = None;
    for &transport in transports {
        match probe_over(node, transport, &mut connection, keys).await {
            Ok(probed) => {
                *cached_connection = connection.map(|it| (transport, it));
                return Ok(probed);
            }
            Err(Observation::Refused(why)) => refusal.get_or_insert(why),
            Err(silent) => return Err(silent),
        };
        connection = None;
    }
    Err(Observation::Refused(refusal.unwrap_or_default()))
}

/// Probes over one transport. The keys are tried in order each time, since the node may have restarted with other keys.
async fn probe_over(
    node: &Upstream,
    transport: Transport,
    connection: &mut Option<Connection>,
    keys: &[RouterKey],
) -> Result<(Report, Probed), Observation> {
    let mut key = 0;
    loop {
        let began = Instant::now();
        let (report, headers): (Report, _) = match get(node, transport, connection, keys.get(key), REPORT_PATH).await {
            Err(Observation::Refused(_)) if key + 1 < keys.len() => {
                key += 1;
                continue;
            }
            result => result?,
        };
        let probed = Probed {
            key,
            transport: Some(transport),
            clock: report.clock_millis.map(RemoteClock::new),
            round_trip: began.elapsed(),
            accepts_link: report.accepts.link == Some(handshake::VERSION),
            free_connections: headers.get(FREE_CONNECTIONS).and_then(|it| it.to_str().ok()?.parse().ok()),
        };
        return Ok((report, probed));
    }
}

/// Sends a `GET` for one of the node's paths for routers, on the connection in `cached_connection` if there is one.
/// Afterwards, `cached_connection` has the connection if it can be used again.
async fn get<T: DeserializeOwned>(
    node: &Upstream,
    transport: Transport,
    cached_connection: &mut Option<Connection>,
    key: Option<&RouterKey>,
    path: &str,
) -> Result<(T, HeaderMap), Observation> {
    let request = Request::get(path).body(Full::default());
    let mut request = request.map_err(|error| Observation::Refused(error.to_string()))?;
    request.headers_mut().insert(HOST, HeaderValue::from_static("localhost"));
    // The probe names a caller whose address has no privileges. It claims TLS, so that a node which requires TLS answers.
    let unprivileged = Caller {
        address: SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0)),
        transport: Transport::Tls,
        port: 0,
        grant: node.grant(),
        identity: None,
    };
    unprivileged.add_to(&mut request, key);
    cached_connection.take_if(|connection| !connection.is_open());
    let mut connection = match cached_connection.take() {
        Some(connection) => connection,
        None => node.connect(transport).await.map_err(|error| match error {
            DialError::Handshake(_) => Observation::Refused(error.to_string()),
            DialError::Unreachable(_) | DialError::TimedOut => Observation::Silent(error.to_string()),
        })?,
    };
    let response = connection.send(request).await;
    let (head, body) = response.map_err(Observation::Silent)?.into_parts();
    let body = connection.read(body, MAX_RESPONSE_BYTES).await;
    let body = body.map_err(Observation::Silent)?;
    *cached_connection = Some(connection);
    let read = serde_json::from_slice(&body).ok().zip(Some(head.headers));
    read.filter(|_| head.status.is_success()).ok_or_else(|| {
        let text: String = String::from_utf8_lossy(&body).chars().take(200).collect();
        Observation::Refused(format!("it answers {path} with {}: {}", head.status, text.trim()))
    })
}

/// Asks the best node for a TLS certificate with these names until that succeeds, and installs it in `shown`.
pub(crate) async fn fetch_certificate(
    choice: watch::Receiver<Choice>,
    keys: Vec<ClusterKey>,
    names: Vec<String>,
    shown: ShownCertificate,
) {
    let query =
        form_urlencoded::Serializer::new(String::new()).extend_pairs(names.iter().map(|it| ("name", it))).finish();
    let path = format!("{CERTIFICATE_PATH}?{query}");
    let mut logged = None;
    loop {
        let first = choice.borrow().nodes.first().cloned();
        if let Some(node) = first {
            let mut connection = None;
            let key = keys.get(node.key()).map(RouterKey::new);
            let asking = get(&node, node.transport(), &mut connection, key.as_ref(), &path);
            let sealed: Result<(SealedCertificate, _), _> = tokio::select! {
                sealed = asking => sealed,
                () = node.until_left(Reach::Majority) => Err(Observation::Silent(String::new())),
            };
            match sealed.map(|(sealed, _)| keys.iter().find_map(|key| sealed.open(key))) {
                Ok(Some(certificate)) => return shown.show(certificate),
                Err(Observation::Refused(why)) if logged.as_ref() != Some(&why) => {
                    tracing::warn!(node = %node.address, why, "TLS is not available yet");
                    logged = Some(why);
                }
                _ => {}
            }
        }
        sleep(PROBE_PAUSE).await;
    }
}
