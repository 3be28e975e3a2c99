//! The workloads of a scenario: each has queues and clients that test certain guarantees.

use std::time::Duration;

use serde::{Deserialize, Deserializer, de};
use zonemq_history::event::{DeadLetters, Settings};

use crate::jobs::{Jobs, WorkQueue};
use crate::settings::within;

const VISIBILITY_MILLIS: u64 = 3_000;
/// More clients would exceed the ports of a simulated machine, or the time of a real one.
const MAX_CLIENTS: u64 = 1_000;
/// The maximum number of lanes in a file. This is far more than there are workloads, because a file can repeat one.
const MAX_LANES: usize = 200;

/// A group of queues with its clients. Scenario files call it a lane.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Workload {
    /// A standard queue. Some receivers do not delete messages, and some change the visibility.
    Standard,
    /// A FIFO queue with several groups. Senders retry with the same deduplication id.
    Fifo,
    /// A FIFO queue with many groups, which receives more messages than are consumed, so that groups wait for their
    /// turn.
    Turns,
    /// A queue with a dead-letter queue that receives many messages, and tasks that move them.
    DeadLetters,
    /// Several retry queues between the first queue and the last.
    Retries,
    /// A topic with several queues as subscribers.
    Topics,
    /// A FIFO topic with FIFO queues as subscribers. Publishers retry with the same deduplication id.
    FifoTopics,
    /// A topic with a subscriber that does not exist, so that all messages go to the subscription's dead-letter queue.
    Undeliverable,
    /// Delayed messages.
    Delays,
    /// A queue that is purged regularly.
    Purges,
    /// Messages that expire, because an administrator advances the clock.
    Retention,
    /// The standard queue of [`Load::jobs`]. Files do not name it.
    #[serde(skip)]
    Jobs,
    /// The FIFO queue of [`Load::jobs`].
    #[serde(skip)]
    FifoJobs,
}

/// The role of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Sends messages.
    Sender,
    /// Receives and deletes messages.
    Receiver,
    /// Purges queues, moves messages, or advances the clock.
    Administrator,
}

impl Workload {
    /// The queues with their settings. Queues that others refer to come first.
    pub fn queues(self) -> Vec<(&'static str, Settings)> {
        let standard =
            Settings { visibility_millis: VISIBILITY_MILLIS, subscribed: self.has_topic(), ..Settings::default() };
        match self {
            Workload::Standard => vec![("work", standard)],
            Workload::Fifo => vec![("ordered.fifo", Settings { fifo: true, ..standard })],
            Workload::Turns => vec![("crowded.fifo", Settings { fifo: true, ..standard })],
            Workload::DeadLetters => vec![
                ("dead", standard.clone()),
                (
                    "mortal",
                    Settings {
                        dead_letters: Some(DeadLetters { queue: "dead".to_owned(), max_receives: 2 }),
                        ..standard.clone()
                    },
                ),
                ("moved", standard),
            ],
            Workload::Retries => {
                let with_dead_letters = |queue: &str, max_receives| Settings {
                    dead_letters: Some(DeadLetters { queue: queue.to_owned(), max_receives }),
                    ..standard.clone()
                };
                vec![
                    ("given-up", standard.clone()),
                    ("third-try", with_dead_letters("given-up", 3)),
                    ("second-try", with_dead_letters("third-try", 2)),
                    ("first-try", with_dead_letters("second-try", 1)),
                ]
            }
            Workload::Topics => {
                let names = ["copies-a", "copies-b", "copies-c"];
                names.map(|name| (name, standard.clone())).into()
            }
            Workload::FifoTopics => {
                let names = ["lines-a.fifo", "lines-b.fifo", "lines-c.fifo", "lines-d.fifo", "lines-e.fifo"];
                let fifo = Settings { fifo: true, ..standard };
                names.map(|name| (name, fifo.clone())).into()
            }
            Workload::Undeliverable => vec![("undelivered", standard)],
            // See `Load::queues_of`.
            Workload::Jobs | Workload::FifoJobs => Vec::new(),
            Workload::Delays => vec![("later", Settings { delay_millis: 2_000, ..standard })],
            Workload::Purges => vec![("wiped", standard)],
            Workload::Retention => vec![("brief", Settings { retention_millis: Some(60_000), ..standard })],
        }
    }

    /// Whether it has an administrator.
    pub fn has_administrator(self) -> bool {
        match self {
            Workload::DeadLetters | Workload::Purges | Workload::Retention => true,
            Workload::Standard
            | Workload::Fifo
            | Workload::Turns
            | Workload::Retries
            | Workload::Topics
            | Workload::FifoTopics
            | Workload::Undeliverable
            | Workload::Delays
            | Workload::Jobs
            | Workload::FifoJobs => false,
        }
    }

    /// Number of message groups, if the queue is FIFO.
    pub fn groups(self) -> Option<u64> {
        match self {
            Workload::Fifo | Workload::FifoTopics => Some(3),
            Workload::Turns => Some(20),
            Workload::FifoJobs => Some(10),
            Workload::Standard
            | Workload::DeadLetters
            | Workload::Retries
            | Workload::Topics
            | Workload::Undeliverable
            | Workload::Delays
            | Workload::Purges
            | Workload::Retention
            | Workload::Jobs => None,
        }
    }

    /// Whether senders publish to a topic, whose messages get to all queues.
    fn has_topic(self) -> bool {
        matches!(self, Workload::Topics | Workload::FifoTopics | Workload::Undeliverable)
    }

    /// The queue that is subscribed in place of each real one, and is never created.
    pub fn missing_subscriber(self) -> Option<&'static str> {
        (self == Workload::Undeliverable).then_some("nowhere")
    }

    /// The queue or topic to which messages are sent.
    pub fn target(self) -> &'static str {
        match self {
            Workload::Standard => "work",
            Workload::Fifo => "ordered.fifo",
            Workload::Turns => "crowded.fifo",
            Workload::DeadLetters => "mortal",
            Workload::Retries => "first-try",
            Workload::Topics => "news",
            Workload::FifoTopics => "lines.fifo",
            Workload::Undeliverable => "bulletin",
            Workload::Delays => "later",
            Workload::Purges => "wiped",
            Workload::Retention => "brief",
            Workload::Jobs => "jobs",
            Workload::FifoJobs => "jobs.fifo",
        }
    }

    /// Share of deliveries that receivers do not delete.
    pub fn forgetfulness(self, queue: &str) -> f64 {
        match (self, queue) {
            (Workload::DeadLetters, "mortal" | "dead") | (Workload::Retries, _) => 0.7,
            (Workload::Retention, _) => 0.8,
            _ => 0.1,
        }
    }
}

/// The load of a scenario: its workloads, and the number and speed of clients.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Load {
    /// The workloads, which files call lanes.
    #[serde(rename = "lanes", deserialize_with = "lanes")]
    pub workloads: Vec<Workload>,
    /// Senders in each workload. Without any there is nothing to judge.
    #[serde(deserialize_with = "senders")]
    pub senders: u64,
    /// Receivers in each workload.
    #[serde(deserialize_with = "clients")]
    pub receivers: u64,
    /// Pause between two sends of a sender.
    pub send_pause_millis: u64,
    /// A fixed rate of all senders of a workload together, which replaces the pause.
    #[serde(deserialize_with = "rate")]
    pub sends_per_second: Option<u32>,
    /// A send counts as available if it is acknowledged within this time after it was due.
    #[serde(deserialize_with = "deadline")]
    pub deadline_millis: u64,
    /// The size of message bodies; 0 for the shortest ones.
    #[serde(deserialize_with = "message_bytes")]
    pub message_bytes: usize,
    /// Whether FIFO queues are high-throughput ones, which can be spread.
    pub high_throughput: bool,
    /// If set, each FIFO message gets one of this many message groups at random.
    #[serde(deserialize_with = "message_groups")]
    pub message_groups: Option<u64>,
    /// Whether the seed of a simulation draws an [application](crate::Application), which replaces all of the above.
    pub drawn: bool,
    /// Where clients send their requests.
    pub address: ClientAddress,
    /// The clients that replace the lanes, if the file has one of their tables.
    #[serde(skip)]
    pub jobs: Option<Jobs>,
}

/// The address that clients use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ClientAddress {
    /// The address of the node in their zone, or of the next one after a failure.
    Zone,
    /// The address of the regional router.
    Regional,
    /// Every second client uses the router.
    Both,
}

impl ClientAddress {
    /// Whether the client with this number, from 0, uses the router.
    pub fn is_regional(self, client: usize) -> bool {
        self == ClientAddress::Regional || (self == ClientAddress::Both && client % 2 == 1)
    }
}

/// When a sender sends its next request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pace {
    /// This long after the last response.
    Pause(Duration),
    /// This long after the last request was due.
    Interval(Duration),
}

fn rate<'de, D: Deserializer<'de>>(from: D) -> Result<Option<u32>, D::Error> {
    within(from, 1..=100_000).map(|rate| u32::try_from(rate).ok())
}

fn deadline<'de, D: Deserializer<'de>>(from: D) -> Result<u64, D::Error> {
    within(from, 1..=60_000)
}

fn message_bytes<'de, D: Deserializer<'de>>(from: D) -> Result<usize, D::Error> {
    // 256 KiB is the limit of SNS. A batch of three such messages is within the limit of SQS.
    usize::try_from(within(from, 0..=256 << 10)?).map_err(de::Error::custom)
}

fn message_groups<'de, D: Deserializer<'de>>(from: D) -> Result<Option<u64>, D::Error> {
    within(from, 1..=1_000_000).map(Some)
}

fn lanes<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<Workload>, D::Error> {
    let lanes = Vec::deserialize(from)?;
    if lanes.len() > MAX_LANES {
        let why = format!("a scenario has at most {MAX_LANES} lanes");
        return Err(de::Error::custom(why));
    }
    Ok(lanes)
}

fn clients<'de, D: Deserializer<'de>>(from: D) -> Result<u64, D::Error> {
    let clients = u64::deserialize(from)?;
    if clients > MAX_CLIENTS {
        let why = format!("a lane has at most {MAX_CLIENTS} senders and as many receivers");
        return Err(de::Error::custom(why));
    }
    Ok(clients)
}

fn senders<'de, D: Deserializer<'de>>(from: D) -> Result<u64, D::Error> {
    let senders = clients(from)?;
    if senders == 0 {
        return Err(de::Error::custom("without senders there is nothing to judge"));
    }
    Ok(senders)
}

impl Default for Load {
    fn default() -> Self {
        Load {
            workloads: vec![Workload::Standard],
            senders: 2,
            receivers: 2,
            send_pause_millis: 20,
            sends_per_second: None,
            deadline_millis: 1_000,
            message_bytes: 0,
            high_throughput: false,
            message_groups: None,
            drawn: false,
            address: ClientAddress::Zone,
            jobs: None,
        }
    }
}

impl Load {
    /// The pace of each sender.
    pub fn pace(&self) -> Pace {
        match self.sends_per_second {
            Some(rate) => Pace::Interval(Duration::from_secs(self.senders) / rate),
            None => Pace::Pause(Duration::from_millis(self.send_pause_millis)),
        }
    }

    /// The queues of one of its workloads, with their settings. Queues that others refer to come first.
    pub fn queues_of(&self, workload: Workload) -> Vec<(String, Settings)> {
        let lane_queues = || workload.queues().into_iter().map(|(name, it)| (name.to_owned(), it)).collect();
        self.jobs.as_ref().map_or_else(lane_queues, Jobs::settings)
    }

    /// The topic to which the senders of one of its workloads publish, if they do.
    pub fn topic_of(&self, workload: Workload) -> Option<&'static str> {
        let has_topic = self.jobs.as_ref().map_or(workload.has_topic(), |it| it.has_topic);
        has_topic.then(|| workload.target())
    }

    /// The receivers or workers in each workload.
    pub fn receivers(&self) -> u64 {
        let workers = |jobs: &Jobs| jobs.queues.iter().map(|it| it.workers.count).sum();
        self.jobs.as_ref().map_or(self.receivers, workers)
    }

    /// The workload and role of every client. With jobs, an administrator receives the dead letters of each queue.
    pub fn roles(&self) -> Vec<(Workload, Role)> {
        let queues = self.jobs.iter().flat_map(|it| &it.queues);
        let collectors = queues.filter_map(WorkQueue::dead_letter_queue).count();
        let mut roles = Vec::new();
        for &workload in &self.workloads {
            roles.extend((0..self.senders).map(|_| (workload, Role::Sender)));
            roles.extend((0..self.receivers()).map(|_| (workload, Role::Receiver)));
            let administrators = collectors + usize::from(workload.has_administrator());
            roles.extend((0..administrators).map(|_| (workload, Role::Administrator)));
        }
        roles
    }
}
