//! `/admin/queues/{name}/messages`: peeks at the messages of a queue, and searches them. Nothing is received, hidden,
//! counted or deleted, and no log entry is written.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use axum::http::Uri;
use serde_json::{Value, json};
use zonemq_admin::messages::{Peeked, Tally};
use zonemq_edge::refusal::Refusal;
use zonemq_edge::url_query::{number_in, text_in};
use zonemq_queue::ids::{MessageKey, QueueKey};
use zonemq_world::World;

use super::context::InspectionContext;
use super::message_search::Search;
use super::shown_message::with_content;
use super::{channel_messages, message_groups};
use crate::cluster_query::group_queries::{GroupQuery, Unanswered};
use crate::cluster_query::large_views::bytes_in_view;
use crate::cluster_query::left_out::{LeftOut, lacks_partition};
use crate::cluster_query::queue_key::queue_named;
use crate::cluster_query::queue_query::PeekQuery;
use crate::leader::service::LeaderService;

const DEFAULT_MESSAGES: usize = 20;
const MAX_MESSAGES: usize = 100;
/// Once the listed messages of one partition have this size, its further messages are listed without their bodies.
const MAX_BODIES_BYTES: usize = 2 << 20;
/// A search, or a count of message groups, stops after this many messages of one partition. The next request can continue
/// from there.
const MAX_SEARCHED: usize = 10_000;
/// A search also stops after it has read this many bytes of one partition.
const MAX_SEARCHED_BYTES: usize = 64 << 20;
const NOT_INCLUDED: &str = "not included: the response has reached its size limit";

/// `GET /admin/queues/{name}/messages?limit=N`. Add `&region=REGION&account=ACCOUNT` if there are several queues of this
/// name, `&search=TEXT` to search, `&after=N` to continue, and `&envelope` for the SNS envelopes. Without `search` and
/// `after`, the response also lists the messages that are stuck between groups, as `in_channels`.
pub(super) async fn peek(
    State(node): State<Arc<InspectionContext>>,
    Path(name): Path<String>,
    uri: Uri,
) -> Result<Json<Value>, Refusal> {
    let search = text_in(&uri, "search").filter(|text| !text.is_empty());
    let query = PeekQuery {
        limit: number_in(&uri, "limit", DEFAULT_MESSAGES)?.min(MAX_MESSAGES),
        after: match text_in(&uri, "after") {
            Some(_) => Some(MessageKey(number_in(&uri, "after", 0)?)),
            None => None,
        },
        search: search.map(|text| text.to_lowercase()),
        envelope: text_in(&uri, "envelope").is_some_and(|it| it != "false"),
    };
    let queue = queue_named(&node.dispatcher, &node.config, &name, &uri).await?;
    let missing = || Refusal::not_found(format!("there is no queue {name}"));
    let mut peeked = peek_all(&node, &queue, &query).await?.ok_or_else(missing)?;
    if query.after.is_none() && query.search.is_none() {
        peeked["in_channels"] = json!(channel_messages::of_queue(&node, &queue, query.limit).await);
    }
    Ok(Json(peeked))
}

/// Peeks at the partitions of a queue one after the other, which is the order of their message keys. Partitions that cannot
/// be read are skipped, and named in the response. Returns `None` if the queue does not exist.
async fn peek_all(node: &InspectionContext, queue: &QueueKey, query: &PeekQuery) -> Result<Option<Value>, Unanswered> {
    let mut routes = node.groups.routes_to_partitions(queue);
    let first = query.after.and_then(MessageKey::partition);
    let first = routes.iter().position(|it| first.is_some_and(|first| it.id.0 == first.0));
    let mut merged = None::<Value>;
    let mut remaining_query = query.clone();
    let mut left_out = LeftOut::none_of(routes.len());
    let mut tally = None::<Tally>;
    let mut routes = routes.split_off(first.unwrap_or(0)).into_iter();
    for route in routes.by_ref() {
        let question = GroupQuery::Peek(queue.clone(), remaining_query.clone());
        let part = question.ask(&node.dispatcher, route, |replica| peek_in(node, replica, queue, &remaining_query));
        let is_current =
            || node.groups.serves(route) && route.local_service().is_none_or(|it| it.has_applied_its_log());
        let mut part = match part.await {
            Ok(Some(part)) => part,
            Ok(None) if left_out.partitions == 1 || is_current() => continue,
            Ok(None) | Err(_) => {
                left_out.groups.insert(route.id.0);
                continue;
            }
        };
        let found = part["messages"].as_array_mut().map_or_default(std::mem::take);
        if let Ok(next) = serde_json::from_value(part["tally"].take()) {
            match &mut tally {
                Some(tally) => tally.add(next),
                None => tally = Some(next),
            }
        }
        remaining_query.limit -= found.len().min(remaining_query.limit);
        let searched = |it: &Value| it["searched"].as_u64().unwrap_or(0);
        let searched_before = merged.as_ref().map_or(0, searched);
        let merged = merged.get_or_insert_with(|| part.clone());
        if let Some(messages) = merged["messages"].as_array_mut() {
            messages.extend(found);
        }
        merged["searched"] = json!(searched_before + searched(&part));
        merged["more"] = part["more"].take();
        merged["last"] = part["last"].take();
        // The position in this partition is before all keys of the next one.
        remaining_query.after = merged["last"].as_u64().map(MessageKey);
        if merged["more"] == true {
            break;
        }
    }
    if let Some((merged, mut tally)) = merged.as_mut().zip(tally) {
        tally.is_complete &= routes.next().is_none() && left_out.groups.is_empty();
        merged["tally"] = json!(tally);
    }
    if left_out.groups.is_empty() {
        return Ok(merged);
    }
    let Some(mut merged) = merged else {
        return Err(Unanswered(Vec::from_iter(left_out.groups)));
    };
    merged["incomplete"] = json!(left_out.to_string());
    merged["skipped_groups"] = json!(left_out.groups);
    Ok(Some(merged))
}

/// Peeks at one local replica. Returns `None` if the queue does not exist, or this replica does not know its partition yet.
pub(crate) async fn peek_in(
    node: &InspectionContext,
    replica: Arc<LeaderService>,
    queue: &QueueKey,
    query: &PeekQuery,
) -> Option<Value> {
    if lacks_partition(&node.groups, &replica, queue) {
        return None;
    }
    let group = &replica.group;
    let limit = query.limit;
    let mut last = query.after;
    let search = query.search.clone().map(Search::new);
    let applied_index = group.status().applied_index;
    let now = group.time().now();
    let now = group.read(|state| state.queue_time(now));
    let peek_page = |after, limit| group.read(|state| state.peek(queue, after, limit));
    let links = query.envelope.then(|| node.config.links(None));
    let mut messages = Vec::new();
    let mut tally = Tally::default();
    let mut searched = 0;
    let mut read_bytes = 0;
    let mut body_bytes_shown = 0;
    // A search goes on when its page is full, to count the other matches.
    let max_examined = search.as_ref().map_or(limit, |_| MAX_SEARCHED);
    let mut counted_until = last;
    'all: while tally.messages < max_examined {
        let page = peek_page(counted_until, MAX_MESSAGES.min(max_examined - tally.messages))?;
        if page.is_empty() {
            break;
        }
        for message in page {
            tally.messages += 1;
            counted_until = Some(message.key);
            let is_on_page = messages.len() < limit;
            if is_on_page {
                searched = tally.messages;
                last = counted_until;
            }
            let mut content = if body_bytes_shown < MAX_BODIES_BYTES || search.is_some() {
                replica.content_of(message.content).await
            } else {
                Err(NOT_INCLUDED.to_owned())
            };
            let size = content.as_ref().map_or(0, bytes_in_view);
            read_bytes += size;
            let is_match = |search: &Search| search.matches(&message, content.as_ref().ok());
            let is_match = search.as_ref().is_none_or(is_match);
            tally.matching += usize::from(is_match);
            if is_match && is_on_page {
                if body_bytes_shown >= MAX_BODIES_BYTES {
                    content = Err(NOT_INCLUDED.to_owned());
                }
                body_bytes_shown += size;
                messages.push(with_content(now, &message, content, links.as_ref()));
            }
            if read_bytes >= MAX_SEARCHED_BYTES {
                break 'all;
            }
        }
    }
    tally.is_complete = peek_page(counted_until, 1)?.is_empty();
    let tally = if search.is_some() {
        Some(tally)
    } else if queue.is_fifo() {
        let state = group.read(Clone::clone);
        let queue = queue.clone();
        let after = query.after;
        let count = move || message_groups::count(&state, &queue, after, MAX_SEARCHED, now);
        node.world.compute(count).await.flatten()
    } else {
        None
    };
    Some(json!(Peeked {
        more: !peek_page(last, 1)?.is_empty(),
        tally,
        queue: queue.name.clone(),
        node: node.config.id,
        applied_index,
        now_millis: now.0,
        messages,
        searched,
        last: last.map(|key| key.0),
        ..Peeked::default()
    }))
}
