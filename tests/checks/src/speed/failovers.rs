//! Measures how long sends pause when the leader is killed under load.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use clap::Args;
use parking_lot::Mutex;
use tokio::task::JoinSet;
use zonemq_tests::cluster::TestCluster;

use crate::report::Report;
use crate::store::load::Load;
use crate::store::restart::all_answer;

#[derive(Args, Clone, Debug)]
pub struct FailoversArgs {
    /// How often the leader is killed
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u32).range(1..))]
    pub kills: u32,
    /// Senders, each with one message in flight
    #[arg(long, default_value_t = 16)]
    pub clients: usize,
    /// The limit for the median pause, in seconds
    #[arg(long, default_value_t = 0.4, value_name = "SECONDS")]
    pub median: f64,
    /// The limit for the 99th percentile of the pauses, in seconds
    #[arg(long, default_value_t = 1.0, value_name = "SECONDS")]
    pub longest: f64,
}

const BODY_BYTES: usize = 1024;
/// How long sends run before a kill, and are observed after it.
const BEFORE: Duration = Duration::from_secs(1);
const AFTER: Duration = Duration::from_secs(3);

/// Kills the leader repeatedly, and measures the longest gap between two acknowledgements around each kill. Clients of
/// the dead node switch to another node, as behind a load balancer.
pub async fn run(args: &FailoversArgs, report: &mut Report) {
    let cluster = TestCluster::start();
    let load = Load::create(&cluster, "failovers", BODY_BYTES, &[]).await;
    let acknowledged: Arc<Mutex<Vec<Instant>>> = Arc::default();
    let is_over = Arc::new(AtomicBool::new(false));
    let mut clients = JoinSet::new();
    for client in 0..args.clients {
        let load = load.clone();
        let acknowledged = acknowledged.clone();
        let is_over = is_over.clone();
        clients.spawn(async move {
            let mut turn = client;
            while !is_over.load(Ordering::Relaxed) {
                if load.send_one(turn).await.is_ok() {
                    let mut times = acknowledged.lock();
                    times.push(Instant::now());
                } else {
                    turn += 1;
                }
            }
        });
    }
    let mut gaps = Vec::new();
    for _ in 0..args.kills {
        tokio::time::sleep(BEFORE).await;
        let leader = cluster.leader().await;
        let take = || std::mem::take(&mut *acknowledged.lock());
        take();
        let begun = Instant::now();
        cluster.fault("kill", &format!("n{leader}"));
        tokio::time::sleep(AFTER).await;
        // There may be no acknowledgement before the kill, or none after it.
        let times = [vec![begun], take(), vec![Instant::now()]].concat();
        let between = times.windows(2).map(|pair| pair[1] - pair[0]);
        gaps.extend(between.max());
        cluster.fault("restart", &format!("n{leader}"));
        cluster.wait_until("all nodes are back", all_answer).await;
    }
    is_over.store(true, Ordering::Relaxed);
    clients.join_all().await;
    gaps.sort_unstable();
    let share = |hundredths: usize| gaps[(gaps.len() - 1) * hundredths / 100].as_secs_f64();
    report.note("leaders killed", gaps.len());
    report.at_most("median of the times without an acknowledgement", args.median, share(50), "s");
    report.at_most("p99 of them", args.longest, share(99), "s");
    let counts = load.ledger.counts();
    report.note("acknowledged", counts.acknowledged);
}
