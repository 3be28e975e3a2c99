//! The load for all brokers: a number of clients, each with one message or batch in flight.

use std::future::Future;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use anyhow::Context;
use bytes::Bytes;
use futures_util::future::try_join_all;
use hdrhistogram::Histogram;
use serde::{Deserialize, Serialize};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::task::JoinSet;
use zonemq_bench::{Results, Schedule, cpu_seconds, resident_bytes};

/// The messages that wait in the queues of a mixed load. Senders only replace those that were acknowledged, as in
/// `zonemq bench mixed --standing`. Otherwise they would run ahead, and that work would not be counted.
const BACKLOG: u64 = 1_000;

/// The parameters of a load.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Load {
    /// Messages in flight at any time.
    pub(crate) in_flight: usize,
    /// Whether half of the clients receive and acknowledge. If so, only received messages are counted.
    pub(crate) receive: bool,
    /// Queues among which the clients are distributed.
    pub(crate) queues: usize,
    /// Messages that a sender sends before it waits for their acknowledgements.
    pub(crate) batch: usize,
    /// Messages per second, on a schedule.
    pub(crate) rate: Option<u32>,
    pub(crate) warm_up: Duration,
    /// The measured time, after the warm-up.
    pub(crate) duration: Duration,
}

impl Load {
    /// Clients with lower numbers send, and the others receive.
    pub(crate) fn senders(&self) -> usize {
        if self.receive { self.in_flight / 2 } else { self.in_flight }
    }

    /// The bounded backlog. A load on a schedule needs none.
    pub(crate) fn backlog(&self) -> Option<u64> {
        (self.receive && self.rate.is_none()).then_some(BACKLOG)
    }

    /// The name of a client's queue.
    pub(crate) fn queue_of(&self, client: usize) -> String {
        format!("bench{}", client % self.queues)
    }
}

/// The results of a load. Latencies are those of sends or, with a rate, from the planned time to the receiver.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Measured {
    pub(crate) seconds: f64,
    /// Messages that were acknowledged in the measured time.
    pub(crate) messages: u64,
    pub(crate) messages_per_second: f64,
    /// With receivers, `messages_per_second` counts the deletes, and this the sends.
    pub(crate) sends_per_second: f64,
    pub(crate) p50_ms: f64,
    pub(crate) p99_ms: f64,
    pub(crate) p99_9_ms: f64,
    /// Of all servers together, user and kernel.
    pub(crate) server_cpu_seconds: f64,
    /// The proportional set size of all servers together, at the end.
    pub(crate) server_resident_bytes: u64,
    /// CPU time of the load generator.
    pub(crate) load_cpu_seconds: f64,
    pub(crate) errors: u64,
    pub(crate) first_error: Option<String>,
}

pub(crate) trait Sender: Send + 'static {
    /// Sends this many messages, and waits for their acknowledgements.
    fn send(&mut self, body: Bytes, batch: usize) -> impl Future<Output = anyhow::Result<()>> + Send;
}

pub(crate) trait Receiver: Send + 'static {
    /// Receives a message, and acknowledges it.
    fn receive(&mut self) -> impl Future<Output = anyhow::Result<Arrival>> + Send;
}

/// A message at its receiver.
pub(crate) struct Arrival {
    at: Instant,
    /// When it was to be sent, since the start of the load.
    planned: Duration,
}

impl Arrival {
    /// A body begins with its planned time in microseconds.
    pub(crate) fn of(body: &[u8]) -> Arrival {
        let micros = body.first_chunk().copied().map_or(0, u64::from_le_bytes);
        Arrival { at: Instant::now(), planned: Duration::from_micros(micros) }
    }
}

struct Tally {
    latency_micros: Histogram<u64>,
    errors: u64,
    first_error: Option<String>,
}

impl Tally {
    fn new() -> anyhow::Result<Tally> {
        const DIGITS: u8 = 3;
        const LONGEST_MICROS: u64 = 60_000_000;
        Ok(Tally {
            latency_micros: Histogram::new_with_bounds(1, LONGEST_MICROS, DIGITS)?,
            errors: 0,
            first_error: None,
        })
    }

    fn count(&mut self, took: anyhow::Result<Duration>, messages: usize) {
        match took {
            Ok(took) => self.latency_micros.saturating_record_n(micros(took), messages as u64),
            Err(error) => {
                self.errors += 1;
                self.first_error.get_or_insert(format!("{error:#}"));
            }
        }
    }
}

/// Runs the clients on the caller's thread, because `zonemq bench` also uses one thread.
pub(crate) async fn run(
    mut senders: Vec<impl Sender>,
    receivers: Vec<impl Receiver>,
    load: &Load,
    body: &[u8],
    server_pids: &[u32],
) -> anyhow::Result<Measured> {
    let tally = Arc::new(Mutex::new(Tally::new()?));
    let receipts = Arc::new(Mutex::new(Tally::new()?));
    let mut clients = JoinSet::new();
    let schedule = load.rate.map(|rate| Schedule::new(rate, load.batch));
    let mut deleted = None;
    if let Some(backlog) = load.backlog() {
        fill(&mut senders, backlog, body).await?;
        deleted = Some(Arc::new(Semaphore::new(0)));
    }
    let epoch = Instant::now();
    for sender in senders {
        clients.spawn(send(sender, body.to_vec(), load.batch, schedule.clone(), deleted.clone(), epoch, tally.clone()));
    }
    for receiver in receivers {
        clients.spawn(receive(receiver, deleted.clone(), epoch, receipts.clone()));
    }
    if let Some(schedule) = &schedule {
        schedule.start(epoch)?;
    }
    tokio::time::sleep(load.warm_up).await;
    let this = [std::process::id()];
    let servers_before = cpu_seconds(server_pids).context("a server is gone")?;
    let load_before = cpu_seconds(&this).context("this is Linux")?;
    let began = Instant::now();
    // Errors during the warm-up count too.
    locked(&tally).latency_micros.reset();
    locked(&receipts).latency_micros.reset();
    tokio::time::sleep(load.duration).await;
    let seconds = began.elapsed().as_secs_f64();
    let tally = std::mem::replace(&mut *locked(&tally), Tally::new()?);
    let receipts = std::mem::replace(&mut *locked(&receipts), Tally::new()?);
    let counted = if load.receive { &receipts } else { &tally };
    let timed = if load.rate.is_some() { &receipts } else { &tally };
    let percentile = |quantile| float(timed.latency_micros.value_at_quantile(quantile)) / 1000.0;
    let servers_after = cpu_seconds(server_pids).context("a server is gone")?;
    let load_after = cpu_seconds(&this).context("this is Linux")?;
    let resident = resident_bytes(server_pids).context("a server is gone")?;
    clients.shutdown().await;
    Ok(Measured {
        seconds,
        messages: counted.latency_micros.len(),
        messages_per_second: float(counted.latency_micros.len()) / seconds,
        sends_per_second: float(tally.latency_micros.len()) / seconds,
        p50_ms: percentile(0.5),
        p99_ms: percentile(0.99),
        p99_9_ms: percentile(0.999),
        server_cpu_seconds: servers_after - servers_before,
        server_resident_bytes: resident,
        load_cpu_seconds: load_after - load_before,
        errors: tally.errors + receipts.errors,
        first_error: tally.first_error.or(receipts.first_error),
    })
}

/// Lets the senders share the sending of this many messages.
async fn fill(senders: &mut [impl Sender], messages: u64, body: &[u8]) -> anyhow::Result<()> {
    let step = senders.len();
    let shares = senders.iter_mut().zip(0..).map(async |(sender, first)| {
        for _ in (first..messages).step_by(step) {
            sender.send(Bytes::copy_from_slice(body), 1).await?;
        }
        Ok(())
    });
    try_join_all(shares).await.map(drop)
}

/// `deleted` has a permit for each message that was acknowledged and not replaced, if the backlog is bounded.
async fn send(
    mut sender: impl Sender,
    mut body: Vec<u8>,
    batch: usize,
    schedule: Option<Arc<Schedule>>,
    deleted: Option<Arc<Semaphore>>,
    epoch: Instant,
    tally: Arc<Mutex<Tally>>,
) {
    loop {
        if let Some(deleted) = &deleted {
            // The semaphore is never closed.
            deleted.acquire().await.into_iter().for_each(SemaphorePermit::forget);
        }
        let planned = match &schedule {
            Some(schedule) => schedule.next().await,
            None => epoch.elapsed(),
        };
        body[..8].copy_from_slice(&micros(planned).to_le_bytes());
        let sent = sender.send(Bytes::copy_from_slice(&body), batch).await;
        count(&tally, sent.map(|()| (epoch + planned).elapsed()), batch).await;
    }
}

async fn receive(
    mut receiver: impl Receiver,
    deleted: Option<Arc<Semaphore>>,
    epoch: Instant,
    tally: Arc<Mutex<Tally>>,
) {
    loop {
        let arrival = receiver.receive().await;
        if let (Some(deleted), Ok(_)) = (&deleted, &arrival) {
            deleted.add_permits(1);
        }
        count(&tally, arrival.map(|it| it.at - (epoch + it.planned)), 1).await;
    }
}

async fn count(tally: &Mutex<Tally>, took: anyhow::Result<Duration>, messages: usize) {
    /// An error invalidates the run, but the client continues.
    const AFTER_AN_ERROR: Duration = Duration::from_millis(100);
    let has_failed = took.is_err();
    locked(tally).count(took, messages);
    if has_failed {
        tokio::time::sleep(AFTER_AN_ERROR).await;
    }
}

fn micros(span: Duration) -> u64 {
    u64::try_from(span.as_micros()).unwrap_or(u64::MAX)
}

impl TryFrom<Results> for Measured {
    type Error = anyhow::Error;

    fn try_from(results: Results) -> anyhow::Result<Measured> {
        let errors = results.error_count();
        let send = results.send.context("no send was answered")?;
        let latency = match results.rate {
            Some(_) => results.send_to_receive.context("no message has arrived")?,
            None => send.latency,
        };
        let servers = results.servers.context("a server is gone")?;
        Ok(Measured {
            seconds: results.seconds,
            messages: results.messages,
            messages_per_second: results.messages_per_second,
            sends_per_second: float(send.messages) / results.seconds,
            p50_ms: latency.p50_ms,
            p99_ms: latency.p99_ms,
            p99_9_ms: latency.p99_9_ms,
            server_cpu_seconds: servers.cpu_seconds,
            server_resident_bytes: servers.resident_bytes,
            load_cpu_seconds: results.load_cpu_seconds.context("this is Linux")?,
            errors,
            first_error: results.first_error,
        })
    }
}

fn locked(tally: &Mutex<Tally>) -> MutexGuard<'_, Tally> {
    tally.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Converts a count for a division.
#[expect(clippy::cast_precision_loss, reason = "far below 2^52")]
pub(crate) fn float(number: u64) -> f64 {
    number as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    struct SlowClient(Duration);

    impl Sender for SlowClient {
        async fn send(&mut self, _: Bytes, _: usize) -> anyhow::Result<()> {
            tokio::time::sleep(self.0).await;
            Ok(())
        }
    }

    impl Receiver for SlowClient {
        async fn receive(&mut self) -> anyhow::Result<Arrival> {
            tokio::time::sleep(self.0).await;
            Ok(Arrival::of(&[]))
        }
    }

    #[tokio::test]
    async fn each_client_has_one_message_in_flight() {
        let load = Load {
            in_flight: 8,
            receive: false,
            queues: 1,
            batch: 1,
            rate: None,
            warm_up: Duration::from_millis(50),
            duration: Duration::from_millis(200),
        };
        let senders = (0..load.senders()).map(|_| SlowClient(Duration::from_millis(20)));
        let measured = run(senders.collect(), Vec::<SlowClient>::new(), &load, &[0; 8], &[std::process::id()]).await;
        let measured = measured.expect("measured");
        // Ten turns of eight clients, fewer on a busy machine, plus one turn that began during the warm-up.
        assert!((8..=88).contains(&measured.messages), "{measured:?}");
        assert!(measured.p50_ms >= 19.9, "{measured:?}");
        assert_eq!(measured.errors, 0);
    }

    #[tokio::test]
    async fn senders_of_a_mixed_load_do_not_run_ahead_of_slow_receivers() {
        let load = Load {
            in_flight: 200,
            receive: true,
            queues: 1,
            batch: 1,
            rate: None,
            warm_up: Duration::ZERO,
            duration: Duration::from_millis(200),
        };
        let clients = |millis| (0..load.senders()).map(|_| SlowClient(Duration::from_millis(millis))).collect();
        let measured = run(clients(1), clients(20), &load, &[0; 8], &[std::process::id()]).await.expect("measured");
        assert!(0.0 < measured.sends_per_second, "{measured:?}");
        assert!(measured.sends_per_second <= measured.messages_per_second, "{measured:?}");
    }
}
