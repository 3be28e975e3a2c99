//! Executes receives at the leader.
//!
//! A receive that would find nothing usually costs no log entry, but only a confirmed leader may answer that a queue is
//! empty. A long poll waits, and if possible is proposed in the same entry as the send that it waited for, so the
//! message arrives after one commit. A receiver of a spread queue waits for many partitions at once, so no single
//! leader may propose its receive. It gets an [announcement](super::announcements) instead.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep_until};
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_edge::body_memory::{Reservation, SMALL_BYTES};
use zonemq_queue::command::{Command, Outcome, Reply, Request};
use zonemq_queue::ids::{QueueKey, RequestId};
use zonemq_queue::message::ContentLocation;
use zonemq_queue::state::Readiness;
use zonemq_queue::time::Seconds;
use zonemq_raft::{Attached, ProposeError};
use zonemq_requests::Lease;

use super::announcements::Announcement;
use super::long_polling::{Offer, Waiter, Wakeup};
use super::pace::Pace;
use super::protocol::{LeaderReply, LongPoll, WaitingReceiver};
use super::service::LeaderService;

/// The maximum number of waiting receivers that one send or publish removes from their wait lists, in order to propose
/// their receives in its own log entry. Further receivers are woken after that entry is committed.
const MAX_OFFERS: usize = 128;
/// A long poll that has already waited this long may be a retry: nodes and routers pause longer before they retry at
/// one leader.
const REPEATED_AFTER_MILLIS: u64 = 10;
/// How long a long poll that ends empty waits for other such polls, so that they share one confirmation of leadership.
/// Thousands of idle receivers therefore cause at most 50 rounds of heartbeats per second.
const EMPTY_POLL_DELAY: Duration = Duration::from_millis(20);

/// Why a receiver has stopped waiting.
enum WaitEnd {
    /// There may be a message.
    Message(Wakeup),
    /// The receiver's node must ask again: it may be unreachable and would not get the message, or the queue was
    /// spread.
    AskAgain,
    Deadline,
}

impl LeaderService {
    /// Executes a receive without waiting. The receive is proposed only if it may find a message, or only the state
    /// machine can answer it, as for a retry or a queue that does not exist.
    pub(super) async fn receive(&self, request: Box<Request>, is_partition: bool) -> Result<LeaderReply, ProposeError> {
        let Command::ReceiveMessages { queue, wait_time, attempt_id, .. } = &request.command else {
            return Ok(LeaderReply::nothing());
        };
        let (queue, wait_time) = (queue.clone(), self.wait_time(queue, *wait_time));
        let is_long_poll = wait_time > Seconds(0);
        // The receivers of a spread queue wait on their own nodes, which do not know its settings.
        let nothing_yet = || {
            if is_partition { LeaderReply::NothingWithin(wait_time) } else { LeaderReply::NothingYet }
        };
        let follows_send = self.waiters.announcements.follow(&queue);
        // The state machine also decides on queues that do not exist, and on short polls above the in-flight limit.
        let must_be_logged = || match self.readiness(&queue) {
            Readiness::Now | Readiness::NoQueue => true,
            Readiness::At(_) | Readiness::Empty => {
                let is_at_limit = || self.group.read(|state| state.is_at_in_flight_limit(&queue));
                self.has_reply(request.id) || follows_send || (!is_long_poll && is_at_limit())
            }
        };
        if attempt_id.is_none() && !must_be_logged() {
            // Before it answers "empty", a new leader must have applied everything that its predecessor acknowledged.
            if is_long_poll {
                self.ensure_current().await?;
            } else {
                self.confirm_leadership().await?;
            }
            if !must_be_logged() {
                return Ok(if is_long_poll { nothing_yet() } else { LeaderReply::nothing() });
            }
        }
        let reply = self.group.propose_unread(self.with_byte_limit(request)).await;
        let reply = self.after_receive(&queue, reply).await?;
        // A long poll that finds nothing was overtaken by another receiver, and continues to wait.
        Ok(if is_long_poll && is_empty(&reply) { nothing_yet() } else { LeaderReply::Done(reply) })
    }

    /// Waits for messages, and receives them.
    pub(super) async fn long_poll(&self, poll: LongPoll) -> Result<LeaderReply, ProposeError> {
        let Command::ReceiveMessages { queue, wait_time, .. } = &poll.request.command else {
            return Ok(LeaderReply::nothing());
        };
        // The previous leader may have committed this receive, so its entries must be applied first.
        self.ensure_current().await?;
        if self.may_need_partitions(&poll.request.command)
            && let Some(reply) = Box::pin(self.reply_of_partition(None, &poll.request)).await?
        {
            return Ok(LeaderReply::Done(reply));
        }
        let (queue, deadline) = (queue.clone(), self.deadline(queue, *wait_time, poll.waited_millis));
        let is_repeated = poll.waited_millis >= REPEATED_AFTER_MILLIS;
        let last_index_at_retry = is_repeated.then(|| self.group.status().last_log_index);
        let offer = Arc::new(Offer { poll, deadline, lease: Lease::current() });
        let LongPoll { request, node, is_last, .. } = &offer.poll;
        let mut waiter = self.waiters.join(&queue, Some(offer.clone()));
        let mut pace = Pace::since(Instant::now());
        loop {
            let end = if *is_last || self.has_reply(request.id) {
                WaitEnd::Message(waiter.leave())
            } else {
                self.wait_in_list(&mut waiter, &queue, deadline, Some(*node)).await?
            };
            let wakeup = match end {
                WaitEnd::Message(wakeup) => wakeup,
                WaitEnd::AskAgain => return Ok(LeaderReply::Ready),
                WaitEnd::Deadline => break,
            };
            // Boxed, since most of the time is spent waiting.
            let reply = Box::pin(self.complete_receive(&offer.poll, &queue, wakeup)).await?;
            if *is_last || !is_empty(&reply) {
                return Ok(LeaderReply::Done(reply));
            }
            let is_endless = is_injected(Bug::PollWithoutEnd) && self.has_reply(request.id);
            if Instant::now() >= deadline && !is_endless {
                self.statistics.message_counters.note_receiver(&queue, self.group.time().now());
                return Ok(LeaderReply::Done(reply));
            }
            // The state machine has kept the empty reply, and would repeat it whatever arrives.
            if self.has_reply(request.id) && !is_endless && !is_injected(Bug::EmptyReplyRepeated) {
                return Ok(LeaderReply::NothingYet);
            }
            pace.after_empty_attempt().await;
            waiter.rejoin();
        }
        // An attempt whose connection broke may be in the log, and take messages when that commits.
        if let Some(index) = last_index_at_retry.filter(|it| self.group.applied_index() < *it) {
            Box::pin(self.group.until_applied(index)).await;
        }
        let reply = self.after_deadline(&queue).await?;
        Ok(if self.has_reply(request.id) { LeaderReply::Ready } else { reply })
    }

    /// Waits until a message may be visible, for a node that then sends its receive.
    pub(super) async fn wait(&self, receiver: WaitingReceiver) -> Result<LeaderReply, ProposeError> {
        let WaitingReceiver { queue, wait_time, waited_millis } = receiver;
        let deadline = self.deadline(&queue, wait_time, waited_millis);
        let mut waiter = self.waiters.join(&queue, None);
        if let WaitEnd::Deadline = self.wait_in_list(&mut waiter, &queue, deadline, None).await? {
            return self.after_deadline(&queue).await;
        }
        self.wake_another_soon(&queue);
        Ok(LeaderReply::Ready)
    }

    /// Takes as many waiting receives as the messages of a send or publish can satisfy, to be proposed in the same
    /// entry. If messages remain and receivers still wait, it also announces the send.
    pub(super) fn waiting_receives(&self, request: &Request) -> (Vec<Attached>, Vec<Announcement>) {
        let command = &request.command;
        let mut receives = Vec::new();
        let mut offers_left = MAX_OFFERS;
        let mut announcements = Vec::new();
        let mut attach = |queue: &QueueKey, mut messages: usize| {
            while messages > 0
                && offers_left > 0
                && let Some((offer, wake)) = self.waiters.take_first(queue)
            {
                offers_left -= 1;
                let LongPoll { by, request, node, .. } = &offer.poll;
                let is_allowed = |by| self.allows(by, &request.command).is_ok();
                if let Command::ReceiveMessages { max_messages, .. } = request.command
                    && Instant::now() < offer.deadline
                    && self.group.can_reach(*node)
                    && offer.lease.as_ref().is_none_or(Lease::is_valid)
                    && by.as_deref().is_none_or(is_allowed)
                {
                    let (receive, reply) = Attached::new(self.with_byte_limit(request.clone()));
                    // This fails if the receiver has just left.
                    if wake.send(Some(reply)).is_ok() {
                        receives.push(receive.with_lease(offer.lease.clone()));
                        messages = messages.saturating_sub(max_messages.into());
                    }
                }
            }
            if messages > 0
                && offers_left > 0
                && self.waiters.at(queue) > 0
                && !self.is_delayed(command, queue)
                && let Some(announcement) = self.waiters.announcements.make(queue)
            {
                self.waiters.wake(queue, 1);
                announcements.push(announcement);
            }
        };
        match command {
            Command::SendMessages { queue, messages } => attach(queue, messages.len()),
            Command::Publish { topic, messages } if !self.waiters.is_empty() => {
                let copies: Vec<_> = self.group.read(|state| {
                    state
                        .matching_queues(topic, messages, request.decisions.as_deref())
                        .filter(|(queue, _)| self.waiters.at(queue) > 0)
                        .take(MAX_OFFERS)
                        .map(|(queue, count)| (queue.clone(), count))
                        .collect()
                });
                for (queue, count) in copies {
                    attach(&queue, count);
                }
            }
            _ => {}
        }
        debug_assert!(receives.len() <= MAX_OFFERS, "the limit of attached receives holds for all queues together");
        (receives, announcements)
    }

    /// Whether all messages that a command adds to this queue have a delay.
    fn is_delayed(&self, command: &Command, queue: &QueueKey) -> bool {
        let queue_delay = self.group.read(|state| state.delay(queue));
        let has_delay = |message_delay: Option<Seconds>| message_delay.or(queue_delay) > Some(Seconds(0));
        match command {
            Command::SendMessages { messages, .. } => messages.iter().all(|it| has_delay(it.delay)),
            _ => has_delay(None),
        }
    }

    /// Waits in the queue's list until there may be a message, or the wait ends otherwise. `node` is the receiver's
    /// node for a long poll, and `None` for a `Wait` request.
    async fn wait_in_list(
        &self,
        waiter: &mut Waiter,
        queue: &QueueKey,
        deadline: Instant,
        node: Option<u64>,
    ) -> Result<WaitEnd, ProposeError> {
        let mut leadership = self.group.leadership();
        let initial = *leadership.borrow_and_update();
        if initial.leader != Some(self.group.me()) {
            return Err(ProposeError::NotLeader { leader: initial.leader });
        }
        loop {
            if node.is_some() && self.spread_of(queue).is_some() && !is_injected(Bug::HomeKeepsReceivers) {
                return Ok(waiter.leave().map_or(WaitEnd::AskAgain, |reply| WaitEnd::Message(Some(reply))));
            }
            // The queue is checked after the receiver has joined the list, so that any later message wakes a receiver.
            match self.readiness(queue) {
                Readiness::Now | Readiness::NoQueue => return Ok(WaitEnd::Message(waiter.leave())),
                Readiness::At(at) => self.waiters.wake_at(at, queue),
                Readiness::Empty => {}
            }
            tokio::select! {
                wakeup = waiter.woken() => {
                    if wakeup.is_some() || (node.is_none() && self.waiters.announcements.claim_for_node(queue)) {
                        return Ok(WaitEnd::Message(wakeup));
                    }
                },
                () = sleep_until(deadline) => {
                    return Ok(waiter.leave().map_or(WaitEnd::Deadline, |reply| WaitEnd::Message(Some(reply))));
                }
                changed = leadership.wait_for(|current| *current != initial) => {
                    return Err(ProposeError::NotLeader { leader: changed.ok().and_then(|current| current.leader) });
                }
            }
            let may_be_gone = Lease::current().is_some_and(|it| !it.is_valid());
            if node.is_some_and(|node| may_be_gone || !self.group.can_reach(node)) {
                self.waiters.wake(queue, 1);
                return Ok(WaitEnd::AskAgain);
            }
            waiter.rejoin();
        }
    }

    /// Gets the reply to a long poll's receive: from the entry of a send that has proposed it, or else by proposing it
    /// now.
    async fn complete_receive(&self, poll: &LongPoll, queue: &QueueKey, wakeup: Wakeup) -> Result<Reply, ProposeError> {
        let command = &poll.request.command;
        let reply = if let Some(pending) = wakeup {
            pending.wait().await
        } else {
            self.wake_another_soon(queue);
            if let Some(cluster) = &self.cluster_group {
                self.prepare_queue_group(cluster).await?;
            }
            let request = self.with_byte_limit(poll.request.clone());
            match poll.by.as_ref().and_then(|by| self.refusal(by, command)) {
                Some(refusal) if Box::pin(self.may_deny(request.id)).await? => Ok(Err(refusal)),
                _ => self.group.propose_unread(request).await,
            }
        };
        let reply = self.after_receive(queue, reply).await?;
        if !is_empty(&reply)
            && let Some(counted) = self.counted(command)
        {
            self.statistics.message_counters.count(counted, &reply, self.group.time().now());
        }
        Ok(reply)
    }

    /// Limits a receive to what the memory budget allows. Only the state machine knows which messages it will get.
    fn with_byte_limit(&self, mut request: Box<Request>) -> Box<Request> {
        request.max_bytes = self.space.memory.receive_bytes();
        request
    }

    /// Wakes the next receiver if more messages are visible now or later, and completes the reply.
    async fn after_receive(
        &self,
        queue: &QueueKey,
        reply: Result<Reply<ContentLocation>, ProposeError>,
    ) -> Result<Reply, ProposeError> {
        match self.readiness(queue) {
            Readiness::Now => self.waiters.wake(queue, 1),
            Readiness::At(at) => self.waiters.wake_at(at, queue),
            Readiness::Empty | Readiness::NoQueue => {}
        }
        let reply = self.after_arrival(reply?).await;
        let _reserved = match reply.as_ref().map_or(0, |it| it.received_bytes(|it| it.length as usize)) {
            ..=SMALL_BYTES => None,
            bytes => Some(Box::pin(self.make_room(bytes)).await),
        };
        Ok(self.encryption.decrypt_reply(self.group.read_bodies(reply).await?))
    }

    /// Reserves memory for the bodies of a large reply, and waits for its turn to read them. One publish can answer a
    /// thousand receivers, and reading all their bodies in a row would delay the heartbeats.
    async fn make_room(&self, bytes: u64) -> Reservation {
        let reserved = self.replies.reserve(bytes).await;
        self.admission.admitted_with(bytes).await;
        reserved
    }

    async fn after_deadline(&self, queue: &QueueKey) -> Result<LeaderReply, ProposeError> {
        self.statistics.message_counters.note_receiver(queue, self.group.time().now());
        let confirmed = self.confirm_leadership_within(EMPTY_POLL_DELAY).await;
        // One round of heartbeats can answer thousands of receivers, so their replies pass admission control.
        self.admission.admitted().await;
        confirmed?;
        // As for a short poll, a message may have arrived since.
        Ok(match self.readiness(queue) {
            Readiness::Now => LeaderReply::Ready,
            Readiness::At(_) | Readiness::Empty | Readiness::NoQueue => LeaderReply::nothing(),
        })
    }

    /// Advances the id of a [resumable](RequestId::is_resumable) receive past the ids under which it has found nothing,
    /// since the stored empty replies of those ids would be repeated forever. Each attempt arrives with the receive's
    /// first id.
    pub(super) async fn choose_id(&self, request: &mut Request) -> Result<(), ProposeError> {
        self.ensure_current().await?;
        while self.group.read(|state| state.has_found_nothing(request.id)) {
            request.id.sequence += 1;
        }
        Ok(())
    }

    /// Commits a fence: an empty delete under the id of an earlier attempt of a resumable receive
    /// (`routing/resumable.rs`). The reply is `Exists` if that attempt has taken messages. This neither reads their
    /// bodies, nor waits for its dead letters.
    pub(super) async fn fence(&self, request: Box<Request>) -> Result<LeaderReply, ProposeError> {
        let reply = self.group.propose_unread(request).await?;
        Ok(LeaderReply::Done(reply.map(|outcome| {
            if outcome.has_messages() {
                Outcome::Exists
            } else if outcome.is_fence() {
                Outcome::Each(Vec::new())
            } else {
                Outcome::Received(Vec::new())
            }
        })))
    }

    pub(super) fn has_reply(&self, id: RequestId) -> bool {
        self.group.read(|state| state.has_reply(id))
    }

    fn deadline(&self, queue: &QueueKey, wait_time: Option<Seconds>, waited_millis: u64) -> Instant {
        let already_waited = Duration::from_millis(waited_millis);
        let wait_time = Duration::from_secs(self.wait_time(queue, wait_time).0.into());
        Instant::now() + wait_time.saturating_sub(already_waited)
    }

    fn wait_time(&self, queue: &QueueKey, requested: Option<Seconds>) -> Seconds {
        let wait = requested.or_else(|| self.group.read(|state| state.receive_wait_time(queue)));
        wait.unwrap_or(Seconds(0))
    }

    /// Whether a receive would find a message, as far as this node has applied the log.
    pub(crate) fn readiness(&self, queue: &QueueKey) -> Readiness {
        let now = self.group.time().now();
        self.group.read(|state| state.readiness(queue, now))
    }

    fn wake_another_soon(&self, queue: &QueueKey) {
        self.waiters.wake_another_soon(self.group.time().now(), queue);
    }
}

fn is_empty(reply: &Reply) -> bool {
    matches!(reply, Ok(Outcome::Received(messages)) if messages.is_empty())
}
