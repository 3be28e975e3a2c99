//! Runs all brokers, and measures them in turn in each round, so that a change in the speed of the machine affects all
//! alike.

use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use zonemq_checks::speed::rounds::print_progress;

use crate::bad_day::{self, BadDay, Broker};
use crate::load::{Load, Measured};
use crate::nats::{self, Nats};
use crate::rabbitmq::{Installation, RabbitMq};
use crate::servers;
use crate::zonemq::Zonemq;

/// The number of rounds, the durations and the loads of a comparison.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Scale {
    /// How often each broker is measured. The result is the median.
    pub(crate) rounds: u32,
    pub(crate) warm_up: Duration,
    /// The measured time of each run.
    pub(crate) run: Duration,
    /// Messages in flight. Each value is a separate load.
    pub(crate) in_flight: Vec<usize>,
    /// Whether half of the clients receive and acknowledge. If so, only received messages are counted.
    pub(crate) receive: bool,
    /// Queues among which the clients are distributed.
    pub(crate) queues: usize,
    /// Messages that a sender sends before it waits for their acknowledgements.
    pub(crate) batch: usize,
    /// Messages per second, on a schedule. The time from send to receiver is compared then.
    pub(crate) rate: Option<u32>,
    pub(crate) body_bytes: usize,
    /// Whether the clients of zonemq bypass the regional address.
    pub(crate) at_leader: bool,
    /// Connections that the clients of RabbitMQ share. With `None`, each client has its own.
    pub(crate) rabbitmq_connections: Option<usize>,
    /// Connections that the clients of NATS share. With `None`, each client has its own.
    pub(crate) nats_connections: Option<usize>,
}

/// Where a message is when it is acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Durability {
    /// On disk (fsync) on a majority.
    OnDisk,
    /// In the page cache of a majority, synced every two minutes.
    InPageCache,
}

/// One of the measured brokers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Subject {
    pub(crate) name: String,
    pub(crate) durability: Durability,
    /// How its clients connect.
    pub(crate) clients: String,
}

impl Subject {
    /// The name of one load on this broker.
    pub(crate) fn case(&self, in_flight: usize) -> String {
        format!("{}, {in_flight} in flight", self.name)
    }
}

/// One load on one subject, in one round.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Run {
    /// Counted from 0.
    pub(crate) round: u32,
    pub(crate) in_flight: usize,
    /// The index in the list of subjects.
    pub(crate) subject: usize,
    pub(crate) measured: Measured,
}

enum Cluster {
    Zonemq(Zonemq),
    RabbitMq(Box<RabbitMq>),
    Nats(Nats),
}

/// All running clusters, which stop when this is dropped.
pub(crate) struct Brokers {
    /// The first is zonemq.
    pub(crate) subjects: Vec<Subject>,
    clusters: Vec<Cluster>,
    body: Vec<u8>,
}

impl Brokers {
    /// Starts all of them, with their files in this folder.
    pub(crate) async fn start(
        scale: &Scale,
        rabbitmq: &Installation,
        nats_program: &Path,
        revision: &str,
        folder: &Path,
    ) -> anyhow::Result<Brokers> {
        let mut brokers = Brokers { subjects: Vec::new(), clusters: Vec::new(), body: vec![b'x'; scale.body_bytes] };
        let zonemq = Zonemq::start(&folder.join("zonemq"), scale.at_leader);
        let address = if scale.at_leader { "the leader" } else { "the regional address" };
        brokers.add(
            Cluster::Zonemq(zonemq),
            format!("zonemq {revision}"),
            Durability::OnDisk,
            format!("HTTP to {address}, one connection for each client"),
        );

        let connections = scale.rabbitmq_connections;
        let name = format!("RabbitMQ {}, quorum queue", rabbitmq.version()?);
        let rabbitmq = RabbitMq::start(rabbitmq, &folder.join("rabbitmq"), connections).await?;
        brokers.add(Cluster::RabbitMq(Box::new(rabbitmq)), name, Durability::OnDisk, describe(connections));

        let version = nats::version(nats_program)?;
        let connections = scale.nats_connections;
        for (settings, name, durability) in [
            (nats::SYNC_ALWAYS, "synchronous writes", Durability::OnDisk),
            ("", "default settings", Durability::InPageCache),
        ] {
            let nats = Nats::start(nats_program, settings, &folder.join(name), connections).await?;
            brokers.add(Cluster::Nats(nats), format!("NATS {version}, R3, {name}"), durability, describe(connections));
        }
        Ok(brokers)
    }

    fn add(&mut self, cluster: Cluster, name: String, durability: Durability, clients: String) {
        self.clusters.push(cluster);
        self.subjects.push(Subject { name, durability, clients });
    }

    /// Measures all loads, and prints the progress to standard error.
    pub(crate) async fn run(&self, scale: &Scale) -> anyhow::Result<Vec<Run>> {
        let mut runs = Vec::new();
        let pids: Vec<u32> = self.clusters.iter().flat_map(Cluster::pids).collect();
        for round in 0..scale.rounds {
            for in_flight in &scale.in_flight {
                for subject in 0..self.subjects.len() {
                    let load = Load {
                        in_flight: *in_flight,
                        receive: scale.receive,
                        queues: scale.queues,
                        batch: scale.batch,
                        rate: scale.rate,
                        warm_up: scale.warm_up,
                        duration: scale.run,
                    };
                    servers::until_idle(&pids).await;
                    let measured = self.measure(subject, &load).await?;
                    let case = self.subjects[subject].case(*in_flight);
                    print_progress(round, &case, measured.messages_per_second, measured.errors);
                    runs.push(Run { round, in_flight: *in_flight, subject, measured });
                }
            }
        }
        Ok(runs)
    }

    /// Gives each broker its bad day, and stops it afterwards.
    pub(crate) async fn bad_days(self, kills: u32, messages: u64) -> anyhow::Result<Vec<BadDay>> {
        let mut days = Vec::new();
        let body = Bytes::from(self.body);
        for (Subject { name, .. }, cluster) in self.subjects.into_iter().zip(self.clusters) {
            eprintln!("{name}");
            let body = body.clone();
            days.push(match cluster {
                Cluster::Zonemq(it) => bad_day::run(name, it, body, kills, messages).await?,
                Cluster::RabbitMq(it) => bad_day::run(name, *it, body, kills, messages).await?,
                Cluster::Nats(it) => bad_day::run(name, it, body, kills, messages).await?,
            });
        }
        Ok(days)
    }

    async fn measure(&self, subject: usize, load: &Load) -> anyhow::Result<Measured> {
        match &self.clusters[subject] {
            Cluster::Zonemq(zonemq) => zonemq.measure(load).await,
            Cluster::RabbitMq(rabbitmq) => rabbitmq.measure(load, &self.body).await,
            Cluster::Nats(nats) => nats.measure(load, &self.body).await,
        }
    }
}

fn describe(shared_connections: Option<usize>) -> String {
    match shared_connections {
        Some(count) => format!("connections, shared by all clients: {count}"),
        None => "one connection for each client".to_owned(),
    }
}

impl Cluster {
    fn pids(&self) -> Vec<u32> {
        match self {
            Cluster::Zonemq(zonemq) => zonemq.pids(),
            Cluster::RabbitMq(rabbitmq) => rabbitmq.pids(),
            Cluster::Nats(nats) => nats.pids(),
        }
    }
}
