//! The queue attributes that clients can set, typed and with the defaults of AWS.
//!
//! The [glossary](crate#glossary) explains *batch*, *queue group* and *spread queue*.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::ids::QueueKey;
use crate::time::{Millis, Seconds};

/// The attributes of a queue.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct QueueAttributes {
    /// `DelaySeconds`: 0 to 900, default 0.
    pub delay: Seconds,
    /// `MaximumMessageSize` in bytes: 1024 to 1048576, default 1048576.
    pub maximum_message_size: u32,
    /// `MessageRetentionPeriod`: 60 to 1209600, default 345600 (four days).
    pub message_retention_period: Seconds,
    /// `ReceiveMessageWaitTimeSeconds`: 0 to 20, default 0.
    pub receive_message_wait_time: Seconds,
    /// `VisibilityTimeout`: 0 to 43200, default 30.
    pub visibility_timeout: Seconds,
    /// `Some` for FIFO queues, and only for these.
    pub fifo: Option<FifoAttributes>,
    /// Encryption of message bodies.
    pub encryption: Encryption,
    /// The access policy, as written by the client. Nodes enforce it if signatures are required.
    pub policy: Option<String>,
    /// Where messages go that could not be processed.
    pub redrive_policy: Option<RedrivePolicy>,
    /// Which queues may use this one as their dead-letter queue. Default: all.
    pub redrive_allow_policy: Option<RedriveAllowPolicy>,
}

/// The attributes that only FIFO queues have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct FifoAttributes {
    /// Whether messages without a deduplication id use the hash of their body. Default: false.
    pub content_based_deduplication: bool,
    /// Whether duplicates are detected in the queue or in each message group.
    pub deduplication_scope: DeduplicationScope,
    /// `FifoThroughputLimit`. zonemq does not limit throughput, but only a queue with the limit per message group can
    /// be [spread](crate::spread).
    pub throughput_limit: FifoThroughputLimit,
}

/// The scope in which a deduplication id is unique.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub enum DeduplicationScope {
    #[default]
    Queue,
    MessageGroup,
}

/// The scope of the throughput quota of AWS.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum FifoThroughputLimit {
    /// The queue.
    #[default]
    PerQueue,
    /// Each message group. Requires [`DeduplicationScope::MessageGroup`].
    PerMessageGroupId,
}

/// Server-side encryption.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Encryption {
    /// `SqsManagedSseEnabled`: whether the default key is used. Default: true. Setting a KMS key turns it off.
    pub sqs_managed: bool,
    /// The KMS key.
    pub kms_master_key_id: Option<String>,
    /// `KmsDataKeyReusePeriodSeconds`: 60 to 86400, default 300.
    pub kms_data_key_reuse_period: Seconds,
}

impl Encryption {
    /// The [`kms_master_key_id`](Self::kms_master_key_id), or an empty string for the key of SQS. `None` if
    /// encryption is off.
    pub(crate) fn master_key(&self) -> Option<&str> {
        let kms_key = self.kms_master_key_id.as_deref();
        kms_key.or(self.sqs_managed.then_some(""))
    }
}

/// Where messages go that could not be processed.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct RedrivePolicy {
    /// The dead-letter queue.
    pub dead_letter_queue: QueueKey,
    /// `maxReceiveCount`: 1 to 1000. A message that was delivered this many times is moved by the next receive that
    /// reaches it, if the dead-letter queue can take it then.
    pub max_receive_count: u32,
}

/// Which queues may use a queue as their dead-letter queue.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum RedriveAllowPolicy {
    /// All queues of the same account and region.
    AllowAll,
    /// No queue.
    DenyAll,
    /// Only these queues, at most ten.
    ByQueue(Vec<QueueKey>),
}

impl RedriveAllowPolicy {
    /// Whether `source` may use the queue as its dead-letter queue.
    pub fn allows(&self, source: &QueueKey) -> bool {
        match self {
            RedriveAllowPolicy::AllowAll => true,
            RedriveAllowPolicy::DenyAll => false,
            RedriveAllowPolicy::ByQueue(queues) => queues.contains(source),
        }
    }
}

impl QueueAttributes {
    /// The defaults for a queue of this name.
    pub fn defaults_for(queue: &QueueKey) -> Self {
        QueueAttributes {
            delay: Seconds(0),
            maximum_message_size: 1_048_576,
            message_retention_period: Seconds(345_600),
            receive_message_wait_time: Seconds(0),
            visibility_timeout: Seconds(30),
            fifo: queue.is_fifo().then_some(FifoAttributes {
                content_based_deduplication: false,
                deduplication_scope: DeduplicationScope::Queue,
                throughput_limit: FifoThroughputLimit::PerQueue,
            }),
            encryption: Encryption {
                sqs_managed: true,
                kms_master_key_id: None,
                kms_data_key_reuse_period: Seconds(300),
            },
            policy: None,
            redrive_policy: None,
            redrive_allow_policy: None,
        }
    }
}

/// Attributes to be set; all others stay the same. `sqs` validates the values, and rejects FIFO attributes of
/// standard queues.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct AttributeChanges {
    pub delay: Option<Seconds>,
    pub maximum_message_size: Option<u32>,
    pub message_retention_period: Option<Seconds>,
    pub receive_message_wait_time: Option<Seconds>,
    pub visibility_timeout: Option<Seconds>,
    pub content_based_deduplication: Option<bool>,
    pub deduplication_scope: Option<DeduplicationScope>,
    pub fifo_throughput_limit: Option<FifoThroughputLimit>,
    pub sqs_managed_sse_enabled: Option<bool>,
    pub kms_master_key_id: Option<Change<String>>,
    pub kms_data_key_reuse_period: Option<Seconds>,
    pub policy: Option<Change<String>>,
    pub redrive_policy: Option<Change<RedrivePolicy>>,
    pub redrive_allow_policy: Option<Change<RedriveAllowPolicy>>,
}

/// A change of an optional attribute.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Change<T> {
    /// Sets the attribute to this value.
    Set(T),
    /// Removes the attribute, because the client sent an empty value.
    Remove,
}

impl AttributeChanges {
    /// Applies the changes.
    pub fn apply_to(&self, attributes: &mut QueueAttributes) {
        // Destructured, so that new attributes cannot be forgotten here.
        let AttributeChanges {
            delay,
            maximum_message_size,
            message_retention_period,
            receive_message_wait_time,
            visibility_timeout,
            content_based_deduplication,
            deduplication_scope,
            fifo_throughput_limit,
            sqs_managed_sse_enabled,
            kms_master_key_id,
            kms_data_key_reuse_period,
            policy,
            redrive_policy,
            redrive_allow_policy,
        } = self;
        set(&mut attributes.delay, *delay);
        set(&mut attributes.maximum_message_size, *maximum_message_size);
        set(&mut attributes.message_retention_period, *message_retention_period);
        set(&mut attributes.receive_message_wait_time, *receive_message_wait_time);
        set(&mut attributes.visibility_timeout, *visibility_timeout);
        if let Some(fifo) = &mut attributes.fifo {
            set(&mut fifo.content_based_deduplication, *content_based_deduplication);
            set(&mut fifo.deduplication_scope, *deduplication_scope);
            set(&mut fifo.throughput_limit, *fifo_throughput_limit);
        }
        let encryption = &mut attributes.encryption;
        change(&mut encryption.kms_master_key_id, kms_master_key_id.as_ref());
        set(&mut encryption.kms_data_key_reuse_period, *kms_data_key_reuse_period);
        match (kms_master_key_id, sqs_managed_sse_enabled) {
            // Only one kind of encryption is active: the one that was set last.
            (Some(Change::Set(_)), _) | (_, Some(false)) => encryption.sqs_managed = false,
            (_, Some(true)) => {
                encryption.sqs_managed = true;
                encryption.kms_master_key_id = None;
            }
            (Some(Change::Remove) | None, None) => {}
        }
        change(&mut attributes.policy, policy.as_ref());
        change(&mut attributes.redrive_policy, redrive_policy.as_ref());
        change(&mut attributes.redrive_allow_policy, redrive_allow_policy.as_ref());
    }

    /// The SQS name of the first attribute whose value differs from the current one.
    pub fn first_difference(&self, attributes: &QueueAttributes) -> Option<&'static str> {
        let mut changed = attributes.clone();
        self.apply_to(&mut changed);
        attributes.differences(&changed).next()
    }
}

impl QueueAttributes {
    /// The SQS names of the attributes that have other values in `new`.
    pub fn differences(&self, new: &QueueAttributes) -> impl Iterator<Item = &'static str> + use<> {
        let old = self;
        let differences = [
            ("DelaySeconds", old.delay != new.delay),
            ("MaximumMessageSize", old.maximum_message_size != new.maximum_message_size),
            ("MessageRetentionPeriod", old.message_retention_period != new.message_retention_period),
            ("ReceiveMessageWaitTimeSeconds", old.receive_message_wait_time != new.receive_message_wait_time),
            ("VisibilityTimeout", old.visibility_timeout != new.visibility_timeout),
            (
                "ContentBasedDeduplication",
                old.fifo.map(|fifo| fifo.content_based_deduplication)
                    != new.fifo.map(|fifo| fifo.content_based_deduplication),
            ),
            (
                "DeduplicationScope",
                old.fifo.map(|fifo| fifo.deduplication_scope) != new.fifo.map(|fifo| fifo.deduplication_scope),
            ),
            (
                "FifoThroughputLimit",
                old.fifo.map(|fifo| fifo.throughput_limit) != new.fifo.map(|fifo| fifo.throughput_limit),
            ),
            ("KmsMasterKeyId", old.encryption.kms_master_key_id != new.encryption.kms_master_key_id),
            (
                "KmsDataKeyReusePeriodSeconds",
                old.encryption.kms_data_key_reuse_period != new.encryption.kms_data_key_reuse_period,
            ),
            ("SqsManagedSseEnabled", old.encryption.sqs_managed != new.encryption.sqs_managed),
            ("Policy", old.policy != new.policy),
            ("RedrivePolicy", old.redrive_policy != new.redrive_policy),
            ("RedriveAllowPolicy", old.redrive_allow_policy != new.redrive_allow_policy),
        ];
        differences.into_iter().filter_map(|(name, differs)| differs.then_some(name))
    }
}

fn set<T>(current: &mut T, requested: Option<T>) {
    if let Some(value) = requested {
        *current = value;
    }
}

fn change<T: Clone>(current: &mut Option<T>, requested: Option<&Change<T>>) {
    match requested {
        Some(Change::Set(value)) => *current = Some(value.clone()),
        Some(Change::Remove) => *current = None,
        None => {}
    }
}

/// Tags of a queue, by key.
pub type Tags = BTreeMap<String, String>;

/// The result of GetQueueAttributes.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct QueueDescription {
    /// The current attributes.
    pub attributes: QueueAttributes,
    /// When the queue was created.
    pub created_at: Millis,
    /// When the attributes were last changed.
    pub last_modified_at: Millis,
    /// The number of visible messages. It is exact, unless more delays, timeouts and retention periods have ended than
    /// one batch can process.
    pub visible: u64,
    /// Messages that were received, and neither deleted nor visible again.
    pub in_flight: u64,
    /// Messages whose delay has not ended.
    pub delayed: u64,
    /// The number of message groups in a standard queue that have such a large share of the messages in flight that
    /// other groups go first.
    pub noisy_groups: u64,
}
