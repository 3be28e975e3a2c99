//! Tests the memory that each kind of message takes, and that it is freed.

use std::sync::Arc;

use crate::cluster::rules::RulesVersion;
use crate::command::{Command, Outcome};
use crate::ids::MessageId;
use crate::message::NewMessage;
use crate::queues::attributes::{AttributeChanges, Change, RedrivePolicy, Tags};
use crate::testing::{self, LoggedState, queue_key, topic_key};
use crate::time::Seconds;
use crate::topics::command::{Part, Publication, TopicAttributes, TopicCommand};

const COUNT: u64 = 3_200;

/// A state with a topic to which these queues are subscribed.
fn subscribed(topic: &str, queues: &[&str]) -> LoggedState {
    let mut logged = LoggedState::new(RulesVersion::NEWEST);
    let create =
        TopicCommand::Create { topic: topic_key(topic), attributes: TopicAttributes::default(), tags: Tags::new() };
    logged.execute(Command::Topic(Box::new(create))).unwrap();
    for queue in queues.iter().copied().map(queue_key) {
        logged.execute(testing::create_queue(queue.clone())).unwrap();
        let subscribe = TopicCommand::Subscribe { topic: topic_key(topic), queue, wanted: Box::default() };
        logged.execute(Command::Topic(Box::new(subscribe))).unwrap();
    }
    logged
}

fn publish(logged: &mut LoggedState, topic: &str, message: NewMessage, part: Part) {
    let topic = Box::new(topic_key(topic));
    let messages = vec![Publication { message, part }];
    logged.execute(Command::Publish { topic, messages }).unwrap();
}

fn send(logged: &mut LoggedState, queue: &str, message: NewMessage) {
    let queue = queue_key(queue);
    let messages = vec![message];
    logged.execute(Command::SendMessages { queue, messages }).unwrap();
}

/// A message with this group and deduplication id.
fn named(id: String) -> NewMessage {
    let mut message = testing::message("body");
    message.content.deduplication_id = Some(id.clone());
    message.message_group = Some(id);
    message
}

fn queued_bytes(logged: &LoggedState) -> u64 {
    logged.state.memory_of_queues().map(|(_, it)| it).sum()
}

/// The memory of each message. All are packed first, so that the few that stay open do not distort the result.
fn bytes_of_each(logged: &mut LoggedState) -> u64 {
    let partitions = &mut logged.state.partitions;
    partitions.change_each(|it| it.messages.pack_all());
    queued_bytes(logged) / COUNT
}

#[track_caller]
fn assert_each_takes(mut logged: LoggedState, bytes: std::ops::Range<u64>) {
    let before = bytes_of_each(&mut logged);
    logged.restore_from_snapshot();
    let after = bytes_of_each(&mut logged);
    assert!(bytes.contains(&before), "{before} bytes");
    assert!(bytes.contains(&after), "{after} bytes after a restart");
}

/// Bodies of different sizes, a few milliseconds apart.
fn fill(logged: &mut LoggedState, add: impl Fn(&mut LoggedState, u64, NewMessage)) {
    for number in 0..COUNT {
        logged.now.0 += number % 7;
        let size = 200 + usize::try_from(number * 37 % 1_800).unwrap();
        add(logged, number, testing::message(vec![b'x'; size]));
    }
}

#[test]
fn a_waiting_message_takes_at_most_40_bytes() {
    let mut logged = subscribed("t", &["q"]);
    fill(&mut logged, |logged, _, it| send(logged, "q", it));
    assert_each_takes(logged, 30..41);
}

#[test]
fn a_notification_takes_at_most_60_bytes() {
    let mut logged = subscribed("t", &["q"]);
    fill(&mut logged, |logged, _, it| {
        publish(logged, "t", it, Part::Message);
    });
    assert_each_takes(logged, 45..61);
}

#[test]
fn a_fifo_message_of_20_groups_takes_at_most_55_bytes_after_five_minutes() {
    let mut logged = subscribed("t.fifo", &["q.fifo"]);
    fill(&mut logged, |logged, number, mut message| {
        message.content.deduplication_id = Some(number.to_string());
        message.message_group = Some((number % 20).to_string());
        send(logged, "q.fifo", message);
    });
    logged.now = logged.now + Seconds(301);
    let queue = queue_key("q.fifo");
    logged.execute(Command::GetQueueAttributes { queue }).unwrap();
    assert_each_takes(logged, 35..56);
}

/// Creates the queue `q`, whose dead-letter queue is `letters`.
fn create_with_redrive_policy(logged: &mut LoggedState) {
    let policy = RedrivePolicy { dead_letter_queue: queue_key("letters"), max_receive_count: 3 };
    let attributes = AttributeChanges { redrive_policy: Some(Change::Set(policy)), ..AttributeChanges::default() };
    let create = testing::create_queue_with(queue_key("q"), attributes);
    logged.execute(create).unwrap();
}

/// Fills the queue `q`, which has a dead-letter queue, with the given number of groups. Returns its size and its
/// reserve for each message.
fn fill_with_redrive_policy(logged: &mut LoggedState, groups: u64) -> [u64; 2] {
    create_with_redrive_policy(logged);
    fill(logged, |logged, number, mut message| {
        message.message_group = number.checked_rem(groups).map(|it| it.to_string());
        send(logged, "q", message);
    });
    [bytes_of_each(logged), logged.state.reserved_bytes() / COUNT]
}

/// Receives each message of `q` until it is a dead letter.
fn exhaust(logged: &mut LoggedState) {
    for _ in 0..4 {
        for _ in 0..COUNT / 10 {
            logged.now.0 += 1;
            logged.execute(testing::receive(queue_key("q"), 10)).unwrap();
        }
        logged.now = logged.now + Seconds(30);
    }
    assert_eq!(logged.state.reserved_bytes(), 0, "none is left");
}

#[test]
fn a_message_with_a_redrive_policy_counts_with_its_size_as_a_dead_letter_of_at_most_60_bytes() {
    let mut logged = subscribed("t", &["letters"]);
    let [counted, reserved] = fill_with_redrive_policy(&mut logged, 0);
    assert!(reserved > 0 && counted <= 62, "{counted} bytes");
    exhaust(&mut logged);
    assert!(bytes_of_each(&mut logged) <= counted);
    assert_each_takes(logged, 40..61);
}

#[test]
fn the_reserve_of_a_fair_queue_covers_its_dead_letters() {
    for groups in [20, 100] {
        let mut logged = subscribed("t", &["letters"]);
        let [counted, _] = fill_with_redrive_policy(&mut logged, groups);
        exhaust(&mut logged);
        let letter = bytes_of_each(&mut logged);
        assert!(letter <= counted, "{letter} bytes, counted as {counted}");
    }
}

#[test]
fn a_fifo_message_takes_about_300_bytes_with_uuids_and_530_with_the_longest_ids() {
    for (width, bytes) in [(36, 270..320), (128, 495..545)] {
        let mut logged = subscribed("t", &[]);
        logged.execute(testing::create_queue(queue_key("q.fifo"))).unwrap();
        for number in 0..COUNT {
            let id = MessageId(number.into()).to_string();
            send(&mut logged, "q.fifo", named(format!("{id:x<width$}")));
        }
        assert_each_takes(logged, bytes);
    }
}

#[test]
fn notifications_share_their_topic_and_subject_also_after_a_restart() {
    for restarts in [false, true] {
        let mut logged = subscribed("t", &["a", "b"]);
        for subject in ["first", "second"] {
            publish(&mut logged, "t", testing::message("body"), Part::WithSubject(subject.to_owned()));
        }
        if restarts {
            let mut assembly = crate::state::snapshot::SnapshotAssembly::default();
            let config = bincode::config::standard();
            for chunk in logged.state.into_chunks() {
                let bytes = bincode::serde::encode_to_vec(chunk, config).unwrap();
                let (chunk, _) = bincode::serde::decode_from_slice(&bytes, config).unwrap();
                assembly.push(chunk).unwrap();
            }
            logged.state = assembly.finish().unwrap();
        }
        let [first, second, copy] =
            ["a", "a", "b"].map(|queue| match logged.execute(testing::receive(queue_key(queue), 1)) {
                Ok(Outcome::Notified(mut each)) => each.remove(0).notification.unwrap(),
                other => panic!("{other:?}"),
            });
        assert!(Arc::ptr_eq(&first.topic, &second.topic));
        let [subject, of_copy] = [&first, &copy].map(|it| it.heading.subject().unwrap());
        assert!(std::ptr::eq(subject, of_copy));
    }
}

#[test]
fn a_queue_takes_no_memory_after_messages_in_all_states_have_expired() {
    for (topic, name) in [("t", "q"), ("t.fifo", "q.fifo")] {
        let mut logged = subscribed(topic, &[name]);
        let queue = queue_key(name);
        for number in 0..500 {
            let mut message = named(number.to_string());
            message.message_group = Some((number % 150).to_string());
            if number % 2 == 0 {
                publish(&mut logged, topic, message, Part::WithSubject("s".to_owned()));
            } else {
                message.delay = Some(Seconds(number % 90));
                send(&mut logged, name, message);
            }
            logged.now.0 += 1_000;
            logged.execute(testing::receive(queue.clone(), 2)).unwrap();
            if number == 300 {
                logged.restore_from_snapshot();
            }
        }
        assert!(queued_bytes(&logged) > 50_000);
        logged.now = logged.now + Seconds(14 * 86_400);
        logged.execute(Command::GetQueueAttributes { queue }).unwrap();
        assert_eq!(queued_bytes(&logged), 0);
    }
}

#[test]
fn the_estimate_does_not_depend_on_clones_of_the_state() {
    let [cloned, not_cloned] = [true, false].map(|clones| {
        let mut logged = subscribed("t.fifo", &["q.fifo"]);
        for number in 0..300 {
            let _clone = clones.then(|| logged.state.clone());
            send(&mut logged, "q.fifo", named(number.to_string()));
        }
        logged.state.memory_bytes()
    });
    assert_eq!(cloned, not_cloned);
}
