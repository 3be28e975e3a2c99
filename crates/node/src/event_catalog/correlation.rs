//! `/admin/correlations/{id}`: the recent CloudEvents with the same `correlationid`, across topics and queues. Each names
//! the event that caused it as its `causationid`.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use axum::http::Uri;
use zonemq_admin::messages::{CloudEvent, CorrelationTrace, Event};
use zonemq_edge::refusal::Refusal;
use zonemq_edge::url_query::text_in;
use zonemq_queue::message::Content;
use zonemq_raft::{Destination, FoundMessage, Group, LogSearch};
use zonemq_world::World;

use super::context::CatalogContext;
use crate::cluster_query::group_queries::{GroupQuery, Replicas, complete};

/// The number of recent log entries that are searched in each group.
const SEARCHED_ENTRIES: u64 = 50_000;
/// The maximum number of events in a trace. The latest ones are kept.
const MAX_EVENTS: usize = 200;

/// Parses a message as a CloudEvent. Returns `None` if that fails, as for a body that is not JSON.
fn cloud_event(content: &Content) -> Option<CloudEvent> {
    serde_json::from_slice(&content.body).ok()
}

/// Whether a message is part of a trace: the first event has `correlation_id` as its `id`, the others as `correlationid`.
fn belongs_to(correlation_id: &str, content: &Content) -> bool {
    let text = std::str::from_utf8(&content.body).unwrap_or_default();
    // The substring search spares most messages the parsing.
    text.contains(correlation_id)
        && cloud_event(content)
            .is_some_and(|event| [event.id, event.correlationid].contains(&Some(correlation_id.to_owned())))
}

pub(super) async fn trace(
    State(node): State<Arc<CatalogContext>>,
    Path(correlation_id): Path<String>,
    uri: Uri,
) -> Result<Json<CorrelationTrace>, Refusal> {
    let correlation_id = text_in(&uri, "id").unwrap_or(correlation_id);
    let question = GroupQuery::Correlation(correlation_id.clone());
    let parts = question.ask_all(&node.dispatcher, |replicas| trace_in(&node, replicas, correlation_id.clone()));
    let parts = complete(parts.await)?;
    let mut trace = CorrelationTrace { correlation_id, ..CorrelationTrace::default() };
    for part in parts {
        let part = part.map_err(|why| Refusal::internal(format!("the log cannot be read: {why}")))?;
        trace.events.extend(part.events);
        trace.since_millis = trace.since_millis.max(part.since_millis);
    }
    trace.events.sort_by_key(|event| event.at_millis);
    trace.events = merge_copies(trace.events);
    trace.events.drain(..trace.events.len().saturating_sub(MAX_EVENTS));
    Ok(Json(trace))
}

/// Merges events with the same message id into the first one. A published event is in the log of each group that has a
/// subscribed queue.
fn merge_copies(events: Vec<Event>) -> Vec<Event> {
    let mut merged: Vec<Event> = Vec::new();
    for event in events {
        match merged.iter_mut().find(|it| it.message_id == event.message_id) {
            Some(first) => first.held_by.extend(event.held_by),
            None => merged.push(event),
        }
    }
    merged
}

/// The events with this correlation id in the recent log entries of some groups.
pub(crate) async fn trace_in(
    node: &CatalogContext,
    replicas: Replicas,
    correlation_id: String,
) -> Result<CorrelationTrace, String> {
    let mut trace = CorrelationTrace { correlation_id, ..CorrelationTrace::default() };
    for replica in replicas {
        add_events(node, &replica.group, &mut trace).await?;
    }
    Ok(trace)
}

/// Adds the trace's events from the last [`SEARCHED_ENTRIES`] log entries of one group.
async fn add_events(node: &CatalogContext, group: &Group, trace: &mut CorrelationTrace) -> Result<(), String> {
    let is_wanted = |_, content: &mut Content| {
        let is_found = node.encryption.decrypt(content).is_ok() && belongs_to(&trace.correlation_id, content);
        if is_found {
            // The search keeps what it finds, and the trace needs only the event's metadata.
            content.body = serde_json::to_vec(&cloud_event(content)).unwrap_or_default().into();
            content.attributes.clear();
        }
        is_found
    };
    let log_search = group.search_sent_messages(SEARCHED_ENTRIES, MAX_EVENTS, is_wanted).await;
    let LogSearch { found, since } = log_search.map_err(|error| error.to_string())?;
    let locations = found.iter().map(|sent| sent.location).collect();
    // Search a clone of the state, so that requests are not blocked. Cloning is cheap, since clones share their memory.
    let state = group.read(Clone::clone);
    let holders = node.world.compute(move || state.holders(&locations)).await;
    let mut holders = holders.ok_or("the search for queues failed")?;
    trace.events.extend(found.into_iter().map(|sent| {
        let held_by = holders.remove(&sent.location).unwrap_or_default();
        event(sent, held_by.into_iter().map(|queue| queue.name).collect())
    }));
    trace.since_millis = trace.since_millis.max(since.map(|at| at.0));
    Ok(())
}

fn event(sent: FoundMessage, held_by: Vec<String>) -> Event {
    let (sent_to, name) = match sent.to {
        Destination::Queue(queue) => ("queue", queue.name),
        Destination::Topic(topic) => ("topic", topic.name),
    };
    Event {
        at_millis: sent.at.0,
        message_id: sent.id.to_string(),
        sent_to: sent_to.to_owned(),
        name,
        says: cloud_event(&sent.content).unwrap_or_default(),
        held_by,
    }
}
