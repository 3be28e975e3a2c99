//! Finds the queues, topics and settings that are stored but are not in the queue file. They are kept, because a client may
//! have created them. But they may also have been removed from the file, so they are listed when the server starts.

use zonemq_queue::command::{Command, Outcome};
use zonemq_queue::ids::{QueueKey, TopicKey};
use zonemq_queue::queues::attributes::QueueAttributes;
use zonemq_queue::topics::command::{Subscriber, TopicCommand, TopicOutcome};
use zonemq_queue::topics::subscription::{DeliveryFormat, FilterScope};

use crate::api::context::ApiContext;
use crate::api::queue_file::{ask_topics, subscribers};
use crate::config::setup::{Attributes, Definitions, QueueDefinition, TopicDefinition};
use crate::routing::dispatcher::Unavailable;

/// The maximum number of names in one line. Further ones are only counted.
const MAX_SHOWN_NAMES: usize = 20;

/// Returns a line for each queue, topic and subscription with settings that are not in the file, and one each for the
/// queues and the topics that are not in it at all.
pub(super) async fn of(node: &ApiContext, file: &Definitions) -> Result<Vec<String>, Unavailable> {
    let mut lines = Vec::new();
    for (name, queue) in &file.queues {
        let leftovers = queue_leftovers(node, node.default_queue(name), queue).await?;
        lines.extend(line(&format!("queue {name}"), &leftovers));
    }
    for (name, topic) in &file.topics {
        lines.extend(topic_leftovers(node, name, topic).await?);
    }
    let account = &node.defaults.account;
    let region = &node.defaults.region;
    let queues = Command::ListQueues {
        account: account.clone(),
        region: region.clone(),
        prefix: String::new(),
        after: None,
        limit: u16::MAX,
    };
    if let Ok(Outcome::Queues { mut names, .. }) = node.dispatcher.execute(queues, None).await? {
        names.retain(|name| !file.queues.contains_key(name) && file.templates.is_none());
        lines.extend(line("queues", &names));
    }
    let topics = TopicCommand::List { account: account.clone(), region: region.clone(), after: None, limit: u16::MAX };
    // A file of ElasticMQ cannot define topics, so none can have been removed from it.
    if !file.is_of_elasticmq
        && let Some(TopicOutcome::Topics { mut names, .. }) = ask_topics(node, topics).await?
    {
        names.retain(|name| !file.topics.contains_key(name));
        lines.extend(line("topics", &names));
    }
    Ok(lines)
}

fn line(owner: &str, names: &[String]) -> Option<String> {
    let shown = names[..names.len().min(MAX_SHOWN_NAMES)].join(", ");
    match names.len() {
        0 => None,
        1..=MAX_SHOWN_NAMES => Some(format!("{owner}: {shown}")),
        count => Some(format!("{owner}: {shown} and {} more", count - MAX_SHOWN_NAMES)),
    }
}

async fn queue_leftovers(
    node: &ApiContext,
    queue: QueueKey,
    wanted: &QueueDefinition,
) -> Result<Vec<String>, Unavailable> {
    let mut leftovers = Vec::new();
    let describe = Command::GetQueueAttributes { queue: queue.clone() };
    if let Ok(Outcome::Described(stored)) = node.dispatcher.describe_settings(&describe, None).await? {
        let has_attribute = |name: &str| wanted.attributes.contains_key(name);
        let is_wanted = |name: &&str| match *name {
            "RedrivePolicy" if wanted.dead_letters.is_some() => true,
            // Setting a KMS key turns this attribute off implicitly.
            "SqsManagedSseEnabled" if has_attribute("KmsMasterKeyId") => true,
            name => has_attribute(name),
        };
        let set = QueueAttributes::defaults_for(&queue).differences(&stored.attributes);
        leftovers.extend(set.filter(|name| !is_wanted(name)).map(str::to_owned));
    }
    let tags = node.dispatcher.execute(Command::ListQueueTags { queue }, None);
    if let Ok(Outcome::Tags(tags)) = tags.await? {
        let keys = tags.keys().filter(|key| !wanted.tags.contains_key(*key));
        leftovers.extend(keys.map(|key| format!("tag {key:?}")));
    }
    Ok(leftovers)
}

async fn topic_leftovers(node: &ApiContext, name: &str, wanted: &TopicDefinition) -> Result<Vec<String>, Unavailable> {
    let topic = TopicKey {
        account: node.defaults.account.clone(),
        region: node.defaults.region.clone(),
        name: name.to_owned(),
    };
    let mut leftovers = Vec::new();
    let mut lines = Vec::new();
    let describe = TopicCommand::Describe { topic: topic.clone() };
    if let Some(TopicOutcome::Described { attributes, .. }) = ask_topics(node, describe).await? {
        let names = attributes.into_keys();
        leftovers.extend(names.filter(|name| !wanted.attributes.contains_key(name)));
    }
    // A file cannot define e-mail subscriptions, so these are ignored.
    let stored = subscribers(node, &topic).await?;
    for stored in stored.into_iter().filter(|it| !it.is_email()) {
        let queue = &stored.subscription.queue;
        let (subscriber, shown, can_be_in_file) = match &stored.http_endpoint {
            Some(endpoint) => (endpoint.url.unmasked(), endpoint.url.to_string(), true),
            None => (queue.name.as_str(), queue.name.clone(), **queue == node.default_queue(&queue.name)),
        };
        match wanted.subscribers.get(subscriber).filter(|_| can_be_in_file) {
            Some(wanted) => {
                lines.extend(line(
                    &format!("subscription of {shown} to {name}"),
                    &subscription_leftovers(&stored, wanted),
                ));
            }
            None => leftovers.push(format!("subscription of {shown}")),
        }
    }
    lines.splice(..0, line(&format!("topic {name}"), &leftovers));
    Ok(lines)
}

fn subscription_leftovers(stored: &Subscriber, wanted: &Attributes) -> Vec<String> {
    let options = &stored.subscription;
    let settings = [
        ("RawMessageDelivery", options.form == DeliveryFormat::Raw),
        ("FilterPolicy", options.filter.is_some()),
        ("FilterPolicyScope", options.scope != FilterScope::default()),
        ("RedrivePolicy", stored.dead_letter_queue.is_some()),
    ];
    let leftovers = settings.into_iter();
    leftovers.filter(|(name, is_set)| *is_set && !wanted.contains_key(*name)).map(|(name, _)| name.to_owned()).collect()
}
