//! The load for all brokers: a number of clients, each with one message in flight.

use std::future::Future;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use anyhow::Context;
use hdrhistogram::Histogram;
use serde::{Deserialize, Serialize};
use tokio::task::JoinSet;
use zonemq_bench::{Results, cpu_seconds, resident_bytes};

/// The parameters of a load.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Load {
    /// Messages in flight at any time.
    pub(crate) in_flight: usize,
    /// Whether half of the clients receive and acknowledge. If so, only received messages are counted.
    pub(crate) receive: bool,
    /// Queues among which the clients are distributed.
    pub(crate) queues: usize,
    pub(crate) warm_up: Duration,
    /// The measured time, after the warm-up.
    pub(crate) duration: Duration,
}

impl Load {
    /// Clients with lower numbers send, and the others receive.
    pub(crate) fn senders(&self) -> usize {
        if self.receive {
            self.in_flight / 2
        } else {
            self.in_flight
        }
    }

    /// The name of a client's queue.
    pub(crate) fn queue_of(&self, client: usize) -> String {
        format!("bench{}", client % self.queues)
    }
}

/// The results of a load. Latencies are those of sends.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Measured {
    pub(crate) seconds: f64,
    /// Messages that were acknowledged in the measured time.
    pub(crate) messages: u64,
    pub(crate) messages_per_second: f64,
    pub(crate) p50_ms: f64,
    pub(crate) p99_ms: f64,
    /// Of all servers together, user and kernel.
    pub(crate) server_cpu_seconds: f64,
    /// Of all servers together, at the end.
    pub(crate) server_resident_bytes: u64,
    /// CPU time of the load generator.
    pub(crate) load_cpu_seconds: f64,
    pub(crate) errors: u64,
    pub(crate) first_error: Option<String>,
}

/// A sender or a receiver.
pub(crate) trait Client: Send + 'static {
    /// Sends a message and waits for its acknowledgement, or receives a message and acknowledges it.
    fn next_message(&mut self) -> impl Future<Output = anyhow::Result<()>> + Send;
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

    fn count(&mut self, sent: anyhow::Result<()>, micros: u64) {
        match sent {
            Ok(()) => self.latency_micros.saturating_record(micros),
            Err(error) => {
                self.errors += 1;
                self.first_error.get_or_insert(format!("{error:#}"));
            }
        }
    }
}

/// Runs the clients on the caller's thread, because `zonemq bench` also uses one thread.
pub(crate) async fn run(
    senders: Vec<impl Client>,
    receivers: Vec<impl Client>,
    load: &Load,
    server_pids: &[u32],
) -> anyhow::Result<Measured> {
    let tally = Arc::new(Mutex::new(Tally::new()?));
    let receipts = Arc::new(Mutex::new(Tally::new()?));
    let mut clients = JoinSet::new();
    for sender in senders {
        clients.spawn(work(sender, tally.clone()));
    }
    for receiver in receivers {
        clients.spawn(work(receiver, receipts.clone()));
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
    let servers_after = cpu_seconds(server_pids).context("a server is gone")?;
    let load_after = cpu_seconds(&this).context("this is Linux")?;
    let resident = resident_bytes(server_pids).context("a server is gone")?;
    clients.shutdown().await;
    Ok(Measured {
        seconds,
        messages: counted.latency_micros.len(),
        messages_per_second: float(counted.latency_micros.len()) / seconds,
        p50_ms: float(tally.latency_micros.value_at_quantile(0.5)) / 1000.0,
        p99_ms: float(tally.latency_micros.value_at_quantile(0.99)) / 1000.0,
        server_cpu_seconds: servers_after - servers_before,
        server_resident_bytes: resident,
        load_cpu_seconds: load_after - load_before,
        errors: tally.errors + receipts.errors,
        first_error: tally.first_error.or(receipts.first_error),
    })
}

async fn work(mut client: impl Client, tally: Arc<Mutex<Tally>>) {
    /// An error invalidates the run, but the client continues.
    const AFTER_AN_ERROR: Duration = Duration::from_millis(100);
    loop {
        let began = Instant::now();
        let sent = client.next_message().await;
        let micros = u64::try_from(began.elapsed().as_micros()).unwrap_or(u64::MAX);
        let has_failed = sent.is_err();
        locked(&tally).count(sent, micros);
        if has_failed {
            tokio::time::sleep(AFTER_AN_ERROR).await;
        }
    }
}

impl TryFrom<Results> for Measured {
    type Error = anyhow::Error;

    fn try_from(results: Results) -> anyhow::Result<Measured> {
        let errors = results.error_count();
        let latency = results.send.context("no send was answered")?.latency;
        let servers = results.servers.context("a server is gone")?;
        Ok(Measured {
            seconds: results.seconds,
            messages: results.messages,
            messages_per_second: results.messages_per_second,
            p50_ms: latency.p50_ms,
            p99_ms: latency.p99_ms,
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

    impl Client for SlowClient {
        async fn next_message(&mut self) -> anyhow::Result<()> {
            tokio::time::sleep(self.0).await;
            Ok(())
        }
    }

    #[tokio::test]
    async fn each_client_has_one_message_in_flight() {
        let load = Load {
            in_flight: 8,
            receive: false,
            queues: 1,
            warm_up: Duration::from_millis(50),
            duration: Duration::from_millis(200),
        };
        let senders = (0..load.senders()).map(|_| SlowClient(Duration::from_millis(20)));
        let measured = run(
            senders.collect(),
            Vec::<SlowClient>::new(),
            &load,
            &[std::process::id()],
        )
        .await;
        let measured = measured.expect("measured");
        // Ten turns of eight clients, fewer on a busy machine, plus one turn that began during the warm-up.
        assert!((8..=88).contains(&measured.messages), "{measured:?}");
        assert!(measured.p50_ms >= 19.9, "{measured:?}");
        assert_eq!(measured.errors, 0);
    }
}
