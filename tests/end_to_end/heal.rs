//! `zonemq fault heal` restores the cluster after any sequence of faults, and the history of the clients is valid.

use std::assert_matches;
use std::collections::BTreeSet;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde_json::json;
use tokio::task::JoinSet;
use zonemq_history::event::{EventKind, Operation};
use zonemq_history::{Verdict, judge};
use zonemq_scenario::{Load, Workload};
use zonemq_tests::benchmark;
use zonemq_tests::cluster::TestCluster;
use zonemq_workload::{ClientConfig, ClientPool, DRAIN_TIMEOUT, Names, Nodes, QUIET, Recorder, Seeded, Stopwatch};
use zonemq_world::World;
use zonemq_world::real::RealWorld;

const WORKLOADS: [Workload; 2] = [Workload::Standard, Workload::Fifo];
const FAULTS: usize = 20;
const MAX_HEAL_TIME: Duration = Duration::from_secs(5);

/// `*` stands for the target.
const NODE_FAULTS: [&str; 13] = [
    "isolate *",
    "cut *",
    "slow * --latency 20ms --jitter 10ms",
    "slow * --latency 300ms",
    "slow * --loss 20%",
    "half-open *",
    "refuse *",
    "slow-disk * --fsync 100ms",
    "full-disk *",
    "clients-only *",
    "lose-responses *",
    "pause *",
    "kill *",
];
const NODES: [&str; 8] = ["n1", "n2", "n3", "leader", "follower", "minority", "majority", "zone:b"];
const OTHER_FAULTS: [&str; 9] = [
    "partition leader rest",
    "partition a b c",
    "cut all->leader",
    "cut n1->n3",
    "half-open n1-n2",
    "slow n2->n3 --bytes-per-second 50000",
    "restart n1",
    "restart leader",
    "resume n2",
];

fn random_fault(random: &mut StdRng) -> String {
    let kind = random.random_range(0..NODE_FAULTS.len() + OTHER_FAULTS.len());
    let Some(word) = NODE_FAULTS.get(kind) else {
        return OTHER_FAULTS[kind - NODE_FAULTS.len()].to_owned();
    };
    let fault = word.replace('*', NODES.choose(random).expect("a target"));
    match random.random_range(0..3) {
        0 => format!("{fault} --for {}ms", random.random_range(200..3200)),
        _ => fault,
    }
}

/// Starts four senders and four receivers for each workload, spread over the nodes.
fn start_clients(cluster: &TestCluster, seed: u64) -> (ClientPool, JoinSet<()>) {
    let load = Load { workloads: WORKLOADS.into(), senders: 4, receivers: 4, send_pause_millis: 15, ..Load::default() };
    let start = Instant::now();
    let pool = ClientPool::new(&load, Recorder::new(Stopwatch::new(move || start.elapsed())));
    let nodes = Nodes::from([1, 2, 3].map(|id| cluster.api(id)).to_vec());
    let mut clients = JoinSet::new();
    for (number, (workload, role)) in load.roles().into_iter().enumerate() {
        let name = format!("client-{number}");
        let config = ClientConfig {
            network: RealWorld::new().network().clone(),
            nodes: nodes.clone(),
            first: number,
            credentials: None,
            random: Seeded::new(seed, &name),
            name,
            names: Names::default(),
            kept: None,
        };
        clients.spawn(pool.worker(workload, config).run(role));
    }
    (pool, clients)
}

/// Waits until each queue has acknowledged this many more sends.
async fn wait_for_sends(recorder: &Recorder, more: usize) {
    let acknowledged = |workload: Workload| {
        let mut sends = BTreeSet::new();
        let events = recorder.events().into_iter();
        let acknowledgements = events.filter(|event| match &event.kind {
            EventKind::Invoke { call, operation: Operation::Send { queue, .. }, .. } if queue == workload.target() => {
                sends.insert(*call);
                false
            }
            EventKind::Ok { call, .. } => sends.contains(call),
            _ => false,
        });
        acknowledgements.count()
    };
    let deadline = Instant::now() + Duration::from_mins(1);
    for (workload, before) in WORKLOADS.map(|workload| (workload, acknowledged(workload))) {
        while acknowledged(workload) < before + more {
            assert!(Instant::now() < deadline, "sends are not acknowledged");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }
}

fn seed() -> u64 {
    if let Ok(seed) = std::env::var("ZONEMQ_FAULT_SEED") {
        return seed.parse().expect("ZONEMQ_FAULT_SEED is a number");
    }
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.expect("after 1970").as_secs()
}

#[tokio::test(flavor = "multi_thread")]
async fn cluster_recovers_from_twenty_random_faults_without_losing_messages() {
    let seed = seed();
    println!("ZONEMQ_FAULT_SEED={seed}");
    let mut random = StdRng::seed_from_u64(seed);
    let cluster = TestCluster::start_with(&["--request-timeout", "2s"]);
    cluster.leader().await;
    let (pool, clients) = start_clients(&cluster, seed);
    wait_for_sends(&pool.recorder, 50).await;
    let mut set = 0;
    while set < FAULTS {
        let words = random_fault(&mut random);
        pool.recorder.note(EventKind::Note { text: words.clone() });
        let output = cluster.try_fault(&format!("{words} --no-watch"));
        let why = String::from_utf8_lossy(&output.stderr).trim().to_owned();
        // A fault can fail: there may be no leader, or the node may be dead already.
        println!("{words}: {}", if output.status.success() { "done" } else { &why });
        assert_matches!(output.status.code(), Some(0 | 1), "{words}: {why}");
        set += usize::from(output.status.success());
        tokio::time::sleep(Duration::from_millis(random.random_range(0..300))).await;
        if !output.status.success() && cluster.status().nodes.iter().all(|node| !node.alive) {
            cluster.fault("restart", "all");
        }
    }
    let began = Instant::now();
    let healed = cluster.fault_json("heal");
    benchmark::at_most("healing", began.elapsed(), MAX_HEAL_TIME);
    println!("{healed}");
    pool.recorder.note(EventKind::Healed);
    wait_for_sends(&pool.recorder, 100).await;
    println!("100 more sends to each queue after {:?}", began.elapsed());
    pool.begin_drain(QUIET);
    let drained = tokio::time::timeout(QUIET + DRAIN_TIMEOUT, clients.join_all());
    drained.await.expect("the queues are drained in time");
    pool.note_drained();
    let verdict = judge(&pool.recorder.history().expect("a valid history"));
    let Verdict::Pass(summary) = verdict else {
        panic!("{verdict:#?}");
    };
    println!("{summary}");
    assert_eq!(summary.accounted_for, summary.acknowledged, "{summary}");
}

#[tokio::test(flavor = "multi_thread")]
async fn killed_node_restarts_regardless_of_timing() {
    let cluster = TestCluster::start();
    heal_can_race_with_the_expiry_of_a_fault(&cluster).await;
    node_restarts_immediately_after_a_kill(&cluster).await;
}

async fn heal_can_race_with_the_expiry_of_a_fault(cluster: &TestCluster) {
    cluster.leader().await;
    // When the kill expires, the node restarts with the active faults, which `heal` removes. In either order, no fault
    // may remain.
    for early in [0, 50, 100, 150, 200, 250, 300, 350] {
        let set = Instant::now();
        cluster.fault_json("isolate n2 --no-watch");
        cluster.fault_json("kill n2 --for 1s --no-watch");
        let at = set + Duration::from_millis(1200 - early);
        tokio::time::sleep_until(at.into()).await;
        cluster.fault_json("heal");
        assert_eq!(cluster.fault_json("status"), json!({ "faults": [] }), "{early}");
        cluster.caught_up().await;
    }
}

async fn node_restarts_immediately_after_a_kill(cluster: &TestCluster) {
    const KILLS: usize = 8;
    cluster.leader().await;
    for _ in 0..KILLS {
        // Open connections make a dying process hold its ports a little longer.
        let open: Vec<_> =
            (0..100).map(|_| std::net::TcpStream::connect(cluster.api(1)).expect("it listens")).collect();
        cluster.fault("kill", "n1");
        cluster.fault("restart", "n1");
        drop(open);
    }
}
