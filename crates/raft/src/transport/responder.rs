//! The server's side of one RPC: the messages that arrive, and the sender for replies.

use std::sync::atomic::{AtomicU32, Ordering};

use bytes::Bytes;
use tokio::sync::mpsc;
use zonemq_recording::{MessageStep, Recorder};

use crate::transport::frame::{Frame, FrameContent, Service};
use crate::transport::message_trace;
use crate::types::NodeId;

/// The reason for a refusal, which the peer logs.
pub(crate) type Refusal = String;

/// Sends the replies of one RPC. A lost connection is not an error here: it ends the handler soon after.
#[derive(Debug)]
pub(crate) struct Responder {
    pub(crate) node: NodeId,
    pub(crate) service: Service,
    pub(crate) rpc_id: u64,
    /// The number of replies that were sent so far.
    pub(crate) sent: AtomicU32,
    pub(crate) frames: mpsc::Sender<Frame>,
    pub(crate) recorder: Recorder,
}

impl Responder {
    fn frame(&self, content: FrameContent) -> Frame {
        Frame { rpc_id: self.rpc_id, content }
    }

    fn note_reply(&self) {
        let number = (self.rpc_id, self.sent.fetch_add(1, Ordering::Relaxed));
        let step = MessageStep::Answer;
        message_trace::note(&self.recorder, step, self.node, self.service, number);
    }

    pub(crate) async fn send_frame(&self, content: FrameContent) {
        let _ = self.frames.send(self.frame(content)).await;
    }

    /// Sends a message of a stream. More may follow.
    pub(crate) async fn reply(&self, message: impl Into<Bytes>) {
        self.note_reply();
        self.send_frame(FrameContent::Message(message.into())).await;
    }

    /// Sends the reply to a call.
    pub(crate) async fn answer(&self, answer: Result<Bytes, Refusal>) {
        match answer {
            Ok(message) => {
                self.note_reply();
                self.send_frame(FrameContent::Reply(message)).await;
            }
            Err(reason) => self.refuse(reason).await,
        }
    }

    pub(crate) async fn refuse(&self, reason: Refusal) {
        self.send_frame(FrameContent::Reset(reason.into())).await;
    }

    /// Refuses without waiting. If the queue is full, the connection is lost or the peer will time out.
    pub(crate) fn refuse_at_once(&self, reason: Refusal) {
        let _ = self.frames.try_send(self.frame(FrameContent::Reset(reason.into())));
    }
}

/// The server's side of a stream.
pub(crate) struct RequestStream {
    pub(crate) responder: Responder,
    pub(crate) incoming: mpsc::Receiver<Bytes>,
}
