//! Decides whether a message contains a text. The console indents JSON, so white space beside the punctuation of JSON does
//! not count: `"order": 1001` finds `{"order":1001}`.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use zonemq_queue::message::{AttributeContent, Content};
use zonemq_queue::state::inspect::InspectedMessage;

const PUNCTUATION: [char; 6] = ['{', '}', '[', ']', ',', ':'];

/// A text that is searched in the id, the message group, the body and the attributes of messages, ignoring case.
pub(super) struct Search {
    text: String,
    /// The [`compact`] form of `text`, if `text` contains punctuation.
    compact: Option<String>,
}

impl Search {
    /// Creates a search for `text`, which must be in lower case.
    pub(super) fn new(text: String) -> Search {
        let compact = text.contains(PUNCTUATION).then(|| compact(&text));
        Search { text, compact }
    }

    pub(super) fn matches(&self, message: &InspectedMessage, content: Option<&Content>) -> bool {
        let is_found_in = |text: &str| self.is_in(text);
        let matches_id_or_group =
            is_found_in(&message.id.to_string()) || message.message_group.as_deref().is_some_and(is_found_in);
        matches_id_or_group
            || content.is_some_and(|content| {
                let mut attributes = content.attributes.iter();
                is_found_in(&String::from_utf8_lossy(&content.body))
                    || attributes.any(|(name, attribute)| match &attribute.value {
                        AttributeContent::Text(text) => is_found_in(name) || is_found_in(text),
                        AttributeContent::Binary(bytes) => is_found_in(name) || is_found_in(&STANDARD.encode(bytes)),
                    })
            })
    }

    fn is_in(&self, text: &str) -> bool {
        let text = text.to_lowercase();
        text.contains(&self.text) || self.compact.as_ref().is_some_and(|it| compact(&text).contains(it))
    }
}

/// A text without white space before and after the punctuation of JSON, and at its ends.
fn compact(text: &str) -> String {
    let mut compact = String::with_capacity(text.len());
    for part in text.split_inclusive(PUNCTUATION) {
        let word = part.trim_suffix(PUNCTUATION);
        compact.push_str(word.trim());
        compact.push_str(&part[word.len()..]);
    }
    compact
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn search_ignores_white_space_only_beside_the_punctuation_of_json() {
        for (text, body, is_found) in [
            (r#""order": 1001"#, r#"{"Order":1001}"#, true),
            (r#"{"a":[1,2]}"#, "{ \"a\" : [\n  1,\n  2\n] }", true),
            (r#""order": 1002"#, r#"{"order":1001}"#, false),
            (r#""a": "x y""#, r#"{"a":"xy"}"#, false),
        ] {
            assert_eq!(Search::new(text.to_owned()).is_in(body), is_found, "{text} in {body}");
        }
    }
}
