//! Bounds the memory of the bodies of open requests, or of responses, so that many large ones cannot exhaust a node.
//!
//! A [`BodyMemory`] works like a fair semaphore of bytes, except that a body which exists already can be counted without
//! waiting, and may overdraw it. Bodies up to 16 KiB are not counted. The others use one of three pools, so that medium
//! bodies never wait behind large ones. With a limit of 64 MiB, bodies up to 128 KiB share 32 MiB, larger ones share 64
//! MiB, and responses that grow through escaping share 128 MiB. A client that stalls while others wait loses its
//! connection, which frees its memory.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{Mutex, oneshot, watch};
use tokio::time::{sleep, timeout};
use zonemq_queue::command::Reply;
use zonemq_queue::message::Content;

/// Bodies up to this size are not counted and never wait: they are part of the memory of a connection.
pub const SMALL_BYTES: u64 = 16 << 10;
/// Bodies up to this size do not wait behind larger ones.
pub const MEDIUM_BYTES: u64 = 128 << 10;
/// How long a client may neither send nor read before it must release its memory to waiting requests.
const STALL_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a request that is being executed waits for memory. Stalled clients have released their memory by then.
pub const MEMORY_TIMEOUT: Duration = Duration::from_secs(4);
/// The error message for a response that gets no memory within [`MEMORY_TIMEOUT`].
pub const NO_MEMORY_FOR_RESPONSE: &str = "Clients that read slowly hold the memory for responses. Messages that \
    this request may have received become visible again after their visibility timeout. Try again.";
/// How often a stalled transfer checks whether others wait for memory.
const STALL_CHECK_PAUSE: Duration = Duration::from_millis(500);

/// The total size of the received messages in a reply, or `None` if that is at most [`SMALL_BYTES`].
pub fn large_size(reply: &Reply) -> Option<u64> {
    Some(reply.as_ref().ok()?.received_bytes(Content::size_bytes)).filter(|it| *it > SMALL_BYTES)
}

/// The pools of memory for the bodies of requests, or for those of responses. Clones share the pools.
#[derive(Clone, Debug)]
pub struct BodyMemory(Arc<[Pool; 3]>);

// The indexes of the pools in `BodyMemory`.
const MEDIUM: usize = 0;
const LARGE: usize = 1;
const ESCAPED: usize = 2;

/// The memory for medium bodies, for large ones, or for responses that grow when they are escaped.
#[derive(Debug)]
struct Pool {
    limit_bytes: u64,
    used_bytes: watch::Sender<u64>,
    /// A fair lock that orders the waiting reservations. The first one holds it while it waits for memory.
    wait_queue: Mutex<()>,
}

/// A guard that counts `bytes` as used until it is dropped.
#[derive(Debug)]
pub struct Reservation {
    bytes: u64,
    used_bytes: watch::Sender<u64>,
}

impl BodyMemory {
    /// Creates the pools: `limit_bytes` for large bodies, half of that for medium ones, and twice that for escaped
    /// responses.
    pub fn new(limit_bytes: u64) -> BodyMemory {
        let pool =
            |limit_bytes| Pool { limit_bytes, used_bytes: watch::Sender::default(), wait_queue: Mutex::default() };
        BodyMemory(Arc::new([limit_bytes / 2, limit_bytes, limit_bytes * 2].map(pool)))
    }

    fn pool(&self, bytes: u64) -> &Pool {
        &self.0[if bytes > MEDIUM_BYTES { LARGE } else { MEDIUM }]
    }

    /// Waits until `bytes` are free, and reserves them. Callers are served in order.
    pub async fn reserve(&self, bytes: u64) -> Reservation {
        self.pool(bytes).reserve(bytes).await
    }

    /// Reserves `bytes` if all of them are free, and no other reservation is waiting.
    pub fn try_reserve(&self, bytes: u64) -> Option<Reservation> {
        let pool = self.pool(bytes);
        let _first_in_queue = pool.wait_queue.try_lock().ok()?;
        let fits = *pool.used_bytes.borrow() + bytes <= pool.limit_bytes;
        fits.then(|| pool.take(bytes))
    }

    /// Waits until a response may grow to `bytes` through escaping. This uses a separate pool, because the caller already
    /// holds memory for the response's messages, and callers would otherwise deadlock. A response of up to a sixteenth of
    /// that pool never waits.
    pub async fn reserve_escaped(&self, bytes: u64) -> Reservation {
        let pool = &self.0[ESCAPED];
        if bytes <= pool.limit_bytes / 16 {
            return pool.take(bytes);
        }
        pool.reserve(bytes).await
    }

    /// Whether a body of this size, which is already in memory, must be dropped. Any body may overdraw its pool up to
    /// 150 %. Beyond that, it must fit eight times into what is left of 200 %, so that huge bodies never crowd out
    /// smaller ones.
    pub fn is_overdrawn(&self, bytes: u64) -> bool {
        let pool = self.pool(bytes);
        let used = *pool.used_bytes.borrow();
        used >= pool.limit_bytes / 2 * 3 && used + 8 * bytes > pool.limit_bytes * 2
    }

    /// Whether half of the memory for bodies of this size is used.
    pub(crate) fn is_half_used(&self, bytes: u64) -> bool {
        let pool = self.pool(bytes);
        *pool.used_bytes.borrow() >= pool.limit_bytes / 2
    }

    /// Resolves once [`STALL_TIMEOUT`] has passed and a reservation is waiting. A transfer that has made no progress until
    /// then must be aborted.
    pub async fn until_stall_blocks_others(self) {
        sleep(STALL_TIMEOUT).await;
        while self.0.iter().all(|it| it.wait_queue.try_lock().is_ok()) {
            sleep(STALL_CHECK_PAUSE).await;
        }
    }

    /// Counts bytes whether or not they are free.
    pub fn take(&self, bytes: u64) -> Reservation {
        self.pool(bytes).take(bytes)
    }

    /// Counts a body as used until the returned `Bytes` and all its slices are dropped. Small bodies are not counted.
    pub fn count(&self, body: Bytes) -> Bytes {
        match body.len() as u64 {
            ..=SMALL_BYTES => body,
            bytes => self.take(bytes).keep_with(body),
        }
    }

    /// Like [`Self::count`], for a body on its way to a peer. It is counted for at most [`STALL_TIMEOUT`], because that
    /// peer may be cut off.
    pub fn count_briefly(&self, body: Bytes) -> Bytes {
        if body.len() as u64 <= SMALL_BYTES {
            return body;
        }
        let reserved = self.take(body.len() as u64);
        let (guard, dropped) = oneshot::channel::<()>();
        tokio::spawn(async move {
            let _ = timeout(STALL_TIMEOUT, dropped).await;
            drop(reserved);
        });
        Bytes::from_owner(Counted { body, _guard: guard })
    }
}

impl Pool {
    /// The bytes that a body counts for: at most three quarters of the pool, so that one slow client blocks few others.
    fn counted(&self, bytes: u64) -> u64 {
        bytes.min(self.limit_bytes / 4 * 3)
    }

    async fn reserve(&self, bytes: u64) -> Reservation {
        let _first_in_queue = self.wait_queue.lock().await;
        // The wait cannot fail, because `self` owns the sender.
        let _ = self.used_bytes.subscribe().wait_for(|used| used + self.counted(bytes) <= self.limit_bytes).await;
        self.take(bytes)
    }

    fn take(&self, bytes: u64) -> Reservation {
        let bytes = self.counted(bytes);
        self.used_bytes.send_modify(|used| *used += bytes);
        Reservation { bytes, used_bytes: self.used_bytes.clone() }
    }
}

impl Reservation {
    /// Keeps the bytes counted for as long as any part of the body exists.
    pub fn keep_with(self, body: Bytes) -> Bytes {
        Bytes::from_owner(Counted { body, _guard: self })
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.used_bytes.send_modify(|used| *used -= self.bytes);
    }
}

struct Counted<G> {
    body: Bytes,
    _guard: G,
}

impl<G> AsRef<[u8]> for Counted<G> {
    fn as_ref(&self) -> &[u8] {
        &self.body
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn reservation_waits_until_large_bodies_are_gone() {
        let memory = BodyMemory::new(1 << 20);
        let fits = |bytes| memory.reserve(bytes).now_or_never().is_some();
        let _small = memory.count(vec![0; 16 << 10].into());
        let rest_of_large = memory.count(vec![0; 600 << 10].into()).slice(1000..);
        assert!(fits(400 << 10) && !fits(500 << 10));
        drop(rest_of_large);
        assert!(fits(10 << 20), "a body above the limit passes alone");
    }

    #[test]
    fn one_huge_body_leaves_room_and_a_medium_one_passes_all_large_ones() {
        let memory = BodyMemory::new(8 << 20);
        let fits = |bytes| memory.reserve(bytes).now_or_never().is_some();
        let _first = memory.take(10 << 20);
        assert!(fits(1 << 20) && !memory.is_overdrawn(1 << 20));
        let _second = memory.take(10 << 20);
        assert!(memory.is_overdrawn(1 << 20) && !fits(1 << 20) && fits(20_000));
        assert!(!memory.is_overdrawn(200_000), "it is small beside them");
    }

    #[test]
    fn responses_that_grow_when_escaped_take_turns_even_if_their_messages_fill_the_memory() {
        let memory = BodyMemory::new(8 << 20);
        let _messages = [4 << 20; 2].map(|bytes| memory.take(bytes));
        let escape = || memory.reserve_escaped(15 << 20).now_or_never();
        let response = escape().unwrap().keep_with(Bytes::from("escaped"));
        assert!(escape().is_none());
        let _other = memory.reserve_escaped(4 << 20).now_or_never().unwrap();
        assert!(memory.reserve_escaped(1 << 20).now_or_never().is_some());
        drop(response);
        assert!(escape().is_some());
    }
}
