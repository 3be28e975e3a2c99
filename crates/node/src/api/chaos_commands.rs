//! Describes commands for the ledger, which records what chaos has done. Also removes the bit that marks a duplicate's
//! receipt handle.

use zonemq_queue::command::Command;
use zonemq_queue::ids::QueueKey;
use zonemq_queue::message::NewMessage;
use zonemq_queue::messages::receipt_handle::ReceiptHandle;
use zonemq_queue::topics::command::TopicCommand;

use crate::fault_injection::chaos::ledger::{Request, Target, fingerprint};

/// A bit that is set in the receive count of a duplicate's receipt handle, so that it differs from the original's handle.
pub(super) const DUPLICATE_BIT: u32 = 1 << 31;

/// The ledger's key for a queue or topic.
fn target(is_topic: bool, account: &str, name: &str) -> Target {
    Target { is_topic, account: account.to_owned(), name: name.to_owned() }
}

/// Describes a command for the ledger. Returns `None` if chaos never changes such a command.
pub(super) fn request_of(command: &Command, operation: &'static str) -> Option<Request> {
    let queue_target = |queue: &QueueKey| target(false, &queue.account, &queue.name);
    let body = |message: &NewMessage| fingerprint(&message.content.body);
    let (target, bodies) = match command {
        Command::SendMessages { queue, messages } => (queue_target(queue), messages.iter().map(body).collect()),
        Command::Publish { topic, messages } => {
            let bodies = messages.iter().filter(|it| it.is_message()).map(|it| body(&it.message));
            (target(true, &topic.account, &topic.name), bodies.collect())
        }
        Command::ReceiveMessages { queue, .. }
        | Command::DeleteMessages { queue, .. }
        | Command::ChangeMessageVisibilities { queue, .. } => (queue_target(queue), Vec::new()),
        _ => return None,
    };
    Some(Request { target, command: command.name(), operation, bodies })
}

/// The queue or topic that a command deletes.
pub(super) fn deleted_by(command: &Command) -> Option<Target> {
    match command {
        Command::DeleteQueue { queue } => Some(target(false, &queue.account, &queue.name)),
        Command::Topic(topic_command) => match &**topic_command {
            TopicCommand::Delete { topic } => Some(target(true, &topic.account, &topic.name)),
            _ => None,
        },
        _ => None,
    }
}

pub(super) fn for_each_handle(command: &mut Command, visit: impl FnMut(&mut ReceiptHandle)) {
    match command {
        Command::DeleteMessages { handles, .. } => handles.iter_mut().for_each(visit),
        Command::ChangeMessageVisibilities { changes, .. } => {
            changes.iter_mut().map(|(handle, _)| handle).for_each(visit);
        }
        _ => {}
    }
}

/// Turns the receipt handles of duplicates back into those of the originals. Every node does this, with or without chaos,
/// since a client can keep a handle for longer than the node runs.
pub(super) fn unmark_duplicates(command: &mut Command) {
    for_each_handle(command, |handle| handle.receive_count &= !DUPLICATE_BIT);
}
