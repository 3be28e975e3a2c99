//! Limits the number of values in JSON from clients. A parsed value takes up to a hundred times the memory of its text:
//! the 7 bytes of `{"":0},` become a node of a B-tree. So the values are counted before parsing, which needs no memory.

use serde::Deserialize;

/// The most values in a request or in one of its attributes. Ten messages with ten attributes each have about 350.
pub const MAX_VALUES: usize = 10_000;

/// Whether the arrays and objects of a JSON text have more than [`MAX_VALUES`] elements and members in all.
pub fn has_too_many_values(json: &[u8]) -> bool {
    json.len() > MAX_VALUES && count_outside_strings(json, b",[{") > MAX_VALUES
}

/// Parses a JSON text. `None` if it is invalid, or has too many values.
pub fn parse<'j, T: Deserialize<'j>>(json: &'j [u8]) -> Option<T> {
    if has_too_many_values(json) {
        return None;
    }
    serde_json::from_slice(json).ok()
}

/// How often a JSON text has any of these bytes outside of its strings.
pub fn count_outside_strings(json: &[u8], wanted: &[u8]) -> usize {
    let is_delimiter = |at: &usize| {
        let backslashes = json[..*at].iter().rev().take_while(|it| **it == b'\\');
        backslashes.count().is_multiple_of(2)
    };
    let mut quotes = memchr::memchr_iter(b'"', json).filter(is_delimiter);
    let mut count = 0;
    let mut start = Some(0);
    while let Some(from) = start {
        let between = &json[from..quotes.next().unwrap_or(json.len())];
        count += between.iter().filter(|it| wanted.contains(it)).count();
        start = quotes.next().map(|closing| closing + 1);
    }
    count
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn punctuation_in_strings_is_not_counted() {
        for (json, count) in [
            ("", 0),
            (r#"{"a,":[1,"{"]}"#, 3),
            (r#"["\",[{",1]"#, 2),
            (r#"["\\",[{}]]"#, 4),
            (r#"[1,"never closed,,"#, 2),
        ] {
            assert_eq!(count_outside_strings(json.as_bytes(), b",[{"), count, "{json}");
        }
    }
}
