//! Encrypts and decrypts message bodies, with master keys and short-lived data keys as in AWS KMS.
//!
//! A queue or topic names a master key. A body is encrypted with a data key, which is derived from that master key and a
//! random number. The body's header has the master key's name, that number and a random nonce, so data keys are never
//! stored, and any node with the master key can derive them again. A data key is replaced after a minute or 65,536 bodies,
//! which keeps a repeated nonce improbable.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::time::Instant;
use zonemq_keys::{DataKey, KmsKey, KmsKeys, MasterKey, master_key_name};
use zonemq_queue::command::MasterKeyError;
use zonemq_queue::message::Content;
use zonemq_queue::messages::encrypted_body::{BodyDigests, BodyHeader, EncryptedBody, sha256};
use zonemq_world::{AnyRandom, Random};

/// How long a data key is used. This is the lowest KmsDataKeyReusePeriodSeconds of SQS, since a new key is cheap here.
const DATA_KEY_LIFETIME: Duration = Duration::from_mins(1);
/// The maximum number of bodies that one data key encrypts. Each body gets a random nonce, because a counter would repeat
/// if a virtual machine were cloned or restored with its memory. With the 64 random bits in a header of version 1, two of
/// 2¹⁶ bodies have the same nonce for one in 2³³ data keys. With the 96 bits of version 2, it is one in 2⁶⁵.
const MAX_ENCRYPTIONS: u32 = 1 << 16;
/// The names of the keys that AWS manages, which all mean the cluster's master key. A queue without a key has the empty
/// name.
const AWS_MANAGED: [&str; 3] = ["", "alias/aws/sqs", "alias/aws/sns"];
/// The capacity of the cache of data keys for decryption. It is cleared when full: deriving a key costs only a few hashes.
const MAX_CACHED: usize = 4_096;

/// Master keys by name, and the data keys derived from them.
#[derive(Debug)]
pub(super) struct Cipher {
    /// The master keys that the operator has configured. If absent, a key for any name is derived from the cluster's master
    /// key.
    kms_keys: Option<KmsKeys>,
    random: AnyRandom,
    data_keys: Mutex<DataKeys>,
}

#[derive(Debug, Default)]
struct DataKeys {
    /// The current data key for each master key, by the master key's name.
    encrypting: HashMap<String, EncryptionKey>,
    /// The cache of data keys for decryption, by their numbers.
    decrypting: HashMap<u128, Arc<DataKey>>,
}

/// The data key that currently encrypts for one master key.
#[derive(Clone, Debug)]
struct EncryptionKey {
    number: u128,
    key: Arc<DataKey>,
    /// How many more bodies this key may encrypt.
    encryptions_left: u32,
    until: Instant,
}

/// Which digest of the plaintext goes into the header of an encrypted body. The state machine cannot decrypt bodies, so it
/// uses this digest for the content-based deduplication of FIFO queues and topics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ComparedBy {
    /// Both digests, in the first minutes after a start, since stored messages may have only a keyed fingerprint.
    Both,
    /// SHA-256 alone, once no message with only a fingerprint can be a duplicate.
    Sha256,
}

impl ComparedBy {
    /// The digests for the header of a body. `body` is `None` if it is never compared, and then no digest is computed.
    fn digests(self, cluster_master_key: &MasterKey, body: Option<&[u8]>) -> BodyDigests {
        let fingerprint = || body.map(|body| cluster_master_key.fingerprint(body));
        let sha256 = || body.map(sha256);
        match self {
            ComparedBy::Both => BodyDigests::V2 { sha256: sha256(), fingerprint: fingerprint() },
            ComparedBy::Sha256 => BodyDigests::V2 { sha256: sha256(), fingerprint: None },
        }
    }
}

/// Whether a deduplication id may be derived from the bodies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Comparable {
    No,
    Yes,
}

impl Cipher {
    pub(super) fn new(kms_keys: Option<KmsKeys>, random: AnyRandom) -> Cipher {
        Cipher { kms_keys, random, data_keys: Mutex::default() }
    }

    /// Encrypts bodies with the named master key.
    pub(super) fn encrypt<'c>(
        &self,
        cluster_master_key: &MasterKey,
        key_name: &str,
        comparable: Comparable,
        compared_by: ComparedBy,
        contents: impl ExactSizeIterator<Item = &'c mut Content>,
    ) -> Result<(), MasterKeyError> {
        let name = master_key_name(key_name);
        let master = self.master_keys(name, cluster_master_key)?;
        let master = master.first().ok_or(MasterKeyError::NotFound)?;
        // Get the nonces of all bodies with one system call.
        let mut nonces = vec![[0; 2]; contents.len()];
        self.random.fill(nonces.as_flattened_mut());
        for (content, [high, low]) in contents.zip(nonces) {
            let nonce = u128::from(high) << 64 | u128::from(low);
            let (data_key, key) = self.data_key(name, master);
            let is_compared = comparable == Comparable::Yes && content.deduplication_id.is_none();
            let compared = is_compared.then_some(&*content.body);
            let digests = compared_by.digests(cluster_master_key, compared);
            let header = BodyHeader::new(name, data_key, nonce, digests);
            let mut body = header.write(content.body.len());
            let header_bytes = body.len();
            body.extend_from_slice(&content.body);
            key.encrypt(header.nonce, &mut body, header_bytes);
            content.body = Bytes::from(body);
        }
        Ok(())
    }

    /// The master keys of a name: the first encrypts, the others decrypt older messages.
    fn master_keys(&self, name: &str, cluster_master_key: &MasterKey) -> Result<Vec<MasterKey>, MasterKeyError> {
        if AWS_MANAGED.contains(&name) {
            return Ok(vec![cluster_master_key.clone()]);
        }
        let derived = cluster_master_key.named(name);
        let Some(kms_keys) = &self.kms_keys else {
            return Ok(vec![derived]);
        };
        match kms_keys.get(name) {
            Some(KmsKey::Enabled(keys)) => Ok(keys.iter().cloned().chain([derived]).collect()),
            Some(KmsKey::Disabled) => Err(MasterKeyError::Disabled),
            None => Err(MasterKeyError::NotFound),
        }
    }

    /// A data key that may encrypt one more body, and its number.
    fn data_key(&self, name: &str, master: &MasterKey) -> (u128, Arc<DataKey>) {
        let mut data_keys = self.data_keys.lock();
        let now = Instant::now();
        if let Some(encrypting) = data_keys.encrypting.get_mut(name)
            && encrypting.until > now
            && encrypting.encryptions_left > 0
        {
            encrypting.encryptions_left -= 1;
            return (encrypting.number, encrypting.key.clone());
        }
        // Before a new key is created, remove all expired ones, including those of idle queues.
        data_keys.encrypting.retain(|_, it| it.until > now);
        let number = self.random.next_u128();
        let key = Arc::new(master.data_key(number));
        let encrypting = EncryptionKey {
            number,
            key: key.clone(),
            encryptions_left: MAX_ENCRYPTIONS - 1,
            until: now + DATA_KEY_LIFETIME,
        };
        data_keys.encrypting.insert(name.to_owned(), encrypting);
        (number, key)
    }

    pub(super) fn decrypt(
        &self,
        cluster_master_key: &MasterKey,
        body: &EncryptedBody<'_>,
    ) -> Result<Vec<u8>, MasterKeyError> {
        let header = body.header;
        let decrypt_with = |key: &DataKey| key.decrypt(header.nonce, body.header_bytes, body.encrypted);
        let master_keys = self.master_keys(header.master_key, cluster_master_key)?;
        let cached = self.data_keys.lock().decrypting.get(&header.data_key).cloned();
        if let Some(plaintext) = cached.and_then(|key| decrypt_with(&key).ok()) {
            return Ok(plaintext);
        }
        for master in master_keys {
            let key = master.data_key(header.data_key);
            if let Ok(plaintext) = decrypt_with(&key) {
                let decrypting = &mut self.data_keys.lock().decrypting;
                if decrypting.len() >= MAX_CACHED {
                    decrypting.clear();
                }
                decrypting.insert(header.data_key, Arc::new(key));
                return Ok(plaintext);
            }
        }
        Err(MasterKeyError::NotFound)
    }
}

#[cfg(test)]
mod tests {
    use zonemq_keys::Secret;
    use zonemq_queue::testing;
    use zonemq_world::real::OsRandom;

    use super::*;

    fn content(body: &'static str, deduplication_id: Option<&str>) -> Content {
        Content { deduplication_id: deduplication_id.map(str::to_owned), ..testing::content(body) }
    }

    fn cluster_master_key() -> MasterKey {
        MasterKey::new(Secret::new([1; 32]))
    }

    fn cipher(kms_keys: Option<&str>) -> Cipher {
        let kms_keys = kms_keys.map(|text| KmsKeys::parse(text).expect("keys"));
        Cipher::new(kms_keys, AnyRandom::new(OsRandom))
    }

    fn encrypted(cipher: &Cipher, named: &str) -> Result<Content, MasterKeyError> {
        let mut content = content("text", None);
        let contents = [&mut content].into_iter();
        let by = ComparedBy::Sha256;
        cipher.encrypt(&cluster_master_key(), named, Comparable::No, by, contents)?;
        Ok(content)
    }

    fn text(cipher: &Cipher, content: &Content) -> Result<Vec<u8>, MasterKeyError> {
        let body = EncryptedBody::read(&content.body).expect("it is encrypted");
        cipher.decrypt(&cluster_master_key(), &body)
    }

    #[tokio::test(start_paused = true)]
    async fn all_nodes_can_decrypt_bodies_and_no_two_ciphertexts_are_equal() {
        let (one, other) = (cipher(None), cipher(None));
        for name in ["", "alias/aws/sqs", "alias/orders", "arn:aws:kms:r:0:key/12"] {
            let mut bodies = Vec::new();
            for _ in 0..3 {
                tokio::time::advance(DATA_KEY_LIFETIME / 2).await;
                let content = encrypted(&one, name).expect("encrypted");
                assert_eq!(text(&other, &content), Ok(b"text".to_vec()), "{name}");
                assert_eq!(content.size_bytes(), 4);
                bodies.push(content.body);
            }
            bodies.dedup();
            assert_eq!(bodies.len(), 3);
        }
    }

    #[tokio::test]
    async fn encryption_handles_rotated_disabled_and_lost_keys() {
        let (new, old) = ("ab".repeat(32), "cd".repeat(32));
        let before = cipher(Some(&format!("alias/k {old}")));
        let content = encrypted(&before, "alias/k").expect("encrypted");
        let changed = cipher(Some(&format!("alias/k {new}\nalias/k {old}")));
        assert_eq!(text(&changed, &content), Ok(b"text".to_vec()));
        let newer = encrypted(&changed, "alias/k").expect("encrypted");
        assert_eq!(text(&before, &newer), Err(MasterKeyError::NotFound));

        for (kms_keys, why) in [("alias/k disabled", MasterKeyError::Disabled), ("", MasterKeyError::NotFound)] {
            let without = cipher(Some(kms_keys));
            assert_eq!(text(&without, &content), Err(why));
            assert_eq!(encrypted(&without, "alias/k").map(|_| ()), Err(why));
            let of_sqs = encrypted(&without, "").expect("encrypted");
            assert_eq!(text(&without, &of_sqs), Ok(b"text".to_vec()));
        }
        let derived = encrypted(&cipher(None), "alias/k").expect("encrypted");
        assert_eq!(text(&before, &derived), Ok(b"text".to_vec()));
    }

    #[tokio::test]
    async fn encrypted_bodies_carry_the_deduplication_digests_of_the_rules_version() {
        let digests = |by, id| {
            let mut two = [content("text", id), content("text", id)];
            let key = cluster_master_key();
            let all = two.iter_mut();
            let done = cipher(None).encrypt(&key, "", Comparable::Yes, by, all);
            done.expect("encrypted");
            let [one, other] = two.map(|it| {
                let body = EncryptedBody::read(&it.body).expect("it is encrypted");
                assert_eq!(cipher(None).decrypt(&key, &body), Ok(b"text".to_vec()), "{by:?}");
                body.header.digests
            });
            assert_eq!(one, other);
            one
        };
        let known = Some(cluster_master_key().fingerprint(b"text"));
        let sha256 = Some(sha256(b"text"));
        for (by, compared, alone) in [
            (
                ComparedBy::Both,
                BodyDigests::V2 { sha256, fingerprint: known },
                BodyDigests::V2 { sha256: None, fingerprint: None },
            ),
            (
                ComparedBy::Sha256,
                BodyDigests::V2 { sha256, fingerprint: None },
                BodyDigests::V2 { sha256: None, fingerprint: None },
            ),
        ] {
            assert_eq!(digests(by, None), compared);
            assert_eq!(digests(by, Some("id")), alone);
        }
    }

    /// A clone of a virtual machine has the same memory, but gets new random numbers from the kernel.
    #[tokio::test]
    async fn process_cloned_with_its_memory_reuses_no_encryption_nonce() {
        let cipher = cipher(None);
        encrypted(&cipher, "").expect("encrypted");
        let [one, other] = [(); 2].map(|()| {
            let clone = self::cipher(None);
            let encrypting = cipher.data_keys.lock().encrypting.clone();
            clone.data_keys.lock().encrypting = encrypting;
            let next = encrypted(&clone, "").expect("encrypted");
            let header = EncryptedBody::read(&next.body).map(|body| body.header);
            header.map(|it| (it.data_key, it.nonce)).expect("encrypted")
        });
        assert_eq!(one.0, other.0, "they share a data key");
        assert_ne!(one.1, other.1);
    }

    #[tokio::test]
    async fn data_key_is_rotated_before_random_nonces_are_likely_to_collide() {
        let cipher = cipher(None);
        let mut keys = Vec::new();
        for _ in 0..=MAX_ENCRYPTIONS {
            keys.push(cipher.data_key("", &cluster_master_key()).0);
        }
        assert!(keys[..MAX_ENCRYPTIONS as usize].iter().all(|key| *key == keys[0]));
        assert_ne!(keys[MAX_ENCRYPTIONS as usize], keys[0]);
    }
}
