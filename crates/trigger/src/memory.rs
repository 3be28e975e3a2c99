//! Bounds the memory of the triggers of a process: their open batches, and the responses of their functions.
//!
//! The size of a batch is known only when it has been received, and giving it back would count towards the dead-letter
//! queue. So a receive begins only while the open batches are below their limit, and with a permit for each message that
//! it asks for. The permits are those of a fair semaphore, so triggers take turns if there are too few for all.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit, watch};

use crate::event::MAX_PAYLOAD_BYTES;

/// A response up to this size is read without waiting for memory.
pub(crate) const SMALL_RESPONSE_BYTES: usize = 64 << 10;
/// The maximum size of a message.
const MAX_MESSAGE_BYTES: usize = 1 << 20;
/// Open receives may ask for this multiple of the limit. It is above 1, because few of them return large messages at once.
const RECEIVES_PER_LIMIT: usize = 4;

/// The memory of triggers. Clones share it.
#[derive(Clone, Debug)]
pub struct Memory(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    limit_bytes: usize,
    batches_bytes: watch::Sender<usize>,
    /// A permit for each message that open receives may ask for.
    messages: Semaphore,
    max_messages: usize,
    /// The permits that the running triggers would need, if each had a receive open.
    wanted_messages: AtomicUsize,
    /// A permit for each response of the largest size that fits.
    responses: Arc<Semaphore>,
}

/// The use of the memory by one running trigger.
#[derive(Debug)]
pub(crate) struct Share {
    memory: Arc<Shared>,
    /// The permits that each of its receives needs.
    messages: u8,
}

/// Counts a batch until it is dropped.
#[derive(Debug)]
pub(crate) struct HeldBatch {
    bytes: usize,
    memory: Arc<Shared>,
}

impl Memory {
    /// Batches get this many bytes, and responses as many again. One receive and one response always fit.
    pub fn new(limit_bytes: usize) -> Memory {
        let max_messages = (limit_bytes / (MAX_MESSAGE_BYTES / RECEIVES_PER_LIMIT)).max(1);
        Memory(Arc::new(Shared {
            limit_bytes,
            batches_bytes: watch::Sender::new(0),
            messages: Semaphore::new(max_messages),
            max_messages,
            wanted_messages: AtomicUsize::new(0),
            responses: Arc::new(Semaphore::new((limit_bytes / MAX_PAYLOAD_BYTES).max(1))),
        }))
    }

    /// Registers a trigger that receives up to this many messages at a time.
    pub(crate) fn share(&self, messages: usize) -> Share {
        let messages = u8::try_from(messages.min(self.0.max_messages)).unwrap_or(u8::MAX);
        self.0.wanted_messages.fetch_add(messages.into(), Relaxed);
        Share { memory: self.0.clone(), messages }
    }

    /// Whether the open batches keep a trigger from receiving.
    pub(crate) fn is_awaited(&self) -> bool {
        *self.0.batches_bytes.borrow() >= self.0.limit_bytes && self.0.batches_bytes.receiver_count() > 0
    }

    /// Waits until a response may grow beyond [`SMALL_RESPONSE_BYTES`].
    pub(crate) async fn room_for_response(&self) -> Option<OwnedSemaphorePermit> {
        // Nothing closes the semaphore.
        self.0.responses.clone().acquire_owned().await.ok()
    }
}

impl Share {
    /// Whether every trigger can have a receive open. Otherwise a receive that waits for messages would delay the others.
    pub(crate) fn allows_long_polls(&self) -> bool {
        self.memory.wanted_messages.load(Relaxed) <= self.memory.max_messages
    }

    /// Waits until a receive may begin. The permit must be kept until the received messages are held.
    pub(crate) async fn turn(&self) -> Option<SemaphorePermit<'_>> {
        // Nothing closes the semaphore.
        let permit = self.memory.messages.acquire_many(self.messages.into()).await.ok();
        self.until_full_is(false).await;
        permit
    }

    /// Resolves when the open batches have reached their limit.
    pub(crate) async fn until_full(&self) {
        self.until_full_is(true).await;
    }

    async fn until_full_is(&self, is_full: bool) {
        let holds = |bytes: &usize| (*bytes >= self.memory.limit_bytes) == is_full;
        // The wait cannot fail, because `self` owns the sender.
        let _ = self.memory.batches_bytes.subscribe().wait_for(holds).await;
    }

    /// Begins an empty batch.
    pub(crate) fn begin_batch(&self) -> HeldBatch {
        HeldBatch { bytes: 0, memory: self.memory.clone() }
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.memory.wanted_messages.fetch_sub(self.messages.into(), Relaxed);
    }
}

impl HeldBatch {
    pub(crate) fn is_empty(&self) -> bool {
        self.bytes == 0
    }

    pub(crate) fn add_bytes(&mut self, bytes: usize) {
        self.bytes += bytes;
        self.memory.batches_bytes.send_modify(|total| *total += bytes);
    }
}

impl Drop for HeldBatch {
    fn drop(&mut self) {
        if self.bytes > 0 {
            self.memory.batches_bytes.send_modify(|total| *total -= self.bytes);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn triggers_take_turns_if_their_batches_would_not_fit_together() {
        let memory = Memory::new(3 * MAX_MESSAGE_BYTES);
        let first = memory.share(10);
        assert!(first.allows_long_polls());
        let second = memory.share(10);
        assert!(!first.allows_long_polls());

        let receiving = first.turn().now_or_never().unwrap();
        let mut waiting = pin!(second.turn());
        assert!(waiting.as_mut().now_or_never().is_none());
        let mut batch = first.begin_batch();
        batch.add_bytes(3 * MAX_MESSAGE_BYTES);
        drop(receiving);
        assert!(!memory.is_awaited());
        assert!(waiting.as_mut().now_or_never().is_none(), "even a trigger without a batch waits for memory");
        assert!(memory.is_awaited());

        drop(batch);
        assert!(first.turn().now_or_never().is_none(), "the other trigger comes first");
        assert!(waiting.now_or_never().is_some());
    }
}
