//! `/admin/clock/advance`: advances the clock of the queues, so that a test of 14 days of retention takes a second.

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::{any, post};
use serde_json::{Value, json};
use zonemq_admin::requests::ClockAdvance;
use zonemq_edge::refusal::Refusal;
use zonemq_queue::command::{Command, Outcome};

use crate::access::path_permissions::ADVANCE;
use crate::config::ClockCommand;
use crate::fault_injection::endpoints::FAULTS_ARE_OFF;
use crate::routing::dispatcher::Dispatcher;

/// The route of the clock. Only test nodes allow it, because advancing the clock may expire all messages, and cannot be
/// undone.
pub(crate) fn routes(command: ClockCommand, dispatcher: &Dispatcher) -> axum::Router {
    let path = match command {
        ClockCommand::FromHere | ClockCommand::FromAnywhere => post(advance),
        ClockCommand::Refused => any(async || (StatusCode::FORBIDDEN, FAULTS_ARE_OFF)),
    };
    axum::Router::new().route(ADVANCE, path).with_state(dispatcher.clone())
}

/// `POST` with `{"millis": 60000}`. Responds with `{"now_millis": ...}`.
async fn advance(
    State(dispatcher): State<Dispatcher>,
    Json(ClockAdvance { millis }): Json<ClockAdvance>,
) -> Result<Json<Value>, Refusal> {
    let command = Command::AdvanceClock { millis };
    let reply = dispatcher.execute(command, None).await?;
    dispatcher.spread_cluster_changes().await?;
    match reply {
        Ok(Outcome::ClockAdvanced(now)) => Ok(Json(json!({ "now_millis": now.0 }))),
        reply => Err(Refusal::internal(format!("unexpected reply: {reply:?}"))),
    }
}
