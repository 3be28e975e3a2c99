//! Identifiers of queues, topics, messages and requests.
//!
//! The [glossary](crate#glossary) explains *dead letter*, *outbox*, *partition* and *dispatcher*.

use std::fmt;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

/// The AWS partition in the ARNs of most regions. Earlier releases used it in the policies of all regions.
pub const AWS_PARTITION: &str = "aws";

/// The partition in the ARNs of a region, as in the table of AWS's SDKs.
pub fn partition_of(region: &str) -> &'static str {
    let partitions = [
        ("cn-", "aws-cn"),
        ("eu-isoe-", "aws-iso-e"),
        ("eusc-de-", "aws-eusc"),
        ("us-gov-", "aws-us-gov"),
        ("us-iso-", "aws-iso"),
        ("us-isob-", "aws-iso-b"),
        ("us-isof-", "aws-iso-f"),
    ];
    let found = partitions.iter().find(|(prefix, _)| region.starts_with(prefix));
    found.map_or(AWS_PARTITION, |(_, partition)| partition)
}

/// A queue as clients name it: account, region and name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct QueueKey {
    /// The AWS account: twelve digits.
    pub account: String,
    /// The AWS region, for example `us-east-1`.
    pub region: String,
    /// 1 to 80 letters, digits, hyphens and underscores; may end in `.fifo`.
    pub name: String,
}

impl QueueKey {
    /// The Amazon Resource Name of the queue.
    pub fn arn(&self) -> String {
        self.arn_in(partition_of(&self.region))
    }

    /// The Amazon Resource Name of the queue in the given AWS partition.
    pub fn arn_in(&self, partition: &str) -> String {
        format!("arn:{partition}:sqs:{}:{}:{}", self.region, self.account, self.name)
    }

    /// Parses an Amazon Resource Name of any partition. The queue need not exist.
    pub fn of_arn(arn: &str) -> Option<QueueKey> {
        let (_partition, rest) = arn.strip_prefix("arn:")?.split_once(':')?;
        let mut parts = rest.strip_prefix("sqs:")?.split(':');
        let mut part = || parts.next().filter(|part| !part.is_empty());
        let key = QueueKey { region: part()?.to_owned(), account: part()?.to_owned(), name: part()?.to_owned() };
        parts.next().is_none().then_some(key)
    }

    /// Whether this is a FIFO queue, which only depends on its name.
    pub fn is_fifo(&self) -> bool {
        self.name.strip_suffix(".fifo").is_some()
    }

    /// The internal queue in which messages wait for the HTTP endpoint of a subscription. Its account is not a number
    /// of twelve digits, so no client can access it.
    pub fn outbox(topic: &TopicKey, subscription: SubscriptionId) -> QueueKey {
        QueueKey {
            account: OUTBOX_ACCOUNT.to_owned(),
            region: topic.region.clone(),
            name: format!("{}-{subscription}", topic.name),
        }
    }

    /// An upper estimate of the encoded size.
    pub(crate) fn encoded_bytes(&self) -> usize {
        4 + self.account.len() + self.region.len() + self.name.len()
    }

    /// Whether this is an internal queue of an HTTP subscription.
    pub fn is_outbox(&self) -> bool {
        self.account == OUTBOX_ACCOUNT
    }
}

/// The account of all [outboxes](QueueKey::outbox).
const OUTBOX_ACCOUNT: &str = "http";

/// A topic as clients name it: account, region and name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct TopicKey {
    /// The AWS account: twelve digits.
    pub account: String,
    /// The AWS region, for example `us-east-1`.
    pub region: String,
    /// 1 to 256 letters, digits, hyphens and underscores; may end in `.fifo`.
    pub name: String,
}

impl TopicKey {
    /// The Amazon Resource Name of the topic.
    pub fn arn(&self) -> String {
        self.arn_in(partition_of(&self.region))
    }

    /// The Amazon Resource Name of the topic in the given AWS partition.
    pub fn arn_in(&self, partition: &str) -> String {
        format!("arn:{partition}:sns:{}:{}:{}", self.region, self.account, self.name)
    }

    /// Whether this is a FIFO topic, which only depends on its name.
    pub fn is_fifo(&self) -> bool {
        self.name.strip_suffix(".fifo").is_some()
    }
}

/// A subscription to a topic. Printed as a UUID.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct SubscriptionId(pub u128);

impl fmt::Display for SubscriptionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&MessageId(self.0), f)
    }
}

impl fmt::Debug for SubscriptionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Identifies a queue from its creation to its deletion. A queue that is created again under the same name has a new
/// id, so old receipt handles are not valid for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct QueueId(pub u64);

/// A Raft group, which has a [state](crate::state::State) of its own.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct GroupId(pub u32);

impl GroupId {
    /// The group with the data of the cluster itself.
    pub const CLUSTER: GroupId = GroupId(0);
}

/// A message move task. The low bits count the tasks that its Raft group has started.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct MoveTaskId(pub u64);

/// The key of a message within its queue. Within a partition, keys grow in the order of arrival, and no two messages get
/// the same one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct MessageKey(pub u64);

/// The `MessageId` that clients see. Printed as a UUID.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct MessageId(pub u128);

impl fmt::Display for MessageId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(Uuid::from_u128(self.0).as_hyphenated(), f)
    }
}

impl fmt::Debug for MessageId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// The session of a dispatcher, from its start to its end. The dispatcher numbers its requests and says which ones it has
/// finished with, as client sessions do in section 6.3 of the Raft dissertation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct SessionId(pub u64);

/// A request id, by which retries are recognized and not executed again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RequestId {
    /// The session of the dispatcher.
    pub session: SessionId,
    /// The number of the request in its session, from 1.
    pub sequence: u64,
}

impl RequestId {
    /// The bit that marks the sequence numbers of resumable receives.
    const RESUMABLE: u64 = 1 << 62;
    /// The number of consecutive ids that belong to one [resumable](Self::to_resumable) receive.
    pub const PER_RESUMABLE: u64 = 1 << 16;

    /// The first id of a *resumable* receive: a long poll that the regional router can move to another node.
    #[must_use]
    pub fn to_resumable(self) -> RequestId {
        RequestId { sequence: RequestId::RESUMABLE | (self.sequence * RequestId::PER_RESUMABLE), ..self }
    }

    /// Whether this id belongs to a [resumable](Self::to_resumable) receive.
    pub fn is_resumable(self) -> bool {
        self.sequence / RequestId::RESUMABLE == 1
    }
}
