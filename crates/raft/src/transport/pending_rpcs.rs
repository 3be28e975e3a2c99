//! The RPCs of a client that wait for messages of the peer.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};
use zonemq_requests::Lease;
use zonemq_world::millis;

use crate::transport::frame::{Frame, FrameContent};

/// Receives the messages of the peer. A call needs no channel with a buffer, and there may be thousands of calls.
#[derive(Debug)]
pub(crate) enum ReplySink {
    /// A call, with the lease of the client's request that it passes on, if there is one.
    Call(oneshot::Sender<FrameContent>, Option<Lease>),
    Stream(mpsc::Sender<FrameContent>),
}

impl ReplySink {
    /// The age of this RPC's [grant](zonemq_requests::Grant), and how long that is valid, both in milliseconds.
    pub(crate) fn grant(&self) -> (u64, u64) {
        let (age, valid_for) = match self {
            ReplySink::Call(_, Some(lease)) => lease.age_and_validity().unwrap_or((Lease::LIMIT, Duration::ZERO)),
            _ => (Duration::ZERO, Lease::SHORTEST),
        };
        (millis(age), millis(valid_for))
    }
}

/// The waiting RPCs of one client, by id.
#[derive(Debug, Default)]
pub(crate) struct PendingRpcs(Mutex<BTreeMap<u64, ReplySink>>);

impl PendingRpcs {
    /// Passes a frame to the RPC that waits for it. The frame is dropped if the caller has stopped waiting.
    pub(crate) async fn take(&self, Frame { rpc_id, content }: Frame) {
        let replies = {
            let mut open = self.locked();
            match open.get(&rpc_id) {
                None => return,
                Some(ReplySink::Stream(replies)) => replies.clone(),
                Some(ReplySink::Call(..)) => {
                    if let Some(ReplySink::Call(reply, _)) = open.remove(&rpc_id) {
                        let _ = reply.send(content);
                    }
                    return;
                }
            }
        };
        let _ = replies.send(content).await;
    }

    pub(crate) fn locked(&self) -> parking_lot::MutexGuard<'_, BTreeMap<u64, ReplySink>> {
        self.0.lock()
    }
}
