//! Reads the arguments and the input of a step in a script.

use datadriven::TestCase;
use zonemq_queue::command::{Command, Cooldown};
use zonemq_queue::ids::QueueKey;
use zonemq_queue::message::NewMessage;
use zonemq_queue::queues::attributes::{
    AttributeChanges, Change, DeduplicationScope, FifoThroughputLimit, RedriveAllowPolicy, RedrivePolicy,
};
use zonemq_queue::testing::{self, queue_key, topic_key};
use zonemq_queue::time::Seconds;
use zonemq_queue::topics::command::{Part, Publication};

use crate::groups::{create_topic, subscribe};

pub(crate) fn queue(step: &mut TestCase) -> QueueKey {
    queue_key(&text(step, "queue").unwrap_or_else(|| "fruit".to_owned()))
}

pub(crate) fn topic_command(step: &mut TestCase, queue: &QueueKey) -> Command {
    let topic = text(step, "topic").unwrap_or_else(|| "news".to_owned());
    match step.directive.as_str() {
        "create-topic" => create_topic(&topic),
        "subscribe" => subscribe(&topic, &queue.name, text(step, "dead-letters").as_deref()),
        _ => {
            let messages = messages(step).into_iter();
            Command::Publish {
                topic: Box::new(topic_key(&topic)),
                messages: messages.map(|message| Publication { message, part: Part::Message }).collect(),
            }
        }
    }
}

/// The messages of a step, one for each line of the input.
pub(crate) fn messages(step: &mut TestCase) -> Vec<NewMessage> {
    let delay = number(step, "delay").map(Seconds);
    let message_group = text(step, "group");
    let deduplication_id = text(step, "dedup");
    let messages = step.input.lines().map(|body| {
        let mut message = message(body, delay);
        message.message_group.clone_from(&message_group);
        message.content.deduplication_id.clone_from(&deduplication_id);
        message
    });
    messages.collect()
}

pub(crate) fn changes(step: &mut TestCase) -> AttributeChanges {
    AttributeChanges {
        delay: number(step, "delay").map(Seconds),
        maximum_message_size: number(step, "max-size"),
        message_retention_period: number(step, "retention").map(Seconds),
        receive_message_wait_time: number(step, "wait").map(Seconds),
        visibility_timeout: number(step, "visibility").map(Seconds),
        content_based_deduplication: flag(step, "content-dedup"),
        deduplication_scope: flag(step, "dedup-in-groups").map(|_| DeduplicationScope::MessageGroup),
        fifo_throughput_limit: flag(step, "high-throughput").map(|_| FifoThroughputLimit::PerMessageGroupId),
        redrive_policy: text(step, "dead-letters").map(|name| {
            Change::Set(RedrivePolicy {
                dead_letter_queue: queue_key(&name),
                max_receive_count: number(step, "max-receives").expect("max-receives"),
            })
        }),
        redrive_allow_policy: flag(step, "no-sources").map(|_| Change::Set(RedriveAllowPolicy::DenyAll)),
        ..AttributeChanges::default()
    }
}

pub(crate) fn message(body: &str, delay: Option<Seconds>) -> NewMessage {
    NewMessage { delay, ..testing::message(body.to_owned()) }
}

pub(crate) fn number(step: &mut TestCase, name: &str) -> Option<u32> {
    step.try_take_arg(name).expect("a number")
}

pub(crate) fn text(step: &mut TestCase, name: &str) -> Option<String> {
    step.try_take_arg(name).expect("one word")
}

pub(crate) fn flag(step: &mut TestCase, name: &str) -> Option<bool> {
    step.take_flag(name).expect("a flag").then_some(true)
}

pub(crate) fn cooldown(step: &mut TestCase) -> Cooldown {
    match flag(step, "as-aws") {
        Some(_) => Cooldown::Minute,
        None => Cooldown::Off,
    }
}
