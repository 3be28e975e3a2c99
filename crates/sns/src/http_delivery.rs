//! The requests that subscribed HTTP endpoints receive, without the address, which the sender adds.

use bytes::Bytes;
use http::header::{ACCEPT_ENCODING, CONNECTION, CONTENT_TYPE, HeaderValue, USER_AGENT};
use http::{Method, Request};
use serde::Serialize;
use zonemq_queue::command::Notified;
use zonemq_queue::ids::{MessageId, SubscriptionId, TopicKey};
use zonemq_queue::time::Millis;
use zonemq_queue::topics::command::Subscriber;
use zonemq_queue::topics::endpoint::Token;
use zonemq_queue::topics::subscription::DeliveryFormat;
use zonemq_sqs::shared::{Links, Proof, Signature, Signed, arn_of_topic, envelope, timestamp};

use crate::arn::arn_of_subscription;

const AGENT: &str = "Amazon Simple Notification Service Agent";

/// The message that confirms or ends a subscription. Fields are in AWS's order.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Confirmation {
    r#type: &'static str,
    message_id: String,
    token: String,
    topic_arn: String,
    message: String,
    #[serde(rename = "SubscribeURL")]
    subscribe_url: String,
    timestamp: String,
    /// The ARN of the subscription, if it has ended.
    #[serde(skip)]
    subscription: Option<String>,
}

#[derive(Serialize)]
struct SignedConfirmation<'c> {
    #[serde(flatten)]
    confirmation: &'c Confirmation,
    #[serde(flatten)]
    proof: Proof,
}

impl Confirmation {
    /// Asks an HTTP endpoint to confirm its subscription.
    pub fn of_subscription(topic: &TopicKey, token: Token, id: MessageId, now: Millis, links: &Links) -> Confirmation {
        let arn = arn_of_topic(topic);
        Confirmation {
            r#type: "SubscriptionConfirmation",
            message_id: id.to_string(),
            token: token.to_string(),
            message: format!(
                "You have chosen to subscribe to the topic {arn}.\n\
                 To confirm the subscription, visit the SubscribeURL included in this message."
            ),
            subscribe_url: subscribe_url(&arn, token, links),
            timestamp: timestamp(now),
            topic_arn: arn,
            subscription: None,
        }
    }

    /// Notifies an HTTP endpoint that its subscription has ended, with a link to restore it.
    pub fn of_end(subscriber: &Subscriber, token: Token, id: MessageId, now: Millis, links: &Links) -> Confirmation {
        let subscription = arn_of_subscription(&subscriber.topic, subscriber.id);
        Confirmation {
            r#type: "UnsubscribeConfirmation",
            message: format!(
                "You have chosen to deactivate subscription {subscription}.\n\
                 To cancel this operation and restore the subscription, visit the SubscribeURL included in this \
                 message."
            ),
            subscription: Some(subscription),
            ..Confirmation::of_subscription(&subscriber.topic, token, id, now, links)
        }
    }

    /// The text to sign.
    pub fn to_sign(&self) -> String {
        let signed = Signed {
            message: &self.message,
            message_id: &self.message_id,
            subject: None,
            subscribe_url: Some(&self.subscribe_url),
            timestamp: &self.timestamp,
            token: Some(&self.token),
            topic_arn: &self.topic_arn,
            r#type: self.r#type,
        };
        signed.text()
    }

    /// The signed HTTP request.
    pub fn request(&self, proof: Proof) -> Request<Bytes> {
        let confirmation = self;
        // Never fails: all keys are strings.
        let body = serde_json::to_string(&SignedConfirmation { confirmation, proof });
        let headers = [
            ("x-amz-sns-message-type", self.r#type.to_owned()),
            ("x-amz-sns-message-id", self.message_id.clone()),
            ("x-amz-sns-topic-arn", self.topic_arn.clone()),
        ];
        let body = body.unwrap_or_default().into();
        let mut request = post(body, "text/plain; charset=UTF-8", headers);
        let subscription = self.subscription.as_deref().map(HeaderValue::from_str);
        if let Some(Ok(subscription)) = subscription {
            let headers = request.headers_mut();
            headers.insert("x-amz-sns-subscription-arn", subscription);
        }
        request
    }
}

fn subscribe_url(topic: &str, token: Token, links: &Links) -> String {
    let endpoint = &links.endpoint;
    format!("{endpoint}/?Action=ConfirmSubscription&TopicArn={topic}&Token={token}")
}

/// The HTTP request that delivers a message. Returns nothing for messages that do not come from a topic.
pub fn notification(
    received: &Notified,
    subscription: SubscriptionId,
    form: DeliveryFormat,
    content_type: &str,
    links: &Links,
    signature: Option<&Signature>,
) -> Option<Request<Bytes>> {
    let published = received.notification.as_ref()?;
    let content = &received.message.content;
    let body = match form {
        DeliveryFormat::Envelope => envelope(published, content, links, signature).into(),
        DeliveryFormat::Raw => content.body.clone(),
    };
    let headers = [
        ("x-amz-sns-message-type", "Notification".to_owned()),
        ("x-amz-sns-message-id", published.id.to_string()),
        ("x-amz-sns-topic-arn", arn_of_topic(&published.topic)),
        ("x-amz-sns-subscription-arn", arn_of_subscription(&published.topic, subscription)),
    ];
    let mut request = post(body, content_type, headers);
    if form == DeliveryFormat::Raw {
        let raw = HeaderValue::from_static("true");
        request.headers_mut().insert("x-amz-sns-rawdelivery", raw);
    }
    Some(request)
}

fn post<const N: usize>(body: Bytes, content_type: &str, headers: [(&'static str, String); N]) -> Request<Bytes> {
    let mut request = Request::new(body);
    *request.method_mut() = Method::POST;
    let header_map = request.headers_mut();
    let plain = HeaderValue::from_static("text/plain; charset=UTF-8");
    header_map.insert(CONTENT_TYPE, HeaderValue::from_str(content_type).unwrap_or(plain));
    header_map.insert(USER_AGENT, HeaderValue::from_static(AGENT));
    header_map.insert(CONNECTION, HeaderValue::from_static("Keep-Alive"));
    let encodings = HeaderValue::from_static("gzip,deflate");
    header_map.insert(ACCEPT_ENCODING, encodings);
    for (name, value) in headers {
        // Never fails: topic names and ids only contain characters that headers allow.
        if let Ok(value) = HeaderValue::from_str(&value) {
            header_map.insert(name, value);
        }
    }
    request
}
