//! Reads request bodies, within limits for each request and for the whole node.
//!
//! Small bodies are read without accounting. Once a body exceeds [`SMALL_BYTES`], it reserves its whole length (or a guess,
//! if that is unknown) in the node's [`BodyMemory`], and reading pauses until the reservation is granted. A request that
//! waits too long is rejected.

use std::pin::pin;
use std::time::Duration;

use axum::http::Request;
use axum::http::header::EXPECT;
use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::body::{Body, Incoming};
use tokio::time::{Instant, timeout, timeout_at};
use zonemq_sqs::Unreadable;

use crate::admission::Admission;
use crate::body_memory::{BodyMemory, MEMORY_TIMEOUT, Reservation, SMALL_BYTES};

/// The maximum size of a request body. A message of 1 MiB may need six times as much in JSON escapes; the rest is for other
/// fields.
const MAX_BODY_BYTES: usize = 8 << 20;
/// The number of bytes that a large body of unknown length reserves while it arrives.
const UNKNOWN_LENGTH_BYTES: usize = 2 << 20;
/// How long a client may take to send a body. Time spent waiting for memory does not count.
const BODY_TIMEOUT: Duration = Duration::from_secs(30);
/// Limits for reading and discarding the rest of the body of a rejected request.
const MAX_DRAINED_BYTES: usize = 64 << 20;
const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);

/// How often a waiting request checks whether the memory is held by uploads or by requests in execution.
const MEMORY_CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// The body of a request to a node.
pub enum RequestBody {
    /// A body that must still be read from an HTTP connection.
    Arriving(Incoming),
    /// A body of at most 16 KiB that has arrived in a frame of a regional router.
    Whole(Bytes),
}

impl From<RequestBody> for axum::body::Body {
    fn from(body: RequestBody) -> axum::body::Body {
        match body {
            RequestBody::Arriving(body) => axum::body::Body::new(body),
            RequestBody::Whole(body) => body.into(),
        }
    }
}

/// Why a body was not read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotRead {
    /// The body is too long, too slow or incomplete.
    Unreadable(Unreadable),
    /// Other requests have held the memory for bodies for too long.
    NoMemory,
}

/// Reads request bodies, and accounts for the memory of the large ones. Clones share the accounts.
#[derive(Clone, Debug)]
pub struct RequestBodies {
    memory: BodyMemory,
    /// Counts the part of `memory` that is reserved for bodies which are still arriving.
    arriving: BodyMemory,
    admission: Admission,
}

impl RequestBodies {
    /// Creates a reader whose large bodies together take at most this much memory.
    pub fn new(limit_bytes: u64) -> RequestBodies {
        RequestBodies {
            memory: BodyMemory::new(limit_bytes),
            arriving: BodyMemory::new(limit_bytes),
            admission: Admission::default(),
        }
    }

    /// Reads the whole body of a request. A large body comes with a reservation, which the caller keeps until it has the
    /// response.
    pub async fn read(&self, mut body: Incoming) -> Result<(Bytes, Option<Reservation>), NotRead> {
        let collected = self.collect(&mut body).await;
        debug_assert!(
            collected
                .as_ref()
                .ok()
                .is_none_or(|(bytes, reserved)| reserved.is_some() == (bytes.len() as u64 > SMALL_BYTES)),
            "a body has a reservation if and only if it is large"
        );
        match collected {
            Err(NotRead::NoMemory | NotRead::Unreadable(Unreadable::TooLarge { .. })) => {
                drain(body).await;
            }
            // Large bodies pass admission control, because decoding hundreds in a row would delay Raft's heartbeats.
            Ok((ref large, Some(_))) => {
                Box::pin(self.admission.admitted_with(large.len() as u64)).await;
            }
            _ => {}
        }
        collected
    }

    /// Joins the parts of a body. Most bodies arrive as one part, which is not copied.
    async fn collect(
        &self,
        body: &mut (impl Body<Data = Bytes> + Unpin),
    ) -> Result<(Bytes, Option<Reservation>), NotRead> {
        let known_length = body.size_hint().upper().and_then(|it| usize::try_from(it).ok());
        let length = known_length.unwrap_or(UNKNOWN_LENGTH_BYTES).min(MAX_BODY_BYTES);
        let mut collected = Vec::new();
        let mut reserved = None;
        let mut deadline = Instant::now() + BODY_TIMEOUT;
        let mut _arriving = None;
        while let Some(part) = timeout_at(deadline, self.next_part(body, reserved.is_some()))
            .await
            .unwrap_or(Err(Unreadable::TooSlow))
            .map_err(NotRead::Unreadable)?
        {
            let bytes = collected.len() + part.len();
            if bytes > MAX_BODY_BYTES {
                let limit_bytes = MAX_BODY_BYTES;
                return Err(NotRead::Unreadable(Unreadable::TooLarge { limit_bytes }));
            }
            if reserved.is_none() && bytes as u64 > SMALL_BYTES {
                // Reserve the whole length at once: two bodies that each held half of their memory could deadlock.
                let began = Instant::now();
                reserved = Some(Box::pin(self.reserve(length as u64)).await?);
                _arriving = Some(self.arriving.take(length as u64));
                deadline += began.elapsed();
            }
            if collected.is_empty() && body.is_end_stream() {
                return Ok((part, reserved));
            }
            if known_length.is_some() && reserved.is_some() {
                collected.reserve_exact(length - collected.len());
            }
            // The part is copied immediately, so that the connection can reuse its read buffer.
            collected.extend_from_slice(&part);
        }
        // Replace the reservation by one of the real size. For a body of unknown length, it was a guess.
        let reserved = reserved.map(|_guess| self.memory.take(collected.len() as u64));
        Ok((collected.into(), reserved))
    }

    /// Waits for a reservation of `bytes`. Slow uploads are not overload, so while they hold much of the memory, the wait
    /// may last for [`BODY_TIMEOUT`]. Otherwise it ends after [`MEMORY_TIMEOUT`].
    async fn reserve(&self, bytes: u64) -> Result<Reservation, NotRead> {
        let mut reserving = pin!(self.memory.reserve(bytes));
        let began = Instant::now();
        let mut overloaded = Duration::ZERO;
        while overloaded < MEMORY_TIMEOUT && began.elapsed() < BODY_TIMEOUT {
            match timeout(MEMORY_CHECK_INTERVAL, &mut reserving).await {
                Ok(reserved) => return Ok(reserved),
                Err(_) if self.arriving.is_half_used(bytes) => {}
                Err(_) => overloaded += MEMORY_CHECK_INTERVAL,
            }
        }
        Err(NotRead::NoMemory)
    }

    async fn next_part(
        &self,
        body: &mut (impl Body<Data = Bytes> + Unpin),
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
pub async fn discard<B>(request: &Request<B>, body: impl Body<Data = Bytes> + Unpin) {
    if !request.headers().contains_key(EXPECT) {
        drain(body).await;
    }
}

/// Reads and discards the rest of a body, within limits. Closing a connection while the client still sends would reset it,
/// and the client might never see the response.
async fn drain(mut body: impl Body<Data = Bytes> + Unpin) {
    let dropping = async {
        let mut dropped = 0;
        while dropped < MAX_DRAINED_BYTES
            && let Some(Ok(frame)) = body.frame().await
        {
            dropped += frame.data_ref().map_or(0, Bytes::len);
        }
    };
    // After the timeout, the client gets a connection reset.
    let _ = timeout(DRAIN_TIMEOUT, dropping).await;
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use futures_util::future::join_all;
    use futures_util::{StreamExt, stream};
    use http_body_util::StreamBody;
    use hyper::body::Frame;
    use tokio::time::sleep;

    use super::*;

    /// How many of six requests are refused, if four fit. The times are in seconds.
    async fn refused(upload: u64, execution: u64) -> usize {
        let bodies = RequestBodies::new(4 * UNKNOWN_LENGTH_BYTES as u64);
        let part = async |_| {
            sleep(Duration::from_secs(upload) / 16).await;
            Ok::<_, Infallible>(Frame::data(Bytes::from(vec![0; UNKNOWN_LENGTH_BYTES / 16])))
        };
        let request = async |_| {
            let mut body = StreamBody::new(Box::pin(stream::iter(0..16).then(part)));
            let read = bodies.collect(&mut body).await;
            sleep(Duration::from_secs(execution)).await;
            usize::from(read.is_err())
        };
        join_all((0..6).map(request)).await.into_iter().sum()
    }

    #[tokio::test(start_paused = true)]
    async fn request_waits_for_the_memory_of_slow_uploads_but_not_of_slow_commits() {
        assert_eq!(refused(6, 0).await, 0);
        assert_eq!(refused(25, 1).await, 0);
        assert_eq!(refused(0, 6).await, 2);
    }
}
