//! A request on its way to the leader, in a form that can be sent again for each attempt.

use std::time::Duration;

use tokio::time::Instant;
use zonemq_queue::cluster::requester::Requester;
use zonemq_queue::command::Command;
use zonemq_queue::ids::QueueKey;
use zonemq_queue::spread::Spread;
use zonemq_queue::time::Seconds;
use zonemq_requests::{LoneTicket, Ticket};

use crate::leader::protocol::{LeaderRequest, LongPoll, WaitingReceiver};

/// SQS's maximum wait time.
const MAX_WAIT: Duration = Duration::from_secs(20);

/// A request to the leader, from which each attempt makes a [`LeaderRequest`]. The variants are documented there.
pub(super) enum RoutedRequest<'c> {
    Execute(&'c Command, Option<&'c Requester>, Ticket),
    ExecutePart(&'c Command, Option<&'c Requester>, Ticket),
    ToPartition(Spread, &'c Command, Option<&'c Requester>, Ticket),
    Check(&'c Command, Option<&'c Requester>),
    CatchUp(u64),
    AwaitChannels(&'c QueueKey, Option<&'c [String]>),
    Wait {
        queue: &'c QueueKey,
        wait_time: Option<Seconds>,
        since: Instant,
    },
    LongPoll {
        command: &'c Command,
        requester: Option<&'c Requester>,
        ticket: &'c LoneTicket,
        node: u64,
        since: Instant,
        /// Set while this node shuts down: the time at which it stops waiting for the leader's reply.
        last_until: Option<Instant>,
    },
}

impl RoutedRequest<'_> {
    /// The request of one attempt. A command has the same id each time.
    pub(super) fn request(&self) -> LeaderRequest {
        match self {
            RoutedRequest::Execute(command, requester, ticket) => {
                let request = ticket.request((*command).clone());
                match requester {
                    Some(by) => LeaderRequest::ExecuteFor(Box::new((*by).clone()), request),
                    None => LeaderRequest::Execute(request),
                }
            }
            RoutedRequest::ExecutePart(command, requester, ticket) => {
                let request = ticket.request((*command).clone());
                LeaderRequest::ExecutePart(requester.cloned().map(Box::new), request)
            }
            RoutedRequest::ToPartition(spread, command, requester, ticket) => {
                let request = ticket.request((*command).clone());
                LeaderRequest::ToPartition(Box::new(*spread), requester.cloned().map(Box::new), request)
            }
            RoutedRequest::CatchUp(index) => LeaderRequest::CatchUp(*index),
            RoutedRequest::AwaitChannels(queue, groups) => {
                LeaderRequest::AwaitChannels(Box::new((*queue).clone()), groups.map(<[_]>::to_vec))
            }
            RoutedRequest::Check(command, requester) => {
                LeaderRequest::Check(requester.cloned().map(Box::new), Box::new((*command).clone()))
            }
            RoutedRequest::Wait { queue, wait_time, since } => LeaderRequest::Wait(Box::new(WaitingReceiver {
                queue: (*queue).clone(),
                wait_time: *wait_time,
                waited_millis: millis_since(*since),
            })),
            RoutedRequest::LongPoll { command, requester, ticket, node, since, last_until } => {
                LeaderRequest::LongPoll(Box::new(LongPoll {
                    by: requester.cloned().map(Box::new),
                    request: ticket.request((*command).clone()),
                    node: *node,
                    waited_millis: millis_since(*since),
                    is_last: last_until.is_some(),
                }))
            }
        }
    }

    /// Whether this is a command that [has had several attempts](Ticket::was_repeated).
    pub(super) fn was_repeated(&self) -> bool {
        matches!(
            self,
            RoutedRequest::Execute(.., ticket) | RoutedRequest::ExecutePart(.., ticket) | RoutedRequest::ToPartition(.., ticket)
                if ticket.was_repeated()
        )
    }

    /// Whether this is a receiver that waits for messages.
    pub(super) fn waits(&self) -> bool {
        matches!(self, RoutedRequest::Wait { .. } | RoutedRequest::LongPoll { .. })
    }

    /// The remaining wait time of a waiting receive, which is added to the request timeout. Zero for other requests.
    pub(super) fn extra_time(&self) -> Duration {
        let (RoutedRequest::Wait { wait_time, since, .. }
        | RoutedRequest::LongPoll { command: Command::ReceiveMessages { wait_time, .. }, since, .. }) = self
        else {
            return Duration::ZERO;
        };
        longest_wait(*wait_time).saturating_sub(since.elapsed())
    }
}

/// How long a receive may wait: its `wait_time`, or the maximum of SQS if that is not known here.
pub(super) fn longest_wait(wait_time: Option<Seconds>) -> Duration {
    wait_time.map_or(MAX_WAIT, |wait| Duration::from_secs(wait.0.into()))
}

fn millis_since(since: Instant) -> u64 {
    u64::try_from(since.elapsed().as_millis()).unwrap_or(u64::MAX)
}
