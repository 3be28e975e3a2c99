//! `/admin/functions`: accepts the reports of triggers, which call functions with messages, and lists the functions'
//! states.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use zonemq_admin::functions::FunctionReport;

use super::context::InspectionContext;

/// `GET /admin/functions`: the state of each function that was reported recently.
pub(super) async fn list(State(node): State<Arc<InspectionContext>>) -> Json<FunctionReport> {
    Json(FunctionReport { functions: node.functions.states(), calls: Vec::new() })
}

/// `POST /admin/functions`: stores the report of a trigger.
pub(super) async fn report(
    State(node): State<Arc<InspectionContext>>,
    Json(report): Json<FunctionReport>,
) -> StatusCode {
    let now = node.groups.cluster().time().now();
    node.functions.add(&report, now);
    StatusCode::NO_CONTENT
}
