//! Benchmarks a cluster and the reference server in the same run, on the same disk.
//!
//! [`cases`] defines the loads, [`figures`] computes ratios and compares them with their targets, [`record`] stores the
//! results, and [`table`] prints them. [`rounds`] has what they share with the benchmark of other brokers.
//!
//! [`failovers`], [`elections`], [`stalls`], [`consoles`], [`backups`] and [`test_suites`] are separate checks that take minutes.

use std::future::pending;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use zonemq_bench::{Credentials, Endpoint, Options, Trust};
use zonemq_tests::cluster::{Status, TestCluster};

pub mod backups;
pub mod cases;
pub mod command;
pub mod consoles;
pub mod elections;
pub mod failovers;
pub mod figures;
pub mod machine;
pub mod record;
pub mod rounds;
pub mod stalls;
pub mod table;
pub mod test_suites;

use crate::reference_server::ReferenceCluster;
use cases::{Case, Scale, Subject};
use figures::Run;

/// The size of a message in all cases.
pub const BODY_BYTES: usize = 1024;

/// Runs all cases with the data in `folder`, and prints the progress to standard error. `checks` is the program
/// `zonemq-checks`, which contains the reference server.
pub async fn run(scale: &Scale, checks: &Path, folder: &Path) -> anyhow::Result<Vec<Run>> {
    // They are measured in turn, so the load generator takes the same share of the machine for both.
    let mut servers = Servers {
        reference: ReferenceCluster::start(checks, &folder.join("reference"))?,
        cluster: TestCluster::start_in(&folder.join("cluster"), &[]),
        runs: Vec::new(),
    };
    // These come first, because memory that earlier loads have used would distort them.
    for case in cases::idle(scale) {
        servers.measure(0, case).await?;
    }
    for round in 0..scale.rounds {
        for case in cases::compared_with_reference(scale) {
            servers.measure(round, case).await?;
        }
    }
    // These come last, because long backlogs cause background work afterwards.
    for round in 0..scale.rounds {
        for case in cases::backlogs(scale) {
            servers.measure(round, case).await?;
        }
    }
    Ok(servers.runs)
}

struct Servers {
    reference: ReferenceCluster,
    cluster: TestCluster,
    runs: Vec<Run>,
}

impl Servers {
    async fn measure(&mut self, round: u32, case: Case) -> anyhow::Result<()> {
        // Work that is left from the previous run must not affect this one.
        let before = self.cluster.caught_up().await;
        let leader = before.leader().context("no node leads")?.id;
        let (endpoints, server_pids) = match case.subject {
            Subject::Reference => (vec![self.reference.endpoint()?], self.reference.pids()),
            Subject::Leader => (endpoints(&before, |id| id == leader)?, pids(&before)),
            Subject::Follower => {
                let mut followers = endpoints(&before, |id| id != leader)?;
                followers.truncate(1);
                (followers, pids(&before))
            }
            Subject::AllNodes => (endpoints(&before, |_| true)?, pids(&before)),
        };
        ensure!(!endpoints.is_empty(), "{}: there is no such node", case.name);
        let name = case.name;
        let options = options(&case, endpoints, server_pids, self.runs.len());
        let results = zonemq_bench::run(&options, pending(), |_| ()).await;
        let results = results.with_context(|| format!("{name} could not be measured"))?;
        rounds::print_progress(round, name, results.messages_per_second, results.error_count());
        let led_by = self.cluster.caught_up().await.leader().map(|node| node.id);
        self.runs.push(Run { round, case: name.to_owned(), leader_stayed: led_by == Some(leader), results });
        Ok(())
    }
}

/// The load of a case for these addresses, with queue names that no earlier run has used.
pub fn options(case: &Case, endpoints: Vec<Endpoint>, server_pids: Vec<u32>, runs_before: usize) -> Options {
    let cores = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    Options {
        trust: Trust::default(),
        endpoints,
        credentials: Credentials { access_key: "zonemq".to_owned(), secret: None, region: "us-east-1".to_owned() },
        run: format!("speed{runs_before}"),
        workload: case.workload,
        clients: case.clients,
        queues: 1,
        kind: case.kind,
        body_bytes: BODY_BYTES,
        batch: case.batch,
        receive_up_to: case.receive_up_to,
        rate: None,
        duration: case.duration,
        threads: (cores / 2).max(1),
        server_pids,
    }
}

/// The load of a case for the leader, with queue names that no earlier run has used.
pub fn at_the_leader(status: &Status, case: &Case, runs_before: usize) -> anyhow::Result<Options> {
    let leader = status.leader().context("no node leads")?.id;
    let endpoints = endpoints(status, |id| id == leader)?;
    Ok(options(case, endpoints, pids(status), runs_before))
}

fn endpoints(status: &Status, which: impl Fn(u64) -> bool) -> anyhow::Result<Vec<Endpoint>> {
    let nodes = status.nodes.iter().filter(|node| which(node.id));
    let endpoints = nodes.map(|node| Ok(format!("http://{}", node.api).parse()?));
    endpoints.collect()
}

/// The process ids of the living nodes.
pub fn pids(status: &Status) -> Vec<u32> {
    let pids = status.nodes.iter().filter_map(|node| node.pid);
    pids.map(i32::unsigned_abs).collect()
}

/// The sum of the durations of all runs.
pub fn minimum_duration(scale: &Scale) -> Duration {
    let idle: Duration = cases::idle(scale).iter().map(|case| case.duration).sum();
    let round = [cases::compared_with_reference(scale), cases::backlogs(scale)].concat();
    let round: Duration = round.iter().map(|case| case.duration).sum();
    idle + round * scale.rounds
}
