//! Decides which requests share a log entry, and when that entry is proposed.
//!
//! Every entry has a fixed cost, however small it is. So requests that arrive while entries are in flight wait for the
//! next one and share it. Large entries are pipelined, so that reading requests, sending copies and writing to disk
//! overlap. If the entries in flight mostly wait for the network, requests do not wait for them. Where a queue is long,
//! its consumers go before its producers.

use std::ops::RangeInclusive;
use std::time::Duration;

use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::Instant;
use zonemq_bug_injection::{Limit, limit};
use zonemq_queue::command::{Command, Reply, Request};
use zonemq_queue::ids::QueueKey;
use zonemq_queue::message::ContentLocation;

use crate::batching::coalescing::Added;
use crate::types::NodeId;

/// The most requests in one entry.
const MAX_REQUESTS: usize = 1024;
/// A batch takes no further request once it is as large as all entries in flight together, within these bounds. So
/// entries grow when more arrives than can be committed.
const FULL_BYTES: RangeInclusive<usize> = 320 << 10..=1 << 20;
/// How many entries may be in flight at one time, unless round trips dominate.
const ENTRIES_IN_FLIGHT: usize = 4;
/// Round trips dominate if a commit takes less than this many of them. A commit takes longer when processors or disks
/// are the limit, and more entries would only add to their work.
const ROUND_TRIPS_PER_COMMIT: u32 = 3;
/// While round trips dominate, so many entries may be in flight whatever their size. A further one needs this fraction of
/// the requests in flight, so the entries spread over the round trip.
const PIPELINE_ENTRIES: usize = 16;
/// No entry joins so many bytes in flight.
const PIPELINE_BYTES: usize = ENTRIES_IN_FLIGHT * *FULL_BYTES.end();
/// A queue with this many visible messages keeps all its consumers busy for a while, even if nothing more is sent.
const LONG_QUEUE_MESSAGES: u64 = 500;

/// Why a proposal got no reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// This node does not lead; the request was not proposed.
    #[error("this node does not lead the group")]
    NotLeader {
        /// The leader, as far as this node knows.
        leader: Option<NodeId>,
    },
    /// The leader changed before the request was committed, so it may take effect or not. A retry with the same request
    /// id is safe.
    #[error("the leader changed before the request was committed")]
    Unknown,
    /// This node is shutting down.
    #[error("this node is shutting down")]
    Stopped,
    /// The request took effect, but the body of a message is damaged on this node, and no other node that has it could
    /// be reached. The message will become visible again.
    #[error("the content of a message is damaged, and no other node could deliver it")]
    Unreadable,
}

pub(crate) type ReplySender = oneshot::Sender<Result<Reply<ContentLocation>, ProposeError>>;
/// A request that waits for the next entry.
pub(crate) type WaitingRequest = (Box<Request>, ReplySender);

/// A request, and those that must be at the end of its entry.
pub(crate) struct Proposal {
    pub(crate) request: WaitingRequest,
    pub(crate) attached: Vec<Attached>,
}

impl From<WaitingRequest> for Proposal {
    fn from(request: WaitingRequest) -> Proposal {
        Proposal {
            request,
            attached: Vec::new(),
        }
    }
}

/// A request that is proposed together with another one: see [`Group::propose_with`](crate::Group::propose_with).
#[derive(Debug)]
pub struct Attached(WaitingRequest);

/// The reply to an [`Attached`] request: see [`Group::reply`](crate::Group::reply).
#[derive(Debug)]
pub struct PendingReply(pub(crate) oneshot::Receiver<Result<Reply<ContentLocation>, ProposeError>>);

impl Attached {
    /// If the request is dropped without being proposed, its reply is [`ProposeError::Unknown`].
    pub fn new(request: Box<Request>) -> (Attached, PendingReply) {
        let (reply, replied) = oneshot::channel();
        (Attached((request, reply)), PendingReply(replied))
    }
}

/// The size of one entry, or of several.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Size {
    requests: usize,
    bytes: usize,
}

/// The requests that go into the next entry.
#[derive(Default)]
pub(crate) struct PendingBatch {
    requests: Vec<Request>,
    replies: Vec<ReplySender>,
    bytes: usize,
    /// How many of the first requests were postponed by an entry for consumers.
    postponed: usize,
    /// Receives for the messages of this entry. They come last, so that each finds as many as there are.
    attached: Vec<Attached>,
}

impl PendingBatch {
    pub(crate) fn add(&mut self, proposal: impl Into<Proposal>) {
        let Proposal {
            request: (request, reply),
            attached,
        } = proposal.into();
        self.push(*request, reply);
        if !attached.is_empty() {
            self.attached.extend(attached);
        }
    }

    /// All requests of the entry, and where their replies go.
    pub(crate) fn into_entry(mut self) -> (Vec<Request>, Vec<ReplySender>) {
        for Attached((request, reply)) in std::mem::take(&mut self.attached) {
            self.push(*request, reply);
        }
        (self.requests, self.replies)
    }

    fn push(&mut self, request: Request, reply: ReplySender) {
        self.bytes += weight(&request);
        self.requests.push(request);
        self.replies.push(reply);
    }

    /// Takes the requests for the next entry. Where consumers send at least as many requests as producers, sends to a
    /// long queue are postponed by one entry. A message costs one request to send and two to receive and delete, so
    /// with equal shares a long queue would only grow.
    pub(crate) fn take_next(
        &mut self,
        visible_messages: impl Fn(&QueueKey) -> u64,
    ) -> PendingBatch {
        let all = std::mem::take(self);
        let consumers = all.requests.iter().filter(|request| consumes(request));
        if 2 * consumers.count() < all.requests.len() - all.postponed {
            return all;
        }
        let mut next_entry = PendingBatch {
            attached: all.attached,
            ..PendingBatch::default()
        };
        let requests = all.requests.into_iter().zip(all.replies).enumerate();
        for (index, (request, reply)) in requests {
            let is_postponed = match &request.command {
                Command::SendMessages { queue, .. } => {
                    index >= all.postponed && visible_messages(queue) >= LONG_QUEUE_MESSAGES
                }
                _ => false,
            };
            let entry = if is_postponed {
                &mut *self
            } else {
                &mut next_entry
            };
            entry.push(request, reply);
        }
        self.postponed = self.requests.len();
        next_entry
    }

    /// Adds waiting requests until the batch is full.
    pub(crate) fn add_waiting(
        &mut self,
        waiting: &mut mpsc::Receiver<impl Into<Proposal>>,
        beside: &InFlight,
    ) -> Added {
        let before = self.requests.len();
        while !self.is_full(beside) {
            match waiting.try_recv() {
                Ok(request) => self.add(request),
                Err(_) if self.requests.len() > before => return Added::Some,
                Err(_) => return Added::Nothing,
            }
        }
        Added::Full
    }

    pub(crate) fn is_full(&self, beside: &InFlight) -> bool {
        let full = beside
            .size
            .bytes
            .clamp(*FULL_BYTES.start(), *FULL_BYTES.end());
        self.bytes >= full || self.requests.len() >= limit(Limit::RequestsInAnEntry, MAX_REQUESTS)
    }

    pub(crate) fn size(&self) -> Size {
        Size {
            requests: self.requests.len(),
            bytes: self.bytes,
        }
    }
}

/// Whether a request takes messages out of a queue.
fn consumes(request: &Request) -> bool {
    matches!(
        request.command,
        Command::ReceiveMessages { .. } | Command::DeleteMessages { .. }
    )
}

/// Estimates how many bytes a request adds to an entry.
fn weight(request: &Request) -> usize {
    match &request.command {
        Command::SendMessages { messages, .. } => {
            let sizes = messages.iter().map(|message| message.content.size_bytes());
            sizes.sum()
        }
        Command::Publish { messages, .. } => {
            let sizes = messages.iter().map(|it| it.message.content.size_bytes());
            sizes.sum()
        }
        Command::Deliver(delivery) => delivery.size_bytes(),
        _ => 64,
    }
}

/// Entries that were proposed and are not committed yet.
#[derive(Default)]
pub(crate) struct InFlight {
    /// Each task returns the size of its entry, and how long it was in flight.
    entries: JoinSet<(Size, Duration)>,
    /// The size of all of them.
    size: Size,
    /// The moving average of these times.
    commit_time: Duration,
}

impl InFlight {
    /// Whether the next entry should be proposed now, if a round trip to a majority takes this long. While others are in
    /// flight and round trips do not dominate, it waits until it is full, or has at least 1.5 times as many requests as
    /// they have.
    pub(crate) fn has_room_for(&self, next: &PendingBatch, round_trip: Duration) -> bool {
        let (entries, requests) = (self.entries.len(), next.requests.len());
        let is_worth_an_entry = entries < ENTRIES_IN_FLIGHT
            && (next.is_full(self) || 2 * requests >= 3 * self.size.requests);
        let fits_pipeline = self.commit_time < round_trip * ROUND_TRIPS_PER_COMMIT
            && self.size.bytes < PIPELINE_BYTES
            && (entries < PIPELINE_ENTRIES || requests * PIPELINE_ENTRIES >= self.size.requests);
        requests > 0 && (is_worth_an_entry || fits_pipeline)
    }

    /// Adds an entry, which is in flight until `answered` resolves.
    pub(crate) fn add(&mut self, size: Size, answered: impl Future<Output = ()> + Send + 'static) {
        self.size.requests += size.requests;
        self.size.bytes += size.bytes;
        let proposed = Instant::now();
        self.entries.spawn(async move {
            answered.await;
            (size, proposed.elapsed())
        });
    }

    /// Waits until an entry is done. Returns `None` if there is none, or if the runtime ends.
    pub(crate) async fn completed(&mut self) -> Option<()> {
        match self.entries.join_next().await? {
            Ok((size, time)) => {
                self.commit_time = (self.commit_time * 7 + time) / 8;
                self.size.requests -= size.requests;
                self.size.bytes -= size.bytes;
                Some(())
            }
            Err(broken) => match broken.try_into_panic() {
                Ok(panic) => std::panic::resume_unwind(panic),
                Err(_cancelled) => None,
            },
        }
    }
}

#[cfg(test)]
mod tests;
