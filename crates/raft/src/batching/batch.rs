//! Decides which requests share a log entry, and when that entry is proposed.
//!
//! Every entry has a fixed cost, however small it is. So requests that arrive while entries are in flight wait for the
//! next one and share it. Large entries are pipelined, so that reading requests, sending copies and writing to disk
//! overlap. Where a queue is long, its consumers go before its producers.

use std::ops::RangeInclusive;

use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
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
/// How many entries may be in flight at one time.
const ENTRIES_IN_FLIGHT: usize = 4;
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
    /// Each task returns the size of its entry.
    entries: JoinSet<Size>,
    /// The size of all of them.
    size: Size,
}

impl InFlight {
    /// Whether the next entry should be proposed now. While others are in flight, it waits until it is full, or has at
    /// least 1.5 times as many requests as they have.
    pub(crate) fn has_room_for(&self, next: &PendingBatch) -> bool {
        let should_propose = match self.entries.len() {
            0 => true,
            entries => {
                entries < ENTRIES_IN_FLIGHT
                    && (next.is_full(self) || 2 * next.requests.len() >= 3 * self.size.requests)
            }
        };
        should_propose && !next.requests.is_empty()
    }

    /// Adds an entry, which is in flight until `answered` resolves.
    pub(crate) fn add(&mut self, size: Size, answered: impl Future<Output = ()> + Send + 'static) {
        self.size.requests += size.requests;
        self.size.bytes += size.bytes;
        self.entries.spawn(async move {
            answered.await;
            size
        });
    }

    /// Waits until an entry is done. Returns `None` if there is none, or if the runtime ends.
    pub(crate) async fn completed(&mut self) -> Option<()> {
        match self.entries.join_next().await? {
            Ok(size) => {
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
mod tests {
    use std::future::pending;

    use bytes::Bytes;
    use zonemq_queue::ids::QueueKey;
    use zonemq_queue::message::{Content, MessageAttributes, NewMessage};
    use zonemq_queue::testing;

    use super::*;

    /// A batch of sends with bodies of the given length.
    fn batch(requests: usize, body_bytes: usize) -> PendingBatch {
        let mut batch = PendingBatch::default();
        for sequence in 0..requests {
            batch.add(send(sequence, body_bytes));
        }
        batch
    }

    fn queue() -> QueueKey {
        QueueKey {
            account: String::new(),
            region: String::new(),
            name: String::new(),
        }
    }

    fn send(sequence: usize, body_bytes: usize) -> WaitingRequest {
        let message = NewMessage {
            content: Content {
                body: Bytes::from(vec![b'x'; body_bytes]),
                attributes: MessageAttributes::new(),
                trace_header: None,
                sender_id: String::new(),
                deduplication_id: None,
            },
            delay: None,
            message_group: None,
        };
        let command = Command::SendMessages {
            queue: queue(),
            messages: vec![message],
        };
        ask(sequence, command)
    }

    #[test]
    fn attached_requests_come_last_in_the_entry_of_their_send_even_if_that_is_full() {
        let mut next = PendingBatch::default();
        let (attached, _reply) = Attached::new(delete(3).0);
        next.add(Proposal {
            request: send(1, 1),
            attached: vec![attached],
        });
        next.add(send(2, 1 << 20));
        assert!(next.is_full(&InFlight::default()));
        let (requests, _) = next.take_next(|_| 0).into_entry();
        let order: Vec<u64> = requests.iter().map(|it| it.id.sequence).collect();
        assert_eq!(order, [1, 2, 3]);
    }

    fn delete(sequence: usize) -> WaitingRequest {
        let command = Command::DeleteMessages {
            queue: queue(),
            handles: Vec::new(),
        };
        ask(sequence, command)
    }

    fn ask(sequence: usize, command: Command) -> WaitingRequest {
        let request = testing::request(1, sequence as u64, 0, command);
        (Box::new(request), oneshot::channel().0)
    }

    fn sequences(entry: &PendingBatch) -> Vec<u64> {
        let requests = entry.requests.iter();
        requests.map(|request| request.id.sequence).collect()
    }

    fn in_flight(entries: &[PendingBatch]) -> InFlight {
        let mut in_flight = InFlight::default();
        for entry in entries {
            in_flight.add(entry.size(), pending());
        }
        in_flight
    }

    #[test]
    fn sends_to_a_backlogged_queue_wait_one_log_entry_so_that_deletes_go_first() {
        let long = |_: &QueueKey| LONG_QUEUE_MESSAGES;
        let mut next = PendingBatch::default();
        for request in [send(1, 9), delete(2), send(3, 9), delete(4)] {
            next.add(request);
        }
        assert_eq!(sequences(&next.take_next(long)), [2, 4]);
        assert_eq!(next.size(), batch(2, 9).size());
        for request in [send(5, 9), delete(6)] {
            next.add(request);
        }
        assert_eq!(sequences(&next.take_next(long)), [1, 3, 6]);
        assert_eq!(sequences(&next.take_next(long)), [5]);
        assert_eq!(next.size(), Size::default());
    }

    #[test]
    fn sends_are_not_postponed_for_short_queues_or_few_consumers() {
        let mut next = PendingBatch::default();
        for request in [send(1, 9), delete(2)] {
            next.add(request);
        }
        let next_entry = next.take_next(|_| LONG_QUEUE_MESSAGES - 1);
        assert_eq!(sequences(&next_entry), [1, 2]);
        for request in [send(3, 9), delete(4), send(5, 9)] {
            next.add(request);
        }
        let next_entry = next.take_next(|_| LONG_QUEUE_MESSAGES);
        assert_eq!(sequences(&next_entry), [3, 4, 5]);
    }

    #[tokio::test]
    async fn small_batch_is_proposed_once_it_has_1_5_times_the_uncommitted_requests() {
        let small = |requests| batch(requests, 1);
        assert!(in_flight(&[]).has_room_for(&small(1)));
        assert!(!in_flight(&[]).has_room_for(&small(0)));
        assert!(!in_flight(&[small(10)]).has_room_for(&small(14)));
        assert!(in_flight(&[small(10)]).has_room_for(&small(15)));
        assert!(!in_flight(&[small(10), small(10)]).has_room_for(&small(29)));
        assert!(in_flight(&[small(2000)]).has_room_for(&small(MAX_REQUESTS)));
    }

    #[tokio::test]
    async fn aborted_proposals_are_not_reported_as_completed() {
        let mut in_flight = in_flight(&[batch(1, 1)]);
        in_flight.entries.abort_all();
        assert_eq!(in_flight.completed().await, None);
    }

    #[tokio::test]
    async fn at_most_four_full_batches_are_replicated_at_a_time() {
        let full = || batch(1, *FULL_BYTES.start());
        for others in 0..4 {
            let others: Vec<PendingBatch> = (0..others).map(|_| batch(100, 100)).collect();
            assert!(in_flight(&others).has_room_for(&full()));
        }
        let four = [full(), full(), full(), full()];
        assert!(!in_flight(&four).has_room_for(&batch(1, *FULL_BYTES.end())));
    }

    #[tokio::test]
    async fn batch_size_limit_grows_with_the_bytes_being_replicated() {
        let (ask, mut asked) = mpsc::channel(100);
        let mut taken_beside = |others: &[usize]| {
            while ask.try_send(send(0, 64 << 10)).is_ok() {}
            let others: Vec<PendingBatch> = others.iter().map(|kib| batch(1, kib << 10)).collect();
            let mut next = PendingBatch::default();
            let found = next.add_waiting(&mut asked, &in_flight(&others));
            assert_eq!(found, Added::Full);
            next.size().bytes >> 10
        };
        assert_eq!(taken_beside(&[]), 320);
        assert_eq!(taken_beside(&[320]), 320);
        assert_eq!(taken_beside(&[320, 320]), 640);
        assert_eq!(taken_beside(&[1024, 1024]), 1024);
    }
}
