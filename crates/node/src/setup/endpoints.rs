//! `/admin/setup`: lets the program that started the node have the queue file applied, and report the progress of init
//! scripts.

use std::sync::Arc;

use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::post;
use axum::{Json, Router};
use zonemq_edge::refusal::Refusal;

use super::leftovers;
use crate::api::context::ApiContext;
use crate::api::queue_file;
use crate::config::setup::{SetupProgress, SetupStage};

/// The path at which a `POST` applies the queue file, and a `PUT` reports the progress of the setup.
pub const SETUP_PATH: &str = "/admin/setup";

pub(crate) fn routes(node: &Arc<ApiContext>) -> Router {
    let path = post(apply_file).put(report);
    Router::new().route(SETUP_PATH, path).with_state(node.clone())
}

/// `POST /admin/setup`: applies the queue file. The response lists the stored queues, topics and settings that are not in
/// the file, in lines of text.
async fn apply_file(State(node): State<Arc<ApiContext>>) -> Result<String, Refusal> {
    let file = node.config.setup.file.as_ref();
    let Some(file) = file.filter(|_| node.readiness.is_file_pending()) else {
        return Err(nothing_pending());
    };
    let applied = queue_file::apply(&node).await;
    applied.map_err(|why| Refusal::new(StatusCode::UNPROCESSABLE_ENTITY, why))?;
    Ok(leftovers::of(&node, file).await?.join("\n"))
}

/// `PUT /admin/setup`: stores the progress of the setup, unless that is already done.
async fn report(State(node): State<Arc<ApiContext>>, Json(progress): Json<SetupProgress>) -> Result<(), Refusal> {
    if node.readiness.progress.borrow().stage == SetupStage::Done {
        return Err(nothing_pending());
    }
    node.readiness.progress.send_replace(progress);
    Ok(())
}

fn nothing_pending() -> Refusal {
    Refusal::conflict("this node does not wait for a setup")
}
