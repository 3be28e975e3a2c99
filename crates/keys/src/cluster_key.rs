//! The cluster key: its file format, and the secrets that are derived from it.
//!
//! ```text
//! # Comment lines like this one are ignored.
//! zonemq-cluster-key-1:0123…ef
//! ```

use ring::hkdf;

use crate::console_pass::TokenPurpose;
use crate::secret::Secret;

/// The start of the line with the key. The digit is the version of the key and of everything that is derived from it.
const PREFIX: &str = "zonemq-cluster-key-1:";
/// The id of every root access key begins with this.
pub const ROOT_KEY_PREFIX: &str = "ZMQROOT";
const KEY_BYTES: usize = 32;
/// Separates these secrets from others that are derived from the same bytes.
const SALT: &[u8] = b"zonemq cluster key 1";

/// The secret that all nodes of a cluster share.
#[derive(Clone, Debug)]
pub struct ClusterKey(Secret);

/// The purpose of a derived secret. No derived secret reveals the key or another secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// Authenticates a node to its peers.
    Node(u64),
    /// The id of the operator's access key, which is not secret.
    RootKeyId,
    /// The secret of the operator's access key.
    RootKeySecret,
    /// Seals the secrets of access keys.
    SealedSecrets,
    /// Signs the [passes](crate::Passes) that give access to the console.
    Passes(TokenPurpose),
    /// Names the key in logs, and is not secret.
    Fingerprint,
    /// Authenticates a router to the nodes.
    Router,
    /// Authenticates both ends of an encrypted connection from a router to a node.
    RouterTls,
    /// Admits zonemq to the port of the bridge to another emulator.
    Bridge,
}

/// An access key for signing requests.
#[derive(Clone, Debug)]
pub struct AccessKey {
    /// The value of `AWS_ACCESS_KEY_ID`.
    pub id: String,
    /// The value of `AWS_SECRET_ACCESS_KEY`.
    pub secret: Secret<String>,
}

impl Purpose {
    /// The label from which the secret is derived. It must never change, because nodes of different releases have to
    /// derive the same secrets.
    fn label(self) -> String {
        match self {
            Purpose::Node(id) => format!("node {id}"),
            Purpose::RootKeyId => "root access key".to_owned(),
            Purpose::RootKeySecret => "root secret".to_owned(),
            Purpose::SealedSecrets => "sealed secrets".to_owned(),
            Purpose::Passes(TokenPurpose::ConsoleLink) => "links to the console".to_owned(),
            Purpose::Passes(TokenPurpose::Console) => "sessions of the console".to_owned(),
            Purpose::Fingerprint => "fingerprint".to_owned(),
            Purpose::Router => "router".to_owned(),
            Purpose::RouterTls => "connections of routers".to_owned(),
            Purpose::Bridge => "bridge".to_owned(),
        }
    }
}

/// Why a text is not a cluster key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidClusterKey {
    /// There is no line with a key.
    #[error("no line starts with {PREFIX}: create a key with `zonemq cluster-key`")]
    Missing,
    /// There are several keys. A node can have two, but in two files.
    #[error("there is more than one key: put each key in a file of its own")]
    Several,
    /// The key was cut off or edited.
    #[error("the key is not {} hexadecimal digits long: copy the whole file", 2 * KEY_BYTES)]
    Malformed,
}

impl ClusterKey {
    /// Creates a key from random bytes.
    pub fn new(random: [u8; KEY_BYTES]) -> ClusterKey {
        ClusterKey(Secret::new(random))
    }

    /// Reads the text that [`to_text`](Self::to_text) has written. The file may have been edited since.
    pub fn parse(text: &str) -> Result<ClusterKey, InvalidClusterKey> {
        let lines = text.lines();
        let mut keys = lines.filter_map(|line| line.trim().strip_prefix(PREFIX));
        let digits = keys.next().ok_or(InvalidClusterKey::Missing)?;
        if keys.next().is_some() {
            return Err(InvalidClusterKey::Several);
        }
        let bytes = hex::decode(digits).ok().and_then(|bytes| bytes.try_into().ok());
        let bytes = bytes.ok_or(InvalidClusterKey::Malformed)?;
        Ok(ClusterKey::new(bytes))
    }

    /// Returns the content of the key file, which all nodes are given.
    pub fn to_text(&self) -> String {
        format!(
            "# The key of a zonemq cluster. Each of its nodes has this file, and nobody else.\n{PREFIX}{}\n",
            hex::encode(self.0.expose())
        )
    }

    /// Derives the secret for one purpose.
    pub fn derive(&self, purpose: Purpose) -> Secret {
        let salt = hkdf::Salt::new(hkdf::HKDF_SHA256, SALT);
        let label = purpose.label();
        let mut derived = [0; KEY_BYTES];
        let filled = salt
            .extract(self.0.expose())
            .expand(&[label.as_bytes()], hkdf::HKDF_SHA256)
            .and_then(|key| key.fill(&mut derived));
        // HKDF fails only for output of more than 255 hashes, or if the announced length differs.
        assert!(filled.is_ok(), "a hash is as long as a key");
        Secret::new(derived)
    }

    /// The access key of the operator.
    pub fn root_key(&self) -> AccessKey {
        let id = self.derive(Purpose::RootKeyId);
        let secret = self.derive(Purpose::RootKeySecret);
        AccessKey {
            id: format!("{ROOT_KEY_PREFIX}{}", hex::encode(&id.expose()[..6]).to_uppercase()),
            secret: Secret::new(hex::encode(&secret.expose()[..20])),
        }
    }

    /// The secret without which the bridge to another emulator refuses a request, as a text for a header.
    pub fn bridge_secret(&self) -> Secret<String> {
        Secret::new(hex::encode(self.derive(Purpose::Bridge).expose()))
    }

    /// A public name for the key: eight digits, for logs.
    pub fn fingerprint(&self) -> String {
        let derived = self.derive(Purpose::Fingerprint);
        hex::encode(&derived.expose()[..4])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key() -> ClusterKey {
        ClusterKey::new(std::array::from_fn(|index| u8::try_from(index).unwrap()))
    }

    #[test]
    fn derived_keys_are_stable() {
        // Computed in Python: HKDF (RFC 5869) with hmac and hashlib.
        assert_eq!(key().fingerprint(), "3e3895d8");
        let of_node = key().derive(Purpose::Node(2));
        assert_eq!(hex::encode(of_node.expose()), "6c8e7d136891d348fc95b31e19d76166d1c53694c223e5ef64dbff082922ccc6");
    }

    #[test]
    fn root_access_key_is_stable_and_has_the_aws_format() {
        let root = key().root_key();
        assert_eq!(root.id, "ZMQROOT078F1AEBD993");
        assert_eq!(root.secret.expose(), "0a5996d162ad6dde1967daa65117e3166538917a");
    }

    #[test]
    fn keys_are_read_with_any_line_endings_and_whitespace() {
        let text = key().to_text();
        let saved = [
            text.clone(),
            text.replace('\n', "\r\n"),
            text.trim_end().to_owned(),
            format!("  {}  \n\n", text.lines().last().unwrap()),
        ];
        for text in saved {
            let read = ClusterKey::parse(&text).expect(&text);
            assert_eq!(read.0.expose(), key().0.expose(), "{text:?}");
        }
    }

    #[test]
    fn invalid_key_files_are_rejected_without_repeating_the_key() {
        let text = key().to_text();
        let refused = |text: &str| ClusterKey::parse(text).expect_err(text);
        assert_eq!(refused(""), InvalidClusterKey::Missing);
        assert_eq!(refused("0123"), InvalidClusterKey::Missing);
        assert_eq!(refused(&text.repeat(2)), InvalidClusterKey::Several);
        for cut in [&text[..text.len() - 2], &text.replace("1f", "1g"), &text.replace("1f", "1é")] {
            assert_eq!(refused(cut), InvalidClusterKey::Malformed);
        }
        assert!(!format!("{:?}", key()).contains("01"));
    }
}
