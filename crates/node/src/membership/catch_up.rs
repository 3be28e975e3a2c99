//! Tracks on the leader whether other nodes keep up with replication. A new node gets a vote only if it does, because a
//! lagging voter could delay commits. A node keeps up while its durable log is at least as long as the leader's was a
//! second ago, and it must do so for five seconds without a break.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use tokio::time::Instant;

/// A node keeps up if it has the entries that the leader had this long ago. Some entries are always in transit.
const MAX_LAG: Duration = Duration::from_secs(1);
/// How long a node must keep up without a break before it may get a vote.
const STABLE_AFTER: Duration = Duration::from_secs(5);

/// Replication progress of the other nodes.
#[derive(Debug, Default)]
pub(crate) struct CatchUp {
    /// Recent samples of the leader's last log index, oldest first. The first is about [`MAX_LAG`] old.
    log_lengths: VecDeque<(Instant, u64)>,
    /// Since when each node has kept up.
    keeps_up_since: BTreeMap<u64, Instant>,
}

impl CatchUp {
    /// Records the leader's last log index `length`, and `durable`, the pairs of a node id and its durable index.
    pub(crate) fn record(&mut self, now: Instant, length: u64, durable: &[(u64, u64)]) {
        self.log_lengths.push_back((now, length));
        let is_old = |sample: &(Instant, u64)| now.duration_since(sample.0) >= MAX_LAG;
        while self.log_lengths.get(1).is_some_and(is_old) {
            self.log_lengths.pop_front();
        }
        // On a new leader, the oldest sample is younger than `MAX_LAG`, and is used all the same.
        let required_index = self.log_lengths.front().map_or(length, |(_, length)| *length);
        let keeps_up =
            |node: &u64| durable.iter().any(|(it, durable_index)| it == node && *durable_index >= required_index);
        self.keeps_up_since.retain(|node, _| keeps_up(node));
        for (node, _) in durable.iter().filter(|(node, _)| keeps_up(node)) {
            self.keeps_up_since.entry(*node).or_insert(now);
        }
    }

    /// Whether a node has kept up for [`STABLE_AFTER`].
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
        assert!(!record(1, 200, 200), "it has what the leader had a second ago");
        assert!(!record(5, 900, 200));
        assert!(record(6, 990, 900));
        assert!(!record(7, 999, 900), "it has fallen behind");
        assert!(!record(8, 999, 999));
    }
}
