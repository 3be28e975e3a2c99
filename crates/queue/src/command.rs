//! Commands to the replicated state, and what they return.
//!
//! Commands are stored in Raft logs and snapshots, where the codec writes the position of a variant. So new variants
//! go at the end of these enums (golden-byte tests in `crates/raft`).
//!
//! The [glossary](crate#glossary) explains the terms of this crate.

mod decisions;
pub(crate) mod error;
mod event;
pub(crate) mod outcome;
mod pages;

use serde::{Deserialize, Serialize};

use crate::channels::{Delivery, GroupCommand};
use crate::cluster::access_keys::AccessKeyCommand;
use crate::cluster::members::MemberCommand;
use crate::cluster::requester::Requester;
use crate::cluster::rules::{Build, RulesVersion};
use crate::directory::Directory;
use crate::ids::{GroupId, MessageId, MessageKey, MoveTaskId, QueueKey, RequestId, TopicKey};
use crate::message::{ContentLocation, LoggedMessage, NewMessage};
use crate::messages::identity::Identity;
use crate::messages::receipt_handle::ReceiptHandle;
use crate::queues::attributes::{AttributeChanges, Tags};
use crate::time::{Millis, Seconds};
use crate::topics::command::{Publication, SubscriptionsOf, TopicCommand};

pub use decisions::Decisions;
pub use error::{CommandError, MasterKeyError, OTHER_TAGS};
pub use event::{Applied, Event, Moved};
pub use outcome::{Notified, Outcome, Reply, Sending};

/// The payload of one Raft entry: many requests under one time stamp of the leader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batch {
    /// The leader's clock when it proposed the entry.
    pub stamp: Millis,
    /// Random bits, chosen by the leader, from which unpredictable ids are derived if the log does not hold them.
    pub nonce: u128,
    /// The requests, in the order in which they are applied.
    pub requests: Vec<Request>,
}

impl Batch {
    /// The ids and content location of each message of the batch, for logs that store no ids: they are derived from the
    /// nonce. Used by tests, and for entries of earlier releases.
    pub fn logged_at(&self, locations: impl IntoIterator<Item = ContentLocation>) -> Vec<LoggedMessage> {
        let requests = self.requests.iter().enumerate();
        let identities = requests.flat_map(|(ordinal, request)| {
            let messages = request.command.new_messages();
            (0..messages).map(move |message| Identity::derived(self.nonce, ordinal, message))
        });
        identities.zip(locations).map(|(identity, content)| LoggedMessage { identity, content }).collect()
    }
}

/// A command with an id that makes retries idempotent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    /// The id of the request, which is the same for each retry.
    pub id: RequestId,
    /// The dispatcher has finished with all requests of this session below this sequence number. Their replies can be
    /// dropped, and late copies of them are not executed.
    pub finished_below: u64,
    /// The caller, for [management commands](Command::changes_queues). The state machine does not use this field. It is
    /// sent and stored beside the encoded request.
    #[serde(skip)]
    pub requester: Option<Box<Requester>>,
    /// For a receive: the maximum size of all contents that it returns, unless the first alone is larger. The leader sets
    /// it according to its free memory. It is stored beside the request, since rules 14.
    #[serde(skip)]
    pub max_bytes: Option<u32>,
    /// The leader's decisions about published messages, if any. They are stored beside the request, since rules 17.
    #[serde(skip)]
    pub decisions: Option<Box<Decisions>>,
    /// The command itself.
    pub command: Command,
}

/// All commands.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub enum Command {
    /// Creates a queue. Also succeeds if a queue of this name exists and has the given attributes and tags.
    CreateQueue {
        queue: QueueKey,
        /// The attributes that the client has set. The others get their defaults.
        attributes: Box<AttributeChanges>,
        tags: Tags,
        /// Whether the name of a deleted queue stays reserved for 60 seconds.
        cooldown: Cooldown,
    },
    /// Deletes a queue and all its messages.
    DeleteQueue { queue: QueueKey },
    /// Checks that a queue exists.
    GetQueueUrl { queue: QueueKey },
    /// One page of queue names, in order.
    ListQueues {
        account: String,
        region: String,
        /// Only names with this prefix.
        prefix: String,
        /// Only names after this one.
        after: Option<String>,
        /// The maximum number of names to return, at least 1.
        limit: u16,
    },
    /// Returns attributes and message counts.
    GetQueueAttributes { queue: QueueKey },
    /// Changes attributes.
    SetQueueAttributes { queue: QueueKey, changes: Box<AttributeChanges> },
    /// Deletes all messages. In FIFO queues, deduplication ids are forgotten as well.
    PurgeQueue {
        queue: QueueKey,
        /// Whether a second purge within 60 seconds is rejected.
        cooldown: Cooldown,
    },
    /// Sends messages. Each is accepted or rejected on its own.
    SendMessages {
        queue: QueueKey,
        /// The messages, at most ten.
        messages: Vec<NewMessage>,
    },
    /// Receives visible messages and hides them for the visibility timeout.
    ReceiveMessages {
        queue: QueueKey,
        /// The maximum number of messages to return, 1 to 10.
        max_messages: u8,
        /// Default: the visibility timeout of the queue.
        visibility_timeout: Option<Seconds>,
        /// Default: the wait time of the queue. The node waits before it proposes the command. Here the value only
        /// distinguishes long polls from short polls, which a standard queue rejects while too many messages are in
        /// flight.
        wait_time: Option<Seconds>,
        /// ReceiveRequestAttemptId, for FIFO queues: a retry with the same id receives the same messages.
        attempt_id: Option<String>,
    },
    /// Deletes messages. Each handle succeeds or fails on its own.
    DeleteMessages {
        queue: QueueKey,
        /// The receipt handles, at most ten.
        handles: Vec<ReceiptHandle>,
    },
    /// Changes the visibility timeout of received messages, counted from now. Each handle succeeds or fails on its
    /// own.
    ChangeMessageVisibilities {
        queue: QueueKey,
        /// Up to ten receipt handles, each with its new visibility timeout.
        changes: Vec<(ReceiptHandle, Seconds)>,
    },
    /// Moves the clock of the replicated state forward, so that tests need not wait for long periods.
    AdvanceClock { millis: u64 },
    /// Adds tags, or overwrites their values.
    TagQueue { queue: QueueKey, tags: Tags },
    /// Removes tags. Unknown keys are ignored.
    UntagQueue { queue: QueueKey, keys: Vec<String> },
    /// Returns the tags.
    ListQueueTags { queue: QueueKey },
    /// Adds a statement to the access policy.
    AddPermission {
        queue: QueueKey,
        label: String,
        /// Accounts that are granted access.
        accounts: Vec<String>,
        /// Names of operations, or `*`.
        actions: Vec<String>,
    },
    /// Removes a statement from the access policy.
    RemovePermission { queue: QueueKey, label: String },
    /// One page of the queues that use this one as their dead-letter queue, in order.
    ListDeadLetterSourceQueues {
        queue: QueueKey,
        /// Only sources after this one.
        after: Option<Box<QueueKey>>,
        /// The maximum number of queues to return, at least 1.
        limit: u16,
    },
    /// Starts to move the messages of a dead-letter queue back to their sources, or to another queue.
    StartMessageMoveTask {
        source: QueueKey,
        /// Default: each message returns to its source queue.
        destination: Option<Box<QueueKey>>,
        /// The maximum number of messages per second, 1 to 500. Default: no limit.
        max_per_second: Option<u16>,
    },
    /// Returns the latest move tasks of a dead-letter queue, newest first.
    ListMessageMoveTasks {
        source: QueueKey,
        /// The maximum number of tasks to return, 1 to 10.
        limit: u8,
    },
    /// Cancels a move task. Messages that were moved stay where they are.
    CancelMessageMoveTask { source: QueueKey, task: MoveTaskId },
    /// Moves the next messages of a running task, as many as its rate allows by now. The leader proposes it
    /// repeatedly while tasks are running; clients cannot.
    MoveMessages { source: QueueKey, task: MoveTaskId },
    /// Records which build a node runs. Proposed after each start.
    RegisterNode { node: u64, build: Build },
    /// Raises the [rules](crate::cluster::rules) from the next request on. The leader proposes it once all nodes
    /// support them.
    RaiseRules {
        /// The new version. The command is ignored unless this is the next step from the current one.
        to: RulesVersion,
    },
    /// A command about topics. Since rules 4.
    Topic(Box<TopicCommand>),
    /// Publishes messages to all matching subscriptions of a topic. Since rules 4.
    Publish {
        topic: Box<TopicKey>,
        /// The messages, at most ten. Each may be followed by alternative texts.
        messages: Vec<Publication>,
    },
    /// A command about access keys and secrets. Since rules 5.
    AccessKey(Box<AccessKeyCommand>),
    /// A command about the nodes of the cluster. Since rules 7.
    Member(Box<MemberCommand>),
    /// Moves single messages of a dead-letter queue back to their source queues. A message is skipped if it is hidden or
    /// gone, has no existing source queue, or needs a channel that is full. Since rules 8.
    ReturnDeadLetters {
        queue: QueueKey,
        /// Up to 100 messages. The id must match as well as the key, since a later queue of the same name uses the keys
        /// again.
        messages: Vec<(MessageKey, MessageId)>,
    },
    /// A command of the nodes about this group and its channels. Only in clusters with queue groups.
    Group(Box<GroupCommand>),
    /// Takes items of a channel from another group. Only in clusters with queue groups.
    Deliver(Box<Delivery>),
    /// Deletes messages that an operator has chosen, whatever their state. Since rules 11.
    DeleteMessagesById {
        queue: QueueKey,
        /// Up to 100 messages. The id must match as well as the key, since a later queue of the same name uses the keys
        /// again.
        messages: Vec<(MessageKey, MessageId)>,
    },
    /// Records that the stamp of this batch corrects a clock that was `millis` behind. The skipped time does not count
    /// towards retention periods. Since rules 15.
    SkipTime { millis: u64 },
}

/// Whether the 60-second waiting times of AWS apply.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Cooldown {
    /// No waiting times, so that tests need not wait.
    #[default]
    Off,
    /// A name stays reserved for a minute after DeleteQueue, and a queue can be purged once a minute, as in AWS.
    Minute,
}

impl Command {
    /// The queue that the command is about.
    pub fn queue(&self) -> Option<&QueueKey> {
        match self {
            Command::SendMessages { queue, .. }
            | Command::DeleteMessages { queue, .. }
            | Command::ChangeMessageVisibilities { queue, .. }
            | Command::ReceiveMessages { queue, .. }
            | Command::CreateQueue { queue, .. }
            | Command::DeleteQueue { queue }
            | Command::GetQueueUrl { queue }
            | Command::GetQueueAttributes { queue }
            | Command::SetQueueAttributes { queue, .. }
            | Command::PurgeQueue { queue, .. }
            | Command::TagQueue { queue, .. }
            | Command::UntagQueue { queue, .. }
            | Command::ListQueueTags { queue }
            | Command::AddPermission { queue, .. }
            | Command::RemovePermission { queue, .. }
            | Command::ListDeadLetterSourceQueues { queue, .. }
            | Command::DeleteMessagesById { queue, .. }
            | Command::ReturnDeadLetters { queue, .. } => Some(queue),
            Command::StartMessageMoveTask { source, .. }
            | Command::ListMessageMoveTasks { source, .. }
            | Command::CancelMessageMoveTask { source, .. }
            | Command::MoveMessages { source, .. } => Some(source),
            Command::Topic(_)
            | Command::AccessKey(_)
            | Command::Publish { .. }
            | Command::ListQueues { .. }
            | Command::AdvanceClock { .. }
            | Command::SkipTime { .. }
            | Command::RegisterNode { .. }
            | Command::RaiseRules { .. }
            | Command::Group(_)
            | Command::Deliver(_)
            | Command::Member(_) => None,
        }
    }

    /// The topic that the command is about.
    pub fn topic(&self) -> Option<&TopicKey> {
        match self {
            Command::Publish { topic, .. } => Some(topic),
            Command::Topic(command) => match &**command {
                TopicCommand::ListSubscriptions { of: SubscriptionsOf::Topic(topic), .. } => Some(topic),
                other => other.topic(),
            },
            _ => None,
        }
    }

    /// The Raft group that must execute the command. `None` if the command's queue or topic does not decide that.
    pub fn group(&self, directory: &Directory) -> Option<GroupId> {
        match self {
            Command::Publish { .. } | Command::Topic(_) => Some(directory.group_of_topic(self.topic()?)),
            Command::Deliver(delivery) => Some(delivery.to),
            Command::ListDeadLetterSourceQueues { .. } => None,
            // Messages for an HTTP endpoint wait in the group of their topic.
            _ => Some(directory.group_of_queue(self.queue().filter(|it| !it.is_outbox())?)),
        }
    }

    /// The number of messages that a send, receive, delete by handles or change of visibility asks for. It is 0 for all
    /// other commands, including Publish.
    pub fn messages(&self) -> usize {
        match self {
            Command::SendMessages { messages, .. } => messages.len(),
            Command::DeleteMessages { handles, .. } => handles.len(),
            Command::ChangeMessageVisibilities { changes, .. } => changes.len(),
            Command::ReceiveMessages { max_messages, .. } => usize::from(*max_messages),
            _ => 0,
        }
    }

    /// The name of the operation.
    pub fn name(&self) -> &'static str {
        match self {
            Command::CreateQueue { .. } => "CreateQueue",
            Command::DeleteQueue { .. } => "DeleteQueue",
            Command::GetQueueUrl { .. } => "GetQueueUrl",
            Command::ListQueues { .. } => "ListQueues",
            Command::GetQueueAttributes { .. } => "GetQueueAttributes",
            Command::SetQueueAttributes { .. } => "SetQueueAttributes",
            Command::PurgeQueue { .. } => "PurgeQueue",
            Command::SendMessages { .. } => "SendMessages",
            Command::ReceiveMessages { .. } => "ReceiveMessages",
            Command::DeleteMessages { .. } => "DeleteMessages",
            Command::ChangeMessageVisibilities { .. } => "ChangeMessageVisibilities",
            Command::AdvanceClock { .. } => "AdvanceClock",
            Command::SkipTime { .. } => "SkipTime",
            Command::TagQueue { .. } => "TagQueue",
            Command::UntagQueue { .. } => "UntagQueue",
            Command::ListQueueTags { .. } => "ListQueueTags",
            Command::AddPermission { .. } => "AddPermission",
            Command::RemovePermission { .. } => "RemovePermission",
            Command::ListDeadLetterSourceQueues { .. } => "ListDeadLetterSourceQueues",
            Command::StartMessageMoveTask { .. } => "StartMessageMoveTask",
            Command::ListMessageMoveTasks { .. } => "ListMessageMoveTasks",
            Command::CancelMessageMoveTask { .. } => "CancelMessageMoveTask",
            Command::MoveMessages { .. } => "MoveMessages",
            Command::RegisterNode { .. } => "RegisterNode",
            Command::RaiseRules { .. } => "RaiseRules",
            Command::Topic(command) => command.name(),
            Command::Publish { .. } => "Publish",
            Command::AccessKey(command) => command.name(),
            Command::Member(command) => command.name(),
            Command::ReturnDeadLetters { .. } => "ReturnDeadLetters",
            Command::DeleteMessagesById { .. } => "DeleteMessagesById",
            Command::Group(command) => command.name(),
            Command::Deliver(_) => "Deliver",
        }
    }

    /// The number of messages that the command sends, each with an entry in the log's list of messages.
    pub fn new_messages(&self) -> usize {
        match self {
            Command::SendMessages { messages, .. } => messages.len(),
            Command::Publish { messages, .. } => messages.len(),
            Command::Deliver(delivery) => delivery.contents().count(),
            _ => 0,
        }
    }

    /// Whether the command can change the state, apart from maintenance that is due, such as dropping expired messages.
    pub fn changes_state(&self) -> bool {
        match self {
            Command::GetQueueUrl { .. }
            | Command::ListQueues { .. }
            | Command::GetQueueAttributes { .. }
            | Command::ListQueueTags { .. }
            | Command::ListDeadLetterSourceQueues { .. }
            | Command::ListMessageMoveTasks { .. } => false,
            Command::Topic(command) => command.changes_state(),
            Command::AccessKey(command) => command.changes_state(),
            Command::Publish { .. }
            | Command::CreateQueue { .. }
            | Command::DeleteQueue { .. }
            | Command::SetQueueAttributes { .. }
            | Command::PurgeQueue { .. }
            | Command::SendMessages { .. }
            | Command::ReceiveMessages { .. }
            | Command::DeleteMessages { .. }
            | Command::ChangeMessageVisibilities { .. }
            | Command::AdvanceClock { .. }
            | Command::SkipTime { .. }
            | Command::TagQueue { .. }
            | Command::UntagQueue { .. }
            | Command::AddPermission { .. }
            | Command::RemovePermission { .. }
            | Command::StartMessageMoveTask { .. }
            | Command::CancelMessageMoveTask { .. }
            | Command::MoveMessages { .. }
            | Command::DeleteMessagesById { .. }
            | Command::ReturnDeadLetters { .. }
            | Command::RegisterNode { .. }
            | Command::RaiseRules { .. }
            | Command::Group(_)
            | Command::Deliver(_)
            | Command::Member(_) => true,
        }
    }

    /// Whether this is a management command, such as CreateQueue, for which the log records the caller. (AWS calls
    /// these management events.)
    pub fn changes_queues(&self) -> bool {
        match self {
            Command::CreateQueue { .. }
            | Command::DeleteQueue { .. }
            | Command::SetQueueAttributes { .. }
            | Command::PurgeQueue { .. }
            | Command::TagQueue { .. }
            | Command::UntagQueue { .. }
            | Command::AddPermission { .. }
            | Command::RemovePermission { .. }
            | Command::StartMessageMoveTask { .. }
            | Command::CancelMessageMoveTask { .. }
            | Command::DeleteMessagesById { .. }
            | Command::ReturnDeadLetters { .. } => true,
            Command::AccessKey(command) => command.changes_state(),
            Command::Topic(command) => command.changes_state(),
            Command::Publish { .. }
            | Command::GetQueueUrl { .. }
            | Command::ListQueues { .. }
            | Command::GetQueueAttributes { .. }
            | Command::ListQueueTags { .. }
            | Command::ListDeadLetterSourceQueues { .. }
            | Command::ListMessageMoveTasks { .. }
            | Command::SendMessages { .. }
            | Command::ReceiveMessages { .. }
            | Command::DeleteMessages { .. }
            | Command::ChangeMessageVisibilities { .. }
            | Command::MoveMessages { .. }
            | Command::AdvanceClock { .. }
            | Command::SkipTime { .. }
            | Command::RegisterNode { .. }
            | Command::RaiseRules { .. }
            | Command::Group(_)
            | Command::Deliver(_)
            | Command::Member(_) => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn command_and_reply_types_stay_small_in_memory() {
        assert!(size_of::<Request>() <= 192);
        assert!(size_of::<Reply<ContentLocation>>() <= 32);
    }
}
