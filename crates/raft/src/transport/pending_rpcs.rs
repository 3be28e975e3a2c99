//! The RPCs of a client that wait for messages of the peer.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};

use crate::transport::frame::{Frame, FrameContent};

/// Receives the messages of the peer. A call needs no channel with a buffer, and there may be thousands of calls.
#[derive(Debug)]
pub(crate) enum ReplySink {
    Call(oneshot::Sender<FrameContent>),
    Stream(mpsc::Sender<FrameContent>),
}

/// The waiting RPCs of one client, by id.
#[derive(Debug, Default)]
pub(crate) struct PendingRpcs(Mutex<BTreeMap<u64, ReplySink>>);

impl PendingRpcs {
    /// Passes on a frame. The receiver may be gone if the caller has stopped waiting.
    pub(crate) async fn take(&self, Frame { rpc_id, content }: Frame) {
        let replies = {
            let mut open = self.locked();
            match open.get(&rpc_id) {
                None => return,
                Some(ReplySink::Stream(replies)) => replies.clone(),
                Some(ReplySink::Call(_)) => {
                    if let Some(ReplySink::Call(reply)) = open.remove(&rpc_id) {
                        let _ = reply.send(content);
                    }
                    return;
                }
            }
        };
        let _ = replies.send(content).await;
    }

    // Each critical section is a single operation, so a panic cannot leave the map inconsistent.
    pub(crate) fn locked(&self) -> parking_lot::MutexGuard<'_, BTreeMap<u64, ReplySink>> {
        self.0.lock()
    }
}
