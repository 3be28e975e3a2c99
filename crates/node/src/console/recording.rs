//! `/console/recording`: what all nodes did during the last minute, on one time scale.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::State;
use axum::http::{StatusCode, Uri};
use serde::{Deserialize, Serialize};
use zonemq_raft::{GroupId, MAX_RECENT_ENTRIES, timing};
use zonemq_recording::{
    ClockOffset, EntryCommand, KEPT, Node, NodeBuffer, Recorded, Recording, merge, micros,
};
use zonemq_world::{Clock, World};

use crate::cluster_query::inspection::Inspection;
use crate::cluster_query::peer::query_peer;
use crate::config::Member;
use crate::http::url_query::number_in;
use crate::node_state::NodeState;
use crate::placement::status::members_of;
use crate::routing::route::Route;

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct OwnRecording {
    /// Earlier releases always answer for the cluster's own group.
    #[serde(default)]
    group: u32,
    recorded: Recorded,
    /// The last entries of its log.
    commands: Vec<EntryCommand>,
}

fn kept_millis() -> u64 {
    u64::try_from(KEPT.as_millis()).unwrap_or(u64::MAX)
}

/// What this node has recorded during the last time.
pub(super) async fn recorded_here(node: &NodeState, group: u32, millis: u64) -> OwnRecording {
    let entries = match node.groups.get(GroupId(group)).and_then(Route::replica) {
        Some(replica) => replica
            .group
            .last_entries(MAX_RECENT_ENTRIES)
            .await
            .unwrap_or_default(),
        None => Vec::new(),
    };
    OwnRecording {
        group,
        commands: entries.iter().map(EntryCommand::from).collect(),
        // Last, so that its time is as close as possible to the arrival of the response.
        recorded: node
            .recorder
            .of_group(group)
            .last(Duration::from_millis(millis)),
    }
}

/// `GET /admin/recording?millis=N`, with `&group=N` for a queue group.
pub(super) async fn here(
    State(node): State<Arc<NodeState>>,
    uri: Uri,
) -> Result<Json<OwnRecording>, (StatusCode, String)> {
    let millis = number_in(&uri, "millis", kept_millis())?;
    Ok(Json(
        recorded_here(&node, number_in(&uri, "group", 0)?, millis).await,
    ))
}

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
