//! Runs a benchmark: creates and fills queues, connects all clients, measures for a while, and deletes the queues.
//!
//! Clients have their own threads, each with a single-threaded runtime, so that no data moves between cores.

use std::future::Future;
use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::thread::JoinHandle;
use std::time::{Duration, Instant, SystemTime};

use parking_lot::Mutex;
use tokio::sync::{Semaphore, mpsc, watch};
use tokio::task::JoinSet;

use crate::client::{Client, Role, Shared};
use crate::connection::CallError;
use crate::options::{Options, OptionsError, Workload};
use crate::processes;
use crate::queues::Queues;
use crate::results::{EndReason, Measured, Results, counted, ms, quotient};
use crate::schedule::Schedule;
use crate::tally::{Operation, Tally, interval_of};

/// Interval of progress updates.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);
/// Filling fails if a queue accepts no messages for this long.
const FILL_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum pause after filling, in which the server can finish background work. The pause is as long as filling took.
const MAX_PAUSE_AFTER_FILL: Duration = Duration::from_secs(3);
/// Number of clients that connect at once.
const CONNECTING: usize = 64;
/// Number of clients that fill queues. More would not be faster.
const FILLING_CLIENTS: usize = 32;

/// Why a benchmark has no results.
#[derive(Debug, thiserror::Error)]
pub enum BenchError {
    /// The configuration is invalid.
    #[error(transparent)]
    Options(#[from] OptionsError),
    /// The endpoint cannot be reached.
    #[error("{reason}; start a cluster with `zonemq up`, or name another address with --endpoint")]
    Unreachable {
        /// The endpoint and the system's error.
        reason: String,
    },
    /// The process has too few file descriptors for the connections.
    #[error("{reason}; raise the limit on open files (`ulimit -n`) above the number of clients")]
    TooManyOpenFiles {
        /// The endpoint and the system's error.
        reason: String,
    },
    /// The server did not create queues.
    #[error("no queue could be created: {reason}")]
    Refused {
        /// The response.
        reason: String,
    },
    /// The server does not support SQS.
    #[error("this endpoint does not speak SQS: it answered {answer}")]
    NoSqs {
        /// The start of the response.
        answer: String,
    },
    /// The queues could not be filled.
    #[error("the queues could not be filled: {reason}")]
    NotFilled {
        /// The first error, if any.
        reason: String,
    },
    /// The benchmark was stopped before the measurement began.
    #[error("it was stopped before the measurement began")]
    StoppedEarly,
    /// Threads could not be started.
    #[error("cannot start threads for the clients: {0}")]
    Threads(#[from] io::Error),
}

impl From<CallError> for BenchError {
    fn from(error: CallError) -> Self {
        /// EMFILE: too many open files in this process.
        const TOO_MANY_OPEN_FILES: i32 = 24;
        let reason = error.to_string();
        match error {
            CallError::Unreachable { source, .. } if source.raw_os_error() == Some(TOO_MANY_OPEN_FILES) => {
                BenchError::TooManyOpenFiles { reason }
            }
            CallError::Unreachable { .. } => BenchError::Unreachable { reason },
            CallError::BrokenOff { .. } | CallError::TimedOut { .. } | CallError::Refused { .. } => {
                BenchError::Refused { reason }
            }
        }
    }
}

/// The progress of a run.
#[derive(Clone, Copy, Debug, PartialEq)]
#[allow(missing_docs, reason = "plain data")]
pub enum Progress {
    /// The queues are being filled.
    Filling {
        done: u64,
        /// Messages to send.
        of: u64,
    },
    /// The measurement is running.
    Running {
        elapsed: Duration,
        messages: u64,
        messages_per_second: f64,
        /// Median latency until now.
        p50_ms: f64,
        /// 99th percentile of the latency until now.
        p99_ms: f64,
        /// Number of errors until now.
        errors: u64,
    },
    /// The queues are being deleted.
    Cleaning,
}

/// Runs a benchmark until its time is over or `stop` resolves, and deletes its queues.
pub async fn run(
    options: &Options,
    stop: impl Future<Output = ()>,
    mut report: impl FnMut(Progress),
) -> Result<Results, BenchError> {
    options.check()?;
    let mut stop = pin!(stop);
    let mut queues = tokio::select! {
        queues = Queues::create(options) => queues?,
        () = &mut stop => return Err(BenchError::StoppedEarly),
    };
    let results = run_on(options, queues.targets(), stop, &mut report).await;
    report(Progress::Cleaning);
    let left_behind = queues.delete().await;
    let mut results = results?;
    results.left_behind = left_behind;
    Ok(results)
}

async fn run_on<Stop: Future<Output = ()>>(
    options: &Options,
    queue_urls: &[String],
    mut stop: Pin<&mut Stop>,
    report: &mut impl FnMut(Progress),
) -> Result<Results, BenchError> {
    let epoch = Instant::now();
    if let Some(fill) = options.workload.fill() {
        fill_queues(options, queue_urls, epoch, fill, stop.as_mut(), report).await?;
    }
    let role = |client| Role::of(options.workload, client);
    let mut client_set = ClientSet::connect(options, queue_urls, epoch, role)?;
    tokio::select! {
        () = client_set.all_connected() => {}
        () = &mut stop => return Err(BenchError::StoppedEarly),
    }
    let load = [std::process::id()];
    let server_cpu = processes::cpu_seconds(&options.server_pids);
    let load_cpu = processes::cpu_seconds(&load);
    let started = SystemTime::now();
    let begun = client_set.begin();
    if let Some(schedule) = &client_set.schedule {
        schedule.start(begun)?;
    }
    let mut meter = RateMeter::new(begun);
    let ended = loop {
        let elapsed = begun.elapsed();
        let Some(rest) = options.duration.checked_sub(elapsed) else {
            break EndReason::Time;
        };
        tokio::select! {
            () = tokio::time::sleep(rest.min(PROGRESS_INTERVAL)) => {}
            () = &mut stop => break EndReason::Interrupted,
        }
        let tally = client_set.tally();
        report(meter.progress(options, &tally));
        if let Workload::Receive { fill } = options.workload
            && tally.of(Operation::Delete).messages >= fill
        {
            break EndReason::Drained;
        }
    };
    let took = begun.elapsed();
    let used = |before: Option<f64>, pids: &[u32]| Some(processes::cpu_seconds(pids)? - before?);
    let server_cpu_seconds = used(server_cpu, &options.server_pids);
    let load_cpu_seconds = used(load_cpu, &load);
    let server_resident_bytes = processes::resident_bytes(&options.server_pids);
    let tally = client_set.dismiss();
    let took = match ended {
        // After the last message, clients only waited for others.
        EndReason::Drained => tally.of(Operation::Delete).last,
        EndReason::Time | EndReason::Interrupted => took,
    };
    let measured = Measured {
        started,
        took,
        ended,
        interval: interval_of(options.duration),
        server_cpu_seconds,
        server_resident_bytes,
        load_cpu_seconds,
    };
    Ok(Results::new(options, &tally, &measured))
}

/// Sends messages to all queues evenly, and pauses for a moment.
async fn fill_queues<Stop: Future<Output = ()>>(
    options: &Options,
    queue_urls: &[String],
    epoch: Instant,
    fill: u64,
    mut stop: Pin<&mut Stop>,
    report: &mut impl FnMut(Progress),
) -> Result<(), BenchError> {
    let queues = options.queues as u64;
    let shares = (0..queues).map(|queue| fill / queues + u64::from(queue < fill % queues));
    let shares: Vec<_> = shares.map(|share| Arc::new(AtomicU64::new(share))).collect();
    let filling = Options { clients: FILLING_CLIENTS.max(options.queues), workload: Workload::Send, ..options.clone() };
    let role = |client: usize| Role::Fill(shares[client % shares.len()].clone());
    let client_set = ClientSet::connect(&filling, queue_urls, epoch, role)?;
    let begun = client_set.begin();
    let mut done = 0;
    let mut progressed = Instant::now();
    while done < fill {
        tokio::select! {
            () = tokio::time::sleep(PROGRESS_INTERVAL) => {}
            () = &mut stop => return Err(BenchError::StoppedEarly),
        }
        let tally = client_set.tally();
        let now = tally.of(Operation::Send).messages;
        if now > done {
            done = now;
            progressed = Instant::now();
        }
        if progressed.elapsed() > FILL_TIMEOUT {
            let silence = format!("nothing was accepted for {} s", FILL_TIMEOUT.as_secs());
            return Err(BenchError::NotFilled { reason: tally.first_error.unwrap_or(silence) });
        }
        report(Progress::Filling { done, of: fill });
    }
    client_set.dismiss();
    let rest = begun.elapsed().min(MAX_PAUSE_AFTER_FILL);
    tokio::select! {
        () = tokio::time::sleep(rest) => Ok(()),
        () = &mut stop => Err(BenchError::StoppedEarly),
    }
}

/// All clients of a run and their threads. They end when this is dropped.
struct ClientSet {
    threads: Vec<ClientThread>,
    connected: mpsc::Receiver<()>,
    start: watch::Sender<Option<Instant>>,
    interval: Duration,
    schedule: Option<Arc<Schedule>>,
}

struct ClientThread {
    tally: Arc<Mutex<Tally>>,
    /// The clients of the thread end when this is dropped.
    stop: mpsc::Sender<()>,
    handle: JoinHandle<()>,
}

impl ClientSet {
    /// Starts all threads. Clients connect and wait for the start.
    fn connect(
        options: &Options,
        queue_urls: &[String],
        epoch: Instant,
        role: impl Fn(usize) -> Role,
    ) -> Result<ClientSet, BenchError> {
        let (start, begun) = watch::channel(None);
        let (ready, connected) = mpsc::channel(1);
        let interval = interval_of(options.duration);
        let shared = Arc::new(Shared {
            options: options.clone(),
            queue_urls: queue_urls.to_vec(),
            epoch,
            begun,
            connecting: Semaphore::new(CONNECTING),
            deleted: Semaphore::new(0),
            schedule: options.rate.map(|rate| Schedule::new(rate, options.batch)),
        });
        let threads = options.threads.min(options.clients);
        let threads = (0..threads).map(|thread| {
            let tally = Arc::new(Mutex::new(Tally::new(interval)));
            // Threads get clients in pairs, so that each thread has senders and receivers.
            let own_clients = (0..options.clients).filter(|client| client / 2 % threads == thread);
            let clients: Vec<_> = own_clients
                .map(|number| {
                    let client =
                        Client { shared: shared.clone(), number, tally: tally.clone(), ready: Some(ready.clone()) };
                    (client, role(number))
                })
                .collect();
            ClientThread::start(clients, tally)
        });
        Ok(ClientSet {
            threads: threads.collect::<io::Result<_>>()?,
            connected,
            start,
            interval,
            schedule: shared.schedule.clone(),
        })
    }

    /// Waits until each client has connected or failed.
    async fn all_connected(&mut self) {
        // There are no messages: the channel closes when the last client drops its sender.
        let _ = self.connected.recv().await;
    }

    /// Starts the measurement.
    fn begin(&self) -> Instant {
        let now = Instant::now();
        self.start.send_replace(Some(now));
        now
    }

    /// The counts of all clients until now.
    fn tally(&self) -> Tally {
        let mut sum = Tally::new(self.interval);
        for thread in &self.threads {
            sum.add(&thread.tally.lock());
        }
        sum
    }

    /// Stops all clients and returns their counts. Unfinished requests do not count.
    fn dismiss(self) -> Tally {
        let tally = self.tally();
        for ClientThread { stop, handle, .. } in self.threads {
            drop(stop);
            // A panic of a client has been printed by then.
            let _ = handle.join();
        }
        tally
    }
}

impl ClientThread {
    fn start(clients: Vec<(Client, Role)>, tally: Arc<Mutex<Tally>>) -> io::Result<ClientThread> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let (stop, mut stopped) = mpsc::channel(1);
        let run = async move {
            let mut running = JoinSet::new();
            for (client, role) in clients {
                running.spawn(client.run(role));
            }
            tokio::select! {
                None::<()> = stopped.recv() => {}
                () = async { while running.join_next().await.is_some() {} } => {}
            }
        };
        let handle = std::thread::Builder::new().name("load".to_owned()).spawn(move || runtime.block_on(run))?;
        Ok(ClientThread { tally, stop, handle })
    }
}

/// Calculates current rates from the difference to the last update.
struct RateMeter {
    at: Instant,
    begun: Instant,
    messages: u64,
    per_second: f64,
}

impl RateMeter {
    fn new(begun: Instant) -> RateMeter {
        RateMeter { at: begun, begun, messages: 0, per_second: 0.0 }
    }

    fn progress(&mut self, options: &Options, tally: &Tally) -> Progress {
        /// Weight of the newest value in the displayed rate, which smooths it.
        const NEW: f64 = 0.3;
        let counted = tally.of(counted(options.workload));
        let now = Instant::now();
        let latest = quotient(counted.messages.saturating_sub(self.messages), (now - self.at).as_secs_f64());
        self.per_second = if self.at == self.begun { latest } else { self.per_second.mul_add(1.0 - NEW, latest * NEW) };
        self.at = now;
        self.messages = counted.messages;
        Progress::Running {
            elapsed: now - self.begun,
            messages: counted.messages,
            messages_per_second: self.per_second,
            p50_ms: ms(counted.latency.value_at_quantile(0.5)),
            p99_ms: ms(counted.latency.value_at_quantile(0.99)),
            errors: tally.error_count(),
        }
    }
}
