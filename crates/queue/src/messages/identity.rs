//! Unpredictable ids that are the same on all replicas. The leader generates the ids of sent messages and stores them
//! in the log. All other ids are derived from the random bits of the batch.
//!
//! The [glossary](crate#glossary) explains *batch*.

use serde::{Deserialize, Serialize};

use crate::ids::MessageId;
use crate::messages::encrypted_body::sha256;

/// The ids of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// The public message id.
    pub id: MessageId,
    /// The secret from which the tokens of receipt handles are derived.
    pub(crate) secret: u64,
}

impl Identity {
    /// Creates ids from random bits.
    pub fn drawn(id: u128, secret: u64) -> Identity {
        // Version 4 and variant 1 of RFC 9562, as expected of a random UUID.
        let version = id & !(0xf << 76) | 0x4 << 76;
        let id = version & !(0b11 << 62) | 0b10 << 62;
        Identity { id: MessageId(id), secret }
    }

    /// Derives the ids of message number `ordinal` in request number `request` of a batch, as the SHA-256 of both numbers
    /// and the batch's random `nonce`.
    pub fn derived(nonce: u128, request: usize, ordinal: usize) -> Identity {
        let request = request as u64;
        let ordinal = ordinal as u64;
        let parts = [&nonce.to_be_bytes()[..], &request.to_be_bytes(), &ordinal.to_be_bytes()];
        let digest = sha256(&parts.concat());
        let id = u128::from(u64_at(&digest, 0)) << 64 | u128::from(u64_at(&digest, 8));
        Identity::drawn(id, u64_at(&digest, 16))
    }
}

fn u64_at(digest: &[u8; 32], at: usize) -> u64 {
    digest[at..at + 8].iter().fold(0, |value, byte| value << 8 | u64::from(*byte))
}

/// The token in the receipt handle of one delivery: the first 64 bits of the SHA-256 of the message's secret and receive
/// count.
pub(crate) fn token(secret: u64, receive_count: u32) -> u64 {
    let mut text = [0; 12];
    text[..8].copy_from_slice(&secret.to_be_bytes());
    text[8..].copy_from_slice(&receive_count.to_be_bytes());
    u64_at(&sha256(&text), 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_id_is_a_random_uuid_and_never_changes() {
        let identity = Identity::derived(1, 2, 3);
        assert_eq!(identity.id.to_string(), "c4c96cd7-1102-446c-a1ec-8326b2566d9e");
        assert_eq!(token(identity.secret, 1), 0x81ad_fe5b_15e8_c901);
    }

    #[test]
    fn ids_and_receipt_handles_are_unique() {
        assert_ne!(Identity::derived(1, 2, 3).id, Identity::derived(1, 3, 2).id);
        assert_ne!(Identity::derived(1, 2, 3).id, Identity::derived(2, 2, 3).id);
        assert_ne!(Identity::derived(1, 2, 3).secret, Identity::derived(1, 2, 4).secret);
        assert_ne!(token(5, 1), token(5, 2));
        assert_ne!(token(5, 1), token(6, 1));
    }
}
