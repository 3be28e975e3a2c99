//! Decodes text files: UTF-8 with or without a byte order mark, and UTF-16, with any line ends.

use std::io::{self, ErrorKind};

/// Decodes the text of a file. Both programs read all their TOML files with this function.
pub fn decode_text(bytes: &[u8]) -> io::Result<String> {
    match encoding_rs::UTF_8.decode(bytes) {
        (text, _, false) => Ok(with_line_feeds(text.into_owned())),
        (_, encoding, true) => {
            let why = format!("it is not {}: save it as UTF-8", encoding.name());
            Err(io::Error::new(ErrorKind::InvalidData, why))
        }
    }
}

/// Converts line ends that are CR alone. Otherwise a parser would take the whole file for the comment in its first
/// line.
pub fn with_line_feeds(text: String) -> String {
    if text.trim_end().contains('\n') { text } else { text.replace("\r\n", "\n").replace('\r', "\n") }
}

/// Fails for a text in TOML with so many keys and values that its parser could need gigabytes of memory.
pub fn check_toml_size(text: &str) -> io::Result<()> {
    const MAX_PUNCTUATION: usize = 500_000;
    let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
    let punctuation = lines.flat_map(|line| line.matches(['.', ',', '=', '[', '{']));
    if punctuation.count() > MAX_PUNCTUATION {
        let why = format!("it has more than {MAX_PUNCTUATION} keys and values");
        return Err(io::Error::new(ErrorKind::InvalidData, why));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn utf_8_and_utf_16_files_are_decoded_to_the_same_text() {
        let text = "name = 'naïve ✓'\r\nseed = 1\r\n";
        let little: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = text.encode_utf16().flat_map(u16::to_be_bytes).collect();
        for (mark, bytes) in [
            (&[][..], text.as_bytes()),
            (&[0xef, 0xbb, 0xbf], text.as_bytes()),
            (&[0xff, 0xfe], &little),
            (&[0xfe, 0xff], &big),
        ] {
            let saved = [mark, bytes].concat();
            assert_eq!(decode_text(&saved).expect("a text"), text, "{mark:?}");
        }
    }

    #[test]
    fn lines_may_end_in_cr_alone() {
        assert_eq!(decode_text(b"# a comment\rseed = 1\r").expect("a text"), "# a comment\nseed = 1\n");
    }

    #[test]
    fn invalid_text_encoding_is_rejected_with_advice() {
        for bytes in [&b"na\xefve"[..], b"\xff\xfea", b"\xff\xfe\x00\xd8"] {
            let refused = decode_text(bytes).expect_err("no text").to_string();
            assert!(refused.contains("save it as UTF-8"), "{refused}");
        }
    }
}
