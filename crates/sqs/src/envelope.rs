//! The envelope in which subscribers receive messages of a topic: JSON with the message and its metadata.

use std::borrow::Cow;
use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde::Serialize;
use zonemq_queue::command::Notified;
use zonemq_queue::message::{AttributeContent, Content, MessageAttributes, ReceivedMessage};
use zonemq_queue::topics::subscription::Notification;

use crate::arn::arn_of_topic;
use crate::topic_signatures::{Links, Proof, Signature, Signatures, text_of, timestamp};

/// Fields in the order in which AWS writes them.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Envelope<'m> {
    r#type: &'static str,
    message_id: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    sequence_number: Option<String>,
    topic_arn: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    subject: Option<&'m str>,
    message: &'m str,
    timestamp: String,
    /// Absent for FIFO topics.
    #[serde(flatten, skip_serializing_if = "Option::is_none")]
    signature: Option<Proof>,
    #[serde(rename = "UnsubscribeURL")]
    unsubscribe_url: String,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    message_attributes: BTreeMap<&'m str, Attribute<'m>>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Attribute<'m> {
    r#type: &'m str,
    value: String,
}

/// Wraps a received message in an envelope, unless its subscription asks for raw delivery.
pub(crate) fn in_envelope(received: Notified, links: &Links, signatures: &Signatures) -> ReceivedMessage {
    let Notified { mut message, notification } = received;
    if let Some(notification) = notification {
        // Derived from the message if the publisher set none.
        message.content.deduplication_id = message.deduplication_id().map(Cow::into_owned);
        let signature = signatures.get(&message.id);
        let body = envelope(&notification, &message.content, links, signature);
        message.content.body = body.into();
        message.content.attributes = MessageAttributes::new();
    }
    message
}

/// The envelope of a message, as JSON.
pub fn envelope(
    notification: &Notification,
    content: &Content,
    links: &Links,
    signature: Option<&Signature>,
) -> String {
    let topic = arn_of_topic(&notification.topic);
    let region = &notification.topic.region;
    let subscription = format!("{topic}:{}", notification.subscription);
    let attributes = content.attributes.iter().map(|(name, attribute)| {
        let value = match &attribute.value {
            AttributeContent::Text(text) => text.clone(),
            AttributeContent::Binary(bytes) => BASE64.encode(bytes),
        };
        let r#type = attribute.data_type.as_str();
        (name.as_str(), Attribute { r#type, value })
    });
    let envelope = Envelope {
        r#type: "Notification",
        message_id: notification.id.to_string(),
        sequence_number: notification.heading.sequence_number().map(|number| number.to_string()),
        subject: notification.heading.subject(),
        message: text_of(content),
        timestamp: timestamp(notification.published_at),
        signature: (!notification.topic.is_fifo()).then(|| links.proof(region, signature)),
        unsubscribe_url: format!("{}/?Action=Unsubscribe&SubscriptionArn={subscription}", links.endpoint),
        message_attributes: attributes.collect(),
        topic_arn: topic,
    };
    // Never fails: all keys are strings.
    serde_json::to_string(&envelope).unwrap_or_default()
}
