//! Golden bytes of topics, stored and sent.

use std::collections::BTreeMap;
use std::sync::Arc;

use zonemq_queue::ids::{SubscriptionId, TopicKey};
use zonemq_queue::message::SequenceNumber;
use zonemq_queue::testing;
use zonemq_queue::topics::command::{Part, Publication, SubscriptionChange, SubscriptionsOf, TopicCommand, TopicError};
use zonemq_queue::topics::endpoint::{Endpoint, NewSubscriber, Scheme, Token};
use zonemq_queue::topics::subscription::{
    DeliveryFormat, Filter, FilterScope, Heading, Subscription, SubscriptionOptions,
};

use super::*;

fn topic() -> TopicKey {
    TopicKey { account: "0".to_owned(), region: "r".to_owned(), name: "t".to_owned() }
}

fn subscription() -> Subscription {
    let filter = Filter::parse(r#"{"a":[1]}"#, FilterScope::MessageBody);
    Subscription {
        queue: queue().into(),
        form: DeliveryFormat::Envelope,
        scope: FilterScope::MessageBody,
        filter: Some(filter.expect("a policy")),
    }
}

fn publish() -> Command {
    let Command::SendMessages { mut messages, .. } = batch().requests.remove(0).command else {
        panic!("another command");
    };
    let message = NewMessage { delay: None, ..messages.remove(0) };
    Command::Publish {
        topic: Box::new(topic()),
        messages: vec![Publication { message, part: Part::WithSubject("s".to_owned()) }],
    }
}

fn subscriber() -> Box<NewSubscriber> {
    let options = SubscriptionOptions::default();
    Box::new(NewSubscriber::of_queue(queue(), options))
}

#[test]
fn command_variant_numbers_are_stable() {
    let topic = topic();
    let id = SubscriptionId(1);
    let commands = [
        TopicCommand::Create { topic: topic.clone(), attributes: BTreeMap::new(), tags: BTreeMap::new() },
        TopicCommand::Delete { topic: topic.clone() },
        TopicCommand::List { account: String::new(), region: String::new(), after: None, limit: 1 },
        TopicCommand::Describe { topic: topic.clone() },
        TopicCommand::Subscribe { topic: topic.clone(), queue: queue(), wanted: Box::default() },
        TopicCommand::Unsubscribe { topic: topic.clone(), subscription: id },
        TopicCommand::ListSubscriptions { of: SubscriptionsOf::Topic(topic.clone()), after: None, limit: 1 },
        TopicCommand::DescribeSubscription { topic: topic.clone(), subscription: id },
        TopicCommand::SetSubscription {
            topic: topic.clone(),
            subscription: id,
            change: SubscriptionChange::Filter(None),
        },
        TopicCommand::SetAttribute { topic: topic.clone(), name: String::new(), value: None },
        TopicCommand::Tag { topic: topic.clone(), tags: BTreeMap::new() },
        TopicCommand::Untag { topic: topic.clone(), keys: Vec::new() },
        TopicCommand::ListTags { topic: topic.clone() },
        TopicCommand::SubscribeWith { topic: topic.clone(), subscriber: subscriber() },
        TopicCommand::Confirm { token: Token(1) },
        TopicCommand::AddPermission {
            topic: topic.clone(),
            label: String::new(),
            accounts: Vec::new(),
            actions: Vec::new(),
        },
        TopicCommand::RemovePermission { topic: topic.clone(), label: String::new() },
        TopicCommand::SetContract { topic: topic.clone(), contract: None },
        TopicCommand::SubscribeHttpEndpoint {
            topic: topic.clone(),
            subscriber: subscriber(),
            called_at: String::new(),
        },
        TopicCommand::ConfirmWith { topic, token: Token(1), authenticated_by: None },
    ];
    for (number, command) in commands.into_iter().enumerate() {
        let command = Command::Topic(Box::new(command));
        let bytes = encode(&command);
        assert_eq!((usize::from(bytes[0]), usize::from(bytes[1])), (24, number), "{command:?}");
    }
    assert_eq!(encode(&publish())[0], 25);
}

#[test]
fn error_variant_numbers_are_stable() {
    let refusals = [
        TopicError::DoesNotExist,
        TopicError::HasOtherAttributes,
        TopicError::HasOtherTags,
        TopicError::SubscriptionDoesNotExist,
        TopicError::SubscriptionExists,
        TopicError::FilterPolicyIsInvalid { why: String::new() },
        TopicError::TooManyTopics,
        TopicError::TooManySubscriptions,
        TopicError::TooManyTags,
        TopicError::DeduplicationIdMissing,
        TopicError::MessageTooLong { limit: 1 },
        TopicError::TokenIsUnknown,
        TopicError::NoHttpEndpoint,
        TopicError::DeadLetterQueueOfOtherType,
        TopicError::ContractIsInvalid { why: String::new() },
        TopicError::ContractIsBroken { why: String::new() },
    ];
    for (number, refusal) in refusals.into_iter().enumerate() {
        let bytes = encode(&CommandError::from(refusal));
        assert_eq!((bytes[0], usize::from(bytes[1])), (30, number));
    }
}

#[test]
fn subscription_encoding_is_stable() {
    let expected = [&[1, b'0', 1, b'r', 1, b'q', 0, 1, 1, 9][..], br#"{"a":[1]}"#, &[1]];
    assert_eq!(encode(&subscription()), expected.concat());
    assert_eq!(decode::<Subscription>(&expected.concat()).unwrap(), subscription());
}

#[test]
fn notification_metadata_is_encoded_compatibly_with_an_optional_subject() {
    let subject: Arc<str> = "s".into();
    let number = SequenceNumber(7);
    for (heading, expected) in [
        (Heading::Plain, &[0][..]),
        (Heading::Subject(subject.clone()), &[1, 1, b's']),
        (Heading::Numbered { number, subject: Some(subject) }, &[2, 7, 1, 1, b's']),
    ] {
        assert_eq!(encode(&heading), expected);
    }
    assert_eq!(encode(&None::<Arc<str>>), encode(&Heading::Plain));
    for (part, expected) in [
        (Part::Message, &[0][..]),
        (Part::WithSubject("s".to_owned()), &[1, 1, b's']),
        (Part::TextFor(Scheme::Http), &[2, 0]),
        (Part::TextFor(Scheme::Https), &[2, 1]),
    ] {
        assert_eq!(encode(&part), expected);
    }
}

#[test]
fn publish_encoding_is_stable() {
    let mut published = batch();
    published.requests[0].command = publish();
    let expected: [&[u8]; 5] = [
        &[1, 40, 0, 0, 0],
        &[251, 232, 3, 7, 1, 3, 4, 2, 4, 1, b'0', 1, b'r', 1, b't', 1],
        &[254, 5, 0, 0, 0, 0, 0, 0, 128, 0, 64, 0, 0, 0, 0, 0, 0, 6],
        // No delay and no message group, where the content ends, and the subject.
        &[0, 0, 28, 1, 1, b's'],
        &CONTENT,
    ];
    let payload = encode_batch(published.clone());
    assert_eq!(payload.0, expected.concat());
    let (read, logged) = entry::decode_batch(&payload, 9).unwrap();
    assert_eq!(read, published);
    assert_eq!(logged.len(), 1);
    assert!(entry::is_content(&entry::slice(&payload, logged[0].content).unwrap()));
}

#[test]
fn topics_and_deliveries_round_trip_through_snapshots() {
    let mut state = State::default();
    let create_queue = testing::create_queue(queue());
    let create = TopicCommand::Create {
        topic: topic(),
        attributes: BTreeMap::new(),
        tags: BTreeMap::from([("k".to_owned(), "v".to_owned())]),
    };
    let in_order = TopicKey { name: "t.fifo".to_owned(), ..topic() };
    let attributes = [("ContentBasedDeduplication".to_owned(), "true".to_owned())];
    let create_in_order =
        TopicCommand::Create { topic: in_order.clone(), attributes: BTreeMap::from(attributes), tags: BTreeMap::new() };
    let Command::Publish { messages, .. } = publish() else {
        panic!("another command");
    };
    let publish_in_order = Command::Publish { topic: Box::new(in_order), messages };
    let subscribe = TopicCommand::Subscribe { topic: topic(), queue: queue(), wanted: Box::default() };
    let subscribe_server = TopicCommand::SubscribeHttpEndpoint {
        called_at: "http://queues.example".to_owned(),
        topic: topic(),
        subscriber: Box::new(NewSubscriber {
            endpoint: Endpoint::Http("http://127.0.0.1/".into()),
            wanted: SubscriptionOptions::default(),
            dead_letter_queue: Some(queue()),
            delivery_policy: None,
        }),
    };
    let about_topics =
        [create, create_in_order, subscribe, subscribe_server].map(|command| Command::Topic(Box::new(command)));
    let commands = [create_queue].into_iter().chain(about_topics);
    for (sequence, command) in (2..).zip(commands.chain([publish(), publish_in_order])) {
        let mut batch = batch();
        batch.nonce = sequence.into();
        batch.requests[0].id.sequence = sequence;
        batch.requests[0].command = command;
        let payload = encode_batch(batch);
        let (batch, logged) = entry::decode_batch(&payload, sequence).unwrap();
        state.apply(&batch, &logged);
    }
    assert_eq!(state.messages(), 1);
    let mut assembly = SnapshotAssembly::default();
    for piece in state.clone().into_chunks() {
        assembly.push(decode(&encode(&piece)).unwrap()).unwrap();
    }
    assert_eq!(assembly.finish().unwrap(), state);
}

#[test]
fn filters_with_wildcards_are_stored_as_text() {
    let filter = Filter::parse(r#"{"a":[{"wildcard":"*b"}]}"#, FilterScope::MessageBody);
    let filter = filter.expect("a policy");
    let bytes = b"\x19{\"a\":[{\"wildcard\":\"*b\"}]}\x01";
    assert_eq!(encode(&filter)[..], bytes[..]);
    assert_eq!(decode::<Filter>(bytes).expect("a filter"), filter);
}
