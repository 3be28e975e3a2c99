//! Makes a receive of large messages wait until its response fits into the memory of this node.
//!
//! The receive waits before it takes the messages, so their visibility timeout does not run meanwhile. If the size was
//! not known and the reply does not fit, the dispatcher drops the reply, and asks for it again under the same id when there
//! is room.

use std::time::Duration;

use tokio::time::{Instant, sleep};
use zonemq_edge::body_memory::{Reservation, SMALL_BYTES, large_size};
use zonemq_queue::command::Reply;
use zonemq_queue::ids::QueueKey;

use super::dispatcher::Dispatcher;

/// How often a reservation is checked. It gives a receive that has taken the last messages time to get their bodies.
const RESERVATION_CHECK_INTERVAL: Duration = Duration::from_millis(200);
/// The longest time for which a reservation is kept. The local replica may be out of date, or its group without a
/// leader.
const LONGEST_RESERVATION: Duration = Duration::from_secs(1);

impl Dispatcher {
    pub(super) fn lacks_memory_for(&self, reply: &Reply) -> bool {
        large_size(reply).is_some_and(|bytes| self.responses.is_overdrawn(bytes))
    }

    /// The size of the response that the replicas on this node predict for a receive, or `None` if it is small or
    /// unknown, or if this node is short of memory.
    pub(super) fn large_response(&self, queue: &QueueKey, max_messages: u64) -> Option<u64> {
        let bytes_in = |group: &zonemq_raft::Group| group.read(|state| state.next_receive_bytes(queue, max_messages));
        let bytes = if self.groups.is_sharded() && self.groups.of_cluster().spread_of(queue).is_some() {
            self.groups.replicas().map(|it| bytes_in(&it.group)).max()?
        } else {
            bytes_in(&self.groups.route_to_queue(queue).local_service()?.group)
        };
        // A node that is short of memory may get no entries, and know messages that are long gone.
        let memory = &self.groups.of_cluster().space.memory;
        let is_short = || memory.levels.borrow().is_short(self.me);
        let max_bytes = || {
            let limit = memory.receive_bytes();
            limit.map_or(u64::MAX, u64::from)
        };
        (bytes > SMALL_BYTES && !is_short()).then(|| bytes.min(max_bytes()))
    }

    /// Runs a receive once `bytes` of response memory are reserved for it.
    pub(super) async fn with_response_memory<F: Future>(
        &self,
        (queue, max_messages): (&QueueKey, u64),
        bytes: u64,
        receive: impl FnOnce() -> F,
    ) -> F::Output {
        let reserved = self.responses.reserve(bytes).await;
        tokio::select! {
            biased;
            reply = receive() => reply,
            never = self.keep_while_likely(reserved, queue, max_messages) => match never {},
        }
    }

    /// Keeps the reservation only while a large response is still likely. If other receivers were faster, this one may
    /// wait for a long time, and must not hold up the next. Never returns.
    async fn keep_while_likely(&self, reserved: Reservation, queue: &QueueKey, max_messages: u64) -> ! {
        let end = Instant::now() + LONGEST_RESERVATION;
        while self.large_response(queue, max_messages).is_some() && Instant::now() < end {
            sleep(RESERVATION_CHECK_INTERVAL).await;
        }
        drop(reserved);
        std::future::pending().await
    }
}
