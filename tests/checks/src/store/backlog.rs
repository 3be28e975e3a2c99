//! Checks the memory and disk usage of a backlog far larger than memory, and that it drains as fast as a small one.

use clap::Args;
use zonemq_tests::cluster::TestCluster;

use crate::report::{Report, mib, rate};
use crate::store::footprint::{Footprint, of_each_node};
use crate::store::load::{Drained, Load};
use crate::store::memory::report_memory;

#[derive(Args, Clone, Debug)]
pub struct BacklogArgs {
    /// Messages in the backlog
    #[arg(long, default_value_t = 5_000_000)]
    pub messages: u64,
    /// Bytes of each body
    #[arg(long, default_value_t = 1024, value_name = "BYTES")]
    pub body: usize,
    /// Nodes in the cluster. Use 1 if the disk is too small for three
    #[arg(long, default_value = "3", value_parser = ["1", "3"])]
    pub nodes: String,
    /// Resident memory that each node may take, in MiB
    #[arg(long, default_value_t = 800.0, value_name = "MIB")]
    pub limit: f64,
    /// Messages in the small queue whose drain rate is the baseline
    #[arg(long, default_value_t = 20_000, value_name = "MESSAGES")]
    pub small: u64,
    /// The minimum drain rate, relative to that of the small queue
    #[arg(long, default_value_t = 0.7, value_name = "RATIO")]
    pub drain_ratio: f64,
    /// The maximum disk usage, relative to the size of all bodies
    #[arg(long, default_value_t = 2.2, value_name = "RATIO")]
    pub disk_ratio: f64,
    /// Additional disk space that a node may use, in MiB
    #[arg(long, default_value_t = 256.0, value_name = "MIB")]
    pub disk_constant: f64,
}

/// Drains a small queue, then fills, measures and drains a large one.
pub async fn run(args: &BacklogArgs, report: &mut Report) {
    let zones = if args.nodes == "1" { "a" } else { "a,b,c" };
    let cluster = TestCluster::start_with(&["--zones", zones]);
    let small = Load::create(&cluster, "small", args.body, &[]).await;
    small.fill(args.small).await;
    let measure = small.drain().await;
    report.note("drain of a small queue", describe(&measure));

    let large = Load::create(&cluster, "large", args.body, &[]).await;
    let took = large.fill(args.messages).await;
    let filled = format!("{:.0} messages/s", rate(args.messages, took));
    report.note("filled", filled);
    cluster.caught_up().await;
    let limit = Some(args.limit);
    let full = of_each_node(&cluster);
    report_memory(report, "with the backlog", &full, limit);
    report_disk(args, report, "with the backlog", &full, &large);

    let drained = large.drain().await;
    report.note("drain of the backlog", describe(&drained));
    let figure = format!("at least {:.2}", args.drain_ratio);
    let ratio = drained.rate() / measure.rate();
    let holds = ratio >= args.drain_ratio;
    let check = "its rate against that of the small queue";
    report.figure(check, figure, format!("{ratio:.2}"), holds);
    cluster.caught_up().await;
    let empty = of_each_node(&cluster);
    report_memory(report, "after the drain", &empty, limit);
    report_disk(args, report, "after the drain", &empty, &large);
    report_losses(report, &large);
}

fn describe(drained: &Drained) -> String {
    let Drained { errors, .. } = drained;
    format!("{:.0} messages/s, {errors} errors", drained.rate())
}

fn report_disk(args: &BacklogArgs, report: &mut Report, when: &str, nodes: &[Footprint], load: &Load) {
    let live = load.ledger.counts().backlog() * load.ledger.body_bytes() as u64;
    let limit = args.disk_ratio * mib(live) + args.disk_constant;
    for node in nodes {
        let check = format!("disk of n{} {when}", node.id);
        report.at_most(&check, limit, mib(node.disk_bytes), "MiB");
    }
}

/// Reports lost, corrupted and redelivered deleted messages of a drained queue.
pub fn report_losses(report: &mut Report, load: &Load) {
    let counts = load.ledger.counts();
    report.note("acknowledged", counts.acknowledged);
    let missing = load.ledger.missing();
    report.equal("acknowledged and never received", 0, missing);
    report.equal("came back after their delete", 0, counts.came_back);
    report.equal("messages that nobody sent", 0, counts.strange);
}
