//! The 23 operations of SQS by name.

use std::fmt;

macro_rules! operations {
    ($($name:ident),+ $(,)?) => {
        /// An operation of SQS, whether or not it is implemented.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum OperationName {
            $(#[doc = concat!("`", stringify!($name), "`")] $name,)+
        }

        impl OperationName {
            /// All operations, in alphabetical order.
            pub const ALL: &[OperationName] = &[$(OperationName::$name),+];

            /// The name as SQS writes it.
            pub fn as_str(self) -> &'static str {
                match self {
                    $(OperationName::$name => stringify!($name),)+
                }
            }

            pub(crate) fn named(name: &str) -> Option<OperationName> {
                match name {
                    $(stringify!($name) => Some(OperationName::$name),)+
                    _ => None,
                }
            }
        }
    };
}

operations!(
    AddPermission,
    CancelMessageMoveTask,
    ChangeMessageVisibility,
    ChangeMessageVisibilityBatch,
    CreateQueue,
    DeleteMessage,
    DeleteMessageBatch,
    DeleteQueue,
    GetQueueAttributes,
    GetQueueUrl,
    ListDeadLetterSourceQueues,
    ListMessageMoveTasks,
    ListQueueTags,
    ListQueues,
    PurgeQueue,
    ReceiveMessage,
    RemovePermission,
    SendMessage,
    SendMessageBatch,
    SetQueueAttributes,
    StartMessageMoveTask,
    TagQueue,
    UntagQueue,
);

impl OperationName {
    /// Whether the operation's input has a `QueueUrl`.
    pub(crate) fn takes_queue_url(self) -> bool {
        match self {
            OperationName::CancelMessageMoveTask
            | OperationName::CreateQueue
            | OperationName::GetQueueUrl
            | OperationName::ListMessageMoveTasks
            | OperationName::ListQueues
            | OperationName::StartMessageMoveTask => false,
            OperationName::AddPermission
            | OperationName::ChangeMessageVisibility
            | OperationName::ChangeMessageVisibilityBatch
            | OperationName::DeleteMessage
            | OperationName::DeleteMessageBatch
            | OperationName::DeleteQueue
            | OperationName::GetQueueAttributes
            | OperationName::ListDeadLetterSourceQueues
            | OperationName::ListQueueTags
            | OperationName::PurgeQueue
            | OperationName::ReceiveMessage
            | OperationName::RemovePermission
            | OperationName::SendMessage
            | OperationName::SendMessageBatch
            | OperationName::SetQueueAttributes
            | OperationName::TagQueue
            | OperationName::UntagQueue => true,
        }
    }
}

impl fmt::Display for OperationName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}
