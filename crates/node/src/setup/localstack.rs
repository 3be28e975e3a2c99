//! The HTTP paths of LocalStack that tests use to wait for the server, and to look into queues.
//!
//! Shell loops search these documents for text such as `"sqs": "running"`, so the spaces in them matter.

use std::convert::Infallible;
use std::sync::Arc;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::{Path, State};
use axum::http::header::CONTENT_TYPE;
use axum::http::{Method, Request, StatusCode};
use axum::middleware::from_fn_with_state;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use futures_util::{StreamExt, stream};
use serde_json::{Value, json};
use zonemq_edge::failure::request_id;
use zonemq_edge::refusal::Refusal;
use zonemq_queue::ids::QueueKey;
use zonemq_sqs::Peek;
use zonemq_world::World;

use crate::api::context::ApiContext;
use crate::api::queue_lookup;
use crate::cluster_query::large_views::in_turn;
use crate::cluster_query::preview::{Preview, preview};
use crate::cluster_query::queue_query::PreviewQuery;
use crate::config::setup::{SetupProgress, SetupStage};
use crate::status::context::StatusContext;
use crate::status::health::health;

/// The maximum size of a request body at `/_aws/sqs/messages`. Its parameters need far less.
const MAX_BODY_BYTES: usize = 64 << 10;

type Contexts = State<(Arc<StatusContext>, Arc<ApiContext>)>;

pub(crate) fn routes(status: &Arc<StatusContext>, api: &Arc<ApiContext>) -> Router {
    let by_url = async |State(node), request| messages(node, None, request).await;
    let by_path = async |State(node), Path((region, account, name)), request| {
        messages(node, Some(QueueKey { account, region, name }), request).await
    };
    Router::new()
        .route("/_aws/sqs/messages", get(by_url).post(by_url))
        // Some SDKs add a slash to their endpoint.
        .route("/_aws/sqs/messages/", get(by_url).post(by_url))
        .route("/_aws/sqs/messages/{region}/{account}/{name}", get(by_path).post(by_path))
        .route_layer(from_fn_with_state(api.dispatcher.responses.clone(), in_turn))
        .with_state(api.clone())
        .route("/health", get(health_with_services))
        .route("/_localstack/health", get(services))
        .route("/_localstack/init", get(all_stages))
        .route("/_localstack/init/ready", get(ready_stage))
        .with_state((status.clone(), api.clone()))
}

/// `GET /health`. In the image that replaces LocalStack, it also lists the services, as LocalStack did before version 3.
async fn health_with_services(State((status, api)): Contexts) -> Response {
    let own_health = health(State(status.clone())).await;
    if !api.config.setup.replaces_localstack || !own_health.status().is_success() {
        return own_health;
    }
    let (head, own_health) = own_health.into_parts();
    let service_list = services(State((status, api))).await;
    let combined = own_health.into_data_stream().chain(service_list.into_body().into_data_stream());
    Response::from_parts(head, Body::from_stream(combined))
}

/// Maps the path of a health check of another emulator to the equivalent path of LocalStack.
pub(crate) fn equivalent_of(path: &str) -> Option<&'static str> {
    match path {
        "/_ministack/health" | "/_floci/health" => Some("/_localstack/health"),
        "/_ministack/ready" => Some("/_localstack/init/ready"),
        "/_floci/init" => Some("/_localstack/init"),
        _ => None,
    }
}

/// `GET /_localstack/health`. LocalStack calls a service available before its first request and running afterwards, and
/// loops wait for either word.
async fn services(State((status, api)): Contexts) -> Response {
    let others = query_other_emulator(&api, "/_localstack/health").await;
    let is_healthy = others.is_ok() && health(State(status)).await.status().is_success();
    let listed = others.as_ref().ok().and_then(|it| it["services"].as_object());
    let mut services = listed.cloned().unwrap_or_default();
    let state = if is_healthy { "running" } else { "starting" };
    services.extend(["sns", "sqs", "sts"].map(|name| (name.to_owned(), state.into())));
    let spaced = |word| {
        let ready = services.iter().filter(|(_, it)| *it == "running" || *it == "available");
        let ready: Vec<String> = ready.map(|(name, _)| format!(r#"{}: "{word}""#, json!(name))).collect();
        format!(r#","{word}": {{{}}}"#, ready.join(", "))
    };
    let spellings = is_healthy.then(|| spaced("available") + &spaced("running"));
    let error = others.as_ref().err().map(|why| format!(r#","error":{}"#, json!(why)));
    let rest: String = spellings.into_iter().chain(error).collect();
    let services = json!(services);
    let version = env!("CARGO_PKG_VERSION");
    let members = format!(r#""edition":"zonemq","services":{services},"version":"{version}""#);
    document(is_healthy, format!("{{{members}{rest}}}"))
}

/// The other emulator's JSON at this path. `Null` if there is no other emulator, or if it lacks the path.
async fn query_other_emulator(node: &ApiContext, path: &str) -> Result<Value, String> {
    match node.emulator_of_all_services() {
        Some(emulator) => Ok(emulator.ask(Method::GET, path).await?.unwrap_or_default()),
        None => Ok(Value::Null),
    }
}

/// `GET /_localstack/init`: which stages of the start are completed, and the state of each init script.
async fn all_stages(node: Contexts) -> Response {
    init(node, |ready| format!(r#"{{"BOOT": true, "START": true, "READY": {ready}, "SHUTDOWN": false}}"#)).await
}

/// `GET /_localstack/init/ready`: whether the server is ready, and the state of each init script.
async fn ready_stage(node: Contexts) -> Response {
    init(node, |ready| ready.to_string()).await
}

async fn init(State((node, api)): Contexts, completed: fn(bool) -> String) -> Response {
    let SetupProgress { stage, scripts } = node.readiness.progress.borrow().clone();
    let is_ready = stage == SetupStage::Done
        && health(State(node)).await.status().is_success()
        && query_other_emulator(&api, "/_localstack/init/ready").await.is_ok_and(|it| it["completed"] != false);
    let scripts = scripts.iter().map(|(name, state)| {
        let name = json!(name);
        let state = json!(state);
        format!(r#"{{"stage": "READY", "name": {name}, "state": {state}}}"#)
    });
    let completed = completed(is_ready);
    let scripts = scripts.collect::<Vec<_>>().join(", ");
    document(is_ready, format!(r#"{{"completed": {completed}, "scripts": [{scripts}]}}"#))
}

/// A JSON response with status 503 until the server is ready, for loops that only use `curl --fail`.
fn document(is_ready: bool, json: String) -> Response {
    let status = if is_ready { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    (status, [(CONTENT_TYPE, "application/json")], json).into_response()
}

/// `/_aws/sqs/messages`: lists the messages of a queue in the form of a `ReceiveMessage` response, without receiving them.
async fn messages(node: Arc<ApiContext>, in_path: Option<QueueKey>, request: Request<Body>) -> Response {
    let request_id = request_id(node.world.random());
    let (head, body) = request.into_parts();
    let Ok(body) = to_bytes(body, MAX_BODY_BYTES).await else {
        return Refusal::bad_request("the request is too long or incomplete").into_response();
    };
    let peek = match Peek::decode(&Request::from_parts(head, body), &node.defaults, in_path) {
        Ok(peek) => peek,
        Err(failure) => return failure.into_response(&request_id).map(Body::from),
    };
    match find(&node, &peek).await {
        Ok(Some(found)) => {
            let response = peek.answer(found, &request_id);
            response.map(|parts| Body::from_stream(stream::iter(parts.map(Ok::<_, Infallible>))))
        }
        Ok(None) => peek.queue_does_not_exist(&request_id).map(Body::from),
        Err(why) => Refusal::unavailable(why).into_response(),
    }
}

/// Reads the messages of the requested queue, which is looked up as for a real receive. `None` if it does not exist.
async fn find(node: &ApiContext, peek: &Peek) -> Result<Option<Preview>, String> {
    let query = PreviewQuery { in_flight: peek.shows_in_flight, delayed: peek.shows_delayed };
    if peek.queue.is_outbox() {
        return Ok(None);
    }
    if let Some(found) = preview(&node.dispatcher, &peek.queue, query).await? {
        return Ok(Some(found));
    }
    match queue_lookup::intended_queue(node, &peek.queue, peek.is_region_open).await? {
        Some(queue) => preview(&node.dispatcher, &queue, query).await,
        None => Ok(None),
    }
}
