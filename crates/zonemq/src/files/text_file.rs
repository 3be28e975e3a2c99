//! Reads files of users in any encoding that editors write, with a limit for their size that also holds for pipes.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Cursor, ErrorKind, Read, Seek, SeekFrom};
use std::path::Path;

pub(crate) use zonemq_scenario::decode_text as decode;
use zonemq_scenario::with_line_feeds;

/// The largest file, which is more than anyone writes by hand.
pub(crate) const MAX_BYTES: u64 = 16 << 20;
const MAX_LINE_BYTES: u64 = 32 << 20;
const MAX_LINES: usize = 20_000_000;
/// The largest file of lines in UTF-16. Such a file is converted as a whole, and so must fit into memory.
const MAX_UTF_16_BYTES: u64 = 256 << 20;
const UTF_8_MARK: &[u8] = b"\xef\xbb\xbf";

/// Reads a text file of at most [`MAX_BYTES`].
pub(crate) fn read(path: &Path) -> io::Result<String> {
    decode(&bytes(path, MAX_BYTES)?)
}

/// Reads a text file in which comments can have any encoding.
pub(crate) fn read_lossy(path: &Path, max_bytes: u64) -> io::Result<String> {
    Ok(decode_lossy(&bytes(path, max_bytes)?))
}

/// Reads certificates or keys. Their parser would skip a block that is indented, or follows a byte order mark.
pub(crate) fn read_pem(path: &Path, max_bytes: u64) -> io::Result<Vec<u8>> {
    let text = read_lossy(path, max_bytes)?.replace('\u{feff}', "");
    let lines = text.lines().flat_map(|line| [line.trim(), "\n"]);
    Ok(lines.collect::<String>().into_bytes())
}

pub(crate) fn bytes(path: &Path, max_bytes: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    Limited::open(path, max_bytes)?.read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Replaces bytes that are not text.
pub(crate) fn decode_lossy(bytes: &[u8]) -> String {
    with_line_feeds(encoding_rs::UTF_8.decode(bytes).0.into_owned())
}

/// The end of a program's output that is read for its last lines.
pub(crate) const TAIL_BYTES: u64 = 16 << 10;

/// The [`last_lines`] of a file with a program's output.
pub(crate) fn tail(path: &Path, count: usize) -> io::Result<Vec<String>> {
    let mut bytes = Vec::new();
    let mut file = File::open(path)?;
    file.seek(SeekFrom::Start(file.metadata()?.len().saturating_sub(TAIL_BYTES)))?;
    file.take(TAIL_BYTES).read_to_end(&mut bytes)?;
    Ok(last_lines(&bytes, count))
}

/// The last lines of a program's output that are not empty, without their colours.
pub(crate) fn last_lines(output: &[u8], count: usize) -> Vec<String> {
    let text = String::from_utf8_lossy(output);
    let text = console::strip_ansi_codes(&text);
    let lines: Vec<&str> = text.lines().filter(|line| !line.trim().is_empty()).collect();
    lines[lines.len().saturating_sub(count)..].iter().map(|line| (*line).to_owned()).collect()
}

/// Lines of a program's output as a quotation, each after a line break.
pub(crate) fn quoted_lines(lines: &[String]) -> String {
    lines.iter().flat_map(|line| ["\n    | ", line]).collect()
}

/// Passes the lines of a long file to `consume`, without holding all of them.
pub(crate) fn with_lines<T>(
    path: &Path,
    max_bytes: u64,
    consume: impl FnOnce(&mut dyn Iterator<Item = String>) -> T,
) -> io::Result<T> {
    let mut file = BufReader::new(Limited::open(path, max_bytes)?);
    // No text in UTF-8 has these bytes.
    let is_utf_16 = matches!(file.fill_buf()?, [0xfe | 0xff, ..]);
    let mut text: Box<dyn BufRead> = if is_utf_16 {
        file.get_mut().max_bytes = max_bytes.min(MAX_UTF_16_BYTES);
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        Box::new(Cursor::new(decode(&bytes)?))
    } else {
        Box::new(file)
    };
    let mut ended = Ok(());
    let mut lines = (1..).map_while(|number| {
        next_line(&mut text, number).unwrap_or_else(|error| {
            ended = Err(error);
            None
        })
    });
    let consumed = consume(&mut lines);
    ended.map(|()| consumed)
}

fn next_line(text: &mut dyn BufRead, number: usize) -> io::Result<Option<String>> {
    let mut line = Vec::new();
    let mut rest = text.take(MAX_LINE_BYTES + 1);
    if !read_line(&mut rest, &mut line)? {
        return Ok(None);
    }
    if rest.limit() == 0 {
        let max_mib = MAX_LINE_BYTES >> 20;
        return Err(invalid(format!("line {number} is longer than {max_mib} MiB")));
    }
    if number > MAX_LINES {
        return Err(invalid(format!("it has more than {MAX_LINES} lines")));
    }
    let line = line.trim_prefix(UTF_8_MARK);
    match std::str::from_utf8(line.trim_ascii_end()) {
        Ok(line) => Ok(Some(line.to_owned())),
        Err(_) => Err(invalid(format!("line {number} is not UTF-8: save it as UTF-8"))),
    }
}

/// Reads a line that ends in LF, CR LF or CR, without that end. Returns `false` at the end of the text.
fn read_line(text: &mut impl BufRead, line: &mut Vec<u8>) -> io::Result<bool> {
    loop {
        let buffered = text.fill_buf()?;
        let end = buffered.iter().copied().enumerate().find(|(_, byte)| matches!(byte, b'\n' | b'\r'));
        let length = end.map_or(buffered.len(), |(at, _)| at);
        line.extend_from_slice(&buffered[..length]);
        text.consume(length + usize::from(end.is_some()));
        match end {
            Some((_, b'\r')) if text.fill_buf()?.starts_with(b"\n") => text.consume(1),
            Some(_) => {}
            None if length == 0 => return Ok(!line.is_empty()),
            None => continue,
        }
        return Ok(true);
    }
}

fn invalid(why: String) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, why)
}

/// A file that fails as soon as it proves to be too long.
struct Limited {
    file: File,
    read_bytes: u64,
    max_bytes: u64,
}

impl Limited {
    fn open(path: &Path, max_bytes: u64) -> io::Result<Limited> {
        let limited = Limited { file: File::open(path)?, read_bytes: 0, max_bytes };
        limited.check(limited.file.metadata()?.len())?;
        Ok(limited)
    }

    fn check(&self, bytes: u64) -> io::Result<()> {
        if bytes > self.max_bytes {
            let max_mib = self.max_bytes >> 20;
            return Err(invalid(format!("it is longer than {max_mib} MiB")));
        }
        Ok(())
    }
}

impl Read for Limited {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read(buffer)?;
        self.read_bytes += count as u64;
        self.check(self.read_bytes)?;
        Ok(count)
    }
}

#[cfg(test)]
mod tests {
    use tempfile::NamedTempFile;

    use super::*;

    fn file_with(bytes: &[u8]) -> NamedTempFile {
        let file = NamedTempFile::new().expect("a file");
        std::fs::write(&file, bytes).expect("written");
        file
    }

    #[test]
    fn text_file_yields_the_same_lines_in_every_supported_encoding() {
        let text = "\u{feff}ä\r\n\r\nb";
        let little: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [text.as_bytes(), &little] {
            let file = file_with(bytes);
            let lines = with_lines(file.path(), MAX_BYTES, |lines| lines.collect::<Vec<_>>());
            assert_eq!(lines.expect("a text"), ["ä", "", "b"]);
        }
    }

    #[test]
    fn long_file_yields_the_same_lines_with_every_line_end() {
        // With CR LF, the first line ends across two buffers.
        let expected = ["a".repeat(8191), String::new(), "b".repeat(20_000), "c".to_owned()];
        for end in ["\n", "\r\n", "\r"] {
            let file = file_with((expected.join(end) + end).as_bytes());
            let lines = with_lines(file.path(), MAX_BYTES, |lines| lines.collect::<Vec<_>>());
            assert!(lines.expect("a text") == expected, "{end:?}");
        }
    }

    #[test]
    fn invalid_utf8_line_is_an_error_and_not_the_end_of_the_file() {
        let file = file_with(b"a\n\xe4\nb");
        let counted = with_lines(file.path(), MAX_BYTES, |lines| lines.map(drop).count());
        let refused = counted.expect_err("Latin-1").to_string();
        assert!(refused.starts_with("line 2 is not UTF-8"), "{refused}");
    }

    #[test]
    fn byte_order_marks_and_indentation_are_removed_from_pem_files() {
        let file = file_with("\u{feff}-----A\r\n  b\r\n\u{feff}-----C".as_bytes());
        let pem = read_pem(file.path(), MAX_BYTES).expect("a text");
        assert_eq!(pem, b"-----A\nb\n-----C\n");
    }
}
