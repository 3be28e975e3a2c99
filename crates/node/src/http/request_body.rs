//! Reads request bodies, within limits for each request and for the whole node.

use std::time::Duration;

use bytes::Bytes;
use http::Request;
use http::header::EXPECT;
use http_body_util::BodyExt;
use hyper::body::{Body, Incoming};
use tokio::time::timeout;
use zonemq_sqs::Unreadable;

use crate::admission::Admission;
use crate::body_memory::{BodyMemory, Reservation, SMALL_BYTES};

/// A message of 1 MiB may need six times as much in JSON escapes; the rest is for other fields.
const MAX_BODY_BYTES: usize = 8 << 20;
/// What a body of unknown length reserves.
const LIKELY_BYTES: usize = 2 << 20;
/// Slower clients are disconnected.
const BODY_TIMEOUT: Duration = Duration::from_secs(30);
/// Limits for reading and discarding the rest of a body that is too large.
const MAX_DRAINED_BYTES: usize = 64 << 20;
const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);

/// A large request waits at most this long for memory.
const MEMORY_TIMEOUT: Duration = Duration::from_secs(4);

/// Why a body was not read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NotRead {
    Unreadable(Unreadable),
    /// Other requests have kept all memory.
    NoMemory,
}

/// Memory for the bodies of open requests. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct RequestBodies {
    memory: BodyMemory,
    admission: Admission,
}

impl RequestBodies {
    pub(crate) fn new(limit_bytes: u64) -> RequestBodies {
        RequestBodies {
            memory: BodyMemory::new(limit_bytes),
            admission: Admission::default(),
        }
    }

    /// Reads the whole body of a request. The caller keeps the reservation of a large one until it has the response.
    pub(crate) async fn read(
        &self,
        mut body: Incoming,
    ) -> Result<(Bytes, Option<Reservation>), NotRead> {
        let whole = timeout(BODY_TIMEOUT, self.collect(&mut body)).await;
        match whole {
            Ok(Err(NotRead::NoMemory | NotRead::Unreadable(Unreadable::TooLarge { .. }))) => {
                drain(body).await;
            }
            // Decoding hundreds of large bodies in a row would delay the heartbeats.
            Ok(Ok((ref large, Some(_)))) => {
                Box::pin(self.admission.admitted_with(large.len() as u64)).await;
            }
            _ => {}
        }
        whole.unwrap_or(Err(NotRead::Unreadable(Unreadable::TooSlow)))
    }

    /// Joins the parts of a body. Most bodies arrive as one part, which is not copied.
    async fn collect(&self, body: &mut Incoming) -> Result<(Bytes, Option<Reservation>), NotRead> {
        let known = body
            .size_hint()
            .upper()
            .and_then(|it| usize::try_from(it).ok());
        let length = known.unwrap_or(LIKELY_BYTES).min(MAX_BODY_BYTES);
        let (mut whole, mut reserved) = (Vec::new(), None);
        while let Some(part) = self
            .next_part(body, reserved.is_some())
            .await
            .map_err(NotRead::Unreadable)?
        {
            let bytes = whole.len() + part.len();
            if bytes > MAX_BODY_BYTES {
                let limit_bytes = MAX_BODY_BYTES;
                return Err(NotRead::Unreadable(Unreadable::TooLarge { limit_bytes }));
            }
            if reserved.is_none() && bytes as u64 > SMALL_BYTES {
                // All at once: two bodies with half of their memory would block each other.
                let waited =
                    Box::pin(timeout(MEMORY_TIMEOUT, self.memory.reserve(length as u64))).await;
                reserved = Some(waited.map_err(|_| NotRead::NoMemory)?);
            }
            if whole.is_empty() && body.is_end_stream() {
                return Ok((part, reserved));
            }
            if known.is_some() && reserved.is_some() {
                whole.reserve_exact(length - whole.len());
            }
            // Copied at once, so that the connection can use its buffer again.
            whole.extend_from_slice(&part);
        }
        // A body of unknown length has reserved a guess.
        let reserved = reserved.map(|_guess| self.memory.take(whole.len() as u64));
        Ok((whole.into(), reserved))
    }

    async fn next_part(
        &self,
        body: &mut Incoming,
        has_reserved: bool,
    ) -> Result<Option<Bytes>, Unreadable> {
        let stalled = async { Box::pin(self.memory.clone().until_stall_blocks_others()).await };
        let frame = tokio::select! {
            biased;
            frame = body.frame() => frame.transpose().map_err(|_| Unreadable::Incomplete)?,
            () = stalled, if has_reserved => return Err(Unreadable::TooSlow),
        };
        // Trailers are ignored.
        Ok(frame.map(|it| it.into_data().unwrap_or_default()))
    }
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
