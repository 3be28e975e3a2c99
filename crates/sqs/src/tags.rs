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

/// Checks each tag. The replicated state checks how many tags a queue has.
pub(crate) fn checked(input: TagsInput<'_>) -> Result<Tags, Error> {
    input
        .into_iter()
        .map(|(key, value)| {
            check_key(key.as_str())?;
            check_characters("keys", key.as_str())?;
            let null = || Error::invalid_parameter("the parameter 'value' may not be null");
            let value = value.ok_or_else(null)?;
            check_value(value.as_str())?;
            Ok((key.into_string(), value.into_string()))
        })
        .collect()
}

/// Checks the key of a tag that is set or removed.
pub(crate) fn check_key(key: &str) -> Result<(), Error> {
    if !(1..=limits::TAG_KEY_CHARACTERS).contains(&key.chars().count()) {
        return Err(Error::invalid_parameter(format!(
            "Tag keys must be between 1 and {} characters in length.",
            limits::TAG_KEY_CHARACTERS
        )));
    }
    check_prefix(key)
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
    if text.starts_with(RESERVED_PREFIX) {
        return Err(Error::invalid_parameter("Caller is an end user and not allowed to mutate system tags"));
    }
    Ok(())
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
