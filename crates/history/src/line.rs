//! Parses one line of a history, as the JSON libraries of other languages write it: `null` stands for a field that is left
//! out, and a number may have a fraction.

use serde::Deserialize;
use serde::de::{Error as _, Unexpected};
use serde_json::{Error, Value};

use crate::event::Event;

/// The event in a line, or why there is none.
pub(crate) fn parse(line: &str) -> Result<Event, String> {
    // Most lines need no repair, and are parsed only once.
    if let Ok(event) = serde_json::from_str(line) {
        return Ok(event);
    }
    let mut value: Value = serde_json::from_str(line).map_err(|error| error.to_string())?;
    normalize("", &mut value);
    Event::deserialize(&value).map_err(|error| {
        let why = error.to_string();
        let mut names = Vec::new();
        find_rejected("", &value, &why, &mut names);
        if names.is_empty() { why } else { format!("the field `{:.200}`: {why}", names.join("` or `")) }
    })
}

/// Removes the fields that are `null`, and turns numbers into integers. Only times lose a fraction.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the range is checked")]
fn normalize(name: &str, value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|_, value| !value.is_null());
            fields.iter_mut().for_each(|(name, value)| normalize(name, value));
        }
        Value::Array(items) => items.iter_mut().for_each(|item| normalize(name, item)),
        Value::Number(number) if number.is_f64() => {
            let is_time = name == "at" || name.ends_with("millis");
            let is_usable = |it: &f64| (0.0..2_f64.powi(64)).contains(it) && (is_time || it.fract() == 0.0);
            if let Some(float) = number.as_f64().filter(is_usable) {
                *value = (float.round() as u64).into();
            }
        }
        _ => {}
    }
}

/// Collects the names of the fields with the value that an error quotes. Serde cannot name the field itself, because it
/// buffers the content of tagged enums.
fn find_rejected<'v>(name: &'v str, value: &'v Value, why: &str, names: &mut Vec<&'v str>) {
    const MAX_NAMES: usize = 5;
    let found = match value {
        Value::Object(fields) => {
            fields.iter().for_each(|(name, value)| find_rejected(name, value, why, names));
            Unexpected::Map
        }
        Value::Array(items) => {
            for item in items {
                find_rejected(name, item, why, names);
            }
            Unexpected::Seq
        }
        Value::Null => Unexpected::Unit,
        Value::Bool(it) => Unexpected::Bool(*it),
        Value::String(it) => Unexpected::Str(it),
        Value::Number(it) => {
            let integer = it.as_u64().map(Unexpected::Unsigned).or(it.as_i64().map(Unexpected::Signed));
            integer.unwrap_or(Unexpected::Float(it.as_f64().unwrap_or_default()))
        }
    };
    let beginnings = [Error::invalid_type(found, &""), Error::invalid_value(found, &"")];
    let is_quoted = beginnings.iter().any(|it| why.starts_with(&it.to_string()));
    if is_quoted && !name.is_empty() && !names.contains(&name) && names.len() < MAX_NAMES {
        names.push(name);
    }
}
