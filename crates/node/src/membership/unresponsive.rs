//! Tracks the members that do not answer the leader, so that each outage is logged once.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

/// How long a node must be silent before that is logged. An ordinary restart takes less.
const LOG_AFTER: Duration = Duration::from_secs(10);

/// Since when each node has not responded, and whether this was logged.
#[derive(Debug, Default)]
pub(super) struct Unresponsive {
    since: BTreeMap<u64, (Instant, bool)>,
}

impl Unresponsive {
    /// Records which nodes do not respond. Returns those that should be logged now.
    pub(super) fn record(&mut self, now: Instant, silent: &[u64]) -> Vec<u64> {
        self.since.retain(|node, _| silent.contains(node));
        for node in silent {
            self.since.entry(*node).or_insert((now, false));
        }
        let mut due = Vec::new();
        for (node, (since, is_logged)) in &mut self.since {
            if !*is_logged && now.duration_since(*since) >= LOG_AFTER {
                *is_logged = true;
                due.push(*node);
            }
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn an_unresponsive_node_is_reported_once_until_it_responds_again() {
        let start = Instant::now();
        let mut unresponsive = Unresponsive::default();
        let mut record = |second: u64, silent: &[u64]| {
            let now = start + Duration::from_secs(second);
            unresponsive.record(now, silent)
        };
        assert_matches!(record(0, &[2])[..], []);
        assert_eq!(record(10, &[2, 3]), [2]);
        assert_eq!(record(20, &[2, 3]), [3]);
        assert_matches!(record(21, &[])[..], []);
        assert!(record(22, &[2]).is_empty(), "it has answered");
        assert_eq!(record(32, &[2]), [2]);
    }
}
