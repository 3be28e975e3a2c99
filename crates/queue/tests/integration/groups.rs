//! The states of all Raft groups of a cluster, for tests. Nothing passes between them unless a test delivers it.

use std::collections::BTreeMap;

use zonemq_queue::channels::{Delivery, GroupCommand};
use zonemq_queue::cluster::rules::RulesVersion;
use zonemq_queue::command::{Batch, Command, Event, Reply};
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
}

impl Groups {
    /// A new cluster. Without queue groups, it has one group.
    pub(crate) fn new(rules: RulesVersion, queue_groups: u32) -> Groups {
        let directory = Directory::new(queue_groups);
        let by_number = directory
            .groups()
            .map(|group| (group, LoggedState::new(rules)));
        let mut groups = Groups {
            directory: directory.clone(),
            by_number: by_number.collect(),
        };
        for group in directory.groups() {
            let directory = directory.clone();
            let command = GroupCommand::SetDirectory { group, directory };
            let command = Command::Group(Box::new(command));
            groups.apply(group, Millis(0), (0, 0), command).0.unwrap();
        }
        groups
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
        let batch = Batch {
            stamp,
            nonce: u128::from(sequence),
            requests: vec![testing::request(1, sequence, finished_below, command)],
        };
        let (mut replies, events) = self.by_number.get_mut(&group).unwrap().apply(&batch);
        (replies.pop().expect("one request, one reply"), events)
    }

    /// What the leader of a group would send to another one now.
    pub(crate) fn next_delivery(&self, from: GroupId, to: GroupId) -> Option<Delivery> {
        self.delivery_after(from, to, 0)
    }

    /// The same if the leader knows that the items before `taken` were taken.
    pub(crate) fn delivery_after(
        &self,
        from: GroupId,
        to: GroupId,
        taken: u64,
    ) -> Option<Delivery> {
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

/// With raw delivery.
pub(crate) fn subscribe(topic: &str, queue: &str, dead_letter_queue: Option<&str>) -> Command {
    let wanted = SubscriptionOptions {
        form: Some(DeliveryFormat::Raw),
        ..SubscriptionOptions::default()
    };
    Command::Topic(Box::new(TopicCommand::SubscribeWith {
        topic: topic_key(topic),
        subscriber: Box::new(NewSubscriber {
            dead_letter_queue: dead_letter_queue.map(queue_key),
            ..NewSubscriber::of_queue(queue_key(queue), wanted)
        }),
    }))
}
