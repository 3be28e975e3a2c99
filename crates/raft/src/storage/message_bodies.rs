//! Reads message bodies from the log, for replies that include them.

use bytes::Bytes;
use zonemq_queue::command::Reply;
use zonemq_queue::message::{Content, ContentLocation};
use zonemq_wal::ReadError;

use crate::storage::content_repair::ContentRepair;
use crate::storage::entry;
use crate::storage::log_store::LogStore;

/// A message body is damaged here, and no peer can deliver it now.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the content of a message is damaged, and no other node could deliver it")]
pub(crate) struct Unreadable;

/// Reads the message bodies of one group. Clones share the log.
#[derive(Clone, Debug)]
pub(crate) struct MessageBodies {
    pub(crate) log: LogStore,
    pub(crate) repair: ContentRepair,
}

impl MessageBodies {
    /// Adds the message bodies to a reply.
    pub(crate) async fn fill(&self, reply: Reply<ContentLocation>) -> Result<Reply, Unreadable> {
        let outcome = match reply {
            Ok(outcome) => outcome,
            Err(refused) => return Ok(Err(refused)),
        };
        let locations = outcome.content_locations();
        if locations.is_empty() {
            return Ok(Ok(outcome.with_contents(Vec::new())));
        }
        // Boxed, so that the future of a send is not as large as that of a receive.
        let (contents, result) = Box::pin(self.read(&locations)).await;
        result?;
        Ok(Ok(outcome.with_contents(contents)))
    }

    /// Reads bodies by location. The result has `None` for each body that was deleted, or that no node can deliver now.
    pub(crate) async fn readable(&self, locations: &[ContentLocation]) -> Vec<Option<Content>> {
        self.read(locations).await.0
    }

    /// Reads bodies, and repairs damaged ones. Also returns an error if a body is missing although its message still
    /// exists. Bodies of deleted messages can be missing when an old reply is repeated.
    async fn read(&self, locations: &[ContentLocation]) -> (Vec<Option<Content>>, Result<(), Unreadable>) {
        let mut contents = Vec::with_capacity(locations.len());
        let mut problems = Vec::new();
        for (at, read) in self.log.contents(locations).await.into_iter().enumerate() {
            contents.push(decoded(read).map_err(|it| problems.push((at, it))).ok());
        }
        debug_assert_eq!(contents.len(), locations.len(), "each location has a result");
        let mut result = Ok(());
        if problems.is_empty() {
            return (contents, result);
        }
        let unreadable: Vec<_> = problems.iter().map(|(at, _)| locations[*at]).collect();
        let restored = Box::pin(self.repair.restore_all(&unreadable)).await;
        for (at, problem) in problems {
            let place = locations[at];
            if let Some(bytes) = restored.get(&place) {
                tracing::error!(?place, problem, "the content of a message cannot be read");
                contents[at] = bytes.as_ref().and_then(|it| entry::decode_content(it).ok());
                if contents[at].is_none() {
                    result = Err(Unreadable);
                }
            }
        }
        (contents, result)
    }
}

pub(crate) fn decoded(read: Result<Bytes, ReadError>) -> Result<Content, String> {
    let bytes = read.map_err(|error| error.to_string())?;
    entry::decode_content(&bytes).map_err(|error| error.to_string())
}
