//! The events of a history.

use serde::{Deserialize, Serialize};

/// An event, which is one line of a history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    /// Time in microseconds. The whole history uses one clock.
    pub at: u64,
    /// The event.
    #[serde(flatten)]
    pub kind: EventKind,
}

/// The kind of an event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "snake_case")]
#[allow(missing_docs, reason = "plain data")]
pub enum EventKind {
    /// A client starts a call.
    Invoke {
        client: String,
        /// The call's number, which is unique in the history.
        call: u64,
        operation: Operation,
    },
    /// The call succeeded.
    Ok { call: u64, outcome: Outcome },
    /// The call failed, and had no effect.
    Failed { call: u64, code: String },
    /// The result is unknown: the call may have had an effect, or may have one later.
    Unknown {
        call: u64,
        /// What the client received instead of a response.
        why: String,
    },
    /// Queue time may be wrong from here on, so guarantees about time are not judged.
    ClocksErr,
    /// From here on, the cluster has this rules version, and guarantees that it introduced are judged.
    Rules {
        /// The number from `/admin/status`.
        number: u16,
    },
    /// The cluster has queue groups, so a published message may reach its queues after it is acknowledged.
    QueueGroups,
    /// Standard queues may deliver a message again while it is hidden or after it was deleted, as AWS's queues may.
    DuplicatesAllowed,
    /// From here on, a call that ends with the error `ServiceUnavailable` enters no log later than `millis` after its
    /// end. This event also promises that the history contains all receives from its queues.
    RequestsExpire { millis: u64 },
    /// The state of the cluster from here on. Progress is judged only in histories with this event.
    Health { state: Health },
    /// All faults are undone.
    Healed,
    /// Receivers have drained this queue: they received and deleted until nothing arrived.
    Drained { queue: String },
    /// A fault or an election, to show it with the calls.
    Note { text: String },
}

/// The state of the simulated cluster, ordered from worst to best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Health {
    /// A fault is active, or the cluster has not had time to settle.
    Faulty,
    /// Some links have been cut for a while, but other paths connect all nodes, and each group has a leader.
    Connected,
    /// No fault is active, and the cluster has settled.
    Healthy,
}

/// A request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "name")]
#[allow(missing_docs, reason = "plain data")]
pub enum Operation {
    /// Creates a queue with these settings.
    CreateQueue { queue: String, settings: Settings },
    /// `SendMessage`, or `SendMessageBatch`.
    Send {
        queue: String,
        /// The messages, in the order of the batch.
        messages: Vec<NewMessage>,
    },
    /// `ReceiveMessage`.
    Receive {
        queue: String,
        /// The visibility timeout, if it differs from the queue's.
        visibility_millis: Option<u64>,
        /// The receive request attempt id, for FIFO queues.
        attempt: Option<String>,
        /// The wait time of a long poll.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        wait_millis: Option<u64>,
    },
    /// `DeleteMessage`, or `DeleteMessageBatch`.
    Delete {
        queue: String,
        /// The receipt handles, in the order of the batch.
        handles: Vec<String>,
    },
    /// `ChangeMessageVisibility`.
    ChangeVisibility {
        queue: String,
        handle: String,
        /// The new timeout, from now on.
        visibility_millis: u64,
    },
    /// `PurgeQueue`.
    Purge { queue: String },
    /// `StartMessageMoveTask`.
    StartMove {
        source: String,
        /// The destination; by default, the queues from which the messages came.
        destination: Option<String>,
    },
    /// Advances the queue time with the operator API.
    AdvanceClock { millis: u64 },
    /// Spreads a queue over several partitions with the operator API.
    Spread { queue: String },
    /// Turns a setting or permission of a queue on or off. All are off at first.
    Change {
        queue: String,
        /// The name of the setting, which the client can choose freely.
        setting: String,
        on: bool,
    },
    /// A request whose response shows whether a setting or permission is on.
    Probe { queue: String, setting: String },
}

/// The settings of a queue that the judge needs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[allow(missing_docs, reason = "plain data")]
pub struct Settings {
    /// Whether it is a FIFO queue.
    pub fifo: bool,
    /// Whether deduplication ids are unique per group.
    pub deduplicates_by_group: bool,
    pub delay_millis: u64,
    pub visibility_millis: u64,
    /// `MessageRetentionPeriod`; `None` means for ever.
    pub retention_millis: Option<u64>,
    pub dead_letters: Option<DeadLetters>,
    /// Whether sends to this queue stand for messages that were published to a topic.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub subscribed: bool,
}

/// The dead-letter queue and its limit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct DeadLetters {
    pub queue: String,
    pub max_receives: u64,
}

/// A message to send.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NewMessage {
    /// The body, which identifies the message in the history. Only retries with the same deduplication id have the
    /// same one.
    pub body: String,
    /// `MessageGroupId`, for FIFO queues and fair queues.
    pub group: Option<String>,
    /// `MessageDeduplicationId`, for FIFO queues.
    pub deduplication_id: Option<String>,
    /// `DelaySeconds` of the message.
    pub delay_millis: Option<u64>,
    /// Whether the message was published to a topic. Its sender then learns neither its id nor its sequence number in
    /// the queue.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub published: bool,
}

/// The result of a call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum Outcome {
    /// No data.
    Done,
    /// The results of a send.
    Sent {
        /// The result for each message, in the order of the batch.
        messages: Vec<Result<Accepted, String>>,
    },
    /// The result of a receive.
    Received {
        /// The messages, in the order of the response.
        messages: Vec<Delivery>,
    },
    /// The results of a delete.
    Deleted {
        /// The error code for each receipt handle, if it failed, in the order of the batch.
        refusals: Vec<Option<String>>,
    },
    /// The result of a probe.
    Probed {
        /// Whether the setting was on.
        on: bool,
    },
}

/// An accepted message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct Accepted {
    pub message_id: String,
    pub sequence_number: Option<String>,
}

/// A received message.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[allow(missing_docs, reason = "plain data")]
pub struct Delivery {
    pub message_id: String,
    pub handle: String,
    pub body: String,
    /// `ApproximateReceiveCount`
    pub receive_count: u64,
    /// `MessageGroupId`
    pub group: Option<String>,
    pub sequence_number: Option<String>,
    /// The name of the queue in `DeadLetterQueueSourceArn`.
    pub dead_letter_source: Option<String>,
}
