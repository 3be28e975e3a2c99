//! Records the permissions that were removed from the access policies of queues. The leader uses them to decide whether
//! a topic may still deliver to a queue.
//!
//! A subscription needs no permission in the policy of its queue, so a missing `Allow` does not block it. A withdrawn
//! `Allow` does, and so does a `Deny`. The queue's Raft group may not know which topics are subscribed, and this crate
//! evaluates no policy. The state therefore keeps the `Allow` statements that each change has removed. The leader
//! evaluates them for each topic that delivers, and logs its [`Decisions`](crate::command::Decisions).
//!
//! Only *guarded* queues stop topics. A queue is guarded once a change of its policy, under rules 17 or later, has removed
//! an `Allow` or left a `Deny`. From rules 18 on, a `Deny` that was stored earlier guards it too.
//!
//! The [glossary](crate#glossary) explains *rules*.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

/// The size beyond which the oldest withdrawals of a queue are forgotten. A usual statement has 300 bytes.
const MAX_BYTES: usize = 32 << 10;

/// The `Allow` statements that changes have removed from the policy of a guarded queue.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct WithdrawnGrants {
    /// For each change, a policy with the statements that it has removed, oldest first.
    pub policies: VecDeque<String>,
    /// Whether older policies were dropped to stay within `MAX_BYTES`.
    pub is_incomplete: bool,
}

impl WithdrawnGrants {
    pub(super) fn add(&mut self, policy: String) {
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
