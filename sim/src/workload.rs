//! Distributes the clients of all workloads over hosts.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::pin::Pin;

use tokio::task::JoinSet;
use zonemq_history::event::{Event, EventKind};
use zonemq_scenario::Load;
use zonemq_workload::{ClientConfig, ClientPool, Names, Recorder, Stopwatch};

use crate::case::Calls;
use crate::cluster::{ClientHost, Cluster};
use crate::coverage::Coverage;
use crate::world::{self, SimNetwork, SimRandom};

/// A task that runs beside the clients.
pub(crate) type Operator = Pin<Box<dyn Future<Output = ()> + Send>>;

/// Creates an empty history with the simulated clock.
pub(crate) fn recorder() -> Recorder {
    Recorder::new(Stopwatch::new(world::elapsed))
}

/// All clients and their hosts, distributed evenly.
fn places<'c>(
    hosts: &'c [ClientHost],
    load: &Load,
) -> impl Iterator<Item = (String, &'c ClientHost)> {
    let names = (1..=load.roles().len()).map(|number| format!("c{number}"));
    names.zip(hosts.iter().cycle())
}

/// The zone of each client.
pub(crate) fn homes(cluster: &Cluster, load: &Load) -> BTreeMap<String, String> {
    let places = places(cluster.clients(), load);
    places
        .map(|(name, host)| (name, host.zone.clone()))
        .collect()
}

/// Starts all clients on their hosts, and an operator on the first one.
pub(crate) fn start(
    cluster: &mut Cluster,
    load: &Load,
    seed: u64,
    calls: Option<&Calls>,
    mut operator: Option<Operator>,
) -> ClientPool {
    let pool = ClientPool::new(load, recorder());
    let hosts = cluster.clients().to_vec();
    let mut crews: BTreeMap<IpAddr, Vec<_>> = BTreeMap::new();
    let clients = places(&hosts, load).zip(load.roles());
    for (number, ((name, host), (workload, role))) in clients.enumerate() {
        let config = ClientConfig {
            network: SimNetwork::new(&cluster.fabric, host.ip),
            nodes: cluster.nodes.clone(),
            // Each client first uses the node in its own zone.
            credentials: cluster.credentials.clone(),
            first: number,
            random: SimRandom::new(seed, &name),
            names: Names::default(),
            kept: calls.map(|calls| calls.get(&name).cloned().unwrap_or_default()),
            name,
        };
        let worker = pool.worker(workload, config);
        crews.entry(host.ip).or_default().push((worker, role));
    }
    for host in &hosts {
        let crew = crews.remove(&host.ip).unwrap_or_default();
        let operator = operator.take();
        cluster.sim.client(host.name.as_str(), async move {
            let mut at_work = JoinSet::new();
            if let Some(operator) = operator {
                at_work.spawn(operator);
            }
            for (worker, role) in crew {
                at_work.spawn(worker.run(role));
            }
            while let Some(done) = at_work.join_next().await {
                done?;
            }
            Ok(())
        });
    }
    pool
}

/// Counts the results of calls.
pub(crate) fn count_ends(events: &[Event], coverage: &Coverage) {
    for event in events {
        let end = match event.kind {
            EventKind::Ok { .. } => "client: calls answered",
            EventKind::Failed { .. } => "client: calls failed",
            EventKind::Unknown { .. } => "client: calls without a known result",
            EventKind::Invoke { .. }
            | EventKind::ClocksErr
            | EventKind::Rules { .. }
            | EventKind::QueueGroups
            | EventKind::DuplicatesAllowed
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
        EventKind::Failed { call, code } if code.contains("QueueDoesNotExist") => Some(format!(
            "one service: call {call} did not find its queue, {} µs after the start",
            event.at
        )),
        _ => None,
    })
}
