//! Results of commands. They are stored in snapshots: new variants go at the end.
//!
//! The [glossary](crate#glossary) explains *channel* and *notification*.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::channels::Acknowledgement;
use crate::cluster::access_keys::StoredKey;
use crate::command::error::CommandError;
use crate::ids::MessageId;
use crate::ids::{GroupId, MoveTaskId, QueueKey};
use crate::message::{Content, ContentLocation, ReceivedMessage, SentMessage};
use crate::messages::redrive::move_task::MoveTask;
use crate::queues::attributes::{QueueDescription, Tags};
use crate::time::Millis;
use crate::topics::command::TopicOutcome;
use crate::topics::subscription::Notification;

/// The reply to a [`Command`](crate::command::Command). The state returns where contents are stored in the log, and
/// the node replaces these locations by the contents.
pub type Reply<C = Content> = Result<Outcome<C>, CommandError>;

/// The result of a successful command. The comment on each variant names the commands that return it. Large and rare
/// variants are boxed, here and in commands, to keep the enum small.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub enum Outcome<C = Content> {
    /// CreateQueue, GetQueueUrl, CreateTopic: the queue or topic exists.
    Exists,
    /// Commands that return no data, such as DeleteQueue, SetQueueAttributes and PurgeQueue.
    Done,
    /// ListQueues.
    Queues { names: Vec<String>, more: bool },
    /// GetQueueAttributes.
    Described(Box<QueueDescription>),
    /// SendMessages and Publish, in the order of the request.
    Sent(Vec<Result<SentMessage, CommandError>>),
    /// ReceiveMessages. Empty if no message could be received.
    Received(Vec<ReceivedMessage<C>>),
    /// DeleteMessages and ChangeMessageVisibilities, in the order of the request.
    Each(Vec<Result<(), CommandError>>),
    /// AdvanceClock: the new time.
    ClockAdvanced(Millis),
    /// ListQueueTags, and ListTags of a topic.
    Tags(Tags),
    /// ListDeadLetterSourceQueues.
    DeadLetterSourceQueues { queues: Vec<QueueKey>, more: bool },
    /// StartMessageMoveTask.
    MoveTaskStarted(MoveTaskId),
    /// ListMessageMoveTasks, newest first.
    MoveTasks(Vec<MoveTask>),
    /// CancelMessageMoveTask.
    MoveTaskCancelled { moved: u64 },
    /// MoveMessages and ReturnDeadLetters.
    MessagesMoved { count: u64 },
    /// [`Command::Topic`](crate::command::Command::Topic), if it returns data.
    Topic(Box<TopicOutcome>),
    /// ReceiveMessages, if some of the messages are notifications of topics.
    Notified(Vec<Notified<C>>),
    /// [`AccessKeyCommand::Get`](crate::cluster::access_keys::AccessKeyCommand::Get).
    AccessKey(Box<StoredKey>),
    /// [`AccessKeyCommand::InitWrappedKey`](crate::cluster::access_keys::AccessKeyCommand::InitWrappedKey).
    WrappedKeys(Vec<Vec<u8>>),
    /// [`AccessKeyCommand::InitSecret`](crate::cluster::access_keys::AccessKeyCommand::InitSecret).
    Secret(Vec<u8>),
    /// [`MemberCommand::Join`](crate::cluster::members::MemberCommand::Join): the id of the new node.
    Member(u64),
    /// Deliver.
    Delivered(Box<Acknowledgement>),
    /// Any command of a client that has appended items to channels. Clients see only the outcome inside.
    Sending(Box<Sending<C>>),
    /// DeleteMessagesById: the ids of the messages that were found and deleted.
    DeletedById(Vec<MessageId>),
}

/// The result of a client's command that has appended items to channels. The leader can hold the reply back for a
/// while, until the items have arrived, so that the client usually finds their effect in the other Raft groups.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Sending<C = Content> {
    /// The outcome that the client receives.
    pub outcome: Outcome<C>,
    /// For each receiving group, the number of the command's last item in the channel, plus one.
    pub ends: BTreeMap<GroupId, u64>,
}

/// A received message, and the topic's data if it is a notification.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Notified<C = Content> {
    /// The message, as if sent to the queue directly.
    pub message: ReceivedMessage<C>,
    /// The data of the SNS envelope.
    pub notification: Option<Arc<Notification>>,
}

impl<C> Outcome<C> {
    /// The sum of the sizes of the received messages.
    pub fn received_bytes(&self, size: fn(&C) -> usize) -> u64 {
        match self {
            Outcome::Received(messages) => messages.iter().map(|it| size(&it.content) as u64).sum(),
            Outcome::Notified(notified) => notified.iter().map(|it| size(&it.message.content) as u64).sum(),
            Outcome::Sending(sending) => sending.outcome.received_bytes(size),
            _ => 0,
        }
    }

    /// Whether this is the outcome of a *fence*: a delete without handles, whose only effect is to use up a request id,
    /// so that a late receive with the same id takes no messages.
    pub fn is_fence(&self) -> bool {
        match self {
            Outcome::Each(results) => results.is_empty(),
            Outcome::Sending(sending) => sending.outcome.is_fence(),
            _ => false,
        }
    }

    /// Whether this is the outcome of a receive that returned messages.
    pub fn has_messages(&self) -> bool {
        match self {
            Outcome::Received(messages) => !messages.is_empty(),
            Outcome::Notified(messages) => !messages.is_empty(),
            Outcome::Sending(sending) => sending.outcome.has_messages(),
            _ => false,
        }
    }
}

impl Outcome<ContentLocation> {
    /// Where the contents of the messages in this outcome are stored, in order.
    pub fn content_locations(&self) -> Vec<ContentLocation> {
        match self {
            Outcome::Received(messages) => messages.iter().map(|message| message.content).collect(),
            Outcome::Notified(notified) => notified.iter().map(|it| it.message.content).collect(),
            Outcome::Sending(sending) => sending.outcome.content_locations(),
            Outcome::Delivered(_)
            | Outcome::Exists
            | Outcome::Done
            | Outcome::Queues { .. }
            | Outcome::Described(_)
            | Outcome::Sent(_)
            | Outcome::Each(_)
            | Outcome::ClockAdvanced(_)
            | Outcome::Tags(_)
            | Outcome::DeadLetterSourceQueues { .. }
            | Outcome::MoveTaskStarted(_)
            | Outcome::MoveTasks(_)
            | Outcome::MoveTaskCancelled { .. }
            | Outcome::MessagesMoved { .. }
            | Outcome::DeletedById(_)
            | Outcome::Topic(_)
            | Outcome::AccessKey(_)
            | Outcome::WrappedKeys(_)
            | Outcome::Secret(_)
            | Outcome::Member(_) => Vec::new(),
        }
    }

    /// Replaces [locations](Self::content_locations) by contents, given in the same order. A message without content
    /// was deleted in the meantime and is omitted.
    #[must_use]
    pub fn with_contents(self, contents: Vec<Option<Content>>) -> Outcome<Content> {
        assert_eq!(contents.len(), self.content_locations().len(), "one content for each place");
        match self {
            Outcome::Received(messages) => Outcome::Received(
                messages
                    .into_iter()
                    .zip(contents)
                    .filter_map(|(message, content)| Some(message.with_content(content?)))
                    .collect(),
            ),
            Outcome::Notified(results) => Outcome::Notified(
                results
                    .into_iter()
                    .zip(contents)
                    .filter_map(|(it, content)| {
                        Some(Notified { message: it.message.with_content(content?), notification: it.notification })
                    })
                    .collect(),
            ),
            Outcome::Sending(sending) => Outcome::Sending(Box::new(Sending {
                outcome: sending.outcome.with_contents(contents),
                ends: sending.ends,
            })),
            Outcome::Delivered(acknowledgement) => Outcome::Delivered(acknowledgement),
            Outcome::Topic(outcome) => Outcome::Topic(outcome),
            Outcome::AccessKey(key) => Outcome::AccessKey(key),
            Outcome::WrappedKeys(keys) => Outcome::WrappedKeys(keys),
            Outcome::Secret(sealed) => Outcome::Secret(sealed),
            Outcome::Member(node) => Outcome::Member(node),
            Outcome::Exists => Outcome::Exists,
            Outcome::Done => Outcome::Done,
            Outcome::Queues { names, more } => Outcome::Queues { names, more },
            Outcome::Described(description) => Outcome::Described(description),
            Outcome::Sent(results) => Outcome::Sent(results),
            Outcome::Each(results) => Outcome::Each(results),
            Outcome::ClockAdvanced(now) => Outcome::ClockAdvanced(now),
            Outcome::Tags(tags) => Outcome::Tags(tags),
            Outcome::DeadLetterSourceQueues { queues, more } => Outcome::DeadLetterSourceQueues { queues, more },
            Outcome::MoveTaskStarted(task) => Outcome::MoveTaskStarted(task),
            Outcome::MoveTasks(tasks) => Outcome::MoveTasks(tasks),
            Outcome::MoveTaskCancelled { moved } => Outcome::MoveTaskCancelled { moved },
            Outcome::MessagesMoved { count } => Outcome::MessagesMoved { count },
            Outcome::DeletedById(ids) => Outcome::DeletedById(ids),
        }
    }
}
