//! Finds recently sent messages in the log, including messages that no queue holds any more.

use std::collections::BTreeSet;
use std::io;

use openraft::{EntryPayload, RaftLogReader};
use zonemq_queue::command::Command;
use zonemq_queue::ids::{MessageId, QueueKey, RequestId, TopicKey};
use zonemq_queue::message::{Content, ContentLocation, NewMessage};
use zonemq_queue::time::Millis;
use zonemq_queue::topics::command::Publication;

use crate::group::Group;
use crate::storage::entry::decode_batch;
use crate::types::LogEntry;

/// A search reads chunks of entries from the end of the log backwards, and begins no further chunk after this many
/// bytes.
const MAX_BYTES: usize = 64 << 20;
const ENTRIES_PER_CHUNK: u64 = 500;

/// A message that was sent or published, whether or not a queue still holds it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "plain data")]
pub struct FoundMessage {
    /// The queue time of the message's log entry.
    pub at: Millis,
    pub to: Destination,
    /// The id that the sender was given. The copies in the queues of a topic have ids of their own.
    pub id: MessageId,
    /// The location of the body, which all copies share.
    pub location: ContentLocation,
    pub content: Content,
    /// Whether the message was published in another group, which has delivered it to this one.
    pub is_from_channel: bool,
    request: RequestId,
    position_in_request: usize,
}

/// The destination of a message.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "plain data")]
pub enum Destination {
    Queue(QueueKey),
    Topic(TopicKey),
}

/// The result of a search.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogSearch {
    /// The messages, in the order of the log.
    pub found: Vec<FoundMessage>,
    /// The queue time of the oldest entry that was searched.
    pub since: Option<Millis>,
}

impl Group {
    /// Searches up to `entries` entries at the end of the log, and returns the latest `max_messages` messages for which
    /// `is_wanted` is true. The callback may decrypt the body.
    pub async fn search_sent_messages(
        &self,
        entries: u64,
        max_messages: usize,
        is_wanted: impl Fn(MessageId, &mut Content) -> bool,
    ) -> io::Result<LogSearch> {
        let mut log = self.service().log.clone();
        let (first_kept, _) = log.durable_range();
        // Entries that are not committed may still be replaced.
        let mut until = self.status().applied_index + 1;
        let oldest = until.saturating_sub(entries).max(first_kept);
        let mut search = LogSearch::default();
        let mut bytes = 0;
        while until > oldest && bytes < MAX_BYTES && search.found.len() < max_messages {
            let start = until.saturating_sub(ENTRIES_PER_CHUNK).max(oldest);
            let mut next = start;
            let mut chunk = LogSearch::default();
            while next < until {
                let entries = log.limited_get_log_entries(next, until).await?;
                let Some(last) = entries.last() else { break };
                next = last.log_id.index + 1;
                for entry in &entries {
                    bytes += collect_matches(entry, &is_wanted, &mut chunk);
                }
            }
            until = start;
            chunk.found.append(&mut search.found);
            search = LogSearch { found: chunk.found, since: chunk.since.or(search.since) };
        }
        // A retried request is in the log twice, but was executed once.
        let mut seen = BTreeSet::new();
        search.found.retain(|sent| seen.insert((sent.request, sent.position_in_request)));
        let excess = search.found.len().saturating_sub(max_messages);
        search.found.drain(..excess);
        Ok(search)
    }
}

/// Adds the wanted messages that an entry sends to `search`, and returns the size of the entry.
fn collect_matches(
    entry: &LogEntry,
    is_wanted: &impl Fn(MessageId, &mut Content) -> bool,
    search: &mut LogSearch,
) -> usize {
    let EntryPayload::Normal(payload) = &entry.payload else {
        return 0;
    };
    let Ok((batch, logged)) = decode_batch(payload, entry.log_id.index) else {
        return payload.0.len();
    };
    let at = batch.stamp;
    search.since.get_or_insert(at);
    let mut logged = logged.into_iter();
    for request in batch.requests {
        let is_from_channel = matches!(request.command, Command::Deliver(_));
        let sent = contents_of(request.command).into_iter().enumerate().zip(&mut logged);
        for ((position_in_request, (to, id, mut content)), logged) in sent {
            let id = id.unwrap_or(logged.identity.id);
            if let Some(to) = to
                && is_wanted(id, &mut content)
            {
                search.found.push(FoundMessage {
                    at,
                    to,
                    id,
                    location: logged.content,
                    content,
                    is_from_channel,
                    request: request.id,
                    position_in_request,
                });
            }
        }
    }
    payload.0.len()
}

/// All contents of a command, in the order of the log. Each has a destination if it was sent or published, and an id if
/// it came from another group.
fn contents_of(command: Command) -> Vec<(Option<Destination>, Option<MessageId>, Content)> {
    match command {
        Command::SendMessages { queue, messages } => {
            let sent = |it: NewMessage| (Some(Destination::Queue(queue.clone())), None, it.content);
            messages.into_iter().map(sent).collect()
        }
        Command::Publish { topic, messages } => {
            // A text that is only for HTTP endpoints is not a message.
            let to = || Destination::Topic(TopicKey::clone(&topic));
            let published = |it: Publication| (it.is_message().then(to), None, it.message.content);
            messages.into_iter().map(published).collect()
        }
        Command::Deliver(delivery) => {
            let items = delivery.items.into_iter().filter_map(|(item, content)| {
                let (topic, id) = item.publication().unzip();
                Some((topic.cloned().map(Destination::Topic), id, content?))
            });
            items.collect()
        }
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::tests::queue_groups::dead_letter_on_its_way;
    use crate::codec::tests::{batch, encode_batch};
    use crate::types::LogId;

    #[test]
    fn log_search_finds_a_send_that_shares_its_entry_with_a_cross_group_delivery() {
        let mut batch = batch();
        let mut delivery = batch.requests[0].clone();
        delivery.command = dead_letter_on_its_way().1;
        batch.requests.insert(0, delivery);
        let payload = encode_batch(batch);
        let (_, logged) = decode_batch(&payload, 9).unwrap();
        let entry = LogEntry { log_id: LogId::new_term_index(1, 9), payload: EntryPayload::Normal(payload) };
        let mut search = LogSearch::default();
        collect_matches(&entry, &|_, _| true, &mut search);
        let found: Vec<_> = search.found.iter().map(|it| (it.id, it.location)).collect();
        assert_eq!(found, [(logged[1].identity.id, logged[1].content)]);
    }
}
