//! Measures how much open consoles reduce the throughput of sends.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use clap::Args;
use tokio::task::JoinSet;
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::raw_http::Api;

use super::at_the_leader;
use super::cases::{Case, SEND_64, Scale, compared_with_reference};
use super::stalls::create_many;
use crate::report::Report;

#[derive(Args, Clone, Debug)]
pub struct ConsolesArgs {
    /// Open consoles, spread over the nodes
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=16))]
    pub consoles: u64,
    /// Rounds, each with and without consoles; the result is the median
    #[arg(long, default_value_t = 11, value_parser = clap::value_parser!(u32).range(1..))]
    pub rounds: u32,
    /// How long each measurement lasts
    #[arg(long, default_value_t = 4, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(1..))]
    pub seconds: u64,
    /// Idle queues in the cluster
    #[arg(long, default_value_t = 0)]
    pub queues: u64,
    /// Queues that the clients send to, each with at least one client
    #[arg(long, default_value_t = 1)]
    pub busy: usize,
    /// What the consoles show: `nodes` with the list of queues, the `stage` of the cluster, or also its `log`
    #[arg(long, default_value = "nodes", value_parser = ["nodes", "stage", "log"])]
    pub detail: String,
    /// The maximum loss of throughput
    #[arg(long, default_value_t = 5.0, value_name = "PERCENT")]
    pub cost: f64,
}

/// Measures 64 senders with and without consoles. The order alternates between rounds, so that a change in the speed of
/// the machine affects both alike. The consoles only make requests, because a browser usually renders on another core.
pub async fn run(args: &ConsolesArgs, report: &mut Report) -> anyhow::Result<()> {
    let cluster = TestCluster::start();
    create_many(&Arc::new(Api::of(&cluster, 1)), args.queues).await;
    let nodes = cluster.status().nodes.len() as u64;
    let scale = Scale { run: Duration::from_secs(args.seconds), ..Scale::full() };
    let cases = compared_with_reference(&scale);
    let case = cases.iter().find(|case| case.name == SEND_64);
    let case = case.context("the case is in the set")?;
    // The first run is a warm-up.
    let mut runs = 0;
    sends_per_second(&cluster, case, args.busy, runs).await?;
    let seen = Arc::new(Seen::default());
    let mut watched = Duration::ZERO;
    let mut shares = Vec::new();
    for round in 1..=args.rounds {
        let mut without = 0.0;
        let mut with = 0.0;
        let order = if round % 2 == 0 {
            [(0, &mut without), (args.consoles, &mut with)]
        } else {
            [(args.consoles, &mut with), (0, &mut without)]
        };
        for (consoles, rate) in order {
            let mut viewers = JoinSet::new();
            for console in 0..consoles {
                let api = Api::of(&cluster, console % nodes + 1);
                viewers.spawn(watch(api, args.detail.clone(), seen.clone()));
            }
            runs += 1;
            let began = Instant::now();
            *rate = sends_per_second(&cluster, case, args.busy, runs).await?;
            if consoles > 0 {
                watched += began.elapsed();
            }
            ensure!(viewers.try_join_next().is_none(), "a console lost its connection");
        }
        eprintln!("round {round}  {without:>9.0} without, {with:>9.0} with consoles, sends/s");
        shares.push(with / without);
    }
    shares.sort_unstable_by(f64::total_cmp);
    let cost = (1.0 - shares[shares.len() / 2]) * 100.0;
    let bytes = seen.bytes.load(Ordering::Relaxed);
    let number = |count: u64| f64::from(u32::try_from(count).unwrap_or(u32::MAX));
    let kilobytes = number(bytes / args.consoles / 1000) / watched.as_secs_f64();
    let slowest = number(seen.slowest_millis.load(Ordering::Relaxed));
    report.figure("bytes for the consoles", "some", bytes, bytes > 0);
    report.at_most("for each console", 50.0, kilobytes, "kB/s");
    report.at_most("slowest list of queues", 200.0, slowest, "ms");
    report.at_most("cost of the consoles", args.cost, cost, "% of the sends");
    Ok(())
}

pub(super) async fn sends_per_second(
    cluster: &TestCluster,
    case: &Case,
    queues: usize,
    number: usize,
) -> anyhow::Result<f64> {
    let mut options = at_the_leader(&cluster.caught_up().await, case, number)?;
    options.queues = queues;
    options.clients = options.clients.max(queues);
    let results = zonemq_bench::run(&options, std::future::pending(), |_| ()).await?;
    ensure!(results.error_count() == 0, "not all sends succeeded");
    Ok(results.messages_per_second)
}

/// Totals of all consoles.
#[derive(Debug, Default)]
struct Seen {
    bytes: AtomicU64,
    slowest_millis: AtomicU64,
}

/// Makes the requests of a console until it is dropped or the connection ends.
async fn watch(api: Api, detail: String, seen: Arc<Seen>) -> anyhow::Result<()> {
    let count = |bytes: usize| seen.bytes.fetch_add(bytes as u64, Ordering::Relaxed);
    let views = async {
        let events = api.request(reqwest::Method::GET, &format!("/console/events?detail={detail}"));
        let mut answer = events.send().await?.error_for_status()?;
        while let Some(bytes) = answer.chunk().await? {
            count(bytes.len());
        }
        Ok(())
    };
    let lists = async {
        loop {
            let began = Instant::now();
            let list = api.request(reqwest::Method::GET, "/admin/queues?limit=40");
            count(list.send().await?.error_for_status()?.bytes().await?.len());
            let took = u64::try_from(began.elapsed().as_millis())?;
            seen.slowest_millis.fetch_max(took, Ordering::Relaxed);
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    };
    tokio::select! {
        ended = views => ended,
        ended = lists, if detail == "nodes" => ended,
    }
}
