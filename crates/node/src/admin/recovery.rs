//! Recovery after the data of a majority is lost: `/admin/diagnosis` shows whether it is needed, `/admin/recovery` plans
//! it and carries it out for the whole cluster, and `/admin/recover` lets only this node continue with another's data.

use std::sync::Arc;

use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use futures_util::future::join_all;
use tokio::time::Instant;
use zonemq_admin::diagnosis::{
    Continued, Diagnosis, RecoveryPlan, RecoveryRequest, diagnose, group_name, plan_recovery,
};
use zonemq_admin::requests::RecoverFrom;
use zonemq_edge::refusal::Refusal;
use zonemq_raft::RecoveryError;

use super::context::AdminContext;
use crate::membership::destroyed;
use crate::status::survey;

const RECOVER_PATH: &str = "/admin/recover";
/// A response header that tells programs that no recovery is needed: this node has all data (`complete`), or a leader is
/// sending it (`being-filled`).
const NOTHING_LOST_HEADER: &str = "zonemq-nothing-lost";

pub(crate) fn routes(node: &Arc<AdminContext>) -> Router {
    Router::new()
        .route("/admin/diagnosis", get(diagnosis))
        .route("/admin/recovery", post(recover_cluster))
        .route(RECOVER_PATH, post(recover))
        .with_state(node.clone())
}

/// `GET /admin/diagnosis`: asks all nodes for their state, and reports which groups and queues are unavailable.
async fn diagnosis(State(node): State<Arc<AdminContext>>) -> Json<Diagnosis> {
    Json(diagnose(&survey::ask_all(&node.status).await))
}

/// `POST /admin/recovery`: returns the recovery plan. If the request has `execute`, also carries out the steps that are
/// possible now. The caller repeats the request until all groups serve.
async fn recover_cluster(State(node): State<Arc<AdminContext>>, Json(request): Json<RecoveryRequest>) -> Response {
    let mut plan = match plan_recovery(&survey::ask_all(&node.status).await, &request) {
        Ok(plan) => plan,
        Err(refused) => {
            let (code, nodes) = refused.code();
            return Refusal::conflict(refused).with_code(code, nodes).into_response();
        }
    };
    if request.execute && request.shown.is_none_or(|shown| plan.sources().is_subset(&shown)) {
        plan.failures = execute(&node, &plan).await;
    }
    Json(plan).into_response()
}

/// Carries out the steps of a plan that are possible now, and returns the failures. Removals of nodes and steps for queue
/// groups are skipped while the cluster's own group has no leader: only that leader knows all nodes, and so all replicas of
/// the other groups.
async fn execute(node: &AdminContext, plan: &RecoveryPlan) -> Vec<String> {
    let has_leader = plan.diagnosis.groups.first().is_some_and(|own| own.state.serves());
    let due = plan.continued.iter().filter(|it| has_leader || it.group == 0);
    let orders = due.cloned().map(|Continued { group, node: from, how, .. }| async move {
        let result = node.dispatcher.continue_group(group, from, how).await;
        result.map_err(|why| format!("{}: {why}", group_name(group)))
    });
    let removal = async {
        if has_leader && !plan.removed.is_empty() {
            destroyed::remove(&node.dispatcher, &plan.removed).await
        } else {
            Ok(())
        }
    };
    let (continued, removed) = tokio::join!(join_all(orders), removal);
    continued.into_iter().chain([removed]).filter_map(Result::err).collect()
}

/// `POST /admin/recover` with `{"from": 1}`: this node, which lacks data, continues with the data of node 1.
async fn recover(State(node): State<Arc<AdminContext>>, Json(RecoverFrom { from }): Json<RecoverFrom>) -> Response {
    let mut results = vec![node.groups.cluster().recover_from(from).await];
    // Recover the queue groups only if the cluster's own group has succeeded or lost nothing. After any other error, the
    // operator has probably named the wrong node.
    if results.iter().filter_map(|it| it.as_ref().err()).all(is_nothing_lost) {
        let replicas: Vec<_> = node.groups.replicas().skip(1).collect();
        results.extend(join_all(replicas.iter().map(|it| it.group.recover_from(from))).await);
    }
    if results.iter().any(Result::is_ok) {
        node.placement.recovery.send_replace(Some((Instant::now(), from)));
    }
    // Report one result for all groups: a real error before a success, and a success before "nothing was lost".
    let most_severe = results.into_iter().max_by_key(|result| match result {
        Err(RecoveryError::Whole) => 0,
        Err(RecoveryError::Led(_)) => 1,
        Ok(()) => 2,
        Err(_) => 3,
    });
    let Some(Err(refused)) = most_severe else {
        return StatusCode::NO_CONTENT.into_response();
    };
    let status = match &refused {
        RecoveryError::Whole
        | RecoveryError::Led(_)
        | RecoveryError::Empty(_)
        | RecoveryError::NoReplica(_)
        | RecoveryError::NoVote(_) => StatusCode::CONFLICT,
        RecoveryError::Silent(_) | RecoveryError::Keep(_) | RecoveryError::Log(_) => StatusCode::SERVICE_UNAVAILABLE,
    };
    let nothing_lost = match &refused {
        RecoveryError::Whole => Some("complete"),
        RecoveryError::Led(_) => Some("being-filled"),
        _ => None,
    };
    let header = nothing_lost.map(|state| [(NOTHING_LOST_HEADER, state)]);
    (status, header, format!("{refused}\n")).into_response()
}

fn is_nothing_lost(refusal: &RecoveryError) -> bool {
    matches!(refusal, RecoveryError::Whole | RecoveryError::Led(_))
}
