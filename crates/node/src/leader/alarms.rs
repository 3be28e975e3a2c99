//! Timers for queues with waiting receivers: the time at which each queue may next have a visible message.
//!
//! Each queue has only its earliest alarm, since most messages are deleted long before their timeouts end. When an
//! alarm is due, the next one is computed from the state of the queue.

use std::collections::{BTreeMap, BTreeSet};

use zonemq_queue::ids::QueueKey;
use zonemq_queue::time::Millis;

#[derive(Debug, Default)]
pub(super) struct Alarms {
    by_queue: BTreeMap<QueueKey, Millis>,
    by_time: BTreeSet<(Millis, QueueKey)>,
}

impl Alarms {
    pub(super) fn earliest(&self) -> Option<Millis> {
        self.by_time.first().map(|(at, _)| *at)
    }

    /// Sets the alarm of a queue, unless it has an earlier one. Returns whether the earliest alarm of all queues has
    /// changed.
    pub(super) fn set(&mut self, at: Millis, queue: &QueueKey) -> bool {
        if self.by_queue.get(queue).is_some_and(|known| *known <= at) {
            return false;
        }
        let is_earliest = self.earliest().is_none_or(|earliest| at < earliest);
        self.remove(queue);
        self.by_queue.insert(queue.clone(), at);
        self.by_time.insert((at, queue.clone()));
        debug_assert_eq!(self.by_time.len(), self.by_queue.len(), "a queue has only one alarm");
        is_earliest
    }

    pub(super) fn remove(&mut self, queue: &QueueKey) {
        if let Some((queue, at)) = self.by_queue.remove_entry(queue) {
            self.by_time.remove(&(at, queue));
        }
    }

    /// Removes the alarms that are due, and returns their queues.
    pub(super) fn take_due(&mut self, now: Millis) -> Vec<QueueKey> {
        let mut due = Vec::new();
        while self.earliest().is_some_and(|at| at <= now)
            && let Some((_, queue)) = self.by_time.pop_first()
        {
            let known = self.by_queue.remove(&queue);
            debug_assert!(known.is_some_and(|at| at <= now), "both indexes agree that the alarm is due");
            due.push(queue);
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use zonemq_queue::testing::queue_key;

    use super::*;

    #[test]
    fn queue_keeps_only_the_earliest_of_its_alarms() {
        let mut alarms = Alarms::default();
        for at in (10..500).rev().chain(500..1_000) {
            assert_eq!(alarms.set(Millis(at), &queue_key("a")), at < 500);
        }
        assert!(!alarms.set(Millis(11), &queue_key("b")));
        assert_eq!(alarms.take_due(Millis(10)), [queue_key("a")]);
        assert_eq!((alarms.by_queue.len(), alarms.by_time.len()), (1, 1));
    }
}
