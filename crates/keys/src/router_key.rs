//! The key with which a router proves the identity of its caller to a node.

use ring::hmac;

use crate::cluster_key::{ClusterKey, Purpose};

/// Signs and verifies what a router says about a caller.
#[derive(Clone, Debug)]
pub struct RouterKey(hmac::Key);

impl RouterKey {
    /// Derives the router key from the cluster key.
    pub fn new(key: &ClusterKey) -> RouterKey {
        let secret = key.derive(Purpose::Router);
        RouterKey(hmac::Key::new(hmac::HMAC_SHA256, secret.expose()))
    }

    /// The HMAC of a text, in hexadecimal digits.
    pub fn sign(&self, text: &str) -> String {
        hex::encode(hmac::sign(&self.0, text.as_bytes()).as_ref())
    }

    /// Whether this key has signed the text.
    pub fn has_signed(&self, text: &str, signature: &str) -> bool {
        hex::decode(signature).is_ok_and(|mac| hmac::verify(&self.0, text.as_bytes(), &mac).is_ok())
    }
}
