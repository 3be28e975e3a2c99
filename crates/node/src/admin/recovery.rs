//! `/admin/recover`: recovery after the data of a majority is lost.

use std::sync::Arc;

use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use axum::{Json, Router};
use futures_util::future::join_all;
use serde::Deserialize;
use tokio::time::Instant;
use zonemq_raft::RecoveryError;
use zonemq_world::World;

use crate::node_state::NodeState;

const RECOVER: &str = "/admin/recover";
/// Tells programs that no data is lost: this node has all data (`complete`), or a leader sends it (`being-filled`).
const NOTHING_LOST: &str = "zonemq-nothing-lost";

pub(crate) fn routes<W: World>(node: &Arc<NodeState<W>>) -> Router {
    Router::new()
        .route(RECOVER, post(recover::<W>))
        .with_state(node.clone())
}

/// The node whose data is kept.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Recovery {
    from: u64,
}

/// `POST /admin/recover` with `{"from": 1}`: this node, which lacks data, continues with the data of node 1.
async fn recover<W: World>(
    State(node): State<Arc<NodeState<W>>>,
    Json(Recovery { from }): Json<Recovery>,
) -> Response {
    let mut results = vec![node.cluster().recover_from(from).await];
    // If the cluster's own group refuses, the operator has named the wrong node.
    if results
        .iter()
        .filter_map(|it| it.as_ref().err())
        .all(is_nothing_lost)
    {
        let replicas: Vec<_> = node.groups.replicas().skip(1).collect();
        results.extend(join_all(replicas.iter().map(|it| it.group.recover_from(from))).await);
    }
    if results.iter().any(Result::is_ok) {
        node.recovery.send_replace(Some((Instant::now(), from)));
    }
    // The gravest result counts.
    let gravest = results.into_iter().max_by_key(|result| match result {
        Err(RecoveryError::Whole) => 0,
        Err(RecoveryError::Led(_)) => 1,
        Ok(()) => 2,
        Err(_) => 3,
    });
    let Some(Err(refused)) = gravest else {
        return StatusCode::NO_CONTENT.into_response();
    };
    let status = match &refused {
        RecoveryError::Whole
        | RecoveryError::Led(_)
        | RecoveryError::Empty(_)
        | RecoveryError::NoReplica(_)
        | RecoveryError::NoVote(_) => StatusCode::CONFLICT,
        RecoveryError::Silent(_) | RecoveryError::Log(_) => StatusCode::SERVICE_UNAVAILABLE,
    };
    let nothing_lost = match &refused {
        RecoveryError::Whole => Some("complete"),
        RecoveryError::Led(_) => Some("being-filled"),
        _ => None,
    };
    let header = nothing_lost.map(|state| [(NOTHING_LOST, state)]);
    (status, header, format!("{refused}\n")).into_response()
}

fn is_nothing_lost(refusal: &RecoveryError) -> bool {
    matches!(refusal, RecoveryError::Whole | RecoveryError::Led(_))
}
