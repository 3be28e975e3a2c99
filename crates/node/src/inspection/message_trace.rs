//! `/admin/messages/{id}`: the state of one message on this node.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use serde_json::{Value, json};
use zonemq_admin::messages::{EntryPosition, ShownMessage, TimelineEvent};
use zonemq_admin::story::NodeEvents;
use zonemq_edge::refusal::Refusal;
use zonemq_edge::url_query::message_id;
use zonemq_queue::ids::{MessageId, QueueKey};
use zonemq_queue::message::ContentLocation;
use zonemq_queue::state::inspect::InspectedMessage;
use zonemq_raft::{Destination, EntryKind, Group, MAX_RECENT_ENTRIES};
use zonemq_world::World;

use super::context::InspectionContext;
use super::message_timeline::timeline_of;
use super::shown_message::{shown_at, with_content};
use super::subscriber_names::SubscriberNames;
use crate::cluster_query::group_queries::{GroupQuery, Replicas, complete};
use crate::leader::service::LeaderService;

/// The maximum number of log entries of one group that are examined for a published message. The message can be in
/// several entries, because delivery between groups may repeat, and queues refer only to the first.
const MAX_DELIVERIES: usize = 8;
/// The number of messages of an outbox that a search copies at once.
const SEARCH_STEP: usize = 1_000;

/// The state of a message on one node. Tools read it, so its format must stay stable.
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
    /// The Raft group to which the indexes refer.
    group: u32,
    message: Option<ShownMessage>,
    /// For a message that was published to a topic: the queues that hold copies.
    copies: Vec<String>,
    /// The queues in other Raft groups to which the message is still being delivered.
    on_its_way_to: Vec<String>,
    /// The log entry that contains the message. Known while a queue holds the message, or while the entry is among
    /// the last of the log.
    entry: Option<EntryPosition>,
    #[serde(flatten)]
    events: NodeEvents,
    /// The current time on the clock of the events. Unlike the queue time in `now_millis`, no test advances it.
    life_now_millis: u64,
}

/// `GET /admin/messages/{id}`: the state and the timeline of a message on this node.
pub(super) async fn trace(
    State(node): State<Arc<InspectionContext>>,
    Path(id): Path<String>,
) -> Result<Json<Trace>, Refusal> {
    Ok(Json(trace_of(&node, message_id(&id)?).await))
}

/// Searches these replicas for a message, and returns it with its replica and its queue.
async fn find(
    node: &InspectionContext,
    replicas: Replicas,
    id: MessageId,
) -> Option<(Arc<LeaderService>, QueueKey, InspectedMessage)> {
    let states: Vec<_> = replicas.iter().map(|it| it.group.read(Clone::clone)).collect();
    let mut states = states.into_iter().enumerate();
    let search = move || states.find_map(|(position, state)| Some((position, state.find_message(id)?)));
    let (position, (queue, message)) = node.world.compute(search).await??;
    Some((replicas.into_iter().nth(position)?, queue, message))
}

/// The message with its content, the ARN of its queue and the number of its group as JSON, if a queue of these groups holds
/// it.
pub(crate) async fn message_in(node: &InspectionContext, replicas: Replicas, id: MessageId) -> Option<Value> {
    let (replica, queue, message) = find(node, replicas, id).await?;
    let group = &replica.group;
    let now = group.time().now();
    let now = group.read(|state| state.queue_time(now));
    let content = replica.content_of(message.content).await;
    let links = node.config.links(None);
    let mut shown = json!(with_content(now, &message, content, Some(&links)));
    shown["queue_arn"] = json!(queue.arn());
    shown["group"] = json!(group.id().0);
    Some(shown)
}

/// The whole body of a message, or why it cannot be read. `None` if no queue of these replicas holds the message.
pub(crate) async fn body_in(
    node: &InspectionContext,
    replicas: Replicas,
    id: MessageId,
) -> Option<Result<String, String>> {
    let (replica, _, message) = find(node, replicas, id).await?;
    let content = replica.content_of(message.content).await;
    Some(content.map(|content| String::from_utf8_lossy(&content.body).into_owned()))
}

/// The places where this node finds a message that no queue holds under its id.
#[derive(Default)]
struct OtherLocations {
    /// The replica and the index of the log entry that contain the message's content.
    entry: Option<(Arc<LeaderService>, u64)>,
    copies: Vec<String>,
    on_its_way_to: Vec<String>,
}

async fn find_other_locations(node: &InspectionContext, id: MessageId) -> OtherLocations {
    let mut found = OtherLocations::default();
    for service in node.groups.with_queues() {
        let group = &service.group;
        let log_search = group.search_sent_messages(MAX_RECENT_ENTRIES, MAX_DELIVERIES, |sent, _| sent == id);
        let sent = log_search.await.map_or_default(|log_search| log_search.found);
        // A message that was moved back from a dead-letter queue also shares its content, but is not a copy.
        let published = sent.iter().filter(|it| matches!(it.to, Destination::Topic(_)));
        let locations: BTreeSet<ContentLocation> = published.map(|it| it.location).collect();
        let mut index = sent.iter().rfind(|it| !it.is_from_channel).map(|it| it.location.index);
        let state = group.read(Clone::clone);
        let search = move || {
            let holders = if locations.is_empty() { BTreeMap::new() } else { state.holders(&locations) };
            let waiting = state.in_channels().filter(|it| it.id() == id);
            let waiting = waiting.flat_map(|it| it.destinations().map(move |to| (it.content(), to.name.clone())));
            (holders, waiting.collect::<Vec<_>>())
        };
        let (holders, waiting) = node.world.compute(search).await.unwrap_or_default();
        let queues = holders.into_values().flatten().filter(|it| !it.is_outbox());
        found.copies.extend(queues.map(|queue| queue.name));
        for (content, to) in waiting {
            index.get_or_insert(content.index);
            found.on_its_way_to.push(to);
        }
        if found.entry.is_none() {
            if index.is_none() {
                index = entry_that_sent(group, id).await;
            }
            found.entry = index.map(|index| (service.clone(), index));
        }
    }
    // A message stays in the channel between two groups for a moment after it has arrived, and must not be listed twice.
    let arrived: BTreeSet<&String> = found.copies.iter().collect();
    found.on_its_way_to.retain(|to| !arrived.contains(to));
    found
}

/// The state of the message on this node. Indexes are those of its group.
pub(super) async fn trace_of(node: &InspectionContext, id: MessageId) -> Trace {
    let found = find(node, node.groups.with_queues(), id).await;
    let OtherLocations { entry, copies, on_its_way_to } = match &found {
        Some((service, _, message)) => {
            OtherLocations { entry: Some((service.clone(), message.content.index)), ..OtherLocations::default() }
        }
        None => find_other_locations(node, id).await,
    };
    let (service, index) = entry.unzip();
    let service = service.unwrap_or_else(|| node.groups.of_cluster().clone());
    let group = &service.group;
    let events = events_in_all_groups(node, id, found.is_some()).await;
    let stamp = group.time().now();
    let now = group.read(|state| state.queue_time(stamp));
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
        entry: index.map(|index| EntryPosition {
            index,
            durable: index <= durable_index,
            committed: index <= status.committed_index,
            applied: index <= status.applied_index,
        }),
        copies,
        on_its_way_to,
        group: group.id().0,
        queue: found.as_ref().map(|(_, queue, _)| queue.name.clone()),
        message: found.map(|(_, _, message)| shown_at(now, &message)),
        events,
        life_now_millis: stamp.0,
    }
}

/// The events of a message that this node has recorded as the leader of any group, and the time since when they are known.
/// They include the calls of functions that were reported to this node.
async fn events_in_all_groups(node: &InspectionContext, id: MessageId, is_held: bool) -> NodeEvents {
    let replicas = node.groups.with_queues();
    // The states are read before the events, so that if a message has left an outbox, the event with the reason is
    // found.
    let states: Vec<_> = replicas.iter().map(|it| it.group.read(Clone::clone)).collect();
    let search = move || {
        let names = SubscriberNames::in_all(&states);
        let is_waiting_in = |outbox: &&_| !is_held && states.iter().any(|it| has_copy(it, outbox, id));
        let waits_for = names.outboxes().filter(is_waiting_in).map(|it| names.of(it)).collect();
        (names, waits_for)
    };
    let (names, waits_for) = node.world.compute(search).await.unwrap_or_default();
    let mut timeline = Vec::new();
    let mut since = node.started;
    for replica in replicas {
        let group = &replica.group;
        let message_counters = &replica.statistics.message_counters;
        let history = message_counters.events.of(id);

        let held_at = is_held.then(|| group.time().now());
        timeline.extend(timeline_of(id, &history, held_at, &names));
        since = since.max(history.since.unwrap_or(since));
    }
    timeline.extend(node.functions.timeline_of(id));
    NodeEvents { life: TimelineEvent::merged(timeline, None), life_since_millis: Some(since.0), waits_for }
}

/// Whether an outbox holds a copy of the published message with this id.
fn has_copy(state: &zonemq_queue::state::State, outbox: &QueueKey, id: MessageId) -> bool {
    let mut after = None;
    while let Some(page) = state.peek(outbox, after, SEARCH_STEP)
        && let Some(last) = page.last()
    {
        if page.iter().flat_map(|it| &it.notification).any(|it| it.id == id) {
            return true;
        }
        after = Some(last.key);
    }
    false
}

/// `GET /admin/messages/{id}/body`: the whole body, as a file.
pub(super) async fn body(
    State(node): State<Arc<InspectionContext>>,
    Path(id): Path<String>,
) -> Result<Response, Refusal> {
    let id = message_id(&id)?;

    let question = GroupQuery::Body(id);
    let mut parts = question.ask_all(&node.dispatcher, |replicas| body_in(&node, replicas, id)).await;
    let Some(body) = parts.iter_mut().flatten().find_map(Option::take) else {
        complete(parts)?;
        return Err(Refusal::not_found(format!("no queue holds the message {id}")));
    };
    let body = body.map_err(Refusal::not_found)?;
    let disposition = format!("attachment; filename=\"{id}.txt\"");
    let headers = [
        (header::CONTENT_TYPE, "application/octet-stream"),
        (header::CONTENT_DISPOSITION, disposition.as_str()),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ];
    Ok((headers, body).into_response())
}

/// The index of the recent log entry that sent a message. The summary of an entry lists only its first messages.
async fn entry_that_sent(group: &Group, id: MessageId) -> Option<u64> {
    let id = id.to_string();
    let entries = group.last_entries(MAX_RECENT_ENTRIES).await.ok()?;
    let has_sent_message = |kind: &EntryKind| match kind {
        EntryKind::Batch { message_ids, .. } => message_ids.contains(&id),
        EntryKind::Blank | EntryKind::Membership { .. } | EntryKind::Unreadable { .. } => false,
    };
    let entry = entries.iter().find(|entry| has_sent_message(&entry.kind));
    entry.map(|entry| entry.index)
}

#[cfg(test)]
mod tests {
    use axum::http::StatusCode;

    use super::*;

    #[test]
    fn message_id_is_parsed_in_its_printed_form() {
        let id = MessageId(0x123e_4567_e89b_42d3_a456_4266_1417_4000);
        assert_eq!(message_id(&id.to_string()), Ok(id));
        for wrong in ["", "123", "123e4567-e89b-42d3-a456-42661417400g", "é"] {
            let Refusal { status, why, .. } = message_id(wrong).unwrap_err();
            assert_eq!(status, StatusCode::BAD_REQUEST);
            assert!(why.contains("looks like"), "{why}");
        }
    }
}
