//! `/admin/messages/{id}`: the state of one message on this node.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use zonemq_queue::ids::{MessageId, QueueKey};
use zonemq_raft::{EntryKind, MAX_RECENT_ENTRIES};
use zonemq_world::World;

use super::message_life::{LifeEvent, life_of};
use super::shown_message::{ShownMessage, content_of};
use crate::node_state::NodeState;

/// The state of a message on one node. Stable: tools read it.
#[derive(Debug, Serialize)]
pub(super) struct Trace {
    node: u64,
    zone: String,
    id: String,
    now_millis: u64,
    durable_index: u64,
    committed_index: u64,
    applied_index: u64,
    /// The queue that holds the message, as applied on this node.
    queue: Option<String>,
    message: Option<ShownMessage>,
    /// For a message that was published to a topic: the queues that hold copies.
    copies: Vec<String>,
    /// The log entry that contains the message. Known while a queue holds the message, or while the entry is among
    /// the last of the log.
    entry: Option<EntryPlace>,
    /// What happened to the message while this node led.
    life: Vec<LifeEvent>,
    /// Earlier events are not known.
    life_since_millis: Option<u64>,
}

#[derive(Debug, Serialize)]
struct EntryPlace {
    index: u64,
    durable: bool,
    committed: bool,
    applied: bool,
}

/// Parses an id in its printed form.
pub(super) fn message_id(text: &str) -> Result<MessageId, (StatusCode, String)> {
    let digits = text.replace('-', "");
    let number = (digits.len() == 32).then(|| u128::from_str_radix(&digits, 16).ok());
    number.flatten().map(MessageId).ok_or_else(|| {
        let sentence = "a message id looks like 123e4567-e89b-42d3-a456-426614174000\n";
        (StatusCode::BAD_REQUEST, sentence.to_owned())
    })
}

/// `GET /admin/messages/{id}`
pub(super) async fn here<W: World>(
    State(node): State<Arc<NodeState<W>>>,
    Path(id): Path<String>,
) -> Result<Json<Trace>, (StatusCode, String)> {
    Ok(Json(trace_of(&node, message_id(&id)?).await))
}

/// The state of the message on this node.
pub(super) async fn trace_of<W: World>(node: &NodeState<W>, id: MessageId) -> Trace {
    let group = &node.groups.with_all_queues().group;
    // On a clone, so that requests are not blocked: clones share their pages.
    let state = group.read(Clone::clone);
    let stamp = node.groups.with_all_queues().group.time().now();
    let now = state.queue_time(stamp);
    let found = node.world.compute(move || state.find_message(id)).await;
    let found = found.flatten();
    let published = match &found {
        Some(_) => None,
        None => published(node, id).await,
    };
    let index = match (&found, &published) {
        (Some((_, message)), _) => Some(message.content.index),
        (None, Some((index, _))) => Some(*index),
        (None, None) => entry_that_sent(node, id).await,
    };
    let history = node.groups.with_all_queues().message_counters.events.of(id);
    let timeout = |queue: &QueueKey| group.read(|state| state.visibility_timeout(queue));
    let durable_index = group.durable_index();
    let status = group.status();
    Trace {
        node: node.config.id,
        zone: node.config.zone.clone(),
        id: id.to_string(),
        now_millis: now.0,
        durable_index,
        committed_index: status.committed_index,
        applied_index: status.applied_index,
        entry: index.map(|index| EntryPlace {
            index,
            durable: index <= durable_index,
            committed: index <= status.committed_index,
            applied: index <= status.applied_index,
        }),
        copies: published.map_or_else(Vec::new, |(_, copies)| copies),
        queue: found.as_ref().map(|(queue, _)| queue.name.clone()),
        message: found.map(|(_, message)| ShownMessage::at(now, &message)),
        life: life_of(id, &history, stamp, timeout),
        life_since_millis: history.since.map(|since| since.0),
    }
}

/// `GET /admin/messages/{id}/body`: the whole body, as a file.
pub(super) async fn body<W: World>(
    State(node): State<Arc<NodeState<W>>>,
    Path(id): Path<String>,
) -> Result<Response, (StatusCode, String)> {
    let id = message_id(&id)?;
    let missing = |why| (StatusCode::NOT_FOUND, format!("{why}\n"));
    let state = node.groups.with_all_queues().group.read(Clone::clone);
    let found = node.world.compute(move || state.find_message(id)).await;
    let (_, message) = found
        .flatten()
        .ok_or_else(|| missing(format!("no queue holds the message {id}")))?;
    let content = content_of(&node, &message).await.map_err(missing)?;
    let saved = format!("attachment; filename=\"{id}.txt\"");
    let headers = [
        (header::CONTENT_TYPE, "application/octet-stream"),
        (header::CONTENT_DISPOSITION, saved.as_str()),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ];
    Ok((headers, content.body).into_response())
}

/// The log entry of a message that was published to a topic, and the queues that hold it.
async fn published<W: World>(node: &NodeState<W>, id: MessageId) -> Option<(u64, Vec<String>)> {
    let past = node.groups.with_all_queues().group.search_sent_messages(
        MAX_RECENT_ENTRIES,
        1,
        |sent, _| sent == id,
    );
    let past = past.await;
    let sent = past.ok()?.found.pop()?;
    let state = node.groups.with_all_queues().group.read(Clone::clone);
    let holders = move || state.holders(&BTreeSet::from([sent.place]));
    let mut holders = node.world.compute(holders).await?;
    let queues = holders.remove(&sent.place).unwrap_or_default();
    let queues = queues.into_iter().map(|queue| queue.name);
    Some((sent.place.index, queues.collect()))
}

/// Searches the last entries, which list the first of their messages.
async fn entry_that_sent<W: World>(node: &NodeState<W>, id: MessageId) -> Option<u64> {
    let id = id.to_string();
    let entries = node
        .groups
        .with_all_queues()
        .group
        .last_entries(MAX_RECENT_ENTRIES)
        .await
        .ok()?;
    let sent_it = |kind: &EntryKind| match kind {
        EntryKind::Batch { message_ids, .. } => message_ids.contains(&id),
        EntryKind::Blank | EntryKind::Membership { .. } | EntryKind::Unreadable { .. } => false,
    };
    let entry = entries.iter().find(|entry| sent_it(&entry.kind));
    entry.map(|entry| entry.index)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_is_parsed_in_its_printed_form() {
        let id = MessageId(0x123e_4567_e89b_42d3_a456_4266_1417_4000);
        assert_eq!(message_id(&id.to_string()), Ok(id));
        for wrong in ["", "123", "123e4567-e89b-42d3-a456-42661417400g", "é"] {
            let (status, sentence) = message_id(wrong).unwrap_err();
            assert_eq!(status, StatusCode::BAD_REQUEST);
            assert!(sentence.contains("looks like"), "{sentence}");
        }
    }
}
