//! Access policies that were set under earlier rules. Under the current rules, such a policy could grant access that it
//! denied before. So the state lists the policies that exist when the rules are raised. A listed, or *marked*, policy is
//! evaluated in a compatible way until it is set again.
//!
//! | set before | what was different | how the policy is evaluated |
//! |---|---|---|
//! | rules 8 | requests had fewer condition keys | with both sets of keys |
//! | rules 10 | all ARNs had the partition `aws`, and variables had no default values | as it was then |
//!
//! The [glossary](crate#glossary) explains *home*, *partition*, *rules* and *spread queue*.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::cluster::access_keys::{AccessKeyCommand, AccessKeys};
use crate::command::Command;
use crate::ids::{QueueKey, TopicKey};
use crate::queues::catalog::Catalog;
use crate::topics::Topics;
use crate::topics::command::TopicCommand;

/// The queue, topic or access key to which a policy belongs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "plain data")]
pub enum PolicyOf<'p> {
    Queue(&'p QueueKey),
    Topic(&'p TopicKey),
    /// An access key, by its id.
    AccessKey(&'p str),
}

/// The queues, topics and access keys whose policies were set before one version of the rules. Clones share the lists.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct LegacyPolicies(Arc<Owners>);

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Owners {
    queues: BTreeSet<QueueKey>,
    topics: BTreeSet<TopicKey>,
    access_keys: BTreeSet<String>,
}

/// A part of a snapshot. New variants go at the end.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum LegacyPoliciesPart {
    Queue(QueueKey),
    Topic(TopicKey),
    AccessKey(String),
}

impl LegacyPoliciesPart {
    /// An upper estimate of the encoded size.
    pub(crate) fn size_bytes(&self) -> usize {
        match self {
            LegacyPoliciesPart::Queue(_) | LegacyPoliciesPart::Topic(_) => 512,
            LegacyPoliciesPart::AccessKey(id) => 64 + id.len(),
        }
    }
}

impl LegacyPolicies {
    /// Marks all current policies.
    pub(crate) fn of(catalog: &Catalog, topics: &Topics, access_keys: &AccessKeys) -> LegacyPolicies {
        let queues = catalog.iter();
        let queues = queues.filter(|(_, entry)| entry.attributes.policy.is_some());
        let topics = topics.iter();
        let topics = topics.filter(|(_, topic)| topic.policy().is_some());
        let keys = access_keys.iter();
        let keys = keys.filter(|(id, _)| access_keys.policy(id).is_some());
        LegacyPolicies(Arc::new(Owners {
            queues: queues.map(|(key, _)| key.clone()).collect(),
            topics: topics.map(|(key, _)| key.clone()).collect(),
            access_keys: keys.map(|(id, _)| id.to_owned()).collect(),
        }))
    }

    /// Unmarks a policy that a command has replaced or deleted.
    pub(crate) fn note(&mut self, command: &Command) {
        if self.0.queues.is_empty() && self.0.topics.is_empty() && self.0.access_keys.is_empty() {
            return;
        }
        let owners = Arc::make_mut(&mut self.0);
        match command {
            Command::SetQueueAttributes { queue, changes } if changes.policy.is_some() => {
                owners.queues.remove(queue);
            }
            Command::DeleteQueue { queue } => {
                owners.queues.remove(queue);
            }
            Command::Topic(command) => match &**command {
                TopicCommand::Delete { topic } => {
                    owners.topics.remove(topic);
                }
                TopicCommand::SetAttribute { topic, name, .. } if name == "Policy" => {
                    owners.topics.remove(topic);
                }
                _ => {}
            },
            Command::AccessKey(command) => {
                if let AccessKeyCommand::Delete { id } = &**command {
                    owners.access_keys.remove(id);
                }
            }
            _ => {}
        }
    }

    /// Marks or unmarks the policy of a spread queue, so that a partition evaluates it as its home does.
    pub(crate) fn mark_queue(&mut self, queue: &QueueKey, is_legacy: bool) {
        if is_legacy {
            Arc::make_mut(&mut self.0).queues.insert(queue.clone());
        } else if self.0.queues.contains(queue) {
            Arc::make_mut(&mut self.0).queues.remove(queue);
        }
    }

    /// The parts for a snapshot, in order.
    pub(crate) fn into_parts(self) -> impl Iterator<Item = LegacyPoliciesPart> + Send {
        let Owners { queues, topics, access_keys } = Arc::unwrap_or_clone(self.0);
        let queues = queues.into_iter().map(LegacyPoliciesPart::Queue);
        let topics = topics.into_iter().map(LegacyPoliciesPart::Topic);
        let access_keys = access_keys.into_iter().map(LegacyPoliciesPart::AccessKey);
        queues.chain(topics).chain(access_keys)
    }

    /// Restores a part. `None` if it exists already.
    pub(crate) fn restore(&mut self, part: LegacyPoliciesPart) -> Option<()> {
        let owners = Arc::make_mut(&mut self.0);
        let is_new = match part {
            LegacyPoliciesPart::Queue(queue) => owners.queues.insert(queue),
            LegacyPoliciesPart::Topic(topic) => owners.topics.insert(topic),
            LegacyPoliciesPart::AccessKey(id) => owners.access_keys.insert(id),
        };
        is_new.then_some(())
    }

    pub(crate) fn has(&self, policy: PolicyOf<'_>) -> bool {
        match policy {
            PolicyOf::Queue(queue) => self.0.queues.contains(queue),
            PolicyOf::Topic(topic) => self.0.topics.contains(topic),
            PolicyOf::AccessKey(id) => self.0.access_keys.contains(id),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::cluster::rules::RulesVersion;
    use crate::command::{Batch, Cooldown, Request};
    use crate::ids::{RequestId, SessionId};
    use crate::queues::attributes::{AttributeChanges, Change};
    use crate::state::State;
    use crate::state::snapshot::SnapshotAssembly;
    use crate::testing;
    use crate::time::Millis;

    const POLICY: &str = r#"{"Statement": []}"#;

    fn apply(state: &mut State, command: Command) {
        let id = RequestId { session: SessionId(state.hash()), sequence: 1 };
        let request = Request { id, finished_below: 0, requester: None, max_bytes: None, decisions: None, command };
        let batch = Batch { stamp: Millis(1), nonce: 1, requests: vec![request] };
        let reply = state.apply(&batch, &[]).replies.remove(0);
        reply.expect("it is carried out");
    }

    fn queue(name: &str) -> QueueKey {
        QueueKey { account: "111111111111".to_owned(), region: "eu-west-1".to_owned(), name: name.to_owned() }
    }

    fn topic() -> TopicKey {
        TopicKey { account: "111111111111".to_owned(), region: "eu-west-1".to_owned(), name: "events".to_owned() }
    }

    fn with_policy() -> Box<AttributeChanges> {
        Box::new(AttributeChanges { policy: Some(Change::Set(POLICY.to_owned())), ..AttributeChanges::default() })
    }

    fn create_queue(name: &str) -> Command {
        Command::CreateQueue {
            queue: queue(name),
            attributes: with_policy(),
            tags: BTreeMap::new(),
            cooldown: Cooldown::Off,
        }
    }

    fn create_topic() -> Command {
        Command::Topic(Box::new(TopicCommand::Create {
            topic: topic(),
            attributes: BTreeMap::from([("Policy".to_owned(), POLICY.to_owned())]),
            tags: BTreeMap::new(),
        }))
    }

    fn create_key(id: &str) -> Command {
        Command::AccessKey(Box::new(AccessKeyCommand::CreateWithPolicy {
            id: id.to_owned(),
            user: "mia".to_owned(),
            account: "111111111111".to_owned(),
            sealed_secret: Vec::new(),
            policy: POLICY.to_owned(),
        }))
    }

    #[test]
    fn existing_policies_keep_their_old_semantics_until_they_are_set_again() {
        let orders = queue("orders");
        let mail = queue("mail");
        let topic = topic();
        let mut state = State::default();
        for to in 2..=7 {
            apply(&mut state, Command::RaiseRules { to: RulesVersion(to) });
        }
        for command in [create_queue("orders"), create_topic(), create_key("first")] {
            apply(&mut state, command);
        }
        let policies = [PolicyOf::Queue(&orders), PolicyOf::Topic(&topic), PolicyOf::AccessKey("first")];
        let are_earlier = |state: &State| policies.map(|policy| state.is_legacy_policy(policy));
        assert_eq!(are_earlier(&state), [true; 3]);
        apply(&mut state, Command::RaiseRules { to: RulesVersion(8) });
        apply(&mut state, create_queue("mail"));
        apply(&mut state, create_key("second"));
        assert_eq!(are_earlier(&state), [true; 3]);
        assert!(!state.is_legacy_policy(PolicyOf::Queue(&mail)));
        assert!(!state.is_legacy_policy(PolicyOf::AccessKey("second")));

        let set = Command::SetQueueAttributes { queue: orders.clone(), changes: with_policy() };
        let delete_topic = Command::Topic(Box::new(TopicCommand::Delete { topic: topic.clone() }));
        for (command, then) in
            [(set, [false, true, true]), (delete_topic, [false, false, true]), (create_topic(), [false, false, true])]
        {
            apply(&mut state, command);
            assert_eq!(are_earlier(&state), then);
        }
    }

    #[test]
    fn policies_from_before_rules_version_10_keep_arn_partition_aws_until_set_again() {
        let orders = QueueKey { region: "cn-north-1".to_owned(), ..queue("orders") };
        // Whether the policy gets ARNs of the region's partition.
        let add_permission = |state: &mut State, label: &str| {
            let add = Command::AddPermission {
                queue: orders.clone(),
                label: label.to_owned(),
                accounts: vec!["222222222222".to_owned()],
                actions: vec!["SendMessage".to_owned()],
            };
            apply(state, add);
            let policy = state.queue_policy(&orders).flatten().expect("a policy");
            assert_ne!(policy.contains("arn:aws:"), policy.contains("arn:aws-cn:"));
            policy.contains("arn:aws-cn:")
        };
        let mut state = State::default();
        for to in 2..=9 {
            apply(&mut state, Command::RaiseRules { to: RulesVersion(to) });
        }
        let create = testing::create_queue(orders.clone());
        apply(&mut state, create);
        assert!(!add_permission(&mut state, "before"));
        apply(&mut state, Command::RaiseRules { to: RulesVersion(10) });

        let mut assembly = SnapshotAssembly::default();
        for chunk in state.into_chunks() {
            assembly.push(chunk).expect("a chunk");
        }
        let mut state = assembly.finish().expect("a state");
        assert!(!add_permission(&mut state, "after"));
        assert!(state.is_policy_without_partitions(PolicyOf::Queue(&orders)));
        assert!(!state.is_legacy_policy(PolicyOf::Queue(&orders)));

        let set = Command::SetQueueAttributes { queue: orders.clone(), changes: with_policy() };
        apply(&mut state, set);
        assert!(add_permission(&mut state, "again"));
    }
}
