//! Routes requests to the leader of their group, on this node or one hop away, and retries with the same request id
//! until the deadline.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until};
use zonemq_planted::{Bug, is_planted};
use zonemq_queue::cluster::asked_by::AskedBy;
use zonemq_queue::cluster::rules::Rules;
use zonemq_queue::command::{Command, Outcome, Reply};
use zonemq_queue::ids::QueueKey;
use zonemq_queue::state::{Readiness, State};
use zonemq_queue::time::Seconds;
use zonemq_raft::{Group, LogThrottle, Peers};

use super::forwarding;
use super::groups::Groups;
use crate::leader::bootstrap_barrier::BootstrapBarrier;
use crate::leader::protocol::{LeaderReply, LeaderRequest, WaitingReceiver};
use crate::leader::request_ids::Ticket;
use crate::leader::service::LeaderService;

/// SQS's maximum wait time.
const MAX_WAIT: Duration = Duration::from_secs(20);
/// Pause between retries, unless leadership changes.
const RETRY_PAUSE: Duration = Duration::from_millis(20);

/// There was no reply before the deadline. The request may still take effect.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{reason}")]
pub(crate) struct Unavailable {
    reason: String,
}

impl Unavailable {
    pub(super) fn because(reason: &str) -> Unavailable {
        let reason = reason.to_owned();
        Unavailable { reason }
    }

    fn unexpected(reply: &LeaderReply) -> Unavailable {
        Unavailable::because(&format!(
            "The leader has given an unexpected reply: {reply:?}."
        ))
    }
}

/// Routes the requests of this node.
#[derive(Debug)]
pub(crate) struct Router {
    pub(crate) me: u64,
    pub(crate) peers: Peers,
    pub(crate) groups: Groups,
    pub(crate) bootstrap_barrier: BootstrapBarrier,
    /// Time to find a leader with a majority.
    pub(crate) request_timeout: Duration,
    /// Turns true when the node shuts down: receivers stop waiting.
    pub(crate) stopping: watch::Receiver<bool>,
    /// Limits log messages about failed requests.
    pub(crate) failures: LogThrottle,
}

/// A request to the leader, before it gets its form for one attempt.
enum RoutedRequest<'c> {
    Execute(&'c Command, Option<&'c AskedBy>, Ticket),
    Check(&'c Command, Option<&'c AskedBy>),
    CatchUp(u64),
    Wait {
        queue: &'c QueueKey,
        wait_time: Option<Seconds>,
        since: Instant,
    },
}

impl RoutedRequest<'_> {
    /// The request of one attempt. A command has the same id each time.
    fn request(&self) -> LeaderRequest {
        match self {
            RoutedRequest::Execute(command, asked_by, ticket) => {
                let request = ticket.request((*command).clone());
                match asked_by {
                    Some(by) => LeaderRequest::ExecuteFor(Box::new((*by).clone()), request),
                    None => LeaderRequest::Execute(request),
                }
            }
            RoutedRequest::CatchUp(index) => LeaderRequest::CatchUp(*index),
            RoutedRequest::Check(command, asked_by) => LeaderRequest::Check(
                asked_by.cloned().map(Box::new),
                Box::new((*command).clone()),
            ),
            RoutedRequest::Wait {
                queue,
                wait_time,
                since,
            } => LeaderRequest::Wait(Box::new(WaitingReceiver {
                queue: (*queue).clone(),
                wait_time: *wait_time,
                waited_millis: u64::try_from(since.elapsed().as_millis()).unwrap_or(u64::MAX),
            })),
        }
    }

    /// Additional time beyond the request timeout.
    fn extra_time(&self) -> Duration {
        match self {
            RoutedRequest::Execute(..) | RoutedRequest::Check(..) | RoutedRequest::CatchUp(_) => {
                Duration::ZERO
            }
            RoutedRequest::Wait {
                wait_time, since, ..
            } => {
                let wait = wait_time.map_or(MAX_WAIT, |wait| Duration::from_secs(wait.0.into()));
                wait.saturating_sub(since.elapsed())
            }
        }
    }
}

impl Router {
    /// Executes a command on the leader. A receive from an empty queue waits first, up to its wait time. The caller
    /// of a change of queues is recorded once the rules allow it.
    pub(crate) async fn execute(
        &self,
        command: Command,
        asked_by: Option<Box<AskedBy>>,
    ) -> Result<Reply, Unavailable> {
        let asked_by = asked_by.filter(|by| {
            (by.proven.is_some() || command.changes_queues()) && self.records_callers()
        });
        let asked_by = asked_by.as_deref();
        if self.groups.are_several() {
            if let Some(limit) = command.limit_across_groups() {
                return Box::pin(self.list(&command, limit, asked_by)).await;
            }
            if command.changes_queues()
                && let Some(error) = Box::pin(self.objection(&command, asked_by)).await?
            {
                return Ok(Err(error));
            }
        }
        let service = self.groups.of_command(&command);
        self.execute_in(service, command, asked_by).await
    }

    /// Executes a command in this group, whatever it names.
    pub(crate) async fn execute_in(
        &self,
        service: &LeaderService,
        command: Command,
        asked_by: Option<&AskedBy>,
    ) -> Result<Reply, Unavailable> {
        let since = Instant::now();
        // Unauthorized receivers are rejected without waiting.
        let is_allowed = asked_by.is_none_or(|by| service.allows(by, &command).is_ok());
        let mut waits = is_allowed && should_wait_first(service, &command);
        if waits {
            service.admission.admitted().await;
        }
        loop {
            let routed = match &command {
                Command::ReceiveMessages {
                    queue, wait_time, ..
                } if waits => RoutedRequest::Wait {
                    queue,
                    wait_time: *wait_time,
                    since,
                },
                command => RoutedRequest::Execute(command, asked_by, service.session.begin()),
            };
            match self.retry_until_reply(service, &routed).await? {
                LeaderReply::Done(reply) => return Ok(reply),
                LeaderReply::NothingYet => waits = true,
                LeaderReply::Ready => waits = false,
                other @ LeaderReply::Applied(_) => return Err(Unavailable::unexpected(&other)),
            }
        }
    }

    /// Has the leader of a group [check a command](State::check_mentions) and the permissions of its caller.
    pub(super) async fn check(
        &self,
        service: &LeaderService,
        command: &Command,
        asked_by: Option<&AskedBy>,
    ) -> Result<Reply, Unavailable> {
        let routed = RoutedRequest::Check(command, asked_by);
        match self.retry_until_reply(service, &routed).await? {
            LeaderReply::Done(reply) => Ok(reply),
            other => Err(Unavailable::unexpected(&other)),
        }
    }

    /// Has the leader of a group [catch up](LeaderRequest::CatchUp) with an entry of the cluster's own group. Returns
    /// the last entry that it has applied in its group.
    pub(super) async fn catch_up(
        &self,
        service: &LeaderService,
        index: u64,
    ) -> Result<u64, Unavailable> {
        match self
            .retry_until_reply(service, &RoutedRequest::CatchUp(index))
            .await?
        {
            LeaderReply::Applied(index) => Ok(index),
            other => Err(Unavailable::unexpected(&other)),
        }
    }

    /// Whether the current rules support topics. In a new cluster, waits until the rules are settled.
    pub(crate) async fn supports_topics(&self) -> bool {
        self.rules_support(Rules::know_topics).await
    }

    /// Whether the current rules support access keys. In a new cluster, waits as well.
    pub(crate) async fn supports_access_keys(&self) -> bool {
        self.rules_support(Rules::know_access_keys).await
    }

    /// Whether the current rules support encryption and shared secrets.
    pub(crate) async fn supports_encryption(&self) -> bool {
        self.rules_support(Rules::know_encryption).await
    }

    async fn rules_support(&self, enough: fn(Rules) -> bool) -> bool {
        let group = self.groups.cluster();
        let is_supported = || group.read(|state| enough(state.cluster().rules));
        if !is_supported() {
            self.bootstrap_barrier.wait(group).await;
        }
        is_supported()
    }

    /// Every node supports the rules that are in force here.
    fn records_callers(&self) -> bool {
        let rules = |state: &State| state.cluster().rules;
        self.groups.cluster().read(rules).record_requesters()
    }

    /// Retries until there is a reply.
    async fn retry_until_reply(
        &self,
        service: &LeaderService,
        routed: &RoutedRequest<'_>,
    ) -> Result<LeaderReply, Unavailable> {
        let deadline = Instant::now() + self.request_timeout + routed.extra_time();
        let mut leadership = service.group.leadership();
        let mut last_error = None;
        loop {
            let leader = leadership.borrow_and_update().leader;
            tokio::select! {
                // A request is nearly always woken by its reply, and then polls nothing else.
                biased;
                result = self.attempt(service, leader, routed) => match result {
                    Ok(reply) => return Ok(reply),
                    Err(reason) => {
                        tracing::debug!(%reason, "an attempt failed");
                        last_error = Some(reason);
                    }
                },
                // The attempt may hang on a failed leader; the next one has the same id. If the group has ended,
                // leadership does not change any more, and only the deadline ends the loop.
                Ok(()) = leadership.changed() => continue,
                () = self.stopped(), if matches!(routed, RoutedRequest::Wait { .. }) => {
                    return Ok(LeaderReply::Done(Ok(Outcome::Received(Vec::new()))));
                }
                () = sleep_until(deadline) => return Err(self.unavailable(&service.group, leader, last_error)),
            }
            tokio::select! {
                Ok(()) = leadership.changed() => {}
                () = sleep(RETRY_PAUSE) => {}
                () = sleep_until(deadline) => return Err(self.unavailable(&service.group, leader, last_error)),
            }
        }
    }

    /// Resolves when the node shuts down.
    async fn stopped(&self) {
        // An error means that the node is gone.
        let _ = self.stopping.clone().wait_for(|stopping| *stopping).await;
    }

    async fn attempt(
        &self,
        service: &LeaderService,
        leader: Option<u64>,
        routed: &RoutedRequest<'_>,
    ) -> Result<LeaderReply, String> {
        let with_new_id = match routed {
            RoutedRequest::Execute(command, by, _) if is_planted(Bug::RetryUnderANewId) => Some(
                RoutedRequest::Execute(command, *by, service.session.begin()),
            ),
            _ => None,
        };
        let request = || with_new_id.as_ref().unwrap_or(routed).request();
        match leader {
            // There is no leader to try. The caller waits for a change of leadership.
            None => std::future::pending().await,
            Some(node) if node == self.me => {
                let served = service.serve(request()).await;
                served.map_err(|error| error.to_string())
            }
            Some(node) => {
                Box::pin(forwarding::to_leader(
                    &self.peers,
                    node,
                    service.group.id(),
                    &request(),
                ))
                .await
            }
        }
    }

    fn unavailable(
        &self,
        group: &Group,
        leader: Option<u64>,
        last_error: Option<String>,
    ) -> Unavailable {
        let voters = group.members().all_voters().len();
        let majority = voters / 2 + 1;
        let seconds = self.request_timeout.as_secs_f64();
        let reason = match leader {
            None => format!(
                "There is no leader: for {seconds} s this node (n{}) has not heard of a majority ({majority} of {voters}) of the cluster's nodes. The request was not acknowledged; it may be sent again.",
                self.me
            ),
            Some(leader) => {
                let why =
                    last_error.map_or_else(String::new, |why| format!(" The last try: {why}."));
                format!(
                    "The leader (n{leader}) could not make the request durable on a majority ({majority} of {voters}) of the cluster's nodes within {seconds} s.{why} The request was not acknowledged, but may still take effect."
                )
            }
        };
        if self.failures.admits(&reason) {
            tracing::warn!(
                reason,
                "requests fail: /health shows which nodes can serve them, and the logs of the others show why"
            );
        }
        Unavailable { reason }
    }
}

/// Whether a receiver should wait before its first attempt: it allows waiting, and no message is known here.
fn should_wait_first(service: &LeaderService, command: &Command) -> bool {
    match command {
        Command::ReceiveMessages {
            queue,
            wait_time: Some(Seconds(1..)),
            attempt_id: None,
            ..
        } => match service.readiness(queue) {
            Readiness::Empty | Readiness::At(_) => true,
            Readiness::Now | Readiness::NoQueue => false,
        },
        _ => false,
    }
}
