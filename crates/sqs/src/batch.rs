//! Shared by the batch operations: the rules for entries, and the response with one result for each entry.

use std::collections::BTreeSet;

use serde::Serialize;
use zonemq_queue::command::CommandError;

use crate::error::{Error, ErrorCode, Subject, refused_entry};
use crate::error_text::shortened;
use crate::limits;
use crate::queue_address::is_identifier;
use crate::shapes::{Structure, Text};

/// The response to a batch. Empty lists are omitted, as AWS does.
#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct BatchOutput<S> {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    successful: Vec<S>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    failed: Vec<FailedEntry>,
}

/// An entry that was rejected.
#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
struct FailedEntry {
    id: String,
    sender_fault: bool,
    code: &'static str,
    message: String,
}

/// An entry of a batch request.
pub(crate) trait Entry {
    /// The name of its shape in AWS's model, which appears in error messages.
    const SHAPE: &'static str;

    fn id(&self) -> Option<&Text<'_>>;
}

/// Checks the rules for the batch as a whole. If a rule is broken, the whole batch is rejected.
pub(crate) fn check<E: Entry>(entries: Option<Vec<Structure<E>>>) -> Result<Vec<E>, Error> {
    let entries = entries.ok_or_else(|| Error::missing("Entries"))?;
    if entries.is_empty() {
        return Err(Error::new(
            ErrorCode::EmptyBatchRequest,
            format!("There should be at least one {} in the request.", E::SHAPE),
        ));
    }
    if entries.len() > limits::BATCH_ENTRIES {
        return Err(Error::new(
            ErrorCode::TooManyEntriesInBatchRequest,
            format!(
                "Maximum number of entries per request are {}. You have sent {}.",
                limits::BATCH_ENTRIES,
                entries.len()
            ),
        ));
    }
    let entries: Vec<E> = entries.into_iter().map(|Structure(entry)| entry).collect();
    let mut ids = BTreeSet::new();
    for (position, entry) in entries.iter().enumerate() {
        let id = entry.id().ok_or_else(|| Error::missing(&format!("{}.{}.Id", E::SHAPE, position + 1)))?.as_str();
        if !is_identifier(id) || id.len() > limits::BATCH_ENTRY_ID_CHARACTERS {
            return Err(Error::new(
                ErrorCode::InvalidBatchEntryId,
                "A batch entry id can only contain alphanumeric characters, hyphens and \
                 underscores. It can be at most 80 letters long.",
            ));
        }
        if !ids.insert(id) {
            return Err(Error::new(ErrorCode::BatchEntryIdsNotDistinct, format!("Id {id} repeated.")));
        }
    }
    Ok(entries)
}

/// The entries of a batch in request order. Each is either part of the command, with the data that its result needs,
/// or has already been rejected.
#[derive(Debug)]
pub(crate) struct BatchEntries<T>(Vec<(String, Result<T, Error>)>);

impl<T> BatchEntries<T> {
    pub(crate) fn new() -> Self {
        BatchEntries(Vec::new())
    }

    pub(crate) fn add(&mut self, id: String, validated: Result<T, Error>) {
        self.0.push((id, validated));
    }

    /// Builds the response. `results` holds the results of the entries that are part of the command, in order.
    pub(crate) fn into_output<R, S>(
        self,
        results: Vec<Result<R, CommandError>>,
        subject: impl Fn(&T) -> Subject,
        to_success: impl Fn(String, T, R) -> S,
    ) -> BatchOutput<S> {
        let mut results = results.into_iter();
        let mut output = BatchOutput { successful: Vec::new(), failed: Vec::new() };
        for (id, validated) in self.0 {
            let outcome = validated.and_then(|entry| match results.next() {
                Some(Ok(result)) => Ok((entry, result)),
                Some(Err(error)) => Err(refused_entry(error, &subject(&entry))),
                None => Err(Error::unexpected_reply()),
            });
            match outcome {
                Ok((entry, result)) => output.successful.push(to_success(id, entry, result)),
                Err(error) => output.failed.push(FailedEntry {
                    id,
                    sender_fault: error.code.is_senders_fault(),
                    code: error.code.query_code(),
                    message: shortened(&error.message).into_owned(),
                }),
            }
        }
        output
    }
}

/// The result of a successful entry that consists of the entry's id alone.
#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct SucceededEntry {
    pub(crate) id: String,
}
