//! Writes long texts as JSON strings, sixteen bytes at a time.
//!
//! serde_json looks at each byte of a string, which takes nearly as long as its MD5 sum. It lets a formatter write byte
//! arrays in any way, so [`as_text`] serializes a text as a byte array.

use std::io::{self, Write};

use serde::Serializer;
use serde_json::ser::{CharEscape, Formatter};
use wide::u8x16;

/// Serializes a text for [`TextFormatter`]. Bytes that are not UTF-8 become replacement characters.
pub(crate) fn as_text<S: Serializer>(text: &impl AsRef<[u8]>, into: S) -> Result<S::Ok, S::Error> {
    let text = text.as_ref();
    if text.is_ascii() || std::str::from_utf8(text).is_ok() {
        into.serialize_bytes(text)
    } else {
        into.serialize_str(&String::from_utf8_lossy(text))
    }
}

/// Writes compact JSON, in which byte arrays are strings.
pub(super) struct TextFormatter;

impl Formatter for TextFormatter {
    fn write_byte_array<W: ?Sized + Write>(&mut self, into: &mut W, text: &[u8]) -> io::Result<()> {
        self.begin_string(into)?;
        let (blocks, rest) = text.as_chunks();
        let mut padded_tail = [b' '; 16];
        padded_tail[..rest.len()].copy_from_slice(rest);
        let mut written = 0;
        for (number, block) in blocks.iter().chain([&padded_tail]).enumerate() {
            let mut special = special_bytes(*block);
            while special != 0 {
                let at = 16 * number + special.trailing_zeros() as usize;
                into.write_all(&text[written..at])?;
                self.write_char_escape(into, escape(text[at]))?;
                written = at + 1;
                special &= special - 1;
            }
        }
        into.write_all(&text[written..])?;
        self.end_string(into)
    }
}

/// A bit for each byte that must be escaped.
fn special_bytes(block: [u8; 16]) -> u32 {
    let block = u8x16::from_array(block);
    let equals = |byte| block.simd_eq(u8x16::splat(byte));
    let is_control = block.min(u8x16::splat(0x1f)).simd_eq(block);
    (is_control | equals(b'"') | equals(b'\\')).to_bitmask()
}

fn escape(byte: u8) -> CharEscape {
    match byte {
        b'"' => CharEscape::Quote,
        b'\\' => CharEscape::ReverseSolidus,
        b'\n' => CharEscape::LineFeed,
        b'\r' => CharEscape::CarriageReturn,
        b'\t' => CharEscape::Tab,
        0x08 => CharEscape::Backspace,
        0x0c => CharEscape::FormFeed,
        control => CharEscape::AsciiControl(control),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde::Serialize;

    use super::*;
    use crate::protocol::json::write;

    #[derive(Serialize)]
    struct Text<'t>(#[serde(serialize_with = "as_text")] &'t [u8]);

    fn assert_as_serde_json(text: &[u8]) {
        let expected = serde_json::to_vec(&String::from_utf8_lossy(text)).unwrap();
        assert_eq!(write(&Text(text), 0).unwrap(), expected);
    }

    #[test]
    fn json_escaping_matches_serde_json_for_every_byte_at_every_position() {
        for byte in 0..=u8::MAX {
            for at in 0..40 {
                let mut text = [b'x'; 40];
                text[at] = byte;
                assert_as_serde_json(&text);
            }
        }
    }

    proptest! {
        #[test]
        fn json_string_escaping_matches_serde_json(text in "[a-c\"\\\\\n\u{1}é😀]{0,80}") {
            assert_as_serde_json(text.as_bytes());
        }
    }
}
