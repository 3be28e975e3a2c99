//! Queries any node of the cluster about its state, and answers such queries.
//!
//! The link between peers is tried first. A console must keep working while links are cut on purpose, so a node on
//! the same machine is also queried at its API address.

use std::time::Duration;

use axum::http::{Method, Request, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use http_body_util::Full;
use serde::de::IgnoredAny;
use tokio::time::{sleep, timeout};
use zonemq_raft::{GroupId, MAX_RECENT_ENTRIES};
use zonemq_world::{Address, World};

use super::inspection::{Inspection, OF_THIS_NODE};
use super::message_trace::{message_id, trace_of};
use super::overview::overview_of;
use super::queue_list::{page_of, part_in};
use super::queue_report::QueueReport;
use super::recording::recorded_here;
use super::url_query::text_in;
use crate::admin::responses::Status;
use crate::config::Member;
use crate::event_catalog::topics::{topics_in, topics_of};
use crate::http::client::send_request;
use crate::node_state::NodeState;

/// A node without a response by then counts as unreachable.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);
/// A recording has tens of thousands of events.
const RECORDING_TIMEOUT: Duration = Duration::from_secs(10);
/// A working link responds within this time, so that no other way is tried.
const HEAD_START: Duration = Duration::from_millis(30);

/// The answer to a query that has come over the link.
pub(super) async fn answer_to_peer<W: World>(
    node: &NodeState<W>,
    request: &[u8],
) -> Option<String> {
    answer(node, &serde_json::from_slice(request).ok()?).await
}

async fn answer<W: World>(node: &NodeState<W>, query: &Inspection) -> Option<String> {
    match query {
        Inspection::Overview {
            entries,
            without_queues,
        } => {
            // All nodes have the same queues. The leader tells them, or everybody if there is none.
            let has_queues = !without_queues && node.cluster().status().hears_leader != Some(true);
            let entries = (*entries).min(MAX_RECENT_ENTRIES);
            let overview = overview_of(node, entries, has_queues).await;
            serde_json::to_string(&overview).ok()
        }
        Inspection::Message { id } => {
            let trace = trace_of(node, message_id(id).ok()?).await;
            serde_json::to_string(&trace).ok()
        }
        Inspection::Topics => {
            serde_json::to_string(&topics_of(&[topics_in(&node.groups.with_queues())])).ok()
        }
        Inspection::Status => serde_json::to_string(&Status::of(node)).ok(),
        Inspection::Recording { millis } => {
            serde_json::to_string(&recorded_here(node, *millis).await).ok()
        }
        Inspection::Queues(query) => {
            let part = part_in(node, node.groups.with_queues(), query).await;
            serde_json::to_string(&page_of(node.config.id, vec![part], 0, query.limit)).ok()
        }
        Inspection::Queue(queue) => {
            serde_json::to_string(&QueueReport::detailed(node, queue).await?).ok()
        }
        Inspection::QueueHistory(queue, window) => {
            let replica = node.groups.route_to_queue(queue).replica()?;
            serde_json::to_string(&replica.queue_history.curves(queue, *window)).ok()
        }
    }
}

/// The response of the leader, or of this node if there is none or if the request asks for it.
pub(super) async fn answer_of_leader<W: World>(
    node: &NodeState<W>,
    leader: Option<u64>,
    uri: &Uri,
    query: &Inspection,
) -> Result<Response, (StatusCode, String)> {
    let members = node.member_list.current();
    let mut others = members.iter();
    let leader = others.find(|it| Some(it.id) == leader && it.id != node.config.id);
    let of_leader = match leader.filter(|_| text_in(uri, OF_THIS_NODE).is_none()) {
        Some(leader) => query_node(node, leader, query).await.ok(),
        None => None,
    };
    let told = match of_leader {
        Some(told) => Some(told),
        None => answer(node, query).await,
    };
    let told = told.ok_or_else(|| {
        let sentence = "this node does not know it\n".to_owned();
        (StatusCode::NOT_FOUND, sentence)
    })?;
    Ok(([(header::CONTENT_TYPE, "application/json")], told).into_response())
}

/// The response of a node as one line of JSON, or the reason why there is none.
pub(crate) async fn query_node<W: World>(
    node: &NodeState<W>,
    member: &Member,
    query: &Inspection,
) -> Result<String, String> {
    if member.id == node.config.id {
        let answer = answer(node, query).await;
        return answer.ok_or_else(|| "it cannot tell".to_owned());
    }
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

async fn query_remote<W: World>(
    node: &NodeState<W>,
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
        sleep(HEAD_START).await;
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
pub(super) async fn send_as_operator<W: World>(
    node: &NodeState<W>,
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
