//! Executes a decoded call to SQS or SNS, and encodes the reply.

use std::future::poll_fn;
use std::net::IpAddr;
use std::task::Poll;

use axum::http::Response;
use bytes::Bytes;
use tokio::time::timeout;
use zonemq_edge::body_memory::{MEMORY_TIMEOUT, NO_MEMORY_FOR_RESPONSE, large_size};
use zonemq_queue::cluster::requester::{Requester, VerifiedIdentity};
use zonemq_queue::command::{Command, CommandError, Outcome, Reply};
use zonemq_queue::ids::QueueKey;
use zonemq_queue::topics::command::TopicError;
use zonemq_requests::RequestIdentity;
use zonemq_sqs::QueueNames;

use super::arn_lookup;
use super::chaos::Failed;
use super::chaos_commands::unmark_duplicates;
use super::context::ApiContext;
use super::service_call::Call;
use super::template_queues::create_with_dead_letter_queue;
use crate::fault_injection::active_faults::ActiveFaults;
use crate::fault_injection::chaos::Chaos;
use crate::fault_injection::chaos::client::Client;
use crate::mistakes::Named;

/// A call that failed without effect, possibly because its queue does not exist. The call is kept, so that the handler can
/// look for the queue elsewhere, or explain the error.
pub(crate) struct Missed {
    pub(crate) queue: QueueKey,
    pub(crate) call: Call,
    error: CommandError,
}

impl Missed {
    /// Reports a missing queue as a mistake of the client, for a hint in the log.
    pub(super) fn note(&self, node: &ApiContext) {
        if self.error == CommandError::QueueDoesNotExist {
            let mistakes = &node.groups.of_cluster().mistakes;
            mistakes.note_missing(self.call.operation(), Named::queue(&self.queue));
        }
    }

    /// Encodes the leader's error as the response.
    pub(crate) fn into_response(self, request_id: &str) -> Response<Bytes> {
        self.call.answer(Some(Err(self.error)), request_id)
    }
}

/// How a call is executed.
#[derive(Clone, Copy)]
pub(super) struct Mode<'a> {
    /// The state of chaos, if chaos may affect the call. It can also be switched on while a receive waits.
    pub(super) chaos: Option<&'a Chaos>,
    /// The identity under which a regional router may send the request to another node, or is doing so.
    pub(super) identity: Option<&'a RequestIdentity>,
    /// The sender, if chaos was awake when the request arrived.
    pub(super) client: Option<&'a Client>,
}

impl<'a> Mode<'a> {
    /// The mode of a client's call. Chaos turns one send into several commands, and would ignore the request id from a
    /// router. So among the requests with such an id, chaos affects only receives. Routers send no ids while chaos is
    /// on.
    pub(super) fn of(node: &'a ApiContext, identity: Option<&'a RequestIdentity>) -> Mode<'a> {
        let chaos = node.config.faults.as_ref().and_then(ActiveFaults::chaos).filter(|chaos| {
            let is_exempt = matches!(identity, Some(RequestIdentity::Other(_)))
                || (chaos.is_awake() && node.authenticator.requires_signatures());
            !is_exempt
        });
        Mode { chaos, identity, client: None }
    }
}

/// Executes a call, and encodes its reply. Returns [`Missed`] instead if the call's queue may not exist.
pub(crate) fn answer(
    node: &ApiContext,
    caller: IpAddr,
    call: Call,
    by: Option<Box<Requester>>,
    request_id: &str,
) -> impl Future<Output = Result<Response<Bytes>, Box<Missed>>> {
    answer_in(Mode::of(node, None), node, caller, call, by, request_id)
}

/// Executes a call as [`answer`] does, in the given mode.
pub(super) async fn answer_in(
    mode: Mode<'_>,
    node: &ApiContext,
    caller: IpAddr,
    mut call: Call,
    by: Option<Box<Requester>>,
    request_id: &str,
) -> Result<Response<Bytes>, Box<Missed>> {
    if let Call::Queues(call) = &mut call {
        call.share_sums(&node.body_sums);
    }
    let Some(mut command) = call.take_command() else {
        return Ok(call.answer(None, request_id));
    };
    if let Command::CreateQueue { queue, .. } = &command {
        node.groups.of_cluster().mistakes.note_creation(queue);
    }
    unmark_duplicates(&mut command);
    let dispatcher = &node.dispatcher;
    if matches!(command, Command::CreateQueue { .. } | Command::Topic(_))
        && let Err(why) = node.authenticator.record_requirement(dispatcher).await
    {
        return Ok(call.unavailable(&why, request_id));
    }
    if node.defaults.found_by_name != QueueNames::None
        && let Err(why) = Box::pin(arn_lookup::resolve(node, &mut command)).await
    {
        return Ok(call.unavailable(&why.to_string(), request_id));
    }
    let mut requester = by.or_else(|| call.take_requester().map(Box::new));
    if let Some(by) = &mut requester {
        by.address = Some(caller);
    }
    let by = requester.as_deref();
    let awake_chaos = mode.chaos.filter(|it| it.is_awake());
    // The rare paths are boxed, so that the future of a send stays small.
    let mut reply = if let Some(chaos) = awake_chaos {
        let request = (call.operation(), mode.client.copied().unwrap_or_default());
        match Box::pin(chaos.execute(dispatcher, request, &mut command, by, mode.identity)).await {
            Ok(reply) => reply,
            Err(Failed(behaviour)) => {
                let why = format!("The chaos behaviour {behaviour} has failed this request. Try again.");
                return Ok(call.unavailable(&why, request_id));
            }
        }
    } else if matches!(&call, Call::Queues(call) if call.asks_only_for_settings()) {
        Box::pin(dispatcher.describe_settings(&command, by)).await
    } else if let Some(identity @ RequestIdentity::Other(repeat)) = mode.identity
        && identity.is_repeat()
    {
        Box::pin(dispatcher.execute_repeat(&command, by, repeat)).await
    } else {
        dispatcher.execute_first(&command, by, mode.identity).await
    };
    if let Some(chaos) = mode.chaos.filter(|it| awake_chaos.is_none() && it.is_on()) {
        reply = Box::pin(chaos.join(dispatcher, call.operation(), &command, by, reply)).await;
    }
    if matches!(reply, Ok(Err(CommandError::DeadLetterQueueDoesNotExist)))
        && matches!(&call, Call::Queues(call) if call.is_from_template())
    {
        reply = Box::pin(create_with_dead_letter_queue(node, &command, by)).await;
    }
    if let Ok(Err(error)) = &reply
        && let Some(queue) = command.queue()
        && may_mean_no_queue(error, requester.as_deref())
    {
        let queue = queue.clone();
        let error = error.clone();
        return Err(Box::new(Missed { queue, call, error }));
    }
    if let Ok(Err(error)) = &reply
        && let Some(named) = missing_topic_or_dead_letter_queue(&mut command, error)
    {
        node.groups.of_cluster().mistakes.note_missing(call.operation(), named);
    }
    drop(command);
    Ok(match reply {
        // The leader's error has no details, because nodes of every release must be able to decode it. So ask the local
        // disk monitor for the explanation.
        Ok(Err(CommandError::StorageFull)) => {
            let rejection = node.disk_monitor.latest_rejection_message().await;
            call.unavailable(&rejection, request_id)
        }
        Ok(reply) => encode(node, call, reply, request_id).await,
        Err(unavailable) => call.unavailable(&unavailable.to_string(), request_id),
    })
}

/// Encodes a reply as a response. If escaping will enlarge it much, first waits for response memory.
async fn encode(node: &ApiContext, mut call: Call, reply: Reply, request_id: &str) -> Response<Bytes> {
    let dispatcher = &node.dispatcher;
    let counted = large_size(&reply).map(|bytes| dispatcher.responses.take(bytes));
    let escaped = match (&counted, &reply, &call) {
        (Some(_), Ok(outcome), Call::Queues(call)) => call.escaped_bytes(outcome),
        _ => None,
    };
    let escaped = match escaped {
        Some(bytes) => {
            let reserving = timeout(MEMORY_TIMEOUT, dispatcher.responses.reserve_escaped(bytes));
            let Ok(reserved) = Box::pin(reserving).await else {
                return call.unavailable(NO_MEMORY_FOR_RESPONSE, request_id);
            };
            Some(reserved)
        }
        None => None,
    };
    match (&reply, &mut call) {
        // A receive of a single message computes its MD5 sums in a batch with other receives. A receive of several
        // messages is a batch by itself.
        (Ok(Outcome::Received(messages)), Call::Queues(call)) if messages.len() == 1 => {
            call.share_sums_of(messages, &node.body_sums);
            // The other receives of the same log entry are ready to run. Let them add their messages first.
            after_ready_tasks().await;
        }
        (Ok(Outcome::Notified(messages)), call) => {
            // Boxed, so that the future of a send stays small.
            call.sign(Box::pin(node.signer.sign_received(messages)).await);
        }
        _ => {}
    }
    let response = call.answer(Some(reply), request_id);
    match escaped {
        Some(reserved) => response.map(|body| reserved.keep_with(body)),
        None => response,
    }
}

/// The topic or dead-letter queue whose absence has made a command fail.
fn missing_topic_or_dead_letter_queue(command: &mut Command, error: &CommandError) -> Option<Named> {
    match error {
        CommandError::DeadLetterQueueDoesNotExist => Some(Named::queue(arn_lookup::named_by_arn(command).1.first()?)),
        CommandError::Topic(error) if **error == TopicError::DoesNotExist => command.topic().map(Named::topic),
        _ => None,
    }
}

/// Whether an error may mean that the queue does not exist. Anonymous callers are denied access whether or not it does.
fn may_mean_no_queue(error: &CommandError, by: Option<&Requester>) -> bool {
    match error {
        CommandError::QueueDoesNotExist => true,
        CommandError::AccessDenied(_) => by.is_some_and(|by| by.verified == Some(VerifiedIdentity::Anonymous)),
        _ => false,
    }
}

/// Lets the tasks that are ready run first. tokio's `yield_now` would also wait until the sockets have been polled, and
/// that delay could make the client's next request miss the next log entry.
pub(super) async fn after_ready_tasks() {
    let mut has_yielded = false;
    poll_fn(|context| {
        if std::mem::replace(&mut has_yielded, true) {
            return Poll::Ready(());
        }
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}
