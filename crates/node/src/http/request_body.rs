//! Reads request bodies, within limits for each request and for the whole node.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::Request;
use http::header::EXPECT;
use http_body_util::BodyExt;
use hyper::body::{Body, Incoming};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::timeout;
use zonemq_sqs::Unreadable;

/// A message of 1 MiB may need six times as much in JSON escapes; the rest is for other fields.
const MAX_BODY_BYTES: usize = 8 << 20;
/// Slower clients are disconnected.
const BODY_TIMEOUT: Duration = Duration::from_secs(30);
/// Limits for reading and discarding the rest of a body that is too large.
const MAX_DRAINED_BYTES: usize = 64 << 20;
const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);

/// Memory for all incomplete bodies larger than [`SMALL_BYTES`]: 500 messages of the maximum size. Further ones wait.
const TOTAL_BYTES: usize = 512 << 20;
/// Smaller bodies are not counted: all connections together have at most 320 MB of them.
const SMALL_BYTES: usize = 16 << 10;
/// Memory is counted in units of this size.
const UNIT_BYTES: usize = 1 << 10;

/// Memory for incomplete bodies. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct RequestBodies(Arc<Semaphore>);

impl Default for RequestBodies {
    fn default() -> RequestBodies {
        RequestBodies(Arc::new(Semaphore::new(TOTAL_BYTES / UNIT_BYTES)))
    }
}

impl RequestBodies {
    /// Reads the whole body of a request.
    pub(crate) async fn read(&self, mut body: Incoming) -> Result<Bytes, Unreadable> {
        let whole = async {
            let _reserved = self.reserve(body.size_hint().upper()).await;
            collect(&mut body).await
        };
        let whole = timeout(BODY_TIMEOUT, whole).await;
        if let Ok(Err(Unreadable::TooLarge { .. })) = whole {
            drain(body).await;
        }
        whole.unwrap_or(Err(Unreadable::TooSlow))
    }

    /// Reserves memory for a body of this length, or of the maximum length if it is unknown. All at once: two bodies
    /// with half of their memory would block each other.
    async fn reserve(&self, length: Option<u64>) -> Option<SemaphorePermit<'_>> {
        let length = length.and_then(|length| usize::try_from(length).ok());
        let length = length.map_or(MAX_BODY_BYTES, |length| length.min(MAX_BODY_BYTES));
        if length <= SMALL_BYTES {
            return None;
        }
        let units = u32::try_from(length.div_ceil(UNIT_BYTES)).ok()?;
        // Never closed.
        self.0.acquire_many(units).await.ok()
    }
}

/// Joins the parts of a body. Most bodies arrive as one part, which is not copied.
async fn collect(body: &mut Incoming) -> Result<Bytes, Unreadable> {
    let (mut parts, mut bytes) = (Vec::new(), 0);
    while let Some(frame) = body.frame().await {
        let Ok(part) = frame.map_err(|_| Unreadable::Incomplete)?.into_data() else {
            continue;
        };
        bytes += part.len();
        if bytes > MAX_BODY_BYTES {
            let limit_bytes = MAX_BODY_BYTES;
            return Err(Unreadable::TooLarge { limit_bytes });
        }
        if parts.is_empty() && body.is_end_stream() {
            return Ok(part);
        }
        parts.push(part);
    }
    Ok(parts.concat().into())
}

/// Discards the body of a rejected request. A client that sent `Expect: 100-continue` does not send it.
pub(crate) async fn discard<B>(request: &Request<B>, body: Incoming) {
    if !request.headers().contains_key(EXPECT) {
        drain(body).await;
    }
}

/// Closing a connection while the client still sends would reset it, and the client might never see the response. So
/// the rest is read, within limits.
async fn drain(mut body: Incoming) {
    let dropping = async {
        let mut dropped = 0;
        while dropped < MAX_DRAINED_BYTES
            && let Some(Ok(frame)) = body.frame().await
        {
            dropped += frame.data_ref().map_or(0, Bytes::len);
        }
    };
    // Slower clients get a reset.
    let _ = timeout(DRAIN_TIMEOUT, dropping).await;
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn only_large_request_bodies_count_against_the_memory_limit() {
        let bodies = RequestBodies::default();
        let reserve = |length| bodies.reserve(length).now_or_never();
        let held: Vec<_> = (0..64).map(|_| reserve(None).expect("room")).collect();
        assert!(reserve(Some(1 << 20)).is_none(), "it is full");
        assert!(reserve(Some(16 << 10)).expect("no need to wait").is_none());
        drop(held);
        assert!(reserve(Some(1 << 20)).is_some());
    }
}
