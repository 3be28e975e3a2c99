//! The operations, one file each: input, validation, command and output. They do not depend on a protocol: inputs are
//! deserialized by serde, and outputs are typed.

mod add_permission;
mod cancel_message_move_task;
mod change_message_visibility;
mod change_message_visibility_batch;
mod create_queue;
mod delete_message;
mod delete_message_batch;
mod delete_queue;
mod get_queue_attributes;
mod get_queue_url;
mod list_dead_letter_source_queues;
mod list_message_move_tasks;
mod list_queue_tags;
mod list_queues;
mod purge_queue;
pub(crate) mod receive_message;
mod remove_permission;
mod send_message;
mod send_message_batch;
mod set_queue_attributes;
mod start_message_move_task;
mod tag_queue;
mod untag_queue;

use serde::{Deserialize, Serialize};
use zonemq_queue::command::{Command, CommandError, Outcome, Reply};
use zonemq_queue::ids::QueueKey;

use self::change_message_visibility::accept_expired;
use crate::batch::{BatchOutput, SucceededEntry};
use crate::caller::Caller;
use crate::error::{Error, ErrorCode, Subject, refused};
use crate::operation_name::OperationName;
use crate::protocol::Protocol;
use crate::queue_address::queue_of;
use crate::queue_attributes::Ignored;
use crate::shapes::Text;

/// How to execute a valid request.
#[derive(Debug)]
pub(crate) struct Plan {
    /// The command for the replicated state. Absent if the request alone determines the response.
    pub(crate) command: Option<Command>,
    /// How to turn the reply into an output.
    pub(crate) completion: Completion,
}

/// Deserializes and validates the input of an operation.
pub(crate) fn plan(
    operation: OperationName,
    protocol: Protocol,
    input: &[u8],
    caller: &Caller<'_>,
) -> Result<Plan, Error> {
    match operation {
        OperationName::AddPermission => add_permission::plan(protocol.read(input)?, caller),
        OperationName::CancelMessageMoveTask => cancel_message_move_task::plan(&protocol.read(input)?, caller),
        OperationName::ChangeMessageVisibility => change_message_visibility::plan(&protocol.read(input)?, caller),
        OperationName::ChangeMessageVisibilityBatch => {
            change_message_visibility_batch::plan(protocol.read(input)?, caller)
        }
        OperationName::CreateQueue => create_queue::plan(protocol.read(input)?, caller),
        OperationName::DeleteMessage => delete_message::plan(&protocol.read(input)?, caller),
        OperationName::DeleteMessageBatch => delete_message_batch::plan(protocol.read(input)?, caller),
        OperationName::DeleteQueue => delete_queue::plan(&protocol.read(input)?, caller),
        OperationName::GetQueueAttributes => get_queue_attributes::plan(&protocol.read(input)?, caller),
        OperationName::GetQueueUrl => get_queue_url::plan(&protocol.read(input)?, caller),
        OperationName::ListDeadLetterSourceQueues => {
            list_dead_letter_source_queues::plan(&protocol.read(input)?, caller)
        }
        OperationName::ListMessageMoveTasks => list_message_move_tasks::plan(&protocol.read(input)?, caller),
        OperationName::ListQueueTags => list_queue_tags::plan(&protocol.read(input)?, caller),
        OperationName::ListQueues => list_queues::plan(&protocol.read(input)?, caller),
        OperationName::PurgeQueue => purge_queue::plan(&protocol.read(input)?, caller),
        OperationName::ReceiveMessage => receive_message::plan(&protocol.read(input)?, caller),
        OperationName::RemovePermission => remove_permission::plan(&protocol.read(input)?, caller),
        OperationName::SendMessage => send_message::plan(protocol.read(input)?, caller),
        OperationName::SendMessageBatch => send_message_batch::plan(protocol.read(input)?, caller),
        OperationName::SetQueueAttributes => set_queue_attributes::plan(&protocol.read(input)?, caller),
        OperationName::StartMessageMoveTask => start_message_move_task::plan(&protocol.read(input)?, caller),
        OperationName::TagQueue => tag_queue::plan(protocol.read(input)?, caller),
        OperationName::UntagQueue => untag_queue::plan(protocol.read(input)?, caller),
    }
}

/// How to execute an invalid request: AWS looks up the queue first, so a missing queue is reported before any other
/// error. Returns `error` itself if the request names no queue or cannot be read.
pub(crate) fn plan_refusal(
    operation: OperationName,
    protocol: Protocol,
    input: &[u8],
    caller: &Caller<'_>,
    error: Error,
) -> Result<Plan, Error> {
    if !operation.takes_queue_url() || error.code == ErrorCode::Serialization {
        return Err(error);
    }
    let addressed: Result<QueueInput<'_>, Error> = protocol.read(input);
    let queue = addressed.and_then(|input| queue_of(input.queue_url.as_ref(), caller));
    match queue {
        Ok(queue) => Ok(Plan { command: Some(Command::GetQueueUrl { queue }), completion: Completion::Refused(error) }),
        Err(_) => Err(error),
    }
}

/// The parts of a request that its response needs.
#[derive(Debug)]
pub(crate) enum Completion {
    /// Operations with an empty output.
    Done(Subject),
    /// `CreateQueue` and `GetQueueUrl`, with the URL to return.
    QueueUrl {
        url: String,
        subject: Subject,
        ignored: Ignored,
    },
    ListQueues(list_queues::Completion),
    GetQueueAttributes(get_queue_attributes::Completion),
    SendMessage(send_message::Sums),
    SendMessageBatch(send_message_batch::Completion),
    ReceiveMessage(receive_message::Selection),
    /// `DeleteMessage` and `ChangeMessageVisibility`.
    OneDelivery(Subject),
    /// `DeleteMessageBatch` and `ChangeMessageVisibilityBatch`.
    Deliveries(delete_message_batch::Completion),
    ListQueueTags,
    ListDeadLetterSourceQueues(list_dead_letter_source_queues::Completion),
    /// Holds the dead-letter queue.
    StartMessageMoveTask(QueueKey),
    /// Holds the dead-letter queue.
    ListMessageMoveTasks(QueueKey),
    CancelMessageMoveTask,
    /// An invalid request. The error is returned if the queue exists.
    Refused(Error),
}

impl Completion {
    /// The output for this reply. There is no reply if the plan has no command.
    pub(crate) fn complete(self, reply: Option<Reply>) -> Result<Output, Error> {
        match self {
            Completion::Done(subject) => match outcome_for_subject(reply, &subject)? {
                Outcome::Done => Ok(Output::Nothing {}),
                _ => Err(Error::unexpected_reply()),
            },
            Completion::QueueUrl { url, subject, .. } => match outcome_for_subject(reply, &subject)? {
                Outcome::Exists => Ok(Output::QueueUrl { queue_url: url }),
                _ => Err(Error::unexpected_reply()),
            },
            Completion::ListQueues(completion) => match outcome_of(reply)? {
                Outcome::Queues { names, more } => Ok(Output::ListQueues(completion.complete(&names, more))),
                _ => Err(Error::unexpected_reply()),
            },
            Completion::GetQueueAttributes(completion) => match outcome_of(reply)? {
                Outcome::Described(description) => Ok(Output::GetQueueAttributes(completion.complete(&description))),
                _ => Err(Error::unexpected_reply()),
            },
            Completion::SendMessage(sums) => match outcome_of(reply)? {
                Outcome::Sent(results) => {
                    let sent = single_result(results, &Subject::Request)?;
                    Ok(Output::SendMessage(sums.complete(&sent)))
                }
                _ => Err(Error::unexpected_reply()),
            },
            Completion::SendMessageBatch(completion) => {
                let results = match outcome_of(reply)? {
                    // The queue exists, but no entry was valid.
                    Outcome::Exists => Vec::new(),
                    Outcome::Sent(results) => results,
                    _ => return Err(Error::unexpected_reply()),
                };
                Ok(Output::SendMessageBatch(completion.complete(results)))
            }
            Completion::ReceiveMessage(mut selection) => match outcome_of(reply)? {
                Outcome::Received(messages) => Ok(Output::ReceiveMessage(selection.complete(messages))),
                Outcome::Notified(messages) => Ok(Output::ReceiveMessage(selection.complete_notified(messages))),
                _ => Err(Error::unexpected_reply()),
            },
            Completion::OneDelivery(subject) => match outcome_of(reply)? {
                Outcome::Each(results) => {
                    let results = results.into_iter().map(accept_expired);
                    single_result(results, &subject)?;
                    Ok(Output::Nothing {})
                }
                _ => Err(Error::unexpected_reply()),
            },
            Completion::Deliveries(completion) => {
                let results = match outcome_of(reply)? {
                    Outcome::Exists => Vec::new(),
                    Outcome::Each(results) => results,
                    _ => return Err(Error::unexpected_reply()),
                };
                Ok(Output::Deliveries(completion.complete(results)))
            }
            Completion::ListQueueTags => match outcome_of(reply)? {
                Outcome::Tags(tags) => Ok(Output::ListQueueTags(list_queue_tags::Output { tags })),
                _ => Err(Error::unexpected_reply()),
            },
            Completion::ListDeadLetterSourceQueues(completion) => match outcome_of(reply)? {
                Outcome::DeadLetterSourceQueues { queues, more } => {
                    Ok(Output::ListDeadLetterSourceQueues(completion.complete(&queues, more)))
                }
                _ => Err(Error::unexpected_reply()),
            },
            Completion::StartMessageMoveTask(source) => match outcome_of(reply)? {
                Outcome::MoveTaskStarted(task) => {
                    Ok(Output::StartMessageMoveTask(start_message_move_task::complete(&source, task)))
                }
                _ => Err(Error::unexpected_reply()),
            },
            Completion::ListMessageMoveTasks(source) => match outcome_of(reply)? {
                Outcome::MoveTasks(tasks) => {
                    Ok(Output::ListMessageMoveTasks(list_message_move_tasks::complete(&source, tasks.as_slice())))
                }
                _ => Err(Error::unexpected_reply()),
            },
            Completion::CancelMessageMoveTask => match outcome_of(reply)? {
                Outcome::MoveTaskCancelled { moved } => {
                    Ok(Output::CancelMessageMoveTask(cancel_message_move_task::Output {
                        approximate_number_of_messages_moved: moved,
                    }))
                }
                _ => Err(Error::unexpected_reply()),
            },
            Completion::Refused(error) => match outcome_of(reply)? {
                Outcome::Exists => Err(error),
                _ => Err(Error::unexpected_reply()),
            },
        }
    }
}

/// The output of an operation, with the members of AWS's model.
#[derive(Debug, Serialize)]
#[serde(untagged)]
pub(crate) enum Output {
    Nothing {},
    #[serde(rename_all = "PascalCase")]
    QueueUrl {
        queue_url: String,
    },
    ListQueues(list_queues::Output),
    GetQueueAttributes(get_queue_attributes::Output),
    SendMessage(send_message::Output),
    SendMessageBatch(BatchOutput<send_message_batch::SentEntry>),
    ReceiveMessage(receive_message::Output),
    Deliveries(BatchOutput<SucceededEntry>),
    ListQueueTags(list_queue_tags::Output),
    ListDeadLetterSourceQueues(list_dead_letter_source_queues::Output),
    StartMessageMoveTask(start_message_move_task::Output),
    ListMessageMoveTasks(list_message_move_tasks::Output),
    CancelMessageMoveTask(cancel_message_move_task::Output),
}

impl Output {
    /// An estimate of the length as JSON, so that message bodies are not copied when the buffer grows.
    pub(crate) fn expected_bytes(&self) -> usize {
        match self {
            Output::ReceiveMessage(output) => output.expected_bytes(),
            _ => 128,
        }
    }
}

/// The input of operations whose only parameter is a queue.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct QueueInput<'a> {
    #[serde(borrow)]
    pub(crate) queue_url: Option<Text<'a>>,
}

fn outcome_of(reply: Option<Reply>) -> Result<Outcome, Error> {
    outcome_for_subject(reply, &Subject::Request)
}

fn outcome_for_subject(reply: Option<Reply>, subject: &Subject) -> Result<Outcome, Error> {
    reply.ok_or_else(Error::unexpected_reply)?.map_err(|error| refused(error, subject))
}

/// The result of a command with a single entry.
fn single_result<R>(results: impl IntoIterator<Item = Result<R, CommandError>>, subject: &Subject) -> Result<R, Error> {
    results.into_iter().next().ok_or_else(Error::unexpected_reply)?.map_err(|error| refused(error, subject))
}
