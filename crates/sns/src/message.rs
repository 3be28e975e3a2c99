//! Validates published messages: body, subject and attributes.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use serde_json::Value;
use zonemq_queue::ids::TopicKey;
use zonemq_queue::message::{AttributeContent, AttributeValue, Content, MessageAttributes, NewMessage};
use zonemq_queue::topics::command::{Part, Publication};
use zonemq_queue::topics::endpoint::Scheme;
use zonemq_sqs::json_size;
use zonemq_sqs::shared::{RequestCaller, is_number};

use crate::error::{Error, Kind};
use crate::parameters::Parameters;

/// Maximum length of message group ids and deduplication ids.
const ID_CHARACTERS: usize = 128;
const SUBJECT_CHARACTERS: usize = 100;
const ATTRIBUTE_NAME_BYTES: usize = 256;

/// Reads a message from `Publish` or from an entry of a batch, and the separate texts for HTTP endpoints if there are
/// any. `prefix` is its position in the request, for error messages. The maximum size depends on the topic and is not
/// checked here.
pub(crate) fn publications(
    input: &Parameters,
    prefix: &str,
    topic: &TopicKey,
    caller: &RequestCaller,
) -> Result<Vec<Publication>, Error> {
    let message = input.given("Message").ok_or_else(|| Error::invalid("Empty message"))?;
    let subject = input.text("Subject").map(checked_subject).transpose()?;
    let (body, alternatives) = match input.given("MessageStructure") {
        None => (message.to_owned(), Vec::new()),
        Some("json") => texts_by_protocol(message, caller.has_functions)?,
        Some(other) => {
            return Err(Error::invalid(format!("Invalid MessageStructure: {other}")));
        }
    };
    let message_group = id(input, "MessageGroupId")?;
    let deduplication_id = id(input, "MessageDeduplicationId")?;
    if topic.is_fifo() && message_group.is_none() {
        return Err(Error::invalid("The MessageGroupId parameter is required for FIFO topics"));
    }
    if !topic.is_fifo() && deduplication_id.is_some() {
        return Err(Error::invalid(
            "MessageDeduplicationId Reason: The request includes MessageDeduplicationId parameter that is not \
             valid for this topic type",
        ));
    }
    let attributes = input.entries("MessageAttributes").into_iter();
    let attributes = attributes.map(|entry| attribute(&entry, prefix));
    let attributes = attributes.collect::<Result<MessageAttributes, _>>()?;
    let message = NewMessage {
        content: Content {
            body: Bytes::from(body),
            attributes,
            trace_header: caller.trace_header.clone(),
            sender_id: caller.account.clone(),
            deduplication_id,
        },
        delay: None,
        message_group,
    };
    let mut publications =
        vec![Publication { message: message.clone(), part: subject.map_or(Part::Message, Part::WithSubject) }];
    if !topic.is_fifo() {
        publications.extend(alternatives.into_iter().map(|(scheme, text)| {
            let mut message = message.clone();
            message.content.body = Bytes::from(text);
            let part = Part::TextFor(scheme);
            Publication { message, part }
        }));
    }
    Ok(publications)
}

/// Checks a message group id or a deduplication id, with the rules of SQS.
fn id(input: &Parameters, name: &str) -> Result<Option<String>, Error> {
    let id = input.given(name);
    let is_valid = |id: &str| id.len() <= ID_CHARACTERS && id.bytes().all(|it| it.is_ascii_graphic());
    if id.is_some_and(|id| !is_valid(id)) {
        return Err(Error::invalid(format!(
            "{name} Reason: must consist of 1 to {ID_CHARACTERS} ASCII letters, digits and punctuation marks"
        )));
    }
    Ok(id.map(str::to_owned))
}

fn checked_subject(subject: &str) -> Result<String, Error> {
    let is_one_line = !subject.chars().any(char::is_control);
    let is_short = (1..=SUBJECT_CHARACTERS).contains(&subject.chars().count());
    let subject = (is_one_line && is_short).then(|| subject.to_owned());
    subject.ok_or_else(|| Error::invalid("Subject"))
}

/// Reads a message with a text for each protocol. Returns the text for queues, and the texts for HTTP endpoints that
/// differ from it, in the order of [`Part::TextFor`].
fn texts_by_protocol(message: &str, has_functions: bool) -> Result<(String, Vec<(Scheme, String)>), Error> {
    let texts_by_protocol: BTreeMap<String, Value> = json_size::parse(message.as_bytes())
        .ok_or_else(|| Error::invalid("Message Structure - JSON message body failed to parse"))?;
    let text = |protocol| texts_by_protocol.get(protocol).and_then(Value::as_str);
    let default =
        text("default").ok_or_else(|| Error::invalid("Message Structure - No default entry in JSON message body"))?;
    let for_queues = text("sqs").unwrap_or(default);
    let [http, https, lambda] = ["http", "https", "lambda"].map(|it| text(it).unwrap_or(default));
    let has_lambda_text = has_functions && lambda != http;
    let alternatives = [
        (Scheme::Http, http, http != for_queues || has_lambda_text),
        (Scheme::Https, https, https != for_queues),
        (Scheme::Http, lambda, has_lambda_text),
    ];
    let alternatives = alternatives.into_iter().filter(|(.., is_needed)| *is_needed);
    let alternatives = alternatives.map(|(scheme, text, _)| (scheme, text.to_owned()));
    Ok((for_queues.to_owned(), alternatives.collect()))
}

fn attribute(entry: &Parameters, prefix: &str) -> Result<(String, AttributeValue), Error> {
    let invalid = |message: String| Err(Error::new(Kind::ParameterValueInvalid, message));
    let name = entry.text("Name").unwrap_or_default();
    check_name(name)?;
    let Some(data_type) = entry.given("Value.DataType") else {
        let path = format!("{prefix}messageAttributes.{name}.member.dataType");
        return Err(Error::missing(&path));
    };
    let (base, label) = data_type.split_once('.').unwrap_or((data_type, "none"));
    if !matches!(base, "String" | "Number" | "Binary") || label.is_empty() {
        return invalid(format!(
            "The message attribute '{name}' has an invalid message attribute type, the set of supported type \
             prefixes is Binary, Number, and String."
        ));
    }
    let (wanted, other, field) = match base {
        "Binary" => ("Value.BinaryValue", "Value.StringValue", "Binary"),
        _ => ("Value.StringValue", "Value.BinaryValue", "String"),
    };
    let value = match (entry.given(wanted), entry.given(other)) {
        (Some(value), _) => value,
        (None, Some(_)) => {
            return invalid(format!(
                "The message attribute '{name}' with type '{data_type}' must use field '{field}'."
            ));
        }
        (None, None) => {
            return invalid(format!(
                "The message attribute '{name}' must contain non-empty message attribute value for message \
                 attribute type '{data_type}'."
            ));
        }
    };
    let value = match base {
        "Binary" => match BASE64.decode(value) {
            Ok(bytes) => AttributeContent::Binary(bytes.into()),
            Err(error) => return invalid(format!("The attribute '{name}' is not base64: {error}")),
        },
        "Number" if !is_number(value) => {
            return invalid(format!("Could not cast message attribute '{name}' value to number."));
        }
        _ => AttributeContent::Text(value.to_owned()),
    };
    let data_type = data_type.to_owned();
    Ok((name.to_owned(), AttributeValue { data_type, value }))
}

fn check_name(name: &str) -> Result<(), Error> {
    let is_allowed = |letter: &char| letter.is_ascii_alphanumeric() || "_-.".contains(*letter);
    let reason = if name.len() >= ATTRIBUTE_NAME_BYTES {
        "Length of message attribute name must be less than 256 bytes.".to_owned()
    } else if let Some(other) = name.chars().find(|letter| !is_allowed(letter)) {
        format!(
            "Invalid non-alphanumeric character '#x{:X}' was found in the message attribute name. Can only \
             include alphanumeric characters, hyphens, underscores, or dots.",
            u32::from(other)
        )
    } else if name.starts_with('.') {
        "Invalid message attribute name starting with character '.' was found.".to_owned()
    } else if name.ends_with('.') {
        "Invalid message attribute name ending with character '.' was found.".to_owned()
    } else if name.contains("..") {
        "Message attribute name can not have successive '.' character.".to_owned()
    } else {
        return Ok(());
    };
    Err(Error::new(Kind::ParameterValueInvalid, reason))
}
