//! Comparisons of strings: prefixes, suffixes and wildcards, each in linear time.

use crate::error::PolicyError;

/// AWS's limit on the number of wildcards in one pattern.
const MAX_WILDCARDS: usize = 3;

/// Strings with a common property.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum TextMatch {
    Equal(String),
    Prefix(String),
    Suffix(String),
    /// The text before the first `*`, the texts between two of them, and the text after the last.
    Wildcard(String, Vec<String>, String),
}

impl TextMatch {
    /// Parses a pattern in which `*` stands for any text. A backslash makes the next `*` or backslash literal.
    pub(crate) fn wildcard(pattern: &str) -> Result<TextMatch, PolicyError> {
        let mut parts = Vec::new();
        let mut last = String::new();
        let mut characters = pattern.char_indices().peekable();
        while let Some((at, character)) = characters.next() {
            // AWS counts the opening quotation mark.
            let position = at + 1;
            match (character, characters.peek().map(|(_, next)| *next)) {
                ('*', Some('*')) => return Err(PolicyError::ConsecutiveWildcards(position)),
                ('*', _) => parts.push(std::mem::take(&mut last)),
                ('\\', Some(escaped @ ('*' | '\\'))) => {
                    last.push(escaped);
                    characters.next();
                }
                ('\\', _) => return Err(PolicyError::InvalidEscape(position)),
                _ => last.push(character),
            }
        }
        if parts.len() > MAX_WILDCARDS {
            return Err(PolicyError::TooComplex);
        }
        let mut parts = parts.into_iter();
        Ok(match parts.next() {
            Some(first) => TextMatch::Wildcard(first, parts.collect(), last),
            None => TextMatch::Equal(last),
        })
    }

    pub(crate) fn matches(&self, text: &str) -> bool {
        match self {
            TextMatch::Equal(expected) => text == expected,
            TextMatch::Prefix(prefix) => text.starts_with(prefix),
            TextMatch::Suffix(suffix) => text.ends_with(suffix),
            TextMatch::Wildcard(first, between, last) => {
                let rest = text.strip_prefix(first.as_str());
                let rest = rest.and_then(|rest| rest.strip_suffix(last.as_str()));
                // The first occurrence of each part leaves the most room for the next ones.
                let rest = rest.and_then(|rest| {
                    let mut parts = between.iter();
                    parts.try_fold(rest, |rest, part| Some(rest.split_once(part.as_str())?.1))
                });
                rest.is_some()
            }
        }
    }
}

/// The text in lower case, letter by letter. `str::to_lowercase` has a special sigma for the end of a word, so a prefix
/// could differ from the beginning of its text.
pub(crate) fn folded(text: &str) -> String {
    let letters = text.chars().flat_map(char::to_lowercase);
    letters.map(|it| if it == 'ς' { 'σ' } else { it }).collect()
}
