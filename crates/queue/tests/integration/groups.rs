//! The states of all Raft groups of a cluster, for tests. Nothing passes between them unless a test delivers it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use zonemq_queue::channels::{Delivery, GroupCommand};
use zonemq_queue::cluster::rules::RulesVersion;
use zonemq_queue::command::{Batch, Command, Event, Outcome, Reply};
use zonemq_queue::directory::Directory;
use zonemq_queue::ids::GroupId;
use zonemq_queue::testing::{self, LoggedState, queue_key, topic_key};
use zonemq_queue::time::Millis;
use zonemq_queue::topics::command::TopicCommand;
use zonemq_queue::topics::endpoint::NewSubscriber;
use zonemq_queue::topics::subscription::{DeliveryFormat, SubscriptionOptions};

pub(crate) struct Groups {
    pub(crate) directory: Directory,
    pub(crate) by_number: BTreeMap<GroupId, LoggedState>,
    pub(crate) log: Vec<Entry>,
}

/// The creation of a group, or a batch that it has applied. Recorded logs have this encoding.
#[derive(Serialize, Deserialize)]
pub(crate) enum Entry {
    Found(GroupId),
    Apply(GroupId, Batch),
}

impl Groups {
    /// A new cluster. Without queue groups, it has one group.
    pub(crate) fn new(rules: RulesVersion, queue_groups: u32) -> Groups {
        let directory = Directory::new(queue_groups);
        let mut groups = Groups { directory, by_number: BTreeMap::new(), log: Vec::new() };
        for group in groups.directory.groups() {
            groups.found(rules, group);
        }
        groups
    }

    /// Starts a group without data.
    pub(crate) fn found(&mut self, rules: RulesVersion, group: GroupId) {
        self.by_number.insert(group, LoggedState::new(rules));
        self.log.push(Entry::Found(group));
        let directory = self.directory.clone();
        let command = Command::Group(Box::new(GroupCommand::SetDirectory { group, directory }));
        self.apply(group, Millis(0), (0, 0), command).0.unwrap();
    }

    /// Delivers and acknowledges until the channels between the queue groups are empty. Returns the number of items.
    pub(crate) fn flush(&mut self, now: Millis) -> usize {
        let groups = || self.directory.groups();
        let mut channels = groups().flat_map(|from| groups().map(move |to| (from, to)));
        let Some(delivery) = channels.find_map(|(from, to)| self.next_delivery(from, to)) else {
            return 0;
        };
        drop(channels);
        let from = delivery.from;
        let to = delivery.to;
        let items = delivery.items.len();
        let (reply, _) = self.apply(to, now, (0, 0), Command::Deliver(Box::new(delivery)));
        let Ok(Outcome::Delivered(answer)) = reply else {
            panic!("a delivery was answered with {reply:?}");
        };
        let command = Command::Group(Box::new(GroupCommand::Acknowledge(*answer)));
        self.apply(from, now, (0, 0), command).0.unwrap();
        items + self.flush(now)
    }

    /// The group that executes a command of a client, or a delivery.
    pub(crate) fn home_of(&self, command: &Command) -> GroupId {
        let home = command.group(&self.directory);
        let of_queue = || Some(self.directory.group_of_queue(command.queue()?));
        home.or_else(of_queue).unwrap_or(GroupId::CLUSTER)
    }

    /// Applies a batch with one request.
    pub(crate) fn apply(
        &mut self,
        group: GroupId,
        stamp: Millis,
        (sequence, finished_below): (u64, u64),
        command: Command,
    ) -> (Reply, Vec<Event>) {
        let mut request = testing::request(1, sequence, finished_below, command);
        self.by_number[&group].evaluate_filters(&mut request);
        let batch = Batch { stamp, nonce: u128::from(sequence), requests: vec![request] };
        let (mut replies, events) = self.by_number.get_mut(&group).unwrap().apply(&batch);
        self.log.push(Entry::Apply(group, batch));
        (replies.pop().expect("one request, one reply"), events)
    }

    /// The delivery that the leader of a group would send to another group now.
    pub(crate) fn next_delivery(&self, from: GroupId, to: GroupId) -> Option<Delivery> {
        self.delivery_after(from, to, 0)
    }

    /// The next delivery if the leader knows that the items before `taken` were taken.
    pub(crate) fn delivery_after(&self, from: GroupId, to: GroupId, taken: u64) -> Option<Delivery> {
        let sender = &self.by_number[&from];
        let delivery = sender.state.next_delivery(to, taken)?;
        Some(delivery.map_contents(|location| sender.read(location)))
    }

    pub(crate) fn restore_from_snapshots(&mut self) {
        let groups = self.by_number.values_mut();
        groups.for_each(LoggedState::restore_from_snapshot);
    }
}

pub(crate) fn create_topic(name: &str) -> Command {
    Command::Topic(Box::new(TopicCommand::Create {
        topic: topic_key(name),
        attributes: BTreeMap::new(),
        tags: BTreeMap::new(),
    }))
}

/// Subscribes a queue with raw delivery.
pub(crate) fn subscribe(topic: &str, queue: &str, dead_letter_queue: Option<&str>) -> Command {
    let wanted = SubscriptionOptions { form: Some(DeliveryFormat::Raw), ..SubscriptionOptions::default() };
    Command::Topic(Box::new(TopicCommand::SubscribeWith {
        topic: topic_key(topic),
        subscriber: Box::new(NewSubscriber {
            dead_letter_queue: dead_letter_queue.map(queue_key),
            ..NewSubscriber::of_queue(queue_key(queue), wanted)
        }),
    }))
}
