//! Limits the length of error messages.
//!
//! Messages repeat the invalid parts of a request, and escaping can make them six times as long. Error responses do not
//! count against the memory budget, so each encoder of errors shortens its message first.

use std::borrow::Cow;

/// The maximum length of an error message, before it is escaped.
pub const MAX_ERROR_BYTES: usize = 1_024;
/// How much of a longer message is kept. Its end is kept too, because the reason often follows the invalid value.
const HEAD_BYTES: usize = 700;
const TAIL_BYTES: usize = 300;

/// The message, without its middle if it is longer than [`MAX_ERROR_BYTES`].
pub fn shortened(message: &str) -> Cow<'_, str> {
    if message.len() <= MAX_ERROR_BYTES {
        return Cow::Borrowed(message);
    }
    let head = &message[..message.floor_char_boundary(HEAD_BYTES)];
    let tail = &message[message.ceil_char_boundary(message.len() - TAIL_BYTES)..];
    Cow::Owned(format!("{head}…{tail}"))
}
