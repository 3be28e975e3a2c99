//! Evaluates the filter policies of topics for the leader, on another thread if that would take long.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{Semaphore, oneshot};
use zonemq_queue::command::Event;
use zonemq_queue::ids::RequestId;
use zonemq_queue::topics::command::Publication;
use zonemq_queue::topics::filters::{FilterResults, TopicFilters};
use zonemq_world::{AnyWorld, World};

use super::filter_reasons::Reasons;

/// The most evaluations on other threads at one time. The limit leaves processors and memory to other requests.
const MAX_CONCURRENT: u32 = 4;
/// An evaluation counts once for each time that its messages have this size. Their index takes up to 24 times as much.
const BYTES_PER_PERMIT: usize = 256 << 10;
/// An evaluation stays on the thread of its request up to this cost: the bytes of its messages, times the comparisons of the
/// policies. That is a millisecond at worst, and usually less than a change of threads takes.
const MAX_INLINE_COST: usize = 1 << 17;
/// Parsing a byte costs about as much as this many comparisons.
const PARSING_COST: usize = 8;

/// Evaluates filter policies. Clones share the limit of threads, and the reasons.
#[derive(Clone, Debug)]
pub(crate) struct FilterEvaluator {
    world: AnyWorld,
    threads: Arc<Semaphore>,
    reasons: Arc<Mutex<Reasons>>,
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
