//! Keeps the [withdrawn permissions](super::withdrawn_grants) of queues, and finds the deliveries that the leader must
//! check.
//! A *guarded* queue is a queue whose access policy can block deliveries from topics.
//! The [glossary](crate#glossary) explains *partition*.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::access_policy;
use super::withdrawn_grants::WithdrawnGrants;
use crate::channels::GroupCommand;
use crate::command::Command;
use crate::ids::{QueueKey, TopicKey};
use crate::state::State;

impl State {
    /// Guards a queue if its new policy has removed an `Allow` or contains a `Deny`. Call this after the policy was set
    /// in the catalog, while the queue's partition still has the previous attributes.
    pub(crate) fn note_policy_change(&mut self, queue: &QueueKey) {
        if !self.cluster.rules.log_decisions() {
            return;
        }
        let partition = self.partitions.find(queue).ok();
        let old_policy = partition.and_then(|it| it.attributes.policy.as_deref());
        let new_policy = self.queue_policy(queue).flatten();
        let withdrawn = access_policy::withdrawn(old_policy, new_policy);
        if withdrawn.is_some() || access_policy::has_deny(new_policy) {
            let grants = Arc::make_mut(self.guarded_queues.get_or_default(queue));
            if let Some(policy) = withdrawn {
                grants.add(policy);
            }
        }
    }

    /// Guards all queues and partitions of this group whose policies have a `Deny`.
    pub(crate) fn guard_stored_denials(&mut self) {
        let queues: Vec<_> = self.catalog.iter().map(|(it, _)| it.clone()).collect();
        for queue in &queues {
            self.guard_if_denying(queue);
        }
    }

    /// Guards a queue whose stored policy has a `Deny`. Does nothing before rules 18.
    pub(crate) fn guard_if_denying(&mut self, queue: &QueueKey) {
        if self.cluster.rules.guard_every_deny() && access_policy::has_deny(self.queue_policy(queue).flatten()) {
            self.guarded_queues.get_or_default(queue);
        }
    }

    /// The withdrawn permissions of a queue. `None` if it is not guarded.
    pub fn withdrawn_grants(&self, queue: &QueueKey) -> Option<&WithdrawnGrants> {
        self.guarded_queues.get(queue).map(Arc::as_ref)
    }

    /// The guarded queues of this group to which a command may offer published messages, each with their topic.
    pub fn guarded_deliveries<'s>(&'s self, command: &'s Command) -> BTreeSet<(&'s TopicKey, &'s QueueKey)> {
        let is_guarded = |(_, queue): &(_, &QueueKey)| self.withdrawn_grants(queue).is_some();
        match command {
            _ if self.guarded_queues.is_empty() => BTreeSet::new(),
            Command::Publish { topic, .. } => {
                let queues = self
                    .topics
                    .subscriptions_to(topic)
                    .flat_map(|(id, it)| std::iter::once(&*it.queue).chain(self.topics.dead_letter_queue(topic, id)));
                queues.map(|it| (&**topic, it)).filter(is_guarded).collect()
            }
            Command::Deliver(delivery) => {
                let items = delivery.items.iter();
                let published = items.filter_map(|(item, _)| Some((item.publication()?.0, item)));
                let deliveries = published.flat_map(|(topic, item)| item.destinations().map(move |it| (topic, &**it)));
                deliveries.filter(is_guarded).collect()
            }
            Command::Group(command) if let GroupCommand::Acknowledge(acknowledgement) = &**command => {
                let deliveries = self.dead_letter_queues_for(acknowledgement);
                deliveries.filter(is_guarded).collect()
            }
            _ => BTreeSet::new(),
        }
    }
}
