//! The decisions about published messages that the leader makes before it proposes a request, because the state machine cannot.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::ids::{QueueKey, TopicKey};
use crate::topics::filters::FilterResults;

/// The leader's decisions about one request. Every replica obeys them, so it needs neither the key of an encrypted body
/// nor an evaluator of access policies.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Decisions {
    /// The results of the topic's filter policies, for a publish to a topic that has any.
    pub filters: Option<FilterResults>,
    /// For each topic, the queues whose access policies [deny](crate::queues::withdrawn_grants) its messages.
    pub denied: BTreeMap<TopicKey, BTreeSet<QueueKey>>,
}

impl Decisions {
    pub(crate) fn denies(&self, topic: &TopicKey, queue: &QueueKey) -> bool {
        self.denied.get(topic).is_some_and(|it| it.contains(queue))
    }
}
