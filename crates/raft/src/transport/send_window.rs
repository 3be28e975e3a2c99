//! Limits the large appends, or parts of a snapshot, that wait for a connection. The connection's queue counts frames,
//! not bytes, so a sender that is faster than its peer would otherwise read up to a gigabyte into memory.

use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The most large parts that may wait for the connection. Each has about two megabytes at most.
const MAX_UNSENT_PARTS: usize = 8;
/// Messages up to this size are not counted: a full queue of them takes no more memory than the large parts.
const SMALL_BYTES: usize = 16 << 10;

/// A limit on the unsent parts of one transfer.
pub(crate) struct SendWindow(Arc<Semaphore>);

struct UnsentPart {
    bytes: Bytes,
    _permit: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for UnsentPart {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl SendWindow {
    pub(crate) fn new() -> SendWindow {
        SendWindow(Arc::new(Semaphore::new(MAX_UNSENT_PARTS)))
    }

    /// Waits for room for a message in several pieces, unless it is small.
    pub(crate) async fn admit_if_large(&self, mut pieces: Vec<Bytes>) -> Vec<Bytes> {
        if pieces.iter().map(Bytes::len).sum::<usize>() > SMALL_BYTES
            && let Some(last) = pieces.last_mut()
        {
            *last = self.admit(std::mem::take(last)).await;
        }
        pieces
    }

    /// Waits for room. The part counts until the connection drops it, because it is written or the connection has ended.
    pub(crate) async fn admit(&self, bytes: impl Into<Bytes>) -> Bytes {
        let permit = Arc::clone(&self.0).acquire_owned().await;
        Bytes::from_owner(UnsentPart { bytes: bytes.into(), _permit: permit.expect("the semaphore is never closed") })
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn a_full_window_admits_a_part_only_after_another_is_dropped() {
        let window = SendWindow::new();
        let admit = || window.admit(vec![1]).now_or_never();
        let mut unsent: Vec<_> = (0..MAX_UNSENT_PARTS).map(|_| admit().unwrap()).collect();
        assert_eq!(admit(), None);
        unsent.pop();
        assert_eq!(admit().unwrap(), vec![1]);
    }
}
