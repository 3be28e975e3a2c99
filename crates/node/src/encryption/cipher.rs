//! Encrypts and decrypts message bodies with data keys that are replaced after a short time.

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

/// The shortest KmsDataKeyReusePeriodSeconds: a new data key costs nothing here.
const DATA_KEY_LIFETIME: Duration = Duration::from_mins(1);
/// Limit of texts per data key. Each text gets a random nonce: a counter would repeat itself if a virtual machine is
/// cloned or restored with its memory. A header of version 1 has room for 64 random bits: among 2¹⁶ texts, two have
/// the same nonce with one in 2³³ data keys. With the 96 bits of version 2, with one in 2⁶⁵.
const MAX_ENCRYPTIONS: u32 = 1 << 16;
/// Names of the keys that AWS manages, the first if a queue names none.
const AWS_MANAGED: [&str; 3] = ["", "alias/aws/sqs", "alias/aws/sns"];
/// Cached keys for decryption. Deriving one again costs a few hashes.
const MAX_CACHED: usize = 4_096;

/// Master keys by name, and the data keys derived from them.
#[derive(Debug)]
pub(super) struct Cipher {
    /// If absent, a master key of every name is derived from the cluster's.
    given: Option<KmsKeys>,
    random: AnyRandom,
    data_keys: Mutex<DataKeys>,
}

#[derive(Debug, Default)]
struct DataKeys {
    /// By the name of the master key.
    encrypting: HashMap<String, EncryptionKey>,
    /// By data key number.
    decrypting: HashMap<u128, Arc<DataKey>>,
}

/// A data key in use.
#[derive(Clone, Debug)]
struct EncryptionKey {
    number: u128,
    key: Arc<DataKey>,
    /// How many more texts it may encrypt.
    texts_left: u32,
    until: Instant,
}

/// How the state identifies encrypted bodies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ComparedBy {
    /// Before rules 8.
    Fingerprint,
    /// In the first minutes of rules 8, since earlier messages have a fingerprint only.
    Both,
    /// After that.
    Sha256,
}

impl ComparedBy {
    /// Digests in the header of a body; empty if the body is never compared.
    fn digests(self, of_cluster: &MasterKey, body: Option<&[u8]>) -> BodyDigests {
        let fingerprint = || body.map(|body| of_cluster.fingerprint(body));
        let sha256 = || body.map(sha256);
        match self {
            ComparedBy::Fingerprint => BodyDigests::V1 {
                fingerprint: fingerprint(),
            },
            ComparedBy::Both => BodyDigests::V2 {
                sha256: sha256(),
                fingerprint: fingerprint(),
            },
            ComparedBy::Sha256 => BodyDigests::V2 {
                sha256: sha256(),
                fingerprint: None,
            },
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
    pub(super) fn new(given: Option<KmsKeys>, random: AnyRandom) -> Cipher {
        Cipher {
            given,
            random,
            data_keys: Mutex::default(),
        }
    }

    /// Encrypts bodies with the named master key.
    pub(super) fn encrypt<'c>(
        &self,
        of_cluster: &MasterKey,
        named: &str,
        comparable: Comparable,
        by: ComparedBy,
        contents: impl ExactSizeIterator<Item = &'c mut Content>,
    ) -> Result<(), MasterKeyError> {
        let name = master_key_name(named);
        let master = self.master_keys(name, of_cluster)?;
        let master = master.first().ok_or(MasterKeyError::NotFound)?;
        // One system call for all of them.
        let mut nonces = vec![[0; 2]; contents.len()];
        self.random.fill(nonces.as_flattened_mut());
        for (content, [high, low]) in contents.zip(nonces) {
            let nonce = u128::from(high) << 64 | u128::from(low);
            let (data_key, key) = self.data_key(name, master);
            let is_compared = comparable == Comparable::Yes && content.deduplication_id.is_none();
            let compared = is_compared.then_some(&*content.body);
            let digests = by.digests(of_cluster, compared);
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
    fn master_keys(
        &self,
        name: &str,
        of_cluster: &MasterKey,
    ) -> Result<Vec<MasterKey>, MasterKeyError> {
        if AWS_MANAGED.contains(&name) {
            return Ok(vec![of_cluster.clone()]);
        }
        let derived = of_cluster.named(name);
        let Some(given) = &self.given else {
            return Ok(vec![derived]);
        };
        match given.get(name) {
            Some(KmsKey::Enabled(keys)) => Ok(keys.iter().cloned().chain([derived]).collect()),
            Some(KmsKey::Disabled) => Err(MasterKeyError::Disabled),
            None => Err(MasterKeyError::NotFound),
        }
    }

    /// A data key that may encrypt one more text, and its number.
    fn data_key(&self, name: &str, master: &MasterKey) -> (u128, Arc<DataKey>) {
        let mut data_keys = self.data_keys.lock();
        let now = Instant::now();
        if let Some(encrypting) = data_keys.encrypting.get_mut(name)
            && encrypting.until > now
            && encrypting.texts_left > 0
        {
            encrypting.texts_left -= 1;
            return (encrypting.number, encrypting.key.clone());
        }
        // Also removes expired keys of idle queues.
        data_keys.encrypting.retain(|_, it| it.until > now);
        let number = self.random.next_u128();
        let key = Arc::new(master.data_key(number));
        let encrypting = EncryptionKey {
            number,
            key: key.clone(),
            texts_left: MAX_ENCRYPTIONS - 1,
            until: now + DATA_KEY_LIFETIME,
        };
        data_keys.encrypting.insert(name.to_owned(), encrypting);
        (number, key)
    }

    pub(super) fn decrypt(
        &self,
        of_cluster: &MasterKey,
        body: &EncryptedBody<'_>,
    ) -> Result<Vec<u8>, MasterKeyError> {
        let header = body.header;
        let read = |key: &DataKey| key.decrypt(header.nonce, body.header_bytes, body.encrypted);
        let master_keys = self.master_keys(header.master_key, of_cluster)?;
        let known = self
            .data_keys
            .lock()
            .decrypting
            .get(&header.data_key)
            .cloned();
        if let Some(text) = known.and_then(|key| read(&key).ok()) {
            return Ok(text);
        }
        for master in master_keys {
            let key = master.data_key(header.data_key);
            if let Ok(text) = read(&key) {
                let decrypting = &mut self.data_keys.lock().decrypting;
                if decrypting.len() >= MAX_CACHED {
                    decrypting.clear();
                }
                decrypting.insert(header.data_key, Arc::new(key));
                return Ok(text);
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
        Content {
            deduplication_id: deduplication_id.map(str::to_owned),
            ..testing::content(body)
        }
    }

    fn of_cluster() -> MasterKey {
        MasterKey::new(Secret::new([1; 32]))
    }

    fn cipher(given: Option<&str>) -> Cipher {
        let given = given.map(|text| KmsKeys::parse(text).expect("keys"));
        Cipher::new(given, AnyRandom::new(OsRandom))
    }

    fn encrypted(cipher: &Cipher, named: &str) -> Result<Content, MasterKeyError> {
        let mut content = content("text", None);
        let contents = [&mut content].into_iter();
        let by = ComparedBy::Sha256;
        cipher.encrypt(&of_cluster(), named, Comparable::No, by, contents)?;
        Ok(content)
    }

    fn text(cipher: &Cipher, content: &Content) -> Result<Vec<u8>, MasterKeyError> {
        let body = EncryptedBody::read(&content.body).expect("it is encrypted");
        cipher.decrypt(&of_cluster(), &body)
    }

    #[tokio::test(start_paused = true)]
    async fn all_nodes_can_decrypt_bodies_and_no_two_ciphertexts_are_equal() {
        let (one, other) = (cipher(None), cipher(None));
        for name in [
            "",
            "alias/aws/sqs",
            "alias/orders",
            "arn:aws:kms:r:0:key/12",
        ] {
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

        for (given, why) in [
            ("alias/k disabled", MasterKeyError::Disabled),
            ("", MasterKeyError::NotFound),
        ] {
            let without = cipher(Some(given));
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
            let (key, all) = (of_cluster(), two.iter_mut());
            let done = cipher(None).encrypt(&key, "", Comparable::Yes, by, all);
            done.expect("encrypted");
            let [one, other] = two.map(|it| {
                let body = EncryptedBody::read(&it.body).expect("it is encrypted");
                assert_eq!(
                    cipher(None).decrypt(&key, &body),
                    Ok(b"text".to_vec()),
                    "{by:?}"
                );
                body.header.digests
            });
            assert_eq!(one, other);
            one
        };
        let known = Some(of_cluster().fingerprint(b"text"));
        let sha256 = Some(sha256(b"text"));
        for (by, compared, alone) in [
            (
                ComparedBy::Fingerprint,
                BodyDigests::V1 { fingerprint: known },
                BodyDigests::V1 { fingerprint: None },
            ),
            (
                ComparedBy::Both,
                BodyDigests::V2 {
                    sha256,
                    fingerprint: known,
                },
                BodyDigests::V2 {
                    sha256: None,
                    fingerprint: None,
                },
            ),
            (
                ComparedBy::Sha256,
                BodyDigests::V2 {
                    sha256,
                    fingerprint: None,
                },
                BodyDigests::V2 {
                    sha256: None,
                    fingerprint: None,
                },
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
            keys.push(cipher.data_key("", &of_cluster()).0);
        }
        assert!(
            keys[..MAX_ENCRYPTIONS as usize]
                .iter()
                .all(|key| *key == keys[0])
        );
        assert_ne!(keys[MAX_ENCRYPTIONS as usize], keys[0]);
    }
}
