//! A waiting receive that the regional router can move to another node.
//!
//! The router gives it one request id for all nodes and all groups. If it has taken messages whose response was lost, the
//! next node finds the stored reply under that id, and takes no others.

use std::time::Duration;

use tokio::time::Instant;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::command::Command;
use zonemq_queue::ids::RequestId;
use zonemq_queue::time::Seconds;
use zonemq_raft::Lease;

use crate::leader::protocol::LeaderRequest;

tokio::task_local! {
    static CURRENT: Option<Resumable>;
}

/// What the router tells a node about a receive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Resumable {
    pub(crate) id: RequestId,
    /// If another node has had it before: the time since it began there.
    pub(crate) waited: Option<Duration>,
    /// For so long, the lease of an earlier attempt may still be valid.
    pub(crate) overlap: Duration,
}

impl Resumable {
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
        Resumable::current().is_some_and(|it| it.waited.is_some())
    }

    /// How long an earlier attempt of the running request may still take messages, if that has just arrived here.
    pub(super) fn overlap() -> Duration {
        Resumable::current().map_or(Duration::ZERO, |it| it.overlap.min(Lease::LIMIT))
    }

    /// When the running request has begun, if it has just arrived here.
    pub(super) fn start() -> Instant {
        let (now, waited) = (
            Instant::now(),
            Resumable::current().and_then(|it| it.waited),
        );
        waited.and_then(|it| now.checked_sub(it)).unwrap_or(now)
    }

    /// Gives the router's id to an attempt of the running receive, or to its question to a partition.
    pub(super) fn identify(attempt: &mut LeaderRequest) {
        let is_for_partition = matches!(attempt, LeaderRequest::ToPartition(..));
        if let Some(Resumable { id, .. }) = Resumable::current()
            && let Some(request) = attempt.proposal_mut()
            && match request.command {
                Command::ReceiveMessages { wait_time, .. } => wait_time != Some(Seconds(0)),
                Command::GetQueueUrl { .. } => is_for_partition,
                _ => false,
            }
            && !is_injected(Bug::ResumedUnderANewId)
        {
            (request.id, request.finished_below) = (id, id.sequence);
        }
    }
}
