//! `SendMessage`, and the validation of messages that `SendMessageBatch` shares.

use serde::{Deserialize, Serialize};
use zonemq_queue::command::Command;
use zonemq_queue::ids::QueueKey;
use zonemq_queue::message::{Content, NewMessage, SentMessage};
use zonemq_queue::time::Seconds;

use super::{Completion, Plan};
use crate::caller::Caller;
use crate::error::{Error, Subject, message_too_long};
use crate::limits;
use crate::md5::shared::BodyMd5;
use crate::md5::{Md5Sum, of_attributes};
use crate::message_attributes::{AttributesInput, system_attributes, trace_header, user_attributes};
use crate::message_body;
use crate::protocol::json::as_text;
use crate::queue_address::queue_of;
use crate::shapes::{Integer, Text, given};

pub(super) const MESSAGE_GROUP_ID: &str = "MessageGroupId";

/// The members that `SendMessage` shares with the entries of `SendMessageBatch`. In addition, a request has a queue
/// URL, and an entry has an id.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct Input<'a> {
    #[serde(borrow)]
    queue_url: Option<Text<'a>>,
    #[serde(borrow)]
    pub(super) id: Option<Text<'a>>,
    #[serde(borrow)]
    message_body: Option<Text<'a>>,
    delay_seconds: Option<Integer>,
    #[serde(borrow)]
    message_attributes: Option<AttributesInput<'a>>,
    #[serde(borrow)]
    message_system_attributes: Option<AttributesInput<'a>>,
    #[serde(borrow)]
    message_deduplication_id: Option<Text<'a>>,
    #[serde(borrow)]
    message_group_id: Option<Text<'a>>,
}

#[derive(Debug, Serialize)]
pub(crate) struct Output {
    #[serde(rename = "MessageId", serialize_with = "as_text")]
    message_id: String,
    #[serde(rename = "MD5OfMessageBody")]
    md5_of_message_body: Md5Sum,
    #[serde(rename = "MD5OfMessageAttributes", skip_serializing_if = "Option::is_none")]
    md5_of_message_attributes: Option<Md5Sum>,
    #[serde(rename = "MD5OfMessageSystemAttributes", skip_serializing_if = "Option::is_none")]
    md5_of_message_system_attributes: Option<Md5Sum>,
    #[serde(rename = "SequenceNumber", skip_serializing_if = "Option::is_none")]
    sequence_number: Option<String>,
}

/// The MD5 sums in the response, with which the sender checks that the message arrived unchanged.
#[derive(Debug)]
pub(crate) struct Sums {
    pub(crate) body: BodyMd5,
    attributes: AttributeSums,
}

/// The [`Sums`] without the sum of the body, because a batch computes the sums of its bodies together.
#[derive(Debug)]
pub(super) struct AttributeSums {
    user: Option<Md5Sum>,
    system: Option<Md5Sum>,
}

pub(super) fn plan(input: Input<'_>, caller: &Caller<'_>) -> Result<Plan, Error> {
    let queue = queue_of(input.queue_url.as_ref(), caller)?;
    let (message, attributes) = input.check(caller, &queue)?;
    if message.content.size_bytes() > limits::MESSAGE_BYTES {
        return Err(message_too_long(limits::MESSAGE_BYTES, &Subject::Request));
    }
    let body = BodyMd5::Alone(message.content.body.clone());
    let messages = vec![message];
    Ok(Plan {
        command: Some(Command::SendMessages { queue, messages }),
        completion: Completion::SendMessage(Sums { body, attributes }),
    })
}

impl Input<'_> {
    /// Whether the message has a group id, which FIFO queues require.
    pub(super) fn has_message_group(&self) -> bool {
        given(self.message_group_id.as_ref()).is_some()
    }

    pub(super) fn has_body(&self) -> bool {
        given(self.message_body.as_ref()).is_some()
    }

    /// Validates everything but the size, which applies to a batch as a whole.
    pub(super) fn check(self, caller: &Caller<'_>, queue: &QueueKey) -> Result<(NewMessage, AttributeSums), Error> {
        let has_message_group = self.has_message_group();
        let body =
            self.message_body.filter(|body| !body.as_str().is_empty()).ok_or_else(|| Error::missing("MessageBody"))?;
        message_body::check_characters(body.as_str())?;
        let delay = self
            .delay_seconds
            .map(|delay| {
                delay.within(0, limits::DELAY_SECONDS, "DelaySeconds", "DelaySeconds must be >= 0 and <= 900.")
            })
            .transpose()?
            .map(Seconds);
        let attributes = user_attributes(self.message_attributes.unwrap_or_default())?;
        let system_attributes = system_attributes(self.message_system_attributes.unwrap_or_default())?;
        if queue.is_fifo() && !has_message_group {
            return Err(Error::missing(MESSAGE_GROUP_ID));
        }
        let message_group = token(self.message_group_id.as_ref(), MESSAGE_GROUP_ID, caller)?;
        let deduplication_id = token(self.message_deduplication_id.as_ref(), "MessageDeduplicationId", caller)?;
        let delay = if queue.is_fifo() {
            // In FIFO queues, only the queue has a delay. Zero counts as absent.
            if let Some(Seconds(seconds)) = delay.filter(|delay| *delay > Seconds(0)) {
                return Err(Error::not_for_this_queue_type(seconds, "DelaySeconds"));
            }
            None
        } else {
            // Standard queues accept a group id, for fair queues, but no deduplication id.
            if let Some(id) = &deduplication_id {
                return Err(Error::not_for_this_queue_type(id, "MessageDeduplicationId"));
            }
            delay
        };
        let sums = AttributeSums { user: of_attributes(&attributes), system: of_attributes(&system_attributes) };
        let message = NewMessage {
            content: Content {
                // A slice of the request, which stays in memory until the response is sent.
                body: body.into_slice_of(caller.body),
                attributes,
                trace_header: trace_header(system_attributes).or_else(|| caller.trace_header.map(str::to_owned)),
                sender_id: caller.account.to_owned(),
                deduplication_id,
            },
            delay,
            message_group,
        };
        Ok((message, sums))
    }
}

/// Checks a message group id, a deduplication id or a receive attempt id.
pub(super) fn token(text: Option<&Text<'_>>, parameter: &str, caller: &Caller<'_>) -> Result<Option<String>, Error> {
    let text = match text.map(Text::as_str) {
        None => return Ok(None),
        // Old libraries for the query protocol send every parameter, even if it is empty.
        Some("") if caller.sends_empty_ids => return Ok(None),
        Some(text) => text,
    };
    let is_token =
        (1..=limits::MESSAGE_ID_CHARACTERS).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_graphic());
    if is_token {
        return Ok(Some(text.to_owned()));
    }
    let reason = format!("{parameter} can only include alphanumeric and punctuation characters. 1 to 128 in length.");
    Err(Error::invalid_value(text, parameter, &reason))
}

impl Sums {
    pub(super) fn new(body: Md5Sum, attributes: AttributeSums) -> Sums {
        Sums { body: BodyMd5::Known(body), attributes }
    }

    pub(super) fn complete(self, sent: &SentMessage) -> Output {
        Output {
            message_id: sent.id.to_string(),
            md5_of_message_body: self.body.compute(),
            md5_of_message_attributes: self.attributes.user,
            md5_of_message_system_attributes: self.attributes.system,
            sequence_number: sent.sequence_number.map(|number| number.to_string()),
        }
    }
}
