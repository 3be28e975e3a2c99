//! `DeleteMessageBatch`, and the response that it shares with `ChangeMessageVisibilityBatch`.

use serde::Deserialize;
use zonemq_queue::command::{Command, CommandError};

use super::Plan;
use super::change_message_visibility::accept_expired;
use super::delete_message::receipt_handle;
use crate::batch::{self, BatchEntries, BatchOutput, Entry, SucceededEntry};
use crate::caller::Caller;
use crate::error::{Error, Subject};
use crate::queue_address::queue_of;
use crate::shapes::{Structure, Text};

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct Input<'a> {
    #[serde(borrow)]
    queue_url: Option<Text<'a>>,
    #[serde(borrow)]
    entries: Option<Vec<Structure<EntryInput<'a>>>>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct EntryInput<'a> {
    #[serde(borrow)]
    id: Option<Text<'a>>,
    #[serde(borrow)]
    receipt_handle: Option<Text<'a>>,
}

impl Entry for EntryInput<'_> {
    const SHAPE: &'static str = "DeleteMessageBatchRequestEntry";

    fn id(&self) -> Option<&Text<'_>> {
        self.id.as_ref()
    }
}

/// The receipt handles of the batch, for error messages.
#[derive(Debug)]
pub(crate) struct Completion(pub(super) BatchEntries<Subject>);

pub(super) fn plan(input: Input<'_>, caller: &Caller<'_>) -> Result<Plan, Error> {
    let queue = queue_of(input.queue_url.as_ref(), caller)?;
    let mut handles = Vec::new();
    let mut entries = BatchEntries::new();
    for entry in batch::check(input.entries)? {
        let validated = receipt_handle(entry.receipt_handle.as_ref()).map(|handle| {
            handles.push(handle);
            Subject::Delivery(handle)
        });
        entries.add(entry.id.map_or_default(Text::into_string), validated);
    }
    let command =
        if handles.is_empty() { Command::GetQueueUrl { queue } } else { Command::DeleteMessages { queue, handles } };
    Ok(Plan { command: Some(command), completion: super::Completion::Deliveries(Completion(entries)) })
}

impl Completion {
    pub(super) fn complete(self, results: Vec<Result<(), CommandError>>) -> BatchOutput<SucceededEntry> {
        self.0.into_output(results.into_iter().map(accept_expired).collect(), Subject::clone, |id, _, ()| {
            SucceededEntry { id }
        })
    }
}
