//! The sending half of a link, which joins the frames of concurrent calls into few writes (write coalescing).
//!
//! Calls append their frames to one buffer. The first frame wakes the task of the link, which writes all frames that
//! have accumulated by the time it runs, so a lone frame waits for no timer.

use std::future::poll_fn;
use std::io;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, Waker, ready};

use parking_lot::Mutex;
use tokio::io::{AsyncWrite, WriteHalf};
use tokio::sync::Notify;
use zonemq_world::AnyStream;

use super::frame::{self, Kind};

/// When this many frames have accumulated, the call that appended the last one writes them itself. The receiver can
/// then process them while the sender continues with the rest of a burst.
const FRAMES_PER_WRITE: usize = 16;
/// With this many unwritten bytes, a link takes no more requests.
pub const FULL_BYTES: usize = 4 << 20;
/// The capacity that the buffer keeps after a burst.
const KEPT_BYTES: usize = 256 << 10;

/// The frames that wait to be written to a link.
pub struct Outbox {
    unwritten: Mutex<Unwritten>,
    filled: Notify,
    drained: Notify,
}

struct Unwritten {
    /// `None` once the link has ended.
    stream: Option<WriteHalf<AnyStream>>,
    bytes: Vec<u8>,
    /// The number of frames since the last write.
    frames: usize,
    /// Whether the task of the link waits for the stream. A write by a call would replace its waker.
    is_blocked: bool,
}

impl Unwritten {
    fn poll_write(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.frames = 0;
        while let Some(stream) = self.stream.as_mut().filter(|_| !self.bytes.is_empty()) {
            match ready!(Pin::new(stream).poll_write(context, &self.bytes))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                written => drop(self.bytes.drain(..written)),
            }
        }
        self.bytes.shrink_to(KEPT_BYTES);
        // An encrypted stream keeps the bytes that its socket has not taken, until it is flushed.
        self.stream.as_mut().map_or(Poll::Ready(Ok(())), |stream| Pin::new(stream).poll_flush(context))
    }
}

impl Outbox {
    /// Creates an empty outbox for this stream.
    pub fn new(stream: WriteHalf<AnyStream>) -> Outbox {
        Outbox {
            unwritten: Mutex::new(Unwritten { stream: Some(stream), bytes: Vec::new(), frames: 0, is_blocked: false }),
            filled: Notify::new(),
            drained: Notify::new(),
        }
    }

    /// Sends a frame, whose content `fill` writes, unless the link has ended.
    pub fn send(&self, kind: Kind, call: u64, fill: impl FnOnce(&mut Vec<u8>)) {
        let mut unwritten = self.unwritten.lock();
        if unwritten.stream.is_none() {
            return;
        } else if unwritten.bytes.is_empty() {
            self.filled.notify_one();
        }
        frame::put(&mut unwritten.bytes, kind, call, fill);
        unwritten.frames += 1;
        if unwritten.frames >= FRAMES_PER_WRITE && !unwritten.is_blocked {
            // The task of the link is already woken. It writes the remaining bytes, and gets the same error if this
            // write fails.
            let _ = unwritten.poll_write(&mut Context::from_waker(Waker::noop()));
        }
    }

    /// Sends a frame without content.
    pub fn signal(&self, kind: Kind, call: u64) {
        self.send(kind, call, |_| ());
    }

    pub(crate) fn has_less_than(&self, bytes: usize) -> bool {
        self.unwritten.lock().bytes.len() < bytes
    }

    /// Waits until fewer than this many bytes are unwritten.
    pub async fn until_less_than(&self, bytes: usize) {
        while !self.has_less_than(bytes) {
            let drained = pin!(self.drained.notified());
            if !self.has_less_than(bytes) {
                drained.await;
            }
        }
    }

    /// Writes frames until a write fails. The task of the link runs this.
    pub async fn keep_writing(&self) -> io::Error {
        loop {
            self.filled.notified().await;
            let written = poll_fn(|context| {
                let mut unwritten = self.unwritten.lock();
                let written = unwritten.poll_write(context);
                unwritten.is_blocked = written.is_pending();
                written
            });
            if let Err(error) = written.await {
                return error;
            }
            self.drained.notify_waiters();
        }
    }

    /// Drops this half of the stream with all unwritten frames, although calls may still refer to the outbox.
    pub fn close(&self) {
        let mut unwritten = self.unwritten.lock();
        unwritten.stream = None;
        unwritten.bytes = Vec::new();
        self.drained.notify_waiters();
    }
}

#[cfg(test)]
mod tests {
    use super::super::frame::FrameReader;
    use super::*;

    #[tokio::test]
    async fn frames_arrive_whole_and_in_order_through_a_stream_that_blocks_and_buffers() {
        let (here, there) = tokio::io::duplex(100);
        let here = tokio::io::BufWriter::with_capacity(2_000, here);
        let outbox = Outbox::new(tokio::io::split(Box::new(here) as AnyStream).1);
        let sending = async {
            for call in 0..1_000_u64 {
                outbox.send(Kind::Part, call, |it| it.extend(call.to_be_bytes()));
                outbox.until_less_than(1_000).await;
            }
            std::future::pending::<()>().await;
        };
        let reading = async {
            let mut reader = FrameReader::new(there);
            let mut next = 0_u64;
            while next < 1_000 {
                reader.fill().await.unwrap();
                while let Some(frame) = reader.next_frame().unwrap() {
                    assert_eq!(frame.call, next);
                    assert_eq!(frame.content, next.to_be_bytes()[..]);
                    next += 1;
                }
            }
        };
        tokio::select! {
            () = reading => {}
            () = sending => panic!("the sender has ended"),
            error = outbox.keep_writing() => panic!("{error}"),
        }
    }
}
