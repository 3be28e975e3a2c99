//! The operations on topics, and their attributes.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::Value;
use zonemq_queue::command::{Command, Outcome};
use zonemq_queue::ids::TopicKey;
use zonemq_queue::queues::access_policy::of_topic;
use zonemq_queue::topics::command::{TopicAttributes, TopicCommand, TopicOutcome};
use zonemq_sqs::shared::{RESERVED_TAG, RequestCaller, arn_of_topic, has_reserved_prefix};

use crate::answer::{ResponseEncoder, ResultXml};
use crate::arn;
use crate::contract;
use crate::delivery_policy::{effective_policy, validation};
use crate::error::Error;
use crate::parameters::Parameters;
use crate::permissions::check_policy;

const NAME_CHARACTERS: usize = 256;
/// Maximum size of an attribute, including policies.
pub(crate) const ATTRIBUTE_BYTES: usize = 30_720;
/// Maximum length of the key of a tag.
const TAG_KEY_CHARACTERS: usize = 128;
/// Maximum length of the value of a tag.
const TAG_VALUE_CHARACTERS: usize = 256;
pub(crate) const PAGE_SIZE: u16 = 100;
/// Attributes that can be set. They are stored and returned as they are.
const ATTRIBUTES: [&str; 7] = [
    "DeliveryPolicy",
    "DisplayName",
    "KmsMasterKeyId",
    "MaximumMessageSize",
    "Policy",
    "SignatureVersion",
    "TracingConfig",
];
/// Further attributes that only FIFO topics have.
const FIFO_ATTRIBUTES: [&str; 3] = ["ArchivePolicy", "ContentBasedDeduplication", "FifoThroughputScope"];
pub(crate) fn topic_command(command: TopicCommand) -> Command {
    Command::Topic(Box::new(command))
}

/// Encodes a [`TopicOutcome`].
pub(crate) fn encode(
    to_xml: impl FnOnce(TopicOutcome) -> Option<ResultXml> + Send + Sync + 'static,
) -> ResponseEncoder {
    ResponseEncoder::of(|outcome| match outcome {
        Outcome::Topic(outcome) => to_xml(*outcome).ok_or_else(Error::unexpected_reply),
        _ => Err(Error::unexpected_reply()),
    })
}

pub(crate) fn topic_parameter(input: &Parameters, caller: &RequestCaller) -> Result<TopicKey, Error> {
    arn::topic(input.text("TopicArn"), "TopicArn", &caller.region)
}

pub(crate) fn create(input: &Parameters, caller: &RequestCaller) -> Result<(Command, ResponseEncoder), Error> {
    let mut attributes = input.map("Attributes");
    for (name, value) in &mut attributes {
        *value = normalized(name, value);
    }
    // An empty value restores the default.
    attributes.retain(|_, value| !value.is_empty());
    let is_fifo = match attributes.remove("FifoTopic").as_deref() {
        None | Some("false") => false,
        Some("true") => true,
        Some(_) => return Err(Error::invalid("FifoTopic Reason: must be true or false")),
    };
    let topic = TopicKey {
        account: caller.account.clone(),
        region: caller.region.clone(),
        name: input.text("Name").unwrap_or_default().to_owned(),
    };
    let stem = topic.name.strip_suffix(".fifo").unwrap_or(&topic.name);
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "_-".contains(letter);
    let is_name = !stem.is_empty() && stem.chars().all(is_allowed);
    if !is_name || topic.name.len() > NAME_CHARACTERS || topic.is_fifo() != is_fifo {
        return Err(Error::invalid("Topic Name"));
    }
    if input.given("DataProtectionPolicy").is_some() && !caller.is_for_development {
        return Err(Error::invalid(
            "DataProtectionPolicy Reason: not supported, because topics neither mask nor deny sensitive data",
        ));
    }
    let contract = attributes.remove("Contract");
    for (name, value) in &attributes {
        let unknown = format!("Attributes Reason: Unknown attribute {name}");
        check_attribute(&topic, name, value, &unknown, caller)?;
        check_delivery_policy(name, value, "Attributes Reason: ")?;
    }
    if let Some(contract) = contract {
        let contract = contract::checked(&contract)?.first();
        attributes.insert("Contract".to_owned(), contract.to_text());
    }
    let arn = arn_of_topic(&topic);
    let command = TopicCommand::Create { topic, attributes, tags: tags(input)? };
    let answer = ResponseEncoder::of(move |outcome| match outcome {
        Outcome::Exists => Ok(ResultXml::new().text("TopicArn", &arn)),
        _ => Err(Error::unexpected_reply()),
    });
    Ok((topic_command(command), answer))
}

/// Normalizes an attribute for storage. Some clients write `True`, and `{}` removes an archive policy.
fn normalized(name: &str, value: &str) -> String {
    match name {
        "ContentBasedDeduplication" | "FifoTopic" => value.to_lowercase(),
        "ArchivePolicy" if value.trim() == "{}" => String::new(),
        _ => value.to_owned(),
    }
}

fn check_attribute(
    topic: &TopicKey,
    name: &str,
    value: &str,
    unknown: &str,
    caller: &RequestCaller,
) -> Result<(), Error> {
    let is_known = ATTRIBUTES.contains(&name)
        || topic.is_fifo() && FIFO_ATTRIBUTES.contains(&name)
        || is_delivery_log_attribute(name);
    if !is_known {
        return Err(Error::invalid(unknown));
    }
    let reason = match name {
        _ if value.len() > ATTRIBUTE_BYTES => "the value is too long",
        "ArchivePolicy" if !value.is_empty() && !caller.is_for_development => {
            "not supported, because topics do not archive messages"
        }
        "ArchivePolicy" if !value.is_empty() && !is_archive_policy(value) => {
            r#"must have the form {"MessageRetentionPeriod": 30}, with 1 to 365 days"#
        }
        "DeliveryPolicy" if !value.is_empty() && !is_object(value) => "failed to parse JSON.",
        "Policy" if !value.is_empty() => return check_policy(value, caller),
        "SignatureVersion" if !["", "1", "2"].contains(&value) => "must be 1 or 2",
        "TracingConfig" if !["", "PassThrough", "Active"].contains(&value) => "must be PassThrough or Active",
        "ContentBasedDeduplication" if !["true", "false"].contains(&value) => "must be true or false",
        "FifoThroughputScope" if !["Topic", "MessageGroup"].contains(&value) => "must be Topic or MessageGroup",
        "MaximumMessageSize" if !is_message_size(value) => "must be a number from 1024 to 1048576",
        _ => return Ok(()),
    };
    Err(Error::invalid(format!("{name} Reason: {reason}")))
}

/// Checks the members of a delivery policy, if the attribute is one. `path` begins the error message.
fn check_delivery_policy(name: &str, value: &str, path: &str) -> Result<(), Error> {
    let policy = (name == "DeliveryPolicy").then(|| serde_json::from_str(value));
    let Some(Ok(policy)) = policy else {
        return Ok(());
    };
    let checked = validation::of_topic(&policy);
    checked.map_err(|why| Error::invalid(format!("{path}DeliveryPolicy: {why}")))
}

/// Whether the attribute configures delivery logs, such as `SQSSuccessFeedbackRoleArn`.
fn is_delivery_log_attribute(name: &str) -> bool {
    let protocols = ["Application", "Firehose", "HTTP", "Lambda", "SQS"];
    let mut protocols = protocols.into_iter();
    let suffix = protocols.find_map(|protocol| name.strip_prefix(protocol));
    matches!(suffix, Some("SuccessFeedbackRoleArn" | "SuccessFeedbackSampleRate" | "FailureFeedbackRoleArn"))
}

fn is_object(text: &str) -> bool {
    let value: Result<Value, _> = serde_json::from_str(text);
    value.is_ok_and(|value| value.is_object())
}

fn is_archive_policy(text: &str) -> bool {
    let Ok(Value::Object(mut policy)) = serde_json::from_str(text) else {
        return false;
    };
    let days = match policy.remove("MessageRetentionPeriod") {
        Some(Value::String(days)) => days.parse().ok(),
        Some(days) => days.as_u64(),
        None => None,
    };
    policy.is_empty() && days.is_some_and(|days| (1..=365).contains(&days))
}

/// Whether a value is a valid `MaximumMessageSize`. An empty value means the default.
fn is_message_size(value: &str) -> bool {
    let size = value.parse();
    value.is_empty() || size.is_ok_and(|size: u32| (1_024..=1_048_576).contains(&size))
}

fn tags(input: &Parameters) -> Result<BTreeMap<String, String>, Error> {
    let mut tags = BTreeMap::new();
    for mut tag in input.list("Tags") {
        let key = tag.0.remove("Key").unwrap_or_default();
        let value = tag.0.remove("Value").unwrap_or_default();
        if !(1..=TAG_KEY_CHARACTERS).contains(&key.chars().count()) || value.chars().count() > TAG_VALUE_CHARACTERS {
            return Err(Error::invalid("Tags"));
        }
        if has_reserved_prefix(&key) {
            return Err(Error::invalid(format!("Tags Reason: {RESERVED_TAG}")));
        }
        if tags.insert(key, value).is_some() {
            return Err(Error::invalid("Duplicated keys are not allowed."));
        }
    }
    Ok(tags)
}

pub(crate) fn delete(input: &Parameters, caller: &RequestCaller) -> Result<(Command, ResponseEncoder), Error> {
    let topic = topic_parameter(input, caller)?;
    Ok((topic_command(TopicCommand::Delete { topic }), ResponseEncoder::done()))
}

pub(crate) fn list(input: &Parameters, caller: &RequestCaller) -> Result<(Command, ResponseEncoder), Error> {
    let account = caller.account.clone();
    let region = caller.region.clone();
    let command = TopicCommand::List {
        account: account.clone(),
        region: region.clone(),
        after: input.given("NextToken").map(decode_next_token).transpose()?,
        limit: PAGE_SIZE,
    };
    let answer = encode(move |outcome| match outcome {
        TopicOutcome::Topics { names, more } => {
            let token = names.last().filter(|_| more).map(|last| BASE64.encode(last));
            let arns = names.into_iter().map(|name| {
                let account = account.clone();
                let region = region.clone();
                let topic = TopicKey { account, region, name };
                ResultXml::new().text("TopicArn", &arn_of_topic(&topic))
            });
            let page = ResultXml::new().list("Topics", arns);
            Some(match token {
                Some(token) => page.text("NextToken", &token),
                None => page,
            })
        }
        _ => None,
    });
    Ok((topic_command(command), answer))
}

/// Decodes a `NextToken`: the last element of the previous page.
pub(crate) fn decode_next_token(token: &str) -> Result<String, Error> {
    let text = BASE64.decode(token).ok().and_then(|it| String::from_utf8(it).ok());
    text.ok_or_else(|| Error::invalid("NextToken"))
}

pub(crate) fn describe(input: &Parameters, caller: &RequestCaller) -> Result<(Command, ResponseEncoder), Error> {
    let topic = topic_parameter(input, caller)?;
    let command = TopicCommand::Describe { topic: topic.clone() };
    let answer = encode(move |outcome| match outcome {
        TopicOutcome::Described { attributes, subscriptions, pending, unsubscribed } => {
            let attributes = with_defaults(&topic, attributes, (subscriptions, pending, unsubscribed));
            let attributes = attributes.iter().map(|(name, value)| (name.as_str(), value.as_str()));
            Some(ResultXml::new().map("Attributes", attributes))
        }
        _ => None,
    });
    Ok((topic_command(command), answer))
}

fn with_defaults(
    topic: &TopicKey,
    mut attributes: TopicAttributes,
    (subscriptions, pending, unsubscribed): (u64, u64, u64),
) -> TopicAttributes {
    let delivery_policy = attributes.get("DeliveryPolicy").map(String::as_str);
    let read_only = [
        ("TopicArn", arn_of_topic(topic)),
        ("Owner", topic.account.clone()),
        ("SubscriptionsConfirmed", (subscriptions - pending).to_string()),
        ("SubscriptionsPending", pending.to_string()),
        ("SubscriptionsDeleted", unsubscribed.to_string()),
        ("EffectiveDeliveryPolicy", effective_policy(delivery_policy)),
    ];
    attributes.extend(read_only.map(|(name, value)| (name.to_owned(), value)));
    attributes.entry("DisplayName".to_owned()).or_default();
    if topic.is_fifo() {
        attributes.insert("FifoTopic".to_owned(), "true".to_owned());
        let deduplication = attributes.entry("ContentBasedDeduplication".to_owned());
        deduplication.or_insert_with(|| "false".to_owned());
    }
    let policy = attributes.entry("Policy".to_owned());
    policy.or_insert_with(|| of_topic(topic).to_string());
    attributes
}

pub(crate) fn set(input: &Parameters, caller: &RequestCaller) -> Result<(Command, ResponseEncoder), Error> {
    let topic = topic_parameter(input, caller)?;
    let name = input.text("AttributeName").unwrap_or_default();
    let value = &normalized(name, input.text("AttributeValue").unwrap_or_default());
    if name == "Contract" {
        let contract = (!value.is_empty()).then(|| contract::checked(value));
        let contract = contract.transpose()?.map(|it| it.to_text());
        let command = TopicCommand::SetContract { topic, contract };
        return Ok((topic_command(command), ResponseEncoder::done()));
    }
    check_attribute(&topic, name, value, "AttributeName", caller)?;
    check_delivery_policy(name, value, "")?;
    let command = TopicCommand::SetAttribute {
        topic,
        name: name.to_owned(),
        value: Some(value.to_owned()).filter(|value| !value.is_empty()),
    };
    Ok((topic_command(command), ResponseEncoder::done()))
}

fn resource_parameter(input: &Parameters, caller: &RequestCaller) -> Result<TopicKey, Error> {
    arn::topic(input.text("ResourceArn"), "ResourceArn", &caller.region)
}

pub(crate) fn tag(input: &Parameters, caller: &RequestCaller) -> Result<(Command, ResponseEncoder), Error> {
    if !input.has_list("Tags") {
        return Err(Error::missing("tags"));
    }
    let command = TopicCommand::Tag { topic: resource_parameter(input, caller)?, tags: tags(input)? };
    Ok((topic_command(command), ResponseEncoder::empty()))
}

pub(crate) fn untag(input: &Parameters, caller: &RequestCaller) -> Result<(Command, ResponseEncoder), Error> {
    if !input.has_list("TagKeys") {
        return Err(Error::missing("tagKeys"));
    }
    let command = TopicCommand::Untag { topic: resource_parameter(input, caller)?, keys: input.texts("TagKeys") };
    Ok((topic_command(command), ResponseEncoder::empty()))
}

pub(crate) fn list_tags(input: &Parameters, caller: &RequestCaller) -> Result<(Command, ResponseEncoder), Error> {
    let topic = resource_parameter(input, caller)?;
    let answer = ResponseEncoder::of(|outcome| match outcome {
        Outcome::Tags(tags) => {
            let tags = tags.iter().map(|(key, value)| ResultXml::new().text("Key", key).text("Value", value));
            Ok(ResultXml::new().list("Tags", tags))
        }
        _ => Err(Error::unexpected_reply()),
    });
    Ok((topic_command(TopicCommand::ListTags { topic }), answer))
}
