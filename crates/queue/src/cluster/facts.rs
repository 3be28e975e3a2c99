//! Facts about the cluster that are stored among its secrets, although they are not confidential. Each is set once, and
//! the first value wins. Only restoring a backup as a new cluster replaces them. Releases that do not know a fact keep it
//! like any other secret.
//!
//! The [glossary](crate#glossary) explains *recovery*.

use super::access_keys::{AccessKeyCommand, AccessKeys};
use crate::state::hash::stable_hash;

/// The name under which the cluster id is stored.
const CLUSTER_ID: &str = "founding";
/// The sorted hashes of the URLs that were subscribed in the backup from which the cluster was restored.
const PAUSED_WEBHOOKS: &str = "paused webhooks";
const WEBHOOKS_RESUMED: &str = "webhooks resumed";
const WAS_REPLICATED: &str = "was replicated";

/// The number of replicas that each Raft group needs to tolerate the loss of a node.
pub const SAFE_COPIES: usize = 3;

impl AccessKeyCommand {
    /// Stores the cluster id.
    pub fn set_cluster_id(id: u128) -> AccessKeyCommand {
        fact(CLUSTER_ID, &id.to_be_bytes())
    }

    /// Lets a cluster that was restored from a backup call the HTTP endpoints that were subscribed in that backup.
    pub fn resume_webhooks() -> AccessKeyCommand {
        fact(WEBHOOKS_RESUMED, &[])
    }

    /// Records that the cluster had [`SAFE_COPIES`] replicas, before a recovery removes voters.
    pub fn note_replication() -> AccessKeyCommand {
        fact(WAS_REPLICATED, &[])
    }
}

fn fact(name: &str, value: &[u8]) -> AccessKeyCommand {
    AccessKeyCommand::InitSecret { name: name.to_owned(), sealed: value.to_vec() }
}

fn hash_of(url: &str) -> [u8; 8] {
    stable_hash(&url).to_be_bytes()
}

impl AccessKeys {
    /// The cluster id. `None` if none is stored, for example because an earlier release created the cluster.
    pub fn cluster_id(&self) -> Option<u128> {
        let id = self.secret(CLUSTER_ID)?.try_into().ok()?;
        Some(u128::from_be_bytes(id))
    }

    /// Whether a recovery has removed voters from a cluster that had at least [`SAFE_COPIES`] replicas.
    pub fn was_replicated(&self) -> bool {
        self.secret(WAS_REPLICATED).is_some()
    }

    /// The number of URLs that this cluster must not call, because they were subscribed in the backup from which it was
    /// restored. The original cluster may still call them.
    pub fn paused_webhooks(&self) -> usize {
        self.paused_hashes().len()
    }

    /// Whether this URL is one of the [paused](Self::paused_webhooks) ones.
    pub fn is_webhook_paused(&self, url: &str) -> bool {
        let paused = self.paused_hashes();
        !paused.is_empty() && paused.binary_search(&hash_of(url)).is_ok()
    }

    fn paused_hashes(&self) -> &[[u8; 8]] {
        let paused = self.secret(PAUSED_WEBHOOKS);
        let paused = paused.filter(|_| self.secret(WEBHOOKS_RESUMED).is_none());
        paused.unwrap_or_default().as_chunks().0
    }

    /// Replaces all facts by those of a new cluster.
    pub(crate) fn begin_cluster(&mut self, id: u128, paused_webhooks: &[String]) {
        for name in [PAUSED_WEBHOOKS, WEBHOOKS_RESUMED, WAS_REPLICATED] {
            self.secrets.remove(name);
        }
        self.secrets.insert(CLUSTER_ID.to_owned(), id.to_be_bytes().to_vec());
        let mut hashes: Vec<[u8; 8]> = paused_webhooks.iter().map(|url| hash_of(url)).collect();
        hashes.sort_unstable();
        hashes.dedup();
        if !hashes.is_empty() {
            self.secrets.insert(PAUSED_WEBHOOKS.to_owned(), hashes.concat());
        }
    }
}
