//! The Raft groups of this node, and which of them holds what.

use std::sync::Arc;

use zonemq_queue::command::Command;
use zonemq_queue::directory::Directory;
use zonemq_queue::ids::{GroupNumber, QueueKey, TopicKey};
use zonemq_queue::state::State;
use zonemq_queue::topics::command::{SubscriptionsOf, TopicCommand};
use zonemq_raft::{Group, GroupId};

use crate::leader::service::LeaderService;

/// The groups that each node hosts, the cluster's own first.
pub(crate) fn hosted(directory: Directory) -> Vec<GroupId> {
    (0..=directory.queue_groups).map(GroupId).collect()
}

/// The groups of this node, each with its service. Clones share them.
#[derive(Clone, Debug)]
pub(crate) struct Groups {
    directory: Directory,
    /// By number.
    services: Arc<[LeaderService]>,
}

impl Groups {
    /// Takes a service for each of the [`hosted`] groups, in that order.
    pub(crate) fn new(directory: Directory, services: Vec<LeaderService>) -> Groups {
        let ids = services.iter().map(|service| service.group.id());
        assert!(ids.eq(hosted(directory)), "each hosted group has a service");
        let services = services.into();
        Groups {
            directory,
            services,
        }
    }

    /// The group with the members, access keys, secrets and rules version of the cluster.
    pub(crate) fn cluster(&self) -> &Arc<Group> {
        &self.services[0].group
    }

    /// The service of that group.
    pub(crate) fn of_cluster(&self) -> &LeaderService {
        &self.services[0]
    }

    /// Whether there are queue groups.
    pub(crate) fn are_several(&self) -> bool {
        self.services.len() > 1
    }

    /// Clones of the states with queues and topics, for readers that must not block requests. Clones share their pages.
    pub(crate) fn states(&self) -> Vec<State> {
        let groups = self.with_queues();
        groups.map(|it| it.group.read(Clone::clone)).collect()
    }

    /// The groups that hold queues and topics.
    pub(crate) fn with_queues(&self) -> impl Iterator<Item = &LeaderService> {
        self.directory.groups().map(|group| self.numbered(group))
    }

    /// The group that holds a queue, or would hold it.
    pub(crate) fn of_queue(&self, queue: &QueueKey) -> &LeaderService {
        self.numbered(self.directory.group_of_queue(queue))
    }

    /// The group that holds a topic with its subscriptions, or would hold it.
    pub(crate) fn of_topic(&self, topic: &TopicKey) -> &LeaderService {
        self.numbered(self.directory.group_of_topic(topic))
    }

    /// Takes a number of the directory.
    fn numbered(&self, group: GroupNumber) -> &LeaderService {
        &self.services[group.0 as usize]
    }

    /// The group that executes a command.
    pub(crate) fn of_command(&self, command: &Command) -> &LeaderService {
        let topic = match command {
            Command::Publish { topic, .. } => Some(&**topic),
            Command::Topic(command) => match &**command {
                TopicCommand::ListSubscriptions {
                    of: SubscriptionsOf::Topic(topic),
                    ..
                } => Some(topic),
                other => other.topic(),
            },
            Command::Deliver(delivery) => return self.numbered(delivery.to),
            _ => None,
        };
        match (command.queue(), topic) {
            (Some(queue), _) => self.of_queue(queue),
            (None, Some(topic)) => self.of_topic(topic),
            (None, None) => self.of_cluster(),
        }
    }

    /// The group that a peer has named.
    pub(crate) fn get(&self, id: GroupId) -> Option<&LeaderService> {
        self.services.get(id.0 as usize)
    }

    /// All groups, the cluster's own first.
    pub(crate) fn all(&self) -> impl Iterator<Item = &Arc<Group>> {
        self.services.iter().map(|service| &service.group)
    }
}
