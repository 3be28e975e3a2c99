//! A value without substitutions, and its conversions to booleans, numbers, durations and sizes.

use std::collections::BTreeMap;

use super::tree::{Location, Note};

/// Names of units in the singular, with their nanoseconds. Only the long names have a plural.
const TIME_UNITS: [(&[&str], f64); 7] = [
    (&["ns", "nano", "nanosecond"], 1.0),
    (&["us", "micro", "microsecond"], 1e3),
    (&["", "ms", "milli", "millisecond"], 1e6),
    (&["s", "second"], 1e9),
    (&["m", "minute"], 60e9),
    (&["h", "hour"], 3_600e9),
    (&["d", "day"], 86_400e9),
];
const SIZE_UNITS: [(&[&str], f64); 7] = [
    (&["", "B", "b", "byte"], 1.0),
    (&["kB", "kilobyte"], 1e3),
    (&["MB", "megabyte"], 1e6),
    (&["GB", "gigabyte"], 1e9),
    (&["K", "k", "Ki", "KiB", "kibibyte"], 1_024.0),
    (&["M", "m", "Mi", "MiB", "mebibyte"], 1_048_576.0),
    (&["G", "g", "Gi", "GiB", "gibibyte"], 1_073_741_824.0),
];

/// Keys whose value is `null` are left out.
pub(crate) type Object = BTreeMap<String, Value>;

#[derive(Clone, Debug)]
pub(crate) struct Value {
    pub(crate) location: Location,
    pub(crate) content: Content,
}

#[derive(Clone, Debug)]
pub(crate) enum Content {
    Text(String),
    List(Vec<Value>),
    Object(Object),
}

/// Each conversion takes the key of the value, for its error.
impl Value {
    fn converted<'v, T>(
        &'v self,
        key: &str,
        expected: &str,
        convert: impl FnOnce(&'v str) -> Option<T>,
    ) -> Result<T, Note> {
        let converted = match &self.content {
            Content::Text(text) => convert(text),
            Content::List(_) | Content::Object(_) => None,
        };
        converted.ok_or_else(|| self.type_error(key, expected))
    }

    fn type_error(&self, key: &str, expected: &str) -> Note {
        let found = match &self.content {
            Content::Text(text) => format!("\"{text}\""),
            Content::List(_) => "a list".to_owned(),
            Content::Object(_) => "a section".to_owned(),
        };
        self.location.note(format!("{key} must be {expected}, not {found}"))
    }

    pub(crate) fn object(&self, key: &str) -> Result<Object, Note> {
        match &self.content {
            Content::Object(object) => Ok(object.clone()),
            Content::Text(_) | Content::List(_) => Err(self.type_error(key, "a section in braces")),
        }
    }

    pub(crate) fn text(&self, key: &str) -> Result<&str, Note> {
        self.converted(key, "a text", Some)
    }

    pub(crate) fn boolean(&self, key: &str) -> Result<bool, Note> {
        self.converted(key, "true or false", |text| match text.trim().to_ascii_lowercase().as_str() {
            "true" | "yes" | "on" => Some(true),
            "false" | "no" | "off" => Some(false),
            _ => None,
        })
    }

    pub(crate) fn number(&self, key: &str) -> Result<f64, Note> {
        self.converted(key, "a number", |text| quantity(text, &[(&[""], 1.0)]))
    }

    /// A number without a unit is in milliseconds.
    pub(crate) fn seconds(&self, key: &str) -> Result<f64, Note> {
        self.converted(key, "a duration such as \"10 seconds\"", |text| {
            Some(quantity(text, &TIME_UNITS)?.round() / 1e9)
        })
    }

    pub(crate) fn bytes(&self, key: &str) -> Result<f64, Note> {
        self.converted(key, "a size such as \"256 KiB\"", |text| quantity(text, &SIZE_UNITS))
    }
}

/// A number, multiplied by the unit that follows it.
fn quantity(text: &str, units: &[(&[&str], f64)]) -> Option<f64> {
    let text = text.trim();
    let number = text.trim_end_matches(char::is_alphabetic);
    let unit = &text[number.len()..];
    let singular = unit.strip_suffix('s').filter(|name| name.len() > 2);
    let unit = singular.unwrap_or(unit);
    let (_, factor) = units.iter().find(|(names, _)| names.contains(&unit))?;
    let number: f64 = number.trim().parse().ok()?;
    number.is_finite().then_some(number * factor)
}
