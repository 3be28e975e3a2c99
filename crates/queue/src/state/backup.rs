//! Support for backups: checks that the states of all Raft groups are consistent with each other, and prepares a
//! restored state for a new cluster.
//!
//! The [glossary](crate#glossary) explains *channel*, *partition*, *queue group* and *rules*.

use super::State;
use super::hash::stable_hash;
use super::sessions::Sessions;
use crate::cluster::members::Members;
use crate::ids::MessageKey;

/// The number of sequence numbers that a restored FIFO queue or topic skips: a month of 100,000 messages a second. A
/// partition has keys for 256 such gaps. A gap never takes more than half of the keys that are left.
const SKIPPED_NUMBERS: u64 = 1 << 38;

impl State {
    /// A hash of everything that this Raft group has learned from other groups through channels. It also covers the
    /// data that queue groups learn from the cluster's own group: the rules version and the access keys.
    ///
    /// A backup reads this hash of all groups in two rounds, one after the other. If no group's hash has changed, the
    /// states of the second round are consistent: no state has the effect of an event that another state lacks. So each
    /// message that moves between groups is in exactly one of these states.
    pub fn hash_of_exchanges(&self) -> u64 {
        let keys = &self.access_keys;
        let cluster_data = (self.cluster.rules, keys.revision(), keys.wrapped_keys());
        stable_hash(&(self.channels.hash_of_exchanges(), cluster_data))
    }

    /// The URLs of all HTTP endpoints that are subscribed.
    pub fn webhook_urls(&self) -> impl Iterator<Item = String> {
        let endpoints = self.topics.webhooks().filter_map(|it| it.http_endpoint);
        endpoints.map(|endpoint| endpoint.url.unmasked().to_owned())
    }

    /// Forgets the nodes of the original cluster, and the replies to their requests.
    pub fn forget_nodes(&mut self) {
        self.cluster.nodes.clear();
        self.sessions = Sessions::default();
    }

    /// Skips the sequence numbers that the FIFO queues and topics of the original cluster may have issued since the
    /// backup.
    pub fn skip_sequence_numbers(&mut self) {
        let queues = self.partitions.iter().map(|(key, _)| key);
        for queue in queues.filter(|it| it.is_fifo()).cloned().collect::<Vec<_>>() {
            if let Ok(partition) = self.partitions.find_mut(&queue) {
                let next = partition.messages.next_key();
                partition.messages.begin_at(MessageKey(next.0 + SKIPPED_NUMBERS.min(next.remaining() / 2)));
            }
        }
        let topics = self.topics.iter().map(|(key, _)| key);
        for topic in topics.filter(|it| it.is_fifo()).cloned().collect::<Vec<_>>() {
            self.topics.order_of(&topic).skip(SKIPPED_NUMBERS);
        }
    }

    /// Turns this state into group 0 of a new cluster with the given id, whose queue groups are all on `node`. The
    /// cluster records its members when it has a leader, like any new cluster.
    pub fn begin_cluster(&mut self, id: u128, node: u64, paused_webhooks: &[String]) {
        let queue_groups = self.directory().all_groups().skip(1);
        self.members = Members::placing(queue_groups.map(|_| vec![node]).collect());
        self.access_keys.begin_cluster(id, paused_webhooks);
    }
}
