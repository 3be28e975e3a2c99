//! A published message on its way into the queues of subscriptions.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::ids::{MessageId, QueueKey, SubscriptionId, TopicKey};
use crate::message::ContentLocation;
use crate::messages::deduplication::DeduplicationIds;
use crate::time::Millis;
use crate::topics::subscription::{Heading, Notification};

/// The data that queues need of a published message. They never read its content.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Published {
    pub(crate) topic: Arc<TopicKey>,
    pub(crate) id: MessageId,
    pub(crate) heading: Arc<Heading>,
    /// When the message was published.
    pub(crate) at: Millis,
    pub(crate) content: ContentLocation,
    /// The size that counts against the `MaximumMessageSize` of a queue.
    pub(crate) size_bytes: usize,
    pub(crate) message_group: Option<String>,
    /// The deduplication id, if the topic is FIFO. FIFO queues use it whatever their own deduplication settings are.
    pub(crate) deduplication: Option<DeduplicationIds>,
}

impl Published {
    /// An upper estimate of the encoded size.
    pub(crate) fn encoded_bytes(&self) -> usize {
        let group = self.message_group.as_ref().map_or(0, String::len);
        let ids = self.deduplication.as_ref();
        let ids = ids.map_or(0, DeduplicationIds::encoded_bytes);
        Notification::size_bytes_with(&self.topic, &self.heading) + group + ids
    }
}

/// A queue that gets a copy of a published message.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Recipient {
    pub(crate) subscription: SubscriptionId,
    pub(crate) queue: Arc<QueueKey>,
    /// Whether the message is received in the JSON envelope of SNS, and not raw.
    pub(crate) has_envelope: bool,
    /// Whether this is the dead-letter queue of the subscription. A message that it refuses is lost.
    pub(crate) is_last_resort: bool,
}
