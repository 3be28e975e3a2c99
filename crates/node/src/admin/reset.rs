//! `/admin/reset`: deletes all queues and topics, so that each test finds an empty cluster. With `?recreate`, the
//! queues and topics of the node's queue file (`--queues`) are then created again.
//!
//! A node for tests can forward calls of other AWS services to another emulator, such as LocalStack
//! (`--other-services`). With `?other-services`, that emulator is reset too.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{ConnectInfo, State};
use axum::http::header::ORIGIN;
use axum::http::{HeaderMap, Method, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use axum::routing::{any, post};
use axum::{Json, Router};
use tokio::time::{Instant, sleep};
use zonemq_edge::emulator::forwarding::RESETS_OF_EMULATORS;
use zonemq_edge::refusal::Refusal;
use zonemq_edge::url_query::text_in;
use zonemq_queue::command::Command;
use zonemq_queue::ids::{QueueKey, TopicKey};
use zonemq_queue::topics::command::TopicCommand;

use crate::api::bulk::run_all;
use crate::api::context::ApiContext;
use crate::api::queue_file;
use crate::cluster_query::group_queries::GroupQuery;
use crate::cluster_query::names::names_in;
use crate::config::ClockCommand;
use crate::fault_injection::endpoints::FAULTS_ARE_OFF;
use crate::mistakes::Mistake;

const RESET_PATH: &str = "/admin/reset";
/// The reset path of the bridge, which connects zonemq to the other emulator. A request to this path drops the
/// events that the bridge has not delivered yet.
const BRIDGE_RESET_PATH: &str = "/_zonemq/reset";
const RETRY_PAUSE: Duration = Duration::from_millis(20);
const INIT_SCRIPTS_WARNING: &str = "a reset has deleted the queues and topics of the init scripts, and does not run \
                                    these again, whatever /_localstack/init says: ?recreate creates only those of \
                                    --queues";

/// The route of the reset. It is allowed on the same test nodes that allow advancing the clock.
pub(crate) fn routes(node: &Arc<ApiContext>) -> Router {
    let path = match node.config.clock_command {
        ClockCommand::FromHere | ClockCommand::FromAnywhere => post(reset),
        ClockCommand::Refused => any(async || (StatusCode::FORBIDDEN, FAULTS_ARE_OFF)),
    };
    Router::new().route(RESET_PATH, path).with_state(node.clone())
}

/// `POST`. Responds with the numbers of deleted queues and topics.
async fn reset(
    State(node): State<Arc<ApiContext>>,
    ConnectInfo(caller): ConnectInfo<SocketAddr>,
    uri: Uri,
    headers: HeaderMap,
) -> Response {
    // Browsers add `Origin` to the requests of web pages. These are refused, since any page could send one.
    if headers.contains_key(ORIGIN) {
        let message = "only programs can delete all queues and topics, not web pages\n";
        return (StatusCode::FORBIDDEN, message).into_response();
    }
    let _reset_lock = node.resets.lock().await;
    let is_set = |name| text_in(&uri, name).is_some_and(|value| value != "false");
    if is_set("other-services")
        && let Err(refusal) = reset_other_services(&node, caller).await
    {
        return refusal.into_response();
    }
    let resetting = async {
        node.readiness.until_file_applied().await?;
        let deleted = delete_all(&node).await?;
        // Reset the bridge while no queue exists, so that no earlier event reaches a newly created queue.
        let bridge_reset = match node.bridge() {
            Some(bridge) => bridge.ask(Method::POST, BRIDGE_RESET_PATH).await,
            None => Ok(None),
        };
        if let Some(chaos) = node.config.chaos() {
            chaos.reset();
        }
        if is_set("recreate") {
            recreate(&node).await?;
        }
        bridge_reset.map(|_| deleted)
    };
    match resetting.await {
        Ok((queues, topics)) => {
            let mut result = serde_json::json!({ "queues": queues, "topics": topics });
            if !node.readiness.progress.borrow().scripts.is_empty() {
                node.groups.of_cluster().mistakes.note(Mistake::Other(INIT_SCRIPTS_WARNING));
            }
            let mut parameters = form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes());
            if let Some((name, _)) = parameters.find(|(it, _)| it != "recreate" && it != "other-services") {
                result["warning"] =
                    format!("?{name} is ignored: the parameters are recreate and other-services").into();
            }
            Json(result).into_response()
        }
        Err(why) => (StatusCode::SERVICE_UNAVAILABLE, format!("{why}\n")).into_response(),
    }
}

/// Applies the node's queue file, and retries until the request timeout. A reset at another node may delete the queues
/// and topics that this node has just created.
async fn recreate(node: &ApiContext) -> Result<(), String> {
    let deadline = Instant::now() + node.config.request_timeout;
    loop {
        match queue_file::apply(node).await {
            Err(_) if Instant::now() < deadline => sleep(RETRY_PAUSE).await,
            applied => return applied.map_err(|why| why.to_string()),
        }
    }
}

async fn reset_other_services(node: &ApiContext, caller: SocketAddr) -> Result<(), Refusal> {
    let emulator = node
        .emulator_of_all_services()
        .ok_or_else(|| Refusal::bad_request("nothing was reset, because this server has no --other-services"))?;
    emulator.check_caller(caller.ip().to_canonical()).map_err(Refusal::forbidden)?;
    for path in RESETS_OF_EMULATORS {
        let answer = emulator.ask(Method::POST, path).await.map_err(Refusal::unavailable)?;
        // LocalStack answers the reset paths of the other emulators with an empty 200, which is no success.
        if answer.is_some_and(|it| it.is_object() || path.starts_with("/_localstack/")) {
            return Ok(());
        }
    }
    Err(Refusal::bad_request(format!(
        "nothing was reset, because the other emulator has none of the paths {}",
        RESETS_OF_EMULATORS.join(", ")
    )))
}

async fn delete_all(node: &ApiContext) -> Result<(usize, usize), String> {
    let execute = |command| async move {
        let reply = node.dispatcher.execute(command, None).await;
        reply.map(drop).map_err(|unavailable| unavailable.to_string())
    };
    let mut queues = Vec::<QueueKey>::new();
    let mut topics = Vec::<TopicKey>::new();
    for part in GroupQuery::Names.ask_all(&node.dispatcher, |replicas| names_in(&node.dispatcher, replicas)).await {
        let (group_queues, group_topics) = part.map_err(|unanswered| unanswered.to_string())??;
        queues.extend(group_queues);
        topics.extend(group_topics);
    }
    let count = (queues.len(), topics.len());
    let delete_topic = |topic| execute(Command::Topic(Box::new(TopicCommand::Delete { topic })));
    run_all(topics.into_iter().map(delete_topic).collect()).await?;
    let delete_queue = |queue| execute(Command::DeleteQueue { queue });
    run_all(queues.into_iter().map(delete_queue).collect()).await?;
    Ok(count)
}
