//! Reads the message counts of all queues, and records them in the history (`statistics/queue_history.rs`) every five
//! seconds. A spread queue is partitioned over several Raft groups, and its reading includes the last known counts of all
//! partitions.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{sleep, timeout};
use zonemq_queue::ids::QueueKey;
use zonemq_queue::state::inspect::QueueStatistics;
use zonemq_queue::state::{Readiness, State};
use zonemq_queue::time::Millis;

use crate::leader::service::LeaderService;
use crate::statistics::partition_readings::{GroupReadings, KnownPartition, PartitionReading};
use crate::statistics::queue_history::{Moment, QueueReading, QueueRecord};
use crate::statistics::queue_samples::{STEP_MILLIS, Standing};

/// The number of queues that are read under one lock of the state. That blocks entries for about a hundred microseconds.
const QUEUES_PER_READ: usize = 250;
/// How long a due record waits for an election to end, so that a failover leaves no gap in the history.
const LEADER_TIMEOUT: Duration = Duration::from_secs(4);
const LEADER_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The current state of one queue. `None` if it does not exist.
pub(crate) fn read_queue(leader: &LeaderService, queue: &QueueKey) -> Option<QueueReading> {
    let stamp = leader.group.time().now();
    let read = |state: &State| Some((state.queue_time(stamp), state.statistics_of(queue)?));
    let (now, holds) = leader.group.read(read)?;
    Some(reading(leader, queue.clone(), holds, now, true))
}

/// Builds the reading of a queue from its counts in this group. For a spread queue, the other partitions are added.
fn reading(
    leader: &LeaderService,
    key: QueueKey,
    mut holds: QueueStatistics,
    now: Millis,
    may_be_spread: bool,
) -> QueueReading {
    if may_be_spread {
        holds = leader.with_other_partitions(&key, holds);
    }
    QueueReading {
        moved: leader.statistics.message_counters.counts(&key),
        oldest_age_millis: holds.oldest_sent_at.map(|at| now.millis_since(at)),
        key,
        holds,
    }
}

/// The queues of these replicas, each once, in the order of their keys.
pub(crate) fn read_all_queues(groups: &[Arc<LeaderService>]) -> Vec<QueueReading> {
    let mut all: Vec<QueueReading> = groups.iter().flat_map(|it| read_queues(it)).collect();
    all.sort_by(|one, other| one.key.cmp(&other.key));
    all.dedup_by(|partition, first| {
        let is_same_queue = partition.key == first.key;
        if is_same_queue {
            first.moved.add(partition.moved);
        }
        is_same_queue
    });
    all
}

/// Reads the queues of one group, in the order of their keys. Also drops the traffic counters of deleted queues.
fn read_queues(leader: &LeaderService) -> Vec<QueueReading> {
    let stamp = leader.group.time().now();
    let counters = &leader.statistics.message_counters;
    let mut all: Vec<QueueReading> = Vec::new();
    loop {
        let after = all.last().map(|queue| &queue.key);
        let (now, next, has_spread) = leader.group.read(|state| {
            let next = state.queue_statistics(after, QUEUES_PER_READ);
            (state.queue_time(stamp), next, state.spread_count() > 0)
        });
        let is_last = next.len() < QUEUES_PER_READ;
        all.extend(next.into_iter().map(|(key, holds)| reading(leader, key, holds, now, has_spread)));
        if is_last {
            counters.retain_queues(all.iter().map(|queue| &queue.key));
            return all;
        }
    }
}

/// Records the state of all queues at each multiple of [`STEP_MILLIS`], until it is dropped. All nodes record at the same
/// times, so that their counts can be added up. `has_led` is notified after each record of a time in which this node led,
/// which the other replicas should copy.
pub(crate) async fn keep_history(leader: Arc<LeaderService>, has_led: Arc<Notify>) {
    let mut leadership = leader.group.leadership();
    let step = STEP_MILLIS;
    let mut at = Millis(0);
    loop {
        let now = leader.group.time().now().0;
        // A timer may fire slightly early by the group's clock. So never record the same step twice, and round up below.
        let due = ((now / step + 1) * step).max(at.0 + step).min(now + 2 * step);
        let mut timer = pin!(async {
            sleep(Duration::from_millis(due - now)).await;
            let stamp = leader.group.time().now();
            let at = Millis((stamp.0 + step / 10) / step * step);
            let term = leader.group.leadership().borrow().term;
            leader.statistics.queue_history.note_due(at, term);
            let elected = async {
                while !leader.has_current_counts() {
                    sleep(LEADER_CHECK_INTERVAL).await;
                }
            };
            let _ = timeout(LEADER_TIMEOUT, elected).await;
            (stamp, at)
        });
        let stamp;
        (stamp, at) = loop {
            leader.note_term();
            tokio::select! {
                biased;
                Ok(()) = leadership.changed() => {}
                on_time = &mut timer => break on_time,
            }
        };
        if leader.make_due_record() {
            has_led.notify_one();
        }
        leader.statistics.message_counters.events.expire(stamp);
        let exists = |topic: &_| leader.group.read(|it| it.topics().get(topic).is_some());
        leader.contracts.retain_topics(exists);
        leader.statistics.topic_counts.retain(|| leader.group.read(|it| it.topics().clone()));
    }
}

impl LeaderService {
    /// Begins a new *run* of the history, with a new id. A run is the time from the start of a replica until it stops.
    pub(crate) fn begin_history(&self) {
        // The session id is random, but stays the same when a replica moves away and back, so the time is mixed in.
        let run = self.session.id().0 ^ self.group.time().now().0;
        // Ask the log itself, because the status of a replica that has just started does not show it yet.
        let is_new = self.group.last_log_position() == (0, 0);
        self.statistics.queue_history.begin(run, is_new);
    }

    /// Makes the next record ahead of time, because the replica is stopping.
    pub(crate) fn end_history(&self) {
        self.make_due_record();
        self.note_term();
        let at = self.group.time().now().0.next_multiple_of(STEP_MILLIS);
        self.record_queues(Millis(at), true);
    }

    /// Makes the record that is due, if any. Returns whether it made one, and this node has led since the previous record.
    fn make_due_record(&self) -> bool {
        let Some((at, term)) = self.statistics.queue_history.take_due() else {
            return false;
        };
        self.note_term();
        let has_led = self.record_queues(at, false);
        if self.group.leadership().borrow().term != term {
            self.statistics.queue_history.forget_first_term();
        }
        has_led
    }

    fn note_term(&self) {
        let leadership = *self.group.leadership().borrow();
        let leads = leadership.leader == Some(self.group.me());
        self.statistics.queue_history.note_term(leadership.term, leads, self.group.time().now());
    }

    /// Whether the counts of this replica are current.
    fn has_current_counts(&self) -> bool {
        let status = self.group.status();
        status.has_working_leader()
            && status.knows_committed
            && (self.partition_readings.were_asked() || self.group.read(State::spread_count) == 0)
    }

    /// Records all queues for the time `at`. Returns whether this node has led since the previous record.
    fn record_queues(&self, at: Millis, is_last: bool) -> bool {
        let standing = Standing {
            has_leader: self.has_current_counts(),
            applied: self.group.applied_index(),
            lacks_partitions: self.partition_readings.uncounted_groups() > 0,
            is_last,
            ..Standing::default()
        };
        let record = |reading: QueueReading| QueueRecord {
            waiting_since: reading
                .holds
                .oldest_sent_at
                .and_then(|_| self.group.read(|it| it.waiting_since(&reading.key))),
            duplicates: self.statistics.message_counters.duplicates(&reading.key),
            reading,
        };
        let queues: Vec<QueueRecord> = read_queues(self).into_iter().map(record).collect();
        let stamp = self.group.time().now();
        let queue_time = self.group.read(|state| state.queue_time(stamp));
        self.statistics.queue_history.record(Moment { at, queue_time, standing }, &queues)
    }

    /// Whether the state of this replica reflects its log. A replica that has just started applies its log only when a
    /// leader says what is committed, and until then may know only some of its queues and messages.
    pub(crate) fn has_applied_its_log(&self) -> bool {
        let status = self.group.status();
        status.knows_committed || status.applied_index == status.last_log_index
    }

    /// The partitions of a queue in other groups than this one. Empty if it is not spread.
    pub(crate) fn other_partitions(&self, queue: &QueueKey) -> Vec<KnownPartition> {
        let groups = self.group.read(|state| {
            let spread = state.spread_of(queue);
            spread.map(|_| state.directory().partitions_of(queue))
        });
        let others = groups.into_iter().flatten().map(|group| group.0);
        let known = |group| self.partition_readings.of(queue, group);
        others.filter(|group| *group != self.group.id().0).map(known).collect()
    }

    /// Adds the message counts of a spread queue's other partitions to `own`, the counts in this group.
    pub(crate) fn with_other_partitions(&self, queue: &QueueKey, mut own: QueueStatistics) -> QueueStatistics {
        for other in self.other_partitions(queue) {
            // The same message group can be noisy in several partitions, so take the maximum and not the sum.
            let noisy_groups = own.noisy_groups.max(other.reading.holds.noisy_groups);
            own.add(&other.reading.holds);
            own.noisy_groups = noisy_groups;
        }
        own
    }

    /// Reads this group's partitions of all spread queues. Those with nothing to report are left out.
    pub(crate) fn read_partitions(&self) -> GroupReadings {
        // Read a clone of the state, so that entries can be applied meanwhile.
        let state = self.group.read(Clone::clone);
        let now = self.group.time().now();
        let readings = state.spread_queues().filter_map(|(queue, _)| {
            let reading = PartitionReading {
                holds: state.statistics_of(queue)?,
                moved: self.statistics.message_counters.counts(queue),
                rates: self.statistics.queue_history.rates(queue),
                waiting_nodes: self.waiters.at(queue),
                last_receive: self.statistics.message_counters.last_receive(queue),
                can_receive: state.readiness(queue, now) == Readiness::Now,
            };
            (reading != PartitionReading::default()).then(|| (queue.clone(), reading))
        });
        readings.collect()
    }
}
