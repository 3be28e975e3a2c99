//! Finds the names of subscribers for descriptions of events. The events of a message record only the queue to which a
//! topic has delivered it.

use std::collections::BTreeMap;

use zonemq_admin::messages::Subscriber;
use zonemq_queue::ids::QueueKey;
use zonemq_queue::state::State;
use zonemq_queue::topics::endpoint::HttpEndpoint;

/// The subscribers that are not queues, by their outbox: the hidden queue that holds the messages for a subscriber.
#[derive(Debug, Default)]
pub(super) struct SubscriberNames(BTreeMap<QueueKey, Endpoint>);

#[derive(Debug)]
struct Endpoint {
    subscriber: Subscriber,
    is_function: bool,
}

impl SubscriberNames {
    /// Reads all subscriptions of these states.
    pub(super) fn in_all(states: &[State]) -> SubscriberNames {
        let mut names = BTreeMap::new();
        for topics in states.iter().map(State::topics) {
            for (topic, _) in topics.iter() {
                let all = topics.subscriptions_to(topic);
                names.extend(all.filter(|(_, it)| it.queue.is_outbox()).filter_map(|(id, it)| {
                    let endpoint = topics.subscriber(topic, id)?.http_endpoint?;
                    Some((QueueKey::clone(&it.queue), Endpoint::of(&endpoint, id.to_string())))
                }));
            }
        }
        SubscriberNames(names)
    }

    /// The subscriber whose messages go to this queue: the queue itself, or the function or endpoint behind an outbox.
    pub(super) fn of(&self, queue: &QueueKey) -> Subscriber {
        let (name, id) = match self.0.get(queue) {
            Some(endpoint) => return endpoint.subscriber.clone(),
            None if queue.is_outbox() => ("the endpoint of an ended subscription".to_owned(), queue.name.clone()),
            None => (queue.name.clone(), queue.arn()),
        };
        Subscriber { name, id }
    }

    pub(super) fn is_function(&self, outbox: &QueueKey) -> bool {
        self.0.get(outbox).is_some_and(|it| it.is_function)
    }

    pub(super) fn outboxes(&self) -> impl Iterator<Item = &QueueKey> {
        self.0.keys()
    }
}

impl Endpoint {
    fn of(endpoint: &HttpEndpoint, id: String) -> Endpoint {
        let subscriber = match endpoint.url.function().and_then(|arn| arn.split_once(":function:")) {
            Some((_, name)) => Subscriber::function(name, id),
            None => Subscriber { name: endpoint.url.to_string(), id },
        };
        Endpoint { subscriber, is_function: endpoint.is_function() }
    }
}
