//! `SendMessageBatch`: up to ten messages, each accepted or rejected on its own.

use serde::{Deserialize, Serialize};
use zonemq_queue::command::{Command, CommandError};
use zonemq_queue::message::SentMessage;

use super::Plan;
use super::send_message::{self, MESSAGE_GROUP_ID, Sums};
use crate::batch::{self, BatchEntries, BatchOutput, Entry};
use crate::caller::Caller;
use crate::error::{Error, ErrorCode, Subject};
use crate::limits;
use crate::md5::of_bodies;
use crate::queue_address::queue_of;
use crate::shapes::{Structure, Text};

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct Input<'a> {
    #[serde(borrow)]
    queue_url: Option<Text<'a>>,
    #[serde(borrow)]
    entries: Option<Vec<Structure<send_message::Input<'a>>>>,
}

impl Entry for send_message::Input<'_> {
    const SHAPE: &'static str = "SendMessageBatchRequestEntry";

    fn id(&self) -> Option<&Text<'_>> {
        self.id.as_ref()
    }
}

#[derive(Debug, Serialize)]
pub(crate) struct SentEntry {
    #[serde(rename = "Id")]
    id: String,
    #[serde(flatten)]
    sent: send_message::Output,
}

#[derive(Debug)]
pub(crate) struct Completion(BatchEntries<Sums>);

pub(super) fn plan(input: Input<'_>, caller: &Caller<'_>) -> Result<Plan, Error> {
    let queue = queue_of(input.queue_url.as_ref(), caller)?;
    let entries = batch::check(input.entries)?;
    // AWS rejects the whole batch if a group id is missing, with a different code than for a single message.
    if queue.is_fifo() && !entries.iter().all(send_message::Input::has_message_group) {
        let missing = Error::missing(MESSAGE_GROUP_ID).message;
        return Err(Error::invalid_parameter(missing));
    }
    let mut messages = Vec::with_capacity(entries.len());
    let mut validated_entries = Vec::with_capacity(entries.len());
    for (position, mut entry) in entries.into_iter().enumerate() {
        let id = entry.id.take().map_or_default(Text::into_string);
        let checked = if entry.has_body() {
            entry.check(caller, &queue)
        } else {
            let path = format!("{}.{}", send_message::Input::SHAPE, position + 1);
            let message = format!("No Value Found for {path}.MessageBody.");
            Err(Error::new(ErrorCode::EmptyValue, message))
        };
        let validated = checked.map(|(message, attributes)| {
            messages.push(message);
            attributes
        });
        validated_entries.push((id, validated));
    }
    let bodies: Vec<&[u8]> = messages.iter().map(|message| message.content.body.as_ref()).collect();
    let mut body_sums = of_bodies(&bodies).into_iter();
    let mut entries = BatchEntries::new();
    for (id, validated) in validated_entries {
        let sums = validated.map(|attributes| {
            // Each accepted entry belongs to one message.
            let body = body_sums.next().expect("a sum for each message");
            Sums::new(body, attributes)
        });
        entries.add(id, sums);
    }
    let size_bytes: usize = messages.iter().map(|message| message.content.size_bytes()).sum();
    if size_bytes > limits::MESSAGE_BYTES {
        return Err(Error::new(
            ErrorCode::BatchRequestTooLong,
            format!(
                "Batch requests cannot be longer than {} bytes. You have sent {size_bytes} bytes.",
                limits::MESSAGE_BYTES
            ),
        ));
    }
    let command =
        if messages.is_empty() { Command::GetQueueUrl { queue } } else { Command::SendMessages { queue, messages } };
    Ok(Plan { command: Some(command), completion: super::Completion::SendMessageBatch(Completion(entries)) })
}

impl Completion {
    pub(super) fn complete(self, results: Vec<Result<SentMessage, CommandError>>) -> BatchOutput<SentEntry> {
        self.0.into_output(
            results,
            |_| Subject::BatchEntry,
            |id, sums, sent| SentEntry { id, sent: sums.complete(&sent) },
        )
    }
}
