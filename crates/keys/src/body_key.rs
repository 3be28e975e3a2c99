//! Keys for the encryption of message bodies. All data keys are derived from a master key: each has a random number
//! that is stored with the encrypted body, so only the master key has to be kept.

use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::{hkdf, hmac};

use crate::secret::Secret;

/// Separates these keys from others that are derived from the same bytes.
const SALT: &[u8] = b"zonemq bodies of messages 1";
const KEY_BYTES: usize = 32;

/// The key from which data keys are derived.
#[derive(Clone, Debug)]
pub struct MasterKey(Secret);

/// Encrypts bodies. Each nonce may be used only once.
#[derive(Clone, Debug)]
pub struct DataKey(LessSafeKey);

/// The text was encrypted with another key, or is damaged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("it was not encrypted with this key")]
pub struct WrongKey;

impl MasterKey {
    /// Creates a master key from these bytes.
    pub fn new(secret: Secret) -> MasterKey {
        MasterKey(secret)
    }

    /// Derives another master key for this name.
    #[must_use]
    pub fn named(&self, name: &str) -> MasterKey {
        MasterKey(Secret::new(self.derive(&[b"named ", name.as_bytes()])))
    }

    /// Derives the data key with this number.
    pub fn data_key(&self, number: u128) -> DataKey {
        let key = self.derive(&[b"data ", &number.to_le_bytes()]);
        let unbound = UnboundKey::new(&AES_256_GCM, &key);
        // This fails only for keys of another length.
        let unbound = unbound.unwrap_or_else(|_| unreachable!("a key has 32 bytes"));
        DataKey(LessSafeKey::new(unbound))
    }

    /// Equal texts have equal fingerprints. Without the key, a fingerprint does not help to guess the text.
    pub fn fingerprint(&self, text: &[u8]) -> [u8; 32] {
        let key = hmac::Key::new(hmac::HMAC_SHA256, &self.derive(&[b"fingerprints"]));
        let mut fingerprint = [0; 32];
        fingerprint.copy_from_slice(hmac::sign(&key, text).as_ref());
        fingerprint
    }

    fn derive(&self, label: &[&[u8]]) -> [u8; KEY_BYTES] {
        let mut derived = [0; KEY_BYTES];
        let filled = hkdf::Salt::new(hkdf::HKDF_SHA256, SALT)
            .extract(self.0.expose())
            .expand(label, hkdf::HKDF_SHA256)
            .and_then(|key| key.fill(&mut derived));
        // HKDF fails only for output of more than 255 hashes, or if the announced length differs.
        assert!(filled.is_ok(), "a hash is as long as a key");
        derived
    }
}

impl DataKey {
    /// Encrypts everything after the header in place, and appends the tag, which authenticates the header as well.
    /// Using a nonce twice would reveal parts of both texts.
    pub fn encrypt(&self, nonce: [u8; NONCE_LEN], message: &mut Vec<u8>, header_bytes: usize) {
        let (header, text) = message.split_at_mut(header_bytes);
        let aad = Aad::from(&*header);
        let nonce = Nonce::assume_unique_for_key(nonce);
        let tag = self.0.seal_in_place_separate_tag(nonce, aad, text);
        // This fails only for a message of many gigabytes.
        let tag = tag.unwrap_or_else(|_| unreachable!("a body is short"));
        message.extend_from_slice(tag.as_ref());
    }

    /// Decrypts a text, given the nonce and the header.
    pub fn decrypt(&self, nonce: [u8; NONCE_LEN], header: &[u8], encrypted: &[u8]) -> Result<Vec<u8>, WrongKey> {
        let mut text = encrypted.to_vec();
        let nonce = Nonce::assume_unique_for_key(nonce);
        let opened = self.0.open_in_place(nonce, Aad::from(header), &mut text);
        let length = opened.map_err(|_| WrongKey)?.len();
        text.truncate(length);
        Ok(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn master() -> MasterKey {
        MasterKey::new(Secret::new([7; KEY_BYTES]))
    }

    fn nonce(first: u8) -> [u8; NONCE_LEN] {
        let mut nonce = [0; NONCE_LEN];
        nonce[0] = first;
        nonce
    }

    #[test]
    fn bodies_can_only_be_decrypted_with_their_key_nonce_and_header() {
        let mut message = b"header text".to_vec();
        master().data_key(1).encrypt(nonce(2), &mut message, 7);
        assert_eq!(message.len(), 11 + 16);
        let (header, encrypted) = message.split_at(7);
        let read = |master: &MasterKey, key, first, header: &[u8]| {
            master.data_key(key).decrypt(nonce(first), header, encrypted)
        };
        assert_eq!(read(&master(), 1, 2, header), Ok(b"text".to_vec()));
        assert_eq!(read(&master(), 2, 2, header), Err(WrongKey));
        assert_eq!(read(&master(), 1, 3, header), Err(WrongKey));
        assert_eq!(read(&master(), 1, 2, b"other  "), Err(WrongKey));
        assert_eq!(read(&master().named("a"), 1, 2, header), Err(WrongKey));
    }

    #[test]
    fn bodies_in_the_old_encryption_format_can_be_decrypted() {
        // Computed in Python: hmac, hashlib, and AESGCM of cryptography.
        let mut message = b"headertext".to_vec();
        master().named("a").data_key(1).encrypt(nonce(2), &mut message, 6);
        assert_eq!(hex::encode(&message[6..]), "8ae31ad30d83f65a6b4c367cb8039e5bc81de878");
        assert_eq!(
            hex::encode(master().fingerprint(b"text")),
            "fb963563191614261d024ee3636e335f1777741f365e6cd335fd3ad31300472e"
        );
    }
}
