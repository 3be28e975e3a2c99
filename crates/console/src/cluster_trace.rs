//! `/console/messages/{id}`: the state of one message on all nodes, with its timeline.

use axum::Json;
use axum::extract::{Path, State};
use serde::Serialize;
use serde_json::Value;
use zonemq_admin::messages::TimelineEvent;
use zonemq_node::url_query::message_id;
use zonemq_node::{Inspector, Refusal};

/// The state of a message on all nodes, and its life.
#[derive(Debug, Serialize)]
pub(crate) struct Traces {
    nodes: Vec<NodeTrace>,
    /// In order.
    life: Vec<TimelineEvent>,
    /// Earlier events may be missing.
    life_since_millis: Option<u64>,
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
pub(crate) async fn everywhere(
    State(node): State<Inspector>,
    Path(id): Path<String>,
) -> Result<Json<Traces>, Refusal> {
    let id = message_id(&id)?;

    let mut asked = Vec::new();
    for member in node.members().iter().cloned() {
        let (node, its) = (node.clone(), member.clone());
        let asking = tokio::spawn(async move { node.trace(&its, id).await });
        asked.push((member, asking));
    }
    let mut nodes = Vec::new();
    for (member, asking) in asked {
        let answer = asking.await.unwrap_or_else(|error| Err(error.to_string()));
        let trace = answer.and_then(|json| {
            serde_json::from_str(&json).map_err(|_| "its response is invalid".to_owned())
        });
        let (trace, why) = match trace {
            Ok(trace) => (Some(trace), None),
            Err(why) => (None, Some(why)),
        };
        nodes.push(NodeTrace {
            id: member.id,
            zone: member.zone,
            trace,
            why,
        });
    }
    let (life, life_since_millis) = merged_timeline(&nodes);
    Ok(Json(Traces {
        nodes,
        life,
        life_since_millis,
        message: node.message(id).await,
    }))
}

/// The events that all nodes have recorded while they led, and since when they are complete.
fn merged_timeline(nodes: &[NodeTrace]) -> (Vec<TimelineEvent>, Option<u64>) {
    let traces = || nodes.iter().filter_map(|node| node.trace.as_ref());
    let events =
        |trace: &Value| serde_json::from_value::<Vec<TimelineEvent>>(trace["life"].clone());
    let life = traces().filter_map(|it| events(it).ok()).flatten();
    let held = traces().find_map(|trace| {
        let at = trace["message"]["sent_at_millis"].as_u64()?;
        let source = trace["message"]["dead_letter_source"].as_str();
        Some((at, source.or(trace["queue"].as_str())?))
    });
    let life = TimelineEvent::merged(life.collect(), held);
    let since = traces().filter_map(|trace| trace["life_since_millis"].as_u64());
    (life, since.max())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn node(id: u64, trace: Option<Value>) -> NodeTrace {
        NodeTrace {
            id,
            zone: "a".to_owned(),
            trace,
            why: None,
        }
    }

    #[test]
    fn message_timeline_merges_the_events_of_all_leaders() {
        let event = |at: u64, event: &str| json!({"at_millis": at, "event": event, "queue": "q", "says": event});
        let nodes = [
            node(
                1,
                Some(json!({"life": [event(9, "deleted")], "life_since_millis": 5})),
            ),
            node(2, None),
            node(
                3,
                Some(json!({"life": [event(1, "sent")], "life_since_millis": 1})),
            ),
        ];
        let (life, since) = merged_timeline(&nodes);
        let actual: Vec<&str> = life.iter().map(|event| event.event.as_str()).collect();
        assert_eq!((actual, since), (vec!["sent", "deleted"], Some(5)));
    }

    #[test]
    fn message_timeline_begins_with_the_send_even_if_it_was_not_recorded() {
        let trace = json!({"queue": "q", "message": {"sent_at_millis": 3}, "life": []});
        let (life, _) = merged_timeline(&[node(1, Some(trace))]);
        assert_eq!(life, [TimelineEvent::sent(3, "q")]);
    }
}
