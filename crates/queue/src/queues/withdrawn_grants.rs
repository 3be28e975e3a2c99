//! The permissions that the policies of queues have withdrawn, from which the leader decides whether a topic may still
//! deliver to a queue.
//!
//! A subscription needs no permission in the policy of its queue. So a missing `Allow` does not stop it, but a withdrawn
//! one does, and so does a `Deny`. The queue's group may not know which topics are subscribed, and this crate evaluates no
//! policy. So it keeps the `Allow` statements that a change has removed. The leader evaluates them for each topic that
//! delivers, and logs its [`Decisions`](crate::command::Decisions).
//!
//! A queue is *guarded* once a change of its policy, under rules 17 or later, has removed an `Allow` or left a `Deny`. Only
//! guarded queues stop topics, so an upgrade alone stops none.
//!
//! The [glossary](crate#glossary) explains *partition* and *rules*.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::access_policy;
use crate::channels::GroupCommand;
use crate::command::Command;
use crate::ids::{QueueKey, TopicKey};
use crate::state::State;

/// The size beyond which the oldest withdrawals of a queue are forgotten. A usual statement has 300 bytes.
const MAX_BYTES: usize = 32 << 10;

/// The `Allow` statements that changes have removed from the policy of a guarded queue.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct WithdrawnGrants {
    /// For each change, a policy with the statements that it has removed, oldest first.
    pub policies: VecDeque<String>,
    /// Whether earlier ones were forgotten.
    pub is_incomplete: bool,
}

impl WithdrawnGrants {
    fn add(&mut self, policy: String) {
        self.policies.retain(|it| *it != policy);
        self.policies.push_back(policy);
        while self.policies.len() > 1 && self.size_bytes() > MAX_BYTES {
            self.policies.pop_front();
            self.is_incomplete = true;
        }
    }

    /// An upper estimate of the encoded size and of the memory, with the name of the queue.
    pub(crate) fn size_bytes(&self) -> usize {
        512 + self.policies.iter().map(|it| 32 + it.len()).sum::<usize>()
    }
}

impl State {
    /// Notes that the policy of a queue was set in the catalog. Its partition must still have the previous attributes.
    pub(crate) fn note_policy_change(&mut self, queue: &QueueKey) {
        if !self.cluster.rules.log_decisions() {
            return;
        }
        let partition = self.partitions.find(queue).ok();
        let before = partition.and_then(|it| it.attributes.policy.as_deref());
        let after = self.queue_policy(queue).flatten();
        let withdrawn = access_policy::withdrawn(before, after);
        if withdrawn.is_some() || access_policy::has_deny(after) {
            let grants = Arc::make_mut(self.guarded_queues.get_or_default(queue));
            withdrawn.into_iter().for_each(|it| grants.add(it));
        }
    }

    /// The withdrawn permissions of a queue. `None` if it is not guarded.
    pub fn withdrawn_grants(&self, queue: &QueueKey) -> Option<&WithdrawnGrants> {
        self.guarded_queues.get(queue).map(Arc::as_ref)
    }

    /// The guarded queues of this group to which a command may offer published messages, each with their topic.
    pub fn guarded_deliveries<'s>(
        &'s self,
        command: &'s Command,
    ) -> BTreeSet<(&'s TopicKey, &'s QueueKey)> {
        let is_guarded = |(_, queue): &(_, &QueueKey)| self.withdrawn_grants(queue).is_some();
        match command {
            _ if self.guarded_queues.len() == 0 => BTreeSet::new(),
            Command::Publish { topic, .. } => {
                let queues = self.topics.subscriptions_to(topic).flat_map(|(id, it)| {
                    std::iter::once(&*it.queue).chain(self.topics.dead_letter_queue(topic, id))
                });
                queues.map(|it| (&**topic, it)).filter(is_guarded).collect()
            }
            Command::Deliver(delivery) => {
                let items = delivery.items.iter();
                let published = items.filter_map(|(item, _)| Some((item.publication()?.0, item)));
                let all = published
                    .flat_map(|(topic, item)| item.destinations().map(move |it| (topic, &**it)));
                all.filter(is_guarded).collect()
            }
            Command::Group(command) if let GroupCommand::Acknowledge(answer) = &**command => {
                let all = self.dead_letter_queues_for(answer);
                all.filter(is_guarded).collect()
            }
            _ => BTreeSet::new(),
        }
    }
}
