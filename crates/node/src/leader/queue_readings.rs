//! Reads the state of all queues, and records it every few seconds.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;
use zonemq_queue::ids::QueueKey;
use zonemq_queue::state::State;
use zonemq_queue::time::Millis;

use super::queue_history::{QueueReading, STEP};
use super::service::LeaderService;

/// Queues that are read at once, which takes about a hundred microseconds: no entry is applied meanwhile.
const QUEUES_PER_READ: usize = 250;

/// The current state of one queue. `None` if it does not exist.
pub(crate) fn read_queue(leader: &LeaderService, queue: &QueueKey) -> Option<QueueReading> {
    let stamp = leader.group.time().now();
    let read = |state: &State| Some((state.queue_time(stamp), state.statistics_of(queue)?));
    let (now, holds) = leader.group.read(read)?;
    Some(QueueReading {
        key: queue.clone(),
        holds,
        oldest_age_millis: holds.oldest_sent_at.map(|at| now.millis_since(at)),
        moved: leader.message_counters.counts(queue),
    })
}

/// The queues of all groups, in the order of their keys.
pub(crate) fn read_all_queues(groups: &[Arc<LeaderService>]) -> Vec<QueueReading> {
    let mut all: Vec<QueueReading> = groups.iter().flat_map(|it| read_queues(it)).collect();
    all.sort_by(|one, other| one.key.cmp(&other.key));
    all
}

/// The queues of one group, in the order of their keys. Drops the counts of deleted ones.
fn read_queues(leader: &LeaderService) -> Vec<QueueReading> {
    let stamp = leader.group.time().now();
    let counters = &leader.message_counters;
    let mut all: Vec<QueueReading> = Vec::new();
    loop {
        let after = all.last().map(|queue| &queue.key);
        let (now, next) = leader.group.read(|state| {
            let next = state.queue_statistics(after, QUEUES_PER_READ);
            (state.queue_time(stamp), next)
        });
        let is_last = next.len() < QUEUES_PER_READ;
        all.extend(next.into_iter().map(|(key, holds)| QueueReading {
            moved: counters.counts(&key),
            oldest_age_millis: holds.oldest_sent_at.map(|at| now.millis_since(at)),
            key,
            holds,
        }));
        if is_last {
            counters.retain_queues(all.iter().map(|queue| &queue.key));
            return all;
        }
    }
}

/// Records the state of all queues until it is dropped. All nodes do so at the same times, so that the messages that
/// passed through each of them can be added up.
pub(crate) async fn keep_history(me: u64, leader: Arc<LeaderService>) {
    let leadership = leader.group.leadership();
    let step = STEP.as_millis().try_into().unwrap_or(u64::MAX);
    loop {
        let now = leader.group.time().now().0;
        sleep(Duration::from_millis(step - now % step)).await;
        let at = Millis(leader.group.time().now().0 / step * step);
        let leads = leadership.borrow().leader == Some(me);
        leader.queue_history.note_leadership(leads, at);
        leader.queue_history.record(at, &read_queues(&leader));
    }
}
