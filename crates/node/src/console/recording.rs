//! `/console/recording`: what all nodes did during the last minute, on one time scale.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::{StatusCode, Uri};
use zonemq_raft::timing;
use zonemq_recording::{ClockOffset, Node, NodeBuffer, Recording, merge, micros};
use zonemq_world::{Clock, World};

use crate::cluster_query::inspection::Inspection;
use crate::cluster_query::peer::query_peer;
use crate::config::Member;
use crate::http::url_query::number_in;
use crate::inspection::recording::{kept_millis, recorded_here};
use crate::node_state::NodeState;
use crate::status::queue_groups::members_of;

/// `GET /console/recording?millis=N`, with `&group=N` for a queue group.
pub(super) async fn everywhere(
    State(node): State<Arc<NodeState>>,
    uri: Uri,
) -> Result<Json<Recording>, (StatusCode, String)> {
    let millis = number_in(&uri, "millis", kept_millis())?.min(kept_millis());
    let end = now(&node);
    let start = end.saturating_sub(millis.saturating_mul(1000));
    let mut asked = Vec::new();
    let group = number_in(&uri, "group", 0)?;
    for member in members_of(&node, group)? {
        let node = node.clone();
        asked.push(tokio::spawn(async move {
            buffer_of(&node, member, group, millis).await
        }));
    }
    let mut buffers = Vec::new();
    for asking in asked {
        let buffer = asking.await;
        buffers.push(buffer.map_err(|error| {
            let sentence = format!("the recording failed: {error}\n");
            (StatusCode::INTERNAL_SERVER_ERROR, sentence)
        })?);
    }
    let election_timeout = timing::ELECTION_TIMEOUT.released_millis() * 1000;
    Ok(Json(Recording {
        election_timeout,
        ..merge(&buffers, start, end)
    }))
}

fn now(node: &NodeState) -> u64 {
    micros(node.world.clock().elapsed())
}

async fn buffer_of(node: &NodeState, member: Member, group: u32, millis: u64) -> NodeBuffer {
    let asked = now(node);
    let own = if member.id == node.config.id {
        Some(recorded_here(node, group, millis).await)
    } else {
        // A node that runs an earlier release records nothing.
        let answer = query_peer(node, &member, &Inspection::Recording { millis, group }).await;
        answer
            .ok()
            .and_then(|json| serde_json::from_str(&json).ok())
    };
    let answered = now(node);
    let (recorded, commands) = own
        .filter(|own| own.group == group)
        .map_or((None, Vec::new()), |own| (Some(own.recorded), own.commands));
    let offset = recorded
        .as_ref()
        .map_or(ClockOffset::default(), |recorded| {
            ClockOffset::measured(asked, answered, recorded.now)
        });
    NodeBuffer {
        id: member.id,
        node: Node {
            name: format!("n{}", member.id),
            zone: member.zone,
        },
        recorded,
        offset,
        commands,
    }
}
