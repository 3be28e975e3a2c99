//! `/console/groups`: what each Raft group holds, and the logs of its replicas.

use std::collections::BTreeMap;
use std::future::ready;
use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use axum::http::{StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use futures_util::future::join_all;
use zonemq_admin::responses::Contents;

use super::aggregation::nodes_json;
use super::viewers::Detail;
use crate::cluster_query::group_queries::GroupQuery;
use crate::cluster_query::inspection::Inspection;
use crate::http::url_query::number_in;
use crate::inspection::node_queries::query_node;
use crate::node_state::NodeState;
use crate::status::queue_groups::members_of;
use crate::status::replicas::contents_in;

/// `GET /console/groups`: the contents by the number of the group. A group that does not answer is missing.
pub(super) async fn all(State(node): State<Arc<NodeState>>) -> Json<BTreeMap<u32, Contents>> {
    let parts = GroupQuery::Contents
        .ask_all(&node, |replicas| ready(contents_in(&replicas)))
        .await;
    Json(parts.into_iter().flatten().flatten().collect())
}

/// `GET /console/groups/{group}?log=N`: the nodes of a group, each with the end of its log.
pub(super) async fn one(
    State(node): State<Arc<NodeState>>,
    Path(group): Path<u32>,
    uri: Uri,
) -> Result<Response, (StatusCode, String)> {
    let entries = number_in(&uri, "log", Detail::Stage.entries())?;
    let (members, query) = (
        members_of(&node, group)?,
        Inspection::Log { group, entries },
    );
    let answers = join_all(
        members
            .iter()
            .map(|member| query_node(&node, member, &query)),
    )
    .await;
    let json = format!("{{\"nodes\":{}}}", nodes_json(members.iter().zip(&answers)));
    Ok(([(header::CONTENT_TYPE, "application/json")], json).into_response())
}
