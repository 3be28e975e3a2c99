//! Runs the clients of a scenario over TCP. They are the same as in the simulator.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use serde_json::{Value, json};
use tokio::task::JoinSet;
use zonemq_faults::{FaultRules, LinkRule};
use zonemq_regional::RegionalRouter;
use zonemq_scenario::{Load, Network, Scenario, plan};
use zonemq_workload::{CallError, Client, ClientConfig, ClientPool, Names, Nodes, Recorder, Seeded};
use zonemq_world::faulty::{FaultHooks, FaultyWorld, SharedFaultRules};
use zonemq_world::real::{RealWorld, Tcp};
use zonemq_world::{AnyWorld, World};

use super::test_cluster::TestCluster;
use crate::failure::Failure;
use crate::local::cluster::Cluster;
use crate::local::router;
use crate::terminal::output::print_error;

/// Timeout for deleting a queue. On a busy machine, a second attempt may be necessary.
const REMOVE_TIMEOUT: Duration = Duration::from_secs(5);
const REMOVE_TRIES: usize = 3;
/// Error code for a missing queue.
const QUEUE_MISSING: &str = "QueueDoesNotExist";

pub(super) struct Clients {
    pub(super) pool: ClientPool,
    /// The zone of each client.
    pub(super) zones: BTreeMap<String, String>,
    tasks: JoinSet<()>,
    _routers: BTreeMap<String, RegionalRouter>,
}

impl Clients {
    /// Starts all clients, which wait for the pool to begin. `names` maps the queues of the scenario to those in the cluster.
    pub(super) async fn start(
        scenario: &Scenario,
        test_cluster: &TestCluster,
        seed: u64,
        names: &Names,
        recorder: Recorder,
    ) -> Result<Clients, Failure> {
        let TestCluster { cluster, folder, .. } = test_cluster;
        let credentials = cluster.credentials(folder)?;
        let load = &scenario.workload;
        let faults = plan(scenario, &mut Seeded::for_plan(seed));
        let pool = ClientPool::waiting(load, recorder).with_jobs(seed, scenario.run.seconds, &faults);
        let nodes: Vec<SocketAddr> = cluster.nodes.iter().map(|node| node.api).collect();
        let nodes = Nodes::from(nodes);
        let mut routers = BTreeMap::<String, RegionalRouter>::new();
        let mut tasks = JoinSet::new();
        let mut zones = BTreeMap::new();
        let homes = cluster.nodes.iter().cycle();
        for ((number, (workload, role)), home) in load.roles().into_iter().enumerate().zip(homes) {
            let name = format!("client-{}", number + 1);
            zones.insert(name.clone(), home.zone.clone());
            let world = world_in(&home.zone, &scenario.network, cluster);
            let nodes = if load.address.is_regional(number) {
                // If zones are apart, each has a router, whose connections have the latencies of that zone.
                let zone = scenario.network.has_distances().then_some(&home.zone);
                let router = match routers.entry(zone.cloned().unwrap_or_default()) {
                    Entry::Occupied(running) => running.into_mut(),
                    Entry::Vacant(missing) => {
                        let place = (AnyWorld::new(world.clone()), 0);
                        missing.insert(router::start_here(folder, cluster, place, true, None).await?)
                    }
                };
                let port = router.address().port();
                vec![SocketAddr::from((Ipv4Addr::LOCALHOST, port))].into()
            } else {
                nodes.clone()
            };
            let config = ClientConfig {
                network: world.network().clone(),
                nodes,
                // The node in its zone.
                first: number,
                credentials: credentials.clone(),
                random: Seeded::new(seed, &name),
                name,
                names: names.clone(),
                kept: None,
            };
            tasks.spawn(pool.worker(workload, config).in_zone(&home.zone).run(role));
        }
        Ok(Clients { pool, zones, tasks, _routers: routers })
    }

    /// Lets receivers drain the queues. Returns whether they finished in time.
    pub(super) async fn drain(&mut self) -> bool {
        let quiet = self.pool.quiet_time();
        self.pool.begin_drain(quiet);
        let all = async { while self.tasks.join_next().await.is_some() {} };
        let in_time = tokio::time::timeout(self.pool.drain_limit(quiet), all).await.is_ok();
        if in_time {
            self.pool.note_drained();
        }
        in_time
    }
}

/// The world of a client in this zone, whose connections to the nodes of other zones have the latencies of the
/// scenario.
fn world_in(zone: &str, network: &Network, cluster: &Cluster) -> FaultyWorld<RealWorld> {
    /// No node has this id.
    const CLIENT: u64 = 0;
    let faults = SharedFaultRules::new();
    let mut rules = FaultRules::default();
    for node in cluster.nodes.iter().filter(|it| it.zone != zone) {
        let distance = LinkRule {
            latency_millis: network.latency_millis(zone, &node.zone),
            jitter_millis: network.jitter_millis,
            ..LinkRule::default()
        };
        faults.locate(node.id, node.api.into());
        rules.add_link(CLIENT, node.id, distance);
        rules.add_link(node.id, CLIENT, distance);
    }
    faults.set(rules);
    let hooks = FaultHooks { faults, me: CLIENT };
    FaultyWorld::new(RealWorld::new(), network.has_distances().then_some(hooks))
}

/// Deletes the topics and queues of the scenario, as far as that is possible.
pub(super) async fn remove_queues(load: &Load, test_cluster: &TestCluster, names: &Names) -> Result<(), Failure> {
    let TestCluster { cluster, folder, .. } = test_cluster;
    let nodes: Vec<SocketAddr> = cluster.nodes.iter().map(|node| node.api).collect();
    let credentials = cluster.credentials(folder)?;
    let mut client = Client::new(RealWorld::new().network().clone(), nodes, 0, credentials);
    for topic in load.workloads.iter().filter_map(|it| load.topic_of(*it)) {
        let form = format!("Action=DeleteTopic&TopicArn={}", names.topic_arn(topic));
        if let Err(error) = client.ask_topics(&form, REMOVE_TIMEOUT).await {
            print_error!("the topic {} could not be deleted: {error}", names.name(topic));
        }
    }
    for (queue, _) in load.workloads.iter().flat_map(|it| load.queues_of(*it)) {
        let url = json!({ "QueueUrl": names.url(&queue) });
        if let Err(error) = remove_queue(&mut client, &url).await {
            print_error!("the queue {} could not be deleted: {error}", names.name(&queue));
        }
    }
    Ok(())
}

async fn remove_queue(client: &mut Client<Tcp>, url: &Value) -> Result<(), CallError> {
    let mut result = Ok(());
    for _ in 0..REMOVE_TRIES {
        match client.call("DeleteQueue", url, REMOVE_TIMEOUT).await {
            Ok(_) => return Ok(()),
            Err(CallError::Failed(why)) if why.contains(QUEUE_MISSING) => return Ok(()),
            Err(error) => result = Err(error),
        }
    }
    result
}
