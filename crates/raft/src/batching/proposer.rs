//! Puts the requests of many clients into shared Raft entries. Requests that arrive while earlier entries are in flight
//! share the next one, until it is full.

use openraft::errors::ClientWriteError;
use openraft::impls::ProgressResponder;
use tokio::sync::mpsc;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::command::{Batch, Outcome, Reply, Request};
use zonemq_queue::message::ContentLocation;
use zonemq_queue::messages::identity::Identity;
use zonemq_requests::Lease;
use zonemq_world::{Random, World};

use crate::applied::{self, Applied};
use crate::batching::backlog::Backlog;
use crate::batching::batch::{Attached, Completed, InFlight, PendingBatch, ProposeError, ReplySender, WaitingRequest};
use crate::batching::distance::Distance;
use crate::batching::size::Size;
use crate::batching::stamper::Stamper;
use crate::coalescing::{self, Added};
use crate::group_config::GroupConfig;
use crate::raft::Raft;
use crate::storage::entry;
use crate::types::Payload;

/// The capacity of the channel to the task that proposes. When it is full, callers wait.
const CHANNEL_CAPACITY: usize = 8192;

/// A request, and the receives that are attached to the end of its entry.
type Proposal = (WaitingRequest, Vec<Attached>);

/// Accepts requests for one group.
#[derive(Clone, Debug)]
pub(crate) struct Proposer {
    waiting: mpsc::Sender<Proposal>,
    applied: Applied,
}

impl Proposer {
    pub(crate) fn start<W: World>(
        world: &W,
        config: &GroupConfig,
        stamper: Stamper,
        distance: Distance,
        applied: Applied,
    ) -> Proposer {
        let (waiting, requests) = mpsc::channel(CHANNEL_CAPACITY);
        let pipeline = Pipeline {
            requests,
            backlog: Backlog::new(config.request_timeout, config.backlog_bytes),
            next: PendingBatch::default(),
            in_flight: InFlight::new(config.request_timeout),
            applied: applied.clone(),
        };
        tokio::spawn(pipeline.run(world.random().clone(), stamper, distance));
        Proposer { waiting, applied }
    }

    /// Resolves when the request is durable on a majority and applied here, or has failed.
    pub(crate) async fn propose(
        &self,
        request: Box<Request>,
        attached: Vec<Attached>,
    ) -> Result<Reply<ContentLocation>, ProposeError> {
        Lease::until_valid().await?;
        let size = Size::of(&request.command, |topic| {
            applied::read(&self.applied, |state| state.subscribed_queues(topic).count())
        });
        let (request, replied) = WaitingRequest::new(request, size);
        let sent = self.waiting.send((request, attached)).await;
        sent.map_err(|_| ProposeError::Stopped)?;
        replied.wait().await
    }
}

/// The stages of a request, in order. Most requests skip the backlog.
struct Pipeline {
    requests: mpsc::Receiver<Proposal>,
    backlog: Backlog,
    next: PendingBatch,
    in_flight: InFlight,
    applied: Applied,
}

impl Pipeline {
    /// Proposes one entry after the other until no caller is left.
    async fn run(mut self, random: impl Random, mut stamper: Stamper, mut distance: Distance) {
        loop {
            tokio::select! {
                // Completed entries first: then all waiting requests go into one entry.
                biased;
                Some(Completed(work)) = self.in_flight.completed() => {
                    self.backlog.follow(&self.in_flight.window);
                    self.backlog.entry_ended(work, self.in_flight.commit_time);
                }
                Some(proposal) = self.requests.recv() => {
                    self.in_flight.check_window();
                    self.add(proposal);
                    self.add_arrived();
                }
                else => break,
            }
            self.in_flight.window.is_probing = self.backlog.lacks_rate();
            while self.in_flight.has_room_for(self.waiting(), distance.round_trip()) {
                coalescing::coalesce(|| self.add_arrived()).await;
                let stamp = stamper.stamp().await;
                let (requests, replies, size) = self.take_next().into_entry();
                if requests.is_empty() {
                    continue;
                }
                debug_assert_eq!(requests.len(), replies.len(), "each request has a sender for its reply");
                let (nonce, next_identity) = draw_nonce_and_identities(&random, &requests);
                let batch = Batch { stamp, nonce, requests };
                let payload = entry::encode_batch(batch, next_identity);
                // Proposing in this task keeps the entries in order.
                let answered = propose(&stamper.raft, &self.applied, payload, replies).await;
                self.in_flight.add(size, answered);
                if self.backlog.is_empty() {
                    break;
                }
            }
        }
    }

    fn waiting(&self) -> Size {
        self.next.size() + self.backlog.size()
    }

    fn add(&mut self, (request, attached): Proposal) {
        if self.backlog.is_empty() && !self.in_flight.is_full(self.next.size()) {
            self.next.push(request);
            self.next.attach(attached);
            return;
        }
        let id = request.request.id;
        self.backlog.push(request, applied::read(&self.applied, |state| state.has_reply(id)));
        // Attached receives are queued on their own: their send may be refused, and earlier sends may have messages
        // for them.
        for Attached(receive) in attached {
            self.backlog.push(receive, false);
        }
    }

    fn add_arrived(&mut self) -> Added {
        let mut added = Added::Nothing;
        while let Ok(proposal) = self.requests.try_recv() {
            self.add(proposal);
            added = Added::Some;
        }
        if self.in_flight.is_full(self.waiting()) { Added::Full } else { added }
    }

    /// Takes the requests for the next entry. They leave the backlog as late as possible, so that requests of other
    /// queues can overtake them until then.
    fn take_next(&mut self) -> PendingBatch {
        while !self.in_flight.is_full(self.next.size())
            && let Some(request) = self.backlog.pop()
        {
            self.next.push(request);
        }
        applied::read(&self.applied, |state| self.next.take_next(|queue| state.visible_messages(queue)))
    }
}

/// Draws the nonce of a batch and the identities of all its messages with one system call. Returns the nonce, and a
/// function that yields one identity for each call.
fn draw_nonce_and_identities<C: Random>(random: &C, requests: &[Request]) -> (u128, impl FnMut() -> Identity + use<C>) {
    let messages: usize = requests.iter().map(|it| it.command.new_messages()).sum();
    let mut numbers = vec![0; 2 + 3 * messages];
    random.fill(&mut numbers);
    let mut numbers = numbers.into_iter();
    let mut next = move || numbers.next().expect("each message was counted");
    let to_u128 = |high, low| u128::from(high) << 64 | u128::from(low);
    let nonce = to_u128(next(), next());
    (nonce, move || Identity::drawn(to_u128(next(), next()), next()))
}

/// Proposes an encoded batch as one entry. The returned future answers its requests once the entry is committed and
/// applied here, or has failed, and says whether it was committed.
async fn propose(
    raft: &Raft,
    applied: &Applied,
    payload: Payload,
    mut replies: Vec<ReplySender>,
) -> impl Future<Output = bool> + Send + use<> {
    if is_injected(Bug::AnsweredBeforeCommitted)
        && let Ok((batch, logged)) = entry::decode_batch(&payload, 0)
    {
        let mut state_copy = applied::read(applied, Clone::clone);
        let predicted = state_copy.apply(&batch, &logged).replies;
        // Other replies depend on entries that are not applied yet, and would be wrong even without a fault.
        if predicted.iter().all(|reply| matches!(reply, Ok(Outcome::Sent(_)))) {
            send_replies(Ok(predicted), std::mem::take(&mut replies));
        }
    }
    let (responder, done) = ProgressResponder::complete_only();
    let submitted = raft.client_write_ff(payload, Some(responder)).await;
    async move {
        let result = match submitted {
            Err(_) => Err(ProposeError::Stopped),
            Ok(()) => match done.await {
                Ok(Ok(response)) => Ok(response.data),
                Ok(Err(ClientWriteError::ForwardToLeader(forward))) => {
                    Err(ProposeError::NotLeader { leader: forward.leader_id })
                }
                Ok(Err(_)) | Err(_) => Err(ProposeError::Unknown),
            },
        };
        let is_committed = result.is_ok();
        send_replies(result, replies);
        is_committed
    }
}

fn send_replies(result: Result<Vec<Reply<ContentLocation>>, ProposeError>, senders: Vec<ReplySender>) {
    // The receiver is gone if the caller has stopped waiting.
    match result {
        Ok(replies) => {
            assert!(
                replies.len() == senders.len() || is_injected(Bug::AnsweredBeforeCommitted),
                "there is one reply for each request"
            );
            for (reply, sender) in replies.into_iter().zip(senders) {
                let _ = sender.send(Ok(reply));
            }
        }
        Err(error) => {
            for sender in senders {
                let _ = sender.send(Err(error));
            }
        }
    }
}
