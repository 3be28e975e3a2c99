//! Encrypts the bodies of messages before they are written to the log, and decrypts them for receivers. This happens
//! outside of the state machine, so an encrypted body is never in clear in log files, snapshots or the traffic of
//! replication. A body stays in clear if encryption is off for the node or for its queue or topic, or if the node lacks the
//! key.

use std::sync::{Arc, OnceLock};

use zonemq_keys::MasterKey;
use zonemq_queue::command::{Command, MasterKeyError, Outcome, Reply};
use zonemq_queue::ids::QueueKey;
use zonemq_queue::message::Content;
use zonemq_queue::messages::encrypted_body::EncryptedBody;
use zonemq_queue::state::State;
use zonemq_queue::time::{Millis, Seconds};
use zonemq_raft::Group;
use zonemq_world::AnyRandom;

use super::cipher::{Cipher, Comparable, ComparedBy};
use super::keyring::Keyring;
use crate::config::{BodyEncryption, NodeConfig};

/// How long after a start new bodies also get a fingerprint (see [`ComparedBy`]), so that they can be compared with
/// stored bodies that have no SHA-256. This is the five minutes of deduplication, plus one minute for messages in
/// transit.
const FINGERPRINT_PERIOD: Seconds = Seconds(360);

/// Encrypts and decrypts bodies on this node. Clones share the keys.
#[derive(Clone, Debug)]
pub(crate) struct Encryption {
    mode: BodyEncryption,
    keyring: Arc<Keyring>,
    cipher: Arc<Cipher>,
    /// The queue time at which this node first encrypted a body.
    first_used_at: Arc<OnceLock<Millis>>,
}

impl Encryption {
    pub(crate) fn new(config: &NodeConfig, keyring: Arc<Keyring>, random: AnyRandom) -> Encryption {
        Encryption {
            mode: config.body_encryption,
            keyring,
            cipher: Arc::new(Cipher::new(config.kms_keys.clone(), random)),
            first_used_at: Arc::default(),
        }
    }

    /// Returns the keyring if [`Self::lacks_key`] holds, so that the caller can create the key.
    pub(crate) fn keyring_without_key(&self) -> Option<&Keyring> {
        self.lacks_key().then_some(&self.keyring)
    }

    /// Whether bodies should be encrypted, but the cluster has no key for that yet, as far as this node knows.
    pub(crate) fn lacks_key(&self) -> bool {
        self.mode == BodyEncryption::On && self.keyring.can_create_key()
    }

    /// Whether a send would be stored in clear, or its queue is unknown, although encryption is on. The reason may be that
    /// this replica has not applied its whole log yet.
    pub(crate) fn may_lack_key_of(&self, queue: &QueueKey, group: &Group) -> bool {
        let has_key = |state: &State| state.queue_policy(queue).is_some() && state.master_key_of_queue(queue).is_some();
        self.mode == BodyEncryption::On && (self.keyring.bodies().is_none() || !group.read(has_key))
    }

    /// Encrypts the bodies in a command, as configured for its queue or topic. Leaves them in clear if encryption is off on
    /// this node, or if it does not have the cluster's master key.
    pub(crate) fn encrypt(&self, command: &mut Command, group: &Group) -> Result<(), MasterKeyError> {
        let Some(cluster_master_key) = self.cluster_master_key() else {
            return Ok(());
        };
        let (master_key, is_fifo, bodies): (_, _, Vec<_>) = match command {
            Command::SendMessages { queue, messages } => (
                group.read(|state: &State| state.master_key_of_queue(queue)),
                queue.is_fifo(),
                messages.iter_mut().map(|it| &mut it.content).collect(),
            ),
            Command::Publish { topic, messages } => (
                Some(group.read(|state: &State| state.master_key_of_topic(topic))),
                topic.is_fifo(),
                messages.iter_mut().map(|it| &mut it.message.content).collect(),
            ),
            _ => return Ok(()),
        };
        let Some(key_name) = master_key else {
            return Ok(());
        };
        // A FIFO queue or topic may derive deduplication ids from bodies.
        let comparable = if is_fifo { Comparable::Yes } else { Comparable::No };
        let compared_by = self.compared_by(group);
        let bodies = bodies.into_iter();
        self.cipher.encrypt(cluster_master_key, &key_name, comparable, compared_by, bodies)
    }

    /// Chooses the digests for new bodies.
    fn compared_by(&self, group: &Group) -> ComparedBy {
        let now = group.read(|state: &State| state.queue_time(state.latest_stamp()));
        let since = *self.first_used_at.get_or_init(|| now);
        if now < since + FINGERPRINT_PERIOD { ComparedBy::Both } else { ComparedBy::Sha256 }
    }

    /// The cluster's master key, if encryption is enabled and this node has that key.
    fn cluster_master_key(&self) -> Option<&MasterKey> {
        match self.mode {
            BodyEncryption::Off => None,
            BodyEncryption::On => self.keyring.bodies(),
        }
    }

    /// Decrypts the messages in a reply. If this node cannot encrypt, also turns off `SqsManagedSseEnabled` in a queue's
    /// description.
    pub(crate) fn decrypt_reply(&self, reply: Reply) -> Reply {
        let mut outcome = reply?;
        match &mut outcome {
            Outcome::Described(queue) if self.cluster_master_key().is_none() => {
                queue.attributes.encryption.sqs_managed = false;
            }
            Outcome::Received(messages) => {
                for message in messages {
                    self.decrypt(&mut message.content)?;
                }
            }
            Outcome::Notified(each) => {
                for it in each {
                    self.decrypt(&mut it.message.content)?;
                }
            }
            _ => {}
        }
        Ok(outcome)
    }

    /// Decrypts the content, if it is encrypted.
    pub(crate) fn decrypt(&self, content: &mut Content) -> Result<(), MasterKeyError> {
        if let Some(body) = EncryptedBody::read(&content.body) {
            let cluster_master_key = self.keyring.bodies().ok_or(MasterKeyError::NotFound)?;
            content.body = self.cipher.decrypt(cluster_master_key, &body)?.into();
        }
        Ok(())
    }
}
