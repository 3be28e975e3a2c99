//! Three NATS servers, and a JetStream stream with a replica on each.
//!
//! By default, a server writes each message to its files before acknowledging it, but syncs only every two minutes. An
//! acknowledged message is then only in the page cache of a majority.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use async_nats::Subject;
use async_nats::jetstream::consumer::pull;
use async_nats::jetstream::stream::{Config, RetentionPolicy, StorageType};
use async_nats::jetstream::{self, Context as JetStream};
use bytes::Bytes;
use futures_util::StreamExt;
use tokio::time::sleep;

use crate::bad_day::{Broker, NODES, QUEUE};
use crate::load::{self, Arrival, Load, Measured, Receiver, Sender};
use crate::servers::{Server, free_port};

/// The setting that gives NATS the same durability as the other brokers.
pub(crate) const SYNC_ALWAYS: &str = "sync_interval: always";
const FIRST_STREAM: &str = "first";
const START_ATTEMPTS: u32 = 6;
const FORMED_WITHIN: Duration = Duration::from_secs(20);
const READY_WITHIN: Duration = Duration::from_mins(3);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The cluster, which stops when this is dropped.
pub(crate) struct Nats {
    nodes: Vec<Server>,
    ports: Vec<u16>,
    connections: Option<usize>,
}

impl Nats {
    /// Starts it with all its files in a folder.
    pub(crate) async fn start(
        program: &Path,
        settings: &str,
        folder: &Path,
        connections: Option<usize>,
    ) -> anyhow::Result<Nats> {
        // Some new clusters of version 2.10 elect a leader, and yet never find "suitable peers" for three replicas.
        let mut attempt = 1;
        loop {
            let folder = folder.join(attempt.to_string());
            let nats = Nats::start_servers(program, settings, &folder, connections).await?;
            match nats.new_stream(FIRST_STREAM, FORMED_WITHIN).await {
                Ok(_) => {
                    nats.connect(0).await?.delete_stream(FIRST_STREAM).await?;
                    return Ok(nats);
                }
                Err(error) if attempt == START_ATTEMPTS => return Err(error),
                Err(error) => eprintln!("starting NATS again: {error:#}"),
            }
            attempt += 1;
        }
    }

    async fn start_servers(
        program: &Path,
        settings: &str,
        folder: &Path,
        connections: Option<usize>,
    ) -> anyhow::Result<Nats> {
        let mut ports = Vec::new();
        let mut routes = Vec::new();
        for _ in 0..NODES {
            ports.push(free_port()?);
            routes.push(free_port()?);
        }
        let mut nodes = Vec::new();
        for number in 0..NODES {
            let home = folder.join(format!("nats{number}"));
            let store = home.join("store");
            fs::create_dir_all(&store)?;
            let file = home.join("nats.conf");
            fs::write(&file, configuration(number, &ports, &routes, &store, settings))?;
            let mut command = Command::new(program);
            command.arg("--config").arg(&file);
            let mut node = Server::start(command, &home.join("node.log"))?;
            node.prints("Server is ready").await?;
            nodes.push(node);
        }
        Ok(Nats { nodes, ports, connections })
    }

    /// Runs the load on new streams, at the leader of the last one.
    pub(crate) async fn measure(&self, load: &Load, body: &[u8]) -> anyhow::Result<Measured> {
        let mut leader = 0;
        for queue in 0..load.queues {
            leader = self.new_stream(&load.queue_of(queue), READY_WITHIN).await?;
        }
        let mut connections = Vec::new();
        for _ in 0..self.connections.unwrap_or(usize::MAX).min(load.in_flight) {
            connections.push(self.connect(leader).await?);
        }
        let mut publishers = Vec::new();
        let mut receivers = Vec::new();
        for (client, jetstream) in (0..load.in_flight).zip(connections.iter().cycle()) {
            let stream = load.queue_of(client);
            if client < load.senders() {
                publishers.push(Publisher { jetstream: jetstream.clone(), subject: stream.into() });
            } else {
                let config = pull::Config { durable_name: Some("workers".to_owned()), ..pull::Config::default() };
                let consumer = jetstream.create_consumer_on_stream(config, stream).await?;
                receivers.push(consumer.stream().max_messages_per_batch(1).messages().await?);
            }
        }
        let measured = load::run(publishers, receivers, load, body, &self.pids()).await;
        for queue in 0..load.queues {
            self.connect(leader).await?.delete_stream(load.queue_of(queue)).await?;
        }
        measured
    }

    async fn connect(&self, number: usize) -> anyhow::Result<JetStream> {
        let address = format!("nats://127.0.0.1:{}", self.ports[number]);
        let client = async_nats::connect(address).await;
        Ok(jetstream::new(client.context("NATS takes no connection")?))
    }

    /// Creates the stream unless it exists, waits for all its replicas, and returns its leader.
    async fn new_stream(&self, name: &str, within: Duration) -> anyhow::Result<usize> {
        let jetstream = self.connect(0).await?;
        let deadline = Instant::now() + within;
        loop {
            let config = Config {
                name: name.to_owned(),
                subjects: vec![name.to_owned()],
                storage: StorageType::File,
                retention: RetentionPolicy::WorkQueue,
                num_replicas: NODES,
                ..Config::default()
            };
            let stream = jetstream.get_or_create_stream(config).await;
            let cluster = stream.as_ref().ok().and_then(|it| it.cached_info().cluster.as_ref());
            if let Some(cluster) = cluster
                && let Some(leader) = &cluster.leader
                && cluster.replicas.len() == NODES - 1
                && cluster.replicas.iter().all(|replica| replica.current)
            {
                let leader = (0..NODES).find(|number| server_name(*number) == *leader);
                return leader.context("a server that is not ours leads the stream");
            }
            ensure!(
                Instant::now() < deadline,
                "NATS has no stream with {NODES} replicas: {:?}",
                stream.map(|it| it.cached_info().clone())
            );
            sleep(POLL_INTERVAL).await;
        }
    }
}

impl Broker for Nats {
    async fn leader(&self) -> anyhow::Result<usize> {
        self.new_stream(QUEUE, READY_WITHIN).await
    }

    async fn sender(&self, node: usize) -> anyhow::Result<impl Sender + use<>> {
        Ok(Publisher { jetstream: self.connect(node).await?, subject: QUEUE.into() })
    }

    async fn waiting(&self) -> anyhow::Result<u64> {
        let stream = self.connect(0).await?.get_stream(QUEUE).await?;
        Ok(stream.cached_info().state.messages)
    }

    fn kill(&mut self, node: usize) -> Instant {
        self.nodes[node].kill()
    }

    fn restart(&mut self) -> anyhow::Result<()> {
        self.nodes.iter_mut().try_for_each(Server::restart)
    }

    fn pids(&self) -> Vec<u32> {
        self.nodes.iter().map(Server::pid).collect()
    }
}

struct Publisher {
    jetstream: JetStream,
    subject: Subject,
}

impl Sender for Publisher {
    async fn send(&mut self, body: Bytes, batch: usize) -> anyhow::Result<()> {
        let mut acknowledgements = Vec::new();
        for _ in 0..batch {
            acknowledgements.push(self.jetstream.publish(self.subject.clone(), body.clone()).await?);
        }
        for acknowledgement in acknowledgements {
            acknowledgement.await?;
        }
        Ok(())
    }
}

impl Receiver for pull::Stream {
    async fn receive(&mut self) -> anyhow::Result<Arrival> {
        let message = self.next().await.context("the consumer has ended")??;
        let arrival = Arrival::of(&message.payload);
        // Waits for the confirmation, as a client of SQS waits for that of a delete.
        message.double_ack().await.map_err(anyhow::Error::from_boxed)?;
        Ok(arrival)
    }
}

fn server_name(number: usize) -> String {
    format!("nats{number}")
}

fn configuration(number: usize, ports: &[u16], routes: &[u16], store: &Path, settings: &str) -> String {
    let urls: Vec<String> = routes.iter().map(|port| format!("nats://127.0.0.1:{port}")).collect();
    format!(
        "server_name: {}\n\
         listen: 127.0.0.1:{}\n\
         jetstream {{ store_dir: \"{}\", max_memory_store: 64MB, max_file_store: 16GB\n{settings}\n}}\n\
         cluster {{ name: bench, listen: 127.0.0.1:{}, routes: [{}] }}\n",
        server_name(number),
        ports[number],
        store.display(),
        routes[number],
        urls.join(", ")
    )
}

/// The version of the program.
pub(crate) fn version(program: &Path) -> anyhow::Result<String> {
    let output = Command::new(program).arg("--version").output();
    let output = output.context("nats-server cannot be started")?;
    let printed = String::from_utf8_lossy(&output.stdout);
    let version = printed.trim().rsplit('v').next().unwrap_or_default();
    Ok(version.to_owned())
}
