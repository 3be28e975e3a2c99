//! `ReceiveMessage`: receives visible messages with the requested attributes.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use zonemq_queue::command::{Command, Notified};
use zonemq_queue::message::{MessageAttributes, ReceivedMessage};
use zonemq_queue::time::Seconds;

use super::change_message_visibility::visibility_timeout;
use super::send_message::token;
use super::{Completion, Plan};
use crate::arn::arn_of;
use crate::caller::Caller;
use crate::endpoint::Endpoint;
use crate::envelope::in_envelope;
use crate::error::Error;
use crate::limits;
use crate::md5::shared::{BodyMd5, SharedMd5};
use crate::md5::{Md5Sum, of_attributes, of_bodies};
use crate::message_attributes::AttributeOutput;
use crate::protocol::json::as_text;
use crate::queue_address::queue_of;
use crate::shapes::{Integer, Text};
use crate::topic_signatures::{Links, Signatures};

/// `AttributeNames` is the older name of `MessageSystemAttributeNames`. Both are read.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct Input<'a> {
    #[serde(borrow)]
    queue_url: Option<Text<'a>>,
    #[serde(borrow)]
    attribute_names: Option<Vec<Text<'a>>>,
    #[serde(borrow)]
    message_system_attribute_names: Option<Vec<Text<'a>>>,
    #[serde(borrow)]
    message_attribute_names: Option<Vec<Text<'a>>>,
    max_number_of_messages: Option<Integer>,
    visibility_timeout: Option<Integer>,
    wait_time_seconds: Option<Integer>,
    #[serde(borrow)]
    receive_request_attempt_id: Option<Text<'a>>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct Output {
    /// Omitted if empty, as AWS does.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    messages: Vec<Delivery>,
}

/// A received message.
#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
struct Delivery {
    #[serde(serialize_with = "as_text")]
    message_id: String,
    #[serde(serialize_with = "as_text")]
    receipt_handle: String,
    #[serde(rename = "MD5OfBody")]
    md5_of_body: Md5Sum,
    #[serde(serialize_with = "as_text")]
    body: Bytes,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    attributes: BTreeMap<&'static str, String>,
    #[serde(rename = "MD5OfMessageAttributes", skip_serializing_if = "Option::is_none")]
    md5_of_message_attributes: Option<Md5Sum>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    message_attributes: BTreeMap<String, AttributeOutput>,
}

impl Output {
    pub(super) fn expected_bytes(&self) -> usize {
        // A body that is JSON itself grows by a backslash for each quote.
        let bytes = |message: &Delivery| 256 + message.body.len() * 5 / 4;
        self.messages.iter().map(bytes).sum()
    }
}

pub(super) fn plan(input: &Input<'_>, caller: &Caller<'_>) -> Result<Plan, Error> {
    let queue = queue_of(input.queue_url.as_ref(), caller)?;
    let max_messages = match input.max_number_of_messages {
        Some(number) => number.within(
            1,
            limits::RECEIVED_MESSAGES,
            "MaxNumberOfMessages",
            "Must be between 1 and 10, if provided.",
        )?,
        None => 1,
    };
    let wait_time = input
        .wait_time_seconds
        .map(|wait| {
            wait.within(0, limits::WAIT_TIME_SECONDS, "WaitTimeSeconds", "Must be >= 0 and <= 20, if provided.")
        })
        .transpose()?
        .map(Seconds);
    let visibility_timeout = visibility_timeout(input.visibility_timeout, "Must be between 0 and 43200, if provided.")?;
    let attempt_id = token(input.receive_request_attempt_id.as_ref(), "ReceiveRequestAttemptId", caller)?;
    // Standard queues ignore receive attempt ids.
    let attempt_id = attempt_id.filter(|_| queue.is_fifo());
    Ok(Plan {
        command: Some(Command::ReceiveMessages {
            queue,
            max_messages: u8::try_from(max_messages).unwrap_or(u8::MAX),
            visibility_timeout,
            wait_time,
            attempt_id,
        }),
        completion: Completion::ReceiveMessage(Selection::of(input, caller)),
    })
}

/// The attributes to return with each message.
#[derive(Debug)]
pub(crate) struct Selection {
    system_attributes: BTreeSet<SystemAttribute>,
    message_attributes: Vec<NamePattern>,
    /// This and the next field are for the links in the envelopes of messages from topics.
    endpoint: Endpoint,
    certificate_host: Option<String>,
    /// Signatures of the envelopes.
    pub(crate) signatures: Signatures,
    /// The sums of the received bodies, if they are shared with other requests.
    shared_sums: Option<Vec<BodyMd5>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum SystemAttribute {
    ApproximateFirstReceiveTimestamp,
    ApproximateReceiveCount,
    AwsTraceHeader,
    DeadLetterQueueSourceArn,
    MessageDeduplicationId,
    MessageGroupId,
    SenderId,
    SentTimestamp,
    SequenceNumber,
}

/// A name in `MessageAttributeNames`, which can match several attributes.
#[derive(Debug)]
enum NamePattern {
    Exactly(String),
    StartsWith(String),
}

impl Selection {
    /// All attributes.
    pub(crate) fn all(caller: &Caller<'_>) -> Selection {
        Selection {
            system_attributes: SystemAttribute::ALL.into(),
            message_attributes: vec![NamePattern::of("All")],
            ..Selection::of(&Input::default(), caller)
        }
    }

    /// Unknown names are ignored.
    fn of(input: &Input<'_>, caller: &Caller<'_>) -> Selection {
        let mut system_attributes = BTreeSet::new();
        let system = [&input.attribute_names, &input.message_system_attribute_names];
        for name in system.into_iter().flatten().flatten().map(Text::as_str) {
            if name == "All" {
                system_attributes.extend(SystemAttribute::ALL);
            } else {
                let known = SystemAttribute::ALL.into_iter();
                let named = known.filter(|attribute| attribute.as_str() == name);
                system_attributes.extend(named);
            }
        }
        let names = input.message_attribute_names.iter().flatten();
        Selection {
            system_attributes,
            message_attributes: names.map(|name| NamePattern::of(name.as_str())).collect(),
            endpoint: caller.endpoint(),
            certificate_host: caller.certificate_host().map(str::to_owned),
            signatures: Signatures::default(),
            shared_sums: None,
        }
    }

    /// Like [`complete`](Self::complete), for messages that may come from topics.
    pub(crate) fn complete_notified(&mut self, messages: Vec<Notified>) -> Output {
        let links = Links { endpoint: self.endpoint.to_string(), certificate_host: self.certificate_host.clone() };
        let messages = messages.into_iter();
        let messages = messages.map(|message| in_envelope(message, &links, &self.signatures)).collect();
        self.complete(messages)
    }

    /// Lets the sums of these messages, which [`Selection::complete`] gets later, be computed together with others.
    pub(crate) fn share_sums(&mut self, messages: &[ReceivedMessage], shared: &SharedMd5) {
        let sums = messages.iter().map(|message| {
            let mut sum = BodyMd5::Alone(message.content.body.clone());
            sum.share(shared);
            sum
        });
        self.shared_sums = Some(sums.collect());
    }

    pub(super) fn complete(&mut self, messages: Vec<ReceivedMessage>) -> Output {
        let sums = if let Some(shared) = self.shared_sums.take() {
            shared.into_iter().map(BodyMd5::compute).collect()
        } else {
            let bodies = messages.iter().map(|message| &*message.content.body);
            of_bodies(&bodies.collect::<Vec<_>>())
        };
        Output {
            messages: messages
                .into_iter()
                .zip(sums)
                .map(|(message, md5_of_body)| self.to_output(message, md5_of_body))
                .collect(),
        }
    }

    fn to_output(&self, message: ReceivedMessage, md5_of_body: Md5Sum) -> Delivery {
        let attributes = self
            .system_attributes
            .iter()
            .filter_map(|attribute| Some((attribute.as_str(), attribute.of(&message)?)))
            .collect();
        let content = message.content;
        let selected: MessageAttributes = content
            .attributes
            .into_iter()
            .filter(|(name, _)| {
                let mut patterns = self.message_attributes.iter();
                patterns.any(|pattern| pattern.matches(name))
            })
            .collect();
        Delivery {
            message_id: message.id.to_string(),
            receipt_handle: message.receipt_handle.to_string(),
            md5_of_body,
            body: content.body,
            attributes,
            md5_of_message_attributes: of_attributes(&selected),
            message_attributes: selected.into_iter().map(|(name, attribute)| (name, attribute.into())).collect(),
        }
    }
}

impl NamePattern {
    /// `All`, `*` and `.*` match every name, `prefix.*` every name with this prefix.
    fn of(name: &str) -> NamePattern {
        match name.strip_suffix(".*") {
            Some(prefix) => NamePattern::StartsWith(prefix.to_owned()),
            None if name == "All" || name == "*" => NamePattern::StartsWith(String::new()),
            None => NamePattern::Exactly(name.to_owned()),
        }
    }

    fn matches(&self, name: &str) -> bool {
        match self {
            NamePattern::Exactly(exact) => name == exact,
            NamePattern::StartsWith(prefix) => name.starts_with(prefix.as_str()),
        }
    }
}

impl SystemAttribute {
    const ALL: [SystemAttribute; 9] = [
        SystemAttribute::ApproximateFirstReceiveTimestamp,
        SystemAttribute::ApproximateReceiveCount,
        SystemAttribute::AwsTraceHeader,
        SystemAttribute::DeadLetterQueueSourceArn,
        SystemAttribute::MessageDeduplicationId,
        SystemAttribute::MessageGroupId,
        SystemAttribute::SenderId,
        SystemAttribute::SentTimestamp,
        SystemAttribute::SequenceNumber,
    ];

    fn as_str(self) -> &'static str {
        match self {
            SystemAttribute::ApproximateFirstReceiveTimestamp => "ApproximateFirstReceiveTimestamp",
            SystemAttribute::ApproximateReceiveCount => "ApproximateReceiveCount",
            SystemAttribute::AwsTraceHeader => "AWSTraceHeader",
            SystemAttribute::DeadLetterQueueSourceArn => "DeadLetterQueueSourceArn",
            SystemAttribute::MessageDeduplicationId => "MessageDeduplicationId",
            SystemAttribute::MessageGroupId => "MessageGroupId",
            SystemAttribute::SenderId => "SenderId",
            SystemAttribute::SentTimestamp => "SentTimestamp",
            SystemAttribute::SequenceNumber => "SequenceNumber",
        }
    }

    /// The value of the attribute, if this message has it.
    fn of(self, message: &ReceivedMessage) -> Option<String> {
        match self {
            SystemAttribute::ApproximateFirstReceiveTimestamp => Some(message.first_received_at.0.to_string()),
            SystemAttribute::ApproximateReceiveCount => Some(message.receive_count.to_string()),
            SystemAttribute::AwsTraceHeader => message.content.trace_header.clone(),
            SystemAttribute::DeadLetterQueueSourceArn => message.dead_letter_source.as_ref().map(arn_of),
            SystemAttribute::MessageDeduplicationId => message.deduplication_id().map(Cow::into_owned),
            SystemAttribute::MessageGroupId => message.message_group.clone(),
            SystemAttribute::SenderId => Some(message.content.sender_id.clone()),
            SystemAttribute::SentTimestamp => Some(message.sent_at.0.to_string()),
            SystemAttribute::SequenceNumber => message.sequence_number.map(|number| number.to_string()),
        }
    }
}
