//! Random applications, generated from a seed: a few queues and topics, each queue with its own combination of
//! features.

use std::collections::BTreeSet;
use std::time::Duration;

use zonemq_history::event::{DeadLetters, Settings};

use crate::plan::RandomSource;
use crate::settings::Network;
use crate::size::Size;

/// A property of a queue, or an operation that is applied to it. A queue can combine any two features.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Feature {
    /// It is a FIFO queue.
    Fifo,
    /// It is a high-throughput FIFO queue.
    HighThroughput,
    /// Dead letters leave it.
    DeadLettersOut,
    /// Dead letters arrive in it.
    DeadLettersIn,
    /// It has a delay.
    Delay,
    /// Messages are sent to it.
    Direct,
    /// It is subscribed to a topic.
    Published,
    /// Messages are sent to it in batches.
    Batches,
    /// Its receivers repeat attempt ids.
    AttemptIds,
    /// It is purged.
    Purges,
    /// Move tasks take messages from it.
    MovesOut,
    /// Move tasks add messages to it.
    MovesIn,
    /// Its maximum message size changes.
    Settings,
    /// Another account gets and loses a permission.
    Policies,
    /// The cluster has queue groups.
    Groups,
    /// It is spread.
    Spread,
    /// The queue time jumps past the five minutes of deduplication and of a hand-over.
    TimeJumps,
}

impl Feature {
    /// All features with their names in reports.
    pub const ALL: [(Feature, &str); 17] = [
        (Feature::Fifo, "fifo"),
        (Feature::HighThroughput, "high-throughput"),
        (Feature::DeadLettersOut, "dead-letters-out"),
        (Feature::DeadLettersIn, "dead-letters-in"),
        (Feature::Delay, "delay"),
        (Feature::Direct, "direct"),
        (Feature::Published, "published"),
        (Feature::Batches, "batches"),
        (Feature::AttemptIds, "attempt-ids"),
        (Feature::Purges, "purges"),
        (Feature::MovesOut, "moves-out"),
        (Feature::MovesIn, "moves-in"),
        (Feature::Settings, "settings"),
        (Feature::Policies, "policies"),
        (Feature::Groups, "groups"),
        (Feature::Spread, "spread"),
        (Feature::TimeJumps, "time-jumps"),
    ];
}

/// A queue of an application.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "plain data")]
pub struct DrawnQueue {
    pub name: String,
    /// The first queue of its chain of dead-letter queues. Messages stay in their chain, and a topic has at most one
    /// subscriber in it, so a copy of a published message is known by its chain.
    pub chain: String,
    pub settings: Settings,
    pub features: BTreeSet<Feature>,
    /// The topic to which it is subscribed, and whether with raw delivery.
    pub topic: Option<(String, bool)>,
    /// The queue to which its move tasks go.
    pub moves_to: Option<String>,
    /// The number of receivers. A second one can reveal that a message in flight is delivered again, but hides that the
    /// first receiver is stuck.
    pub receivers: usize,
}

impl DrawnQueue {
    /// Whether the seed has given it this feature.
    pub fn has(&self, feature: Feature) -> bool {
        self.features.contains(&feature)
    }
}

/// What clients use in one run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Application {
    /// Dead-letter queues come before their sources.
    pub queues: Vec<DrawnQueue>,
    /// Whether a purge or a deletion has a cooldown of a minute, as in AWS.
    pub has_cooldowns: bool,
    /// The number of message groups.
    pub message_groups: u32,
    /// Together, the senders pause up to about this long between two requests.
    pub longest_pause: Duration,
}

impl Size {
    /// This size, with drawn numbers of nodes and queue groups for an application. On six nodes, one queue group can
    /// fail while others go on.
    #[must_use]
    pub fn draw(self, random: &mut impl RandomSource) -> Size {
        let (nodes_per_zone, queue_groups) = match random.below(8) {
            0 => (1, None),
            1..=4 => (1, Some(3)),
            _ => (2, Some(2 + u32::from(random.happens(0.75)))),
        };
        Size { nodes_per_zone, queue_groups, ..self }
    }
}

impl Network {
    /// Draws the links for an application. One pair of zones is often slow, so that a later request can take a faster
    /// way.
    pub fn draw(random: &mut impl RandomSource) -> Network {
        let pair = ["a-b", "a-c", "b-c"][random.below(3) as usize];
        Network::with_one_slow_pair(pair, [0, 15, 40, 40][random.below(4) as usize])
    }
}

impl Application {
    /// Draws an application. `cluster_features` says whether the cluster allows the features `Groups` and `Policies`.
    pub fn draw(cluster_features: &BTreeSet<Feature>, random: &mut impl RandomSource) -> Application {
        let mut shared = cluster_features.clone();
        shared.extend(random.happens(0.4).then_some(Feature::TimeJumps));
        // Names are random, because a name decides the queue group.
        let topic = format!("topic-{}", random.below(100));
        let chains = (0..=u32::from(random.happens(0.4))).map(|number| {
            let name = format!("q{number}-{}", random.below(100));
            draw_chain(&name, &topic, &shared, random)
        });
        Application {
            queues: chains.flatten().collect(),
            has_cooldowns: random.happens(0.6),
            message_groups: 2 + random.below(4),
            longest_pause: Duration::from_millis([100, 200, 400, 1_500][random.below(4) as usize]),
        }
    }

    /// The queues that are subscribed to a topic.
    pub fn subscribers<'a>(&'a self, topic: &'a str) -> impl Iterator<Item = &'a DrawnQueue> {
        let is_subscribed = move |it: &&DrawnQueue| matches!(&it.topic, Some((name, _)) if name == topic);
        self.queues.iter().filter(is_subscribed)
    }
}

/// A queue with up to two dead-letter queues behind each other, the last one first.
fn draw_chain(chain: &str, topic: &str, shared: &BTreeSet<Feature>, random: &mut impl RandomSource) -> Vec<DrawnQueue> {
    let is_fifo = random.happens(0.7);
    let with_type_suffix = |stem: &str| format!("{stem}{}", if is_fifo { ".fifo" } else { "" });
    // A queue whose name ends in `-dlq` is in the queue group of its source.
    let ending = if random.happens(0.6) { "dlq" } else { "failed" };
    let names = [chain, &format!("{chain}-{ending}"), &format!("{chain}-last")].map(with_type_suffix);
    let names = &names[..[1, 2, 2, 2, 3][random.below(5) as usize]];
    let subscriber = [0, 0, 0, 0, 0, 1, 3][random.below(7) as usize];
    let mut queues: Vec<DrawnQueue> = Vec::new();
    for (at, name) in names.iter().enumerate().rev() {
        let is_published = at == subscriber;
        let is_high_throughput = is_fifo && random.happens(0.9);
        let is_direct = random.happens(if is_published { 0.85 } else { 0.7 }) || (at == 0 && !is_published);
        let can_spread = shared.contains(&Feature::Groups) && is_high_throughput == is_fifo;
        let drawn = [
            (Feature::Fifo, is_fifo),
            (Feature::HighThroughput, is_high_throughput),
            (Feature::DeadLettersOut, at + 1 < names.len()),
            (Feature::DeadLettersIn, at > 0),
            (Feature::Delay, random.happens(0.25)),
            (Feature::Direct, is_direct),
            (Feature::Published, is_published),
            (Feature::Batches, is_direct && random.happens(0.5)),
            (Feature::AttemptIds, is_fifo && random.happens(0.4)),
            (Feature::Purges, random.happens(0.35)),
            (Feature::MovesOut, at > 0 && random.happens(0.5)),
            (Feature::MovesIn, queues.last().is_some_and(|it| it.has(Feature::MovesOut))),
            (Feature::Settings, random.happens(0.35)),
            (Feature::Spread, can_spread && random.happens(0.8)),
        ];
        let mut features = shared.clone();
        features.retain(|it| *it != Feature::Policies || random.happens(0.6));
        features.extend(drawn.into_iter().filter_map(|(it, is_enabled)| is_enabled.then_some(it)));
        let settings = Settings {
            fifo: is_fifo,
            deduplicates_by_group: is_high_throughput,
            delay_millis: 1_000 * u64::from(features.contains(&Feature::Delay)),
            visibility_millis: 1_000 * u64::from(1 + random.below(2)),
            retention_millis: None,
            dead_letters: names
                .get(at + 1)
                .map(|queue| DeadLetters { queue: queue.clone(), max_receives: u64::from(1 + random.below(2)) }),
            subscribed: is_published,
        };
        queues.push(DrawnQueue {
            name: name.clone(),
            chain: chain.to_owned(),
            topic: is_published.then(|| (with_type_suffix(topic), random.happens(0.5))),
            moves_to: features.contains(&Feature::MovesOut).then(|| names[at - 1].clone()),
            receivers: 1 + usize::from(at == 0 && random.happens(0.6)),
            settings,
            features,
        });
    }
    queues
}
