//! The clients of an [`Application`], whose queues and features are drawn at random from the seed. Like SDKs, the
//! clients repeat a request whose result is unknown.

pub(crate) mod changes;

use std::collections::BTreeSet;
use std::time::Duration;

use rand::RngExt;
use rand::seq::IndexedRandom;
use serde_json::Value;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use zonemq_history::event::{Delivery, NewMessage};
use zonemq_scenario::{Application, DrawnQueue, Feature};
use zonemq_world::Network;

use crate::Phase;
use crate::recorded_client::{CALL_TIMEOUT, CallResult, Poll, RecordedClient};
use crate::seeded::Seeded;
use crate::start::{SettingUp, Start};
use crate::topic::text_in_queue;

/// The account that gets and loses permissions.
pub const GUEST_ACCOUNT: &str = "111111111111";
/// The default number of attempts of the SDKs.
const ATTEMPTS: u32 = 3;
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// The suffix of the bodies of published messages.
const PUBLISHED_SUFFIX: &str = "-published";
/// How far the clock is advanced at once: a little more than the five minutes of deduplication and of a hand-over.
const CLOCK_JUMP_MILLIS: u64 = 301_000;
/// The share of pairs of successive sends in which the second is forced to use the queue of the first.
const SAME_QUEUE_SHARE: f64 = 0.6;
/// The share of direct sends that are batches, in queues with that feature.
const BATCH_SHARE: f64 = 0.3;
/// The share of FIFO sends that are repeated as duplicates.
const DUPLICATE_SHARE: f64 = 0.15;
/// The share of receives with an attempt id that are repeated, as if their response had been lost.
const LOST_RESPONSE_SHARE: f64 = 0.3;
/// The share of failed messages that are made visible at once. The others wait for their visibility timeout.
const VISIBLE_AT_ONCE_SHARE: f64 = 0.6;

/// The task of one client of an application.
#[derive(Clone, Debug)]
pub enum Job {
    /// Creates the queues and topics, and then advances the clock from time to time.
    SetUp,
    /// Sends to all queues, and publishes to all topics.
    Send,
    /// Receives and deletes messages.
    Receive(DrawnQueue),
    /// Receives with the credentials of [`GUEST_ACCOUNT`], whenever that is allowed.
    ReceiveAsGuest(DrawnQueue),
    /// Makes the requests that exercise this feature of a queue: purges, move tasks, or changes of settings or
    /// policies.
    Administrate(DrawnQueue, Feature),
}

impl Job {
    /// The clients of an application.
    pub fn all_of(application: &Application) -> Vec<Job> {
        // One sender for each zone: which requests overtake others depends on where they begin.
        let mut jobs = vec![Job::SetUp, Job::Send, Job::Send, Job::Send];
        for queue in &application.queues {
            jobs.extend(vec![Job::Receive(queue.clone()); queue.receivers]);
            jobs.extend(queue.has(Feature::Policies).then(|| Job::ReceiveAsGuest(queue.clone())));
            let features = changes::ADMINISTRATED.into_iter().filter(|it| queue.has(*it));
            jobs.extend(features.map(|it| Job::Administrate(queue.clone(), it)));
        }
        jobs
    }
}

/// One client of an application.
pub struct ApplicationClient<N: Network> {
    pub(crate) client: RecordedClient<N, Seeded>,
    pub(crate) application: Application,
    pub(crate) phases: watch::Receiver<Phase>,
    pub(crate) start: Start,
    pub(crate) setting_up: Option<SettingUp>,
    pub(crate) is_set_up: watch::Sender<bool>,
    pub(crate) busy: watch::Sender<BTreeSet<String>>,
    /// Counts the client's messages and attempt ids.
    pub(crate) number: u64,
}

impl<N: Network> ApplicationClient<N> {
    /// Works until the queues are empty. Only receivers go on when draining begins.
    pub async fn run(mut self, job: Job) {
        if matches!(job, Job::SetUp) {
            self.set_up().await;
        }
        self.setting_up = None;
        // The sender lives as long as `self`.
        let _ = self.is_set_up.subscribe().wait_for(|it| *it).await;
        self.start.until_begun().await;
        self.client.client.prefer_first_node();
        // A send or a move task can still be under way long after the faults.
        self.note_busy(true);
        match job {
            Job::SetUp => self.advance_clock_periodically().await,
            Job::Send => self.send().await,
            Job::Receive(queue) => self.receive(&queue).await,
            Job::ReceiveAsGuest(queue) => self.receive_as_guest(&queue).await,
            Job::Administrate(queue, feature) => self.administrate(&queue, feature).await,
        }
        self.note_busy(false);
    }

    fn happens(&self, share: f64) -> bool {
        self.client.random.draw(|rng| rng.random_bool(share))
    }

    fn pick<T: Clone>(&self, items: &[T]) -> Option<T> {
        self.client.random.draw(|rng| items.choose(rng).cloned())
    }

    /// Waits for a random time of at most `longest`. Returns `false` as soon as draining has begun.
    async fn pause(&mut self, longest: Duration) -> bool {
        let random = &self.client.random;
        let pause = random.draw(|rng| rng.random_range(Duration::ZERO..=longest));
        let work_ends = self.phases.wait_for(|phase| *phase != Phase::Work);
        timeout(pause, work_ends).await.is_err()
    }

    fn next_name(&mut self) -> String {
        self.number += 1;
        format!("{}-{}", self.client.name, self.number)
    }

    async fn set_up(&mut self) {
        let queues = self.application.queues.clone();
        for queue in &queues {
            while self.client.create_queue(&queue.name, &queue.settings).await != CallResult::Done {
                sleep(RETRY_PAUSE).await;
            }
            for form in self.client.names.subscribing(queue) {
                while self.client.client.ask_topics(&form, CALL_TIMEOUT).await.is_err() {
                    // An old build has no topics, and is replaced only by the scenario's restarts. So let the scenario
                    // begin.
                    self.setting_up = None;
                    sleep(RETRY_PAUSE).await;
                }
            }
        }
        self.is_set_up.send_replace(true);
    }

    async fn advance_clock_periodically(&mut self) {
        let has_time_jumps = self.application.queues.iter().any(|it| it.has(Feature::TimeJumps));
        while has_time_jumps && self.pause(Duration::from_secs(6)).await {
            self.client.advance_clock(CLOCK_JUMP_MILLIS).await;
        }
    }

    fn message(&mut self, queue: &DrawnQueue, group: u32, published: bool) -> NewMessage {
        let body = self.next_name() + if published { PUBLISHED_SUFFIX } else { "" };
        NewMessage {
            group: queue.settings.fifo.then(|| format!("g{group}")),
            deduplication_id: queue.settings.fifo.then(|| body.clone()),
            delay_millis: None,
            published,
            body,
        }
    }

    fn any_group(&self) -> u32 {
        let groups = self.application.message_groups;
        self.client.random.draw(|rng| rng.random_range(0..groups))
    }

    /// Successive requests often use the same queue and message group, so that they can overtake each other.
    async fn send(&mut self) {
        let queues = self.application.queues.clone();
        let mut targets = Vec::new();
        for queue in &queues {
            let weight = if queue.has(Feature::DeadLettersIn) { 1 } else { 3 };
            for (feature, published) in [(Feature::Direct, false), (Feature::Published, true)] {
                targets.extend(vec![(queue, published); weight * usize::from(queue.has(feature))]);
            }
        }
        while self.pause(3 * self.application.longest_pause).await {
            let group = self.any_group();
            let Some((queue, published)) = self.pick(&targets) else {
                return;
            };
            let mut second_targets = targets.clone();
            if self.happens(SAME_QUEUE_SHARE) {
                second_targets.retain(|(it, _)| it.name == queue.name);
            }
            for (queue, published) in [(queue, published)].into_iter().chain(self.pick(&second_targets)) {
                let mut messages = vec![self.message(queue, group, published)];
                if !published && queue.has(Feature::Batches) && self.happens(BATCH_SHARE) {
                    for group in [self.any_group(), group] {
                        messages.push(self.message(queue, group, false));
                    }
                }
                self.send_with_retries(queue, &messages).await;
                if queue.settings.fifo && self.happens(DUPLICATE_SHARE) {
                    // Send the same messages again, as if the sender had forgotten the first request.
                    self.send_with_retries(queue, &messages).await;
                }
            }
        }
    }

    /// Sends messages to a queue, or publishes one to its topic.
    async fn send_with_retries(&mut self, queue: &DrawnQueue, messages: &[NewMessage]) {
        for _ in 0..ATTEMPTS {
            let result = match (&queue.topic, messages) {
                (Some((topic, _)), [message]) if message.published => {
                    let subscribers = self.application.subscribers(topic);
                    let copies: Vec<_> = subscribers.map(|it| (&*it.name, &*it.chain)).collect();
                    self.client.publish_copies(topic, &copies, message).await
                }
                _ => self.client.send(&queue.name, messages.to_vec()).await,
            };
            if result != CallResult::Unknown {
                return;
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    async fn poll(&mut self, queue: &DrawnQueue, poll: &Poll) -> (CallResult, Vec<Delivery>) {
        let unwrap_body = |delivery: Delivery| {
            let envelope: Value = serde_json::from_str(&delivery.body).unwrap_or_default();
            let body = envelope["Message"].as_str().unwrap_or(&delivery.body);
            if !body.ends_with(PUBLISHED_SUFFIX) {
                return delivery;
            }
            let body = text_in_queue(&queue.chain, body);
            Delivery { body, ..delivery }
        };
        self.client.poll(&queue.name, poll, unwrap_body).await
    }

    async fn receive(&mut self, queue: &DrawnQueue) {
        let wait_seconds = self.pick(&[0, 0, 1, 4]).unwrap_or(0);
        // Move tasks and purges need messages that wait.
        let pause = if queue.has(Feature::MovesOut) || queue.has(Feature::Purges) { 3_000 } else { 300 };
        let pause = Duration::from_millis(self.pick(&[pause / 3, pause]).unwrap_or(0));
        let mut quiet_since = Instant::now();
        loop {
            let is_working = self.pause(pause).await;
            let poll = Poll {
                max_messages: self.pick(&[1, 10, 10]).filter(|_| is_working).unwrap_or(10),
                wait_seconds: if is_working { wait_seconds } else { 1 },
                attempt: queue.has(Feature::AttemptIds).then(|| self.next_name()),
            };
            let (mut result, mut messages) = self.poll(queue, &poll).await;
            let is_lost = result == CallResult::Unknown || self.happens(LOST_RESPONSE_SHARE);
            if poll.attempt.is_some() && is_working && is_lost {
                (result, messages) = self.poll(queue, &poll).await;
            }
            if result != CallResult::Done {
                sleep(RETRY_PAUSE).await;
            }
            // Only an empty response after the faults shows that the queue is empty.
            let is_quiet = !is_working && result == CallResult::Done && messages.is_empty();
            self.note_busy(!is_quiet);
            self.delete_or_fail(queue, messages, is_working).await;
            // The next request of another receiver may move a dead letter to this queue.
            if !self.busy.borrow().is_empty() {
                quiet_since = Instant::now();
            }
            if matches!(*self.phases.borrow(), Phase::Drain { quiet } if quiet_since.elapsed() >= quiet) {
                return;
            }
        }
    }

    fn note_busy(&self, is_busy: bool) {
        self.busy.send_modify(|busy_clients| {
            if is_busy {
                busy_clients.insert(self.client.name.clone());
            } else {
                busy_clients.remove(&self.client.name);
            }
        });
    }

    /// Deletes the received messages. Until draining begins, the processing of a message sometimes fails instead.
    async fn delete_or_fail(&mut self, queue: &DrawnQueue, messages: Vec<Delivery>, is_working: bool) {
        let failure_share = if queue.has(Feature::DeadLettersOut) { 0.3 } else { 0.05 };
        let mut handles = messages.into_iter().map(|it| it.handle);
        let mut processed = Vec::new();
        while let Some(handle) = handles.next() {
            if !(is_working && self.happens(failure_share)) {
                processed.push(handle);
            } else if self.happens(VISIBLE_AT_ONCE_SHARE) {
                // Return the later messages too, since they must not be processed before the failed message.
                for handle in [handle].into_iter().chain(&mut handles) {
                    self.client.change_visibility(&queue.name, &handle, 0).await;
                }
            } else {
                break;
            }
        }
        if !processed.is_empty() {
            self.client.delete(&queue.name, processed).await;
        }
    }
}
