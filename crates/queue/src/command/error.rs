//! Errors of commands. They are stored in snapshots: new variants go at the end.
//!
//! The [glossary](crate#glossary) explains *partition*, *queue group*, *dispatcher* and *spread queue*.

use serde::{Deserialize, Serialize};

use crate::cluster::access_keys::AccessKeyError;
use crate::cluster::members::MemberError;
use crate::spread::Spread;
use crate::topics::command::TopicError;

/// The `attribute` of [`CommandError::QueueNameExists`] if only the tags differ.
pub const OTHER_TAGS: &str = "tags";

/// Why a command failed. Except with `CopiesPending` and `RequestAbandoned`, the change that it asked for was not made.
/// Maintenance that was due, such as dropping expired messages, may still have happened.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, thiserror::Error)]
pub enum CommandError {
    /// There is no queue of this name.
    #[error("the queue does not exist")]
    QueueDoesNotExist,
    /// CreateQueue: a queue of this name has another value for an attribute.
    #[error("a queue of this name exists with another value for {attribute}")]
    QueueNameExists {
        /// SQS's name of the first attribute that differs, or [`OTHER_TAGS`].
        attribute: String,
    },
    /// The queue never issued this handle.
    #[error("the receipt handle is not valid")]
    ReceiptHandleIsInvalid,
    /// ChangeMessageVisibility: the message was deleted or has expired, or, in a FIFO queue, the delivery is no longer in
    /// flight.
    #[error("the message does not exist or is not available for visibility timeout change")]
    MessageDoesNotExist,
    /// ChangeMessageVisibility: the message is visible again in its standard queue.
    #[error("the message is not in flight")]
    MessageNotInflight,
    /// ChangeMessageVisibility: the new timeout would end more than 12 hours after the message was last received.
    #[error("the total visibility timeout is beyond the limit of 43200 seconds")]
    VisibilityBeyondLimit,
    /// A short poll of a standard queue while too many messages are in flight.
    #[error("too many messages are in flight")]
    OverLimit,
    /// SendMessages: larger than the queue allows.
    #[error("the message is longer than {limit} bytes")]
    MessageTooLong {
        /// The queue's MaximumMessageSize.
        limit: u32,
    },
    /// The dispatcher no longer waits for this request, so this copy of it is not executed. An earlier copy may have been.
    #[error("the router gave up on the request before it was executed")]
    RequestAbandoned,
    /// CreateQueue: the queue of this name was deleted less than 60 seconds ago, or it was spread and not all queue
    /// groups have confirmed its deletion.
    #[error("a queue of this name was deleted less than 60 seconds ago")]
    QueueDeletedRecently,
    /// PurgeQueue: the queue was purged less than 60 seconds ago.
    #[error("the queue was purged less than 60 seconds ago")]
    PurgeQueueInProgress,
    /// SendMessages: the FIFO queue has no content-based deduplication, and the message has no deduplication id.
    #[error("the message has no deduplication id, and the queue has no content-based deduplication")]
    DeduplicationIdMissing,
    /// DeleteMessages: in a FIFO queue, the delivery is no longer in flight. In a standard queue, the message was last
    /// received more than 12 hours ago.
    #[error("the receipt handle has expired")]
    ReceiptHandleHasExpired,
    /// CreateQueue, SetQueueAttributes: FifoThroughputLimit `perMessageGroupId` requires DeduplicationScope
    /// `messageGroup`.
    #[error("a throughput limit for each message group needs deduplication in each group")]
    ThroughputLimitNeedsGroupScope,
    /// CreateQueue, SetQueueAttributes: the dead-letter queue does not exist.
    #[error("the dead-letter queue does not exist")]
    DeadLetterQueueDoesNotExist,
    /// CreateQueue, SetQueueAttributes: only one of source and dead-letter queue is FIFO. Since rules 19, only the
    /// protocol layer checks this.
    #[error("the dead-letter queue is of another type than its source")]
    DeadLetterQueueOfOtherType,
    /// CreateQueue, SetQueueAttributes: the RedriveAllowPolicy of the dead-letter queue excludes this source.
    #[error("the dead-letter queue does not allow this source")]
    DeadLetterQueueNotAllowed,
    /// CreateQueue, TagQueue: the queue would have more than 50 tags.
    #[error("a queue can have at most 50 tags")]
    TooManyTags,
    /// AddPermission: the policy already has a statement with this label.
    #[error("the policy already has a statement with this label")]
    PermissionExists,
    /// RemovePermission: the policy has no statement with this label.
    #[error("the policy has no statement with this label")]
    PermissionDoesNotExist,
    /// AddPermission: the policy already has 20 statements, or the policy of a topic would become too long.
    #[error("the policy has the maximum number of statements")]
    TooManyPermissions,
    /// Move tasks: the source queue does not exist.
    #[error("the source queue does not exist")]
    MoveSourceDoesNotExist,
    /// StartMessageMoveTask: the destination queue does not exist.
    #[error("the destination queue does not exist")]
    MoveDestinationDoesNotExist,
    /// StartMessageMoveTask: no queue uses the source as its dead-letter queue.
    #[error("the source queue is not a dead-letter queue")]
    MoveSourceIsNotDeadLetterQueue,
    /// StartMessageMoveTask: only one of the two queues is FIFO.
    #[error("the destination queue is of another type than the source queue")]
    MoveDestinationOfOtherType,
    /// StartMessageMoveTask: a task is already running for the source.
    #[error("a task is already moving messages from this queue")]
    MoveTaskIsRunning,
    /// CancelMessageMoveTask: no task with this id is running.
    #[error("no task with this id is running")]
    MoveTaskDoesNotExist,
    /// A command that adds messages: there is too little disk space. Returned by a node, and never stored in the log.
    #[error("the disk is full")]
    StorageFull,
    /// The handle belongs to another queue.
    #[error("the receipt handle is that of another queue")]
    ReceiptHandleOfAnotherQueue,
    /// CancelMessageMoveTask: the task has ended.
    #[error("the task has ended")]
    MoveTaskHasEnded,
    /// A command about topics failed.
    #[error(transparent)]
    Topic(Box<TopicError>),
    /// A command about access keys failed.
    #[error(transparent)]
    AccessKey(#[from] AccessKeyError),
    /// The caller lacks a permission; with the message of AWS. Returned by the leader, never stored in the log.
    #[error("{0}")]
    AccessDenied(Box<str>),
    /// The KMS key of the queue cannot be used. Returned by the leader, never stored in the log.
    #[error(transparent)]
    MasterKey(#[from] MasterKeyError),
    /// A command about the nodes of the cluster failed.
    #[error(transparent)]
    Member(#[from] MemberError),
    /// Publish, and changes of a spread queue: too many messages wait for another group.
    #[error("too many messages wait for another queue group, which does not take them")]
    ChannelFull,
    /// The command has reached the wrong Raft group, usually because the node that sent it does not know yet that there
    /// are queue groups. That node catches up and tries again.
    #[error("the request was routed without the directory of queue groups")]
    NeedsDirectory,
    /// The queue is spread, and the request or message belongs to other partitions. Clients never see this error.
    #[error("the queue is spread over the queue groups")]
    IsSpread(Box<Spread>),
    /// A FIFO queue without high throughput cannot be spread.
    #[error(
        "a FIFO queue can be spread only with high throughput: set DeduplicationScope to messageGroup, and \
         FifoThroughputLimit to perMessageGroupId"
    )]
    CannotBeSpread,
    /// A change of a spread queue is committed, but a partition has not confirmed it. Returned by the leader, never
    /// stored in the log.
    #[error("a partition of the queue has not confirmed the change, which will reach it later")]
    CopiesPending,
    /// SendMessages, Publish: the messages would not be committed in time. Returned by the leader, never stored in the
    /// log.
    #[error("more messages are sent than the cluster can store in time")]
    Overloaded,
    /// SendMessages, Publish: the nodes have no memory for a queue that would get the message. Returned by the leader,
    /// never stored in the log.
    #[error(
        "the cluster is near its memory budget, and takes no messages for the queues that hold most until some are \
         deleted (`zonemq status` names these queues)"
    )]
    MemoryFull,
    /// Publish: the filter policies of the topic are not those that the leader has evaluated. The leader tries again, so
    /// this reply is not kept for retries. Since rules 17.
    #[error("the filter policies of the topic were changing")]
    FiltersChanged,
}

impl CommandError {
    /// Whether the leader has refused messages for now. Clients are told that nothing was stored, and to slow down.
    pub fn is_throttling(&self) -> bool {
        matches!(self, CommandError::Overloaded | CommandError::MemoryFull)
    }
}

/// Why a KMS key cannot be used. New variants go at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, thiserror::Error)]
pub enum MasterKeyError {
    /// The nodes have no key of this name, or not the one that encrypted the message.
    #[error("the key does not exist")]
    NotFound,
    /// The key is disabled.
    #[error("the key is disabled")]
    Disabled,
}

impl From<TopicError> for CommandError {
    fn from(error: TopicError) -> CommandError {
        CommandError::Topic(Box::new(error))
    }
}
