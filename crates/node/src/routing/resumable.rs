//! A waiting receive that the regional router, the proxy in front of the nodes, can move to another node if its node
//! fails.
//!
//! Each attempt has one request id for all groups. Before it takes messages, it fences the earlier attempts: it commits
//! an empty delete under each of their ids, in each partition. A group executes an id only once. So either the fence finds
//! the stored reply with the messages of that attempt, or that attempt can take none any more, however late it arrives.

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::time::Instant;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::command::{Command, CommandError, Outcome, Reply};
use zonemq_queue::ids::QueueKey;
use zonemq_queue::time::Seconds;
use zonemq_requests::Resumable;

use super::route::Route;
use crate::leader::protocol::LeaderRequest;

/// The most fences for one attempt in one group. An attempt that finds nothing can go on with its next id each time.
const MAX_FENCES: usize = 8;

tokio::task_local! {
    static CURRENT: Option<Resumable>;
}

/// Runs `request` with this identity, which all its receives that may wait then share.
pub(crate) fn scope<F: Future>(receive: Option<Resumable>, request: F) -> impl Future<Output = F::Output> {
    CURRENT.scope(receive, request)
}

fn current() -> Option<Resumable> {
    CURRENT.try_with(|it| *it).ok().flatten()
}

/// Whether another node has had the running request before.
pub(super) fn is_resumed() -> bool {
    current().is_some_and(|it| it.moves > 0)
}

/// When the first attempt of the running request began, or now if it is not resumable. Valid only just after its
/// arrival.
pub(super) fn start() -> Instant {
    let now = Instant::now();
    let waited = current().map(|it| it.waited);
    waited.and_then(|it| now.checked_sub(it)).unwrap_or(now)
}

/// Fences the earlier attempts of the running receive in these groups. `execute` commits one fence. Returns the
/// attempt that has taken messages, and its group. Fails if none is found, and some group could not be fenced.
pub(super) async fn fence_earlier<'r, E: From<NotFenced>, F: Future<Output = Result<Reply, E>>>(
    queue: &QueueKey,
    routes: &[&'r Route],
    execute: impl Fn(&'r Route, Command) -> F,
) -> Result<Option<(Resumable, &'r Route)>, E> {
    let execute = &execute;
    let fence = |attempt, route| async move {
        for _ in 0..MAX_FENCES {
            let queue = queue.clone();
            let handles = Vec::new();
            let command = Command::DeleteMessages { queue, handles };
            match scope(Some(attempt), execute(route, command)).await? {
                Ok(Outcome::Exists) => return Ok(Some((attempt, route))),
                Ok(it) if it.is_fence() => return Ok(None),
                // The attempt was faster, found nothing, and may go on with its next id.
                Ok(_) | Err(CommandError::OverLimit) => {}
                // The queue is not here. The receive itself will get the same error.
                Err(CommandError::QueueDoesNotExist | CommandError::NeedsDirectory) => {
                    return Ok(None);
                }
                Err(_) => break,
            }
        }
        Err(E::from(NotFenced(route.id.0)))
    };
    let mut fences = FuturesUnordered::new();
    if let Some(current) = self::current()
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

/// Gives the request id of the running attempt to its waiting receive or its fence. Other requests keep their ids.
pub(super) fn identify(attempt: &mut LeaderRequest) {
    if let Some(Resumable { id, moves, .. }) = current()
        && let Some(request) = attempt.proposal_mut()
        && match &request.command {
            Command::ReceiveMessages { wait_time, .. } => *wait_time != Some(Seconds(0)),
            Command::DeleteMessages { handles, .. } => handles.is_empty(),
            _ => false,
        }
        && !is_injected(Bug::ResumedUnderANewId)
    {
        request.id = id;
        request.finished_below = id.sequence;
        request.id.sequence += moves * Resumable::IDS_PER_ATTEMPT;
    }
}

/// An earlier attempt cannot be fenced in this group.
#[derive(Debug, thiserror::Error)]
#[error(
    "A node failed during this receive, and group {0} cannot tell whether it has handed out messages. The request may \
     be sent again."
)]
pub(super) struct NotFenced(pub(super) u32);
