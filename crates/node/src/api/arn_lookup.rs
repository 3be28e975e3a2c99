//! Finds the queues that the ARNs in a request mean. A queue that a file of ElasticMQ defines is found by its name alone,
//! so an ARN with that name means it, unless a queue with exactly this ARN exists.

use zonemq_queue::command::{Command, CommandError};
use zonemq_queue::ids::QueueKey;
use zonemq_queue::queues::attributes::{AttributeChanges, Change, RedriveAllowPolicy};
use zonemq_queue::topics::command::{SubscriptionChange, TopicCommand};
use zonemq_queue::topics::endpoint::Endpoint;
use zonemq_world::World;

use crate::node_state::NodeState;
use crate::routing::router::Unavailable;

/// Whether the node's file stands for queues of this name. Where callers must sign, names are as strict as in AWS.
pub(super) fn is_found_by_name<W: World>(node: &NodeState<W>, queue: &QueueKey) -> bool {
    node.defaults.found_by_name.contains(&queue.name)
        && !node.authenticator.requires_signatures(node.cluster())
}

/// Replaces the ARNs in a command by those of the queues that they mean.
pub(super) async fn resolve<W: World>(
    node: &NodeState<W>,
    command: &mut Command,
) -> Result<(), Unavailable> {
    for queue in named_by_arn(command) {
        let of_file = node.default_queue(&queue.name);
        if *queue == of_file || !is_found_by_name(node, queue) {
            continue;
        }
        let lookup = Command::GetQueueUrl {
            queue: queue.clone(),
        };
        if node.router.execute(lookup, None).await? == Err(CommandError::QueueDoesNotExist) {
            *queue = of_file;
        }
    }
    Ok(())
}

fn named_by_arn(command: &mut Command) -> Vec<&mut QueueKey> {
    match command {
        Command::CreateQueue {
            attributes: changes,
            ..
        }
        | Command::SetQueueAttributes { changes, .. } => in_attributes(changes),
        Command::StartMessageMoveTask {
            source,
            destination,
            ..
        } => std::iter::once(source).chain(destination).collect(),
        Command::ListMessageMoveTasks { source, .. }
        | Command::CancelMessageMoveTask { source, .. } => vec![source],
        Command::Topic(command) => in_subscription(command),
        _ => Vec::new(),
    }
}

fn in_attributes(changes: &mut AttributeChanges) -> Vec<&mut QueueKey> {
    let mut queues = Vec::new();
    if let Some(Change::Set(policy)) = &mut changes.redrive_policy {
        queues.push(&mut policy.dead_letter_queue);
    }
    if let Some(Change::Set(RedriveAllowPolicy::ByQueue(sources))) =
        &mut changes.redrive_allow_policy
    {
        queues.extend(sources);
    }
    queues
}

fn in_subscription(command: &mut TopicCommand) -> Vec<&mut QueueKey> {
    match command {
        TopicCommand::SubscribeWith { subscriber, .. }
        | TopicCommand::SubscribeHttpEndpoint { subscriber, .. } => {
            let subscribed = match &mut subscriber.endpoint {
                Endpoint::Queue(queue) => Some(queue),
                Endpoint::Http(_) => None,
            };
            let dead_letters = &mut subscriber.dead_letter_queue;
            subscribed.into_iter().chain(dead_letters).collect()
        }
        TopicCommand::SetSubscription {
            change: SubscriptionChange::DeadLetterQueue(Some(queue)),
            ..
        } => vec![queue],
        _ => Vec::new(),
    }
}
