//! The format of log entries and of the message bodies in them.
//!
//! ```text
//! entry:    0 | nothing                          blank
//!           1 | length of the head | head | content | content | ...       a batch of commands
//!           2 | membership
//! content:  encoded content | its CRC32C
//! ```
//!
//! A content is the body and attributes of a message. The head is the batch without the contents, but with the message
//! ids that the leader has drawn. A content stays at its location in the log as long as its message exists, and is read
//! from there when the message is received. So it has a checksum of its own, and its location is the same on every
//! replica.

mod summary;

use bytes::Bytes;
use openraft::EntryPayload;
use serde::{Deserialize, Serialize};
use zonemq_queue::channels::Delivery;
use zonemq_queue::cluster::requester::Requester;
use zonemq_queue::command::{Batch, Command, Decisions, Request};
use zonemq_queue::ids::{QueueKey, RequestId, TopicKey};
use zonemq_queue::message::{Content, ContentLocation, LoggedMessage, MessageAttributes, NewMessage};
use zonemq_queue::messages::identity::Identity;
use zonemq_queue::time::{Millis, Seconds};
use zonemq_queue::topics::command::{Part, Publication};
use zonemq_wal::{GroupId, PartLocation, ReadError, Record};

use crate::codec::{self, DecodeError};
use crate::types::{LogEntry, LogId, Payload};

pub use summary::{CommandSummary, EntryKind, EntrySummary};

const BLANK: u8 = 0;
const BATCH: u8 = 1;
const MEMBERSHIP: u8 = 2;
/// The offset of the head in a batch: one byte for the kind of entry, and four for the length of the head.
const HEAD_OFFSET: usize = 5;
const CHECKSUM_BYTES: usize = 4;
/// An estimate of the bytes that a content has in addition to the size that SQS counts: lengths, the sender's account,
/// the checksum, and the header and tag of an encrypted body. If the estimate is too small, the whole entry is copied
/// into a larger buffer.
const OTHER_CONTENT_BYTES: usize = 160;
/// The estimated bytes in the head for the batch itself and for each request, without the names of queues.
const REQUEST_HEAD_BYTES: usize = 64;
/// The estimated bytes in the head for each message, without its message group. Most of them are its identity.
const MESSAGE_HEAD_BYTES: usize = 40;

/// Why bytes cannot be decoded as an entry.
#[derive(Debug, thiserror::Error)]
pub(crate) enum EntryError {
    /// A part cannot be decoded.
    #[error(transparent)]
    Decode(#[from] DecodeError),
    #[error("the entry ends early")]
    Short,
    #[error("a request has two sets of decisions")]
    DecidedTwice,
    /// A checksum does not match.
    #[error("the content of a message is damaged")]
    Checksum,
    /// The entry was written by a later release.
    #[error("entries of kind {0} are from a later release: run that release on this node")]
    Kind(u8),
}

/// Converts an entry to a record of the log.
pub(crate) fn to_record(group: GroupId, entry: &LogEntry) -> Record {
    let payload = match &entry.payload {
        EntryPayload::Blank => Bytes::from_static(&[BLANK]),
        EntryPayload::Normal(payload) => payload.0.clone(),
        EntryPayload::Membership(membership) => {
            let mut bytes = vec![MEMBERSHIP];
            bytes.extend(codec::encode(membership));
            bytes.into()
        }
    };
    Record::Entry { group, term: entry.log_id.leader_id.term, index: entry.log_id.index, payload }
}

/// The reverse of [`to_record`].
pub(crate) fn from_record(term: u64, index: u64, payload: Bytes) -> Result<LogEntry, EntryError> {
    let payload = match payload.split_first() {
        None => return Err(EntryError::Short),
        Some((&BLANK, _)) => EntryPayload::Blank,
        Some((&BATCH, _)) => EntryPayload::Normal(Payload(payload)),
        Some((&MEMBERSHIP, rest)) => EntryPayload::Membership(codec::decode(rest)?),
        Some((&kind, _)) => return Err(EntryError::Kind(kind)),
    };
    Ok(LogEntry { log_id: LogId::new_term_index(term, index), payload })
}

/// A [`Batch`] with the identities of its messages, without their contents.
#[derive(Serialize, Deserialize)]
pub(crate) struct BatchHead {
    stamp: Millis,
    nonce: u128,
    requests: Vec<RequestHead>,
}

#[derive(Serialize, Deserialize)]
struct RequestHead {
    id: RequestId,
    finished_below: u64,
    command: CommandHead,
}

/// The codec writes the position of a variant: add new ones at the end only.
#[derive(Serialize, Deserialize)]
enum CommandHead {
    /// A send without identities, which follow from the nonce of the batch. It is only read: releases before format 1
    /// wrote it.
    SendUnnamed {
        queue: QueueKey,
        messages: Vec<MessageHead>,
    },
    Other(Command),
    SendMessages {
        queue: QueueKey,
        messages: Vec<(Identity, MessageHead)>,
    },
    /// Any other command, with its caller. Since rules version 2.
    OtherFor(Box<Requester>, Command),
    /// A publish to a topic. Since rules version 4.
    Publish {
        topic: Box<TopicKey>,
        messages: Vec<(Identity, PublicationHead)>,
    },
    /// Messages from another group, in clusters with queue groups. Each has a drawn identity, which only a moved
    /// message uses.
    Deliver(Box<Delivery<(Identity, MessageHead)>>),
    /// A receive with its limit in bytes. Since rules 14.
    Limited(u32, Command),
    /// Another variant, with the leader's decisions about its published messages. Since rules 17.
    Decided(Box<Decisions>, Box<CommandHead>),
}

#[derive(Serialize, Deserialize)]
struct PublicationHead {
    message: MessageHead,
    part: Part,
}

/// Derives the identities of the messages in a request, for entries that do not store them.
fn derived_identities(nonce: u128, request: usize) -> impl Iterator<Item = Identity> {
    (0..).map(move |ordinal| Identity::derived(nonce, request, ordinal))
}

#[derive(Serialize, Deserialize)]
struct MessageHead {
    delay: Option<Seconds>,
    message_group: Option<String>,
    /// The length of the content with its checksum.
    content_bytes: u32,
}

/// Encodes a batch as the payload of an entry. The leader draws the identities of the messages, so that no replica has
/// to compute them.
pub(crate) fn encode_batch(batch: Batch, mut next_identity: impl FnMut() -> Identity) -> Payload {
    // The head has the lengths of the contents, so it is encoded last. Leave room for it.
    let head_room = room_for_head(&batch);
    let mut payload = Vec::with_capacity(head_room + contents_bytes(&batch));
    payload.resize(head_room, 0);
    let mut append_content = |message: NewMessage| MessageHead {
        delay: message.delay,
        message_group: message.message_group,
        content_bytes: put_content(&message.content, &mut payload),
    };
    let requests = batch.requests.into_iter().map(|request| {
        let command = match request.command {
            Command::SendMessages { queue, messages } => CommandHead::SendMessages {
                queue,
                messages: messages
                    .into_iter()
                    .map(|message| {
                        let head = append_content(message);
                        (next_identity(), head)
                    })
                    .collect(),
            },
            Command::Publish { topic, messages } => CommandHead::Publish {
                topic,
                messages: messages
                    .into_iter()
                    .map(|publication| {
                        let head =
                            PublicationHead { message: append_content(publication.message), part: publication.part };
                        (next_identity(), head)
                    })
                    .collect(),
            },
            Command::Deliver(delivery) => CommandHead::Deliver(Box::new(delivery.map_contents(|content| {
                let head = append_content(NewMessage { content, delay: None, message_group: None });
                Some((next_identity(), head))
            }))),
            other => match (request.max_bytes, request.requester) {
                // The caller of a receive is not recorded.
                (Some(bytes), _) => CommandHead::Limited(bytes, other),
                (None, Some(caller)) => CommandHead::OtherFor(caller, other),
                (None, None) => CommandHead::Other(other),
            },
        };
        RequestHead {
            id: request.id,
            finished_below: request.finished_below,
            command: match request.decisions {
                Some(decisions) => CommandHead::Decided(decisions, Box::new(command)),
                None => command,
            },
        }
    });
    let head = codec::encode(&BatchHead { stamp: batch.stamp, nonce: batch.nonce, requests: requests.collect() });
    let start = [&[BATCH][..], &length_of(&head).to_le_bytes(), &head].concat();
    let unused = head_room.saturating_sub(start.len());
    if start.len() <= head_room {
        // `splice` would copy byte by byte.
        payload[unused..head_room].copy_from_slice(&start);
    } else {
        // The room is too small, so the contents must move.
        payload.splice(..head_room, start);
    }
    Payload(Bytes::from(payload).slice(unused..))
}

/// Estimates the size of the head, so that the contents need not be moved.
fn room_for_head(batch: &Batch) -> usize {
    let requests = batch.requests.iter().map(|request| match &request.command {
        Command::SendMessages { queue, messages } => {
            let names = queue.account.len() + queue.region.len() + queue.name.len();
            let groups = messages.iter().filter_map(|message| message.message_group.as_ref());
            let groups: usize = groups.map(String::len).sum();
            names + MESSAGE_HEAD_BYTES * messages.len() + groups
        }
        _ => 0,
    });
    REQUEST_HEAD_BYTES * (1 + batch.requests.len()) + requests.sum::<usize>()
}

/// The length of a part of an entry, or of a message that carries entries.
pub(crate) fn length_of(bytes: &[u8]) -> u32 {
    // The limits for a batch are far below 4 GiB.
    u32::try_from(bytes.len()).expect("an entry is below 4 GiB")
}

/// Estimates the size of all contents, so that the buffer need not grow.
fn contents_bytes(batch: &Batch) -> usize {
    let contents = batch.requests.iter().map(|request| match &request.command {
        Command::SendMessages { messages, .. } => {
            messages.iter().map(|message| message.content.size_bytes() + OTHER_CONTENT_BYTES).sum()
        }
        Command::Publish { messages, .. } => {
            messages.iter().map(|it| it.message.content.size_bytes() + OTHER_CONTENT_BYTES).sum()
        }
        Command::Deliver(delivery) => delivery.size_bytes(),
        _ => 0,
    });
    contents.sum()
}

fn put_content(content: &Content, into: &mut Vec<u8>) -> u32 {
    let start = into.len();
    codec::encode_into(content, into);
    let checksum = crc32c::crc32c(&into[start..]);
    into.extend(checksum.to_le_bytes());
    length_of(&into[start..])
}

/// Returns the encoded head of a batch, and the offset of the first content.
fn head_of(bytes: &[u8]) -> Result<(&[u8], usize), EntryError> {
    let (&[kind, ref length @ ..], _) = bytes.split_first_chunk::<HEAD_OFFSET>().ok_or(EntryError::Short)?;
    if kind != BATCH {
        return Err(EntryError::Kind(kind));
    }
    let end = (u32::from_le_bytes(*length) as usize).checked_add(HEAD_OFFSET).ok_or(EntryError::Short)?;
    let head = bytes.get(HEAD_OFFSET..end).ok_or(EntryError::Short)?;
    Ok((head, end))
}

/// Decodes the head of a batch. Also returns the offset of the first content.
fn decode_head(payload: &Payload) -> Result<(BatchHead, usize), EntryError> {
    let (head, end) = head_of(&payload.0)?;
    Ok((codec::decode(head)?, end))
}

/// Decodes a batch, and returns the identities and locations of its messages. The checksum of a content serves reads of
/// that single content, and is not verified here: the log verifies each whole entry that it reads.
pub(crate) fn decode_batch(payload: &Payload, index: u64) -> Result<(Batch, Vec<LoggedMessage>), EntryError> {
    let (head, mut offset) = decode_head(payload)?;
    let mut logged = Vec::with_capacity(head.requests.len());
    let mut read = |identity, message: MessageHead| {
        let location = ContentLocation {
            index,
            // An entry is smaller than 4 GiB.
            offset: u32::try_from(offset).map_err(|_| EntryError::Short)?,
            length: message.content_bytes,
        };
        offset += message.content_bytes as usize;
        let content = payload.0.get(location.offset as usize..offset);
        let content = content.ok_or(EntryError::Short)?;
        logged.push(LoggedMessage { identity, content: location });
        Ok::<_, EntryError>(NewMessage {
            content: decode_trusted_content(content, &payload.0)?,
            delay: message.delay,
            message_group: message.message_group,
        })
    };
    let mut requests = Vec::with_capacity(head.requests.len());
    for (ordinal, request) in head.requests.into_iter().enumerate() {
        let mut requester = None;
        let mut max_bytes = None;
        let (decisions, command) = match request.command {
            CommandHead::Decided(decisions, command) => (Some(decisions), *command),
            command => (None, command),
        };
        let command = match command {
            CommandHead::Decided(..) => return Err(EntryError::DecidedTwice),
            CommandHead::SendMessages { queue, messages } => {
                let messages = read_all(messages.into_iter(), &mut read)?;
                Command::SendMessages { queue, messages }
            }
            CommandHead::SendUnnamed { queue, messages } => {
                let identities = derived_identities(head.nonce, ordinal);
                let messages = read_all(identities.zip(messages), &mut read)?;
                Command::SendMessages { queue, messages }
            }
            CommandHead::Publish { topic, messages } => {
                let messages = messages.into_iter().map(|(identity, publication)| {
                    let part = publication.part;
                    let message = read(identity, publication.message)?;
                    Ok::<_, EntryError>(Publication { message, part })
                });
                let messages = messages.collect::<Result<_, _>>()?;
                Command::Publish { topic, messages }
            }
            CommandHead::Deliver(delivery) => {
                let mut result = Ok(());
                let delivery = delivery.map_contents(|(identity, head)| {
                    let message = read(identity, head).map_err(|error| result = Err(error));
                    Some(message.ok()?.content)
                });
                result?;
                Command::Deliver(Box::new(delivery))
            }
            CommandHead::Other(command) => command,
            CommandHead::OtherFor(caller, command) => {
                requester = Some(caller);
                command
            }
            CommandHead::Limited(bytes, command) => {
                max_bytes = Some(bytes);
                command
            }
        };
        requests.push(Request {
            id: request.id,
            finished_below: request.finished_below,
            requester,
            max_bytes,
            decisions,
            command,
        });
    }
    let batch = Batch { stamp: head.stamp, nonce: head.nonce, requests };
    Ok((batch, logged))
}

fn read_all(
    messages: impl Iterator<Item = (Identity, MessageHead)>,
    read: &mut impl FnMut(Identity, MessageHead) -> Result<NewMessage, EntryError>,
) -> Result<Vec<NewMessage>, EntryError> {
    // A loop with a reserved vector, because collecting into a `Result` would move the messages several times.
    let mut all = Vec::with_capacity(messages.size_hint().0);
    for (identity, message) in messages {
        all.push(read(identity, message)?);
    }
    Ok(all)
}

/// Returns a content of an entry that is in memory.
pub(crate) fn slice(payload: &Payload, location: ContentLocation) -> Option<Bytes> {
    let start = location.offset as usize;
    let end = start.checked_add(location.length as usize)?;
    (end <= payload.0.len()).then(|| payload.0.slice(start..end))
}

/// Whether a content passes its checksum.
pub(crate) fn is_content(bytes: &[u8]) -> bool {
    let Some((content, checksum)) = bytes.split_last_chunk::<CHECKSUM_BYTES>() else {
        return false;
    };
    crc32c::crc32c(content) == u32::from_le_bytes(*checksum)
}

/// Checks a content that was read from the disk.
pub(crate) fn intact_content(read: Result<Bytes, ReadError>) -> Result<Bytes, String> {
    match read {
        Ok(bytes) if is_content(&bytes) => Ok(bytes),
        Ok(_) => Err("its checksum does not match".to_owned()),
        Err(error) => Err(error.to_string()),
    }
}

/// Converts the location of a content for the log.
pub(crate) fn part_at(location: ContentLocation) -> PartLocation {
    PartLocation { index: location.index, offset: location.offset, length: location.length }
}

/// A [`Content`] that borrows its body: the same fields in the same order.
#[derive(Deserialize)]
struct ContentView<'c> {
    #[serde(borrow)]
    body: &'c [u8],
    attributes: MessageAttributes,
    trace_header: Option<String>,
    sender_id: &'c str,
    deduplication_id: Option<String>,
}

/// Decodes a content after checking its checksum. The body is a slice of `bytes`, so it keeps them in memory.
pub(crate) fn decode_content(bytes: &Bytes) -> Result<Content, EntryError> {
    if !is_content(bytes) {
        return Err(EntryError::Checksum);
    }
    decode_trusted_content(bytes, bytes)
}

/// Decodes a content that is a part of `buffer`.
fn decode_trusted_content(bytes: &[u8], buffer: &Bytes) -> Result<Content, EntryError> {
    let (encoded, _) = bytes.split_last_chunk::<CHECKSUM_BYTES>().ok_or(EntryError::Short)?;
    let content: ContentView<'_> = codec::decode_borrowed(encoded)?;
    Ok(Content {
        body: buffer.slice_ref(content.body),
        attributes: content.attributes,
        trace_header: content.trace_header,
        sender_id: content.sender_id.to_owned(),
        deduplication_id: content.deduplication_id,
    })
}
