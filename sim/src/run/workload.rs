//! Distributes the clients of all workloads over hosts.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::time::Duration;

use rand::seq::IndexedRandom;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use zonemq_history::event::{Event, EventKind};
use zonemq_operator::AdminRequest;
use zonemq_scenario::Load;
use zonemq_workload::{ClientConfig, ClientPool, Names, Recorder, Stopwatch};

use crate::case::Calls;
use crate::cluster::admin_client;
use crate::cluster::software::REQUEST_TIMEOUT;
use crate::cluster::{ClientHost, Cluster};
use crate::invariants::pressure;
use crate::world::coverage::Coverage;
use crate::world::{self, SimNetwork, SimRandom};

const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// A client, or an operator that works beside the clients.
pub(crate) type Task = Pin<Box<dyn Future<Output = ()> + Send>>;

/// Creates an empty history with the simulated clock.
pub(crate) fn recorder() -> Recorder {
    Recorder::new(Stopwatch::new(world::elapsed))
}

/// The name and the host of a client. Clients are distributed evenly.
fn name_and_host(cluster: &Cluster, number: usize) -> (String, &ClientHost) {
    let hosts = cluster.clients();
    (format!("c{}", number + 1), &hosts[number % hosts.len()])
}

/// The zone of each of this many clients.
pub(crate) fn homes(cluster: &Cluster, clients: usize) -> BTreeMap<String, String> {
    let places = (0..clients).map(|number| name_and_host(cluster, number));
    places.map(|(name, host)| (name, host.zone.clone())).collect()
}

/// The configuration of the client that [`start`] gets at this position.
pub(crate) fn config(
    cluster: &Cluster,
    number: usize,
    seed: u64,
    calls: Option<&Calls>,
) -> ClientConfig<SimNetwork, SimRandom> {
    let (name, host) = name_and_host(cluster, number);
    ClientConfig {
        network: SimNetwork::new(&cluster.fabric, host.ip),
        nodes: match cluster.router_of(&host.zone) {
            Some(router) if router.clients.is_regional(number) => vec![router.address].into(),
            _ => cluster.nodes.clone(),
        },
        credentials: cluster.credentials.clone(),
        // Each client first uses the node in its own zone.
        first: number,
        random: SimRandom::new(seed, &name),
        names: Names::default(),
        kept: calls.map(|calls| calls.get(&name).cloned().unwrap_or_default()),
        name,
    }
}

/// The clients of all workloads.
pub(crate) fn workers(
    cluster: &Cluster,
    pool: &ClientPool,
    load: &Load,
    (seed, calls): (u64, Option<&Calls>),
) -> Vec<Task> {
    let roles = load.roles().into_iter().enumerate();
    let workers = roles.map(|(number, (workload, role))| -> Task {
        let config = config(cluster, number, seed, calls);
        let zone = &name_and_host(cluster, number).1.zone;
        Box::pin(pool.worker(workload, config).in_zone(zone).run(role))
    });
    workers.collect()
}

/// Starts the clients on their hosts, and the operators on the first one.
pub(crate) fn start(cluster: &mut Cluster, clients: Vec<Task>, operators: Vec<Task>) {
    let hosts = cluster.clients().to_vec();
    let mut tasks_by_host: Vec<Vec<Task>> = hosts.iter().map(|_| Vec::new()).collect();
    tasks_by_host[0] = operators;
    for (number, client) in clients.into_iter().enumerate() {
        tasks_by_host[number % hosts.len()].push(client);
    }
    for (host, tasks) in hosts.iter().zip(tasks_by_host) {
        cluster.sim.client(host.name.as_str(), async move {
            let mut running: JoinSet<()> = tasks.into_iter().collect();
            while let Some(done) = running.join_next().await {
                done?;
            }
            Ok(())
        });
    }
}

/// Ends an operator's work after this time.
pub(crate) fn at_most(time: Duration, work: impl Future<Output = ()> + Send + 'static) -> Task {
    Box::pin(async move { timeout(time, work).await.unwrap_or(()) })
}

/// Repeats a request of an operator at any node until one accepts it.
pub(crate) fn operate(cluster: &Cluster, request: AdminRequest, random: SimRandom) -> impl Future<Output = ()> + use<> {
    let network = SimNetwork::new(&cluster.fabric, cluster.clients()[0].ip);
    let nodes: Vec<_> = cluster.hosts.iter().map(|host| host.api).collect();
    async move {
        while let Some(node) = random.draw(|rng| nodes.choose(rng).copied()) {
            let sending = admin_client::send(&network, node, &request);
            if matches!(timeout(REQUEST_TIMEOUT, sending).await, Ok(Ok(_))) {
                return;
            }
            sleep(RETRY_PAUSE).await;
        }
    }
}

/// Counts the results of calls.
pub(crate) fn count_ends(events: &[Event], coverage: &Coverage) {
    for event in events {
        let end = match event.kind {
            EventKind::Ok { .. } => "client: calls answered",
            EventKind::Failed { ref code, .. } if pressure::is_throttling(code) => "client: calls throttled",
            EventKind::Failed { .. } => "client: calls failed",
            EventKind::Unknown { .. } => "client: calls without a known result",
            EventKind::Invoke { .. }
            | EventKind::ClocksErr
            | EventKind::Rules { .. }
            | EventKind::QueueGroups
            | EventKind::DuplicatesAllowed
            | EventKind::Health { .. }
            | EventKind::RequestsExpire { .. }
            | EventKind::Healed
            | EventKind::Drained { .. }
            | EventKind::Note { .. } => continue,
        };
        coverage.add(end, 1);
    }
}

/// Describes a call that did not find its queue, although no client deletes one: it was routed to the wrong group.
pub(crate) fn missed_queue(events: &[Event]) -> Option<String> {
    events.iter().find_map(|event| match &event.kind {
        EventKind::Failed { call, code } if code.contains("QueueDoesNotExist") => {
            Some(format!("one service: call {call} did not find its queue, {} µs after the start", event.at))
        }
        _ => None,
    })
}
