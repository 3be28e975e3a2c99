//! Creates topics and subscriptions, and publishes messages, for the clients of a workload.
//!
//! The history records a publish as one send to each subscribed queue, with the name of the queue added to the message.
//! The judge can then check these queues like any other.

use std::fmt::Write as _;

use serde_json::Value;
use zonemq_history::event::{Accepted, Delivery, NewMessage, Operation, Outcome};
use zonemq_scenario::DrawnQueue;
use zonemq_world::Network;

use crate::client::CallError;
use crate::recorded_client::{CALL_TIMEOUT, CallResult, Names, RecordedClient, padded, unpadded};

/// The message text as recorded for one of the queues.
pub(crate) fn text_in_queue(queue: &str, text: &str) -> String {
    format!("{text} in {queue}")
}

/// The message text that the judge expects from this queue. Messages that were not published to a topic keep their
/// text. Message numbers of a FIFO topic are shared by its queues, so all of them must keep the same order.
pub(crate) fn unwrap_envelope(queue: &str, delivery: Delivery) -> Delivery {
    let envelope: Value = serde_json::from_str(&delivery.body).unwrap_or_default();
    let text = |member: &str| envelope[member].as_str();
    // A dead letter keeps the text of the queue to which it was first delivered.
    let source = delivery.dead_letter_source.clone();
    let queue = source.as_deref().filter(|it| queue.ends_with(it)).unwrap_or(queue);
    match (text("Message"), text("MessageId")) {
        (Some(body), Some(message_id)) => Delivery {
            body: text_in_queue(queue, unpadded(body)),
            message_id: text_in_queue(queue, message_id),
            sequence_number: text("SequenceNumber").map(str::to_owned),
            ..delivery
        },
        _ => delivery,
    }
}

/// The text of an XML element in a response.
fn element<'a>(answer: &'a str, name: &str) -> Option<&'a str> {
    let mut words = answer.split(['<', '>']).skip_while(|word| *word != name);
    words.nth(1)
}

impl Names {
    /// The form-encoded request for `CreateTopic`.
    pub fn topic_creation(&self, topic: &str) -> String {
        let mut form = format!("Action=CreateTopic&Name={}", self.name(topic));
        if topic.strip_suffix(".fifo").is_some() {
            form += "&Attributes.entry.1.key=FifoTopic&Attributes.entry.1.value=true";
        }
        form
    }

    /// The form-encoded request for `Subscribe`, with the name and the encoded value of an attribute.
    pub fn subscription(&self, topic: &str, queue: &str, attribute: Option<(&str, &str)>) -> String {
        let topic = self.topic_arn(topic);
        let queue = self.arn(queue);
        let mut form = format!("Action=Subscribe&TopicArn={topic}&Protocol=sqs&Endpoint={queue}");
        if let Some((name, value)) = attribute {
            let _ = write!(form, "&Attributes.entry.1.key={name}&Attributes.entry.1.value={value}");
        }
        form
    }

    /// The form-encoded requests that create the topic of a randomly drawn queue, if it has one, and subscribe the
    /// queue.
    pub fn subscribing(&self, queue: &DrawnQueue) -> Vec<String> {
        let forms = queue.topic.iter().flat_map(|(topic, is_raw)| {
            let raw = is_raw.then_some(("RawMessageDelivery", "true"));
            [self.topic_creation(topic), self.subscription(topic, &queue.name, raw)]
        });
        forms.collect()
    }

    /// The form-encoded request for `Publish`.
    pub fn publication(&self, topic: &str, message: &NewMessage, body_bytes: usize) -> String {
        let topic = self.topic_arn(topic);
        let body = padded(&message.body, body_bytes);
        let mut form = format!("Action=Publish&TopicArn={topic}&Message={body}");
        if let Some(group) = &message.group {
            let _ = write!(form, "&MessageGroupId={group}");
        }
        if let Some(id) = &message.deduplication_id {
            let _ = write!(form, "&MessageDeduplicationId={id}");
        }
        form
    }
}

impl<N: Network, C> RecordedClient<N, C> {
    /// Creates a topic, if it does not exist, and subscribes these queues. If `missing` names a queue, that queue is
    /// subscribed instead: one subscription for each of `queues`, which becomes the subscription's dead-letter queue.
    pub async fn subscribe(&mut self, topic: &str, queues: &[&str], missing: Option<&str>) -> CallResult {
        let subscribe = queues.iter().map(|queue| {
            let policy = format!("%7B%22deadLetterTargetArn%22:%22{}%22%7D", self.names.arn(queue));
            let attribute = missing.map(|_| ("RedrivePolicy", policy.as_str()));
            self.names.subscription(topic, missing.unwrap_or(queue), attribute)
        });
        let create = self.names.topic_creation(topic);
        let calls: Vec<String> = [create].into_iter().chain(subscribe).collect();
        for call in calls {
            if self.client.ask_topics(&call, CALL_TIMEOUT).await.is_err() {
                return CallResult::Unknown;
            }
        }
        CallResult::Done
    }

    /// Publishes a message to a topic with these subscribers.
    pub async fn publish(&mut self, topic: &str, queues: &[&str], message: &NewMessage) -> CallResult {
        let copies: Vec<(&str, &str)> = queues.iter().map(|it| (*it, *it)).collect();
        self.publish_copies(topic, &copies, message).await
    }

    /// Like [`publish`](Self::publish), for pairs of a queue and the name that the history adds to its copy of the
    /// message.
    pub(crate) async fn publish_copies(
        &mut self,
        topic: &str,
        queues: &[(&str, &str)],
        message: &NewMessage,
    ) -> CallResult {
        let sends = queues.iter().map(|(queue, name)| Operation::Send {
            queue: (*queue).to_owned(),
            messages: vec![NewMessage { body: text_in_queue(name, &message.body), ..message.clone() }],
        });
        let sends: Vec<Operation> = sends.collect();
        let mut is_permitted = false;
        for send in &sends {
            is_permitted |= self.permits.next(send, &self.recorder).await;
        }
        if !is_permitted {
            return CallResult::Refused;
        }
        let calls = sends.into_iter().map(|send| self.recorder.invoke(&self.name, send));
        let calls: Vec<u64> = calls.collect();
        let call = self.names.publication(topic, message, self.body_bytes);
        let answer = self.client.ask_topics(&call, self.timeout).await;
        let result = match &answer {
            Ok(_) => CallResult::Done,
            Err(CallError::Failed(_)) => CallResult::Refused,
            Err(CallError::Unknown(_)) => CallResult::Unknown,
        };
        for (call, (_, queue)) in calls.into_iter().zip(queues) {
            self.recorder.end(call, &answer, |answer| {
                let id = element(answer, "MessageId").unwrap_or_default();
                let accepted = Accepted {
                    message_id: text_in_queue(queue, id),
                    sequence_number: element(answer, "SequenceNumber")
                        .filter(|_| !message.published)
                        .map(str::to_owned),
                };
                let messages = vec![Ok(accepted)];
                Outcome::Sent { messages }
            });
        }
        result
    }
}
