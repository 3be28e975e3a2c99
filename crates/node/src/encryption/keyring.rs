//! The keyring: decrypts shared secrets in the replicated state. They are encrypted with one key, which is stored as
//! well, wrapped by each cluster key, so that cluster keys can be replaced.

use std::sync::{Arc, OnceLock};

use zonemq_admin::responses::MissingKey;
use zonemq_keys::{ClusterKey, MasterKey, Sealer, Secret};
use zonemq_queue::cluster::access_keys::AccessKeyCommand;
use zonemq_raft::Group;
use zonemq_world::Random;

/// Name of the wrapped key, which is authenticated with it.
const KEY_NAME: &str = "the key that seals secrets";

/// The keys that this node can use.
#[derive(Debug)]
pub(crate) struct Keyring {
    /// One for each cluster key in the configuration.
    cluster: Vec<Sealer>,
    /// In the same order.
    fingerprints: Vec<String>,
    group: Arc<Group>,
    /// Never changes once it is set.
    unwrapped: OnceLock<Unwrapped>,
}

/// Keys derived from the unwrapped key.
#[derive(Debug)]
struct Unwrapped {
    sealer: Sealer,
    /// For message bodies.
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

    /// Whether a cluster key of this node can unwrap it. A node that has just started may lack a part of the log.
    pub(crate) fn is_unlocked(&self) -> bool {
        self.sealer().is_some()
    }

    /// The fingerprints of the cluster keys of this node that can unwrap it, the newest first.
    pub(crate) fn fingerprints(&self) -> Vec<String> {
        let (wrapped_keys, keys) = (
            self.wrapped_keys(),
            self.cluster.iter().zip(&self.fingerprints),
        );
        let fitting = keys.filter(|(sealer, _)| unwraps(sealer, &wrapped_keys));
        fitting
            .map(|(_, fingerprint)| fingerprint.clone())
            .collect()
    }

    /// Whether the data is encrypted with a key that this node should have, and lacks. `last` is the fingerprint of the
    /// key that it had before. While a cluster gets its first key, some nodes have none on purpose.
    pub(crate) fn missing_key(&self, last: Option<&String>) -> Option<MissingKey> {
        if self.is_unlocked() {
            return None;
        }
        let last = last.filter(|it| !self.fingerprints.contains(it));
        // A node that was away during a change of keys finds its new one later in the log.
        let status = self.group.status();
        let is_current = status.knows_committed && status.applied_index >= status.committed_index;
        let is_missing = if is_current {
            !self.wrapped_keys().is_empty() && (self.has_cluster_key() || last.is_some())
        } else {
            last.is_some()
        };
        is_missing.then(|| MissingKey {
            fingerprint: last.cloned(),
        })
    }

    pub(crate) fn decrypt_text(&self, name: &str, sealed: &[u8]) -> Option<Secret<String>> {
        let secret = self.decrypt(name, sealed)?;
        String::from_utf8(secret.expose().clone())
            .ok()
            .map(Secret::new)
    }

    /// Encrypts a secret again that a client encrypted with the cluster key, since clients have no other one.
    pub(crate) fn reencrypt(
        &self,
        name: &str,
        sealed: &[u8],
        random: &impl Random,
    ) -> Option<Vec<u8>> {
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

    /// Encrypts a shared secret.
    pub(crate) fn encrypt(
        &self,
        name: &str,
        secret: &[u8],
        random: &impl Random,
    ) -> Option<Vec<u8>> {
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

    /// Whether the cluster has no key for secrets, and this node can create it.
    pub(crate) fn can_create_key(&self) -> bool {
        self.has_cluster_key() && self.unwrapped.get().is_none() && self.wrapped_keys().is_empty()
    }

    fn wrapped_keys(&self) -> Vec<Vec<u8>> {
        self.group
            .read(|state| state.access_keys().wrapped_keys().to_vec())
    }

    /// Unwraps the key, if any of these copies can be decrypted.
    pub(crate) fn unwrap_key(&self, wrapped_keys: &[Vec<u8>]) {
        let key = self.key_in(wrapped_keys);
        if let Some(key) = key.as_ref().and_then(|key| key.expose().first_chunk()) {
            let key = Secret::new(*key);
            // A concurrent call has set the same value.
            let _ = self.unwrapped.set(Unwrapped {
                sealer: Sealer::new(&key),
                bodies: MasterKey::new(key),
            });
        }
    }

    fn key_in(&self, wrapped_keys: &[Vec<u8>]) -> Option<Secret<Vec<u8>>> {
        let mut both = wrapped_keys
            .iter()
            .flat_map(|seal| self.cluster.iter().map(move |sealer| (seal, sealer)));
        both.find_map(|(seal, sealer)| sealer.open(KEY_NAME, seal).ok())
    }

    /// Creates the key for secrets.
    pub(crate) fn new_key(&self, random: &impl Random) -> Option<AccessKeyCommand> {
        let [first, second] = [random.next_u128(), random.next_u128()];
        let key = [first.to_le_bytes(), second.to_le_bytes()].concat();
        let newest = self.cluster.first()?;
        Some(AccessKeyCommand::InitWrappedKey {
            wrapped_key: newest.seal(KEY_NAME, &key, nonce(random)),
        })
    }

    /// Wraps the key for a cluster key that cannot unwrap it yet.
    pub(crate) fn wrap_for_missing_key(&self, random: &impl Random) -> Option<AccessKeyCommand> {
        let wrapped_keys = self.wrapped_keys();
        let missing = self
            .cluster
            .iter()
            .find(|sealer| !unwraps(sealer, &wrapped_keys))?;
        Some(AccessKeyCommand::AddWrappedKey {
            wrapped_key: missing.seal(
                KEY_NAME,
                self.key_in(&wrapped_keys)?.expose(),
                nonce(random),
            ),
        })
    }
}

/// Whether a cluster key decrypts a state with these wrapped keys.
pub(crate) fn unwraps(key: &Sealer, wrapped_keys: &[Vec<u8>]) -> bool {
    wrapped_keys
        .iter()
        .any(|wrapped| key.open(KEY_NAME, wrapped).is_ok())
}

pub(crate) fn nonce(random: &impl Random) -> [u8; 12] {
    let random = random.next_u128().to_le_bytes();
    std::array::from_fn(|index| random[index])
}
