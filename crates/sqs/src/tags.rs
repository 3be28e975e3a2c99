//! Validates the tags of queues.

use std::collections::BTreeMap;

use zonemq_queue::queues::attributes::Tags;

use crate::error::Error;
use crate::limits;
use crate::shapes::Text;

/// The tags of a request, by key.
pub(crate) type TagsInput<'a> = BTreeMap<Text<'a>, Option<Text<'a>>>;

/// The prefix that AWS reserves for itself, in keys and in values.
const RESERVED_PREFIX: &str = "aws:";

/// The error message for a tag with the reserved prefix.
pub const RESERVED_TAG: &str = "Caller is an end user and not allowed to mutate system tags";

/// Whether a key or value begins with the reserved prefix, in any letter case.
pub fn has_reserved_prefix(text: &str) -> bool {
    text.get(..RESERVED_PREFIX.len()).is_some_and(|start| start.eq_ignore_ascii_case(RESERVED_PREFIX))
}

/// Checks each tag. The replicated state checks how many tags a queue has.
pub(crate) fn checked(input: TagsInput<'_>) -> Result<Tags, Error> {
    input
        .into_iter()
        .map(|(key, value)| {
            check_key(key.as_str())?;
            check_prefix(key.as_str())?;
            check_characters("keys", key.as_str())?;
            let null = || Error::invalid_parameter("the parameter 'value' may not be null");
            let value = value.ok_or_else(null)?;
            check_value(value.as_str())?;
            Ok((key.into_string(), value.into_string()))
        })
        .collect()
}

/// Checks the key of a tag that is set or removed. Queues of earlier releases can have keys such as `AWS:team`, which
/// must stay removable.
pub(crate) fn check_key(key: &str) -> Result<(), Error> {
    if !(1..=limits::TAG_KEY_CHARACTERS).contains(&key.chars().count()) {
        return Err(Error::invalid_parameter(format!(
            "Tag keys must be between 1 and {} characters in length.",
            limits::TAG_KEY_CHARACTERS
        )));
    }
    if key.starts_with(RESERVED_PREFIX) { Err(Error::invalid_parameter(RESERVED_TAG)) } else { Ok(()) }
}

fn check_value(value: &str) -> Result<(), Error> {
    if value.chars().count() > limits::TAG_VALUE_CHARACTERS {
        return Err(Error::invalid_parameter(format!(
            "Tag values must be between 0 and {} characters in length.",
            limits::TAG_VALUE_CHARACTERS
        )));
    }
    check_prefix(value)?;
    check_characters("values", value)
}

fn check_prefix(text: &str) -> Result<(), Error> {
    if has_reserved_prefix(text) { Err(Error::invalid_parameter(RESERVED_TAG)) } else { Ok(()) }
}

fn check_characters(what: &str, text: &str) -> Result<(), Error> {
    let is_allowed = |letter: char| letter.is_alphanumeric() || letter.is_whitespace() || "_.:/=+-@".contains(letter);
    if text.chars().all(is_allowed) {
        return Ok(());
    }
    Err(Error::invalid_parameter(format!(
        "Tag {what} may only contain unicode letters, digits, whitespace, or one of these symbols: _ . : / = + - @"
    )))
}
