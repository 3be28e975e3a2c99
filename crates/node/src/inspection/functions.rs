//! `/admin/functions`: takes the reports of the process that calls functions, and lists their states.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use zonemq_admin::functions::FunctionReport;

use super::context::InspectionContext;

/// `GET /admin/functions`
pub(super) async fn list(State(node): State<Arc<InspectionContext>>) -> Json<FunctionReport> {
    Json(FunctionReport {
        functions: node.functions.states(),
        failed_calls: Vec::new(),
    })
}

/// `POST /admin/functions`
pub(super) async fn report(
    State(node): State<Arc<InspectionContext>>,
    Json(report): Json<FunctionReport>,
) -> StatusCode {
    let now = node.groups.cluster().time().now();
    node.functions.add(&report, now);
    StatusCode::NO_CONTENT
}
