//! Reads message bodies from the log, for replies that include them.

use bytes::Bytes;
use zonemq_queue::command::Reply;
use zonemq_queue::message::{Content, ContentLocation};
use zonemq_wal::ReadError;

use crate::repair::content_repair::ContentRepair;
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
        let contents = Box::pin(self.read(locations)).await?;
        Ok(Ok(outcome.with_contents(contents)))
    }

    async fn read(
        &self,
        locations: Vec<ContentLocation>,
    ) -> Result<Vec<Option<Content>>, Unreadable> {
        let read = self.log.contents(&locations).await;
        let mut contents = Vec::with_capacity(locations.len());
        for (location, read) in locations.into_iter().zip(read) {
            contents.push(match decoded(read) {
                Ok(content) => Some(content),
                Err(problem) => self.restore(location, &problem).await?,
            });
        }
        Ok(contents)
    }

    /// `None` for each body that was deleted, or that no node can deliver now.
    pub(crate) async fn readable(&self, locations: &[ContentLocation]) -> Vec<Option<Content>> {
        let read = self.log.contents(locations).await;
        let mut contents = Vec::with_capacity(locations.len());
        for (location, read) in locations.iter().zip(read) {
            contents.push(match decoded(read) {
                Ok(content) => Some(content),
                Err(problem) => self.restore(*location, &problem).await.unwrap_or(None),
            });
        }
        contents
    }

    /// Fetches a body from the peers. Returns `None` if the message was deleted, which can happen when an old reply is
    /// repeated.
    async fn restore(
        &self,
        location: ContentLocation,
        problem: &str,
    ) -> Result<Option<Content>, Unreadable> {
        if !self.repair.is_wanted(location) {
            return Ok(None);
        }
        tracing::error!(
            place = ?location,
            problem,
            "the content of a message cannot be read"
        );
        let bytes = self.repair.restore(location).await.ok_or(Unreadable)?;
        Ok(Some(entry::decode_content(&bytes).map_err(|_| Unreadable)?))
    }
}

pub(crate) fn decoded(read: Result<Bytes, ReadError>) -> Result<Content, String> {
    let bytes = read.map_err(|error| error.to_string())?;
    entry::decode_content(&bytes).map_err(|error| error.to_string())
}
