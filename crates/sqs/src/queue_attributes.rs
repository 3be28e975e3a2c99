//! The names of queue attributes. `changes` validates new values, `selection` writes them into responses.

mod changes;
mod redrive;
mod selection;
mod template;

use std::collections::BTreeMap;

pub(crate) use changes::{QueueType, changes, subject_of, wanted_type};
pub(crate) use selection::Selection;
pub(crate) use template::{Ignored, remove_properties};

use crate::shapes::Text;

/// Attributes to set, as received.
pub(crate) type QueueAttributesInput<'a> = BTreeMap<Text<'a>, Text<'a>>;

/// Attributes in a response.
pub(crate) type QueueAttributesOutput = BTreeMap<&'static str, String>;

macro_rules! attributes {
    ($($name:ident),+ $(,)?) => {
        /// An attribute of a queue.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub(crate) enum QueueAttribute {
            $($name,)+
        }

        impl QueueAttribute {
            const ALL: &[QueueAttribute] = &[$(QueueAttribute::$name),+];

            fn as_str(self) -> &'static str {
                match self {
                    $(QueueAttribute::$name => stringify!($name),)+
                }
            }

            pub(crate) fn named(name: &str) -> Option<QueueAttribute> {
                match name {
                    $(stringify!($name) => Some(QueueAttribute::$name),)+
                    _ => None,
                }
            }
        }
    };
}

attributes!(
    ApproximateNumberOfMessages,
    ApproximateNumberOfMessagesDelayed,
    ApproximateNumberOfMessagesNotVisible,
    ContentBasedDeduplication,
    CreatedTimestamp,
    DeduplicationScope,
    DelaySeconds,
    FifoQueue,
    FifoThroughputLimit,
    KmsDataKeyReusePeriodSeconds,
    KmsMasterKeyId,
    LastModifiedTimestamp,
    MaximumMessageSize,
    MessageRetentionPeriod,
    Policy,
    QueueArn,
    ReceiveMessageWaitTimeSeconds,
    RedriveAllowPolicy,
    RedrivePolicy,
    SqsManagedSseEnabled,
    VisibilityTimeout,
);

/// Selects all attributes that have a value.
const ALL: &str = "All";
