//! Which queue a request to `/admin/queues/{name}` means.

use axum::http::{StatusCode, Uri};
use zonemq_queue::ids::QueueKey;
use zonemq_world::World;

use super::url_query::text_in;
use crate::node_state::NodeState;

/// The queue with this name. If there are several, it is the one of the default account and region, or the one that the
/// request names.
pub(super) fn queue_named<W: World>(
    node: &NodeState<W>,
    name: &str,
    uri: &Uri,
) -> Result<QueueKey, (StatusCode, String)> {
    let refused = |sentence| Err((StatusCode::NOT_FOUND, sentence));
    let (account, region) = (text_in(uri, "account"), text_in(uri, "region"));
    let preferred = QueueKey {
        account: account.as_ref().unwrap_or(&node.defaults.account).clone(),
        region: region.as_ref().unwrap_or(&node.defaults.region).clone(),
        name: name.to_owned(),
    };
    let exists = |key: &QueueKey| {
        let found = node
            .groups
            .of_queue(key)
            .group
            .read(|state| state.statistics_of(key).is_some());
        found && !key.is_outbox()
    };
    if exists(&preferred) {
        return Ok(preferred);
    }
    let is_or_any = |wanted: &Option<String>, value: &String| {
        wanted.as_ref().is_none_or(|wanted| wanted == value)
    };
    let is_meant = |key: &&QueueKey| {
        key.name == name
            && !key.is_outbox()
            && is_or_any(&account, &key.account)
            && is_or_any(&region, &key.region)
    };
    let mut found: Vec<QueueKey> = Vec::new();
    for service in node.groups.with_queues() {
        service
            .group
            .read(|state| found.extend(state.queue_keys().filter(is_meant).cloned()));
    }
    match found.len() {
        0 => refused(format!("there is no queue {name} on this node\n")),
        1 => Ok(found.swap_remove(0)),
        _ => {
            let places = found.iter();
            let places = places.map(|key| format!("{} of account {}", key.region, key.account));
            let places: Vec<String> = places.collect();
            refused(format!(
                "there are several queues {name}: in {}. Name the region and the account\n",
                places.join(", ")
            ))
        }
    }
}
