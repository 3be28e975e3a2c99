//! The task of each client: it has one connection, and sends one request at a time until it is stopped.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::{Semaphore, SemaphorePermit, mpsc, watch};

use crate::connection::{Action, CallError, Connection};
use crate::options::{Options, Workload};
use crate::request_body::{RequestBodies, sent_at};
use crate::response_body::{messages, start_of, successful};
use crate::schedule::Schedule;
use crate::tally::{Operation, Tally};

/// Pause after a failed request.
const PAUSE_AFTER_ERROR: Duration = Duration::from_millis(50);
/// How long a receive waits for messages.
const WAIT_SECONDS: u32 = 2;
/// The longest wait that SQS allows.
const MAX_WAIT_SECONDS: u32 = 20;
/// Queues are filled with the largest batches that SQS accepts.
const FILL_BATCH: usize = 10;
const FILL_REQUEST_BYTES: usize = 1 << 20;

/// Shared state of all clients of a run.
pub(crate) struct Shared {
    pub(crate) options: Options,
    pub(crate) queue_urls: Vec<String>,
    /// Timestamps in message bodies count from here.
    pub(crate) epoch: Instant,
    /// Start of the measurement; `None` before.
    pub(crate) begun: watch::Receiver<Option<Instant>>,
    /// Limits how many clients connect at once: the backlog of a listener is short, and connections that do not fit
    /// are retried after a second.
    pub(crate) connecting: Semaphore,
    /// A permit for each message that was deleted and not replaced, if senders wait for receivers.
    pub(crate) deleted: Semaphore,
    pub(crate) schedule: Option<Arc<Schedule>>,
}

/// One client.
pub(crate) struct Client {
    pub(crate) shared: Arc<Shared>,
    pub(crate) number: usize,
    pub(crate) tally: Arc<Mutex<Tally>>,
    /// Dropped when the client is connected.
    pub(crate) ready: Option<mpsc::Sender<()>>,
}

/// The repeated task of a client.
#[derive(Clone, Debug)]
pub(crate) enum Role {
    /// Sends without limit.
    Send,
    /// Publishes without limit.
    Publish,
    /// Replaces deleted messages.
    Replace,
    /// Sends until this counter, which is shared by several clients, reaches zero.
    Fill(Arc<AtomicU64>),
    /// Receives and deletes.
    Receive,
    /// Waits for messages that never arrive.
    Wait,
}

impl Role {
    /// The role of a client in the measurement.
    pub(crate) fn of(workload: Workload, client: usize) -> Role {
        match workload {
            Workload::Send => Role::Send,
            Workload::Publish => Role::Publish,
            Workload::Wait => Role::Wait,
            // Alternating, so that each thread and each queue has both roles.
            Workload::Mixed { standing } if client.is_multiple_of(2) => match standing {
                Some(_) => Role::Replace,
                None => Role::Send,
            },
            Workload::Receive { .. } | Workload::Mixed { .. } => Role::Receive,
        }
    }
}

/// The number of a client's queue. A topic has number 0.
fn queue_of(options: &Options, client: usize) -> usize {
    let turn = match options.workload {
        Workload::Publish => return 0,
        Workload::Mixed { .. } => client / 2,
        Workload::Send | Workload::Receive { .. } | Workload::Wait => client,
    };
    turn % options.queues.max(1)
}

impl Client {
    /// Connects, waits for the start, and works until it is dropped or has nothing left to do.
    pub(crate) async fn run(mut self, role: Role) {
        let shared = self.shared.clone();
        let options = &shared.options;
        let queue_url = &shared.queue_urls[queue_of(options, self.number)];
        let bodies = RequestBodies::new(options, self.number, queue_url);
        let mut connection = Connection::of_client(options, self.number);
        {
            // Acquiring cannot fail, because the semaphore is never closed.
            let _permit = shared.connecting.acquire().await;
            if let Err(error) = connection.open().await {
                self.tally.lock().failed(&error);
            }
        }
        drop(self.ready.take());
        let mut begun = shared.begun.clone();
        let Some(begun) = begun.wait_for(Option::is_some).await.ok().and_then(|it| *it) else {
            // The run was cancelled.
            return;
        };
        let mut work = Work { connection, bodies, begun, client: &self };
        loop {
            let done = match &role {
                Role::Send => work.send(options.batch).await,
                Role::Publish => work.publish().await,
                Role::Replace => work.replace(options.batch).await,
                Role::Fill(left) => match take(left, fill_batch(options)) {
                    0 => return,
                    batch => {
                        let sent = work.send(batch).await;
                        if sent.is_err() {
                            left.fetch_add(batch as u64, Ordering::Relaxed);
                        }
                        sent
                    }
                },
                Role::Receive => work.receive_and_delete().await,
                Role::Wait => work.wait().await,
            };
            if let Err(error) = done {
                self.tally.lock().failed(&error);
                tokio::time::sleep(PAUSE_AFTER_ERROR).await;
            }
        }
    }
}

fn fill_batch(options: &Options) -> usize {
    FILL_BATCH.min((FILL_REQUEST_BYTES / options.body_bytes.max(1)).max(1))
}

/// Takes up to `batch` of the remaining messages, and returns their number.
fn take(left: &AtomicU64, batch: usize) -> usize {
    let fewer = |left: u64| Some(left.saturating_sub(batch as u64));
    let before = left.try_update(Ordering::Relaxed, Ordering::Relaxed, fewer);
    let before = before.unwrap_or_default();
    usize::try_from(before).unwrap_or(usize::MAX).min(batch)
}

/// A connected client.
struct Work<'c> {
    connection: Connection,
    bodies: RequestBodies,
    begun: Instant,
    client: &'c Client,
}

impl Work<'_> {
    /// Waits until the next send is due, and returns the time from which its latency counts.
    async fn due(client: &Client, begun: Instant) -> Instant {
        match &client.shared.schedule {
            Some(schedule) => begun + schedule.next().await,
            None => Instant::now(),
        }
    }

    async fn send(&mut self, batch: usize) -> Result<(), CallError> {
        let asked = Self::due(self.client, self.begun).await;
        let (action, body) = self.bodies.send(batch, asked - self.client.shared.epoch);
        let answer = self.connection.call(action, body).await?;
        let accepted = if batch == 1 { 1 } else { successful(&answer) };
        self.count(Operation::Send, accepted, batch, asked);
        Ok(())
    }

    async fn publish(&mut self) -> Result<(), CallError> {
        let asked = Self::due(self.client, self.begun).await;
        let body = self.bodies.publish(asked - self.client.shared.epoch);
        self.connection.call(Action::Topics, body).await?;
        self.count(Operation::Send, 1, 1, asked);
        Ok(())
    }

    async fn replace(&mut self, batch: usize) -> Result<(), CallError> {
        let client = self.client;
        // A batch has at most ten messages, so its size fits. The semaphore is never closed.
        let permits = client.shared.deleted.acquire_many(u32::try_from(batch).unwrap_or(1)).await;
        self.send(batch).await?;
        // An error returns the permits, because the messages were not sent.
        permits.into_iter().for_each(SemaphorePermit::forget);
        Ok(())
    }

    async fn receive_and_delete(&mut self) -> Result<(), CallError> {
        let options = &self.client.shared.options;
        let asked = Instant::now();
        let (action, body) = self.bodies.receive(WAIT_SECONDS);
        let answer = self.connection.call(action, body).await?;
        let Some(received) = messages(&answer) else {
            self.client
                .tally
                .lock()
                .failed_with("unreadable", || format!("not an SQS response: {}", start_of(&answer)));
            return Ok(());
        };
        if received.is_empty() {
            self.client.tally.lock().empty_receives += 1;
            return Ok(());
        }
        let now = self.count(Operation::Receive, received.len(), received.len(), asked);
        if matches!(options.workload, Workload::Mixed { standing: None }) {
            let since_epoch = now - self.client.shared.epoch;
            let mut tally = self.client.tally.lock();
            for sent in received.iter().filter_map(|message| sent_at(&message.body)) {
                tally.arrived(since_epoch.saturating_sub(sent));
            }
        }
        let asked = Instant::now();
        let (action, body) = self.bodies.delete(&received);
        let answer = self.connection.call(action, body).await?;
        let deleted = if options.receive_up_to == 1 { 1 } else { successful(&answer) };
        self.count(Operation::Delete, deleted, received.len(), asked);
        if matches!(options.workload, Workload::Mixed { standing: Some(_) }) {
            self.client.shared.deleted.add_permits(deleted);
        }
        Ok(())
    }

    async fn wait(&mut self) -> Result<(), CallError> {
        let asked = Instant::now();
        let (action, body) = self.bodies.receive(MAX_WAIT_SECONDS);
        let answer = self.connection.call(action, body).await?;
        match messages(&answer).map_or(0, |messages| messages.len()) {
            0 => self.client.tally.lock().empty_receives += 1,
            // This client expects no messages, so another program has sent these.
            received => drop(self.count(Operation::Receive, received, received, asked)),
        }
        Ok(())
    }

    /// Counts a successful request, and returns when it ended.
    fn count(&self, operation: Operation, messages: usize, asked_for: usize, asked: Instant) -> Instant {
        let now = Instant::now();
        let mut tally = self.client.tally.lock();
        tally.done(operation, messages, now - asked, now - self.begun);
        for _ in messages..asked_for {
            tally.failed_with("entry of a batch", || {
                format!("{messages} of the {asked_for} entries of a batch succeeded")
            });
        }
        now
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::tests::options;

    #[test]
    fn mixed_workload_gives_every_queue_a_sender_and_a_receiver() {
        let options = Options { workload: Workload::Mixed { standing: None }, clients: 6, queues: 3, ..options() };
        let mut parts: Vec<(bool, usize)> = (0..options.clients)
            .map(|client| {
                let role = Role::of(options.workload, client);
                (matches!(role, Role::Send), queue_of(&options, client))
            })
            .collect();
        parts.sort_unstable();
        let receivers = [(false, 0), (false, 1), (false, 2)];
        let senders = [(true, 0), (true, 1), (true, 2)];
        assert_eq!(parts, [receivers, senders].concat());
    }

    #[test]
    fn remaining_message_budget_is_never_exceeded() {
        let left = AtomicU64::new(15);
        assert_eq!(take(&left, 10), 10);
        assert_eq!(take(&left, 10), 5);
        assert_eq!(take(&left, 10), 0);
    }

    #[test]
    fn prefill_batches_stay_within_the_request_size_limit() {
        let of = |body_bytes| fill_batch(&Options { body_bytes, ..options() });
        assert_eq!([of(1), of(1024), of(300_000), of(1 << 20)], [10, 10, 3, 1]);
    }
}
