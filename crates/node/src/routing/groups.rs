//! The Raft groups of this node, and which of them holds what.
//!
//! The cluster's own group holds all queues and topics. Callers still say what they look for, so that this file alone
//! decides where it is.

use std::sync::Arc;

use zonemq_planted::idle_groups;
use zonemq_queue::command::Command;
use zonemq_queue::ids::{QueueKey, TopicKey};
use zonemq_raft::{Group, GroupId};

use crate::leader::service::LeaderService;

/// The groups that each node hosts, the cluster's own first.
pub(crate) fn hosted() -> Vec<GroupId> {
    let idle = (1..=idle_groups()).map(GroupId);
    [GroupId::CLUSTER].into_iter().chain(idle).collect()
}

/// The groups of this node, each with its service. Clones share them.
#[derive(Clone, Debug)]
pub(crate) struct Groups(Arc<[LeaderService]>);

impl Groups {
    /// Takes a service for each of the [`hosted`] groups, in that order.
    pub(crate) fn new(services: Vec<LeaderService>) -> Groups {
        let ids = services.iter().map(|service| service.group.id());
        assert!(ids.eq(hosted()), "each hosted group has a service");
        Groups(services.into())
    }

    /// The group with the members, access keys, secrets and rules version of the cluster.
    pub(crate) fn cluster(&self) -> &Arc<Group> {
        &self.0[0].group
    }

    /// For readers of all queues or topics at once, such as lists and metrics.
    pub(crate) fn with_all_queues(&self) -> &LeaderService {
        &self.0[0]
    }

    /// The group that holds a queue, or would hold it.
    pub(crate) fn of_queue(&self, _queue: &QueueKey) -> &LeaderService {
        self.with_all_queues()
    }

    /// The group that holds a topic with its subscriptions, or would hold it.
    pub(crate) fn of_topic(&self, _topic: &TopicKey) -> &LeaderService {
        self.with_all_queues()
    }

    /// The group that executes a command.
    pub(crate) fn of_command(&self, command: &Command) -> &LeaderService {
        let topic = match command {
            Command::Publish { topic, .. } => Some(&**topic),
            Command::Topic(command) => command.topic(),
            _ => None,
        };
        match (command.queue(), topic) {
            (Some(queue), _) => self.of_queue(queue),
            (None, Some(topic)) => self.of_topic(topic),
            (None, None) => &self.0[0],
        }
    }

    /// The group that a peer has named.
    pub(crate) fn get(&self, id: GroupId) -> Option<&LeaderService> {
        self.0.iter().find(|service| service.group.id() == id)
    }

    /// All groups, the cluster's own first.
    pub(crate) fn all(&self) -> impl Iterator<Item = &Arc<Group>> {
        self.0.iter().map(|service| &service.group)
    }
}
