//! Puts the requests of many clients into one Raft entry: everything that arrives while earlier entries are in flight.

use openraft::error::ClientWriteError;
use openraft::impls::ProgressResponder;
use tokio::sync::{mpsc, oneshot};
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::command::{Batch, Outcome, Reply, Request};
use zonemq_queue::message::ContentLocation;
use zonemq_queue::messages::identity::Identity;
use zonemq_world::{Random, World};

use crate::batching::batch::{
    Attached, InFlight, PendingBatch, Proposal, ProposeError, ReplySender,
};
use crate::batching::coalescing;
use crate::batching::distance::Distance;
use crate::clock::stamper::Stamper;
use crate::raft::Raft;
use crate::replication::applied::{self, Applied};
use crate::storage::entry;
use crate::types::Payload;

/// How many requests may wait for an entry. More of them make the callers wait.
const WAITING_REQUESTS: usize = 8192;

/// Accepts requests for one group.
#[derive(Clone, Debug)]
pub(crate) struct Proposer {
    waiting: mpsc::Sender<Proposal>,
}

impl Proposer {
    pub(crate) fn start<W: World>(
        world: &W,
        stamper: Stamper,
        distance: Distance,
        applied: Applied,
    ) -> Proposer {
        let (waiting, requests) = mpsc::channel(WAITING_REQUESTS);
        tokio::spawn(run(
            world.random().clone(),
            stamper,
            distance,
            applied,
            requests,
        ));
        Proposer { waiting }
    }

    /// Resolves when the request is durable on a majority and applied here, or has failed.
    pub(crate) async fn propose(
        &self,
        request: Box<Request>,
        attached: Vec<Attached>,
    ) -> Result<Reply<ContentLocation>, ProposeError> {
        let (reply, replied) = oneshot::channel();
        self.waiting
            .send(Proposal {
                request: (request, reply),
                attached,
            })
            .await
            .map_err(|_| ProposeError::Stopped)?;
        replied.await.map_err(|_| ProposeError::Unknown)?
    }
}

/// Proposes one entry after the other until no caller is left.
async fn run(
    random: impl Random,
    mut stamper: Stamper,
    mut distance: Distance,
    applied: Applied,
    mut requests: mpsc::Receiver<Proposal>,
) {
    let mut next = PendingBatch::default();
    let mut in_flight = InFlight::default();
    loop {
        let is_full = next.is_full(&in_flight);
        tokio::select! {
            // Completed entries first: then all waiting requests go into one entry.
            biased;
            Some(()) = in_flight.completed() => {}
            Some(request) = requests.recv(), if !is_full => {
                next.add(request);
                next.add_waiting(&mut requests, &in_flight);
            }
            else => break,
        }
        if in_flight.has_room_for(&next, distance.round_trip()) {
            coalescing::coalesce(|| next.add_waiting(&mut requests, &in_flight)).await;
            let next_entry = applied::read(&applied, |state| {
                next.take_next(|queue| state.visible_messages(queue))
            });
            let size = next_entry.size();
            let (requests, replies) = next_entry.into_entry();
            let batch = Batch {
                stamp: stamper.stamp().await,
                nonce: random.next_u128(),
                requests,
            };
            let draw = identities(&random, &batch);
            let payload = entry::encode_batch(batch, draw);
            // Proposing in this task keeps the entries in order.
            let answered = propose(&stamper.raft, &applied, payload, replies).await;
            in_flight.add(size, answered);
        }
    }
}

/// Draws the identities of all messages in a batch with one system call. The result returns one after the other.
fn identities<C: Random>(random: &C, batch: &Batch) -> impl FnMut() -> Identity + use<C> {
    let counts = batch
        .requests
        .iter()
        .map(|request| request.command.new_messages());
    let mut numbers = vec![[0; 3]; counts.sum()];
    random.fill(numbers.as_flattened_mut());
    let mut numbers = numbers.into_iter();
    move || {
        let [high, low, secret] = numbers.next().expect("each message was counted");
        Identity::drawn(u128::from(high) << 64 | u128::from(low), secret)
    }
}

/// Proposes an encoded batch as one entry. The returned future answers its requests once the entry is committed and
/// applied here, or has failed.
async fn propose(
    raft: &Raft,
    applied: &Applied,
    payload: Payload,
    mut replies: Vec<ReplySender>,
) -> impl Future<Output = ()> + Send + use<> {
    if is_injected(Bug::AnsweredBeforeCommitted)
        && let Ok((batch, logged)) = entry::decode_batch(&payload, 0)
    {
        let mut guess = applied::read(applied, Clone::clone);
        let predicted = guess.apply(&batch, &logged).replies;
        // Other replies depend on entries that are not applied yet, and would be wrong even without a fault.
        if predicted
            .iter()
            .all(|reply| matches!(reply, Ok(Outcome::Sent(_))))
        {
            distribute(Ok(predicted), std::mem::take(&mut replies));
        }
    }
    let (responder, done) = ProgressResponder::complete_only();
    let handed_over = raft.client_write_ff(payload, Some(responder)).await;
    async move {
        let result = match handed_over {
            Err(_) => Err(ProposeError::Stopped),
            Ok(()) => match done.await {
                Ok(Ok(response)) => Ok(response.data),
                Ok(Err(ClientWriteError::ForwardToLeader(forward))) => {
                    Err(ProposeError::NotLeader {
                        leader: forward.leader_id,
                    })
                }
                Ok(Err(_)) | Err(_) => Err(ProposeError::Unknown),
            },
        };
        distribute(result, replies);
    }
}

fn distribute(
    result: Result<Vec<Reply<ContentLocation>>, ProposeError>,
    waiting: Vec<ReplySender>,
) {
    // The receiver is gone if the caller has stopped waiting.
    match result {
        Ok(replies) => {
            assert!(
                replies.len() == waiting.len() || is_injected(Bug::AnsweredBeforeCommitted),
                "there is one reply for each request"
            );
            for (reply, sender) in replies.into_iter().zip(waiting) {
                let _ = sender.send(Ok(reply));
            }
        }
        Err(error) => {
            for sender in waiting {
                let _ = sender.send(Err(error));
            }
        }
    }
}
