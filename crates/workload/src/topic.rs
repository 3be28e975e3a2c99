//! Creates topics and subscriptions, and publishes messages, for the clients of a workload. For the judge a publish is
//! a send to each queue, of a copy that is that queue's own: so it knows what must come out of which, as of any other
//! queue.

use std::fmt::Write as _;

use serde_json::Value;
use zonemq_history::event::{Accepted, Delivery, NewMessage, Operation, Outcome};
use zonemq_world::Network;

use crate::client::CallError;
use crate::recorded_client::{CALL_TIMEOUT, CallResult, RecordedClient, padded, unpadded};

/// The message text as recorded for one of the queues.
fn copy_in(queue: &str, text: &str) -> String {
    format!("{text} in {queue}")
}

/// The message text that the judge expects from this queue. Messages that were not published to a topic keep their
/// text. Message numbers of a FIFO topic are shared by its queues, so all of them must keep the same order.
pub(crate) fn opened(queue: &str, delivery: Delivery) -> Delivery {
    let envelope: Value = serde_json::from_str(&delivery.body).unwrap_or_default();
    let text = |member: &str| envelope[member].as_str();
    match (text("Message"), text("MessageId")) {
        (Some(body), Some(message_id)) => Delivery {
            body: copy_in(queue, unpadded(body)),
            message_id: copy_in(queue, message_id),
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

impl<N: Network, C> RecordedClient<N, C> {
    /// Creates a topic, if it does not exist, and subscribes these queues. With a `missing` queue, subscribes that
    /// instead, with each of the others as its dead-letter queue.
    pub async fn subscribe(
        &mut self,
        topic: &str,
        queues: &[&str],
        missing: Option<&str>,
    ) -> CallResult {
        let mut create = format!("Action=CreateTopic&Name={}", self.names.name(topic));
        if topic.strip_suffix(".fifo").is_some() {
            create += "&Attributes.entry.1.key=FifoTopic&Attributes.entry.1.value=true";
        }
        let arn = self.names.topic_arn(topic);
        let subscribe = queues.iter().map(|queue| {
            let (endpoint, queue) = (
                self.names.arn(missing.unwrap_or(queue)),
                self.names.arn(queue),
            );
            let mut call =
                format!("Action=Subscribe&TopicArn={arn}&Protocol=sqs&Endpoint={endpoint}");
            if missing.is_some() {
                let policy = format!("%7B%22deadLetterTargetArn%22:%22{queue}%22%7D");
                call += "&Attributes.entry.1.key=RedrivePolicy&Attributes.entry.1.value=";
                call += &policy;
            }
            call
        });
        let calls: Vec<String> = [create].into_iter().chain(subscribe).collect();
        for call in calls {
            if self.client.ask_topics(&call, CALL_TIMEOUT).await.is_err() {
                return CallResult::Unknown;
            }
        }
        CallResult::Done
    }

    /// Publishes a message to a topic with these subscribers.
    pub async fn publish(
        &mut self,
        topic: &str,
        queues: &[&str],
        message: &NewMessage,
    ) -> CallResult {
        let sends = queues.iter().map(|queue| Operation::Send {
            queue: (*queue).to_owned(),
            messages: vec![NewMessage {
                body: copy_in(queue, &message.body),
                ..message.clone()
            }],
        });
        let sends: Vec<Operation> = sends.collect();
        match sends.first() {
            Some(first) if self.permits.next(first, &self.recorder).await => {}
            _ => return CallResult::Refused,
        }
        let calls = sends
            .into_iter()
            .map(|send| self.recorder.invoke(&self.name, send));
        let calls: Vec<u64> = calls.collect();
        let arn = self.names.topic_arn(topic);
        let mut call = format!(
            "Action=Publish&TopicArn={arn}&Message={}",
            padded(&message.body, self.body_bytes)
        );
        if let (Some(group), Some(id)) = (&message.group, &message.deduplication_id) {
            let _ = write!(call, "&MessageGroupId={group}&MessageDeduplicationId={id}");
        }
        let answer = self.client.ask_topics(&call, CALL_TIMEOUT).await;
        let result = match &answer {
            Ok(_) => CallResult::Done,
            Err(CallError::Failed(_)) => CallResult::Refused,
            Err(CallError::Unknown(_)) => CallResult::Unknown,
        };
        for (call, queue) in calls.into_iter().zip(queues) {
            match &answer {
                Ok(answer) => {
                    let id = element(answer, "MessageId").unwrap_or_default();
                    let accepted = Accepted {
                        message_id: copy_in(queue, id),
                        sequence_number: element(answer, "SequenceNumber").map(str::to_owned),
                    };
                    let messages = vec![Ok(accepted)];
                    self.recorder.ok(call, Outcome::Sent { messages });
                }
                Err(CallError::Failed(why)) => self.recorder.failed(call, why.clone()),
                Err(CallError::Unknown(why)) => self.recorder.unknown(call, why.clone()),
            }
        }
        result
    }
}
