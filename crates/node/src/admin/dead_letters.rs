//! `/admin/queues/{name}/return`: returns single dead letters to the queues from which they came.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use axum::http::{StatusCode, Uri};
use serde::{Deserialize, Serialize};
use zonemq_queue::command::{Command, Outcome};
use zonemq_queue::ids::{MessageId, MessageKey, QueueKey};
use zonemq_world::World;

use crate::cluster_query::group_queries::GroupQuery;
use crate::cluster_query::queue_key::queue_named;
use crate::http::url_query::message_id;
use crate::leader::service::LeaderService;
use crate::node_state::NodeState;

/// The limit of a request.
const MAX_MESSAGES: usize = 100;

/// The messages to return.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Chosen {
    /// Their ids.
    messages: Vec<String>,
}

/// The result. Stable: tools read it.
#[derive(Debug, Serialize)]
pub(crate) struct Returned {
    /// Messages that were returned. All others are hidden or gone, or the queue from which they came is.
    returned: u64,
}

/// `POST` with `{"messages": ["ID", …]}`.
pub(crate) async fn return_messages<W: World>(
    State(node): State<Arc<NodeState<W>>>,
    Path(name): Path<String>,
    uri: Uri,
    Json(chosen): Json<Chosen>,
) -> Result<Json<Returned>, (StatusCode, String)> {
    if chosen.messages.len() > MAX_MESSAGES {
        let sentence = format!("a request can return {MAX_MESSAGES} messages: send several\n");
        return Err((StatusCode::BAD_REQUEST, sentence));
    }
    let ids = chosen.messages.iter().map(|id| message_id(id));
    let ids = ids.collect::<Result<BTreeSet<_>, _>>()?;
    let queue = queue_named(&node, &name, &uri).await?;
    if !node
        .cluster()
        .read(|state| state.cluster().rules.return_single_dead_letters())
    {
        let sentence =
            "not possible before all nodes run this release: redrive the whole queue instead\n";
        return Err((StatusCode::CONFLICT, sentence.to_owned()));
    }
    let question = GroupQuery::MessageKeys(queue.clone(), ids.clone());
    let here = |replica| keys_in(&node, replica, queue.clone(), ids.clone());
    let messages = question
        .ask(&node, node.groups.route_to_queue(&queue), here)
        .await?;
    let command = Command::ReturnDeadLetters { queue, messages };
    match node.router.execute(command, None).await {
        Ok(Ok(Outcome::MessagesMoved { count })) => Ok(Json(Returned { returned: count })),
        Ok(Ok(other)) => {
            let sentence = format!("unexpected reply: {other:?}\n");
            Err((StatusCode::INTERNAL_SERVER_ERROR, sentence))
        }
        Ok(Err(refusal)) => Err((StatusCode::CONFLICT, format!("{refusal}\n"))),
        Err(unavailable) => Err((StatusCode::SERVICE_UNAVAILABLE, format!("{unavailable}\n"))),
    }
}

/// The places of those messages that the queue holds.
pub(crate) async fn keys_in<W: World>(
    node: &NodeState<W>,
    replica: Arc<LeaderService>,
    queue: QueueKey,
    ids: BTreeSet<MessageId>,
) -> Vec<(MessageKey, MessageId)> {
    let state = replica.group.read(Clone::clone);
    let found = node.world.compute(move || state.message_keys(&queue, &ids));
    found.await.unwrap_or_default()
}
