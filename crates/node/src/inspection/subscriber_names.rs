//! Names subscribers in sentences. The events of a message know only the queue to which a topic has delivered it.

use std::collections::BTreeMap;

use zonemq_admin::messages::Subscriber;
use zonemq_queue::ids::QueueKey;
use zonemq_queue::state::State;
use zonemq_queue::topics::endpoint::HttpEndpoint;

/// Knows each subscriber that is no queue, by its outbox.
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
                names.extend(
                    all.filter(|(_, it)| it.queue.is_outbox())
                        .filter_map(|(id, it)| {
                            let endpoint = topics.subscriber(topic, id)?.http_endpoint?;
                            Some((
                                QueueKey::clone(&it.queue),
                                Endpoint::of(&endpoint, id.to_string()),
                            ))
                        }),
                );
            }
        }
        SubscriberNames(names)
    }

    /// The subscriber whose messages go to this queue: the queue itself, or the function or endpoint behind an outbox.
    pub(super) fn of(&self, queue: &QueueKey) -> Subscriber {
        let (name, id) = match self.0.get(queue) {
            Some(endpoint) => return endpoint.subscriber.clone(),
            None if queue.is_outbox() => (
                "the endpoint of an ended subscription".to_owned(),
                queue.name.clone(),
            ),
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
        let (address, is_function) = (endpoint.address(), endpoint.is_function());
        let subscriber =
            if let Some((_, name)) = address.split_once(":function:").filter(|_| is_function) {
                Subscriber::function(name, id)
            } else {
                let name = without_credentials(address);
                Subscriber { name, id }
            };
        Endpoint {
            subscriber,
            is_function,
        }
    }
}

/// A URL without its user, its password, and its query, which often holds a token. People paste histories into tickets.
fn without_credentials(url: &str) -> String {
    let Some((scheme, rest)) = url.split_once("://") else {
        return url.to_owned();
    };
    let (rest, query) = rest
        .split_once(['?', '#'])
        .map_or((rest, ""), |(rest, _)| (rest, "?…"));
    let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let host = authority
        .rsplit_once('@')
        .map_or(authority, |(_, host)| host);
    format!("{scheme}://{host}{path}{query}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endpoint_is_named_without_user_password_and_query() {
        for (url, name) in [
            ("http://app:8080/hook", "http://app:8080/hook"),
            ("https://me:p@ss@app/a@b?token=1", "https://app/a@b?…"),
            ("https://token@app", "https://app"),
            ("me@example.com", "me@example.com"),
        ] {
            assert_eq!(without_credentials(url), name);
        }
    }
}
