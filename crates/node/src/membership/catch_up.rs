//! Tracks the replication progress of other nodes for the leader: a new node gets a vote only if it has kept up for a
//! while.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use tokio::time::Instant;

/// A node keeps up if it has what the leader had this long ago: some entries are always in transit.
const MAX_LAG: Duration = Duration::from_secs(1);
/// After this time, a node counts as able to keep up with its vote.
const STABLE_AFTER: Duration = Duration::from_secs(5);

/// Replication progress of the other nodes.
#[derive(Debug, Default)]
pub(crate) struct CatchUp {
    /// Lengths of this node's log, the latest last.
    log_lengths: VecDeque<(Instant, u64)>,
    /// Since when each node has kept up.
    keeps_up_since: BTreeMap<u64, Instant>,
}

impl CatchUp {
    /// Records the durable index of each node, and the length of the leader's log.
    pub(crate) fn record(&mut self, now: Instant, length: u64, durable: &[(u64, u64)]) {
        self.log_lengths.push_back((now, length));
        let is_old = |mark: &(Instant, u64)| now.duration_since(mark.0) >= MAX_LAG;
        while self.log_lengths.get(1).is_some_and(is_old) {
            self.log_lengths.pop_front();
        }
        // For a new leader, the oldest entry is more recent.
        let due = self
            .log_lengths
            .front()
            .map_or(length, |(_, length)| *length);
        let keeps_up = |node: &u64| durable.iter().any(|(it, has)| it == node && *has >= due);
        self.keeps_up_since.retain(|node, _| keeps_up(node));
        for (node, _) in durable.iter().filter(|(node, _)| keeps_up(node)) {
            self.keeps_up_since.entry(*node).or_insert(now);
        }
    }

    /// Whether a node has kept up for a while.
    pub(crate) fn has_kept_up(&self, now: Instant, node: u64) -> bool {
        let since = self.keeps_up_since.get(&node);
        since.is_some_and(|since| now.duration_since(*since) >= STABLE_AFTER)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn catch_up_period_restarts_when_a_learner_falls_behind() {
        let start = Instant::now();
        let mut catch_up = CatchUp::default();
        let mut record = |second: u64, length, has| {
            let now = start + Duration::from_secs(second);
            catch_up.record(now, length, &[(4, has)]);
            catch_up.has_kept_up(now, 4)
        };
        assert!(!record(0, 100, 0));
        assert!(
            !record(1, 200, 200),
            "it has what the leader had a second ago"
        );
        assert!(!record(5, 900, 200));
        assert!(record(6, 990, 900));
        assert!(!record(7, 999, 900), "it has fallen behind");
        assert!(!record(8, 999, 999));
    }
}
