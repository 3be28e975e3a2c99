//! The leaders of the latest terms of a Raft group, as this node has learned them from those leaders.
//!
//! The leader and the term are taken from the same vote. A node's current term and the leader that it last followed may
//! not belong together, since a term can end without a leader.

use std::collections::VecDeque;

use parking_lot::Mutex;
use serde::Serialize;
use zonemq_queue::time::Millis;
use zonemq_raft::Leadership;

/// The number of terms that are kept.
const MAX_TERMS: usize = 8;

/// A term with its leader. Tools read it, so its format must stay stable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct LedTerm {
    term: u64,
    leader: u64,
    /// When this node first learned of the term, by the machine's clock.
    since_millis: u64,
}

/// The terms of one group since this node's replica has started.
#[derive(Debug, Default)]
pub(crate) struct Terms(Mutex<Known>);

#[derive(Debug, Default)]
struct Known {
    latest: VecDeque<LedTerm>,
    first_led_at: Option<Millis>,
}

impl Terms {
    /// Records the term and leader that the node `me` currently knows.
    pub(crate) fn note(&self, me: u64, Leadership { term, leader }: Leadership, now: Millis) {
        let mut known = self.0.lock();
        let is_new = known.latest.back().is_none_or(|last| last.term != term);
        let Some(leader) = leader.filter(|_| is_new) else {
            return;
        };
        if leader == me {
            known.first_led_at.get_or_insert(now);
        }
        if known.latest.len() == MAX_TERMS {
            known.latest.pop_front();
        }
        known.latest.push_back(LedTerm { term, leader, since_millis: now.0 });
    }

    /// The latest terms that had a leader, oldest first.
    pub(crate) fn latest(&self) -> Vec<LedTerm> {
        self.0.lock().latest.iter().copied().collect()
    }

    /// When this node first led the group. Its counts of messages begin then.
    pub(crate) fn first_led(&self) -> Option<Millis> {
        self.0.lock().first_led_at
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_of_the_latest_terms_with_a_leader_is_listed_once() {
        let terms = Terms::default();
        for term in 1..=20 {
            let leader = (term % 2 == 0).then_some(term % 3);
            for (at, leader) in (10 * term..).zip([None, leader, None, leader]) {
                terms.note(1, Leadership { term, leader }, Millis(at));
            }
        }
        let expected = (6..=20).step_by(2).map(|term| LedTerm { term, leader: term % 3, since_millis: 10 * term + 1 });
        assert_eq!(terms.latest(), Vec::from_iter(expected));
        assert_eq!(terms.first_led(), Some(Millis(41)));
    }
}
