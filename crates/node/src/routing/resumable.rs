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
use zonemq_requests::{RequestIdentity, Resumable};

use super::route::Route;

/// The maximum number of fences for one attempt in one group. Several may be needed, because an attempt that finds
/// nothing continues with its next id.
const MAX_FENCES: usize = 8;

/// When the first attempt of a receive began, or now for any other request. Valid only just after the request's arrival.
pub(super) fn start(identity: Option<&RequestIdentity>) -> Instant {
    let now = Instant::now();
    match identity {
        Some(RequestIdentity::Receive(receive)) => now.checked_sub(receive.waited).unwrap_or(now),
        _ => now,
    }
}

/// Fences the earlier attempts of a receive in these groups. `execute` commits a fence under the id of an attempt. Returns the
/// attempt that has taken messages, and its group. Fails if none is found, and some group could not be fenced.
pub(super) async fn fence_earlier<'r, E: From<NotFenced>, F: Future<Output = Result<Reply, E>>>(
    identity: Option<&RequestIdentity>,
    queue: &QueueKey,
    routes: &[&'r Route],
    execute: impl Fn(&'r Route, Command, RequestIdentity) -> F,
) -> Result<Option<(RequestIdentity, &'r Route)>, E> {
    let execute = &execute;
    let fence = |attempt, route| async move {
        for _ in 0..MAX_FENCES {
            let queue = queue.clone();
            let handles = Vec::new();
            let command = Command::DeleteMessages { queue, handles };
            match execute(route, command, attempt).await? {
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
    if let Some(RequestIdentity::Receive(current)) = identity
        && !is_injected(Bug::ResumedOvertakesAttempt)
    {
        for moves in 0..current.moves {
            for route in routes {
                fences.push(fence(RequestIdentity::Receive(Resumable { moves, ..*current }), *route));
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

/// An earlier attempt cannot be fenced in this group.
#[derive(Debug, thiserror::Error)]
#[error(
    "A node failed during this receive, and group {0} cannot tell whether it has handed out messages. The request may \
     be sent again."
)]
pub(super) struct NotFenced(pub(super) u32);
