//! Queries another node about its state.
//!
//! The link between peers is tried first. A console must keep working while links are cut on purpose, so a node on
//! the same machine is also queried at its API address.

use std::time::Duration;

use axum::http::{Method, Request, StatusCode, header};
use bytes::Bytes;
use http_body_util::Full;
use serde::de::IgnoredAny;
use tokio::time::{sleep, timeout};
use zonemq_raft::GroupId;
use zonemq_world::Address;

use super::inspection::Inspection;
use crate::config::Member;
use crate::http::client::send_request;
use crate::node_state::NodeState;

/// A node without a response by then counts as unreachable.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);
/// A recording has tens of thousands of events.
const RECORDING_TIMEOUT: Duration = Duration::from_secs(10);
/// A working link responds within this time, so that no other way is tried.
const HEDGE_DELAY: Duration = Duration::from_millis(30);

/// Whether a member, which may be this node, answers a query.
pub(crate) async fn responds(node: &NodeState, member: &Member, query: &Inspection) -> bool {
    member.id == node.config.id || query_peer(node, member, query).await.is_ok()
}

/// The response of another node as one line of JSON, or the reason why there is none.
pub(crate) async fn query_peer(
    node: &NodeState,
    member: &Member,
    query: &Inspection,
) -> Result<String, String> {
    let limit = match query {
        Inspection::Recording { .. } => RECORDING_TIMEOUT,
        _ => RESPONSE_TIMEOUT,
    };
    let Ok(asked) = timeout(limit, query_remote(node, member, query)).await else {
        return Err("it does not answer".to_owned());
    };
    let answer = asked?;
    serde_json::from_slice::<IgnoredAny>(&answer)
        .ok()
        .and_then(|_| String::from_utf8(answer.into()).ok())
        .ok_or_else(|| "its response is invalid".to_owned())
}

async fn query_remote(
    node: &NodeState,
    member: &Member,
    query: &Inspection,
) -> Result<Bytes, String> {
    let question = serde_json::to_vec(query).map_err(|error| error.to_string())?;
    let link = node
        .router
        .peers
        .inspect(member.id, GroupId::CLUSTER, question.into());
    let at_its_address = async {
        if !member.api.is_loopback() {
            return Err("its link does not respond".to_owned());
        }
        sleep(HEDGE_DELAY).await;
        let path = query.path();
        let asked = send_as_operator(node, &member.api, Method::GET, &path, Bytes::new());
        match asked.await? {
            (StatusCode::OK, answer) => Ok(answer),
            (status, _) => Err(format!("it answers {status}")),
        }
    };
    tokio::select! {
        Ok(answer) = link => Ok(answer),
        Ok(answer) = at_its_address => Ok(answer),
        else => Err("it does not answer".to_owned()),
    }
}

/// Sends a request to one of a node's own paths, signed as the operator.
pub(crate) async fn send_as_operator(
    node: &NodeState,
    api: &Address,
    method: Method,
    path: &str,
    body: Bytes,
) -> Result<(StatusCode, Bytes), String> {
    let mut request = Request::builder()
        .method(method)
        .uri(path)
        .header(header::HOST, api.to_string())
        .header(header::CONTENT_TYPE, "application/json")
        .body(body)
        .map_err(|error| error.to_string())?;
    node.authenticator.sign(&mut request, node.now());
    send_request(&node.world, api, request.map(Full::new)).await
}
