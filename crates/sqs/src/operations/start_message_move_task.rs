//! `StartMessageMoveTask`, and the queue ARNs and task handles that all operations on move tasks share.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde::{Deserialize, Serialize};
use zonemq_queue::command::Command;
use zonemq_queue::ids::{MessageId, MoveTaskId, QueueKey};

use super::{Completion, Plan};
use crate::arn::arn_of;
use crate::caller::Caller;
use crate::error::Error;
use crate::limits;
use crate::shapes::{Integer, Text, given, required};

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct Input<'a> {
    #[serde(borrow)]
    source_arn: Option<Text<'a>>,
    #[serde(borrow)]
    destination_arn: Option<Text<'a>>,
    max_number_of_messages_per_second: Option<Integer>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct Output {
    task_handle: String,
}

pub(super) fn plan(input: &Input<'_>, caller: &Caller<'_>) -> Result<Plan, Error> {
    let source = required(input.source_arn.as_ref(), "SourceArn")?;
    let source = queue_of_arn(source, "SourceArn", caller)?;
    let destination =
        given(input.destination_arn.as_ref()).map(|arn| queue_of_arn(arn, "DestinationArn", caller)).transpose()?;
    let max_per_second = input
        .max_number_of_messages_per_second
        .map(|rate| {
            rate.within_or_message(
                1,
                limits::MOVED_MESSAGES_PER_SECOND,
                "Value for parameter MaxNumberOfMessagesPerSecond is invalid. Reason: You must enter a \
                 number that's between 1 and 500.",
            )
        })
        .transpose()?
        .map(|rate| u16::try_from(rate).unwrap_or(u16::MAX));
    Ok(Plan {
        command: Some(Command::StartMessageMoveTask {
            source: source.clone(),
            destination: destination.map(Box::new),
            max_per_second,
        }),
        completion: Completion::StartMessageMoveTask(source),
    })
}

/// The output with the handle of the new task.
pub(super) fn complete(source: &QueueKey, task: MoveTaskId) -> Output {
    Output { task_handle: handle_of(source, task) }
}

/// The queue whose ARN is in this parameter. It must be in the caller's region.
pub(super) fn queue_of_arn(arn: &str, parameter: &str, caller: &Caller<'_>) -> Result<QueueKey, Error> {
    let queue = crate::arn::queue_of_arn(arn).ok_or_else(|| {
        Error::invalid_parameter(format!(
            "You must use this format to specify the {parameter}: \
             arn:<partition>:<service>:<region>:<account-id>:<resource-id>"
        ))
    })?;
    if !caller.reaches(&queue) {
        return Err(Error::resource_not_found(parameter));
    }
    Ok(queue)
}

/// The contents of a task handle.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Handle {
    task_id: String,
    source_arn: String,
}

/// Encodes a task handle as AWS does: JSON in base64.
pub(super) fn handle_of(source: &QueueKey, task: MoveTaskId) -> String {
    let handle = Handle { task_id: MessageId(task.0.into()).to_string(), source_arn: arn_of(source) };
    // Never fails: there are only strings.
    BASE64.encode(serde_json::to_vec(&handle).unwrap_or_default())
}

/// Decodes a task handle. Invalid handles are treated like the handles of unknown tasks.
pub(super) fn task_of(handle: &str, caller: &Caller<'_>) -> Result<(QueueKey, Option<MoveTaskId>), Error> {
    let parts = BASE64.decode(handle).ok();
    let parts = parts.and_then(|json| serde_json::from_slice::<Handle>(&json).ok());
    let parts = parts.ok_or_else(|| Error::invalid_parameter("Value for parameter TaskHandle is invalid."))?;
    let source = crate::arn::queue_of_arn(&parts.source_arn)
        .filter(|source| caller.reaches(source))
        .ok_or_else(|| Error::resource_not_found("SourceArn"))?;
    Ok((source, number_of(&parts.task_id).map(MoveTaskId)))
}

/// The number in a task id, which is a UUID as in AWS.
fn number_of(task_id: &str) -> Option<u64> {
    u64::from_str_radix(&task_id.replace('-', ""), 16).ok()
}
