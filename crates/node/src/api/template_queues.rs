//! Creates the dead-letter queue of a queue from a CloudFormation template, on servers for tests.
//!
//! serverless-offline-sqs creates only the queues that have a function, and all of them at the same time. So a dead-letter
//! queue is either about to be created with its own attributes, or is never created.

use std::time::Duration;

use tokio::time::sleep;
use zonemq_queue::cluster::requester::Requester;
use zonemq_queue::command::{Command, CommandError, Reply};
use zonemq_queue::queues::attributes::{Change, Tags};

use super::context::ApiContext;
use crate::routing::dispatcher::Unavailable;

/// How many times `CreateQueue` is retried, each time after [`PAUSE`], while the plugin may still create the dead-letter
/// queue.
const ATTEMPTS: usize = 10;
const PAUSE: Duration = Duration::from_millis(100);

/// Repeats a `CreateQueue` that has failed for lack of its dead-letter queue, and creates that queue if no client does.
pub(super) async fn create_with_dead_letter_queue(
    node: &ApiContext,
    command: &Command,
    by: Option<&Requester>,
) -> Result<Reply, Unavailable> {
    for _ in 0..ATTEMPTS {
        sleep(PAUSE).await;
        let reply = node.dispatcher.execute_borrowed(command, by).await?;
        if !matches!(reply, Err(CommandError::DeadLetterQueueDoesNotExist | CommandError::QueueNameExists { .. })) {
            return Ok(reply);
        }
    }
    if let Command::CreateQueue { queue, attributes, cooldown, .. } = command
        && let Some(Change::Set(policy)) = &attributes.redrive_policy
        && policy.dead_letter_queue != *queue
    {
        let create = Command::CreateQueue {
            queue: policy.dead_letter_queue.clone(),
            attributes: Box::default(),
            tags: Tags::default(),
            cooldown: *cooldown,
        };
        // If this is refused, the last attempt reports that the queue is missing.
        drop(node.dispatcher.execute_borrowed(&create, by).await?);
    }
    let reply = node.dispatcher.execute_borrowed(command, by).await?;
    let (Err(CommandError::QueueNameExists { .. }), Command::CreateQueue { queue, attributes, tags, .. }) =
        (&reply, command)
    else {
        return Ok(reply);
    };
    // The queue exists with other attributes. In a chain of dead-letter queues, the request for the previous queue has
    // created it with default settings, so apply the requested ones.
    let set = Command::SetQueueAttributes { queue: queue.clone(), changes: attributes.clone() };
    drop(node.dispatcher.execute_borrowed(&set, by).await?);
    if !tags.is_empty() {
        let tag = Command::TagQueue { queue: queue.clone(), tags: tags.clone() };
        drop(node.dispatcher.execute_borrowed(&tag, by).await?);
    }
    node.dispatcher.execute_borrowed(command, by).await
}
