//! Decides which requests share a log entry, and when that entry is proposed.
//!
//! This is group commit with pipelining. Every entry has a fixed cost, so requests that arrive while entries are in
//! flight (proposed, but not yet committed) wait for the next entry and share it. With nothing in flight, a request is
//! proposed at once. Otherwise, up to four entries are in flight, and the next entry is proposed when it is full, or
//! has 1.5 times as many requests as all entries in flight: behind 10 requests, it waits for 15. If commits mostly wait
//! for the network, more entries may be in flight, and requests do not wait until an entry is full. In either case, no
//! entry is proposed while the work in flight fills the [`Window`]. While a small window is being probed, only one
//! entry is in flight.
//!
//! Sends to a long queue can be postponed by one entry, so that receives and deletes go first.

use std::ops::RangeInclusive;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::Instant;
use zonemq_bug_injection::{Limit, limit};
use zonemq_queue::command::{Command, Reply, Request};
use zonemq_queue::ids::QueueKey;
use zonemq_queue::message::ContentLocation;
use zonemq_requests::{Expired, Lease};

use crate::batching::capacity::Window;
use crate::batching::size::Size;
use crate::types::NodeId;

/// The most requests in one entry, not counting [attached](Attached) receives.
const MAX_REQUESTS: usize = 1024;
/// An entry is full once its publishes make this many copies for subscribed queues. Applying them takes about ten
/// milliseconds, in which no heartbeat is answered. A single request can make twice as many copies.
const FULL_COPIES: usize = 5_000;
/// An entry is full once it has as many bytes as all entries in flight together, within these bounds. So entries grow
/// when more arrives than can be committed. While the window is probing, the upper bound applies.
const FULL_BYTES: RangeInclusive<usize> = 320 << 10..=1 << 20;
/// How many entries may be in flight at one time, unless round trips dominate.
const ENTRIES_IN_FLIGHT: usize = 4;
/// Network round trips dominate if a commit takes less than this many round trips to a majority. If it takes longer,
/// processors or disks are the limit, and more entries would only add to their work.
const ROUND_TRIPS_PER_COMMIT: u32 = 3;
/// While round trips dominate, this many entries may be in flight however few requests they have. A further entry needs
/// a sixteenth of the requests in flight, which spreads the entries over the round trip.
const PIPELINE_ENTRIES: usize = 16;
/// Even while round trips dominate, no further entry is pipelined once this many bytes are in flight.
const PIPELINE_BYTES: usize = ENTRIES_IN_FLIGHT * *FULL_BYTES.end();
/// A queue with this many visible messages keeps all its consumers busy for a while, even if nothing more is sent.
const LONG_QUEUE_MESSAGES: u64 = 500;
/// Unless round trips dominate, no entry is added while the entries in flight make this many copies.
const MAX_COPIES_IN_FLIGHT: usize = 2 * FULL_COPIES;
/// Each commit has a weight of one in this many in the moving average of commit times, as in TCP's smoothed round trip.
const COMMIT_TIME_SMOOTHING: u32 = 8;

/// Why a proposal got no reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// This node does not lead, or cannot serve as the leader now.
    #[error("this node does not lead the group")]
    NotLeader {
        /// The leader, as far as this node knows.
        leader: Option<NodeId>,
    },
    /// The leader changed before the request was committed, so it may take effect or not. A retry with the same request
    /// id is safe.
    #[error("the leader changed before the request was committed")]
    Unknown,
    /// The request was not proposed.
    #[error(transparent)]
    Expired(#[from] Expired),
    /// This node is shutting down.
    #[error("this node is shutting down")]
    Stopped,
    /// The request took effect, but the body of a message is damaged on this node, and no other node that has it could
    /// be reached. The message will become visible again.
    #[error("the content of a message is damaged, and no other node could deliver it")]
    Unreadable,
}

pub(crate) type ReplySender = oneshot::Sender<Result<Reply<ContentLocation>, ProposeError>>;

/// A request that waits for its entry.
#[derive(Debug)]
pub(crate) struct WaitingRequest {
    pub(super) request: Box<Request>,
    pub(super) size: Size,
    pub(super) reply: ReplySender,
    lease: Option<Lease>,
}

impl WaitingRequest {
    pub(super) fn new(request: Box<Request>, size: Size) -> (WaitingRequest, PendingReply) {
        let (reply, receiver) = oneshot::channel();
        (WaitingRequest { request, size, reply, lease: Lease::current() }, PendingReply(receiver))
    }

    /// Whether the caller has stopped waiting, or may have because the request's lease has expired.
    pub(super) fn is_abandoned(&self) -> bool {
        self.reply.is_closed() || self.lease.as_ref().is_some_and(Lease::has_expired)
    }
}

/// A request that is proposed together with another one: see [`Group::propose_with`](crate::Group::propose_with).
#[derive(Debug)]
pub struct Attached(pub(super) WaitingRequest);

/// The reply to an [`Attached`] request.
#[derive(Debug)]
pub struct PendingReply(pub(crate) oneshot::Receiver<Result<Reply<ContentLocation>, ProposeError>>);

impl PendingReply {
    /// Waits for the reply, which has only the locations of bodies. [`Group::read_bodies`](crate::Group::read_bodies)
    /// reads them.
    pub async fn wait(self) -> Result<Reply<ContentLocation>, ProposeError> {
        self.0.await.map_err(|_| ProposeError::Unknown)?
    }
}

impl Attached {
    /// Wraps a request, and returns the handle for its reply. If the request is dropped without being proposed, the
    /// reply is [`ProposeError::Unknown`].
    pub fn new(request: Box<Request>) -> (Attached, PendingReply) {
        let size = Size::of(&request.command, |_| 0);
        let (waiting, reply) = WaitingRequest::new(request, size);
        (Attached(waiting), reply)
    }

    /// Sets the [`Lease`] of the attached request's own caller. By default, it has the lease of the task that created
    /// it.
    #[must_use]
    pub fn with_lease(self, lease: Option<Lease>) -> Attached {
        Attached(WaitingRequest { lease, ..self.0 })
    }
}

/// The requests that go into the next entry.
#[derive(Default)]
pub(crate) struct PendingBatch {
    requests: Vec<WaitingRequest>,
    size: Size,
    /// The number of requests at the front that were already postponed once, and are not postponed again.
    postponed: usize,
    /// Waiting receives for the messages of this entry. They come last in the entry, so that they find all its
    /// messages.
    attached: Vec<Attached>,
}

impl PendingBatch {
    pub(crate) fn push(&mut self, request: WaitingRequest) {
        self.size += request.size;
        self.requests.push(request);
    }

    /// Adds requests that must be at the end of the entry.
    pub(crate) fn attach(&mut self, attached: Vec<Attached>) {
        if !attached.is_empty() {
            self.attached.extend(attached);
        }
    }

    /// Drops abandoned requests. Returns the remaining requests, the senders for their replies in the same order, and
    /// their size without the attached receives.
    pub(crate) fn into_entry(mut self) -> (Vec<Request>, Vec<ReplySender>, Size) {
        for abandoned in self.requests.extract_if(.., |it| it.is_abandoned()) {
            self.size -= abandoned.size;
        }
        self.attached.retain(|it| !it.0.is_abandoned());
        let attached = self.attached.into_iter().map(|it| it.0);
        let all = self.requests.into_iter().chain(attached);
        let (requests, replies) = all.map(|it| (*it.request, it.reply)).unzip();
        (requests, replies, self.size)
    }

    /// Takes the requests for the next entry. Where consumers send at least as many requests as producers, sends to a
    /// long queue are postponed by one entry. A message costs one request to send and two to receive and delete, so
    /// with equal shares a long queue would only grow.
    pub(crate) fn take_next(&mut self, visible_messages: impl Fn(&QueueKey) -> u64) -> PendingBatch {
        debug_assert!(
            self.postponed <= self.requests.len(),
            "postponed requests stay in the batch until its next entry"
        );
        let pending = std::mem::take(self);
        let consumers = pending.requests.iter().filter(|it| consumes(&it.request));
        if 2 * consumers.count() < pending.requests.len() - pending.postponed {
            return pending;
        }
        let mut next_entry = PendingBatch { attached: pending.attached, ..PendingBatch::default() };
        for (index, waiting) in pending.requests.into_iter().enumerate() {
            let is_postponed = match &waiting.request.command {
                Command::SendMessages { queue, .. } => {
                    index >= pending.postponed && visible_messages(queue) >= LONG_QUEUE_MESSAGES
                }
                _ => false,
            };
            let entry = if is_postponed { &mut *self } else { &mut next_entry };
            entry.push(waiting);
        }
        self.postponed = self.requests.len();
        next_entry
    }

    pub(crate) fn size(&self) -> Size {
        self.size
    }
}

/// Whether a request takes messages out of a queue.
fn consumes(request: &Request) -> bool {
    matches!(request.command, Command::ReceiveMessages { .. } | Command::DeleteMessages { .. })
}

/// An entry that is no longer in flight.
struct FinishedEntry {
    size: Size,
    /// The size of all entries in flight when this entry was proposed, including itself.
    total_in_flight: Size,
    proposed: Instant,
    at: Instant,
    is_committed: bool,
}

/// Entries that were proposed and are not committed yet.
pub(crate) struct InFlight {
    entries: JoinSet<FinishedEntry>,
    /// The total size of `entries`.
    size: Size,
    /// The moving average of the time that entries are in flight.
    pub(super) commit_time: Duration,
    pub(super) window: Window,
}

/// The end of an entry in flight: its work if it was committed, and `None` if it failed.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Completed(pub(crate) Option<usize>);

impl InFlight {
    pub(crate) fn new(request_timeout: Duration) -> InFlight {
        InFlight {
            entries: JoinSet::new(),
            size: Size::default(),
            commit_time: Duration::ZERO,
            window: Window::new(request_timeout),
        }
    }

    /// Resets the window if it is out of date. To be called when requests arrive.
    pub(crate) fn check_window(&mut self) {
        self.window.expire(Instant::now(), self.entries.is_empty());
    }

    /// Whether only one entry may be in flight at a time. An entry behind another waits for two syncs, so its commit
    /// time would say little about the capacity.
    fn allows_only_one_entry(&self) -> bool {
        self.window.is_probing && self.window.work() < *FULL_BYTES.end()
    }

    /// Whether an entry of the size `next` is full, and takes no further request.
    pub(crate) fn is_full(&self, next: Size) -> bool {
        let bytes = if self.window.is_probing {
            *FULL_BYTES.end()
        } else {
            self.size.bytes.clamp(*FULL_BYTES.start(), *FULL_BYTES.end())
        };
        let entries = if self.allows_only_one_entry() { 1 } else { ENTRIES_IN_FLIGHT };
        next.bytes >= bytes
            || next.copies >= FULL_COPIES
            || next.work() >= self.window.work() / entries
            || next.requests >= limit(Limit::RequestsInAnEntry, MAX_REQUESTS)
    }

    /// Whether an entry of the size `next` should be proposed now. `round_trip` is the time to a majority and back. The
    /// module's documentation has the rules.
    pub(crate) fn has_room_for(&self, next: Size, round_trip: Duration) -> bool {
        let entries = self.entries.len();
        let requests = next.requests;
        let outnumbers_by_half = 2 * requests >= 3 * self.size.requests;
        let is_worth_an_entry = entries < ENTRIES_IN_FLIGHT
            && self.size.copies < MAX_COPIES_IN_FLIGHT
            && (self.is_full(next) || outnumbers_by_half);
        let fits_pipeline = self.commit_time < round_trip * ROUND_TRIPS_PER_COMMIT
            && self.size.bytes < PIPELINE_BYTES
            && (entries < PIPELINE_ENTRIES || requests * PIPELINE_ENTRIES >= self.size.requests);
        requests > 0
            && (entries == 0 || !self.allows_only_one_entry())
            && self.size.work() < self.window.work()
            && (is_worth_an_entry || fits_pipeline)
    }

    /// Adds an entry, which is in flight until `committed` says whether it was committed.
    pub(crate) fn add(&mut self, size: Size, committed: impl Future<Output = bool> + Send + 'static) {
        let proposed = Instant::now();
        self.size += size;
        let total_in_flight = self.size;
        self.entries.spawn(async move {
            let is_committed = committed.await;
            FinishedEntry { size, total_in_flight, proposed, at: Instant::now(), is_committed }
        });
    }

    /// Waits until an entry is done. Returns `None` if there is none, or if the runtime ends.
    pub(crate) async fn completed(&mut self) -> Option<Completed> {
        match self.entries.join_next().await? {
            Ok(entry) => {
                let took = entry.at - entry.proposed;
                let total_in_flight = entry.total_in_flight;
                self.commit_time = (self.commit_time * (COMMIT_TIME_SMOOTHING - 1) + took) / COMMIT_TIME_SMOOTHING;
                self.size -= entry.size;
                debug_assert!(
                    total_in_flight.work() >= entry.size.work(),
                    "the work in flight includes the entry itself"
                );
                if entry.is_committed {
                    self.window.committed(entry.at, took, total_in_flight.work(), total_in_flight.requests == 1);
                    if total_in_flight == entry.size {
                        self.window.committed_alone(took, total_in_flight.work());
                    }
                }
                Some(Completed(entry.is_committed.then(|| entry.size.work())))
            }
            Err(join_error) => match join_error.try_into_panic() {
                Ok(panic) => std::panic::resume_unwind(panic),
                Err(_cancelled) => None,
            },
        }
    }
}

#[cfg(test)]
pub(super) mod tests;
