//! Resolves the queue name in a request to `/admin/queues/{name}` to an account and a region.

use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use axum::http::Uri;
use futures_util::future::join_all;
use tokio::time::timeout;
use zonemq_edge::refusal::Refusal;
use zonemq_edge::url_query::text_in;
use zonemq_queue::ids::QueueKey;
use zonemq_queue::state::State;

use super::group_queries::{GroupQuery, complete};
use super::left_out::{is_spread, lacks_partition};
use super::names;
use crate::config::NodeConfig;
use crate::leader::service::LeaderService;
use crate::mistakes::Named;
use crate::routing::dispatcher::Dispatcher;

/// How long a node waits to catch up with a leader, before it answers from its own replicas, which may be stale.
pub(crate) const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(1);

/// Finds the queue that a request means by `name`. The parameters `account` and `region` narrow the search. The default
/// account and region are preferred; otherwise the name must be unique.
pub(crate) async fn queue_named(
    dispatcher: &Dispatcher,
    config: &NodeConfig,
    name: &str,
    uri: &Uri,
) -> Result<QueueKey, Refusal> {
    let account = text_in(uri, "account");
    let region = text_in(uri, "region");
    let preferred = QueueKey {
        account: account.as_ref().unwrap_or(&config.account).clone(),
        region: region.as_ref().unwrap_or(&config.region).clone(),
        name: name.to_owned(),
    };
    let route = dispatcher.groups.route_to_queue(&preferred);
    let question = GroupQuery::QueuesNamed(name.to_owned());
    let has_preferred = |state: &State| state.statistics_of(&preferred).is_some();
    let exists = match route.local_service() {
        Some(replica) => {
            (replica.group.read(has_preferred) && !preferred.is_outbox())
                || lacks_partition(&dispatcher.groups, &replica, &preferred)
        }
        None => question
            .ask(dispatcher, route, |it| ready(named_in(&[it], name)))
            .await
            .is_ok_and(|all| all.contains(&preferred)),
    };
    // A spread queue's other partitions work while its home group, which would confirm that it exists, is down.
    if exists || (!dispatcher.groups.serves(route) && is_spread(&dispatcher.groups, &preferred)) {
        return Ok(preferred);
    }
    // A follower may not have applied a `CreateQueue` that the leader has just acknowledged.
    let replicas = dispatcher.groups.with_queues();
    let current = join_all(replicas.iter().map(|it| dispatcher.until_current(it)));
    let _ = timeout(CATCH_UP_TIMEOUT, current).await;
    let parts = question.ask_all(dispatcher, |replicas| ready(named_in(&replicas, name))).await;
    if parts.iter().flatten().flatten().any(|key| *key == preferred) {
        return Ok(preferred);
    }
    let is_home_silent = parts.iter().any(|it| it.as_ref().is_err_and(|it| it.0.contains(&route.id.0)));
    if is_home_silent && is_spread(&dispatcher.groups, &preferred) {
        return Ok(preferred);
    }
    let mut found = complete(parts)?.concat();
    let matches_filter = |wanted: &Option<String>, value: &String| wanted.as_ref().is_none_or(|wanted| wanted == value);
    found.retain(|key| matches_filter(&account, &key.account) && matches_filter(&region, &key.region));
    match found.len() {
        0 if route.local_service().is_some_and(|it| !it.group.status().knows_committed) => {
            let why = format!(
                "this node cannot tell whether there is a queue {name} before it has heard a leader: see `zonemq status`"
            );
            Err(Refusal::unavailable(why))
        }
        0 => {
            let queue = Named::queue(&preferred);
            let topic = Named { kind: "topic", ..queue.clone() };
            if names::nearest(dispatcher, &topic, None).await == Some(topic) {
                return Err(Refusal::not_found(format!(
                    "there is no queue {name}, but a topic, which keeps no messages: name a queue that \
                     is subscribed to it"
                )));
            }
            let advice = names::advice(dispatcher, &queue).await;
            let advice = advice.map_or_default(|it| format!(". {it}"));
            Err(Refusal::not_found(format!("there is no queue {name}{advice}")))
        }
        1 => Ok(found.swap_remove(0)),
        _ => {
            let locations = found.iter();
            let locations = locations.map(|key| format!("{} of account {}", key.region, key.account));
            let locations: Vec<String> = locations.collect();
            Err(Refusal::not_found(format!(
                "there are several queues {name}: in {}. Name the region and the account",
                locations.join(", ")
            )))
        }
    }
}

/// The queues of this name in some groups.
pub(crate) fn named_in(replicas: &[Arc<LeaderService>], name: &str) -> Vec<QueueKey> {
    let queues_in_replica = |it: &Arc<LeaderService>| it.group.read(|state| state.queues_named(name));
    replicas.iter().flat_map(queues_in_replica).collect()
}
