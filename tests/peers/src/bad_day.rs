//! The bad day of a broker: its leader is killed, a long backlog waits, and then all its nodes are killed.

use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use bytes::Bytes;
use futures_util::future::try_join_all;
use serde::Serialize;
use tokio::time::{sleep, timeout};
use zonemq_bench::resident_bytes;
use zonemq_checks::report::mib;
use zonemq_checks::speed::rounds::{median, range, shown, table};

use crate::load::Sender;
use crate::servers::until_idle;

pub(crate) const NODES: usize = 3;
pub(crate) const QUEUE: &str = "backlog";
/// A send that takes longer is repeated, so that no default timeout of a client library counts as a pause.
const SEND_TIMEOUT: Duration = Duration::from_millis(100);
/// The same for a request that needs a new connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
const RETRY_PAUSE: Duration = Duration::from_millis(10);
const RECOVERED_WITHIN: Duration = Duration::from_mins(10);
/// The time after the last send in which a broker may return its buffers to the system.
const MEMORY_AFTER: Duration = Duration::from_secs(9);
const FILLING_SENDERS: usize = 50;
const BATCH: usize = 10;

/// Three nodes, counted from 0, with the queue [`QUEUE`].
pub(crate) trait Broker {
    /// Creates the queue unless it exists, and returns its leader. Fails while a replica is missing.
    async fn leader(&self) -> anyhow::Result<usize>;
    async fn sender(&self, node: usize) -> anyhow::Result<impl Sender + use<Self>>;
    /// The number of messages in the queue.
    async fn waiting(&self) -> anyhow::Result<u64>;
    /// Sends SIGKILL, and waits until the node has exited. Returns the time of the signal.
    fn kill(&mut self, node: usize) -> Instant;
    /// Starts the dead nodes.
    fn restart(&mut self) -> anyhow::Result<()>;
    fn pids(&self) -> Vec<u32>;
}

/// The results of one broker. Memory is the proportional set size of all three nodes.
#[derive(Debug, Serialize)]
pub(crate) struct BadDay {
    name: String,
    /// For each kill of the leader: until a follower acknowledges a send.
    pause_seconds: Vec<f64>,
    waiting_messages: u64,
    empty_mib: f64,
    filled_mib: f64,
    /// From the start of the nodes until the queue shows all its messages, and takes another one.
    restart_seconds: f64,
    restarted_mib: f64,
}

/// Kills the leader this many times, and then restarts all nodes with this many messages.
pub(crate) async fn run(
    name: String,
    mut broker: impl Broker,
    body: Bytes,
    kills: u32,
    messages: u64,
) -> anyhow::Result<BadDay> {
    let mut pause_seconds = Vec::new();
    for _ in 0..kills {
        pause_seconds.push(failover(&mut broker, &body).await?.as_secs_f64());
    }
    let leader = retry(RECOVERED_WITHIN, async || broker.leader().await).await?;
    let empty_mib = memory_at_rest(&broker).await?;
    let batches = usize::try_from(messages)?.div_ceil(FILLING_SENDERS * BATCH);
    let fill = async |_| {
        let mut sender = broker.sender(leader).await?;
        for _ in 0..batches {
            sender.send(body.clone(), BATCH).await?;
        }
        anyhow::Ok(())
    };
    try_join_all((0..FILLING_SENDERS).map(fill)).await?;
    sleep(MEMORY_AFTER).await;
    let filled_mib = memory_at_rest(&broker).await?;
    // Each failover has two sends. A repeated one can only add messages.
    let acknowledged = messages + 2 * u64::from(kills);
    let restart_seconds = restart(&mut broker, &body, acknowledged).await?.as_secs_f64();
    Ok(BadDay {
        name,
        pause_seconds,
        waiting_messages: messages,
        empty_mib,
        filled_mib,
        restart_seconds,
        restarted_mib: memory_at_rest(&broker).await?,
    })
}

async fn failover(broker: &mut impl Broker, body: &Bytes) -> anyhow::Result<Duration> {
    retry(RECOVERED_WITHIN, async || broker.leader().await).await?;
    until_idle(&broker.pids()).await;
    // Another node may lead by now.
    let leader = retry(RECOVERED_WITHIN, async || broker.leader().await).await?;
    let mut sender = broker.sender((leader + 1) % NODES).await?;
    sender.send(body.clone(), 1).await?;
    let began = broker.kill(leader);
    retry(SEND_TIMEOUT, async || sender.send(body.clone(), 1).await).await?;
    let pause = began.elapsed();
    broker.restart()?;
    Ok(pause)
}

async fn restart(broker: &mut impl Broker, body: &Bytes, messages: u64) -> anyhow::Result<Duration> {
    for node in 0..NODES {
        broker.kill(node);
    }
    let began = Instant::now();
    broker.restart()?;
    let shows_all = async || {
        let waiting = broker.waiting().await?;
        ensure!(waiting >= messages, "{waiting} of {messages} messages are left");
        Ok(())
    };
    retry(CONNECT_TIMEOUT, shows_all).await?;
    let send = async || broker.sender(0).await?.send(body.clone(), 1).await;
    retry(CONNECT_TIMEOUT, send).await?;
    Ok(began.elapsed())
}

async fn memory_at_rest(broker: &impl Broker) -> anyhow::Result<f64> {
    let pids = broker.pids();
    until_idle(&pids).await;
    Ok(mib(resident_bytes(&pids).context("a server is gone")?))
}

/// Repeats an attempt until it succeeds within this time.
async fn retry<T>(limit: Duration, mut attempt: impl AsyncFnMut() -> anyhow::Result<T>) -> anyhow::Result<T> {
    let deadline = Instant::now() + RECOVERED_WITHIN;
    loop {
        let result = timeout(limit, attempt()).await;
        match result.context("no answer").flatten() {
            Err(_) if Instant::now() < deadline => sleep(RETRY_PAUSE).await,
            result => return result.context("the broker has not recovered"),
        }
    }
}

/// A table with a row for each broker.
pub(crate) fn render(days: &[BadDay]) -> String {
    const HEADER: &str = "|pause s|least to most|messages|MiB empty|MiB filled|restart s|MiB restarted";
    let rows = days.iter().map(|day| {
        vec![
            day.name.clone(),
            shown(median(&day.pause_seconds), 2),
            range(&day.pause_seconds),
            day.waiting_messages.to_string(),
            shown(Some(day.empty_mib), 0),
            shown(Some(day.filled_mib), 0),
            shown(Some(day.restart_seconds), 1),
            shown(Some(day.restarted_mib), 0),
        ]
    });
    table(HEADER, rows).join("\n")
}
