//! The client that fills the store before bits are flipped. It does the same in every run, so that there are all
//! kinds of records.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep};
use zonemq_history::event::{Delivery, NewMessage, Settings};
use zonemq_scenario::Workload;
use zonemq_workload::{CallFilter, CallResult, Client, Names, Phase, RecordedClient, Recorder};

use crate::cluster::Cluster;
use crate::run::workload;
use crate::world::{SimNetwork, SimRandom};

const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// Longer than the visibility timeout of the queues: after this time without messages, a queue is empty.
const EMPTY_AFTER: Duration = Duration::from_secs(4);
/// Pause between two calls, so that each has its own log entry.
const PAUSE: Duration = Duration::from_millis(5);

/// The current task of the client, set by the simulator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Step {
    /// Creates the queues, sends messages, and deletes most of them, so that there are sparse segments.
    First,
    /// Sends to both queues, and deletes some messages.
    Second,
    /// Sends more messages.
    Third,
    /// Sends and deletes single messages, and leaves some in flight.
    Fourth,
    /// Receives and deletes until no messages arrive.
    Drain,
}

/// The simulator's handle to the client.
pub(super) struct SetupHandle {
    pub(super) recorder: Recorder,
    step: watch::Sender<Option<Step>>,
    done: watch::Receiver<Option<Step>>,
}

impl SetupHandle {
    /// Starts the client on its host, where it waits for its first step.
    pub(super) fn start(cluster: &mut Cluster, seed: u64) -> SetupHandle {
        let recorder = workload::recorder();
        let (step, steps) = watch::channel(None);
        let (finished, done) = watch::channel(None);
        let nodes: Vec<_> = cluster.hosts.iter().map(|host| host.api).collect();
        // This phase never ends, and all calls are permitted.
        let (_, phases) = watch::channel(Phase::Work);
        if let [host] = cluster.clients().to_vec().as_slice() {
            let network = SimNetwork::new(&cluster.fabric, host.ip);
            let client = SetupClient {
                client: RecordedClient {
                    client: Client::new(network, nodes, 0, None),
                    name: host.name.clone(),
                    recorder: recorder.clone(),
                    random: SimRandom::new(seed, &host.name),
                    names: Names::default(),
                    permits: CallFilter::new(None, phases),
                    body_bytes: 0,
                    refusal: String::new(),
                    timeout: zonemq_workload::CALL_TIMEOUT,
                },
                number: 0,
            };
            cluster.sim.client(host.name.as_str(), async move {
                client.run(steps, finished).await;
                Ok(())
            });
        }
        SetupHandle { recorder, step, done }
    }

    /// Starts a step.
    pub(super) fn begin(&self, step: Step) {
        self.step.send_replace(Some(step));
    }

    /// Whether the client has finished this step.
    pub(super) fn is_done(&self, step: Step) -> bool {
        *self.done.borrow() == Some(step)
    }

    /// The queues of the client.
    pub(super) fn queues() -> Vec<(&'static str, Settings)> {
        let workloads = [Workload::Standard, Workload::Fifo];
        workloads.iter().flat_map(|workload| workload.queues()).collect()
    }
}

const STANDARD_QUEUE: &str = "work";
const FIFO_QUEUE: &str = "ordered.fifo";
const PADDING: &str = ", as long as what most people would call a message, so that it is most of what \
                    there is of it in the log, and what is said about it is little";

struct SetupClient {
    client: RecordedClient<SimNetwork, SimRandom>,
    /// The number of the last message.
    number: u64,
}

impl SetupClient {
    async fn run(mut self, mut steps: watch::Receiver<Option<Step>>, finished: watch::Sender<Option<Step>>) {
        while steps.changed().await.is_ok() {
            let step = *steps.borrow_and_update();
            match step {
                None => {}
                Some(Step::First) => self.first().await,
                Some(Step::Second) => self.second().await,
                Some(Step::Third) => self.third().await,
                Some(Step::Fourth) => self.fourth().await,
                Some(Step::Drain) => self.drain().await,
            }
            finished.send_replace(step);
        }
        // Otherwise, the simulation would end with the client.
        std::future::pending::<()>().await;
    }

    async fn first(&mut self) {
        for (queue, settings) in SetupHandle::queues() {
            while self.client.create_queue(queue, &settings).await != CallResult::Done {
                sleep(RETRY_PAUSE).await;
            }
        }
        for _ in 0..30 {
            self.send(STANDARD_QUEUE, 1).await;
        }
        let received = self.receive(STANDARD_QUEUE, 3).await;
        self.delete(STANDARD_QUEUE, received, 3).await;
    }

    async fn second(&mut self) {
        for _ in 0..10 {
            self.send(FIFO_QUEUE, 1).await;
            self.send(STANDARD_QUEUE, 2).await;
        }
        let received = self.receive(FIFO_QUEUE, 1).await;
        self.delete(FIFO_QUEUE, received, 4).await;
        self.delete_one_by_one(20).await;
    }

    async fn third(&mut self) {
        for _ in 0..30 {
            self.send(FIFO_QUEUE, 1).await;
        }
        self.delete_one_by_one(10).await;
    }

    async fn fourth(&mut self) {
        // Enough to leave whole segments behind the last snapshot, which a start skips.
        self.delete_one_by_one(75).await;
        self.receive(FIFO_QUEUE, 1).await;
    }

    async fn delete_one_by_one(&mut self, count: u64) {
        for _ in 0..count {
            self.send(STANDARD_QUEUE, 1).await;
            let received = self.receive(STANDARD_QUEUE, 1).await;
            self.delete(STANDARD_QUEUE, received, 10).await;
        }
    }

    async fn drain(&mut self) {
        let mut quiet_since = Instant::now();
        while quiet_since.elapsed() < EMPTY_AFTER {
            for (queue, _) in SetupHandle::queues() {
                let (result, received) = self.client.receive(queue, 10).await;
                if result != CallResult::Done || !received.is_empty() {
                    quiet_since = Instant::now();
                }
                let handles: Vec<_> = received.into_iter().map(|message| message.handle).collect();
                if !handles.is_empty() {
                    self.client.delete(queue, handles).await;
                }
            }
        }
    }

    async fn send(&mut self, queue: &str, count: u64) {
        let messages = (0..count).map(|_| {
            self.number += 1;
            let is_ordered = queue == FIFO_QUEUE;
            // Long messages fill most of their segment, so it is not sparse, and stays.
            let rest = if is_ordered { PADDING } else { "" };
            let body = format!("message {} of {queue}{rest}", self.number);
            NewMessage {
                group: is_ordered.then(|| format!("g{}", self.number % 3)),
                deduplication_id: is_ordered.then(|| format!("d{}", self.number)),
                body,
                ..NewMessage::default()
            }
        });
        let messages: Vec<NewMessage> = messages.collect();
        self.client.send(queue, messages).await;
        sleep(PAUSE).await;
    }

    async fn receive(&mut self, queue: &str, rounds: u64) -> Vec<Delivery> {
        let mut received = Vec::new();
        for _ in 0..rounds {
            received.extend(self.client.receive(queue, 10).await.1);
            sleep(PAUSE).await;
        }
        received
    }

    /// Deletes all messages but every nth.
    async fn delete(&mut self, queue: &str, received: Vec<Delivery>, keep_every: usize) {
        for (number, message) in received.into_iter().enumerate() {
            if !(number + 1).is_multiple_of(keep_every) {
                self.client.delete(queue, vec![message.handle]).await;
                sleep(PAUSE).await;
            }
        }
    }
}
