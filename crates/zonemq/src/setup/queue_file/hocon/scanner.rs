//! Takes the words, strings and keys of HOCON from a text, and counts its lines.

use std::path::Path;
use std::rc::Rc;

use super::tree::{Location, MAX_DEPTH, Note};

/// Characters that end a text without quotes.
const RESERVED: &str = "$\"{}[]:=,+#`^?!@*&\\";
const TRIPLE_QUOTE: &str = "\"\"\"";

/// A position in a text whose lines end with `\n`.
#[derive(Clone, Debug)]
pub(super) struct Scanner<'t> {
    rest: &'t str,
    pub(super) location: Location,
}

fn is_space(character: char) -> bool {
    character != '\n' && (character.is_whitespace() || character == '\u{feff}')
}

impl<'t> Scanner<'t> {
    pub(super) fn new(file: &Path, text: &'t str) -> Scanner<'t> {
        let location = Location { file: Rc::from(file), line: 1 };
        Scanner { rest: text, location }
    }

    pub(super) fn peek(&self) -> Option<char> {
        self.rest.chars().next()
    }

    fn take(&mut self, bytes: usize) -> &'t str {
        let (taken, rest) = self.rest.split_at(bytes);
        self.location.line += taken.matches('\n').count();
        self.rest = rest;
        taken
    }

    fn take_while(&mut self, predicate: impl Fn(char) -> bool) -> &'t str {
        let end = self.rest.find(|next| !predicate(next));
        self.take(end.unwrap_or(self.rest.len()))
    }

    /// Takes this text if it comes next.
    pub(super) fn eat(&mut self, text: &str) -> bool {
        let is_next = self.rest.starts_with(text);
        if is_next {
            self.take(text.len());
        }
        is_next
    }

    /// Takes white space within a line.
    pub(super) fn spaces(&mut self) -> &'t str {
        self.take_while(is_space)
    }

    fn is_at_comment(&self) -> bool {
        self.rest.starts_with('#') || self.rest.starts_with("//")
    }

    /// Whether the line ends here, or only a comment follows.
    pub(super) fn is_at_line_end(&self) -> bool {
        matches!(self.peek(), None | Some('\n')) || self.is_at_comment()
    }

    /// Skips white space, comments and line ends.
    pub(super) fn skip_blank(&mut self) {
        loop {
            self.take_while(|next| next == '\n' || is_space(next));
            if !self.is_at_comment() {
                return;
            }
            self.take_while(|next| next != '\n');
        }
    }

    /// Takes a word without quotes, which is empty if something else comes next.
    pub(super) fn unquoted(&mut self) -> &'t str {
        let rest = self.rest;
        let is_exponent = |at: usize| {
            let mantissa = rest[..at].strip_suffix(['e', 'E']);
            mantissa.is_some_and(|number| number.parse::<f64>().is_ok())
        };
        let ends = |&(at, next): &(usize, char)| match next {
            '+' => !is_exponent(at),
            '/' => rest[at..].starts_with("//"),
            _ => is_space(next) || next.is_control() || RESERVED.contains(next),
        };
        let end = rest.char_indices().find(ends);
        self.take(end.map_or(rest.len(), |(at, _)| at))
    }

    /// Takes a string in quotes, if one comes next.
    pub(super) fn quoted(&mut self) -> Result<Option<String>, Note> {
        let start = self.location.clone();
        if self.eat(TRIPLE_QUOTE) {
            let end = self.rest.find(TRIPLE_QUOTE);
            let end = end.ok_or_else(|| start.note("this \"\"\" is never closed"))?;
            // Further quotes belong to the string.
            let quotes = self.rest[end..].bytes().take_while(|it| *it == b'"');
            let text = self.take(end + quotes.count() - TRIPLE_QUOTE.len());
            self.eat(TRIPLE_QUOTE);
            return Ok(Some(text.to_owned()));
        }
        if self.peek() != Some('"') {
            return Ok(None);
        }
        let mut is_escaped = false;
        let end = self.rest.bytes().skip(1).position(|byte| {
            let ends = byte == b'\n' || (byte == b'"' && !is_escaped);
            is_escaped = byte == b'\\' && !is_escaped;
            ends
        });
        let end = end.filter(|end| self.rest.as_bytes()[end + 1] == b'"');
        let end = end.ok_or_else(|| start.note("a quote is not closed in this line: add \""))?;
        let json = self.take(end + 2).replace('\t', "\\t");
        serde_json::from_str(&json)
            .map(Some)
            .map_err(|_| start.note("a string has a control character or an unknown escape: write a backslash as \\\\"))
    }

    /// Takes a key, and returns its parts. Dots outside of quotes separate them.
    pub(super) fn key(&mut self) -> Result<Vec<String>, Note> {
        let mut parts = Vec::new();
        let mut part: Option<String> = None;
        let mut space = "";
        let dangling_dot = "a dot in a key needs a name on each side: put the key in quotes";
        loop {
            if let Some(text) = self.quoted()? {
                part.get_or_insert_default().extend([space, &text]);
            } else {
                let word = self.unquoted();
                if word.is_empty() {
                    break;
                }
                for (number, piece) in [space, word].concat().split('.').enumerate() {
                    if number > 0 {
                        parts.push(part.take().ok_or_else(|| self.location.note(dangling_dot))?);
                    }
                    if !piece.is_empty() {
                        part.get_or_insert_default().push_str(piece);
                    }
                    if parts.len() > MAX_DEPTH {
                        return Err(self.too_deep());
                    }
                }
            }
            space = self.spaces();
        }
        match part {
            Some(part) => parts.push(part),
            None if parts.is_empty() => return Err(self.unexpected("a key")),
            None => return Err(self.location.note(dangling_dot)),
        }
        Ok(parts)
    }

    pub(super) fn too_deep(&self) -> Note {
        let what = format!("settings are nested more than {MAX_DEPTH} levels deep");
        self.location.note(what)
    }

    /// The mistake if the next character is not what is `expected`.
    pub(super) fn unexpected(&self, expected: &str) -> Note {
        let found = match self.peek() {
            None => "the end of the file".to_owned(),
            Some('\n') => "the end of the line".to_owned(),
            Some('\0') => "a zero byte: save the file as UTF-8".to_owned(),
            Some(next @ ('{' | '}' | '[' | ']' | ',' | '"')) => format!("`{next}`"),
            Some(next) if RESERVED.contains(next) => {
                format!("`{next}`: a text with this character needs quotes")
            }
            Some(next) => format!("`{}`", next.escape_debug()),
        };
        self.location.note(format!("expected {expected}, but found {found}"))
    }
}
