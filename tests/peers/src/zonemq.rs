//! Three zonemq nodes from `zonemq up` under the load of `zonemq bench`, with one HTTP connection per client, to
//! the regional address or to the leader.

use std::future::pending;
use std::path::Path;
use std::time::Instant;

use anyhow::{Context, ensure};
use aws_sdk_sqs::Client;
use aws_sdk_sqs::types::SendMessageBatchRequestEntry;
use bytes::Bytes;
use zonemq_bench::{Options, QueueKind, Results, Workload};
use zonemq_checks::speed::cases::{Case, Subject};
use zonemq_checks::speed::{at_the_leader, options, pids};
use zonemq_tests::cluster::{Status, TestCluster};
use zonemq_tests::queue::Queue;

use crate::bad_day::{Broker, QUEUE};
use crate::load::{Load, Measured, Sender};
use crate::servers::signal;

/// The cluster, which stops when this is dropped.
pub(crate) struct Zonemq {
    cluster: TestCluster,
    is_at_leader: bool,
    /// The clients of the nodes, for the bad day.
    clients: Vec<Client>,
}

impl Zonemq {
    /// Starts it with all its files in a new folder.
    pub(crate) fn start(folder: &Path, is_at_leader: bool) -> Zonemq {
        let cluster = TestCluster::start_in(folder, &[]);
        let clients = cluster.clients_except(0);
        Zonemq { cluster, is_at_leader, clients }
    }

    /// Runs the load twice on new queues: as a warm-up, and measured.
    pub(crate) async fn measure(&self, load: &Load) -> anyhow::Result<Measured> {
        let before = self.cluster.caught_up().await;
        let mut case = Case {
            name: "sends",
            subject: Subject::Leader,
            workload: if load.receive { Workload::Mixed { standing: load.backlog() } } else { Workload::Send },
            clients: load.in_flight,
            batch: load.batch,
            receive_up_to: 1,
            kind: QueueKind::Standard,
            duration: load.warm_up,
        };
        bench(load, self.options(&before, &case, 0)?).await?;
        case.duration = load.duration;
        let results = bench(load, self.options(&before, &case, 1)?).await?;
        let leader = |status: &Status| status.leader().map(|node| node.id);
        let after = self.cluster.caught_up().await;
        ensure!(leader(&before) == leader(&after), "another node leads than before");
        results.try_into()
    }

    fn options(&self, status: &Status, case: &Case, runs_before: usize) -> anyhow::Result<Options> {
        if self.is_at_leader {
            return at_the_leader(status, case, runs_before);
        }
        let regional = format!("http://{}", self.cluster.regional()).parse()?;
        // The router's time counts too.
        let mut pids = pids(status);
        pids.push(self.cluster.router_pid());
        Ok(options(case, vec![regional], pids, runs_before))
    }
}

impl Broker for Zonemq {
    async fn leader(&self) -> anyhow::Result<usize> {
        let status = self.cluster.caught_up().await;
        let create = self.clients[0].create_queue().queue_name(QUEUE);
        create.send().await?;
        Ok(usize::try_from(status.leader().context("no node leads")?.id)? - 1)
    }

    async fn sender(&self, node: usize) -> anyhow::Result<impl Sender + use<>> {
        Ok(self.clients[node].clone())
    }

    async fn waiting(&self) -> anyhow::Result<u64> {
        let client = self.clients[0].clone();
        let url = QUEUE.to_owned();
        let counts = Queue { client, url }.try_counts().await;
        Ok(counts.context("zonemq does not answer")?.visible)
    }

    fn kill(&mut self, node: usize) -> Instant {
        let pid = || self.cluster.status().nodes[node].pid;
        signal(pid().expect("the node runs").unsigned_abs());
        let killed = Instant::now();
        while pid().is_some() {}
        killed
    }

    fn restart(&mut self) -> anyhow::Result<()> {
        self.cluster.fault_json("heal");
        Ok(())
    }

    fn pids(&self) -> Vec<u32> {
        pids(&self.cluster.status())
    }
}

impl Sender for Client {
    async fn send(&mut self, body: Bytes, batch: usize) -> anyhow::Result<()> {
        let mut request = self.send_message_batch().queue_url(QUEUE);
        for id in 0..batch {
            let entry = SendMessageBatchRequestEntry::builder().id(id.to_string());
            request = request.entries(entry.message_body(str::from_utf8(&body)?).build()?);
        }
        let failed = request.send().await?.failed;
        ensure!(failed.is_empty(), "zonemq has refused {failed:?}");
        Ok(())
    }
}

async fn bench(load: &Load, mut options: Options) -> anyhow::Result<Results> {
    options.queues = load.queues;
    options.rate = load.rate;
    let results = zonemq_bench::run(&options, pending(), |_| ()).await;
    results.context("zonemq could not be measured")
}
