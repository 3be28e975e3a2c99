//! `/console/groups`: what each Raft group holds, and the logs of its replicas.

use std::collections::BTreeMap;

use axum::Json;
use axum::extract::{Path, State};
use axum::http::{Uri, header};
use axum::response::{IntoResponse, Response};
use futures_util::future::join_all;
use zonemq_admin::responses::Contents;
use zonemq_edge::refusal::Refusal;
use zonemq_edge::url_query::number_in;
use zonemq_node::Inspector;

use crate::aggregation::nodes_json;
use crate::viewers::Detail;

/// `GET /console/groups`: the contents by the number of the group. A group that does not answer is missing.
pub(crate) async fn all(State(node): State<Inspector>) -> Json<BTreeMap<u32, Contents>> {
    Json(node.contents().await)
}

/// `GET /console/groups/{group}?log=N`: the nodes of a group, each with the end of its log.
pub(crate) async fn one(State(node): State<Inspector>, Path(group): Path<u32>, uri: Uri) -> Result<Response, Refusal> {
    let entries = number_in(&uri, "log", Detail::Stage.entries())?;
    let members = node.members_of(group)?;
    let answers = join_all(members.iter().map(|member| node.log(member, group, entries))).await;
    let json = format!("{{\"nodes\":{}}}", nodes_json(members.iter().zip(&answers)));
    Ok(([(header::CONTENT_TYPE, "application/json")], json).into_response())
}
