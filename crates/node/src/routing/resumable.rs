//! A waiting receive that the regional router can move to another node.
//!
//! Each attempt has one request id for all groups. Before it takes messages, it fences the earlier attempts: it commits
//! an empty delete under each of their ids, in each partition. A group executes an id only once. So either the fence finds
//! the stored reply with the messages of that attempt, or that attempt can take none any more, however late it arrives.

use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::time::Instant;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::command::{Command, CommandError, Outcome, Reply};
use zonemq_queue::ids::{QueueKey, RequestId};
use zonemq_queue::time::Seconds;

use super::route::Route;
use crate::leader::protocol::LeaderRequest;

/// For one attempt and one group. A leader of release 0.3 repeats a reply without messages for ever.
const MAX_FENCES: usize = 8;

tokio::task_local! {
    static CURRENT: Option<Resumable>;
}

/// What the router tells a node about a receive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Resumable {
    /// That of its first attempt.
    pub(crate) id: RequestId,
    /// The number of earlier attempts.
    pub(crate) moves: u64,
    /// The time since the first attempt began.
    pub(crate) waited: Duration,
}

impl Resumable {
    /// The leader uses the next one after each stored reply without messages.
    const IDS_PER_ATTEMPT: u64 = 2_048;
    pub(crate) const MAX_MOVES: u64 = RequestId::PER_RESUMABLE / Resumable::IDS_PER_ATTEMPT - 1;

    /// Runs a request. All its receives that may wait count as one.
    pub(crate) fn scope<F: Future>(
        receive: Option<Resumable>,
        request: F,
    ) -> impl Future<Output = F::Output> {
        CURRENT.scope(receive, request)
    }

    fn current() -> Option<Resumable> {
        CURRENT.try_with(|it| *it).ok().flatten()
    }

    /// Whether another node has had the running request before.
    pub(super) fn is_resumed() -> bool {
        Resumable::current().is_some_and(|it| it.moves > 0)
    }

    /// When the running request has begun, if it has just arrived here.
    pub(super) fn start() -> Instant {
        let (now, waited) = (Instant::now(), Resumable::current().map(|it| it.waited));
        waited.and_then(|it| now.checked_sub(it)).unwrap_or(now)
    }

    /// Fences the earlier attempts of the running receive in these groups, by commands that `execute` commits. Returns
    /// the attempt that has taken messages, and where. Fails if it finds none, and a group cannot tell.
    pub(super) async fn fence_earlier<
        'r,
        E: From<NotFenced>,
        F: Future<Output = Result<Reply, E>>,
    >(
        queue: &QueueKey,
        routes: &[&'r Route],
        execute: impl Fn(&'r Route, Command) -> F,
    ) -> Result<Option<(Resumable, &'r Route)>, E> {
        let execute = &execute;
        let fence = |attempt, route| async move {
            for _ in 0..MAX_FENCES {
                let (queue, handles) = (queue.clone(), Vec::new());
                let command = Command::DeleteMessages { queue, handles };
                match Resumable::scope(Some(attempt), execute(route, command)).await? {
                    Ok(Outcome::Exists) => return Ok(Some((attempt, route))),
                    // A leader of release 0.3 returns the stored reply itself.
                    Ok(it) if it.has_messages() => return Ok(Some((attempt, route))),
                    Ok(it) if it.is_fence() => return Ok(None),
                    // The attempt was faster, found nothing, and may go on with its next id.
                    Ok(_) | Err(CommandError::OverLimit) => {}
                    // The receive itself gets this reply next.
                    Err(CommandError::QueueDoesNotExist | CommandError::NeedsDirectory) => {
                        return Ok(None);
                    }
                    Err(_) => break,
                }
            }
            Err(E::from(NotFenced(route.id.0)))
        };
        let mut fences = FuturesUnordered::new();
        if let Some(current) = Resumable::current()
            && !is_injected(Bug::ResumedOvertakesAttempt)
        {
            for moves in 0..current.moves {
                for route in routes {
                    fences.push(fence(Resumable { moves, ..current }, *route));
                }
            }
        }
        let mut result = Ok(None);
        while let Some(found) = fences.next().await {
            match found {
                Ok(Some(_)) => return found,
                Ok(None) => {}
                Err(_) => result = found,
            }
        }
        result
    }

    /// Gives the id of the running attempt to its receive, or to its fence.
    pub(super) fn identify(attempt: &mut LeaderRequest) {
        if let Some(Resumable { id, moves, .. }) = Resumable::current()
            && let Some(request) = attempt.proposal_mut()
            && match &request.command {
                Command::ReceiveMessages { wait_time, .. } => *wait_time != Some(Seconds(0)),
                Command::DeleteMessages { handles, .. } => handles.is_empty(),
                _ => false,
            }
            && !is_injected(Bug::ResumedUnderANewId)
        {
            (request.id, request.finished_below) = (id, id.sequence);
            request.id.sequence += moves * Resumable::IDS_PER_ATTEMPT;
        }
    }
}

/// An earlier attempt cannot be fenced in this group.
#[derive(Debug, thiserror::Error)]
#[error(
    "A node failed during this receive, and group {0} cannot tell whether it has handed out messages. The request may \
     be sent again."
)]
pub(super) struct NotFenced(pub(super) u32);
