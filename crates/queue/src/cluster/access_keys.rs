//! Access keys of clients, and secrets of the cluster itself, such as the key that signs notifications.
//!
//! The state holds these secrets only in encrypted form. It uses envelope encryption: each secret is encrypted
//! ("sealed") with one data key, and the data key is stored here encrypted ("wrapped") by the cluster key, which is not
//! in the state. A new cluster key only adds another wrapped copy of the data key, so the secrets need not be encrypted
//! again.
//!
//! The [glossary](crate#glossary) explains *notification*, *queue group*, *queue time* and *rules*.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::command::outcome::Outcome;
use crate::message::ContentLocation;
use crate::time::Millis;

/// The maximum number of access keys, which is more than a large organisation needs.
const MAX_KEYS: usize = 10_000;
/// The maximum number of wrapped copies of the data key, one for each cluster key. The oldest is dropped.
const MAX_WRAPPED_KEYS: usize = 8;
/// The maximum number of secrets of the cluster, each of which serves one purpose.
const MAX_SECRETS: usize = 64;

/// A stored access key.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct StoredKey {
    /// The name of the user, for policies.
    pub user: String,
    /// The AWS account: twelve digits.
    pub account: String,
    /// The secret, encrypted with the key in [`AccessKeys::wrapped_keys`].
    pub sealed_secret: Vec<u8>,
    /// Whether the key is active.
    pub status: KeyStatus,
    /// When the key was created, in the queue time.
    pub created_at: Millis,
}

/// The status of an access key, as in IAM.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum KeyStatus {
    /// The key can be used to sign requests.
    Active,
    /// Requests with this key are rejected by nodes that verify signatures.
    Inactive,
}

/// Commands about access keys and secrets. New variants go at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub enum AccessKeyCommand {
    /// Creates an access key.
    Create { id: String, user: String, account: String, sealed_secret: Vec<u8> },
    /// Activates or deactivates an access key.
    SetStatus { id: String, status: KeyStatus },
    /// Deletes an access key.
    Delete { id: String },
    /// Returns an access key.
    Get { id: String },
    /// Sets the wrapped data key, unless one is set already. Returns the wrapped keys that are in use.
    InitWrappedKey {
        /// The data key, wrapped by the cluster key.
        wrapped_key: Vec<u8>,
    },
    /// Adds the same data key, wrapped by another cluster key.
    AddWrappedKey { wrapped_key: Vec<u8> },
    /// Makes nodes require signatures, unless they are configured otherwise.
    RequireSignatures,
    /// Sets a secret of the cluster, unless a secret of this name exists. Returns the secret that is in use. Since
    /// rules 6.
    InitSecret {
        /// The purpose of the secret.
        name: String,
        sealed: Vec<u8>,
    },
    /// Creates an access key with an access policy, which limits what can be done with the key. Since rules 6.
    CreateWithPolicy {
        id: String,
        user: String,
        account: String,
        sealed_secret: Vec<u8>,
        /// The policy, in the language of IAM.
        policy: String,
    },
}

impl AccessKeyCommand {
    /// Whether the command can change the state.
    pub(crate) fn changes_state(&self) -> bool {
        !matches!(self, AccessKeyCommand::Get { .. })
    }

    pub(crate) fn name(&self) -> &'static str {
        match self {
            AccessKeyCommand::Create { .. } | AccessKeyCommand::CreateWithPolicy { .. } => "CreateAccessKey",
            AccessKeyCommand::SetStatus { .. } => "UpdateAccessKey",
            AccessKeyCommand::Delete { .. } => "DeleteAccessKey",
            AccessKeyCommand::Get { .. } => "GetAccessKey",
            AccessKeyCommand::InitWrappedKey { .. } => "FoundSeal",
            AccessKeyCommand::AddWrappedKey { .. } => "AddSeal",
            AccessKeyCommand::RequireSignatures => "RequireSignatures",
            AccessKeyCommand::InitSecret { .. } => "FoundSecret",
        }
    }
}

/// Why a command about access keys failed. New variants go at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, thiserror::Error)]
pub enum AccessKeyError {
    /// The access key does not exist.
    #[error("the access key does not exist")]
    DoesNotExist,
    /// An access key with this id exists.
    #[error("an access key with this id already exists")]
    Exists,
    /// The limit for access keys is reached.
    #[error("the cluster already has {MAX_KEYS} access keys: delete some")]
    TooMany,
    /// The limit for secrets is reached.
    #[error("the cluster already has {MAX_SECRETS} secrets of its own")]
    TooManySecrets,
}

/// Access keys of clients, and secrets of the cluster itself. Clones share them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct AccessKeys {
    keys: Arc<BTreeMap<String, Arc<StoredKey>>>,
    /// The data key that encrypts secrets, wrapped by each cluster key; newest last.
    wrapped_keys: Vec<Vec<u8>>,
    requires_signatures: bool,
    /// Encrypted secrets of the cluster by purpose, and the [facts](super::facts), which are not encrypted.
    pub(super) secrets: BTreeMap<String, Vec<u8>>,
    /// Access policies by access key id. Keys without a policy have full access to their account.
    policies: Arc<BTreeMap<String, Arc<str>>>,
    /// See [`AccessKeys::revision()`].
    pub(crate) revision: u64,
}

/// A part of a snapshot. New variants go at the end.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum AccessKeysPart {
    WrappedKeys(Vec<Vec<u8>>),
    Key(String, Arc<StoredKey>),
    RequiresSignatures,
    /// A secret of the cluster, with its name. Since rules 6.
    Secret(String, Vec<u8>),
    /// The policy of the access key with this id. Since rules 6.
    Policy(String, Arc<str>),
    /// The [revision](AccessKeys::revision()) of the access keys. Since rules 11.
    Revision(u64),
}

impl AccessKeysPart {
    /// An upper estimate of the encoded size.
    pub(crate) fn size_bytes(&self) -> usize {
        match self {
            AccessKeysPart::WrappedKeys(_) => 2_048,
            AccessKeysPart::RequiresSignatures | AccessKeysPart::Revision(_) => 16,
            AccessKeysPart::Policy(id, policy) => 64 + id.len() + policy.len(),
            AccessKeysPart::Secret(name, sealed) => 64 + name.len() + sealed.len(),
            AccessKeysPart::Key(id, key) => 256 + id.len() + key.user.len() + key.sealed_secret.len(),
        }
    }
}

impl AccessKeys {
    /// An access key by its id.
    pub fn get(&self, id: &str) -> Option<&StoredKey> {
        self.keys.get(id).map(AsRef::as_ref)
    }

    /// All access keys with their ids, in order.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &StoredKey)> {
        self.keys.iter().map(|(id, key)| (id.as_str(), key.as_ref()))
    }

    /// The number of successful commands that could change access keys or secrets, counted since rules 11. A queue
    /// group uses it to tell an outdated copy of the access keys from a current one.
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// Whether nodes require signatures by default.
    pub fn requires_signatures(&self) -> bool {
        self.requires_signatures
    }

    /// The data key that encrypts secrets, wrapped by each cluster key; newest last.
    pub fn wrapped_keys(&self) -> &[Vec<u8>] {
        &self.wrapped_keys
    }

    /// An encrypted secret of the cluster.
    pub fn secret(&self, name: &str) -> Option<&[u8]> {
        self.secrets.get(name).map(Vec::as_slice)
    }

    /// The policy of an access key. Without one, the key has full access to its account.
    pub fn policy(&self, id: &str) -> Option<&str> {
        self.policies.get(id).map(AsRef::as_ref)
    }

    pub(crate) fn apply(
        &mut self,
        command: &AccessKeyCommand,
        now: Millis,
    ) -> Result<Outcome<ContentLocation>, AccessKeyError> {
        let keys = Arc::make_mut(&mut self.keys);
        match command {
            AccessKeyCommand::SetStatus { id, status } => find(keys, id)?.status = *status,
            AccessKeyCommand::Get { id } => {
                let key = find(keys, id)?.clone();
                return Ok(Outcome::AccessKey(Box::new(key)));
            }
            AccessKeyCommand::RequireSignatures => self.requires_signatures = true,
            // Two nodes can propose a key at the same time, and the first one wins.
            AccessKeyCommand::InitWrappedKey { wrapped_key } => {
                if self.wrapped_keys.is_empty() {
                    self.wrapped_keys.push(wrapped_key.clone());
                }
                return Ok(Outcome::WrappedKeys(self.wrapped_keys.clone()));
            }
            // Two nodes can propose a secret at the same time, and the first one wins.
            AccessKeyCommand::InitSecret { name, sealed } => {
                let stored = match self.secrets.get(name) {
                    Some(earlier) => earlier,
                    None if self.secrets.len() >= MAX_SECRETS => {
                        return Err(AccessKeyError::TooManySecrets);
                    }
                    None => self.secrets.entry(name.clone()).or_insert(sealed.clone()),
                };
                return Ok(Outcome::Secret(stored.clone()));
            }
            AccessKeyCommand::AddWrappedKey { wrapped_key } => {
                if self.wrapped_keys.len() >= MAX_WRAPPED_KEYS {
                    self.wrapped_keys.remove(0);
                }
                self.wrapped_keys.push(wrapped_key.clone());
            }
            AccessKeyCommand::Delete { id } => {
                let removed = keys.remove(id);
                removed.ok_or(AccessKeyError::DoesNotExist)?;
                Arc::make_mut(&mut self.policies).remove(id);
            }
            AccessKeyCommand::Create { id, user, account, sealed_secret } => {
                self.add(id, new_key(user, account, sealed_secret, now))?;
            }
            AccessKeyCommand::CreateWithPolicy { id, user, account, sealed_secret, policy } => {
                self.add(id, new_key(user, account, sealed_secret, now))?;
                let policy = Arc::from(policy.as_str());
                Arc::make_mut(&mut self.policies).insert(id.clone(), policy);
            }
        }
        Ok(Outcome::Done)
    }

    fn add(&mut self, id: &str, key: StoredKey) -> Result<(), AccessKeyError> {
        if self.keys.contains_key(id) {
            return Err(AccessKeyError::Exists);
        }
        if self.keys.len() >= MAX_KEYS {
            return Err(AccessKeyError::TooMany);
        }
        Arc::make_mut(&mut self.keys).insert(id.to_owned(), Arc::new(key));
        Ok(())
    }

    /// The parts for a snapshot, in order.
    pub(crate) fn into_parts(self) -> impl Iterator<Item = AccessKeysPart> + Send {
        let wrapped_keys = (!self.wrapped_keys.is_empty()).then_some(AccessKeysPart::WrappedKeys(self.wrapped_keys));
        let signatures_part = self.requires_signatures;
        let signatures_part = signatures_part.then_some(AccessKeysPart::RequiresSignatures);
        let keys = Arc::unwrap_or_clone(self.keys).into_iter();
        let secrets = self.secrets.into_iter();
        let policies = Arc::unwrap_or_clone(self.policies).into_iter();
        wrapped_keys
            .into_iter()
            .chain(signatures_part)
            .chain(secrets.map(|(name, sealed)| AccessKeysPart::Secret(name, sealed)))
            .chain(keys.map(|(id, key)| AccessKeysPart::Key(id, key)))
            .chain(policies.map(|(id, policy)| AccessKeysPart::Policy(id, policy)))
            .chain((self.revision > 0).then_some(AccessKeysPart::Revision(self.revision)))
    }

    /// Restores the next part. `None` if it is inconsistent.
    pub(crate) fn restore(&mut self, part: AccessKeysPart) -> Option<()> {
        match part {
            AccessKeysPart::WrappedKeys(wrapped_keys) => {
                self.wrapped_keys = wrapped_keys;
                Some(())
            }
            AccessKeysPart::RequiresSignatures => {
                self.requires_signatures = true;
                Some(())
            }
            AccessKeysPart::Revision(revision) => {
                self.revision = revision;
                Some(())
            }
            AccessKeysPart::Secret(name, sealed) => {
                let previous = self.secrets.insert(name, sealed);
                previous.is_none().then_some(())
            }
            AccessKeysPart::Policy(id, policy) => {
                let previous = Arc::make_mut(&mut self.policies).insert(id, policy);
                previous.is_none().then_some(())
            }
            AccessKeysPart::Key(id, key) => {
                let previous = Arc::make_mut(&mut self.keys).insert(id, key);
                previous.is_none().then_some(())
            }
        }
    }
}

fn new_key(user: &str, account: &str, sealed_secret: &[u8], now: Millis) -> StoredKey {
    StoredKey {
        user: user.to_owned(),
        account: account.to_owned(),
        sealed_secret: sealed_secret.to_vec(),
        status: KeyStatus::Active,
        created_at: now,
    }
}

fn find<'k>(keys: &'k mut BTreeMap<String, Arc<StoredKey>>, id: &str) -> Result<&'k mut StoredKey, AccessKeyError> {
    let key = keys.get_mut(id).ok_or(AccessKeyError::DoesNotExist)?;
    Ok(Arc::make_mut(key))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn create(id: &str) -> AccessKeyCommand {
        AccessKeyCommand::Create {
            id: id.to_owned(),
            user: "billing".to_owned(),
            account: "000000000000".to_owned(),
            sealed_secret: vec![1],
        }
    }

    #[test]
    fn access_key_can_be_created_disabled_and_deleted() {
        let mut keys = AccessKeys::default();
        let mut ask = |command| keys.apply(&command, Millis(5));
        let id = || "a".to_owned();
        let get = || AccessKeyCommand::Get { id: id() };
        let missing = Err(AccessKeyError::DoesNotExist);
        assert_eq!(ask(get()), missing);
        assert_eq!(ask(create("a")), Ok(Outcome::Done));
        assert_eq!(ask(create("a")), Err(AccessKeyError::Exists));
        let status = KeyStatus::Inactive;
        assert_eq!(ask(AccessKeyCommand::SetStatus { id: id(), status }), Ok(Outcome::Done));
        let key = StoredKey {
            user: "billing".to_owned(),
            account: "000000000000".to_owned(),
            sealed_secret: vec![1],
            status,
            created_at: Millis(5),
        };
        assert_eq!(ask(get()), Ok(Outcome::AccessKey(Box::new(key))));
        assert_eq!(ask(AccessKeyCommand::Delete { id: id() }), Ok(Outcome::Done));
        assert_eq!(ask(AccessKeyCommand::Delete { id: id() }), missing);
    }

    #[test]
    fn deleting_an_access_key_deletes_its_policy() {
        let mut keys = AccessKeys::default();
        let mut ask = |command| keys.apply(&command, Millis(5));
        let limited = AccessKeyCommand::CreateWithPolicy {
            id: "a".to_owned(),
            user: "billing".to_owned(),
            account: "000000000000".to_owned(),
            sealed_secret: vec![1],
            policy: "{}".to_owned(),
        };
        assert_eq!(ask(limited.clone()), Ok(Outcome::Done));
        assert_eq!(ask(limited), Err(AccessKeyError::Exists));
        assert_eq!(ask(create("b")), Ok(Outcome::Done));
        assert_eq!((keys.policy("a"), keys.policy("b")), (Some("{}"), None));
        let delete = AccessKeyCommand::Delete { id: "a".to_owned() };
        assert_eq!(keys.apply(&delete, Millis(5)), Ok(Outcome::Done));
        assert_eq!(keys.apply(&create("a"), Millis(5)), Ok(Outcome::Done));
        assert_eq!(keys.policy("a"), None, "another key has its id now");
    }

    #[test]
    fn first_wrapped_encryption_key_wins_and_later_ones_are_ignored() {
        let mut keys = AccessKeys::default();
        for byte in [1, 2] {
            let wrapped_key = vec![byte];
            let found = AccessKeyCommand::InitWrappedKey { wrapped_key };
            let in_force = Outcome::WrappedKeys(vec![vec![1]]);
            assert_eq!(keys.apply(&found, Millis(0)), Ok(in_force));
        }
        assert_eq!(keys.wrapped_keys(), [[1]]);
        for byte in 3..=12 {
            let wrapped_key = vec![byte];
            let add = AccessKeyCommand::AddWrappedKey { wrapped_key };
            assert_eq!(keys.apply(&add, Millis(0)), Ok(Outcome::Done));
        }
        assert_eq!((keys.wrapped_keys().len(), keys.wrapped_keys().last()), (MAX_WRAPPED_KEYS, Some(&vec![12])));
    }

    #[test]
    fn first_value_stored_for_a_cluster_secret_wins() {
        let mut keys = AccessKeys::default();
        for (name, byte, in_force) in [("a", 1, 1), ("a", 2, 1), ("b", 3, 3)] {
            let found = AccessKeyCommand::InitSecret { name: name.to_owned(), sealed: vec![byte] };
            let answer = Ok(Outcome::Secret(vec![in_force]));
            assert_eq!(keys.apply(&found, Millis(0)), answer);
        }
        assert_eq!(keys.secret("a"), Some([1].as_slice()));
        assert_eq!(keys.cluster_id(), None);
        for id in [7, 8] {
            let named = keys.apply(&AccessKeyCommand::set_cluster_id(id), Millis(0));
            assert!(named.is_ok());
            assert_eq!(keys.cluster_id(), Some(7));
        }
    }

    #[test]
    fn the_number_of_access_keys_is_limited() {
        let mut keys = AccessKeys::default();
        for number in 0..MAX_KEYS {
            keys.apply(&create(&number.to_string()), Millis(0)).expect("there is room");
        }
        let more = keys.apply(&create("more"), Millis(0));
        assert_eq!(more, Err(AccessKeyError::TooMany));
    }
}
