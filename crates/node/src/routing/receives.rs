//! Routes a receive: gives it a deadline and memory for its response, and lets it wait at the leader of its group.

use std::time::Duration;

use tokio::time::{Instant, sleep_until};
use zonemq_queue::cluster::requester::Requester;
use zonemq_queue::command::{Command, Reply};
use zonemq_queue::ids::QueueKey;
use zonemq_queue::state::Readiness;
use zonemq_queue::time::Seconds;
use zonemq_requests::{RequestIdentity, RouterId};

use super::dispatcher::{Dispatcher, Unavailable};
use super::resumable;
use super::route::Route;
use super::routed_request::{RoutedRequest, longest_wait};
use crate::leader::pace::Pace;
use crate::leader::protocol::LeaderReply;

/// How long a node that is shutting down waits for the leader to return the messages that its waiting receivers may
/// have been given.
const LAST_ATTEMPT_TIMEOUT: Duration = Duration::from_millis(500);
/// The deadline of a whole receive is this much later than that of a single attempt, so that the attempt's more
/// detailed error comes first.
const DEADLINE_MARGIN: Duration = Duration::from_millis(20);

impl Dispatcher {
    /// Executes a receive within its deadline, once there is memory for its response.
    pub(super) async fn receive(
        &self,
        command: &Command,
        requester: Option<&Requester>,
        identity: Option<&RequestIdentity>,
        queue: &QueueKey,
        wait_time: Option<Seconds>,
        max_messages: u64,
    ) -> Result<Reply, Unavailable> {
        if identity.is_some_and(RequestIdentity::is_repeat) && self.wait_time(queue, wait_time) == Some(Seconds(0)) {
            return Err(Unavailable::because(
                "Another node failed during this receive. Messages that it may have received become visible again \
                 after their visibility timeout. Try again.",
            ));
        }
        let receive = async move {
            match self.large_response(queue, max_messages) {
                Some(bytes) => {
                    let dispatch = move || self.dispatch(command, requester, identity);
                    Box::pin(self.with_response_memory((queue, max_messages), bytes, dispatch)).await
                }
                None => self.dispatch(command, requester, identity).await,
            }
        };
        // A receive can take any number of attempts, each with a request timeout of its own, so it needs an overall
        // deadline.
        tokio::select! {
            biased;
            reply = receive => match reply {
                Ok(Ok(it)) if it.is_fence() => Err(Unavailable::because("This receive has moved to another node.")),
                reply => reply,
            },
            () = self.until_overdue(queue, wait_time, identity) => Err(Unavailable::because(
                "The receive did not finish within its wait time and the request timeout. Messages that it may have \
                 received become visible again after their visibility timeout. Try again.",
            )),
        }
    }

    /// The wait time of a receive: the `requested` one, or else the queue's default if this node has a replica that
    /// knows it.
    fn wait_time(&self, queue: &QueueKey, requested: Option<Seconds>) -> Option<Seconds> {
        requested.or_else(|| {
            let replica = self.groups.route_to_queue(queue).local_service()?;
            replica.group.read(|state| state.receive_wait_time(queue))
        })
    }

    /// Resolves when a receive that has just arrived has used up its wait time and the request timeout.
    async fn until_overdue(&self, queue: &QueueKey, requested: Option<Seconds>, identity: Option<&RequestIdentity>) {
        let overdue = resumable::start(identity) + self.request_timeout + DEADLINE_MARGIN;
        // This is done twice, because this node may not have applied a change of the queue's wait time yet.
        for _ in 0..2 {
            sleep_until(overdue + longest_wait(self.wait_time(queue, requested))).await;
        }
    }

    /// Executes a receive in one group: fences its earlier attempts if it was resumed, and waits for messages.
    pub(super) async fn receive_in_group(
        &self,
        route: &Route,
        command: &Command,
        requester: Option<&Requester>,
        identity: Option<&RequestIdentity>,
    ) -> Result<Reply, Unavailable> {
        let id = identity.and_then(|it| it.id_for(command));
        let since = resumable::start(identity);
        if let Command::ReceiveMessages { queue, .. } = command
            && identity.is_some_and(RequestIdentity::is_repeat)
        {
            let session = &route.session;
            let execute = |route, fence, attempt: RequestIdentity| async move {
                let routed = RoutedRequest::Execute(&fence, None, session.begin().with_id(attempt.id_for(&fence)));
                self.until_done(route, &routed).await
            };
            if let Some((attempt, _)) = Box::pin(resumable::fence_earlier(identity, queue, &[route], execute)).await? {
                let routed =
                    RoutedRequest::Execute(command, requester, session.begin().with_id(attempt.id_for(command)));
                return Box::pin(self.until_done(route, &routed)).await;
            }
        }
        if should_wait_first(route, command, requester) {
            self.groups.of_cluster().admission.admitted().await;
        } else {
            let routed = RoutedRequest::Execute(command, requester, route.session.begin().with_id(id));
            match self.retry_until_reply(route, &routed).await? {
                LeaderReply::Done(reply) => return Ok(reply),
                LeaderReply::NothingYet => Pace::since(since).after_empty_attempt().await,
                other => return Err(Unavailable::unexpected(&other)),
            }
        }
        Box::pin(self.long_poll(route, command, requester, id, since)).await
    }

    /// Hands a receive to the leader, which executes it once there is a message.
    async fn long_poll(
        &self,
        route: &Route,
        command: &Command,
        requester: Option<&Requester>,
        id: Option<RouterId>,
        since: Instant,
    ) -> Result<Reply, Unavailable> {
        let mut ticket = route.session.begin_alone().with_id(id);
        let mut pace = Pace::since(since);
        loop {
            let routed = RoutedRequest::LongPoll {
                command,
                requester,
                ticket: &ticket,
                node: self.me,
                since,
                last_until: self.stopping.borrow().then(|| Instant::now() + LAST_ATTEMPT_TIMEOUT),
            };
            match self.retry_until_reply(route, &routed).await? {
                LeaderReply::Done(reply) => return Ok(reply),
                LeaderReply::NothingYet => ticket = route.session.begin_alone().with_id(id),
                LeaderReply::Ready => {}
                other => return Err(Unavailable::unexpected(&other)),
            }
            pace.after_empty_attempt().await;
        }
    }
}

/// Whether a receiver should wait before its first attempt: it names a wait time and no attempt id, and this node has a
/// replica that knows of no visible message. A receiver that the replica's policies deny does not wait, so that it is
/// rejected at once.
fn should_wait_first(route: &Route, command: &Command, requester: Option<&Requester>) -> bool {
    let Command::ReceiveMessages { queue, wait_time: Some(Seconds(1..)), attempt_id: None, .. } = command else {
        return false;
    };
    route.local_service().is_some_and(|replica| {
        matches!(replica.readiness(queue), Readiness::Empty | Readiness::At(_))
            && requester.is_none_or(|by| replica.allows(by, command).is_ok())
    })
}
