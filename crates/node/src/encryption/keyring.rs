//! The keyring: encrypts and decrypts the secrets that all nodes share through the replicated state.
//!
//! This is envelope encryption. All secrets are encrypted with one random *secrets key*, which never changes. The state
//! stores that key too, wrapped (encrypted) once with each cluster key. A cluster key is the operator's key file, and is
//! never in the state. So replacing a cluster key needs only a new wrapped copy, and no secret is encrypted again. The
//! cluster's master key for message bodies also comes from the secrets key.

use std::sync::{Arc, OnceLock};

use zonemq_admin::responses::MissingKey;
use zonemq_keys::{ClusterKey, MasterKey, Sealer, Secret};
use zonemq_queue::cluster::access_keys::AccessKeyCommand;
use zonemq_raft::{Group, GroupStatus};
use zonemq_world::Random;

use crate::config::NodeConfig;

/// The label that is authenticated with each wrapped copy of the secrets key.
const KEY_NAME: &str = "the key that seals secrets";

/// This node's cluster keys, and the secrets key once one of them has unwrapped it.
#[derive(Debug)]
pub(crate) struct Keyring {
    /// A cipher for each cluster key in the configuration, newest first.
    cluster: Vec<Sealer>,
    /// The fingerprints of the cluster keys, in the order of `cluster`.
    fingerprints: Vec<String>,
    group: Arc<Group>,
    /// Set once the secrets key has been unwrapped. That key never changes.
    unwrapped: OnceLock<Unwrapped>,
}

/// The keys that are derived from the secrets key.
#[derive(Debug)]
struct Unwrapped {
    sealer: Sealer,
    /// The cluster's master key for message bodies.
    bodies: MasterKey,
}

impl Keyring {
    pub(crate) fn new(keys: &[ClusterKey], group: Arc<Group>) -> Keyring {
        Keyring {
            cluster: keys.iter().map(Sealer::of_cluster).collect(),
            fingerprints: keys.iter().map(ClusterKey::fingerprint).collect(),
            group,
            unwrapped: OnceLock::new(),
        }
    }

    /// Whether this node can unwrap the secrets key. That may be false just after the start, until the log has been
    /// applied.
    pub(crate) fn is_unlocked(&self) -> bool {
        self.sealer().is_some()
    }

    /// The fingerprints of this node's cluster keys that can unwrap the secrets key, newest first.
    pub(crate) fn fingerprints(&self) -> Vec<String> {
        let wrapped_keys = self.wrapped_keys();
        let keys = self.cluster.iter().zip(&self.fingerprints);
        let working_keys = keys.filter(|(sealer, _)| unwraps(sealer, &wrapped_keys));
        working_keys.map(|(_, fingerprint)| fingerprint.clone()).collect()
    }

    /// Returns `Some` if the data is encrypted with a cluster key that this node should have, but lacks. `last` is the
    /// fingerprint of the key that last decrypted its data. A node that never had a key lacks none: while a cluster gets
    /// its first key, some nodes have none on purpose.
    pub(crate) fn missing_key(&self, last: Option<&String>) -> Option<MissingKey> {
        if self.is_unlocked() {
            return None;
        }
        let last = last.filter(|it| !self.fingerprints.contains(it));
        // Judge by the state only if it is current: a node that was down during a change of keys finds the wrapped copy for
        // its new key later in the log.
        let is_missing = if is_current(&self.group.status()) {
            !self.wrapped_keys().is_empty() && (self.has_cluster_key() || last.is_some())
        } else {
            last.is_some()
        };
        is_missing.then(|| MissingKey { fingerprint: last.cloned() })
    }

    /// Like [`Self::missing_key`], but `None` if the operator has declared that key lost. While this returns `Some`,
    /// the node serves no clients.
    pub(crate) fn needed_key(&self, config: &NodeConfig) -> Option<MissingKey> {
        let last = config.last_key.as_ref();
        self.may_need_key(config).then(|| self.missing_key(last))?
    }

    fn may_need_key(&self, config: &NodeConfig) -> bool {
        !config.is_key_lost && (self.has_cluster_key() || config.last_key.is_some())
    }

    /// Resolves if the node cannot unwrap the secrets key once it has caught up after its start. A key that is created later
    /// does not stop the node: during a change of the cluster key, its second wrapped copy follows a moment after the
    /// first.
    pub(crate) async fn until_key_is_missing(&self, config: &NodeConfig) -> MissingKey {
        self.group.wait_for(is_current).await;
        if !self.may_need_key(config) || self.wrapped_keys().is_empty() || self.is_unlocked() {
            return std::future::pending().await;
        }
        let last = config.last_key.clone();
        MissingKey { fingerprint: last.filter(|it| !self.fingerprints.contains(it)) }
    }

    pub(crate) fn decrypt_text(&self, name: &str, sealed: &[u8]) -> Option<Secret<String>> {
        let secret = self.decrypt(name, sealed)?;
        String::from_utf8(secret.expose().clone()).ok().map(Secret::new)
    }

    /// Decrypts a secret that a client has encrypted with a cluster key, and encrypts it with the secrets key, which
    /// clients do not have.
    pub(crate) fn reencrypt(&self, name: &str, sealed: &[u8], random: &impl Random) -> Option<Vec<u8>> {
        let mut cluster = self.cluster.iter();
        let secret = cluster.find_map(|sealer| sealer.open(name, sealed).ok())?;
        self.encrypt(name, secret.expose(), random)
    }

    pub(crate) fn bodies(&self) -> Option<&MasterKey> {
        Some(&self.unwrapped()?.bodies)
    }

    pub(crate) fn decrypt(&self, name: &str, sealed: &[u8]) -> Option<Secret<Vec<u8>>> {
        self.sealer()?.open(name, sealed).ok()
    }

    /// Encrypts a shared secret with the secrets key, and binds it to `name`. Returns `None` if that key is not available.
    pub(crate) fn encrypt(&self, name: &str, secret: &[u8], random: &impl Random) -> Option<Vec<u8>> {
        Some(self.sealer()?.seal(name, secret, nonce(random)))
    }

    fn sealer(&self) -> Option<&Sealer> {
        Some(&self.unwrapped()?.sealer)
    }

    fn unwrapped(&self) -> Option<&Unwrapped> {
        if self.unwrapped.get().is_none() {
            self.unwrap_key(&self.wrapped_keys());
        }
        self.unwrapped.get()
    }

    /// Whether this node has a cluster key.
    pub(crate) fn has_cluster_key(&self) -> bool {
        !self.cluster.is_empty()
    }

    /// Whether the cluster has no secrets key yet, and this node has a cluster key with which to create one.
    pub(crate) fn can_create_key(&self) -> bool {
        self.has_cluster_key() && self.unwrapped.get().is_none() && self.wrapped_keys().is_empty()
    }

    fn wrapped_keys(&self) -> Vec<Vec<u8>> {
        self.group.read(|state| state.access_keys().wrapped_keys().to_vec())
    }

    /// Unwraps the secrets key, if one of this node's cluster keys decrypts any of these wrapped copies.
    pub(crate) fn unwrap_key(&self, wrapped_keys: &[Vec<u8>]) {
        let key = self.key_in(wrapped_keys);
        if let Some(key) = key.as_ref().and_then(|key| key.expose().first_chunk()) {
            let key = Secret::new(*key);
            // If this fails, a concurrent call has set the same value.
            let _ = self.unwrapped.set(Unwrapped { sealer: Sealer::new(&key), bodies: MasterKey::new(key) });
        }
    }

    fn key_in(&self, wrapped_keys: &[Vec<u8>]) -> Option<Secret<Vec<u8>>> {
        let mut pairs =
            wrapped_keys.iter().flat_map(|wrapped_key| self.cluster.iter().map(move |sealer| (wrapped_key, sealer)));
        pairs.find_map(|(wrapped_key, sealer)| sealer.open(KEY_NAME, wrapped_key).ok())
    }

    /// Generates a secrets key, and returns the command that stores it. `None` if this node has no cluster key.
    pub(crate) fn new_key(&self, random: &impl Random) -> Option<AccessKeyCommand> {
        let [first, second] = [random.next_u128(), random.next_u128()];
        let key = [first.to_le_bytes(), second.to_le_bytes()].concat();
        let newest = self.cluster.first()?;
        Some(AccessKeyCommand::InitWrappedKey { wrapped_key: newest.seal(KEY_NAME, &key, nonce(random)) })
    }

    /// Returns the command that adds a wrapped copy of the secrets key for one of this node's cluster keys that has none
    /// yet.
    pub(crate) fn wrap_for_missing_key(&self, random: &impl Random) -> Option<AccessKeyCommand> {
        let wrapped_keys = self.wrapped_keys();
        let missing = self.cluster.iter().find(|sealer| !unwraps(sealer, &wrapped_keys))?;
        Some(AccessKeyCommand::AddWrappedKey {
            wrapped_key: missing.seal(KEY_NAME, self.key_in(&wrapped_keys)?.expose(), nonce(random)),
        })
    }
}

/// Whether a replica has applied all that was committed before its node started. A new leader knows that only once an entry
/// of its own term is committed.
pub(crate) fn is_current(status: &GroupStatus) -> bool {
    status.knows_committed && status.committed_term == status.term && status.applied_index >= status.committed_index
}

/// Whether a cluster key can unwrap any of these copies of the secrets key.
pub(crate) fn unwraps(key: &Sealer, wrapped_keys: &[Vec<u8>]) -> bool {
    wrapped_keys.iter().any(|wrapped| key.open(KEY_NAME, wrapped).is_ok())
}

pub(crate) fn nonce(random: &impl Random) -> [u8; 12] {
    let random = random.next_u128().to_le_bytes();
    std::array::from_fn(|index| random[index])
}
