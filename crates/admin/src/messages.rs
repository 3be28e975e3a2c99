//! JSON responses under `/admin` about messages. Field names are part of the API, and those that earlier
//! releases lack have defaults.

#![allow(missing_docs)]

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// How much earlier than its receive a failed call may appear to be. The two times come from different clocks.
const FAILURE_SKEW_MILLIS: u64 = 1000;

/// Something that happened to a message.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimelineEvent {
    pub at_millis: u64,
    /// `sent`, `received`, `returned`, `hidden`, `deleted` or `moved`; `failed`, `handled` or `filtered` for a call of a
    /// function; `published`, and then `copied`, `queued`, `duplicate` or `not_copied` for each subscriber. For an
    /// endpoint, `attempt_failed`, `attempt_unknown`, `delivered`, `dropped` or `copied` follow, and its dead letter has a
    /// `dead_letter`.
    pub event: String,
    /// The queue that held the message, or that of the subscriber. Empty for `published`.
    pub queue: String,
    /// The ARN of that queue, if it is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub queue_arn: Option<String>,
    /// Whether a `sent` or `published` repeated an earlier one, and was dropped.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_duplicate: bool,
    /// Whether the event has put a message into the dead-letter queue of a subscription.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_dead_letter: bool,
    /// The event in a sentence.
    pub says: String,
    /// The message's other id, if it has a different id before or after this event.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub other_id: Option<String>,
    /// The subscriber or the function that the event is about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subscriber: Option<Subscriber>,
    /// The state of that subscriber's copy after this event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outcome: Option<CopyOutcome>,
    /// The request to an endpoint that has ended with this event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub attempt: Option<Attempt>,
}

/// A subscriber of a topic.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Subscriber {
    /// The subscriber's name in a sentence: a queue name, a URL without credentials, or "the function NAME".
    pub name: String,
    /// The ARN of the subscriber's queue, the id of its subscription, or the name of its outbox once the subscription
    /// has ended. Empty for the call of a function.
    pub id: String,
}

impl Subscriber {
    /// A function, whose name may end with an alias.
    pub fn function(name: &str, id: String) -> Subscriber {
        let name = format!("the function {name}");
        Subscriber { name, id }
    }
}

/// The state of one subscriber's copy of a published message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CopyOutcome {
    /// The copy waits for a delivery attempt, or after the last attempt for its move to the dead-letter queue.
    Waiting,
    /// The function's server has accepted the copy, and the function has not handled it yet.
    Accepted,
    Delivered,
    /// The subscriber got no copy, because of a filter, its queue or a missing confirmation.
    NotCopied,
    DeadLetter,
    Dropped,
    /// The copy has left its outbox, and no responding node has recorded its outcome.
    Unknown,
}

/// A request that has offered a message to an endpoint.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attempt {
    /// The number of the attempt, counted from 1.
    pub number: u32,
    /// The HTTP status of the response, if there was one.
    pub status: Option<u16>,
    /// When the next attempt is due, if there is one.
    pub next_at_millis: Option<u64>,
}

impl TimelineEvent {
    /// The `event` of a publish.
    pub const PUBLISHED: &str = "published";
    /// The `event` of a failed call of a function.
    pub const FAILED: &str = "failed";

    /// Sorts the events of all nodes by time. Events with the same time keep their order, except that a publish comes
    /// first. If a queue holds the message, `held` has the time and the queue of its send.
    pub fn merged(mut events: Vec<TimelineEvent>, held: Option<(u64, &str)>) -> Vec<TimelineEvent> {
        if !events.iter().any(TimelineEvent::is_beginning) {
            events.extend(held.map(|(at, queue)| TimelineEvent::sent(at, queue)));
        }
        events.sort_by_key(|it| (it.at_millis, it.event != TimelineEvent::PUBLISHED));
        TimelineEvent::put_failures_after_receives(&mut events);
        events
    }

    /// Whether a message's history can begin with this event. If a message was moved back from a dead-letter queue, its
    /// history begins with the move.
    pub(crate) fn is_beginning(&self) -> bool {
        ["sent", TimelineEvent::PUBLISHED].contains(&&*self.event) || self.other_id.is_some()
    }

    /// Whether a trigger has reported this event, as the end of a call of its function.
    pub(crate) fn is_call(&self) -> bool {
        [TimelineEvent::FAILED, "handled", "filtered"].contains(&&*self.event)
    }

    /// Moves each failed call behind the receive that caused it, since clock skew can put the two in the wrong order.
    fn put_failures_after_receives(events: &mut [TimelineEvent]) {
        let mut index = 0;
        let mut has_unmatched_receive = false;
        while let Some(event) = events.get(index) {
            let is_matching_receive =
                |it: &TimelineEvent| it.event == "received" && it.at_millis <= event.at_millis + FAILURE_SKEW_MILLIS;
            if event.event != TimelineEvent::FAILED {
                has_unmatched_receive |= event.event == "received";
            } else if !std::mem::take(&mut has_unmatched_receive)
                && let Some(offset) = events[index..].iter().position(is_matching_receive)
            {
                events[index].at_millis = events[index + offset].at_millis;
                events[index..=index + offset].rotate_left(1);
                continue;
            }
            index += 1;
        }
    }

    /// The first event of a message that was sent before its events were recorded.
    pub fn sent(at_millis: u64, queue: &str) -> TimelineEvent {
        TimelineEvent {
            at_millis,
            event: "sent".to_owned(),
            queue: queue.to_owned(),
            says: format!("sent to {queue}"),
            ..TimelineEvent::default()
        }
    }
}

/// The messages of a topic that did not reach their subscribers. Covers only messages whose events one node still has.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Undelivered {
    pub topic: String,
    /// The number of messages that were published to the topic.
    pub published: u64,
    /// The number of messages that no subscriber took.
    pub untaken: u64,
    /// The id of the last message that no subscriber took.
    pub last_untaken: Option<String>,
    /// Why no subscriber took `last_untaken`, in one sentence for each subscriber.
    pub why_untaken: Vec<String>,
    /// The subscribers that have missed a message, by name.
    pub subscribers: BTreeMap<String, MissedCopies>,
}

/// The messages that one subscriber has not received.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MissedCopies {
    pub count: u64,
    /// Why the last message was missed, in a sentence.
    pub last: String,
}

/// The oldest messages of a queue, as applied on this node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Peeked {
    pub queue: String,
    pub node: u64,
    pub applied_index: u64,
    /// Queue time, to which all timestamps refer.
    pub now_millis: u64,
    pub messages: Vec<PeekedMessage>,
    /// Whether there are more messages.
    pub more: bool,
    /// The number of messages that were examined. If the request has a search text, `messages` has only those that
    /// match.
    pub searched: usize,
    /// The position of the last examined message. The parameter `after=N` continues from there.
    pub last: Option<u64>,
    /// Figures that reach beyond this page. Present for a search, and for a FIFO queue.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tally: Option<Tally>,
    /// Messages that wait between two queue groups.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub in_channels: Option<Vec<ChannelMessage>>,
    /// Why messages may be missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub incomplete: Option<String>,
}

/// Counts of the messages of a queue, from the beginning of a page on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tally {
    /// The number of messages that the counts cover.
    pub messages: usize,
    /// Whether the counts reach the end of the queue.
    pub is_complete: bool,
    /// For a search: the number of counted messages that match.
    pub matching: usize,
    /// Without a search: the first message groups of the counted messages.
    pub message_groups: Vec<MessageGroup>,
    /// The number of further groups.
    pub more_groups: usize,
}

impl Tally {
    /// Adds the counts of the next partition. Each message group is in only one partition.
    pub fn add(&mut self, next: Tally) {
        self.messages += next.messages;
        self.is_complete &= next.is_complete;
        self.matching += next.matching;
        self.message_groups.extend(next.message_groups);
        self.more_groups += next.more_groups;
    }
}

/// A message group of a FIFO queue.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageGroup {
    pub name: String,
    /// The id of the group's first message.
    pub first: String,
    pub messages: usize,
    /// The ids of the group's messages in flight.
    pub in_flight: Vec<String>,
    /// When the last visibility timeout of the messages in flight ends.
    pub locked_until_millis: Option<u64>,
}

/// A message with its content.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeekedMessage {
    #[serde(flatten)]
    pub message: ShownMessage,
    #[serde(flatten)]
    pub body: ShownBody,
    /// The message attributes by name. Empty if the content cannot be read.
    #[serde(default)]
    pub message_attributes: BTreeMap<String, ShownAttribute>,
    /// The system attribute `AWSTraceHeader`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trace_header: Option<String>,
    /// The body in the envelope in which consumers receive it, but without a signature. A list has it only on request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub envelope: Option<String>,
}

/// A message without its content.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ShownMessage {
    pub id: String,
    pub sent_at_millis: u64,
    pub receive_count: u32,
    /// `visible`, `in_flight` or `delayed`.
    pub state: String,
    /// When the message leaves `state`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until_millis: Option<u64>,
    pub message_group: Option<String>,
    pub sequence_number: Option<String>,
    pub dead_letter_source: Option<String>,
    /// The topic, if consumers receive the message in an SNS envelope. The body is shown without the envelope.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub topic_arn: Option<String>,
    /// Position of the content in the log.
    pub log_index: u64,
    pub log_offset: u32,
    pub log_bytes: u32,
    /// In a FIFO queue: the time until which earlier messages of the group block this visible message, unless they are
    /// deleted first.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group_locked_until_millis: Option<u64>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ShownBody {
    pub body: Option<String>,
    pub body_bytes: Option<usize>,
    pub body_is_truncated: bool,
    /// Why there is no body.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub body_problem: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShownAttribute {
    pub data_type: String,
    /// The value, in base64 if the type is Binary.
    pub value: String,
}

/// A message that is still on its way between two queue groups, after its request has stopped waiting for it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChannelMessage {
    pub id: String,
    /// The queue or topic that the message comes from.
    pub from: String,
    pub to: String,
    pub waited_millis: u64,
    /// The body, or `None` if it cannot be read.
    pub body: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntryPosition {
    pub index: u64,
    pub durable: bool,
    pub committed: bool,
    pub applied: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CorrelationTrace {
    pub correlation_id: String,
    /// The events, in the order in which they were sent.
    pub events: Vec<Event>,
    /// Events before this time are not in the log any more.
    pub since_millis: Option<u64>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    /// When the event was sent.
    pub at_millis: u64,
    /// The id that the sender received.
    pub message_id: String,
    /// `topic` or `queue`.
    pub sent_to: String,
    pub name: String,
    #[serde(flatten)]
    pub says: CloudEvent,
    /// Queues that still hold the event.
    pub held_by: Vec<String>,
}

/// Attributes of a CloudEvent, as named by its specification.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CloudEvent {
    pub id: Option<String>,
    pub source: Option<String>,
    pub r#type: Option<String>,
    pub correlationid: Option<String>,
    pub causationid: Option<String>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_call_follows_its_receive_although_its_clock_is_early() {
        let life =
            [(0, "sent"), (10, "received"), (1010, "returned"), (1010, "received"), (8, "failed"), (1007, "failed")];
        let life = life.map(|(at_millis, event)| TimelineEvent {
            at_millis,
            event: event.to_owned(),
            ..TimelineEvent::default()
        });
        let merged = TimelineEvent::merged(life.to_vec(), None);
        let events: Vec<&str> = merged.iter().map(|it| it.event.as_str()).collect();
        assert_eq!(events.join(" "), "sent received failed returned received failed");
        assert!(merged.is_sorted_by_key(|it| it.at_millis));
    }
}
