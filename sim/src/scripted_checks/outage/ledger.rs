//! The clients of an outage, and the messages that must survive it.

use std::collections::{BTreeMap, BTreeSet};

use rand::RngExt;
use serde_json::{Value, json};
use zonemq_queue::ids::MessageId;
use zonemq_raft::GroupId;

use crate::cluster::HostIndex;
use crate::scripted_checks::operator::{Operator, Pending, Request, sqs};
use crate::world::SimRandom;

const SPREAD_QUEUE: &str = "spread";

/// The term and index of an entry.
type Position = (u64, u64);

/// A message that was sent, or published to the topic.
struct Message {
    body: String,
    /// The group that acknowledges the message. For the spread queue, that is known only afterwards.
    group: GroupId,
    is_spread: bool,
    is_published: bool,
}

pub(super) struct Ledger {
    /// The name of one queue in each group.
    queues: BTreeMap<GroupId, String>,
    /// Whether there is also a spread queue, which gets every third message.
    has_spread_queue: bool,
    /// The beginning of a `Publish` request. Its topic is in the first group, and the last group's queue subscribes to
    /// it.
    publish: String,
    /// Whether the subscribed queue was abandoned with its group.
    is_subscriber_gone: bool,
    sent: usize,
    pending: Vec<(Message, Pending)>,
    /// The acknowledged messages, each with a log position at or after its own entry.
    acknowledged: Vec<(Message, Position)>,
}

/// The end of the longest log that a running node has of a group.
pub(super) fn longest_log(operator: &Operator, group: GroupId) -> Position {
    let replicas = operator.cluster.indexes().filter_map(|host| operator.cluster.replica(host, group));
    replicas.map(|it| it.last_log_position()).max().unwrap_or_default()
}

/// The group in which a running node has the message of this response.
fn partition_of(operator: &Operator, sent: &Value) -> Option<GroupId> {
    let id = u128::from_str_radix(&sent["MessageId"].as_str()?.replace('-', ""), 16).ok()?;
    let mut replicas = operator.cluster.replicas().into_iter();
    let (_, holder) = replicas.find(|(_, it)| it.read(|state| state.find_message(MessageId(id)).is_some()))?;
    Some(holder.id())
}

impl Ledger {
    pub(super) fn begin(operator: &mut Operator, has_spread_queue: bool) -> anyhow::Result<Ledger> {
        let mut queues = BTreeMap::new();
        for group in operator.groups() {
            let queue = operator.name_in(group)?;
            operator.sqs("CreateQueue", &queue, json!({}))?;
            queues.insert(group, queue);
        }
        let names: Vec<&String> = queues.values().collect();
        let publish = operator.subscribe(names[0], names[names.len() - 1])?;
        if has_spread_queue {
            operator.sqs("CreateQueue", SPREAD_QUEUE, json!({}))?;
            operator.spread(SPREAD_QUEUE)?;
        }
        Ok(Ledger {
            queues,
            has_spread_queue,
            publish,
            is_subscriber_gone: false,
            sent: 0,
            pending: Vec::new(),
            acknowledged: Vec::new(),
        })
    }

    /// Begins a send to any group.
    pub(super) fn send(&mut self, operator: &Operator, host: HostIndex, random: &SimRandom) {
        let groups = operator.groups();
        let at = random.draw(|rng| rng.random_range(0..=groups.len()));
        let mut message = self.next_message(groups[at % groups.len()], at == groups.len());
        message.is_spread = self.has_spread_queue && !message.is_published && self.sent.is_multiple_of(3);
        let pending = operator.begin(host, self.request(&message));
        self.pending.push((message, pending));
    }

    /// Fails if a group does not acknowledge a send.
    pub(super) fn send_to_each_group(&mut self, operator: &mut Operator) -> anyhow::Result<()> {
        let host = operator.cluster.running().next();
        let host = host.unwrap_or(operator.contact);
        for group in operator.groups() {
            let message = self.next_message(group, false);
            operator.ask(host, self.request(&message))??;
            self.acknowledge(operator, message);
        }
        Ok(())
    }

    fn next_message(&mut self, group: GroupId, is_published: bool) -> Message {
        self.sent += 1;
        Message { body: format!("m{}", self.sent), group, is_published, is_spread: false }
    }

    fn request(&self, message: &Message) -> Request {
        if message.is_published {
            return Request::Sns(format!("{}&Message={}", self.publish, message.body));
        }
        let queue = if message.is_spread { SPREAD_QUEUE } else { &self.queues[&message.group] };
        sqs("SendMessage", queue, json!({"MessageBody": message.body}))
    }

    /// Records the sends that have been answered. Call this after each step.
    pub(super) fn collect(&mut self, operator: &Operator) {
        for (message, mut pending) in std::mem::take(&mut self.pending) {
            match pending.try_recv() {
                Ok(Ok(sent)) if message.is_spread => {
                    if let Some(group) = partition_of(operator, &sent) {
                        self.acknowledge(operator, Message { group, ..message });
                    }
                }
                Ok(Ok(_)) => self.acknowledge(operator, message),
                Ok(Err(_)) => {}
                Err(_) => self.pending.push((message, pending)),
            }
        }
    }

    /// A majority has the message, so the longest log of a running node includes it.
    fn acknowledge(&mut self, operator: &Operator, message: Message) {
        let position = longest_log(operator, message.group);
        if !(message.is_published && self.is_subscriber_gone) {
            self.acknowledged.push((message, position));
        }
    }

    /// After a failure: gives up the messages of which no copy is left, and those that were under way.
    pub(super) fn forget_lost(&mut self, operator: &Operator) {
        self.pending.clear();
        self.acknowledged.retain(|(message, position)| *position <= longest_log(operator, message.group));
    }

    /// A topic forgets a message once it has arrived, so a recovery of the queue's group may lose the only copy.
    pub(super) fn note_recovery(&mut self, group: GroupId, is_abandoned: bool) {
        if self.queues.keys().next_back() == Some(&group) {
            self.is_subscriber_gone |= is_abandoned;
            self.acknowledged.retain(|(message, _)| !message.is_published);
        }
    }

    /// Checks that each group works, and has each of its messages once. Returns the violations.
    pub(super) fn check(&mut self, operator: &mut Operator) -> anyhow::Result<Vec<String>> {
        // A group may have been abandoned.
        for queue in self.queues.values() {
            operator.sqs("CreateQueue", queue, json!({}))?;
        }
        self.send_to_each_group(operator)?;
        let mut received = BTreeSet::new();
        let mut violations = Vec::new();
        if self.has_spread_queue {
            // If the home has forgotten the spread queue, this request may come before the repair. The queue's other
            // partitions must be kept either way.
            operator.until_served(|| sqs("CreateQueue", SPREAD_QUEUE, json!({})))?;
            operator.wait_for("all groups agree on the spread queue", |it| {
                let views = it.views_of(SPREAD_QUEUE);
                views.iter().all(|view| *view == views[0])
            })?;
        }
        let all = self.queues.values().map(String::as_str);
        for queue in all.chain(self.has_spread_queue.then_some(SPREAD_QUEUE)) {
            let bodies = operator.receive_all(queue)?.into_iter();
            let duplicates = bodies.filter(|body| !received.insert(body.clone()));
            violations.extend(duplicates.map(|body| format!("integrity: {body} was received twice")));
        }
        let lost = self.acknowledged.iter().filter(|(it, _)| !received.contains(&it.body));
        violations.extend(lost.map(|(it, at)| {
            format!("durability: {} is lost, although entry {at:?} of group {} has survived", it.body, it.group.0)
        }));
        Ok(violations)
    }
}
