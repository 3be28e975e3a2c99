//! `/admin/topics`: subscriptions of each topic and violations of its contract, as known to the leader.

use std::future::ready;
use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::Uri;
use axum::response::{IntoResponse, Response};
use zonemq_edge::refusal::Refusal;

use super::context::InspectionContext;
use super::node_queries::answer_of_leader;
use crate::cluster_query::group_queries::{GroupQuery, complete_unless_partial};
use crate::cluster_query::inspection::Inspection;
use crate::event_catalog::topics::{topics_in, topics_of};

/// `GET /admin/topics`: merges the topics of all groups, or asks the leader in a cluster without queue groups.
pub(super) async fn topics(State(node): State<Arc<InspectionContext>>, uri: Uri) -> Result<Response, Refusal> {
    if node.groups.is_sharded() {
        let parts = GroupQuery::Topics.ask_all(&node.dispatcher, |replicas| ready(topics_in(&replicas)));
        let (parts, incomplete) = complete_unless_partial(parts.await, &uri)?;
        return Ok(Json(topics_of(parts, incomplete)).into_response());
    }
    answer_of_leader(&node, node.groups.cluster().status().leader, &uri, &Inspection::Topics).await
}
