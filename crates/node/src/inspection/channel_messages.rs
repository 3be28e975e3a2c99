//! Messages that are on their way to or from a queue, and wait in a channel between two queue groups.

use zonemq_admin::messages::ChannelMessage;
use zonemq_queue::channels::InChannel;
use zonemq_queue::ids::QueueKey;
use zonemq_queue::message::ContentLocation;
use zonemq_queue::state::State;
use zonemq_queue::time::Millis;
use zonemq_raft::timing::millis;
use zonemq_world::World;

use super::context::InspectionContext;
use crate::cluster_query::group_queries::{GroupQuery, Replicas};
use crate::leader::arrivals::LONGEST_WAIT;

/// Longer bodies are truncated.
const BODY_CHARS: usize = 1_000;

/// Those that have waited longest, in all groups that answer.
pub(super) async fn of_queue(
    node: &InspectionContext,
    queue: &QueueKey,
    limit: usize,
) -> Vec<ChannelMessage> {
    if !node.groups.is_sharded() {
        return Vec::new();
    }
    let question = GroupQuery::InChannels(queue.clone(), limit);
    let parts = question.ask_all(&node.router, |replicas| {
        waiting_in(node, replicas, queue, limit)
    });
    let mut all: Vec<ChannelMessage> = parts.await.into_iter().flatten().flatten().collect();
    all.sort_by_key(|message| std::cmp::Reverse(message.waited_millis));
    all.truncate(limit);
    all
}

/// Up to `limit` of each of these groups.
pub(crate) async fn waiting_in(
    node: &InspectionContext,
    replicas: Replicas,
    queue: &QueueKey,
    limit: usize,
) -> Vec<ChannelMessage> {
    let mut all = Vec::new();
    for replica in &replicas {
        let group = &replica.group;
        if group.read(State::messages_in_channels) == 0 {
            continue;
        }
        // On a clone, so that requests are not blocked.
        let (state, queue, now) = (group.read(Clone::clone), queue.clone(), group.time().now());
        let search = move || overdue(&state, &queue, now).take(limit).collect::<Vec<_>>();
        for (mut message, place) in node.world.compute(search).await.unwrap_or_default() {
            let content = replica.content_of(place).await.ok();
            message.body = content.map(|it| {
                String::from_utf8_lossy(&it.body)
                    .chars()
                    .take(BODY_CHARS)
                    .collect()
            });
            all.push(message);
        }
    }
    all
}

fn overdue(
    state: &State,
    queue: &QueueKey,
    now: Millis,
) -> impl Iterator<Item = (ChannelMessage, ContentLocation)> {
    let is_overdue = move |it: &InChannel<'_>| now.millis_since(it.since()) > millis(LONGEST_WAIT);
    let found = state
        .in_channels()
        .filter(is_overdue)
        .filter(|it| it.concerns(queue));
    found.map(move |it| {
        // A published message is for several queues, and this is one of them.
        let to = it
            .destinations()
            .find(|to| *to == queue)
            .or(it.destinations().next());
        let message = ChannelMessage {
            id: it.id().to_string(),
            from: it.origin().to_owned(),
            to: to.unwrap_or(queue).name.clone(),
            waited_millis: now.millis_since(it.since()),
            body: None,
        };
        (message, it.content())
    })
}
