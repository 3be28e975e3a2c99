//! `/admin/reset`: deletes all queues and topics, so that each test finds an empty cluster.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::http::header::ORIGIN;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::{any, post};
use axum::{Json, Router};
use tokio::time::{sleep, timeout};
use zonemq_queue::command::{Command, Cooldown};
use zonemq_queue::ids::{QueueKey, TopicKey};
use zonemq_queue::topics::command::TopicCommand;
use zonemq_world::{Chance, World};

use crate::config::ClockCommand;
use crate::fault_injection::endpoints::FAULTS_ARE_OFF;
use crate::node_state::NodeState;

pub(crate) const RESET: &str = "/admin/reset";
/// A follower learns within milliseconds what the leader has committed.
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// Only test nodes allow it, as they allow to advance the clock.
pub(crate) fn routes<W: World>(node: &Arc<NodeState<W>>) -> Router {
    let path = match node.config.clock_command {
        ClockCommand::FromHere | ClockCommand::FromAnywhere => post(reset::<W>),
        ClockCommand::Refused => any(async || (StatusCode::FORBIDDEN, FAULTS_ARE_OFF)),
    };
    Router::new().route(RESET, path).with_state(node.clone())
}

/// `POST`. Responds with the numbers of deleted queues and topics.
async fn reset<W: World>(State(node): State<Arc<NodeState<W>>>, headers: HeaderMap) -> Response {
    // Browsers add this header to requests of a page, and any page could send such a request.
    if headers.contains_key(ORIGIN) {
        let sentence = "only programs can delete all queues and topics, not web pages\n";
        return (StatusCode::FORBIDDEN, sentence).into_response();
    }
    match delete_all(&node).await {
        Ok((queues, topics)) => {
            Json(serde_json::json!({ "queues": queues, "topics": topics })).into_response()
        }
        Err(why) => (StatusCode::SERVICE_UNAVAILABLE, format!("{why}\n")).into_response(),
    }
}

async fn delete_all<W: World>(node: &NodeState<W>) -> Result<(usize, usize), String> {
    let execute = async |command| {
        let reply = node.router.execute(command, None).await;
        reply
            .map(drop)
            .map_err(|unavailable| unavailable.to_string())
    };
    // Once this node knows a queue that was created now, it knows all earlier ones.
    let newest = QueueKey {
        account: node.config.account.clone(),
        region: node.config.region.clone(),
        name: format!("reset-{:016x}", node.world.chance().next_u64()),
    };
    execute(Command::CreateQueue {
        queue: newest.clone(),
        attributes: Box::default(),
        tags: BTreeMap::default(),
        cooldown: Cooldown::Off,
    })
    .await?;
    let is_known = || {
        node.groups
            .with_all_queues()
            .group
            .read(|state| state.queues().any(|(key, _)| *key == newest))
    };
    let known = async {
        while !is_known() {
            sleep(POLL_INTERVAL).await;
        }
    };
    let in_time = timeout(node.config.request_timeout, known).await;
    in_time.map_err(|_| "this node is behind the leader: try again".to_owned())?;
    let (queues, topics) = node.groups.with_all_queues().group.read(|state| {
        let queues = state.queues().filter(|(key, _)| !key.is_outbox());
        let queues: Vec<QueueKey> = queues.map(|(key, _)| key.clone()).collect();
        let topics = state.topics().details();
        let topics: Vec<TopicKey> = topics.map(|topic| topic.key.clone()).collect();
        (queues, topics)
    });
    let count = (queues.len() - 1, topics.len());
    for topic in topics {
        execute(Command::Topic(Box::new(TopicCommand::Delete { topic }))).await?;
    }
    for queue in queues {
        execute(Command::DeleteQueue { queue }).await?;
    }
    Ok(count)
}
