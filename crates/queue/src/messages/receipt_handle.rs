//! Receipt handles, which identify a delivery of a message.
//!
//! As text, a handle is base64url (without padding) of 33 bytes: version 1, queue, message, receive count, token
//! (big-endian), and a CRC32C of these, which distinguishes malformed handles from outdated ones. Each dash of the text
//! is replaced by a dot, because the extended client of AWS for Python cuts a handle off at a dash.
//!
//! In a spread queue, the key of the message [names its partition](MessageKey::partition).
//!
//! The [glossary](crate#glossary) explains *partition* and *spread queue*.

use std::fmt;
use std::str::FromStr;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::BufMut;
use serde::{Deserialize, Serialize};

use crate::ids::{MessageKey, QueueId};

/// Identifies a delivery of a message. Clients see it as opaque text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ReceiptHandle {
    /// The queue that issued the handle.
    pub queue: QueueId,
    /// The key of the message in its queue.
    pub message: MessageKey,
    /// The receive count at this delivery.
    pub receive_count: u32,
    /// Derived from a secret of the message, so that handles cannot be guessed.
    pub token: u64,
}

/// The text is not a receipt handle.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not a receipt handle")]
pub struct InvalidReceiptHandle;

const VERSION: u8 = 1;
const LENGTH: usize = 1 + 8 + 8 + 4 + 8 + CHECKSUM_LENGTH;
const CHECKSUM_LENGTH: usize = 4;

impl ReceiptHandle {
    /// The handle as plain base64url. Clients can still hold handles of this form from before an upgrade.
    fn with_dashes(&self) -> String {
        let mut bytes = [0; LENGTH];
        let mut rest = &mut bytes[..];
        rest.put_u8(VERSION);
        rest.put_u64(self.queue.0);
        rest.put_u64(self.message.0);
        rest.put_u32(self.receive_count);
        rest.put_u64(self.token);
        let (body, checksum) = bytes.split_at_mut(LENGTH - CHECKSUM_LENGTH);
        checksum.copy_from_slice(&crc32c::crc32c(body).to_be_bytes());
        URL_SAFE_NO_PAD.encode(bytes)
    }
}

impl fmt::Display for ReceiptHandle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.with_dashes().replace('-', "."))
    }
}

impl FromStr for ReceiptHandle {
    type Err = InvalidReceiptHandle;

    fn from_str(text: &str) -> Result<Self, InvalidReceiptHandle> {
        let mut bytes = [0; LENGTH];
        let mut text: [u8; LENGTH / 3 * 4] = text.as_bytes().try_into().or(Err(InvalidReceiptHandle))?;
        for dot in text.iter_mut().filter(|byte| **byte == b'.') {
            *dot = b'-';
        }
        if URL_SAFE_NO_PAD.decode_slice(text, &mut bytes) != Ok(LENGTH) {
            return Err(InvalidReceiptHandle);
        }
        let (mut body, checksum) = bytes.split_at(LENGTH - CHECKSUM_LENGTH);
        if checksum != crc32c::crc32c(body).to_be_bytes() || body[0] != VERSION {
            return Err(InvalidReceiptHandle);
        }
        body = &body[1..];
        Ok(ReceiptHandle {
            queue: QueueId(u64::from_be_bytes(take(&mut body)?)),
            message: MessageKey(u64::from_be_bytes(take(&mut body)?)),
            receive_count: u32::from_be_bytes(take(&mut body)?),
            token: u64::from_be_bytes(take(&mut body)?),
        })
    }
}

fn take<const N: usize>(bytes: &mut &[u8]) -> Result<[u8; N], InvalidReceiptHandle> {
    let (taken, rest) = bytes.split_first_chunk().ok_or(InvalidReceiptHandle)?;
    *bytes = rest;
    Ok(*taken)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const HANDLE: ReceiptHandle = ReceiptHandle {
        queue: QueueId(1),
        message: MessageKey(0x0203),
        receive_count: 4,
        token: 0x0506_0708_090a_0b0c,
    };

    #[test]
    fn receipt_handle_text_format_is_stable() {
        assert_eq!(HANDLE.to_string(), "AQAAAAAAAAABAAAAAAAAAgMAAAAEBQYHCAkKCwxw_tGw");
    }

    #[test]
    fn altered_receipt_handles_are_rejected() {
        let text = HANDLE.to_string();
        for at in 0..text.len() {
            let mut mangled = text.clone().into_bytes();
            mangled[at] = if mangled[at] == b'A' { b'B' } else { b'A' };
            let mangled = String::from_utf8(mangled).unwrap();
            assert_eq!(mangled.parse::<ReceiptHandle>(), Err(InvalidReceiptHandle));
        }
    }

    proptest! {
        #[test]
        fn receipt_handles_have_no_dash_and_both_texts_are_read(queue: u64, message: u64, receive_count: u32, token: u64) {
            let handle = ReceiptHandle {
                queue: QueueId(queue),
                message: MessageKey(message),
                receive_count,
                token,
            };
            prop_assert!(!handle.to_string().contains('-'));
            prop_assert_eq!(handle.to_string().parse(), Ok(handle));
            prop_assert_eq!(handle.with_dashes().parse(), Ok(handle));
        }

        #[test]
        fn parsing_random_text_as_a_receipt_handle_never_panics(text: String) {
            let _ = text.parse::<ReceiptHandle>();
        }
    }
}
