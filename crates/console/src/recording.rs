//! `/console/recording`: what all nodes did during the last minute, on one time scale.

use axum::Json;
use axum::extract::State;
use axum::http::Uri;
use futures_util::future::try_join_all;
use zonemq_admin::prediction::ELECTION_TIMEOUT_MILLIS;
use zonemq_edge::refusal::Refusal;
use zonemq_edge::url_query::number_in;
use zonemq_node::{Inspector, Member};
use zonemq_recording::{ClockOffset, KEPT_MILLIS, Node, NodeBuffer, Recording, merge, micros};

/// `GET /console/recording?millis=N`, with `&group=N` for a queue group.
pub(crate) async fn everywhere(State(node): State<Inspector>, uri: Uri) -> Result<Json<Recording>, Refusal> {
    let millis = number_in(&uri, "millis", KEPT_MILLIS)?.min(KEPT_MILLIS);
    let end = now(&node);
    let start = end.saturating_sub(millis.saturating_mul(1000));
    let group = number_in(&uri, "group", 0)?;
    let asked = node.members_of(group)?.into_iter().map(|member| {
        let node = node.clone();
        tokio::spawn(async move { buffer_of(&node, member, group, millis).await })
    });
    let failed = |error| Refusal::internal(format!("the recording failed: {error}"));
    let buffers = try_join_all(asked).await.map_err(failed)?;
    let election_timeout = ELECTION_TIMEOUT_MILLIS * 1000;
    Ok(Json(Recording { election_timeout, ..merge(&buffers, start, end) }))
}

fn now(node: &Inspector) -> u64 {
    micros(node.elapsed())
}

async fn buffer_of(node: &Inspector, member: Member, group: u32, millis: u64) -> NodeBuffer {
    let asked = now(node);
    let node_recording = node.recording(&member, group, millis).await;
    let answered = now(node);
    let (recorded, commands) = node_recording
        .filter(|node_recording| node_recording.group == group)
        .map_or((None, Vec::new()), |node_recording| (Some(node_recording.recorded), node_recording.commands));
    let offset = recorded
        .as_ref()
        .map_or(ClockOffset::default(), |recorded| ClockOffset::measured(asked, answered, recorded.now));
    NodeBuffer {
        id: member.id,
        node: Node { name: format!("n{}", member.id), zone: member.zone },
        recorded,
        offset,
        commands,
    }
}
