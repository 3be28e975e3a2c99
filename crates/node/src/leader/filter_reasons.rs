//! Keeps the reasons why filter policies have rejected a message, until its publish is applied.
//!
//! The reasons tell something about a body, so they are not in the log. They wait here, by the id of their request, for
//! the [report](zonemq_queue::topics::report) of the state machine. A publish that fails has no report, so they are kept in
//! two generations, of which the older is dropped whenever the newer is full.

use std::collections::BTreeMap;

use zonemq_queue::ids::RequestId;
use zonemq_queue::topics::filters::Omissions;

/// The number of reasons with which a generation is full. A reason takes about 200 bytes.
const REASONS_PER_GENERATION: usize = 5_000;

/// The reasons for each message, by its request and its position in it.
#[derive(Debug, Default)]
pub(super) struct Reasons {
    newer: BTreeMap<(RequestId, usize), Omissions>,
    older: BTreeMap<(RequestId, usize), Omissions>,
    /// The number of reasons that were added to `newer`.
    added: usize,
}

impl Reasons {
    pub(super) fn add(&mut self, request: RequestId, each: Vec<Omissions>) {
        if self.added >= REASONS_PER_GENERATION {
            self.older = std::mem::take(&mut self.newer);
            self.added = 0;
        }
        for (at, omissions) in each.into_iter().enumerate() {
            self.added += omissions.len().max(1);
            self.newer.insert((request, at), omissions);
        }
    }

    pub(super) fn take(&mut self, origin: &(RequestId, usize)) -> Omissions {
        let found = self.newer.remove(origin);
        found.or_else(|| self.older.remove(origin)).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use zonemq_queue::ids::{SessionId, SubscriptionId};
    use zonemq_queue::topics::omission::Omission;

    use super::*;

    #[test]
    fn reasons_without_a_report_are_dropped_after_two_generations() {
        let request = |sequence: usize| RequestId { session: SessionId(1), sequence: sequence as u64 };
        let one = Omissions::from([(SubscriptionId(1), Omission::NoJson)]);
        let mut reasons = Reasons::default();
        for sequence in 0..=2 * REASONS_PER_GENERATION {
            reasons.add(request(sequence), vec![one.clone()]);
        }
        let mut take = |sequence| reasons.take(&(request(sequence), 0));
        assert_eq!(take(REASONS_PER_GENERATION - 1), Omissions::new());
        assert_eq!(take(REASONS_PER_GENERATION), one);
        assert_eq!(take(2 * REASONS_PER_GENERATION), one);
    }
}
