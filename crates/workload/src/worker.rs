//! One client of a workload: a sender, a receiver or an administrator, and what it does next.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use zonemq_history::event::{Delivery, NewMessage, Settings};
use zonemq_scenario::{Load, Pace, Role, Workload};
use zonemq_world::{Network, Random};

use crate::Phase;
use crate::jobs::{self, JobBoard};
use crate::recorded_client::{CallResult, RecordedClient};
use crate::schedule::Schedules;
use crate::start::{SettingUp, Start};

const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// Maximum number of successive requests to a queue that returns messages.
const MAX_ROUNDS_PER_QUEUE: u32 = 20;
/// Maximum number of retries for a FIFO message with an unknown result.
const RETRIES: u32 = 3;
/// How long a receiver of the workload `Turns` holds a message before it deletes it.
const PROCESSING_TIME: Duration = Duration::from_millis(100);
/// The age from which a receipt handle is stale. It is longer than the visibility timeout.
const STALE_HANDLE_AGE: Duration = Duration::from_millis(3_300);
/// How far the clock is advanced at once: a little more than the minimum retention period.
const ADVANCE_MILLIS: u64 = 61_000;
/// The share of FIFO sends before which an earlier message is repeated as a duplicate.
const DUPLICATE_SHARE: f64 = 0.1;
/// The share of sends that are batches.
const BATCH_SHARE: f64 = 0.2;
/// The share of undeleted messages whose visibility timeout is changed.
const VISIBILITY_CHANGE_SHARE: f64 = 0.3;

/// One client of a workload.
pub struct Worker<N: Network, C> {
    /// Receipt handles that were not used in time.
    stale: VecDeque<(Instant, String)>,
    client: RecordedClient<N, C>,
    workload: Workload,
    queues: Vec<(String, Settings)>,
    topic: Option<&'static str>,
    phases: watch::Receiver<Phase>,
    start: Start,
    setting_up: Option<SettingUp>,
    schedules: Schedules,
    jobs: Option<Arc<JobBoard>>,
    zone: String,
    pace: Pace,
    high_throughput: bool,
    message_groups: Option<u64>,
    /// When the next send is due at a fixed rate, on the scenario's clock.
    next_send: Option<Duration>,
}

impl<N: Network, C: Random> Worker<N, C> {
    pub(crate) fn new(
        client: RecordedClient<N, C>,
        workload: Workload,
        phases: watch::Receiver<Phase>,
        (start, schedules, jobs): (Start, Schedules, Option<Arc<JobBoard>>),
        load: &Load,
    ) -> Self {
        Worker {
            stale: VecDeque::new(),
            client,
            workload,
            queues: load.queues_of(workload),
            topic: load.topic_of(workload),
            phases,
            setting_up: Some(start.setting_up()),
            start,
            schedules,
            jobs,
            zone: String::new(),
            pace: load.pace(),
            high_throughput: load.high_throughput,
            message_groups: load.message_groups,
            next_send: None,
        }
    }

    /// Places the worker in a zone, so that the faults of that zone's workers apply to it.
    #[must_use]
    pub fn in_zone(self, zone: &str) -> Self {
        let zone = zone.to_owned();
        Worker { zone, ..self }
    }

    fn is_working(&self) -> bool {
        *self.phases.borrow() == Phase::Work
    }

    /// Whether a receiver that has received nothing since `quiet_since` may declare its queues empty.
    fn is_drained(&self, quiet_since: Instant) -> bool {
        match *self.phases.borrow() {
            Phase::Work => false,
            Phase::Drain { quiet } => quiet_since.elapsed() >= quiet,
        }
    }

    /// Works until the queues are empty. Senders stop when draining begins.
    pub fn run(self, role: Role) -> impl Future<Output = ()> {
        // Assign the queue before the future runs, while the clients are still in the order of their zones.
        let queue = self.jobs.as_ref().and_then(|it| it.assign_queue(role));
        self.run_with_queue(role, queue.unwrap_or(0))
    }

    /// Runs the worker. `own_queue` is the position of its queue among the queues of the jobs.
    async fn run_with_queue(mut self, role: Role, own_queue: usize) {
        if role == Role::Sender {
            self.schedules.add(&self.client.name);
        }
        let sender_board = self.jobs.as_ref().filter(|_| role == Role::Sender);
        let position = sender_board.map_or(0, |it| it.add_sender(&self.client.name));
        for (queue, mut settings) in self.queues.clone() {
            settings.deduplicates_by_group = settings.fifo && self.high_throughput;
            while self.client.create_queue(&queue, &settings).await != CallResult::Done {
                sleep(RETRY_PAUSE).await;
            }
        }
        if let Some(topic) = self.topic {
            let queues = subscribed_queues(&self.queues);
            let missing = self.workload.missing_subscriber();
            // A cluster may be upgraded too late to support topics. Then there is nothing to drain.
            while self.is_working() && self.client.subscribe(topic, &queues, missing).await != CallResult::Done {
                // Nodes are upgraded only when the scenario restarts them, so its start must not wait for that.
                self.setting_up = None;
                sleep(RETRY_PAUSE).await;
            }
        }
        self.setting_up = None;
        self.start.until_begun().await;
        self.client.client.prefer_first_node();
        match (role, self.jobs.take()) {
            (Role::Sender, Some(board)) => {
                jobs::sender::send_jobs(board, self.client, position).await;
            }
            (Role::Receiver, Some(board)) => {
                jobs::worker::work(&board, &mut self.client, own_queue, &self.zone).await;
                self.receive().await;
            }
            (Role::Administrator, Some(board)) => {
                jobs::worker::collect_dead_letters(&board, &mut self.client, own_queue).await;
            }
            (Role::Sender, None) if self.topic.is_some() => self.publish().await,
            (Role::Sender, None) => self.send().await,
            (Role::Receiver, None) => self.receive().await,
            (Role::Administrator, None) => self.administrate().await,
        }
    }

    /// Records the result of a send, and waits until the next send is due. Returns that time on the scenario's clock.
    async fn pause(&mut self, result: CallResult) -> Duration {
        let name = &self.client.name;
        let recorder = self.client.recorder.clone();
        self.schedules.end(name, recorder.elapsed(), result == CallResult::Done);
        if let Pace::Pause(pause) = self.pace {
            sleep(pause).await;
            return recorder.elapsed();
        }
        self.until_due().await
    }

    /// At a fixed rate, waits until the next send is due, and returns that time. A sender that is late catches up.
    async fn until_due(&mut self) -> Duration {
        let Pace::Interval(interval) = self.pace else {
            return Duration::ZERO;
        };
        // A random phase, so that the senders do not all send at the same moment.
        let phase = || interval * (self.client.random.next_u64() % 1000) as u32 / 1000;
        let due = self.next_send.unwrap_or_else(phase);
        self.next_send = Some(due + interval);
        let work_ends = self.phases.wait_for(|phase| *phase != Phase::Work);
        let _ = timeout(due.saturating_sub(self.client.recorder.elapsed()), work_ends).await;
        due
    }

    async fn publish(&mut self) {
        let topic = self.workload.target();
        let all = self.queues.clone();
        let queues = subscribed_queues(&all);
        let mut number = 0_u64;
        let mut due = self.until_due().await;
        while self.is_working() {
            self.schedules.begin(&self.client.name, due, self.client.recorder.elapsed());
            number += 1;
            let message = self.message(number);
            let mut result = self.client.publish(topic, &queues, &message).await;
            let mut retries = 0;
            // Retry only with a deduplication id. Without one, the retry would be a new message.
            while message.deduplication_id.is_some() && result == CallResult::Unknown && retries < RETRIES {
                retries += 1;
                result = self.client.publish(topic, &queues, &message).await;
            }
            due = self.pause(result).await;
        }
    }

    async fn send(&mut self) {
        let queue = self.workload.target();
        let mut number = 0_u64;
        let mut due = self.until_due().await;
        let mut sent = VecDeque::new();
        let is_fifo = self.workload.groups().is_some();
        while self.is_working() {
            self.schedules.begin(&self.client.name, due, self.client.recorder.elapsed());
            if is_fifo && self.client.happens(DUPLICATE_SHARE) {
                // The same message again, as if the sender had forgotten the first request.
                if let Some(duplicate) = sent.pop_front() {
                    self.client.send(queue, vec![duplicate]).await;
                }
            }
            let count = if self.client.happens(BATCH_SHARE) { 3 } else { 1 };
            let messages: Vec<NewMessage> = (0..count)
                .map(|_| {
                    number += 1;
                    self.message(number)
                })
                .collect();
            let mut result = self.client.send(queue, messages.clone()).await;
            let mut retries = 0;
            while is_fifo && result == CallResult::Unknown && retries < RETRIES {
                retries += 1;
                result = self.client.send(queue, messages.clone()).await;
            }
            if result == CallResult::Done {
                sent.extend(messages);
            }
            due = self.pause(result).await;
        }
    }

    fn message(&self, number: u64) -> NewMessage {
        let body = format!("{}-{number}", self.client.name);
        let delay = || self.client.happens(0.5).then_some(1_000 * (number % 3));
        let groups = self.workload.groups();
        let group = |default_groups| match self.message_groups {
            Some(groups) => self.client.random.next_u64() % groups,
            None => number % default_groups,
        };
        NewMessage {
            group: groups.map(|groups| format!("g{}", group(groups))),
            deduplication_id: groups.map(|_| body.clone()),
            delay_millis: (self.workload == Workload::Delays).then(delay).flatten(),
            body,
            published: false,
        }
    }

    async fn receive(&mut self) {
        let queues = self.queues.clone();
        let mut quiet_since = Instant::now();
        while !self.is_drained(quiet_since) {
            let began_in_work = self.is_working();
            for (queue, _) in &queues {
                // Leave the dead letters in their queue, so that move tasks have messages to move.
                if *queue == "dead" && self.is_working() {
                    continue;
                }
                for _ in 0..MAX_ROUNDS_PER_QUEUE {
                    let is_slow = self.workload == Workload::Turns && self.is_working();
                    let max_messages = if is_slow { 1 } else { 10 };
                    let (result, messages) = self.client.receive(queue, max_messages).await;
                    if result != CallResult::Done {
                        // A failed request does not show that the queue is empty.
                        quiet_since = Instant::now();
                        sleep(RETRY_PAUSE).await;
                    }
                    if messages.is_empty() {
                        break;
                    }
                    quiet_since = Instant::now();
                    if is_slow {
                        sleep(PROCESSING_TIME).await;
                    }
                    self.delete_or_forget(queue, messages).await;
                }
            }
            if began_in_work {
                // Until all faults are undone, more messages can arrive.
                quiet_since = Instant::now();
            }
        }
    }

    /// Deletes the received messages. Until draining begins, some are left undeleted on purpose.
    async fn delete_or_forget(&mut self, queue: &str, messages: Vec<Delivery>) {
        let is_working = self.is_working();
        let mut processed = Vec::new();
        for message in messages {
            let forgets = is_working && self.client.happens(self.workload.forgetfulness(queue));
            if !forgets {
                processed.push(message.handle);
            } else if self.client.happens(VISIBILITY_CHANGE_SHARE) {
                let seconds = if self.client.happens(0.5) { 0 } else { 5 };
                self.client.change_visibility(queue, &message.handle, seconds).await;
                // Later messages of its group must wait.
                if self.workload.groups().is_some() {
                    break;
                }
            } else if self.workload.groups().is_some() {
                self.stale.push_back((Instant::now(), message.handle));
                break;
            }
        }
        self.try_a_stale_handle(queue).await;
        while !processed.is_empty() {
            let count = if self.client.happens(0.5) { processed.len() } else { 1 };
            let handles = processed.drain(..count).collect();
            self.client.delete(queue, handles).await;
        }
    }

    /// An expired handle must not delete the message, because another receiver may have it.
    async fn try_a_stale_handle(&mut self, queue: &str) {
        if let Some((since, _)) = self.stale.front()
            && since.elapsed() > STALE_HANDLE_AGE
            && let Some((_, handle)) = self.stale.pop_front()
        {
            self.client.delete(queue, vec![handle]).await;
        }
    }

    async fn administrate(&mut self) {
        let pause = match self.workload {
            Workload::Purges => Duration::from_secs(5),
            Workload::DeadLetters => Duration::from_secs(4),
            Workload::Retention
            | Workload::Standard
            | Workload::Fifo
            | Workload::Turns
            | Workload::Retries
            | Workload::Topics
            | Workload::FifoTopics
            | Workload::Undeliverable
            | Workload::Jobs
            | Workload::FifoJobs
            | Workload::Delays => Duration::from_secs(9),
        };
        loop {
            let work_ends = self.phases.wait_for(|phase| *phase != Phase::Work);
            if timeout(pause, work_ends).await.is_ok() {
                return;
            }
            match self.workload {
                Workload::Purges => drop(self.client.purge("wiped").await),
                Workload::DeadLetters => drop(self.client.start_move("dead", "moved").await),
                Workload::Retention => self.client.advance_clock(ADVANCE_MILLIS).await,
                Workload::Standard
                | Workload::Fifo
                | Workload::Turns
                | Workload::Retries
                | Workload::Topics
                | Workload::FifoTopics
                | Workload::Undeliverable
                | Workload::Jobs
                | Workload::FifoJobs
                | Workload::Delays => {}
            }
        }
    }
}

impl<N: Network, C: Random> RecordedClient<N, C> {
    /// Returns true with this probability.
    pub(crate) fn happens(&self, share: f64) -> bool {
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            clippy::cast_precision_loss,
            reason = "a share of all numbers of 64 bits"
        )]
        let limit = (share * 2.0 * (1_u64 << 63) as f64) as u64;
        self.random.next_u64() < limit
    }
}

fn subscribed_queues(queues: &[(String, Settings)]) -> Vec<&str> {
    let subscribed_queues = queues.iter().filter(|(_, it)| it.subscribed);
    subscribed_queues.map(|(name, _)| name.as_str()).collect()
}
