//! Bounds the memory of the triggers of a process: their open batches, and the responses of their functions.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::event::{MAX_PAYLOAD_BYTES, Record};

/// A response up to this size is read without waiting for memory.
pub(crate) const SMALL_RESPONSE_BYTES: usize = 64 << 10;

/// The memory of triggers. Clones share it.
#[derive(Clone, Debug)]
pub struct Memory {
    limit_bytes: usize,
    batches_bytes: Arc<AtomicUsize>,
    /// A permit for each response of the largest size that fits.
    responses: Arc<Semaphore>,
}

/// Counts a batch until it is dropped.
#[derive(Debug)]
pub(crate) struct HeldBatch {
    bytes: usize,
    total_bytes: Arc<AtomicUsize>,
}

impl Memory {
    /// Batches get this many bytes, and responses as many again. One batch of each trigger and one response always fit.
    pub fn new(limit_bytes: usize) -> Memory {
        Memory {
            limit_bytes,
            batches_bytes: Arc::default(),
            responses: Arc::new(Semaphore::new((limit_bytes / MAX_PAYLOAD_BYTES).max(1))),
        }
    }

    /// Whether a trigger that has open calls must wait for one of them before it receives more.
    pub(crate) fn is_full(&self) -> bool {
        self.batches_bytes.load(Relaxed) >= self.limit_bytes
    }

    pub(crate) fn hold(&self, records: &[Record]) -> HeldBatch {
        let bytes = records.iter().map(Record::size_bytes).sum();
        self.batches_bytes.fetch_add(bytes, Relaxed);
        let total_bytes = self.batches_bytes.clone();
        HeldBatch { bytes, total_bytes }
    }

    /// Waits until a response may grow beyond [`SMALL_RESPONSE_BYTES`].
    pub(crate) async fn room_for_response(&self) -> Option<OwnedSemaphorePermit> {
        // Nothing closes the semaphore.
        self.responses.clone().acquire_owned().await.ok()
    }
}

impl Drop for HeldBatch {
    fn drop(&mut self) {
        self.total_bytes.fetch_sub(self.bytes, Relaxed);
    }
}
