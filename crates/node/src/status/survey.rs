//! Asks all nodes for their status (a *survey*), from which a [diagnosis](zonemq_admin::diagnosis) of the cluster is made.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::State;
use bytes::Bytes;
use futures_util::future::join_all;
use tokio::time::{sleep, timeout};
use zonemq_admin::diagnosis::diagnose;
use zonemq_admin::responses::Status;
use zonemq_edge::refusal::Refusal;
use zonemq_raft::GroupId;

use super::context::StatusContext;
use super::node_status::status_with_replicas;
use super::replicas::QueueNames;
use crate::cluster_query::inspection::Inspection;

/// A node that has not responded within this time is left out of the survey.
pub(crate) const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);
/// The maximum number of concurrent requests to `/admin/statuses`.
pub(crate) const MAX_AT_ONCE: usize = 4;
const PAUSE: Duration = Duration::from_secs(1);

/// The statuses of this node and of all nodes that respond. Only the links between nodes are used: a node that is cut off
/// cannot take part in anything, even if its API can be reached.
pub(crate) async fn ask_all(node: &StatusContext) -> Vec<Status> {
    let peers = &node.dispatcher.peers;
    let query = Bytes::from(serde_json::json!(Inspection::Status).to_string());
    let queries = peers.nodes().into_iter().map(|id| {
        let answer = timeout(RESPONSE_TIMEOUT, peers.inspect(id, GroupId::CLUSTER, query.clone()));
        async move { serde_json::from_slice(&answer.await.ok()?.ok()?).ok() }
    });
    let mut statuses: Vec<Status> = join_all(queries).await.into_iter().flatten().collect();
    statuses.push(status_with_replicas(node, QueueNames::Shown));
    statuses
}

/// Renews the latest diagnosis for each caller, and in advance while a node is silent. Runs until the node stops.
pub(crate) async fn run(node: Arc<StatusContext>) {
    loop {
        node.diagnosis.until_wanted().await;
        let statuses = ask_all(&node).await;
        // While all nodes respond, a survey is quick, and the next caller can wait for its own.
        if statuses.len() > node.dispatcher.peers.nodes().len() {
            node.diagnosis.end_renewals();
        }
        node.diagnosis.set(diagnose(&statuses));
        sleep(PAUSE).await;
    }
}

/// `GET /admin/statuses`: the status of every node that this one reaches, for a caller that cannot reach them itself.
pub(crate) async fn statuses(State(node): State<Arc<StatusContext>>) -> Result<Json<Vec<Status>>, Refusal> {
    let Ok(_permit) = node.surveys.try_acquire() else {
        return Err(Refusal::unavailable("too many callers ask for this at once"));
    };
    let mut statuses = ask_all(&node).await;
    statuses.iter_mut().for_each(Status::hide_queue_names);
    Ok(Json(statuses))
}
