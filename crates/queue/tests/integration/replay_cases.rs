//! Logs for the [replay](crate::replay) that no script can express. Their hashes are recorded, so a case must never change.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde_json::{Value, json};
use zonemq_queue::channels::GroupCommand;
use zonemq_queue::cluster::access_keys::AccessKeyCommand;
use zonemq_queue::cluster::rules::RulesVersion;
use zonemq_queue::command::{Batch, Command};
use zonemq_queue::ids::{GroupId, QueueKey, TopicKey};
use zonemq_queue::message::NewMessage;
use zonemq_queue::queues::attributes::{AttributeChanges, Change, DeduplicationScope, FifoThroughputLimit};
use zonemq_queue::testing::{self, create_queue, create_queue_with, queue_key, topic_key};
use zonemq_queue::time::Millis;
use zonemq_queue::topics::command::{Part, Publication, TopicCommand};
use zonemq_queue::topics::endpoint::{Endpoint, EndpointAddress, NewSubscriber};
use zonemq_queue::topics::subscription::{Filter, FilterScope, SubscriptionOptions};

use crate::groups::{Entry, Groups, create_topic, subscribe};

type Case = fn(RulesVersion) -> Groups;

pub(crate) const ALL: [(&str, Case); 11] = [
    ("case_access", access),
    ("case_contracts", contracts),
    ("case_decisions", decisions),
    ("case_denials", denials),
    ("case_duplicates", duplicates),
    ("case_filters", filters),
    ("case_full_channel", full_channel),
    ("case_functions", functions),
    ("case_http_endpoints", http_endpoints),
    ("case_nested_contracts", nested_contracts),
    ("case_sessions", sessions),
];

fn apply_in(groups: &mut Groups, group: GroupId, command: Command) {
    let sequence = groups.log.len() as u64;
    // The state remembers refusals too.
    let _ = groups.apply(group, Millis(0), (sequence, 0), command);
}

fn apply(groups: &mut Groups, command: Command) {
    apply_in(groups, groups.home_of(&command), command);
}

/// Logs one batch, with a session for each command. Only the replay applies it.
fn log_together(groups: &mut Groups, group: GroupId, commands: impl Iterator<Item = Command>) {
    let requests = (2..).zip(commands);
    let requests = requests.map(|(session, it)| testing::request(session, 1, 0, it));
    let batch = Batch { stamp: Millis(0), nonce: 0, requests: requests.collect() };
    groups.log.push(Entry::Apply(group, batch));
}

fn about_topic(command: TopicCommand) -> Command {
    Command::Topic(Box::new(command))
}

fn publish(topic: &str, message: NewMessage) -> Command {
    let part = Part::Message;
    Command::Publish { topic: Box::new(topic_key(topic)), messages: vec![Publication { message, part }] }
}

fn subscribe_with(topic: &TopicKey, endpoint: Endpoint, filter: Option<Filter>) -> Command {
    let wanted = SubscriptionOptions { filter, ..SubscriptionOptions::default() };
    about_topic(TopicCommand::SubscribeWith {
        topic: topic.clone(),
        subscriber: Box::new(NewSubscriber { endpoint, wanted, dead_letter_queue: None, delivery_policy: None }),
    })
}

/// A key, and a policy in another partition of AWS, before and after the next rules.
fn access(rules: RulesVersion) -> Groups {
    let mut groups = Groups::new(rules, 0);
    let queue = QueueKey { region: "cn-north-1".to_owned(), ..queue_key("fruit") };
    let allow = |label: &str| Command::AddPermission {
        queue: queue.clone(),
        label: label.to_owned(),
        accounts: vec!["111111111111".to_owned()],
        actions: vec!["SendMessage".to_owned()],
    };
    let key = AccessKeyCommand::Create {
        id: "key".to_owned(),
        user: "shop".to_owned(),
        account: queue.account.clone(),
        sealed_secret: vec![1],
    };
    let removal = AttributeChanges { policy: Some(Change::Remove), ..AttributeChanges::default() };
    for command in [
        Command::AccessKey(Box::new(key)),
        create_queue(queue.clone()),
        allow("first"),
        Command::RaiseRules { to: rules.next() },
        allow("second"),
        Command::SetQueueAttributes { queue: queue.clone(), changes: Box::new(removal) },
        allow("third"),
    ] {
        apply(&mut groups, command);
    }
    groups
}

/// A definition gains an optional property.
fn contracts(rules: RulesVersion) -> Groups {
    extended_contract(rules, |object| json!({"$defs": {"line": object}}))
}

/// An object within `allOf` gains an optional property.
fn nested_contracts(rules: RulesVersion) -> Groups {
    extended_contract(rules, |object| json!({"allOf": [object]}))
}

fn extended_contract(rules: RulesVersion, schema_with: fn(Value) -> Value) -> Groups {
    let mut groups = Groups::new(rules, 0);
    apply(&mut groups, create_topic("news"));
    for properties in [json!({"item": {}}), json!({"count": {}, "item": {}})] {
        let schema = schema_with(json!({"properties": properties}));
        let contract = Some(json!({"version": 0, "mode": "observe", "schema": schema}).to_string());
        apply(&mut groups, about_topic(TopicCommand::SetContract { topic: topic_key("news"), contract }));
    }
    groups
}

/// A publish comes without the leader's decisions about a filter policy.
fn decisions(rules: RulesVersion) -> Groups {
    let mut groups = filters(rules);
    let undecided = publish("news", testing::message("pear"));
    log_together(&mut groups, GroupId::CLUSTER, [undecided].into_iter());
    groups
}

/// A queue has a `Deny` from before the switch to rules 18, and its partitions get their copies after it.
fn denials(rules: RulesVersion) -> Groups {
    let mut groups = Groups::new(rules, 2);
    let queue = queue_key("fruit");
    let policy = Some(Change::Set(json!({"Statement": [{"Effect": "Deny"}]}).to_string()));
    let changes = Box::new(AttributeChanges { policy, ..AttributeChanges::default() });
    let home = groups.directory.group_of_queue(&queue);
    let spread = Command::Group(Box::new(GroupCommand::Spread(queue.clone())));
    for command in [create_queue(queue.clone()), Command::SetQueueAttributes { queue, changes }, spread] {
        apply_in(&mut groups, home, command);
    }
    for group in groups.directory.clone().groups() {
        for to in [17, 18].map(RulesVersion) {
            apply_in(&mut groups, group, Command::RaiseRules { to });
        }
    }
    groups.flush(Millis(0));
    groups
}

/// Topics in two groups publish the same message to one FIFO queue.
fn duplicates(rules: RulesVersion) -> Groups {
    let mut groups = Groups::new(rules, 2);
    let queue = create_queue_with(queue_key("basket.fifo"), AttributeChanges::default());
    apply(&mut groups, queue);
    for topic in ["a.fifo", "b.fifo", "c.fifo", "d.fifo", "e.fifo"] {
        let mut message = testing::message("apple");
        message.message_group = Some("fruit".to_owned());
        message.content.deduplication_id = Some("apple".to_owned());
        apply(&mut groups, create_topic(topic));
        apply(&mut groups, subscribe(topic, "basket.fifo", None));
        apply(&mut groups, publish(topic, message));
    }
    groups.flush(Millis(0));
    groups
}

/// A message without attributes meets `exists: false`.
fn filters(rules: RulesVersion) -> Groups {
    let mut groups = Groups::new(rules, 0);
    let policy = r#"{"colour": [{"exists": false}]}"#;
    let filter = Filter::parse(policy, FilterScope::MessageAttributes).unwrap();
    let queue = Endpoint::Queue(queue_key("fruit"));
    for command in [
        create_queue(queue_key("fruit")),
        create_topic("news"),
        subscribe_with(&topic_key("news"), queue, Some(filter)),
        publish("news", testing::message("apple")),
    ] {
        apply(&mut groups, command);
    }
    groups
}

/// A topic in the home of a spread FIFO queue fills the channel to an owner. Then the queue changes.
fn full_channel(rules: RulesVersion) -> Groups {
    let mut groups = Groups::new(rules, 2);
    let queue = queue_key("basket.fifo");
    let high_throughput = AttributeChanges {
        deduplication_scope: Some(DeduplicationScope::MessageGroup),
        fifo_throughput_limit: Some(FifoThroughputLimit::PerMessageGroupId),
        ..AttributeChanges::default()
    };
    apply(&mut groups, create_queue_with(queue.clone(), high_throughput));
    let home = groups.directory.group_of_queue(&queue);
    let spread = Box::new(GroupCommand::Spread(queue.clone()));
    apply_in(&mut groups, home, Command::Group(spread));
    groups.flush(Millis(0));
    apply(&mut groups, create_topic("basket.fifo"));
    apply(&mut groups, subscribe("basket.fifo", "basket.fifo", None));
    let body = Bytes::from(vec![0; 250 << 10]);
    let large = (0..270).map(|id: u32| {
        let mut message = testing::message(body.clone());
        message.message_group = Some("b".to_owned());
        message.content.deduplication_id = Some(id.to_string());
        publish("basket.fifo", message)
    });
    log_together(&mut groups, home, large);
    let tags = BTreeMap::from([("team".to_owned(), "shop".to_owned())]);
    apply(&mut groups, Command::TagQueue { queue, tags });
    groups
}

/// A function is subscribed, and a message is published before the subscription is confirmed.
fn functions(rules: RulesVersion) -> Groups {
    let mut groups = Groups::new(rules, 0);
    let function = EndpointAddress::of_function("arn:aws:lambda:us-east-1:000000000000:function:mail");
    for command in [
        create_topic("news"),
        subscribe_with(&topic_key("news"), Endpoint::Http(function), None),
        publish("news", testing::message("apple")),
    ] {
        apply(&mut groups, command);
    }
    groups
}

/// An endpoint confirms its subscription by naming a topic of its own group, and one of another group. Then it
/// unsubscribes.
fn http_endpoints(rules: RulesVersion) -> Groups {
    let mut groups = Groups::new(rules, 2);
    let topic = topic_key("news");
    let home = groups.home_of(&create_topic("news"));
    apply(&mut groups, create_topic("news"));
    for number in 0..6 {
        let url = Endpoint::Http(format!("http://shop.example/{number}").as_str().into());
        apply(&mut groups, subscribe_with(&topic, url, None));
    }
    let pending: Vec<_> = groups.by_number[&home].state.topics().webhooks().collect();
    for (number, subscriber) in pending.into_iter().enumerate() {
        let token = subscriber.http_endpoint.expect("it has one").token;
        for named in [topic_key(&format!("other-{number}")), topic.clone()] {
            let confirm = TopicCommand::ConfirmWith { topic: named, token, authenticated_by: None };
            apply_in(&mut groups, home, about_topic(confirm));
        }
        let topic = topic.clone();
        let subscription = subscriber.id;
        let leave = TopicCommand::Unsubscribe { topic, subscription };
        apply(&mut groups, about_topic(leave));
    }
    groups
}

/// More sessions than the first rules keep.
fn sessions(rules: RulesVersion) -> Groups {
    let mut groups = Groups::new(rules, 0);
    let delete = || Command::DeleteQueue { queue: queue_key("none") };
    log_together(&mut groups, GroupId::CLUSTER, (0..10_010).map(|_| delete()));
    apply(&mut groups, delete());
    groups
}
