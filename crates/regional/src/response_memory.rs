//! Decides whether a regional router buffers a large response completely, or streams it.
//!
//! When the router learns the size of a response, the node has already received its messages, and their visibility
//! timeout is running. So the router does not wait until a large body fits into its memory, but streams the body as the
//! client reads it. The unread part stays in the memory of the node, which makes further receives wait before they take
//! any message.

use tokio::time::timeout;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_edge::body_memory::{BodyMemory, MEDIUM_BYTES, MEMORY_TIMEOUT, Reservation};

/// The flow control window: the maximum number of bytes of a streamed body that the router holds at a time.
pub(crate) const WINDOW_BYTES: usize = 64 << 10;

/// The memory for the responses of a router.
pub(crate) struct ResponseMemory {
    pub(crate) pools: BodyMemory,
    /// Whether an observer of the traffic needs each body as a whole.
    pub(crate) is_observed: bool,
}

/// The memory for one body.
pub(crate) enum Room {
    /// The body is read completely before it is passed on, so that the router can still repeat the request if the node
    /// fails meanwhile.
    Whole(Reservation),
    /// The body is passed on in parts.
    Window(Reservation),
}

impl ResponseMemory {
    /// Reserves memory for a body of this length. Returns `None` if no memory becomes free within [`MEMORY_TIMEOUT`].
    pub(crate) async fn room_for(&self, length: u64) -> Option<Room> {
        if is_injected(Bug::RouterWaitsWithMessages) {
            return Some(Room::Whole(self.pools.reserve(length).await));
        }
        let reserving = async {
            if self.is_observed || length <= MEDIUM_BYTES {
                Room::Whole(self.pools.reserve(length).await)
            } else if let Some(reserved) = self.pools.try_reserve(length) {
                Room::Whole(reserved)
            } else {
                Room::Window(self.pools.reserve(MEDIUM_BYTES).await)
            }
        };
        timeout(MEMORY_TIMEOUT, reserving).await.ok()
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn body_that_does_not_fit_is_passed_on_in_parts_and_no_wait_is_endless() {
        let memory = ResponseMemory { pools: BodyMemory::new(4 * MEDIUM_BYTES), is_observed: false };
        let began = Instant::now();
        let mut rooms = Vec::new();
        for _ in 0..3 {
            rooms.push(memory.room_for(3 * MEDIUM_BYTES).await.unwrap());
        }
        assert!(matches!(rooms[..], [Room::Whole(_), Room::Window(_), Room::Window(_)]));
        assert!(began.elapsed().is_zero());
        assert!(memory.room_for(3 * MEDIUM_BYTES).await.is_none());
        assert_eq!(began.elapsed(), MEMORY_TIMEOUT);
    }
}
