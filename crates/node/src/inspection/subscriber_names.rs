//! Names subscribers in sentences. The events of a message know only the queue to which a topic has delivered it.

use std::collections::BTreeMap;

use zonemq_queue::ids::QueueKey;

use super::context::InspectionContext;

/// Knows the name of each subscribed function, by its outbox.
#[derive(Debug, Default)]
pub(super) struct SubscriberNames(BTreeMap<QueueKey, String>);

impl SubscriberNames {
    pub(super) fn on(node: &InspectionContext) -> SubscriberNames {
        let mut names = BTreeMap::new();
        for replica in node.groups.with_queues() {
            replica.group.read(|state| {
                names.extend(state.topics().webhooks().filter_map(|it| {
                    let endpoint = it.http_endpoint.filter(|it| it.is_function())?;
                    let (_, name) = endpoint.address().split_once(":function:")?;
                    Some((QueueKey::clone(&it.subscription.queue), name.to_owned()))
                }));
            });
        }
        SubscriberNames(names)
    }

    /// The subscriber whose messages go to this queue: the queue itself, or the function or HTTP endpoint behind an outbox.
    pub(super) fn of(&self, queue: &QueueKey) -> String {
        match self.0.get(queue) {
            Some(function) => format!("the function {function}"),
            None if queue.is_outbox() => format!("the HTTP endpoint of {}", queue.name),
            None => queue.name.clone(),
        }
    }
}
