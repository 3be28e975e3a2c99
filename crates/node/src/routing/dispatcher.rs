//! The entry point for commands: finds the groups that a command concerns, and has their leaders execute it.
//!
//! A command is retried under one request id until a leader replies or the request timeout has passed, so it takes
//! effect at most once. A command's *home* is the group of the queue or topic that it names. A *partition* is the part
//! of a [spread queue](zonemq_queue::spread) in one group. If a leader replies that this node's view of either is out
//! of date, the command is routed again.

use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::time::Duration;

use futures_util::future::Either;
use tokio::sync::watch;
use tokio::time::timeout;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_edge::body_memory::BodyMemory;
use zonemq_edge::refusal::Refusal;
use zonemq_queue::cluster::requester::Requester;
use zonemq_queue::command::{Command, CommandError, Outcome, Reply};
use zonemq_queue::directory::Directory;
use zonemq_queue::ids::GroupId;
use zonemq_queue::spread::Spread;
use zonemq_raft::{Continuation, LogThrottle, Peers};
use zonemq_requests::RequestIdentity;

use super::groups::Groups;
use super::recovery_orders;
use super::reports::Reports;
use super::resumable;
use super::resumable::NotFenced;
use super::route::Route;
use super::routed_request::RoutedRequest;
use crate::leader::bootstrap_barrier::BootstrapBarrier;
use crate::leader::protocol::LeaderReply;

/// Pause between retries, unless leadership changes.
pub(super) const RETRY_PAUSE: Duration = Duration::from_millis(20);
/// How long the first queues of a new cluster wait for its queue groups. Then they are created in its own group.
const BOOTSTRAP_WAIT: Duration = Duration::from_secs(5);

/// The request has no reply that the client could rely on, usually because its deadline has passed. The request may
/// still take effect.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{reason}")]
pub(crate) struct Unavailable {
    reason: String,
}

impl From<Unavailable> for Refusal {
    fn from(error: Unavailable) -> Refusal {
        Refusal::unavailable(error)
    }
}

impl From<NotFenced> for Unavailable {
    fn from(error: NotFenced) -> Unavailable {
        Unavailable::because(&error.to_string())
    }
}

impl Unavailable {
    pub(super) fn because(reason: &str) -> Unavailable {
        let reason = reason.to_owned();
        Unavailable { reason }
    }

    /// Turns a throttling error into `Unavailable`, for a request that may already be stored in part or by an earlier
    /// attempt. Throttling would tell the client that nothing is stored.
    pub(super) fn if_throttled(reply: Reply) -> Result<Reply, Unavailable> {
        match reply {
            Err(why) if why.is_throttling() && !is_injected(Bug::RefusedAfterAnAttempt) => {
                Err(Unavailable::because(&format!(
                    "The request was not acknowledged, because {why}. An earlier attempt or a part of it may still take effect."
                )))
            }
            reply => Ok(reply),
        }
    }

    pub(super) fn unexpected(reply: &LeaderReply) -> Unavailable {
        Unavailable::because(&format!("The leader has given an unexpected reply: {reply:?}."))
    }
}

/// Sends the commands of this node to their leaders. Clones share all parts.
#[derive(Clone, Debug)]
pub(crate) struct Dispatcher {
    pub(crate) me: u64,
    pub(crate) peers: Peers,
    pub(crate) groups: Arc<Groups>,
    pub(crate) reports: Arc<Reports>,
    /// Whether this node is configured to bootstrap queue groups.
    pub(crate) wants_queue_groups: bool,
    pub(crate) bootstrap_barrier: BootstrapBarrier,
    /// How long a request may take to get the reply of a leader.
    pub(crate) request_timeout: Duration,
    /// Turns true when the node shuts down: receivers stop waiting.
    pub(crate) stopping: watch::Receiver<bool>,
    /// Limits log messages about failed requests.
    pub(crate) failures: Arc<LogThrottle>,
    /// The position of the partition that is tried first next time, as a fraction of 2^32.
    pub(crate) turn: Arc<AtomicU32>,
    /// The memory budget for responses that are being built or written.
    pub(crate) responses: BodyMemory,
}

impl Dispatcher {
    /// Executes a command on the leader. A receive from an empty queue waits first, up to its wait time. `requester` is
    /// the caller, whom the leader checks against access policies, and records for commands that change queues.
    pub(crate) async fn execute(
        &self,
        command: Command,
        requester: Option<Box<Requester>>,
    ) -> Result<Reply, Unavailable> {
        self.execute_borrowed(&command, requester.as_deref()).await
    }

    /// Like [`execute`](Self::execute), for a caller that needs the command afterwards.
    pub(crate) fn execute_borrowed(
        &self,
        command: &Command,
        requester: Option<&Requester>,
    ) -> impl Future<Output = Result<Reply, Unavailable>> {
        self.execute_first(command, requester, None)
    }

    /// Like [`execute_borrowed`](Self::execute_borrowed), under the `identity` that a regional router has given the
    /// request, so that it can be [repeated](super::repeatable) or [resumed](super::resumable) at another node.
    pub(crate) fn execute_first(
        &self,
        command: &Command,
        requester: Option<&Requester>,
        identity: Option<&RequestIdentity>,
    ) -> impl Future<Output = Result<Reply, Unavailable>> {
        // Not `async`, because another level of futures would enlarge that of a send.
        match command {
            Command::ReceiveMessages { queue, wait_time, max_messages, .. } => {
                Either::Left(self.receive(command, requester, identity, queue, *wait_time, u64::from(*max_messages)))
            }
            _ => Either::Right(self.dispatch(command, requester, identity)),
        }
    }

    /// In a new cluster, waits up to some seconds for its rules version, members and key.
    pub(crate) async fn until_bootstrapped(&self) {
        self.bootstrap_barrier.wait(self.groups.cluster()).await;
    }

    /// Waits until a new cluster has recorded its initial nodes, without which it refuses to change its members or to
    /// create queue groups. On a slow machine, this takes longer than the bootstrap barrier waits.
    pub(crate) async fn until_members_recorded(&self) {
        self.until_bootstrapped().await;
        let group = self.groups.cluster();
        let are_recorded = group.wait_for(|_| group.read(|state| state.members().are_known()));
        // After a timeout, the caller's request is refused with the reason.
        let _ = timeout(self.request_timeout, are_recorded).await;
    }

    /// Executes a command in the groups that it concerns.
    pub(super) async fn dispatch(
        &self,
        command: &Command,
        requester: Option<&Requester>,
        identity: Option<&RequestIdentity>,
    ) -> Result<Reply, Unavailable> {
        let requester = requester.filter(|by| by.verified.is_some() || command.changes_queues());
        if matches!(command, Command::CreateQueue { .. } | Command::Topic(_)) && self.awaits_queue_groups() {
            let _ = Box::pin(timeout(BOOTSTRAP_WAIT, self.groups.until_directory())).await;
        }
        let since = resumable::start(identity);
        loop {
            let directory = self.groups.directory();
            let home = self.home_in(directory, command);
            if directory.is_in_force() && self.may_overtake(command) {
                Box::pin(self.await_channels(command)).await?;
            }
            let reply = if !directory.is_in_force() {
                self.execute_under(identity, home, command, requester).await?
            } else if command.spans_groups() {
                Box::pin(self.execute_cross_group(home, command, requester)).await?
            } else if command.confirmation_token().is_some() {
                Box::pin(self.confirm_anywhere(home, command, requester)).await?
            } else if self.names_partitions(command) {
                Box::pin(self.execute_by_keys(home, command, requester)).await?
            } else if let Some(spread) = self.known_spread(command) {
                Box::pin(self.execute_outside_home(command, requester, identity, spread, since)).await?
            } else {
                self.execute_under(identity, home, command, requester).await?
            };
            // The leader may know more than this node: that the queue is spread, or that there are queue groups.
            match (Spread::from_reply(&reply), directory.is_in_force()) {
                (Some(spread), true) => {
                    let second_reply =
                        Box::pin(self.execute_outside_home(command, requester, identity, spread, since)).await?;
                    return if has_stored(&reply) { Unavailable::if_throttled(second_reply) } else { Ok(second_reply) };
                }
                (None, is_in_force) if is_in_force || !matches!(reply, Err(CommandError::NeedsDirectory)) => {
                    return Ok(reply);
                }
                _ => {}
            }
            // Learn the directory of groups, and route the command again.
            Box::pin(self.until_current(self.groups.of_cluster())).await?;
        }
    }

    /// The group of the queue or topic that a command names, or else the cluster's own group.
    pub(super) fn home_in(&self, directory: &Directory, command: &Command) -> &Route {
        let home = command.group(directory);
        self.groups.route(home.unwrap_or(GroupId::CLUSTER))
    }

    /// Whether this is a new cluster that is about to get queue groups.
    pub(crate) fn awaits_queue_groups(&self) -> bool {
        self.groups
            .cluster()
            .read(|state| state.is_new() && (self.wants_queue_groups || state.members().is_bootstrapping()))
    }

    /// Executes a command that also concerns other groups than its own (`home`): a listing, or one that refers to their
    /// queues.
    async fn execute_cross_group(
        &self,
        home: &Route,
        command: &Command,
        requester: Option<&Requester>,
    ) -> Result<Reply, Unavailable> {
        if let Some(limit) = command.limit_across_groups() {
            return self.list(command, limit, requester).await;
        }
        match self.check_references(home, command, requester).await? {
            Some(error) => Ok(Err(error)),
            None if self.has_running_part(command).await? => Ok(Err(CommandError::MoveTaskIsRunning)),
            None => self.execute_group_part(home, command, requester).await,
        }
    }

    /// Executes a command that spans groups in one of them. The caller takes care of the other groups.
    pub(super) async fn execute_group_part(
        &self,
        route: &Route,
        command: &Command,
        requester: Option<&Requester>,
    ) -> Result<Reply, Unavailable> {
        let routed = RoutedRequest::ExecutePart(command, requester, route.session.begin());
        self.until_done(route, &routed).await
    }

    /// Executes a command that concerns no other group than this one.
    pub(crate) fn execute_single_group(
        &self,
        route: &Route,
        command: &Command,
        requester: Option<&Requester>,
    ) -> impl Future<Output = Result<Reply, Unavailable>> {
        self.execute_under(None, route, command, requester)
    }

    /// Like [`execute_single_group`](Self::execute_single_group), under the request id from the regional router if
    /// `identity` covers the command.
    pub(super) fn execute_under(
        &self,
        identity: Option<&RequestIdentity>,
        route: &Route,
        command: &Command,
        requester: Option<&Requester>,
    ) -> impl Future<Output = Result<Reply, Unavailable>> {
        match command {
            Command::ReceiveMessages { .. } => Either::Left(self.receive_in_group(route, command, requester, identity)),
            _ => Either::Right(async move {
                let ticket = route.session.begin().with_id(identity.and_then(|it| it.id_for(command)));
                let routed = RoutedRequest::Execute(command, requester, ticket);
                self.until_done(route, &routed).await
            }),
        }
    }

    /// Has the leader of a group check the references of a command, and the permissions of its caller.
    pub(super) async fn check(
        &self,
        route: &Route,
        command: &Command,
        requester: Option<&Requester>,
    ) -> Result<Reply, Unavailable> {
        self.until_done(route, &RoutedRequest::Check(command, requester)).await
    }

    /// Retries a request that does not wait for messages until there is a reply, or the request timeout has passed.
    pub(super) async fn until_done(&self, route: &Route, routed: &RoutedRequest<'_>) -> Result<Reply, Unavailable> {
        match self.retry_until_reply(route, routed).await? {
            LeaderReply::Done(reply) => Ok(reply),
            other => Err(Unavailable::unexpected(&other)),
        }
    }

    /// Has the leader of a group [catch up](crate::leader::protocol::LeaderRequest::CatchUp) with an entry of the
    /// cluster's own group. Returns the index of the last entry that the leader has applied in the group of `route`.
    pub(super) async fn catch_up(&self, route: &Route, index: u64) -> Result<u64, Unavailable> {
        match self.retry_until_reply(route, &RoutedRequest::CatchUp(index)).await? {
            LeaderReply::Applied(index) => Ok(index),
            other => Err(Unavailable::unexpected(&other)),
        }
    }

    /// Lets a group continue from its replica on a node, or returns the reason why it cannot continue yet.
    pub(crate) async fn continue_group(&self, group: u32, node: u64, how: Continuation) -> Result<(), String> {
        let peers = (node != self.me).then_some(&self.peers);
        recovery_orders::give(&self.groups, peers, node, (group, how)).await
    }
}

/// Whether a send has stored any of its messages.
pub(super) fn has_stored(reply: &Reply) -> bool {
    matches!(reply, Ok(Outcome::Sent(each)) if each.iter().any(Result::is_ok))
}
