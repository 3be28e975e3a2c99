//! Finds the fields in a line of a history that the judge does not read. A misspelt setting would switch a check off.

use serde_json::Value;

use crate::line::parse;

/// The fields that are omitted when they have their default value. Each is paired with a field that the same object
/// always has, by which that object is recognized.
const OMITTED: [(&str, &str); 3] =
    [("wait_millis", "attempt"), ("subscribed", "fifo"), ("published", "deduplication_id")];

/// The maximum number of unknown fields that are reported for one line.
const MAX_FIELDS: usize = 100;

/// A field that is ignored.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct UnknownField {
    /// The field's name, as written in the line.
    pub name: String,
    /// The valid fields of the object that contains it.
    pub known: Vec<String>,
}

/// The fields of a line that the judge ignores. Empty if the line is not an event.
pub fn unknown_fields(line: &str) -> Vec<UnknownField> {
    let mut unknown = Vec::new();
    if let Ok(event) = parse(line)
        && serde_json::to_string(&event).is_ok_and(|it| it != line)
        && let (Ok(given), Ok(reserialized)) = (serde_json::from_str(line), serde_json::to_value(event))
    {
        compare(&given, &reserialized, &mut unknown);
    }
    unknown
}

fn compare(given: &Value, reserialized: &Value, unknown: &mut Vec<UnknownField>) {
    match (given, reserialized) {
        (Value::Array(given), Value::Array(reserialized)) => {
            for (given, reserialized) in given.iter().zip(reserialized) {
                compare(given, reserialized, unknown);
            }
        }
        (Value::Object(given), Value::Object(reserialized)) => {
            let omitted = OMITTED
                .into_iter()
                .filter(|(name, marker)| reserialized.contains_key(*marker) && !reserialized.contains_key(*name));
            let known = reserialized.keys().map(String::as_str).chain(omitted.map(|(name, _)| name));
            for (name, value) in given {
                if let Some(reserialized) = reserialized.get(name) {
                    compare(value, reserialized, unknown);
                } else if unknown.len() < MAX_FIELDS && known.clone().all(|it| it != name) {
                    unknown
                        .push(UnknownField { name: name.clone(), known: known.clone().map(str::to_owned).collect() });
                }
            }
        }
        _ => {}
    }
}
