//! `/console/messages/{id}`: the state of one message on all nodes, with its timeline.

use axum::Json;
use axum::extract::{Path, State};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use zonemq_admin::story::{NodeEvents, Story};
use zonemq_edge::refusal::Refusal;
use zonemq_edge::url_query::message_id;
use zonemq_node::Inspector;

/// The state of a message on all nodes, and its timeline.
#[derive(Debug, Serialize)]
pub(crate) struct Traces {
    nodes: Vec<NodeTrace>,
    #[serde(flatten)]
    story: Story,
    /// The message with its content, if a queue holds it.
    message: Option<Value>,
}

#[derive(Debug, Serialize)]
struct NodeTrace {
    id: u64,
    zone: String,
    trace: Option<Value>,
    /// Why there is no response.
    why: Option<String>,
}

/// `GET /console/messages/{id}`
pub(crate) async fn everywhere(State(node): State<Inspector>, Path(id): Path<String>) -> Result<Json<Traces>, Refusal> {
    let id = message_id(&id)?;

    let mut requests = Vec::new();
    for member in node.members().iter().cloned() {
        let node = node.clone();
        let target = member.clone();
        let request = tokio::spawn(async move { node.trace(&target, id).await });
        requests.push((member, request));
    }
    let mut nodes = Vec::new();
    for (member, request) in requests {
        let answer = request.await.unwrap_or_else(|error| Err(error.to_string()));
        let trace =
            answer.and_then(|json| serde_json::from_str(&json).map_err(|_| "its response is invalid".to_owned()));
        let (trace, why) = match trace {
            Ok(trace) => (Some(trace), None),
            Err(why) => (None, Some(why)),
        };
        nodes.push(NodeTrace { id: member.id, zone: member.zone, trace, why });
    }
    Ok(Json(Traces { story: story_of(&nodes), nodes, message: node.message(id).await }))
}

fn story_of(nodes: &[NodeTrace]) -> Story {
    let events = |node: &NodeTrace| NodeEvents::deserialize(node.trace.as_ref()?).ok();
    let parts: Vec<_> = nodes.iter().map(|node| (node.id, events(node))).collect();
    let mut traces = nodes.iter().filter_map(|node| node.trace.as_ref());
    let held = traces.find_map(|trace| {
        let at = trace["message"]["sent_at_millis"].as_u64()?;
        let source = trace["message"]["dead_letter_source"].as_str();
        Some((at, source.or(trace["queue"].as_str())?))
    });
    Story::of(&parts, held)
}
