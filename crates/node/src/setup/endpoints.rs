//! `/admin/setup`: the command that started the node applies the queue file, and reports the progress of the setup.

use std::sync::Arc;

use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::post;
use axum::{Json, Router};

use super::leftovers;
use crate::api::context::ApiContext;
use crate::api::queue_file;
use crate::config::setup::{SetupProgress, SetupStage};
use crate::http::refusal::Refusal;

/// The path.
pub const SETUP_PATH: &str = "/admin/setup";

pub(crate) fn routes(node: &Arc<ApiContext>) -> Router {
    let path = post(apply_file).put(report);
    Router::new()
        .route(SETUP_PATH, path)
        .with_state(node.clone())
}

/// `POST`. The response has a line for each thing that is stored, but not in the file. A refusal is one sentence.
async fn apply_file(State(node): State<Arc<ApiContext>>) -> Result<String, Refusal> {
    let file = node.config.setup.file.as_ref();
    let Some(file) = file.filter(|_| node.readiness.is_file_pending()) else {
        return Err(nothing_pending());
    };
    let applied = queue_file::file(&node).await;
    applied.map_err(|why| Refusal::new(StatusCode::UNPROCESSABLE_ENTITY, why))?;
    Ok(leftovers::of(&node, file).await?.join("\n"))
}

/// `PUT`.
async fn report(
    State(node): State<Arc<ApiContext>>,
    Json(progress): Json<SetupProgress>,
) -> Result<(), Refusal> {
    if node.readiness.progress.borrow().stage == SetupStage::Done {
        return Err(nothing_pending());
    }
    node.readiness.progress.send_replace(progress);
    Ok(())
}

fn nothing_pending() -> Refusal {
    Refusal::conflict("this node does not wait for a setup")
}
