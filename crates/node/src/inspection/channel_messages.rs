//! Shows the messages that are stuck on their way to or from a queue. A message whose destination is in another queue
//! group, such as a dead letter or a topic's copy, waits in a *channel* until that group has accepted it. It is *overdue*
//! once it has waited longer than `LONGEST_WAIT`.

use zonemq_admin::messages::ChannelMessage;
use zonemq_queue::channels::InChannel;
use zonemq_queue::ids::QueueKey;
use zonemq_queue::message::ContentLocation;
use zonemq_queue::state::State;
use zonemq_queue::time::Millis;
use zonemq_world::{World, millis};

use super::context::InspectionContext;
use crate::cluster_query::group_queries::{GroupQuery, Replicas};
use crate::leader::arrivals::LONGEST_WAIT;

/// Bodies are truncated to this many characters.
const BODY_CHARS: usize = 1_000;

/// Up to `limit` overdue messages to or from a queue, from all groups that answer, the longest waiting first.
pub(super) async fn of_queue(node: &InspectionContext, queue: &QueueKey, limit: usize) -> Vec<ChannelMessage> {
    if !node.groups.is_sharded() {
        return Vec::new();
    }
    let question = GroupQuery::InChannels(queue.clone(), limit);
    let parts = question.ask_all(&node.dispatcher, |replicas| waiting_in(node, replicas, queue, limit));
    let mut all: Vec<ChannelMessage> = parts.await.into_iter().flatten().flatten().collect();
    all.sort_by_key(|message| std::cmp::Reverse(message.waited_millis));
    all.truncate(limit);
    all
}

/// The overdue messages to or from a queue in these local replicas, up to `limit` for each.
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
        // Search a clone of the state, so that requests are not blocked.
        let state = group.read(Clone::clone);
        let queue = queue.clone();
        let now = group.time().now();
        let search = move || overdue(&state, &queue, now).take(limit).collect::<Vec<_>>();
        for (mut message, location) in node.world.compute(search).await.unwrap_or_default() {
            let content = replica.content_of(location).await.ok();
            message.body = content.map(|it| String::from_utf8_lossy(&it.body).chars().take(BODY_CHARS).collect());
            all.push(message);
        }
    }
    all
}

fn overdue(state: &State, queue: &QueueKey, now: Millis) -> impl Iterator<Item = (ChannelMessage, ContentLocation)> {
    let is_overdue = move |it: &InChannel<'_>| now.millis_since(it.since()) > millis(LONGEST_WAIT);
    let found = state.in_channels().filter(is_overdue).filter(|it| it.concerns(queue));
    found.map(move |it| {
        // A published message may be for several queues. Show the requested queue as its destination if it is one of them.
        let to = it.destinations().find(|to| *to == queue).or(it.destinations().next());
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
