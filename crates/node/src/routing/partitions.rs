//! Executes commands in the partitions of a [spread queue](zonemq_queue::spread).
//!
//! A spread queue has one *partition* in each of several Raft groups. Its *home* is the group that its name maps to,
//! which decides whether the queue exists.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;

use futures_util::future::try_join_all;
use tokio::time::{Instant, sleep};
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::cluster::requester::Requester;
use zonemq_queue::command::{Command, CommandError, Outcome, Reply};
use zonemq_queue::ids::{GroupId, QueueKey};
use zonemq_queue::spread::Spread;
use zonemq_requests::RequestIdentity;

use super::dispatcher::{Dispatcher, RETRY_PAUSE, Unavailable};
use super::reach::REACH_CHECK_PAUSE;
use super::route::{REPORT_TTL, Route};
use super::routed_request::RoutedRequest;
use crate::leader::protocol::LeaderReply;

/// 2^32 divided by the golden ratio, as in Fibonacci hashing. Unlike with round robin, every nth choice also visits all
/// partitions, which a consumer that polls n queues in turn needs.
const TURN_STEP: u32 = 0x9e37_79b9;

/// A spread queue as this node knows it, and the caller (`by`) of a request to it.
#[derive(Clone, Copy)]
pub(super) struct Partitions<'r> {
    pub(super) dispatcher: &'r Dispatcher,
    pub(super) queue: &'r QueueKey,
    pub(super) spread: Spread,
    pub(super) by: Option<&'r Requester>,
    /// The identity of a receive that a regional router can resume at another node.
    pub(super) identity: Option<&'r RequestIdentity>,
}

impl<'r> Partitions<'r> {
    pub(super) fn home(self) -> &'r Route {
        self.dispatcher.groups.route_to_queue(self.queue)
    }

    /// All partitions, the home first.
    pub(super) fn all(self) -> impl Iterator<Item = &'r Route> {
        let groups = &self.dispatcher.groups;
        let all = groups.directory().partitions_of(self.queue);
        all.map(|group| groups.route(group))
    }

    /// The partitions whose leader this node reaches, or all if it reaches none. The list is rotated, so that
    /// successive calls begin with all partitions about equally often.
    pub(super) fn in_turn(self) -> Vec<&'r Route> {
        let serving = self.all().filter(|it| self.dispatcher.groups.reaches(it));
        let mut routes: Vec<&Route> = serving.collect();
        if routes.is_empty() {
            routes.extend(self.all());
        }
        // Scale the upper 16 bits of the counter to a position in the list.
        let fraction = self.dispatcher.turn.fetch_add(TURN_STEP, Relaxed) >> 16;
        let first = (fraction as usize * routes.len()) >> 16;
        routes.rotate_left(first);
        routes
    }

    /// Executes a command in one partition. The reply is `QueueDoesNotExist` only if the queue is gone. If only the
    /// partition is missing, the command is repeated there until the request timeout, under the same id, since an
    /// earlier attempt may still take effect. A receive without an earlier attempt gets `NothingYet` instead: a missing
    /// partition has no messages, and under overload it can take longer to arrive than a receive may last.
    pub(super) async fn attempt(self, route: &Route, command: &Command) -> Result<LeaderReply, Unavailable> {
        let dispatcher = self.dispatcher;
        let since = Instant::now();
        let ticket = route.session.begin().with_id(self.identity.and_then(|it| it.id_for(command)));
        let request = RoutedRequest::ToPartition(self.spread, command, self.by, ticket);
        loop {
            match dispatcher.retry_until_reply(route, &request).await? {
                LeaderReply::Done(Err(CommandError::QueueDoesNotExist | CommandError::NeedsDirectory)) => {}
                reply => return Ok(reply),
            }
            let queue = self.queue.clone();
            let lookup = Command::GetQueueUrl { queue };
            let at_home = dispatcher.check(self.home(), &lookup, None).await?;
            if !matches!(at_home, Err(CommandError::IsSpread(it)) if it.id == self.spread.id) {
                return Ok(LeaderReply::Done(Err(CommandError::QueueDoesNotExist)));
            } else if matches!(command, Command::ReceiveMessages { .. })
                && !request.was_repeated()
                && !is_injected(Bug::MissingPartitionAwaited)
            {
                return Ok(LeaderReply::NothingYet);
            } else if since.elapsed() >= dispatcher.request_timeout {
                return Err(Unavailable::because(&format!(
                    "Queue group {} has not got its partition of the queue yet. The request may be sent again.",
                    route.id.0
                )));
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    /// Like [`attempt`](Self::attempt), for a request that another partition could serve. It fails early if the group
    /// is known to have lost its majority while this node reaches another partition, so that the client's next attempt
    /// goes elsewhere.
    pub(super) async fn attempt_while_served(
        self,
        route: &Route,
        command: &Command,
    ) -> Result<LeaderReply, Unavailable> {
        let groups = &self.dispatcher.groups;
        let is_avoidable = || !groups.reaches(route) && self.all().any(|it| groups.reaches(it));
        let lost = async {
            // Give an election a moment. It has failed once the group's last report has expired. The cluster's own
            // group sends no reports, so it gets that whole time up front.
            sleep(if route.id.0 == 0 { REPORT_TTL } else { REACH_CHECK_PAUSE }).await;
            while !is_avoidable() || route.current_report().is_some() {
                sleep(REACH_CHECK_PAUSE).await;
            }
        };
        tokio::select! {
            biased;
            reply = self.attempt(route, command) => reply,
            () = lost => Err(Unavailable::because(&format!(
                "The partition of the queue in group {} has lost its leader. The request was not acknowledged, but may \
                 still take effect. If it is sent again, it goes to another partition.",
                route.id.0
            ))),
        }
    }

    /// Waits until this node reaches all of these partitions, and fails after the request timeout. The reply is
    /// `StorageFull` if one of them has last reported that it refuses sends. So a batch that needs several partitions
    /// changes none of them while one is known to be down.
    pub(super) async fn until_all_take_sends(self, routes: &[&Route]) -> Result<Reply, Unavailable> {
        let deadline = Instant::now() + self.dispatcher.request_timeout;
        while let Some(lost) = routes.iter().find(|it| !self.dispatcher.groups.reaches(it)) {
            if Instant::now() >= deadline {
                return Err(Unavailable::because(&format!(
                    "The partition of the queue in group {} has no leader. No message of the batch was stored.",
                    lost.id.0
                )));
            }
            sleep(RETRY_PAUSE).await;
        }
        let is_full = routes.iter().any(|it| it.last_report().is_some_and(|it| it.refuses_sends));
        Ok(if is_full { Err(CommandError::StorageFull) } else { Ok(Outcome::Done) })
    }

    /// Whether a partition was at its limit of messages in flight a moment ago.
    pub(super) fn is_at_in_flight_limit(self, route: &Route) -> bool {
        route.at_in_flight_limit.borrow().contains(self.queue)
    }

    /// Executes a command that is not a receive in one partition.
    pub(super) async fn execute(self, route: &Route, command: &Command) -> Result<Reply, Unavailable> {
        done(self.attempt(route, command).await?)
    }

    /// Executes a command in each of these partitions, and merges the outcomes. If a partition replies with an error,
    /// that is the result. Returns `None` if `routes` is empty.
    pub(super) async fn execute_in(
        self,
        routes: impl Iterator<Item = &'r Route>,
        command: &Command,
    ) -> Result<Option<Reply>, Unavailable> {
        let replies = try_join_all(routes.map(|route| self.execute(route, command))).await?;
        Ok(replies.into_iter().reduce(|all, part| {
            let mut all = all?;
            all.merge_partition(part?);
            Ok(all)
        }))
    }
}

/// Unwraps the reply to a command that does not wait for messages.
pub(super) fn done(reply: LeaderReply) -> Result<Reply, Unavailable> {
    match reply {
        LeaderReply::Done(reply) => Ok(reply),
        other => Err(Unavailable::unexpected(&other)),
    }
}

/// Groups the `positions` of a batch by the Raft group to which each belongs.
pub(super) fn split(
    positions: impl Iterator<Item = usize>,
    group_of: impl Fn(usize) -> GroupId,
) -> BTreeMap<GroupId, Vec<usize>> {
    let mut parts: BTreeMap<GroupId, Vec<usize>> = BTreeMap::new();
    for position in positions {
        parts.entry(group_of(position)).or_default().push(position);
    }
    parts
}

/// The elements at these positions.
pub(super) fn pick<T: Clone>(all: &[T], positions: &[usize]) -> Vec<T> {
    positions.iter().map(|at| all[*at].clone()).collect()
}
