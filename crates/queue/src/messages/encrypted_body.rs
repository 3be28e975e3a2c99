//! The format of encrypted message bodies in the log. The state machine holds no key and never decrypts. It only reads
//! the length of the plaintext and, where deduplication needs it, a digest from the header.
//!
//! ```text
//! 255 | 1 | length of the master key's name | name | data key | nonce | 0, or 1 and a fingerprint | encrypted text
//! 255 | 2 | length of the master key's name | name | data key | nonce | which digests | digests | encrypted text
//! ```
//!
//! UTF-8 text never starts with 255, so this byte marks encrypted bodies. Version 2 is written since rules 8. Its
//! nonces have 12 bytes, those of version 1 have 8.
//!
//! The [glossary](crate#glossary) explains *rules*.

use ring::digest::{SHA256, digest};

/// The first byte of an encrypted body. It does not occur in UTF-8.
const MARK: u8 = 0xff;
/// The authentication tag at the end of an encrypted text.
const TAG_BYTES: usize = 16;
const NAME_LENGTH_BYTES: usize = 2;
const DATA_KEY_BYTES: usize = 16;
/// The usual length of a nonce of AES-GCM.
const NONCE_BYTES: usize = 12;
/// Version 1 stores only the first 8 bytes of the nonce. The other 4 are zero.
const NONCE_BYTES_OF_VERSION_1: usize = 8;
const DIGEST_BYTES: usize = 32;
/// Bits that say which digests a header of version 2 has.
const HAS_SHA256: u8 = 1;
const HAS_FINGERPRINT: u8 = 2;

/// A digest of a plaintext body.
pub type BodyDigest = [u8; DIGEST_BYTES];

/// SHA-256 of a text, from which the deduplication id of a body is made.
pub fn sha256(text: &[u8]) -> BodyDigest {
    let mut sum = [0; DIGEST_BYTES];
    sum.copy_from_slice(digest(&SHA256, text).as_ref());
    sum
}

/// The header before an encrypted text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BodyHeader<'b> {
    /// The `KmsMasterKeyId`, or an empty string for the key of SQS.
    pub master_key: &'b str,
    /// The id of the data key that is derived from the master key.
    pub data_key: u128,
    /// Must be unique among the texts that are encrypted with a data key.
    pub nonce: [u8; NONCE_BYTES],
    /// Digests of the plaintext. The variant also decides the version of the header.
    pub digests: BodyDigests,
}

/// Digests of the plaintext, present if the queue or topic uses content-based deduplication.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BodyDigests {
    /// Version 1.
    V1 {
        /// HMAC-SHA-256 with a key of the cluster.
        fingerprint: Option<BodyDigest>,
    },
    /// Version 2, since rules 8.
    V2 {
        /// The source of the deduplication id, as for plaintext bodies.
        sha256: Option<BodyDigest>,
        /// Detects duplicates of messages with a header of version 1.
        fingerprint: Option<BodyDigest>,
    },
}

/// A parsed encrypted body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EncryptedBody<'b> {
    /// The header.
    pub header: BodyHeader<'b>,
    /// The encoded header, which is authenticated with the text.
    pub header_bytes: &'b [u8],
    /// The encrypted text and its tag.
    pub encrypted: &'b [u8],
}

impl BodyDigests {
    fn version(self) -> u8 {
        match self {
            BodyDigests::V1 { .. } => 1,
            BodyDigests::V2 { .. } => 2,
        }
    }

    fn nonce_bytes(self) -> usize {
        match self {
            BodyDigests::V1 { .. } => NONCE_BYTES_OF_VERSION_1,
            BodyDigests::V2 { .. } => NONCE_BYTES,
        }
    }

    fn write(self, bytes: &mut Vec<u8>) {
        let (digest_flags, digests) = match self {
            BodyDigests::V1 { fingerprint } => (fingerprint.is_some().into(), [fingerprint, None]),
            BodyDigests::V2 { sha256, fingerprint } => {
                let sha256_bit = if sha256.is_some() { HAS_SHA256 } else { 0 };
                let fingerprint_bit = if fingerprint.is_some() { HAS_FINGERPRINT } else { 0 };
                (sha256_bit | fingerprint_bit, [sha256, fingerprint])
            }
        };
        bytes.push(digest_flags);
        bytes.extend(digests.into_iter().flatten().flatten());
    }

    /// Returns the digests and the remaining bytes.
    fn read(version: u8, bytes: &[u8]) -> Option<(BodyDigests, &[u8])> {
        let (digest_flags, mut rest) = bytes.split_first()?;
        let mut next_digest = |is_present: bool| {
            if !is_present {
                return Some(None);
            }
            let (digest, after_digest) = rest.split_first_chunk()?;
            rest = after_digest;
            Some(Some(*digest))
        };
        let digests = if version == 1 {
            BodyDigests::V1 { fingerprint: next_digest(*digest_flags != 0)? }
        } else {
            BodyDigests::V2 {
                sha256: next_digest(digest_flags & HAS_SHA256 != 0)?,
                fingerprint: next_digest(digest_flags & HAS_FINGERPRINT != 0)?,
            }
        };
        Some((digests, rest))
    }
}

impl<'b> BodyHeader<'b> {
    /// Creates a header. The nonce takes as many of the random bits as it has room for.
    pub fn new(master_key: &'b str, data_key: u128, random: u128, digests: BodyDigests) -> BodyHeader<'b> {
        let mut nonce = [0; NONCE_BYTES];
        let nonce_length = digests.nonce_bytes();
        nonce[..nonce_length].copy_from_slice(&random.to_le_bytes()[..nonce_length]);
        BodyHeader { master_key, data_key, nonce, digests }
    }

    /// Encodes the header into a buffer with room for `text_bytes` of encrypted text and the tag. The name of the
    /// master key is cut at 64 KiB, which no valid name reaches.
    pub fn write(&self, text_bytes: usize) -> Vec<u8> {
        let name = &self.master_key.as_bytes()[..self.master_key.len().min(u16::MAX.into())];
        let name_length = u16::try_from(name.len()).unwrap_or(u16::MAX);
        // The three single bytes are the mark, the version, and the byte that says which digests follow.
        let fixed = 3 + NAME_LENGTH_BYTES + DATA_KEY_BYTES + NONCE_BYTES + 2 * DIGEST_BYTES;
        let mut bytes = Vec::with_capacity(fixed + name.len() + text_bytes + TAG_BYTES);
        bytes.extend([MARK, self.digests.version()]);
        bytes.extend(name_length.to_le_bytes());
        bytes.extend(name);
        bytes.extend(self.data_key.to_le_bytes());
        bytes.extend(&self.nonce[..self.digests.nonce_bytes()]);
        self.digests.write(&mut bytes);
        bytes
    }
}

impl<'b> EncryptedBody<'b> {
    /// Parses a body. `None` if it is not encrypted, or if its header is invalid.
    pub fn read(body: &'b [u8]) -> Option<EncryptedBody<'b>> {
        let (version, rest) = match body {
            [MARK, version @ (1 | 2), rest @ ..] => (*version, rest),
            _ => return None,
        };
        let (name_length, rest) = rest.split_first_chunk()?;
        let (name, rest) = rest.split_at_checked(u16::from_le_bytes(*name_length).into())?;
        let (data_key, rest) = rest.split_first_chunk()?;
        let nonce_bytes = if version == 1 { NONCE_BYTES_OF_VERSION_1 } else { NONCE_BYTES };
        let (stored_nonce, rest) = rest.split_at_checked(nonce_bytes)?;
        let mut nonce = [0; NONCE_BYTES];
        nonce[..nonce_bytes].copy_from_slice(stored_nonce);
        let (digests, encrypted) = BodyDigests::read(version, rest)?;
        let header = BodyHeader {
            master_key: std::str::from_utf8(name).ok()?,
            data_key: u128::from_le_bytes(*data_key),
            nonce,
            digests,
        };
        Some(EncryptedBody { header, header_bytes: &body[..body.len() - encrypted.len()], encrypted })
    }

    /// The length of the plaintext.
    pub fn text_bytes(&self) -> usize {
        self.encrypted.len().saturating_sub(TAG_BYTES)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RANDOM: u128 = u128::MAX / 255 * 3;

    fn header(digests: BodyDigests) -> BodyHeader<'static> {
        BodyHeader::new("k", 2, RANDOM, digests)
    }

    fn all_digests() -> [(BodyDigests, Vec<u8>); 6] {
        let sha256 = Some([8; 32]);
        let fingerprint = Some([9; 32]);
        let v2 = |sha256, fingerprint| BodyDigests::V2 { sha256, fingerprint };
        [
            (BodyDigests::V1 { fingerprint: None }, vec![0]),
            (BodyDigests::V1 { fingerprint }, [&[1][..], &[9; 32]].concat()),
            (v2(None, None), vec![0]),
            (v2(sha256, None), [&[1][..], &[8; 32]].concat()),
            (v2(None, fingerprint), [&[2][..], &[9; 32]].concat()),
            (v2(sha256, fingerprint), [&[3][..], &[8; 32], &[9; 32]].concat()),
        ]
    }

    #[test]
    fn encrypted_body_header_format_is_stable() {
        for (digests, end) in all_digests() {
            let header = header(digests);
            let mut bytes = header.write(4);
            let (version, nonce) = match digests {
                BodyDigests::V1 { .. } => (1, &[3; 8][..]),
                BodyDigests::V2 { .. } => (2, &[3; 12][..]),
            };
            let start = [&[0xff, version][..], b"\x01\0k\x02\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0"];
            assert_eq!(bytes, [&start.concat(), nonce, &end].concat());
            let header_bytes = bytes.clone();
            bytes.extend([5; 4 + TAG_BYTES]);
            let body = EncryptedBody::read(&bytes).expect("encrypted");
            assert_eq!((body.header, body.text_bytes()), (header, 4));
            assert_eq!(body.header_bytes, header_bytes);
        }
    }

    #[test]
    fn plaintext_and_truncated_bodies_are_not_mistaken_for_encrypted_ones() {
        for (digests, _) in all_digests() {
            let bytes = header(digests).write(0);
            for length in 0..bytes.len() {
                assert_eq!(EncryptedBody::read(&bytes[..length]), None, "{length}");
            }
        }
        assert_eq!(EncryptedBody::read("ÿ\u{1}".as_bytes()), None);
        assert_eq!(EncryptedBody::read(&[MARK, 3]), None);
    }
}
