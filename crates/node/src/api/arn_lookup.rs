//! Resolves the queue ARNs inside a request, for compatibility with ElasticMQ.
//!
//! ElasticMQ identifies a queue by its name alone, whatever the account and region. So if the node was started with a
//! configuration file of ElasticMQ, an ARN with the name of one of the file's queues refers to that queue. There are two
//! exceptions: a queue with exactly this ARN exists, or the ARN is in the caller's own account, which is not the default
//! account, so that the caller may still create that queue.

use zonemq_queue::command::{Command, CommandError};
use zonemq_queue::ids::QueueKey;
use zonemq_queue::queues::attributes::{AttributeChanges, Change, RedriveAllowPolicy};
use zonemq_queue::topics::command::{SubscriptionChange, TopicCommand};
use zonemq_queue::topics::endpoint::Endpoint;

use super::context::ApiContext;
use crate::routing::dispatcher::Unavailable;

/// Whether the queue's name alone identifies a queue of the ElasticMQ file. Never true if callers must sign their requests:
/// names are then as strict as in AWS.
pub(super) fn is_found_by_name(node: &ApiContext, queue: &QueueKey) -> bool {
    node.defaults.found_by_name.contains(&queue.name) && !node.authenticator.requires_signatures()
}

/// Replaces each ARN in a command that refers to a queue of the ElasticMQ file by that queue's real key.
pub(super) async fn resolve(node: &ApiContext, command: &mut Command) -> Result<(), Unavailable> {
    let (owner, queues) = named_by_arn(command);
    // Any account but the default one may create its own queue of such a name later, so its ARNs are left alone.
    let owner = owner.filter(|account| **account != node.defaults.account);
    for queue in queues {
        let file_queue = node.default_queue(&queue.name);
        if *queue == file_queue || owner == Some(&queue.account) || !is_found_by_name(node, queue) {
            continue;
        }
        let lookup = Command::GetQueueUrl { queue: queue.clone() };
        if node.dispatcher.execute(lookup, None).await? == Err(CommandError::QueueDoesNotExist) {
            *queue = file_queue;
        }
    }
    Ok(())
}

/// The account of the queue or topic that will store some ARNs, if any, and the queues that these ARNs name.
type Arns<'c> = (Option<&'c String>, Vec<&'c mut QueueKey>);

pub(super) fn named_by_arn(command: &mut Command) -> Arns<'_> {
    match command {
        Command::CreateQueue { queue, attributes: changes, .. } | Command::SetQueueAttributes { queue, changes } => {
            (Some(&queue.account), in_attributes(changes))
        }
        Command::StartMessageMoveTask { source, destination, .. } => {
            (None, std::iter::once(source).chain(destination.as_deref_mut()).collect())
        }
        Command::ListMessageMoveTasks { source, .. } | Command::CancelMessageMoveTask { source, .. } => {
            (None, vec![source])
        }
        Command::Topic(command) => in_subscription(command),
        _ => Arns::default(),
    }
}

fn in_attributes(changes: &mut AttributeChanges) -> Vec<&mut QueueKey> {
    let mut queues = Vec::new();
    if let Some(Change::Set(policy)) = &mut changes.redrive_policy {
        queues.push(&mut policy.dead_letter_queue);
    }
    if let Some(Change::Set(RedriveAllowPolicy::ByQueue(sources))) = &mut changes.redrive_allow_policy {
        queues.extend(sources);
    }
    queues
}

fn in_subscription(command: &mut TopicCommand) -> Arns<'_> {
    match command {
        TopicCommand::SubscribeWith { topic, subscriber }
        | TopicCommand::SubscribeHttpEndpoint { topic, subscriber, .. } => {
            let subscribed = match &mut subscriber.endpoint {
                Endpoint::Queue(queue) => Some(queue),
                Endpoint::Http(_) | Endpoint::Email(..) => None,
            };
            let queues = subscribed.into_iter().chain(&mut subscriber.dead_letter_queue);
            (Some(&topic.account), queues.collect())
        }
        TopicCommand::SetSubscription { topic, change: SubscriptionChange::DeadLetterQueue(Some(queue)), .. } => {
            (Some(&topic.account), vec![queue])
        }
        _ => Arns::default(),
    }
}
