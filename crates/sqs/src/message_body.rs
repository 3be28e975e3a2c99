//! The characters that SQS allows in message bodies and in values of String attributes.

use crate::error::{Error, ErrorCode};

/// Checks that the text consists of characters that XML 1.0 allows.
pub(crate) fn check_characters(text: &str) -> Result<(), Error> {
    // Fast path: most texts have no control characters, and this loop is vectorized.
    let no_control = text.bytes().fold(u8::MAX, u8::min) >= b' '
        || text.bytes().all(|byte| byte >= b' ' || matches!(byte, b'\t' | b'\n' | b'\r'));
    // Fast path: most texts are ASCII, and this check is much faster than iterating over characters.
    let no_noncharacter = text.is_ascii() || !text.contains(['\u{FFFE}', '\u{FFFF}']);
    if no_control && no_noncharacter {
        return Ok(());
    }
    Err(Error::new(
        ErrorCode::InvalidMessageContents,
        "Invalid characters found. Valid unicode characters are #x9 | #xA | #xD | #x20 to #xD7FF \
         | #xE000 to #xFFFD | #x10000 to #x10FFFF",
    ))
}
