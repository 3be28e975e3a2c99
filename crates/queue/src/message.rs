//! Messages as they are sent and received.
//!
//! The [glossary](crate#glossary) explains *rules*.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt::{self, Write};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::ids::{MessageId, QueueKey};
use crate::messages::encrypted_body::{BodyDigest, BodyDigests, EncryptedBody, sha256};
use crate::messages::identity::Identity;
use crate::messages::receipt_handle::ReceiptHandle;
use crate::time::{Millis, Seconds};

/// The value of a message attribute.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct AttributeValue {
    /// `String`, `Number` or `Binary`, with an optional label: `Number.int`.
    pub data_type: String,
    /// The value itself.
    pub value: AttributeContent,
}

/// The value of a message attribute: text or bytes.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum AttributeContent {
    /// The value of an attribute of type `String` or `Number`.
    Text(String),
    /// The decoded bytes of an attribute of type `Binary`.
    Binary(Bytes),
}

impl AttributeContent {
    /// The size that counts against the limits of SQS.
    pub fn size_bytes(&self) -> usize {
        match self {
            AttributeContent::Text(text) => text.len(),
            AttributeContent::Binary(bytes) => bytes.len(),
        }
    }
}

/// Message attributes by name.
pub type MessageAttributes = BTreeMap<String, AttributeValue>;

/// The part of a message that stays in the log, because the queue does not need it once the message is accepted.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Content {
    /// UTF-8 text, or an [encrypted body](crate::messages::encrypted_body).
    pub body: Bytes,
    /// Attributes set by the sender.
    pub attributes: MessageAttributes,
    /// The AWS X-Ray header, the only system attribute that senders can set.
    pub trace_header: Option<String>,
    /// The account of the sender.
    pub sender_id: String,
    /// The `MessageDeduplicationId` that the sender has set. FIFO queues only.
    pub deduplication_id: Option<String>,
}

impl Content {
    /// The deduplication id for content-based deduplication: the SHA-256 of the plaintext body in hexadecimal.
    /// Encrypted bodies from before rules 8 use a fingerprint instead.
    pub(crate) fn body_hash(&self) -> String {
        let stored_digest = EncryptedBody::read(&self.body).and_then(|body| match body.header.digests {
            BodyDigests::V1 { fingerprint } => fingerprint,
            BodyDigests::V2 { sha256, .. } => sha256,
        });
        to_hex(&stored_digest.unwrap_or_else(|| sha256(&self.body)))
    }

    /// The keyed fingerprint of this encrypted body, which was its deduplication id before rules 8. `None` unless the
    /// header has both the fingerprint and the SHA-256. Headers have both while a queue may still remember messages by
    /// their fingerprints.
    pub(crate) fn earlier_body_hash(&self) -> Option<String> {
        match EncryptedBody::read(&self.body)?.header.digests {
            BodyDigests::V1 { .. } => None,
            BodyDigests::V2 { fingerprint, .. } => fingerprint.as_ref().map(to_hex),
        }
    }

    /// The size that counts against the limits of SQS: the body, and names, types and values of attributes. System
    /// attributes do not count.
    pub fn size_bytes(&self) -> usize {
        let attributes: usize = self
            .attributes
            .iter()
            .map(|(name, attribute)| name.len() + attribute.data_type.len() + attribute.value.size_bytes())
            .sum();
        self.text_bytes() + attributes
    }

    /// The length of the plaintext body.
    pub(crate) fn text_bytes(&self) -> usize {
        let body = EncryptedBody::read(&self.body);
        body.map_or(self.body.len(), |body| body.text_bytes())
    }
}

fn to_hex(digest: &BodyDigest) -> String {
    let mut text = String::with_capacity(2 * digest.len());
    for byte in digest {
        // Writing to a string cannot fail.
        let _ = write!(text, "{byte:02x}");
    }
    text
}

/// Where an encoded [`Content`] is stored in the log, which is the same on every replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ContentLocation {
    /// The index of the Raft entry that holds the content.
    pub index: u64,
    /// The offset in the entry, in bytes.
    pub offset: u32,
    /// The length in bytes.
    pub length: u32,
}

/// The ids of a new message and the location of its content. The log supplies both beside the batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LoggedMessage {
    /// The ids of the message.
    pub identity: Identity,
    /// Where its content is stored.
    pub content: ContentLocation,
}

/// A message to be sent.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct NewMessage {
    /// Body and attributes.
    pub content: Content,
    /// Overrides the delay of the queue. Standard queues only.
    pub delay: Option<Seconds>,
    /// The `MessageGroupId`. It orders the messages of a FIFO queue, and names the tenant in a standard queue.
    pub message_group: Option<String>,
}

/// An accepted message.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct SentMessage {
    /// The id of the message.
    pub id: MessageId,
    /// The sequence number, if the queue or topic is FIFO.
    pub sequence_number: Option<SequenceNumber>,
}

/// A received message, with its content or with the location of the content in the log.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ReceivedMessage<C = Content> {
    /// The id of the message in this queue. It is the id that the sender got, unless the message came from a topic or
    /// was moved out of a dead-letter queue.
    pub id: MessageId,
    /// Identifies this delivery when the message is deleted or its visibility timeout changed.
    pub receipt_handle: ReceiptHandle,
    /// Body and attributes, or where they are stored.
    pub content: C,
    /// When the message was sent.
    pub sent_at: Millis,
    /// When the message was first received.
    pub first_received_at: Millis,
    /// Number of deliveries, including this one.
    pub receive_count: u32,
    /// The `MessageGroupId` that the sender has set.
    pub message_group: Option<String>,
    /// The sequence number, if the queue is FIFO.
    pub sequence_number: Option<SequenceNumber>,
    /// For a dead letter: the queue from which it was moved.
    pub dead_letter_source: Option<QueueKey>,
    /// For a dead letter in a FIFO queue: the message id that it had when it was moved there, which is its
    /// deduplication id since then.
    pub dead_letter_id: Option<MessageId>,
}

impl ReceivedMessage<ContentLocation> {
    /// Replaces the location of the content by the content.
    pub fn with_content(self, content: Content) -> ReceivedMessage<Content> {
        ReceivedMessage {
            id: self.id,
            receipt_handle: self.receipt_handle,
            content,
            sent_at: self.sent_at,
            first_received_at: self.first_received_at,
            receive_count: self.receive_count,
            message_group: self.message_group,
            sequence_number: self.sequence_number,
            dead_letter_source: self.dead_letter_source,
            dead_letter_id: self.dead_letter_id,
        }
    }
}

impl ReceivedMessage<Content> {
    /// The deduplication id of a message in a FIFO queue: [`dead_letter_id`](Self::dead_letter_id) if there is one, or
    /// else the id set by the sender, or else the hash of the body.
    pub fn deduplication_id(&self) -> Option<Cow<'_, str>> {
        if let Some(id) = self.dead_letter_id {
            return Some(Cow::Owned(id.to_string()));
        }
        // A standard queue has no deduplication ids, even if the message came from a FIFO topic.
        self.sequence_number?;
        match &self.content.deduplication_id {
            Some(id) => Some(Cow::Borrowed(id)),
            None => Some(Cow::Owned(self.content.body_hash())),
        }
    }
}

/// The sequence number of a message in a FIFO queue or topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct SequenceNumber(pub u64);

impl fmt::Display for SequenceNumber {
    /// Twenty digits as in AWS, so that sequence numbers sort correctly as text.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const SMALLEST_WITH_20_DIGITS: u128 = 10_000_000_000_000_000_000;
        write!(f, "{}", SMALLEST_WITH_20_DIGITS + u128::from(self.0))
    }
}
