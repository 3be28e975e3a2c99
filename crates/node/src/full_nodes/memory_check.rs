//! Estimates how full the memory of each node is, and chooses the queues that take no more messages.
//!
//! The replicated state is in memory, so a backlog could exhaust a node. This task measures the local replicas, and
//! combines them with the reports of the other nodes into a *level* for each node: its use in percent of its capacity for
//! messages. From [`WARNING_PERCENT`] on, it looks for the largest queues. At higher levels, [`Thresholds`] says from which
//! size a queue or topic is refused, so that the largest are closed first and small ones keep working. The result is
//! published in the [`MemoryMonitor`], which leaders consult for each send. Checks become more frequent as a node
//! approaches the warning.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use zonemq_admin::memory::{LargeQueue, MemoryUse, SLOWDOWN_END_PERCENT, WARNING_PERCENT};
use zonemq_edge::memory_budget::MemoryBudget;
use zonemq_queue::ids::{QueueKey, TopicKey};
use zonemq_queue::state::State;
use zonemq_raft::{Group, GroupId, Pause};
use zonemq_sns::arn_of_subscription;

use crate::routing::dispatcher::Dispatcher;
use crate::space::disk::CHECK_PAUSES;
use crate::space::memory::{MemoryMonitor, MemoryReport, MemoryReports, Refused};
use crate::space::memory_levels::{Level, Levels, Thresholds};

/// The fastest growth of the state that is assumed, about a million messages a second. The pause until the next check is
/// the time in which a node could reach the warning level at this rate, within the bounds of `CHECK_PAUSES`.
const MAX_BYTES_PER_MILLISECOND: u64 = 200_000;
/// From this level on, the source queues of a refused dead-letter queue are refused too.
const REFUSE_SOURCES_PERCENT: u64 = 90;
/// Memory that is reserved for future dead letters raises a node's level only up to this percentage. There, the largest
/// queue is no longer slowed down, but refused.
const RESERVES_END_PERCENT: u64 = SLOWDOWN_END_PERCENT + 1;
/// The size to which the cache of a group's latest log entries shrinks while the group gets no new entries.
const IDLE_CACHE_BYTES: usize = 1 << 20;
/// How many of the largest queues are shown to operators.
const MAX_SHOWN_QUEUES: usize = 5;
/// The maximum number of refused queues that are reported to other nodes.
const MAX_REPORTED_QUEUES: usize = 256;

/// Checks once immediately, and returns a future that keeps checking until it is dropped.
pub(crate) fn run(dispatcher: Dispatcher, budget: MemoryBudget) -> impl Future<Output = ()> + Send {
    let monitor = dispatcher.groups.of_cluster().space.memory.clone();
    let mut check = Check { dispatcher, monitor, budget, sizes: BTreeMap::new(), logged: Logged::Nothing };
    let mut pause = check.run();
    async move {
        loop {
            check.dispatcher.peers.ticks().sleep(pause).await;
            pause = check.run();
        }
    }
}

struct Check {
    dispatcher: Dispatcher,
    monitor: Arc<MemoryMonitor>,
    budget: MemoryBudget,
    sizes: BTreeMap<GroupId, SizeHistory>,
    logged: Logged,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Logged {
    Nothing,
    Warning,
    Refusal,
}

/// The queues and FIFO topics that use most memory, for operators. `queues` must be sorted by size, largest first. Each of
/// `topics` is a key, the bytes of its deduplication ids, and the level of its group.
fn largest(
    queues: &[(QueueKey, Candidate)],
    topics: &[(TopicKey, u64, u64)],
    groups: &[Arc<Group>],
) -> Vec<LargeQueue> {
    let large_queue = |account: &str, region: &str, name, bytes| LargeQueue {
        account: account.to_owned(),
        region: region.to_owned(),
        name,
        bytes,
        subscription: None,
    };
    let queues = queues.iter().take(MAX_SHOWN_QUEUES);
    let queues = queues.map(|(key, it)| LargeQueue {
        subscription: subscription_of(key, groups),
        ..large_queue(&key.account, &key.region, key.name.clone(), it.bytes)
    });
    let topics = topics.iter().filter(|(_, bytes, _)| *bytes > 0);
    let topics =
        topics.map(|(key, bytes, _)| large_queue(&key.account, &key.region, format!("topic {}", key.name), *bytes));
    let mut all: Vec<LargeQueue> = queues.chain(topics).collect();
    all.sort_by_key(|it| Reverse(it.bytes));
    all.truncate(MAX_SHOWN_QUEUES);
    all
}

/// The ARN of the subscription whose messages wait in this queue for an HTTP endpoint.
fn subscription_of(queue: &QueueKey, groups: &[Arc<Group>]) -> Option<String> {
    if !queue.is_outbox() {
        return None;
    }
    let find = |state: &State| state.topics().webhooks().find(|it| *it.subscription.queue == *queue);
    let subscriber = groups.iter().find_map(|it| it.read(find))?;
    Some(arn_of_subscription(&subscriber.topic, subscriber.id))
}

impl Check {
    /// Checks the memory once, and publishes the result. Returns the time until the next check.
    fn run(&mut self) -> Duration {
        let groups: Vec<Arc<Group>> = self.dispatcher.groups.replicas().map(|it| it.group.clone()).collect();
        let me = self.dispatcher.me;
        let mut own = self.measure(&groups);
        let mut reports = self.monitor.reports.lock().clone();
        reports.insert(me, own.clone());
        let levels = reports.iter().map(|(node, it)| (*node, self.level(*node, it, &groups)));
        let levels = Levels(levels.collect());
        let mut usage = MemoryUse {
            budget_bytes: self.budget.0,
            capacity_bytes: own.capacity_bytes,
            used_bytes: own.group_bytes.values().sum::<u64>() + own.unwritten_bytes,
            paused_nodes: self.paused_nodes(&groups),
            ..MemoryUse::default()
        };
        let mut refused = Refused::default();
        if levels.0.values().any(|it| it.now >= WARNING_PERCENT) {
            own.refused = self.choose(&groups, &levels, &mut refused, &mut usage);
            own.slowed = self.slowed(&own.refused, &refused);
            reports.insert(me, own.clone());
        }
        let is_stored = |queue: &QueueKey| groups.iter().any(|it| it.read(|state| state.delay(queue).is_some()));
        refused.add_reported(&reports, is_stored);
        self.log(&usage);
        let pause = check_pause(&reports, &levels);
        self.monitor.set_refused(refused);
        self.monitor.reports.lock().insert(me, own);
        *self.monitor.own.lock() = usage;
        self.monitor.levels.send_if_modified(|now| std::mem::replace(now, levels) != *now);
        pause
    }

    fn measure(&mut self, groups: &[Arc<Group>]) -> MemoryReport {
        let mut own = MemoryReport { capacity_bytes: self.budget.capacity_bytes(), ..MemoryReport::default() };
        let cache_bytes = self.budget.cache_bytes() / groups.len().max(1);
        for replica in self.dispatcher.groups.replicas() {
            replica.statistics.message_counters.events.limit_to(cache_bytes);
        }
        let sizes = groups.iter().map(|it| it.read(|state| (state.memory_bytes(), state.reserved_bytes())));
        let sizes: Vec<(u64, u64)> = sizes.collect();
        for (group, bytes) in groups.iter().zip(with_reserves(&sizes, own.capacity_bytes)) {
            let sizes = self.sizes.entry(group.id()).or_default();
            if sizes.is_idle(group.applied_index()) {
                // The cache serves followers and receivers that are a moment behind. Later ones read the files.
                group.limit_log_cache(cache_bytes.min(IDLE_CACHE_BYTES));
            }
            sizes.add(bytes, group.applied_index(), group.status().snapshot_index);
            own.group_bytes.insert(group.id().0, bytes);
            own.unwritten_bytes += group.limit_log_cache(cache_bytes) as u64;
        }
        self.sizes.retain(|id, _| own.group_bytes.contains_key(&id.0));
        own
    }

    /// Estimates a node's level. For groups that both nodes have, the local replica's size is used instead of the reported
    /// one, because the other replica will reach that size when it has caught up.
    fn level(&self, node: u64, report: &MemoryReport, groups: &[Arc<Group>]) -> Level {
        let percent = |size: fn(&SizeHistory) -> u64| {
            let mut bytes_by_group = report.group_bytes.clone();
            let shared = groups.iter().filter(|it| it.members().all().contains(&node));
            bytes_by_group.extend(shared.map(|it| (it.id().0, self.sizes.get(&it.id()).map_or(0, size))));
            (bytes_by_group.values().sum::<u64>() + report.unwritten_bytes) * 100 / report.capacity_bytes.max(1)
        };
        Level {
            now: percent(|it| it.now),
            peak: percent(SizeHistory::peak),
            held: report.group_bytes.values().sum::<u64>() * 100 / report.capacity_bytes.max(1),
        }
    }

    fn paused_nodes(&self, groups: &[Arc<Group>]) -> BTreeSet<u64> {
        let led = groups.iter().filter(|it| it.led_term().is_some());
        let paused = led.flat_map(|group| {
            let is_paused = |node: &u64| self.dispatcher.peers.pause_of(*node, group.id()) == Some(Pause::SmallMemory);
            group.members().all().into_iter().filter(is_paused)
        });
        paused.collect()
    }

    /// Fills `refused` and `usage` with the queues, topics and groups that take no more messages. In a cluster with
    /// queue groups, returns up to [`MAX_REPORTED_QUEUES`] refused queues that this node leads, for its report to the
    /// other nodes.
    fn choose(
        &self,
        groups: &[Arc<Group>],
        levels: &Levels,
        refused: &mut Refused,
        usage: &mut MemoryUse,
    ) -> Vec<QueueKey> {
        let me = self.dispatcher.me;
        // The partitions of a spread queue count together.
        let mut queues: BTreeMap<QueueKey, Candidate> = BTreeMap::new();
        let mut topics = Vec::new();
        let mut group_levels = Vec::new();
        for group in groups {
            let leads = group.led_term().is_some();
            let responds = |node| !leads || node == me || group.answers(node);
            let level = levels.of_group(leads.then_some(me), &group.members(), responds);
            group_levels.push((group.id(), level));
            group.read(|state| {
                topics.extend(state.topics().memory_of_ids().map(|(key, bytes)| (key.clone(), bytes, level)));
                for (key, bytes) in state.memory_of_queues().filter(|(_, bytes)| *bytes > 0) {
                    let queue = queues.entry(key.clone()).or_default();
                    queue.bytes += bytes;
                    queue.level = queue.level.max(level);
                    queue.is_led_here |= leads;
                }
            });
        }
        let mut queues: Vec<(QueueKey, Candidate)> = queues.into_iter().collect();
        queues.sort_by_key(|(_, it)| Reverse(it.bytes));
        usage.largest_queues = largest(&queues, &topics, groups);
        let sizes = queues.iter().map(|(_, it)| it.bytes);
        let sizes = sizes.chain(topics.iter().map(|(_, bytes, _)| *bytes));
        let thresholds = Thresholds::new(sizes, usage.capacity_bytes);
        let is_refused = |bytes, level| thresholds.refused_from(level).is_some_and(|from| bytes >= from);
        group_levels.retain(|(_, level)| is_refused(0, *level));
        refused.groups = group_levels.into_iter().map(|(id, _)| id).collect();
        topics.retain(|(_, bytes, level)| is_refused(*bytes, *level));
        refused.topics = topics.into_iter().map(|(key, ..)| key).collect();
        queues.retain(|(_, it)| is_refused(it.bytes, it.level));
        let nearly_full = queues.iter().filter(|(_, it)| it.level >= REFUSE_SOURCES_PERCENT);
        refused.with_sources = nearly_full.map(|(key, _)| key.clone()).collect();
        let with_room = queues.iter().filter(|(_, it)| it.level < SLOWDOWN_END_PERCENT);
        refused.with_room = with_room.map(|(key, _)| key.clone()).collect();
        usage.refused_queues = (queues.len() + refused.topics.len()) as u64;
        usage.refuses_all = !refused.groups.is_empty();
        let is_sharded = self.dispatcher.groups.is_sharded();
        let reported = queues.iter().filter(|(_, it)| is_sharded && it.is_led_here);
        let reported = reported.take(MAX_REPORTED_QUEUES).map(|(key, _)| key.clone()).collect();
        refused.queues.extend(queues.into_iter().map(|(key, _)| key));
        reported
    }

    /// Selects the refused queues whose sends are only slowed down, because they have consumers and some room is left.
    fn slowed(&self, queues: &[QueueKey], refused: &Refused) -> Vec<QueueKey> {
        let is_slowed = |queue: &&QueueKey| {
            let mut replicas = self.dispatcher.groups.replicas();
            refused.with_room.contains(*queue) && replicas.any(|it| it.group.read(|state| it.is_consumed(state, queue)))
        };
        queues.iter().filter(is_slowed).cloned().collect()
    }

    /// Logs when memory becomes short, and when it is sufficient again. Refusals begin and end many times a second while
    /// consumers work, so only the first of each shortage is logged.
    fn log(&mut self, usage: &MemoryUse) {
        let severity = match (usage.refuses_sends(), usage.percent() >= WARNING_PERCENT) {
            (true, _) => Logged::Refusal,
            (false, true) => Logged::Warning,
            (false, false) => Logged::Nothing,
        };
        if severity > self.logged {
            tracing::warn!("{}", MemoryUse::warnings([(self.dispatcher.me, usage)]).join(" "));
            self.logged = severity;
        } else if severity == Logged::Nothing && self.logged > severity && !self.monitor.levels.borrow().is_any_high() {
            tracing::info!("there is enough memory for messages again");
            self.logged = severity;
        }
    }
}

#[derive(Default)]
struct Candidate {
    bytes: u64,
    /// The highest memory level among the groups that hold a part of the queue.
    level: u64,
    is_led_here: bool,
}

/// Returns the bytes that each group counts for, given its size and its [reserve for dead letters](State::reserved_bytes).
/// Reserves count only up to [`RESERVES_END_PERCENT`], so they never fill a node: adding a redrive policy to a large
/// backlog closes that queue, but not the small ones.
fn with_reserves(sizes: &[(u64, u64)], capacity_bytes: u64) -> impl Iterator<Item = u64> {
    let used: u64 = sizes.iter().map(|(bytes, _)| bytes).sum();
    let mut room = (capacity_bytes / 100 * RESERVES_END_PERCENT).saturating_sub(used);
    sizes.iter().map(move |(bytes, reserve)| {
        let counted = room.min(*reserve);
        room -= counted;
        bytes + counted
    })
}

fn check_pause(reports: &MemoryReports, levels: &Levels) -> Duration {
    let margins = reports
        .iter()
        .map(|(node, report)| report.capacity_bytes / 100 * WARNING_PERCENT.saturating_sub(levels.of(*node).now));
    let [longest, shortest] = CHECK_PAUSES;
    Duration::from_millis(margins.min().unwrap_or(0) / MAX_BYTES_PER_MILLISECOND).clamp(shortest, longest)
}

/// The size of a group's state now, and its peak since the last snapshot (a sliding-window maximum).
#[derive(Debug, Default)]
struct SizeHistory {
    now: u64,
    /// Earlier sizes that no later one has reached, largest first, each with the applied index at which it ended.
    larger: VecDeque<(u64, u64)>,
    applied_index: u64,
}

impl SizeHistory {
    /// Whether the group has applied nothing since the last check.
    fn is_idle(&self, applied_index: u64) -> bool {
        applied_index == self.applied_index
    }

    fn add(&mut self, bytes: u64, applied_index: u64, snapshot_index: u64) {
        self.applied_index = applied_index;
        let before = std::mem::replace(&mut self.now, bytes);
        match self.larger.back_mut() {
            // A size within 1/64 of the previous one is merged with it, so that the list stays short.
            Some((last, until)) if before >= *last - *last / 64 => *until = applied_index,
            _ => self.larger.push_back((before, applied_index)),
        }
        self.larger.retain(|(earlier, until)| *earlier > bytes && *until > snapshot_index);
    }

    fn peak(&self) -> u64 {
        self.larger.front().map_or(self.now, |(bytes, _)| *bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reserves_for_dead_letters_count_but_never_fill_a_node() {
        let counted = |sizes: [(u64, u64); 2]| with_reserves(&sizes, 1000).collect::<Vec<_>>();
        assert_eq!(counted([(10, 0), (480, 320)]), [10, 800]);
        assert_eq!(counted([(10, 0), (800, 530)]), [10, 950]);
        assert_eq!(counted([(400, 260), (400, 260)]), [560, 400]);
        assert_eq!(counted([(10, 0), (1200, 800)]), [10, 1200]);
    }

    #[test]
    fn peak_counts_until_a_snapshot_has_the_smaller_state() {
        let mut sizes = SizeHistory::default();
        let peaks = [(100, 1, 0), (900, 2, 0), (500, 3, 2), (10, 4, 2), (10, 4, 3), (20, 5, 4)].map(
            |(bytes, applied, snapshot)| {
                sizes.add(bytes, applied, snapshot);
                sizes.peak()
            },
        );
        assert_eq!(peaks, [100, 900, 900, 900, 500, 20]);
    }
}
