//! Commands about messages that an operator has chosen by their ids: `/admin/queues/{name}/return` moves dead letters to
//! the queues from which they came, and `/admin/queues/{name}/delete` deletes messages.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use axum::http::Uri;
use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;
use zonemq_edge::refusal::Refusal;
use zonemq_edge::url_query::message_id;
use zonemq_queue::command::{Command, Outcome};
use zonemq_queue::ids::{MessageId, MessageKey, QueueKey};
use zonemq_world::World;

use super::context::AdminContext;
use crate::cluster_query::group_queries::GroupQuery;
use crate::cluster_query::left_out::LeftOut;
use crate::cluster_query::queue_key::{CATCH_UP_TIMEOUT, queue_named};
use crate::leader::service::LeaderService;

/// The maximum number of messages in one request.
const MAX_MESSAGES: usize = 100;

/// The body of a request: the messages that the operator has chosen.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Chosen {
    /// The message ids in their printed form.
    messages: Vec<String>,
}

/// The response of `/return`. Tools read it, so its format must stay stable.
#[derive(Debug, Serialize)]
pub(crate) struct Returned {
    /// The number of messages that were returned. The others are not visible or no longer exist, or their source queue is
    /// gone.
    returned: u64,
}

/// The response of `/delete`. Tools read it, so its format must stay stable.
#[derive(Debug, Serialize)]
pub(crate) struct Deleted {
    /// The number of messages that were deleted. The queue did not hold the others.
    deleted: usize,
}

/// The chosen messages that a queue holds.
struct Found {
    queue: QueueKey,
    messages: Vec<(MessageKey, MessageId)>,
    /// Set if some messages were not found, but may be in partitions of a spread queue that are unavailable.
    partial: Option<PartialSearch>,
}

/// The number of messages that were not found, and the unavailable partitions that may hold them.
struct PartialSearch {
    not_found: usize,
    left_out: LeftOut,
}

impl PartialSearch {
    /// The 503 response for a partial result. Status 200 would say that the queue does not hold the other messages.
    /// Repeating the request is harmless.
    fn refusal(&self, verb: &str, count: u64) -> Refusal {
        let PartialSearch { not_found, left_out } = self;
        let why = format!(
            "messages {verb}: {count}. Not found: {not_found}, but the queue may still hold them, because {left_out}. \
             Repeat the request when all partitions are available"
        );
        Refusal::unavailable(why)
    }
}

/// `POST /admin/queues/{name}/return` with `{"messages": ["ID", …]}`.
pub(crate) async fn return_messages(
    State(node): State<Arc<AdminContext>>,
    Path(name): Path<String>,
    uri: Uri,
    Json(chosen): Json<Chosen>,
) -> Result<Json<Returned>, Refusal> {
    let Found { queue, messages, partial } = chosen.find(&node, &name, &uri, "returned").await?;
    let command = Command::ReturnDeadLetters { queue, messages };
    match node.dispatcher.execute(command, None).await?? {
        Outcome::MessagesMoved { count } => match partial {
            Some(partial) => Err(partial.refusal("returned", count)),
            None => Ok(Json(Returned { returned: count })),
        },
        other => Err(unexpected(&other)),
    }
}

/// `POST /admin/queues/{name}/delete` with `{"messages": ["ID", …]}`.
pub(crate) async fn delete_messages(
    State(node): State<Arc<AdminContext>>,
    Path(name): Path<String>,
    uri: Uri,
    Json(chosen): Json<Chosen>,
) -> Result<Json<Deleted>, Refusal> {
    let Found { queue, messages, partial } = chosen.find(&node, &name, &uri, "deleted").await?;
    let command = Command::DeleteMessagesById { queue, messages };
    match node.dispatcher.execute(command, None).await?? {
        Outcome::DeletedById(ids) => match partial {
            Some(partial) => Err(partial.refusal("deleted", ids.len() as u64)),
            None => Ok(Json(Deleted { deleted: ids.len() })),
        },
        other => Err(unexpected(&other)),
    }
}

impl Chosen {
    /// Looks for the messages in the available partitions of the queue. `verb` names the action in a refusal.
    async fn find(&self, node: &AdminContext, name: &str, uri: &Uri, verb: &str) -> Result<Found, Refusal> {
        if self.messages.len() > MAX_MESSAGES {
            let why = format!("a request can name {MAX_MESSAGES} messages: send several");
            return Err(Refusal::bad_request(why));
        }
        let ids = self.messages.iter().map(|id| message_id(id));
        let ids = ids.collect::<Result<BTreeSet<_>, _>>()?;
        let queue = queue_named(&node.dispatcher, &node.config, name, uri).await?;
        let question = GroupQuery::MessageKeys(queue.clone(), ids.clone());
        let find_locally = |replica| keys_in(node, replica, queue.clone(), ids.clone());
        let routes = node.groups.routes_to_partitions(&queue);
        let parts = join_all(routes.iter().map(|route| question.ask(&node.dispatcher, route, &find_locally))).await;
        let mut messages = Vec::new();
        let mut left_out = LeftOut::none_of(routes.len());
        for (route, part) in routes.iter().zip(parts) {
            match part {
                _ if routes.len() == 1 => messages.extend(part?),
                // A replica without a leader may lack messages, and cannot change those that it has.
                Ok(part) if node.groups.serves(route) => messages.extend(part),
                _ => {
                    left_out.groups.insert(route.id.0);
                }
            }
        }
        let is_missing = |id: &&MessageId| messages.iter().all(|(_, found)| found != *id);
        let not_found = ids.iter().filter(is_missing).count();
        let partial = (not_found > 0 && !left_out.groups.is_empty()).then_some(PartialSearch { not_found, left_out });
        match partial {
            // Refuse here, because a command without messages would go to the queue's home group, which may be down.
            Some(partial) if messages.is_empty() => Err(partial.refusal(verb, 0)),
            partial => Ok(Found { queue, messages, partial }),
        }
    }
}

fn unexpected(outcome: &Outcome) -> Refusal {
    Refusal::internal(format!("unexpected reply: {outcome:?}"))
}

/// Finds the given messages in a local replica of the queue, and returns the key and id of each one that it holds.
pub(crate) async fn keys_in(
    node: &AdminContext,
    replica: Arc<LeaderService>,
    queue: QueueKey,
    ids: BTreeSet<MessageId>,
) -> Vec<(MessageKey, MessageId)> {
    // A follower may not have applied a send that the leader has just acknowledged.
    let _ = timeout(CATCH_UP_TIMEOUT, node.dispatcher.until_current(&replica)).await;
    let state = replica.group.read(Clone::clone);
    let found = node.world.compute(move || state.message_keys(&queue, &ids));
    found.await.unwrap_or_default()
}
