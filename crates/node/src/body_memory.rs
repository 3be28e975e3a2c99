//! A bound for the bytes of open requests, or of responses.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{Mutex, watch};
use tokio::time::sleep;

/// Smaller bodies are not counted and never wait: they are part of the memory of a connection.
pub(crate) const SMALL_BYTES: u64 = 16 << 10;
/// A client that neither sends nor reads for this long loses its body's memory to others that wait.
const STALL_TIMEOUT: Duration = Duration::from_secs(3);

/// Unlike a semaphore, it can be overdrawn by a body that exists already. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct BodyMemory {
    limit_bytes: u64,
    used_bytes: watch::Sender<u64>,
    /// Held by the first of those that wait.
    turn: Arc<Mutex<()>>,
}

/// Bytes that count as used until it is dropped.
#[derive(Debug)]
pub(crate) struct Reservation {
    bytes: u64,
    used_bytes: watch::Sender<u64>,
}

impl BodyMemory {
    pub(crate) fn new(limit_bytes: u64) -> BodyMemory {
        BodyMemory {
            limit_bytes,
            used_bytes: watch::Sender::default(),
            turn: Arc::default(),
        }
    }

    /// Waits until so many bytes are free, in the order of the calls. More than the limit needs all of it.
    pub(crate) async fn reserve(&self, bytes: u64) -> Reservation {
        let _turn = self.turn.lock().await;
        let most = self.limit_bytes.saturating_sub(bytes);
        // The sender is in `self`.
        let _ = self
            .used_bytes
            .subscribe()
            .wait_for(|used| *used <= most)
            .await;
        self.take(bytes)
    }

    /// Resolves when a transfer that makes no progress from now on must end, because others wait.
    pub(crate) async fn until_stall_blocks_others(self) {
        sleep(STALL_TIMEOUT).await;
        while self.turn.try_lock().is_ok() {
            sleep(STALL_TIMEOUT / 6).await;
        }
    }

    /// Counts bytes whether or not they are free.
    pub(crate) fn take(&self, bytes: u64) -> Reservation {
        self.used_bytes.send_modify(|used| *used += bytes);
        Reservation {
            bytes,
            used_bytes: self.used_bytes.clone(),
        }
    }

    /// Counts a body for as long as any part of it exists.
    pub(crate) fn count(&self, body: Bytes) -> Bytes {
        match body.len() as u64 {
            ..=SMALL_BYTES => body,
            bytes => Bytes::from_owner(Counted {
                body,
                _reserved: self.take(bytes),
            }),
        }
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.used_bytes.send_modify(|used| *used -= self.bytes);
    }
}

struct Counted {
    body: Bytes,
    _reserved: Reservation,
}

impl AsRef<[u8]> for Counted {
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
}
