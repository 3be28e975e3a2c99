//! Shorthands for the SDK's calls on one queue.

use aws_sdk_sqs::Client;
use aws_sdk_sqs::operation::receive_message::builders::ReceiveMessageFluentBuilder;
use aws_sdk_sqs::operation::send_message::SendMessageOutput;
use aws_sdk_sqs::operation::send_message::builders::SendMessageFluentBuilder;
use aws_sdk_sqs::types::{Message, MessageSystemAttributeName, QueueAttributeName};

/// A queue, reached through one client.
#[derive(Clone, Debug)]
pub struct Queue {
    pub client: Client,
    pub url: String,
}

/// How many messages a queue holds, by the state they are in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Counts {
    pub visible: u64,
    pub in_flight: u64,
    pub delayed: u64,
}

impl Counts {
    /// No message at all.
    pub const NONE: Counts = Counts::visible(0);

    /// Only visible messages.
    pub const fn visible(visible: u64) -> Counts {
        Counts { visible, in_flight: 0, delayed: 0 }
    }
}

impl Queue {
    /// Creates a queue with these attributes.
    pub async fn create(client: &Client, name: &str, attributes: &[(QueueAttributeName, &str)]) -> Queue {
        let mut create = client.create_queue().queue_name(name);
        for (attribute, value) in attributes {
            create = create.attributes(attribute.clone(), *value);
        }
        let created = create.send().await.expect("a queue can be created");
        Queue { client: client.clone(), url: created.queue_url.expect("a created queue has a URL") }
    }

    /// Creates a FIFO queue with these additional attributes.
    pub async fn create_fifo(client: &Client, name: &str, attributes: &[(QueueAttributeName, &str)]) -> Queue {
        let fifo = [(QueueAttributeName::FifoQueue, "true")];
        Queue::create(client, name, &[&fifo[..], attributes].concat()).await
    }

    /// The same queue through another client.
    #[must_use]
    pub fn through(&self, client: &Client) -> Queue {
        Queue { client: client.clone(), url: self.url.clone() }
    }

    /// A request builder for a send.
    pub fn message(&self, body: impl Into<String>) -> SendMessageFluentBuilder {
        let send = self.client.send_message().queue_url(&self.url);
        send.message_body(body)
    }

    /// A request builder for a receive with all system attributes.
    pub fn receiver(&self) -> ReceiveMessageFluentBuilder {
        self.client
            .receive_message()
            .queue_url(&self.url)
            .message_system_attribute_names(MessageSystemAttributeName::All)
    }

    /// Sends a message to a standard queue.
    pub async fn send(&self, body: &str) -> SendMessageOutput {
        self.message(body).send().await.expect("sent")
    }

    /// Sends a message to a FIFO queue.
    pub async fn send_to(&self, group: &str, body: &str, deduplication: &str) -> SendMessageOutput {
        let send = self.message(body).message_group_id(group);
        let send = send.message_deduplication_id(deduplication).send();
        send.await.expect("sent")
    }

    /// A short poll for up to ten messages.
    pub async fn receive(&self) -> Vec<Message> {
        let receive = self.receiver().max_number_of_messages(10).send();
        receive.await.expect("received").messages.unwrap_or_default()
    }

    /// A short poll that must return exactly one message.
    pub async fn receive_one(&self) -> Message {
        let mut received = self.receive().await;
        assert_eq!(received.len(), 1, "one message is there: {received:#?}");
        received.remove(0)
    }

    /// Deletes a received message.
    pub async fn delete(&self, delivery: &Message) {
        let handle = delivery.receipt_handle().expect("a handle");
        let delete = self.client.delete_message().queue_url(&self.url);
        delete.receipt_handle(handle).send().await.expect("deleted");
    }

    /// Changes the visibility timeout of a received message.
    pub async fn change_visibility(&self, delivery: &Message, seconds: i32) {
        self.client
            .change_message_visibility()
            .queue_url(&self.url)
            .receipt_handle(delivery.receipt_handle().expect("a handle"))
            .visibility_timeout(seconds)
            .send()
            .await
            .expect("changed");
    }

    /// One attribute of the queue.
    pub async fn attribute(&self, name: QueueAttributeName) -> String {
        let read = self.client.get_queue_attributes().queue_url(&self.url);
        let read = read.attribute_names(name.clone()).send().await;
        let attributes = read.expect("read").attributes.unwrap_or_default();
        let value = attributes.get(&name);
        value.unwrap_or_else(|| panic!("{name} is missing")).clone()
    }

    /// Changes one attribute of the queue.
    pub async fn set_attribute(&self, name: QueueAttributeName, value: &str) {
        let set = self.client.set_queue_attributes().queue_url(&self.url);
        set.attributes(name, value).send().await.expect("set");
    }

    /// The queue's Amazon Resource Name.
    pub async fn arn(&self) -> String {
        self.attribute(QueueAttributeName::QueueArn).await
    }

    /// How many messages it holds.
    pub async fn counts(&self) -> Counts {
        let counts = self.try_counts().await;
        counts.expect("the counts of a queue can be read")
    }

    /// How many messages it holds, if its node answers.
    pub async fn try_counts(&self) -> Option<Counts> {
        let read = self.client.get_queue_attributes().queue_url(&self.url);
        let read = read.attribute_names(QueueAttributeName::All).send().await;
        let attributes = read.ok()?.attributes.unwrap_or_default();
        let count = |name: QueueAttributeName| {
            let count = attributes.get(&name).and_then(|text| text.parse().ok());
            count.unwrap_or_else(|| panic!("{name} is a number in {attributes:?}"))
        };
        Some(Counts {
            visible: count(QueueAttributeName::ApproximateNumberOfMessages),
            in_flight: count(QueueAttributeName::ApproximateNumberOfMessagesNotVisible),
            delayed: count(QueueAttributeName::ApproximateNumberOfMessagesDelayed),
        })
    }
}

/// The bodies of these messages, in their order.
pub fn bodies(messages: &[Message]) -> Vec<&str> {
    let bodies = messages.iter().map(Message::body);
    bodies.map(|body| body.expect("a body")).collect()
}

/// A system attribute of a message that must have it.
pub fn system<'m>(message: &'m Message, name: &MessageSystemAttributeName) -> &'m str {
    let attributes = message.attributes().expect("system attributes");
    let value = attributes.get(name);
    value.unwrap_or_else(|| panic!("{name} is missing"))
}

/// Parses a sequence number, because strings of different lengths would sort incorrectly.
pub fn sequence(number: &str) -> u128 {
    number.parse().expect("a sequence number is a number")
}
