//! Which queues a publish will reach, as the leader asks before it proposes one.

use std::collections::BTreeMap;

use zonemq_queue::cluster::rules::RulesVersion;
use zonemq_queue::command::Command;
use zonemq_queue::testing::{LoggedState, create_queue, message, queue_key, topic_key};
use zonemq_queue::topics::command::{Part, Publication, TopicCommand};
use zonemq_queue::topics::subscription::{Filter, FilterScope, SubscriptionOptions};

#[test]
fn queues_expect_only_the_messages_that_their_filters_match() {
    let (mut logged, topic) = (LoggedState::new(RulesVersion::NEWEST), topic_key("t"));
    let create = TopicCommand::Create {
        topic: topic.clone(),
        attributes: BTreeMap::new(),
        tags: BTreeMap::new(),
    };
    logged.execute(Command::Topic(Box::new(create))).unwrap();
    for name in ["all", "a", "b", "idle"] {
        let scope = FilterScope::MessageBody;
        let filter = Filter::parse(&format!(r#"{{"to":["{name}"]}}"#), scope).unwrap();
        let subscribe = TopicCommand::Subscribe {
            topic: topic.clone(),
            queue: queue_key(name),
            wanted: Box::new(SubscriptionOptions {
                form: None,
                scope: Some(scope),
                filter: (name != "all").then_some(filter),
            }),
        };
        logged.execute(create_queue(queue_key(name))).unwrap();
        logged.execute(Command::Topic(Box::new(subscribe))).unwrap();
    }
    let messages = ["a", "idle", "a"].map(|to| Publication {
        message: message(format!(r#"{{"to":"{to}"}}"#)),
        part: Part::Message,
    });
    let matching = logged
        .state
        .matching_queues(&topic, &messages, |it| it.name != "idle");
    let expected = [("a", 2), ("all", 3)].map(|(name, count)| (queue_key(name).into(), count));
    assert_eq!(matching.collect::<BTreeMap<_, _>>(), expected.into());
}
