//! Three zonemq nodes from `zonemq up` under the load of `zonemq bench`, with one HTTP connection to the leader per
//! client.

use std::future::pending;
use std::path::Path;

use anyhow::{Context, ensure};
use zonemq_bench::{Options, QueueKind, Results, Workload};
use zonemq_checks::speed::cases::{Case, Subject};
use zonemq_checks::speed::{at_the_leader, pids};
use zonemq_tests::cluster::{Status, TestCluster};

use crate::load::{Load, Measured};

/// The cluster, which stops when this is dropped.
pub(crate) struct Zonemq {
    cluster: TestCluster,
}

impl Zonemq {
    /// Starts it with all its files in a new folder.
    pub(crate) fn start(folder: &Path) -> Zonemq {
        Zonemq {
            cluster: TestCluster::start_in(folder, &[]),
        }
    }

    pub(crate) fn pids(&self) -> Vec<u32> {
        pids(&self.cluster.status())
    }

    /// Runs the load twice on new queues: as a warm-up, and measured.
    pub(crate) async fn measure(&self, load: &Load) -> anyhow::Result<Measured> {
        let before = self.cluster.caught_up().await;
        let mut case = Case {
            name: "sends",
            subject: Subject::Leader,
            workload: if load.receive {
                Workload::Mixed { standing: None }
            } else {
                Workload::Send
            },
            clients: load.in_flight,
            batch: load.batch,
            receive_up_to: 1,
            kind: QueueKind::Standard,
            duration: load.warm_up,
        };
        bench(load, at_the_leader(&before, &case, 0)?).await?;
        case.duration = load.duration;
        let results = bench(load, at_the_leader(&before, &case, 1)?).await?;
        let leader = |status: &Status| status.leader().map(|node| node.id);
        let after = self.cluster.caught_up().await;
        ensure!(
            leader(&before) == leader(&after),
            "another node leads than before"
        );
        results.try_into()
    }
}

async fn bench(load: &Load, mut options: Options) -> anyhow::Result<Results> {
    (options.queues, options.rate) = (load.queues, load.rate);
    let results = zonemq_bench::run(&options, pending(), |_| ()).await;
    results.context("zonemq could not be measured")
}
