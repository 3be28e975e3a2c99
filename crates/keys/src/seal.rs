//! Encrypts small secrets, so that they can be stored where others can read them.
//!
//! ```text
//! nonce | ciphertext and tag
//! ```

use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};

use crate::cluster_key::{ClusterKey, Purpose};
use crate::secret::Secret;

/// Seals and opens secrets with one key.
#[derive(Clone, Debug)]
pub struct Sealer(LessSafeKey);

/// The secret was sealed with another key or for another purpose, or is damaged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the secret was sealed with another key or for another purpose")]
pub struct UnsealError;

impl Sealer {
    /// Uses this key.
    pub fn new(key: &Secret) -> Sealer {
        let unbound = UnboundKey::new(&AES_256_GCM, key.expose());
        // This fails only for keys of another length.
        let unbound = unbound.unwrap_or_else(|_| unreachable!("a key has 32 bytes"));
        Sealer(LessSafeKey::new(unbound))
    }

    /// Uses a key that is derived from the cluster key.
    pub fn of_cluster(key: &ClusterKey) -> Sealer {
        Sealer::new(&key.derive(Purpose::SealedSecrets))
    }

    /// Seals a secret for a purpose. Using the same random bytes twice would reveal parts of both secrets.
    pub fn seal(&self, purpose: &str, secret: &[u8], random: [u8; NONCE_LEN]) -> Vec<u8> {
        let mut sealed = secret.to_vec();
        let nonce = Nonce::assume_unique_for_key(random);
        let aad = Aad::from(purpose);
        let result = self.0.seal_in_place_append_tag(nonce, aad, &mut sealed);
        // This fails only for a secret of many gigabytes.
        assert!(result.is_ok(), "a secret is short");
        [&random[..], &sealed].concat()
    }

    /// Opens a secret that was sealed for this purpose.
    pub fn open(&self, purpose: &str, sealed: &[u8]) -> Result<Secret<Vec<u8>>, UnsealError> {
        let (random, secret) = sealed.split_first_chunk::<NONCE_LEN>().ok_or(UnsealError)?;
        let mut secret = secret.to_vec();
        let nonce = Nonce::assume_unique_for_key(*random);
        let opened = self.0.open_in_place(nonce, Aad::from(purpose), &mut secret);
        let length = opened.map_err(|_| UnsealError)?.len();
        secret.truncate(length);
        Ok(Secret::new(secret))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unwrapping_a_secret_requires_the_key_and_purpose_that_wrapped_it() {
        let of = |key| Sealer::of_cluster(&ClusterKey::new([key; 32]));
        let sealed = of(1).seal("one", b"a secret", [9; NONCE_LEN]);
        let opened = of(1).open("one", &sealed).expect("ours");
        assert_eq!(opened.expose(), b"a secret");
        assert!(of(1).open("other", &sealed).is_err());
        assert!(of(2).open("one", &sealed).is_err());
        for at in 0..sealed.len() {
            let mut changed = sealed.clone();
            changed[at] ^= 1;
            assert!(of(1).open("one", &changed).is_err(), "{at}");
            assert!(of(1).open("one", &sealed[..at]).is_err(), "{at}");
        }
    }
}
