//! A soak test with a large backlog and repeated kills: no message is lost, and neither memory nor disk usage grows.

use std::time::{Duration, Instant};

use aws_sdk_sqs::types::QueueAttributeName;
use clap::Args;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::task::JoinSet;
use zonemq_tests::cluster::TestCluster;

use crate::report::{Report, mib};
use crate::store::backlog::report_losses;
use crate::store::footprint::{Footprint, of_each_node};
use crate::store::load::{self, BATCH, Load, PAUSE_AFTER_ERROR};
use crate::store::restart::all_answer;

#[derive(Args, Clone, Debug)]
pub struct SoakArgs {
    /// The duration
    #[arg(long, default_value_t = 30.0)]
    pub minutes: f64,
    /// Messages in the backlog
    #[arg(long, default_value_t = 1_000_000, value_name = "MESSAGES")]
    pub backlog: u64,
    /// Bytes of each body
    #[arg(long, default_value_t = 1024, value_name = "BYTES")]
    pub body: usize,
    /// The time between two kills, in seconds
    #[arg(long, default_value_t = 20.0, value_name = "SECONDS")]
    pub kill_every: f64,
    /// The time between two samples of memory and disk usage, in seconds
    #[arg(long, default_value_t = 10.0, value_name = "SECONDS")]
    pub look_every: f64,
    /// The maximum growth from the second to the last third of the run, in percent
    #[arg(long, default_value_t = 10.0, value_name = "PERCENT")]
    pub growth: f64,
    /// The seed of random decisions
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
}

const CLIENTS: usize = 16;
const VISIBILITY_SECONDS: &str = "20";
/// One in this many receives does not delete its messages.
const SKIP_DELETE_ONE_IN: u64 = 50;
const DOWNTIME: Duration = Duration::from_secs(1);

/// Fills a queue, keeps the backlog constant while nodes are killed, and drains it.
pub async fn run(args: &SoakArgs, report: &mut Report) {
    let cluster = TestCluster::start();
    let visibility = (QueueAttributeName::VisibilityTimeout, VISIBILITY_SECONDS);
    let load = Load::create(&cluster, "backlog", args.body, &[visibility]).await;
    load.fill(args.backlog).await;
    cluster.caught_up().await;
    let end = Instant::now() + Duration::from_secs_f64(args.minutes * 60.0);
    let clients = work(args, &load, end);
    let (kills, samples) = tokio::join!(kill(args, &cluster, end), look(args, &cluster, end));
    clients.join_all().await;
    report.note("kills", kills);
    report.figure("nodes killed", "at least 1", kills, kills > 0);
    let counts = load.ledger.counts();
    report.note("deleted meanwhile", counts.deleted);
    report.note("backlog at the end", counts.backlog());
    for id in 1..=3 {
        let of_node: Vec<Footprint> = samples.iter().filter(|it| it.id == id).copied().collect();
        let memory = |it: &Footprint| it.resident_bytes;
        report_growth(args, report, &format!("memory of n{id}"), &of_node, memory);
        let disk = |it: &Footprint| it.disk_bytes;
        report_growth(args, report, &format!("disk of n{id}"), &of_node, disk);
    }
    cluster.caught_up().await;
    load.drain().await;
    report_losses(report, &load);
}

/// Starts clients that send below the target backlog and delete above it. Within 5 % of it, they choose at random.
fn work(args: &SoakArgs, load: &Load, end: Instant) -> JoinSet<()> {
    let mut tasks = JoinSet::new();
    for client in 0..CLIENTS {
        let load = load.clone();
        let backlog = args.backlog;
        let mut random = StdRng::seed_from_u64(args.seed.wrapping_add(client as u64 + 1));
        tasks.spawn(async move {
            let slack = (backlog / 20).max(BATCH);
            let mut turn = client;
            while Instant::now() < end {
                turn += 1;
                let waiting = load.ledger.counts().backlog();
                let sends = if waiting + slack < backlog {
                    true
                } else {
                    waiting <= backlog + slack && random.random_range(0..2) == 0
                };
                let done = if sends {
                    load.send_batch(turn, 1 + random.random_range(0..BATCH)).await.map(drop)
                } else if random.random_range(0..SKIP_DELETE_ONE_IN) == 0 {
                    load.receive(turn).await.map(drop)
                } else {
                    load.receive_and_delete(turn).await.map(drop)
                };
                if done.is_err() {
                    tokio::time::sleep(PAUSE_AFTER_ERROR).await;
                }
            }
        });
    }
    tasks
}

/// Kills and restarts random nodes, and returns the number of kills.
async fn kill(args: &SoakArgs, cluster: &TestCluster, end: Instant) -> u64 {
    let mut random = StdRng::seed_from_u64(args.seed);
    let mut kills = 0;
    loop {
        let pause = Duration::from_secs_f64(args.kill_every);
        if Instant::now() + pause >= end {
            tokio::time::sleep_until(end.into()).await;
            return kills;
        }
        tokio::time::sleep(pause).await;
        let node = format!("n{}", 1 + random.random_range(0..3));
        cluster.fault("kill", &node);
        kills += 1;
        tokio::time::sleep(DOWNTIME).await;
        cluster.fault("restart", &node);
        cluster.wait_until("the killed node answers", all_answer).await;
    }
}

/// Samples memory and disk usage until the end.
async fn look(args: &SoakArgs, cluster: &TestCluster, end: Instant) -> Vec<Footprint> {
    let bar = load::bar("soak", 1000);
    let start = Instant::now();
    let mut samples = Vec::new();
    while Instant::now() < end {
        samples.extend(of_each_node(cluster));
        let part = start.elapsed().as_secs_f64() / (end - start).as_secs_f64();
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "0 to 1000")]
        bar.set_position((part * 1000.0) as u64);
        tokio::time::sleep(Duration::from_secs_f64(args.look_every)).await;
    }
    bar.finish_and_clear();
    samples
}

/// Compares the mean of the last third of the samples with that of the second third.
fn report_growth(
    args: &SoakArgs,
    report: &mut Report,
    what: &str,
    samples: &[Footprint],
    size: impl Fn(&Footprint) -> u64,
) {
    let third = samples.len() / 3;
    let check = format!("{what}, last third against the one before");
    let figure = format!("at most +{} %", args.growth);
    if third == 0 {
        report.figure(&check, figure, "too few samples", false);
        return;
    }
    let mean = |part: &[Footprint]| mib(part.iter().map(&size).sum::<u64>() / part.len() as u64);
    let middle = mean(&samples[samples.len() - 2 * third..samples.len() - third]);
    let last = mean(&samples[samples.len() - third..]);
    let growth = (last / middle - 1.0) * 100.0;
    let seen = format!("{growth:+.1} % ({middle:.0}, {last:.0} MiB)");
    report.figure(&check, figure, seen, growth <= args.growth);
}
