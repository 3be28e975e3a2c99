//! Evaluates the filter policies of topics for the leader, and keeps the reasons of their rejections until the publish is
//! applied.
//!
//! The reasons tell something about a body, so they are not in the log. They wait here, by the id of their request, for
//! the [report](zonemq_queue::topics::report) of the state machine. A publish that fails has no report, so they are kept in
//! two generations, of which the older is dropped whenever the newer is full.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{Semaphore, oneshot};
use zonemq_queue::command::Event;
use zonemq_queue::ids::RequestId;
use zonemq_queue::topics::command::Publication;
use zonemq_queue::topics::filters::{FilterResults, Omissions, TopicFilters};
use zonemq_world::{AnyWorld, World};

/// The most evaluations on other threads at one time. The limit leaves processors and memory to other requests.
const MAX_CONCURRENT: u32 = 4;
/// An evaluation counts once for each time that its messages have this size. Their index takes up to 24 times as much.
const BYTES_PER_PERMIT: usize = 256 << 10;
/// An evaluation stays on the thread of its request up to this cost: the bytes of its messages, times the comparisons of the
/// policies. That is a millisecond at worst, and usually less than a change of threads takes.
const MAX_INLINE_COST: usize = 1 << 17;
/// Parsing a byte costs about as much as this many comparisons.
const PARSING_COST: usize = 8;
/// The number of reasons with which a generation is full. A reason takes about 200 bytes.
const REASONS_PER_GENERATION: usize = 5_000;

/// Evaluates filter policies. Clones share the limit of threads, and the reasons.
#[derive(Clone, Debug)]
pub(crate) struct FilterEvaluator {
    world: AnyWorld,
    threads: Arc<Semaphore>,
    reasons: Arc<Mutex<Reasons>>,
}

/// The reasons for each message, by its request and its position in it.
#[derive(Debug, Default)]
struct Reasons {
    newer: BTreeMap<(RequestId, usize), Omissions>,
    older: BTreeMap<(RequestId, usize), Omissions>,
    /// The number of reasons that were added to `newer`.
    added: usize,
}

impl Reasons {
    fn add(&mut self, request: RequestId, each: Vec<Omissions>) {
        if self.added >= REASONS_PER_GENERATION {
            self.older = std::mem::take(&mut self.newer);
            self.added = 0;
        }
        for (at, omissions) in each.into_iter().enumerate() {
            self.added += omissions.len().max(1);
            self.newer.insert((request, at), omissions);
        }
    }

    fn take(&mut self, origin: &(RequestId, usize)) -> Omissions {
        let found = self.newer.remove(origin);
        found.or_else(|| self.older.remove(origin)).unwrap_or_default()
    }
}

impl FilterEvaluator {
    pub(crate) fn new(world: &AnyWorld) -> FilterEvaluator {
        FilterEvaluator {
            world: world.clone(),
            threads: Arc::new(Semaphore::new(MAX_CONCURRENT as usize)),
            reasons: Arc::default(),
        }
    }

    /// Evaluates the policies for the messages of a request. `None` if the node is stopping.
    pub(super) async fn evaluate(
        &self,
        request: RequestId,
        filters: TopicFilters,
        messages: &[Publication],
    ) -> Option<FilterResults> {
        let sizes = messages.iter().map(|it| it.message.content.size_bytes());
        let bytes = sizes.sum();
        let cost = (PARSING_COST + filters.comparisons()).saturating_mul(bytes);
        let (results, omissions) = if cost <= MAX_INLINE_COST {
            filters.evaluate(messages, || false)?
        } else {
            // The receiver is dropped with this future, so an evaluation ends when its request is given up.
            let (caller, _waiting) = oneshot::channel::<()>();
            let messages = messages.to_vec();
            let evaluate = move || filters.evaluate(&messages, || caller.is_closed());
            self.on_another_thread(bytes, evaluate).await??
        };
        self.reasons.lock().add(request, omissions);
        Some(results)
    }

    /// Runs work that evaluates policies for messages of this size, outside of the threads that serve requests. `None` if
    /// the node is stopping.
    pub(crate) async fn on_another_thread<T: Send + 'static>(
        &self,
        bytes: usize,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Option<T> {
        let count = u32::try_from(bytes.div_ceil(BYTES_PER_PERMIT)).unwrap_or(u32::MAX);
        let permit = self.threads.clone().acquire_many_owned(count.clamp(1, MAX_CONCURRENT));
        let permit = permit.await.ok()?;
        // The thread holds the permit, since it goes on if this future is dropped.
        let (result, _permit) = self.world.compute(move || (work(), permit)).await?;
        Some(result)
    }

    /// Adds the reasons to the reports of publishes among these events.
    pub(super) fn explain(&self, events: &mut [Event]) {
        for event in events {
            if let Event::FannedOut(report) = event
                && let Some(publish) = &mut report.published
            {
                publish.omissions = self.reasons.lock().take(&publish.origin);
            }
        }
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
