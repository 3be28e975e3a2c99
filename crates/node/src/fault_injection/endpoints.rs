//! `/admin/faults`: injects, lists and removes faults on this node. `/admin/chaos` reports what chaos has done.

use std::time::Duration;

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::{any, get};
use axum::{Json, Router};
use serde::Deserialize;
use zonemq_admin::responses::FaultList;
use zonemq_faults::chaos::Report;
use zonemq_faults::{Fault, FaultError, MAX_MILLIS};

use super::active_faults::ActiveFaults;
use super::chaos::Chaos;

const FAULTS_PATH: &str = "/admin/faults";
const FAULT_PATH: &str = "/admin/faults/{number}";
const CHAOS_PATH: &str = "/admin/chaos";
/// Response of a node without fault injection.
pub const FAULTS_ARE_OFF: &str = "faults are off on this node: start it with --enable-faults, as `zonemq up` does\n";

/// The routes for faults. If `injected` is `None`, fault injection is disabled, and all of them refuse.
pub(crate) fn routes(
    injected: Option<&ActiveFaults>,
    requires_signatures: impl Fn() -> bool + Clone + Send + Sync + 'static,
) -> Router {
    let Some(injected) = injected else {
        let refuse = any(async || (StatusCode::FORBIDDEN, FAULTS_ARE_OFF));
        return Router::new()
            .route(FAULTS_PATH, refuse.clone())
            .route(FAULT_PATH, refuse.clone())
            .route(CHAOS_PATH, refuse);
    };
    let post = move |State(injected), Json(fault)| post(injected, fault, requires_signatures());
    Router::new()
        .route(FAULTS_PATH, get(list).post(post).delete(heal))
        .route(FAULT_PATH, axum::routing::post(renew).delete(undo))
        .route(CHAOS_PATH, get(chaos_report))
        .with_state(injected.clone())
}

async fn list(State(injected): State<ActiveFaults>) -> Json<FaultList> {
    Json(FaultList { faults: injected.active() })
}

/// `POST /admin/faults`: activates a fault, and responds with `{"number": ...}`.
async fn post(injected: ActiveFaults, fault: Fault, requires_signatures: bool) -> Response {
    // Chaos may execute a delete as a change of visibility, which access policies would check as another action.
    let posted = if requires_signatures && fault.effects.iter().any(|it| it.chaos().is_some()) {
        Err(FaultError::ChaosNotAllowed)
    } else {
        injected.change(|| injected.post(fault)).await
    };
    match posted {
        Ok(number) => Json(serde_json::json!({ "number": number })).into_response(),
        Err(error @ FaultError::ChaosNotAllowed) => (StatusCode::FORBIDDEN, format!("{error}\n")).into_response(),
        Err(error) => (StatusCode::BAD_REQUEST, format!("{error}\n")).into_response(),
    }
}

async fn chaos_report(State(injected): State<ActiveFaults>) -> Json<Report> {
    Json(injected.chaos().map_or_default(Chaos::report))
}

/// New remaining time of a fault.
#[derive(Debug, Deserialize)]
struct Renewal {
    left_millis: u64,
}

async fn renew(
    State(injected): State<ActiveFaults>,
    Path(number): Path<u64>,
    Json(renewal): Json<Renewal>,
) -> Response {
    let left = Duration::from_millis(renewal.left_millis.min(MAX_MILLIS));
    no_content_or_not_found(number, injected.renew(number, left))
}

async fn undo(State(injected): State<ActiveFaults>, Path(number): Path<u64>) -> Response {
    no_content_or_not_found(number, injected.change(|| injected.undo(number)).await)
}

fn no_content_or_not_found(number: u64, exists: bool) -> Response {
    if exists {
        StatusCode::NO_CONTENT.into_response()
    } else {
        let message = format!("no fault {number} is active on this node\n");
        (StatusCode::NOT_FOUND, message).into_response()
    }
}

async fn heal(State(injected): State<ActiveFaults>) -> StatusCode {
    injected.change(|| injected.heal()).await;
    StatusCode::NO_CONTENT
}

#[cfg(test)]
mod tests {
    use axum::body::Body;
    use axum::http::Request;
    use http_body_util::BodyExt;
    use hyper::service::Service;
    use hyper_util::service::TowerToHyperService;
    use zonemq_world::faulty::SharedFaultRules;

    use super::*;

    async fn ask(routes: &Router, method: &str, path: &str, body: &str) -> (StatusCode, String) {
        let request = Request::builder()
            .method(method)
            .uri(path)
            .header("content-type", "application/json")
            .body(Body::from(body.to_owned()))
            .unwrap();
        let service = TowerToHyperService::new(routes.clone());
        let answer = service.call(request).await.unwrap();
        let status = answer.status();
        let body = answer.into_body().collect().await.unwrap().to_bytes();
        (status, String::from_utf8(body.to_vec()).unwrap())
    }

    const CUT: &str = r#"{"words": "cut n1->n2", "left_millis": 60000,
        "effects": [{"on": "link", "from": 1, "to": 2, "rule": {"passage": "held"}}]}"#;

    #[tokio::test]
    async fn a_fault_is_injected_listed_and_removed() {
        let shared_rules = SharedFaultRules::new();
        let here = routes(Some(&ActiveFaults::new(1, shared_rules.clone())), || false);
        let (status, text) = ask(&here, "POST", FAULTS_PATH, CUT).await;
        assert_eq!((status, text.as_str()), (StatusCode::OK, r#"{"number":1}"#));
        assert!(!shared_rules.read(|rules| rules.can_connect(1, 2)));
        let (_, list) = ask(&here, "GET", FAULTS_PATH, "").await;
        assert!(list.contains(r#""number":1,"words":"cut n1->n2""#), "{list}");
        assert_eq!(ask(&here, "DELETE", "/admin/faults/1", "").await.0, StatusCode::NO_CONTENT);
        assert!(shared_rules.is_calm());
        let (status, text) = ask(&here, "DELETE", "/admin/faults/1", "").await;
        assert_eq!(status, StatusCode::NOT_FOUND, "{text}");
        assert_eq!(ask(&here, "DELETE", FAULTS_PATH, "").await.0, StatusCode::NO_CONTENT);
        let (status, _) = ask(&here, "POST", FAULTS_PATH, r#"{"words": "", "effects": []}"#).await;
        assert_eq!(status, StatusCode::BAD_REQUEST);
    }

    #[tokio::test]
    async fn chaos_is_refused_while_signatures_are_required() {
        let faults = ActiveFaults::new(1, SharedFaultRules::new()).allowing_chaos(false);
        let chaos = r#"{"words": "chaos", "effects": [{"on": "chaos", "behaviour": "reorder"}]}"#;
        for (must_sign, status) in [(true, StatusCode::FORBIDDEN), (false, StatusCode::OK)] {
            let here = routes(Some(&faults), move || must_sign);
            assert_eq!(ask(&here, "POST", FAULTS_PATH, chaos).await.0, status);
            assert_eq!(faults.chaos().unwrap().is_awake(), !must_sign);
        }
    }

    #[tokio::test]
    async fn a_node_without_fault_injection_says_how_to_enable_it() {
        for (method, path) in [("GET", FAULTS_PATH), ("POST", FAULTS_PATH), ("DELETE", "/admin/faults/1")] {
            let (status, text) = ask(&routes(None, || false), method, path, CUT).await;
            assert_eq!(status, StatusCode::FORBIDDEN);
            assert!(text.contains("--enable-faults"), "{text}");
        }
    }
}
