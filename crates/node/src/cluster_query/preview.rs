//! The messages of a queue in the form in which receivers get them. Nothing is received, and no log entry is written.

use std::sync::Arc;

use zonemq_queue::command::Notified;
use zonemq_queue::ids::QueueKey;
use zonemq_queue::state::inspect::MessageState;

use super::group_queries::GroupQuery;
use super::large_views::bytes_in_view;
use super::queue_query::PreviewQuery;
use crate::leader::service::LeaderService;
use crate::routing::dispatcher::Dispatcher;

const MAX_MESSAGES: usize = 10_000;
/// A preview ends once its content reaches this size, since its JSON must fit into one frame between
/// nodes.
const MAX_BYTES: usize = 5 << 20;

/// Messages and their states, in the same order.
pub(crate) type Preview = (Vec<Notified>, Vec<MessageState>);

/// The oldest messages of a queue, up to [`MAX_MESSAGES`], and about [`MAX_BYTES`]. Each replica first
/// catches up with its leader. `None` if the queue does not exist.
pub(crate) async fn preview(
    dispatcher: &Dispatcher,
    queue: &QueueKey,
    query: PreviewQuery,
) -> Result<Option<Preview>, String> {
    let question = GroupQuery::Preview(queue.clone(), query);
    let mut all = None::<Vec<_>>;
    let partitions = dispatcher.groups.routes_to_partitions(queue);
    for route in &partitions {
        let asked = question.ask(dispatcher, route, |replica| preview_in(dispatcher, replica, queue, query));
        if let Some((messages, states)) = asked.await.map_err(|unanswered| unanswered.to_string())?? {
            let all = all.get_or_insert_default();
            all.extend(messages.into_iter().zip(states));
            if partitions.len() > 1 {
                keep_oldest(all);
            }
        }
    }
    Ok(all.map(|all| all.into_iter().unzip()))
}

fn keep_oldest(messages: &mut Vec<(Notified, MessageState)>) {
    messages.sort_by_key(|(it, _)| it.message.sent_at);
    messages.truncate(MAX_MESSAGES);
    let mut bytes = 0;
    messages.retain(|(it, _)| {
        let has_room = bytes < MAX_BYTES;
        bytes += bytes_in_view(&it.message.content);
        has_room
    });
}

/// Like [`preview`], for one replica on this node.
pub(crate) async fn preview_in(
    dispatcher: &Dispatcher,
    replica: Arc<LeaderService>,
    queue: &QueueKey,
    query: PreviewQuery,
) -> Result<Option<Preview>, String> {
    let current = dispatcher.until_current(&replica).await;
    current.map_err(|unavailable| unavailable.to_string())?;
    let group = &replica.group;
    let now = group.time().now();
    let now = group.read(|state| state.queue_time(now));
    let is_wanted = |state: MessageState| match state.at(now) {
        MessageState::Visible => true,
        MessageState::DelayedUntil(_) => query.delayed,
        MessageState::InFlightUntil(_) => query.in_flight,
    };
    // Work on a cheap clone of the state, so that entries can be applied while millions of delayed messages are skipped.
    let Some(stored) = group.read(Clone::clone).preview(queue, is_wanted, MAX_MESSAGES) else {
        return Ok(None);
    };
    let mut messages = Vec::new();
    let mut states = Vec::new();
    let mut bytes = 0;
    for (Notified { message, notification }, state) in stored {
        let content = replica.content_of(message.content).await;
        let content = content.map_err(|why| format!("message {} cannot be read: {why}", message.id))?;
        bytes += bytes_in_view(&content);
        let message = message.with_content(content);
        messages.push(Notified { message, notification });
        states.push(state.at(now));
        if bytes >= MAX_BYTES {
            break;
        }
    }
    Ok(Some((messages, states)))
}
