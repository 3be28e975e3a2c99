//! Summaries of entries for operators, without the message bodies.

use std::collections::BTreeMap;

use openraft::EntryPayload;
use serde::Serialize;
use zonemq_queue::cluster::requester::Requester;
use zonemq_queue::ids::MessageId;
use zonemq_recording::EntryCommand;

use super::{CommandHead, EntryError, decode_head, derived_identities};
use crate::types::{LogEntry, NodeId, Payload};

/// The most message ids in a summary. A batch may send thousands of messages.
const MAX_LISTED_IDS: usize = 10;

/// The summary of a log entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct EntrySummary {
    pub index: u64,
    /// The term of the leader that wrote it.
    pub term: u64,
    /// The size of its payload.
    pub bytes: u64,
    #[serde(flatten)]
    pub kind: EntryKind,
}

/// The kind of an entry, with details.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
#[allow(missing_docs, reason = "plain data")]
pub enum EntryKind {
    /// Empty: the first entry of a leader in its term.
    Blank,
    /// A new membership.
    Membership {
        /// All voters.
        voters: Vec<NodeId>,
        /// The sets of voters, of which there are two during a change.
        #[serde(skip)]
        sets: Vec<Vec<NodeId>>,
    },
    /// A batch of commands.
    Batch {
        /// The leader's stamp, in milliseconds of Unix time.
        stamp_millis: u64,
        /// The commands, grouped by name, queue and caller.
        commands: Vec<CommandSummary>,
        /// The ids of the first messages that it sends.
        message_ids: Vec<String>,
    },
    /// The entry cannot be decoded.
    Unreadable { why: String },
}

/// Commands with the same name, queue and caller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct CommandSummary {
    pub name: &'static str,
    /// The queue, for commands that name one.
    pub queue: Option<String>,
    pub count: u64,
    /// The number of messages that they send, delete or change.
    pub messages: u64,
    /// The caller, for commands that change queues.
    #[serde(skip_serializing_if = "Option::is_none", rename = "asked_by")]
    pub requester: Option<String>,
}

impl EntrySummary {
    pub(crate) fn of(entry: &LogEntry) -> EntrySummary {
        let (kind, bytes) = match &entry.payload {
            EntryPayload::Blank => (EntryKind::Blank, 0),
            EntryPayload::Membership(membership) => {
                let voters = membership.voter_ids().collect();
                let sets = membership.get_joint_config().iter();
                let sets = sets.map(|set| set.iter().copied().collect()).collect();
                (EntryKind::Membership { voters, sets }, 0)
            }
            EntryPayload::Normal(payload) => {
                let unreadable = |error: EntryError| EntryKind::Unreadable { why: error.to_string() };
                let kind = summarize_batch(payload).unwrap_or_else(unreadable);
                (kind, payload.0.len() as u64)
            }
        };
        EntrySummary { index: entry.log_id.index, term: entry.log_id.leader_id.term, bytes, kind }
    }

    /// Omits message ids, and merges commands with the same name. A merged command keeps its queue or caller only if
    /// all of the merged commands had the same one.
    pub fn shorten(&mut self) {
        let EntryKind::Batch { commands, message_ids, .. } = &mut self.kind else {
            return;
        };
        message_ids.clear();
        for command in std::mem::take(commands) {
            let Some(merged) = commands.iter_mut().find(|merged| merged.name == command.name) else {
                commands.push(command);
                continue;
            };
            merged.count += command.count;
            merged.messages += command.messages;
            merged.queue.take_if(|queue| Some(&*queue) != command.queue.as_ref());
            merged.requester.take_if(|requested_by| Some(&*requested_by) != command.requester.as_ref());
        }
    }

    /// A short label: the first command of a batch and its queue, or else the kind of the entry.
    pub fn command(&self) -> String {
        match &self.kind {
            EntryKind::Blank => "new term".to_owned(),
            EntryKind::Membership { sets, .. } => {
                let format_ids = |set: &Vec<NodeId>| set.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
                format!("members {}", sets.iter().map(format_ids).collect::<Vec<_>>().join(" "))
            }
            EntryKind::Batch { commands, .. } => match commands.first() {
                Some(CommandSummary { name, queue: Some(queue), .. }) => format!("{name} {queue}"),
                Some(command) => command.name.to_owned(),
                None => "nothing".to_owned(),
            },
            EntryKind::Unreadable { .. } => "unreadable".to_owned(),
        }
    }
}

impl From<&EntrySummary> for EntryCommand {
    fn from(summary: &EntrySummary) -> EntryCommand {
        EntryCommand { index: summary.index, term: summary.term, command: summary.command().into() }
    }
}

/// Summarises a batch. Decodes only the entry's head (the commands without their message bodies), because the bodies
/// may be large.
fn summarize_batch(payload: &Payload) -> Result<EntryKind, EntryError> {
    let (head, _) = decode_head(payload)?;
    // An index into `commands`, since an entry can name hundreds of queues.
    let mut positions = BTreeMap::new();
    let mut commands: Vec<CommandSummary> = Vec::new();
    let mut ids: Vec<MessageId> = Vec::new();
    for (request_index, request_head) in head.requests.iter().enumerate() {
        let free_slots = MAX_LISTED_IDS - ids.len();
        let mut requested_by: Option<&Requester> = None;
        let command = match &request_head.command {
            CommandHead::Decided(_, command) => command,
            command => command,
        };
        let (name, queue, messages) = match command {
            CommandHead::Decided(..) => return Err(EntryError::DecidedTwice),
            CommandHead::SendMessages { queue, messages } => {
                let identities = messages.iter().map(|(identity, _)| identity.id);
                ids.extend(identities.take(free_slots));
                ("SendMessages", Some(&queue.name), messages.len())
            }
            CommandHead::SendUnnamed { queue, messages } => {
                let identities = derived_identities(head.nonce, request_index);
                ids.extend(identities.map(|identity| identity.id).take(free_slots.min(messages.len())));
                ("SendMessages", Some(&queue.name), messages.len())
            }
            CommandHead::Publish { messages, .. } => {
                let identities = messages.iter().map(|(identity, _)| identity.id);
                ids.extend(identities.take(free_slots));
                ("Publish", None, messages.len())
            }
            CommandHead::Deliver(delivery) => ("Deliver", None, delivery.items.len()),
            CommandHead::Other(other) | CommandHead::OtherFor(_, other) | CommandHead::Limited(_, other) => {
                if let CommandHead::OtherFor(requester, _) = command {
                    requested_by = Some(requester);
                }
                let queue = other.queue().map(|queue| &queue.name);
                (other.name(), queue, other.messages())
            }
        };
        let messages = messages as u64;
        let requester = requested_by.map(ToString::to_string);
        let position = positions.entry((name, queue, requester.clone()));
        let position = *position.or_insert(commands.len());
        match commands.get_mut(position) {
            Some(merged) => {
                merged.count += 1;
                merged.messages += messages;
            }
            None => commands.push(CommandSummary { name, queue: queue.cloned(), count: 1, messages, requester }),
        }
    }
    Ok(EntryKind::Batch {
        stamp_millis: head.stamp.0,
        commands,
        message_ids: ids.iter().map(ToString::to_string).collect(),
    })
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use bytes::Bytes;
    use zonemq_queue::command::{Batch, Command, Request};
    use zonemq_queue::ids::{QueueKey, RequestId, SessionId};
    use zonemq_queue::messages::identity::Identity;
    use zonemq_queue::testing;
    use zonemq_queue::time::Millis;

    use super::super::BATCH;
    use super::*;
    use crate::storage::entry;
    use crate::types::LogId;

    fn queue() -> QueueKey {
        QueueKey { account: "0".to_owned(), region: "r".to_owned(), name: "work".to_owned() }
    }

    fn send(messages: usize) -> Command {
        let message = testing::message("body");
        Command::SendMessages { queue: queue(), messages: vec![message; messages] }
    }

    fn entry_of(commands: Vec<Command>) -> LogEntry {
        let requests = commands.into_iter().zip(1..).map(|(command, sequence)| {
            let session = SessionId(1);
            Request {
                id: RequestId { session, sequence },
                finished_below: 0,
                requester: None,
                max_bytes: None,
                decisions: None,
                command,
            }
        });
        let batch = Batch { stamp: Millis(5), nonce: 1, requests: requests.collect() };
        let mut drawn = 0;
        let draw = || {
            drawn += 1;
            Identity::drawn(drawn, 0)
        };
        LogEntry {
            log_id: LogId::new_term_index(3, 9),
            payload: EntryPayload::Normal(entry::encode_batch(batch, draw)),
        }
    }

    #[test]
    fn shortened_entry_summary_has_one_line_for_each_kind_of_command() {
        let command = |name, queue: Option<&str>, count| CommandSummary {
            name,
            queue: queue.map(str::to_owned),
            count,
            messages: 2 * count,
            requester: None,
        };
        let entry = |commands, message_ids| EntrySummary {
            index: 1,
            term: 1,
            bytes: 0,
            kind: EntryKind::Batch { stamp_millis: 0, commands, message_ids },
        };
        let delete = command("Delete", Some("a"), 1);
        let all = vec![command("Send", Some("a"), 1), delete.clone(), command("Send", Some("b"), 2)];
        let mut long = entry(all, vec!["id".to_owned()]);
        long.shorten();
        assert_eq!(long, entry(vec![command("Send", None, 3), delete], Vec::new()));
    }

    #[test]
    fn batches_are_summarized_by_commands_and_message_ids() {
        let get_url = Command::GetQueueUrl { queue: queue() };
        let seen = EntrySummary::of(&entry_of(vec![send(2), get_url, send(1)]));
        assert_eq!((seen.index, seen.term), (9, 3));
        let EntryKind::Batch { commands, message_ids, stamp_millis } = seen.kind else {
            panic!("a batch, not {:?}", seen.kind);
        };
        assert_eq!(stamp_millis, 5);
        let listed: Vec<_> =
            commands.iter().map(|one| (one.name, one.queue.as_deref(), one.count, one.messages)).collect();
        assert_eq!(listed, [("SendMessages", Some("work"), 2, 3), ("GetQueueUrl", Some("work"), 1, 0),]);
        let third = Identity::drawn(3, 0).id.to_string();
        assert_eq!((message_ids.len(), &message_ids[2]), (3, &third));
    }

    #[test]
    fn log_entry_summary_names_the_caller_of_a_queue_change() {
        let requester = Requester {
            account: "0".to_owned(),
            principal: None,
            address: Some([127, 0, 0, 1].into()),
            verified: None,
            ..Requester::default()
        };
        let batch = Batch {
            stamp: Millis(5),
            nonce: 1,
            requests: vec![Request {
                id: RequestId { session: SessionId(1), sequence: 2 },
                finished_below: 0,
                requester: Some(Box::new(requester)),
                max_bytes: None,
                decisions: None,
                command: Command::DeleteQueue { queue: queue() },
            }],
        };
        let payload = entry::encode_batch(batch.clone(), || unreachable!("nothing is sent"));
        let expected: [&[u8]; 4] = [
            &[BATCH, 32, 0, 0, 0, 5, 1, 1, 1, 2, 0],
            // Numbered texts: the account and the address.
            &[3, 2, 0, 1, b'0', 2, 9],
            b"127.0.0.1",
            &[1, 1, b'0', 1, b'r', 4, b'w', b'o', b'r', b'k'],
        ];
        assert_eq!(payload.0, expected.concat());
        assert_eq!(entry::decode_batch(&payload, 9).unwrap().0, batch);
        let EntryKind::Batch { commands, .. } = super::summarize_batch(&payload).unwrap() else {
            panic!("a batch");
        };
        let listed = commands[0].requester.as_deref();
        assert_eq!(listed, Some("account 0, from 127.0.0.1"));
    }

    #[test]
    fn log_entry_summary_lists_a_limited_number_of_message_ids() {
        let seen = EntrySummary::of(&entry_of(vec![send(8), send(8)]));
        let EntryKind::Batch { message_ids, .. } = seen.kind else {
            panic!("a batch, not {:?}", seen.kind);
        };
        assert_eq!(message_ids.len(), MAX_LISTED_IDS);
    }

    #[test]
    fn invalid_batches_are_summarized_as_unreadable() {
        let seen = EntrySummary::of(&LogEntry {
            log_id: LogId::new_term_index(1, 1),
            payload: EntryPayload::Normal(Payload(Bytes::from_static(&[BATCH, 200, 0, 0, 0, 1]))),
        });
        assert_matches!(seen.kind, EntryKind::Unreadable { .. }, "{seen:?}");
    }
}
