//! Validates published messages against the contract of their topic, which is a JSON Schema, and records violations.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use parking_lot::Mutex;
use serde::Serialize;
use tokio::sync::Semaphore;
use zonemq_queue::ids::TopicKey;
use zonemq_queue::topics::command::Publication;
use zonemq_queue::topics::contract::Mode;
use zonemq_sns::{ContractViolation, Contracts};
use zonemq_world::{AnyWorld, World};

/// The maximum number of concurrent validations. The limit leaves processors to other requests while large messages are
/// checked.
const MAX_CONCURRENT: usize = 4;
/// The number of recent violations that are kept for each topic.
const MAX_RECORDED: usize = 10;
/// The maximum number of topics with recorded violations. Messages of further topics are validated, but their
/// violations are not recorded.
const MAX_TOPICS: usize = 10_000;

/// Validates messages, and records violations while this node leads. Clones share the records.
#[derive(Clone, Debug)]
pub(crate) struct ContractChecker {
    contracts: Arc<Contracts>,
    checking: Arc<Semaphore>,
    by_topic: Arc<Mutex<BTreeMap<TopicKey, TopicViolations>>>,
    world: AnyWorld,
}

#[derive(Clone, Debug, Default, Serialize)]
pub(crate) struct TopicViolations {
    /// The number of violating messages that were delivered anyway.
    observed: u64,
    refused: u64,
    /// The most recent violations, newest first.
    last: VecDeque<Violation>,
}

#[derive(Clone, Debug, Serialize)]
struct Violation {
    version: u32,
    mode: Mode,
    why: String,
}

impl ContractChecker {
    pub(crate) fn new(world: &AnyWorld) -> ContractChecker {
        ContractChecker {
            contracts: Arc::default(),
            checking: Arc::new(Semaphore::new(MAX_CONCURRENT)),
            by_topic: Arc::default(),
            world: world.clone(),
        }
    }

    /// A checker with records of its own, since each group knows only its own topics.
    pub(super) fn for_another_group(&self) -> ContractChecker {
        ContractChecker { by_topic: Arc::default(), ..self.clone() }
    }

    /// Drops the records of deleted topics.
    pub(crate) fn retain_topics(&self, exists: impl Fn(&TopicKey) -> bool) {
        // Release the lock before calling `exists`, which may wait while an entry is applied.
        let topics: Vec<TopicKey> = self.by_topic.lock().keys().cloned().collect();
        for topic in topics.iter().filter(|it| !exists(it)) {
            self.by_topic.lock().remove(topic);
        }
    }

    /// Validates messages and records violations. Returns the reason if they must be rejected.
    pub(crate) async fn check(&self, topic: &TopicKey, contract: String, messages: &[Publication]) -> Option<String> {
        // The semaphore is never closed, so this cannot fail.
        let _permit = self.checking.acquire().await;
        let contracts = self.contracts.clone();
        let messages = messages.to_vec();
        // Validate on another thread, since a large message and a long schema take a while.
        let check = move || contracts.breaches(&contract, &messages);
        let breaches = self.world.compute(check).await.unwrap_or_default();
        let first = breaches.first()?.clone();
        let mut by_topic = self.by_topic.lock();
        if by_topic.len() < MAX_TOPICS || by_topic.contains_key(topic) {
            let violations = by_topic.entry(topic.clone()).or_default();
            for breach in breaches {
                violations.add(breach);
            }
        }
        let ContractViolation { version, mode, why } = first;
        (mode == Mode::Enforce).then(|| format!("{why} (contract of {}, version {version})", topic.name))
    }

    pub(crate) fn of(&self, topic: &TopicKey) -> TopicViolations {
        let by_topic = self.by_topic.lock();
        by_topic.get(topic).cloned().unwrap_or_default()
    }
}

impl TopicViolations {
    fn add(&mut self, ContractViolation { version, mode, why }: ContractViolation) {
        match mode {
            Mode::Observe => self.observed += 1,
            Mode::Enforce => self.refused += 1,
        }
        self.last.push_front(Violation { version, mode, why });
        self.last.truncate(MAX_RECORDED);
    }
}

#[cfg(test)]
mod tests {
    use zonemq_queue::testing::topic_key;
    use zonemq_world::real::RealWorld;

    use super::*;

    #[tokio::test]
    async fn violations_are_freed_when_their_own_group_has_deleted_the_topic() {
        let checker = ContractChecker::new(&AnyWorld::new(RealWorld::new()));
        let records = ["kept", "deleted"].map(|it| (topic_key(it), TopicViolations::default()));
        checker.by_topic.lock().extend(records);
        checker.for_another_group().retain_topics(|_| false);
        checker.retain_topics(|topic| topic.name == "kept");
        assert!(checker.by_topic.lock().keys().eq([&topic_key("kept")]));
    }
}
