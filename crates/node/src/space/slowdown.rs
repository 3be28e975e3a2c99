//! Lets sends wait before they are accepted, while the memory is nearly full.
//!
//! Workers send retries and next steps to their own queue, and lose them if it refuses. A node cannot tell a worker from a
//! producer, so it slows down both, and the memory that is left lasts much longer.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tokio::sync::Semaphore;
use tokio::time::sleep;
use zonemq_edge::memory_budget::MemoryBudget;
use zonemq_queue::command::Command;
use zonemq_queue::ids::QueueKey;
use zonemq_queue::state::State;
use zonemq_queue::time::Millis;

/// How long a send waits, unless a quarter of the request timeout is shorter.
const SEND_DELAY: Duration = Duration::from_secs(1);
/// How long after a receive a queue counts as being consumed.
const CONSUMED_MILLIS: u64 = 60_000;
/// The memory of a waiting request beside its messages, in bytes.
const REQUEST_BYTES: usize = 2 << 10;

/// Whether a queue is being consumed. Only a leader knows the time of the `last_receive`, so a new leader relies on the
/// number of messages in flight. If it assumed that every queue is consumed, producers could use up the memory before
/// the first worker has started.
pub(crate) fn is_consumed(state: &State, queue: &QueueKey, last_receive: Option<Millis>, now: Millis) -> bool {
    // An outbox is the hidden queue of an HTTP subscription. Its consumer sends no messages, so refusing loses
    // nothing.
    !queue.is_outbox()
        && (last_receive.is_some_and(|at| now.millis_since(at) < CONSUMED_MILLIS)
            || state.statistics_of(queue).is_some_and(|it| it.in_flight > 0))
}

/// The sends and publishes that wait at all leaders of this node.
#[derive(Debug)]
pub(crate) struct Slowdown {
    wait: Duration,
    /// A permit for each byte that may still wait.
    room: Semaphore,
    slowed: AtomicU64,
}

impl Slowdown {
    pub(crate) fn new(budget: MemoryBudget, request_timeout: Duration) -> Slowdown {
        // The other half of the memory for open requests is left to the other queues.
        let bytes = usize::try_from(budget.bodies_bytes() / 2).unwrap_or(0);
        Slowdown {
            // The wait stays well below the request timeout, because a send that times out may be stored anyway.
            wait: SEND_DELAY.min(request_timeout / 4),
            room: Semaphore::new(bytes),
            slowed: AtomicU64::new(0),
        }
    }

    /// Delays a send or publish, and returns `true`. Returns `false` at once if too many bytes are waiting already.
    pub(crate) async fn wait(&self, command: &Command) -> bool {
        let bytes: usize = match command {
            Command::SendMessages { messages, .. } => messages.iter().map(|it| it.content.size_bytes()).sum(),
            Command::Publish { messages, .. } => messages.iter().map(|it| it.message.content.size_bytes()).sum(),
            _ => 0,
        };
        let bytes = u32::try_from(bytes + REQUEST_BYTES).unwrap_or(u32::MAX);
        let Ok(_room) = self.room.try_acquire_many(bytes) else {
            return false;
        };
        self.slowed.fetch_add(1, Relaxed);
        sleep(self.wait).await;
        true
    }

    /// How many requests have waited since the start.
    pub(crate) fn slowed(&self) -> u64 {
        self.slowed.load(Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::future::join_all;
    use tokio::time::Instant;
    use zonemq_queue::cluster::rules::RulesVersion;
    use zonemq_queue::testing::{self, LoggedState};

    use super::*;

    fn send(bytes: usize) -> Command {
        Command::SendMessages { queue: testing::queue_key("jobs"), messages: vec![testing::message(vec![b'x'; bytes])] }
    }

    #[test]
    fn queue_is_consumed_for_a_minute_after_a_receive_and_while_messages_are_in_flight() {
        let mut logged = LoggedState::new(RulesVersion::NEWEST);
        let queue = testing::queue_key("jobs");
        logged.execute(testing::create_queue(queue.clone())).unwrap();
        logged.execute(send(1)).unwrap();
        let at = |state: &State, last_receive, now| is_consumed(state, &queue, last_receive, Millis(now));
        assert!(!at(&logged.state, None, 1), "a new leader, and no worker");
        assert!(at(&logged.state, Some(Millis(1)), 60_000));
        assert!(!at(&logged.state, Some(Millis(1)), 60_001));

        logged.execute(testing::receive(queue.clone(), 1)).unwrap();
        assert!(at(&logged.state, None, 1), "a new leader, and a worker");
    }

    #[tokio::test(start_paused = true)]
    async fn sends_wait_for_a_second_and_those_beyond_the_bound_are_refused_at_once() {
        let slowdown = Slowdown::new(MemoryBudget(256 << 20), Duration::from_secs(10));
        let large = send(1 << 20);
        let waits = (true, SEND_DELAY);
        let refused = (false, Duration::ZERO);
        for _ in 0..2 {
            let began = Instant::now();
            let sends = (0..4).map(async |_| (slowdown.wait(&large).await, began.elapsed()));
            assert_eq!(join_all(sends).await, [waits, waits, waits, refused]);
        }
        assert_eq!(slowdown.slowed(), 6);
    }

    #[tokio::test(start_paused = true)]
    async fn wait_leaves_most_of_a_short_request_timeout_for_the_commit() {
        let slowdown = Slowdown::new(MemoryBudget(256 << 20), Duration::from_secs(1));
        let began = Instant::now();
        assert!(slowdown.wait(&send(1)).await);
        assert_eq!(began.elapsed(), Duration::from_millis(250));
    }
}
