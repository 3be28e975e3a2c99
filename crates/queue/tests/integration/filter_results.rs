//! A publish obeys the results of filter policies that the leader has logged with it.

use std::assert_matches;
use std::collections::BTreeMap;

use zonemq_queue::cluster::rules::RulesVersion;
use zonemq_queue::command::{Batch, Command, CommandError, Outcome, Reply};
use zonemq_queue::testing::{LoggedState, create_queue, message, queue_key, topic_key};
use zonemq_queue::topics::command::{Part, Publication, SubscriptionChange, TopicCommand};
use zonemq_queue::topics::subscription::{Filter, FilterScope, SubscriptionOptions};

const TOPIC: &str = "t.fifo";

fn policy(to: &str) -> String {
    format!(r#"{{"to":["{to}"]}}"#)
}

/// A FIFO topic without subscriptions.
fn topic(rules: RulesVersion) -> LoggedState {
    let mut logged = LoggedState::new(rules);
    let create = TopicCommand::Create { topic: topic_key(TOPIC), attributes: BTreeMap::new(), tags: BTreeMap::new() };
    logged.execute(Command::Topic(Box::new(create))).unwrap();
    logged
}

/// Subscribes a new queue to the messages for its name. The queue `all` has no filter.
fn subscribe(logged: &mut LoggedState, name: &str) {
    let scope = FilterScope::MessageBody;
    let subscribe = TopicCommand::Subscribe {
        topic: topic_key(TOPIC),
        queue: queue_key(name),
        wanted: Box::new(SubscriptionOptions {
            form: None,
            scope: Some(scope),
            filter: (name != "all").then(|| Filter::parse(&policy(name), scope).unwrap()),
        }),
    };
    logged.execute(create_queue(queue_key(name))).unwrap();
    logged.execute(Command::Topic(Box::new(subscribe))).unwrap();
}

/// A publish with one message for each of these names, and the results of the current policies.
fn publish(logged: &mut LoggedState, names: &[&str]) -> Batch {
    let messages = names.iter().enumerate().map(|(number, to)| {
        let mut message = message(format!(r#"{{"to":"{to}"}}"#));
        message.content.deduplication_id = Some(number.to_string());
        let part = Part::Message;
        Publication { message, part }
    });
    let mut batch =
        logged.next_batch(Command::Publish { topic: Box::new(topic_key(TOPIC)), messages: messages.collect() });
    // Use another session, so that later commands of the test do not mark this request as finished.
    batch.requests[0].id.session.0 += 1;
    logged.evaluate_filters(&mut batch.requests[0]);
    batch
}

fn apply(logged: &mut LoggedState, batch: &Batch) -> Reply {
    logged.apply(batch).0.remove(0)
}

fn visible(logged: &LoggedState) -> Vec<(&str, u64)> {
    let queues = logged.state.queues();
    queues.map(|(key, it)| (&*key.name, it.visible)).collect()
}

#[test]
fn queues_expect_and_get_only_the_messages_that_their_filters_match() {
    let mut logged = topic(RulesVersion::NEWEST);
    for name in ["all", "a", "b"] {
        subscribe(&mut logged, name);
    }
    let mut batch = publish(&mut logged, &["a", "other", "a"]);
    let request = &mut batch.requests[0];
    let Command::Publish { topic, messages } = &mut request.command else {
        panic!("a publish");
    };
    for it in messages.iter_mut() {
        it.message.content.body = "unreadable, like an encrypted body".into();
    }
    let expected = logged.state.matching_queues(topic, messages, request.decisions.as_deref());
    let expected: BTreeMap<_, _> = expected.map(|(it, count)| (&*it.name, count)).collect();
    assert_eq!(expected, [("a", 2), ("all", 3)].into());
    apply(&mut logged, &batch).unwrap();
    assert_eq!(visible(&logged), [("a", 2), ("all", 3), ("b", 0)]);
}

#[test]
fn publish_that_meets_an_untried_policy_changes_nothing_and_succeeds_under_the_same_id() {
    let mut logged = topic(RulesVersion::NEWEST);
    subscribe(&mut logged, "all");
    let mut batch = publish(&mut logged, &["b"]);
    subscribe(&mut logged, "a");
    assert_eq!(apply(&mut logged, &batch), Err(CommandError::FiltersChanged));

    logged.evaluate_filters(&mut batch.requests[0]);
    let topic = topic_key(TOPIC);
    let mut all = logged.state.topics().subscriptions_to(&topic);
    let (subscription, _) = all.find(|(_, it)| it.queue.name == "a").unwrap();
    drop(all);
    let change =
        TopicCommand::SetSubscription { topic, subscription, change: SubscriptionChange::Filter(Some(policy("b"))) };
    logged.execute(Command::Topic(Box::new(change))).unwrap();
    assert_eq!(apply(&mut logged, &batch), Err(CommandError::FiltersChanged));
    assert_eq!(visible(&logged), [("a", 0), ("all", 0)]);

    // The FIFO topic would drop the message if a refused try had used up its deduplication id.
    logged.evaluate_filters(&mut batch.requests[0]);
    assert_matches!(apply(&mut logged, &batch), Ok(Outcome::Sent(_)));
    assert_eq!(visible(&logged), [("a", 1), ("all", 1)]);
}

#[test]
fn before_rules_17_the_state_machine_evaluates_the_policies_on_bodies_in_clear() {
    let mut logged = topic(RulesVersion(16));
    subscribe(&mut logged, "a");
    let mut batch = publish(&mut logged, &["a", "b"]);
    batch.requests[0].decisions = None;
    apply(&mut logged, &batch).unwrap();
    assert_eq!(visible(&logged), [("a", 1)]);
}
