//! `/admin/recording`: the events that this node has recorded during the last minute.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::State;
use axum::http::Uri;
use serde::{Deserialize, Serialize};
use zonemq_edge::refusal::Refusal;
use zonemq_edge::url_query::number_in;
use zonemq_raft::{GroupId, MAX_RECENT_ENTRIES};
use zonemq_recording::{EntryCommand, KEPT_MILLIS, Recorded};

use super::context::InspectionContext;
use crate::routing::route::Route;

/// The recent events of one node in one Raft group, with the end of that group's log.
#[derive(Debug, Serialize, Deserialize)]
pub struct OwnRecording {
    /// The number of the Raft group.
    #[serde(default)]
    pub group: u32,
    /// The recorded events.
    pub recorded: Recorded,
    /// The last entries of the node's log.
    pub commands: Vec<EntryCommand>,
}

/// This node's recording of a group during the last `millis` milliseconds.
pub(crate) async fn recorded_here(node: &InspectionContext, group: u32, millis: u64) -> OwnRecording {
    let entries = match node.groups.get(GroupId(group)).and_then(Route::local_service) {
        Some(replica) => replica.group.last_entries(MAX_RECENT_ENTRIES).await.unwrap_or_default(),
        None => Vec::new(),
    };
    OwnRecording {
        group,
        commands: entries.iter().map(EntryCommand::from).collect(),
        // The events are read last, so that their clock reading is as close as possible to the arrival of the response.
        recorded: node.recorder.of_group(group).last(Duration::from_millis(millis)),
    }
}

/// `GET /admin/recording?millis=N`, with `&group=N` for a queue group.
pub(crate) async fn recording(
    State(node): State<Arc<InspectionContext>>,
    uri: Uri,
) -> Result<Json<OwnRecording>, Refusal> {
    let millis = number_in(&uri, "millis", KEPT_MILLIS)?;
    Ok(Json(recorded_here(&node, number_in(&uri, "group", 0)?, millis).await))
}
