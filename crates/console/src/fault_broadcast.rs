//! `/console/faults`: injects and removes a fault on all nodes at once.
//!
//! A page can reach only the node that served it. So this node forwards the change to `/admin/faults` of all others.
//! Available only if fault injection is enabled.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::{Path, State};
use axum::http::{Method, StatusCode};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;
use zonemq_edge::client::json_request;
use zonemq_faults::Fault;
use zonemq_node::{FAULTS_ARE_OFF, Inspector};

use crate::stopped_nodes::StoppedNodes;

/// How long to wait for each node, since a paused one does not respond. A fault whose removal that node has missed ends
/// by itself, or is removed later.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);
const ADMIN_FAULTS_PATH: &str = "/admin/faults";

/// The response of each node.
#[derive(Debug, Serialize)]
pub(crate) struct BroadcastResult {
    number: Option<u64>,
    nodes: Vec<NodeAnswer>,
}

#[derive(Debug, Serialize)]
struct NodeAnswer {
    id: u64,
    done: bool,
    why: Option<String>,
}

/// The part of `/admin/faults` that is needed to choose a new number.
#[derive(Debug, Deserialize)]
struct ActiveFaults {
    faults: Vec<FaultNumber>,
}

#[derive(Debug, Deserialize)]
struct FaultNumber {
    number: u64,
}

/// Status and reason.
pub(crate) type Rejection = (StatusCode, &'static str);

/// Rejects the request unless fault injection is enabled on this node.
pub(crate) fn check_enabled(node: &Inspector) -> Result<(), Rejection> {
    if node.config().faults.is_some() { Ok(()) } else { Err((StatusCode::FORBIDDEN, FAULTS_ARE_OFF)) }
}

/// `POST /console/faults` with a fault. Its number is assigned here.
pub(crate) async fn post(
    State((node, stopped)): State<(Inspector, Arc<dyn StoppedNodes>)>,
    Json(mut fault): Json<Fault>,
) -> Result<Json<BroadcastResult>, Rejection> {
    check_enabled(&node)?;
    let listed = broadcast(&node, &Method::GET, ADMIN_FAULTS_PATH, &Bytes::new()).await;
    let active = listed.iter().filter_map(|(_, answer)| {
        let (_, body) = answer.as_ref().ok()?;
        serde_json::from_slice::<ActiveFaults>(body).ok()
    });
    let numbers = active.flat_map(|active| active.faults);
    let numbers = numbers.map(|fault| fault.number);
    fault.number = numbers.fold(stopped.read().last_number, u64::max) + 1;
    let Ok(body) = serde_json::to_vec(&fault) else {
        return Err((StatusCode::BAD_REQUEST, "the fault cannot be encoded\n"));
    };
    let responses = broadcast(&node, &Method::POST, ADMIN_FAULTS_PATH, &body.into()).await;
    Ok(Json(to_result(Some(fault.number), responses)))
}

/// `POST /console/faults/{number}`: extends a fault for this long from now.
pub(crate) async fn renew(
    State(node): State<Inspector>,
    Path(number): Path<u64>,
    renewal: Bytes,
) -> Result<Json<BroadcastResult>, Rejection> {
    check_enabled(&node)?;
    let path = format!("{ADMIN_FAULTS_PATH}/{number}");
    let responses = broadcast(&node, &Method::POST, &path, &renewal).await;
    Ok(Json(to_result(Some(number), responses)))
}

/// `DELETE /console/faults/{number}`
pub(crate) async fn undo(
    State(node): State<Inspector>,
    Path(number): Path<u64>,
) -> Result<Json<BroadcastResult>, Rejection> {
    check_enabled(&node)?;
    let path = format!("{ADMIN_FAULTS_PATH}/{number}");
    let responses = broadcast(&node, &Method::DELETE, &path, &Bytes::new()).await;
    Ok(Json(to_result(Some(number), responses)))
}

/// `DELETE /console/faults`: removes all faults.
pub(crate) async fn heal(State(node): State<Inspector>) -> Result<Json<BroadcastResult>, Rejection> {
    check_enabled(&node)?;
    let responses = broadcast(&node, &Method::DELETE, ADMIN_FAULTS_PATH, &Bytes::new()).await;
    Ok(Json(to_result(None, responses)))
}

type Answer = Result<(StatusCode, Bytes), String>;

async fn broadcast(node: &Inspector, method: &Method, path: &str, body: &Bytes) -> Vec<(u64, Answer)> {
    let mut responses = Vec::new();
    for member in node.members().iter() {
        let node = node.clone();
        let api = member.api.clone();
        let method = method.clone();
        let path = path.to_owned();
        let body = body.clone();
        let response = tokio::spawn(async move {
            let sending = node.send_as_operator(&api, json_request(&api, method, &path, body)?);
            let timed_out = || Err("it does not answer".to_owned());
            timeout(RESPONSE_TIMEOUT, sending).await.unwrap_or_else(|_| timed_out())
        });
        responses.push((member.id, response));
    }
    let mut answers = Vec::new();
    for (id, response) in responses {
        let answer = response.await;
        answers.push((id, answer.unwrap_or_else(|error| Err(error.to_string()))));
    }
    answers
}

fn to_result(number: Option<u64>, responses: Vec<(u64, Answer)>) -> BroadcastResult {
    let answers = responses.into_iter().map(|(id, answer)| {
        let why = match answer {
            Ok((status, _)) if status.is_success() => None,
            Ok((_, body)) => Some(String::from_utf8_lossy(&body).trim_end().to_owned()),
            Err(why) => Some(why),
        };
        NodeAnswer { id, done: why.is_none(), why }
    });
    BroadcastResult { number, nodes: answers.collect() }
}
