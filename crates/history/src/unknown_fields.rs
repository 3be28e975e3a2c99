//! Finds the fields in a line of a history that the judge does not read. A misspelt setting would switch a check off.

use serde_json::Value;

use crate::event::Event;

/// Fields that are not written if they have their default, each with a field that is always beside it.
const OMITTED: [(&str, &str); 3] =
    [("wait_millis", "attempt"), ("subscribed", "fifo"), ("published", "deduplication_id")];

/// Of one line.
const MAX_FIELDS: usize = 100;

/// A field that is ignored.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct UnknownField {
    /// As it is written.
    pub name: String,
    /// The fields that its object can have.
    pub known: Vec<String>,
}

/// Empty if the line is no event.
pub fn unknown_fields(line: &str) -> Vec<UnknownField> {
    let mut unknown = Vec::new();
    if let Ok(event) = serde_json::from_str::<Event>(line)
        && serde_json::to_string(&event).is_ok_and(|it| it != line)
        && let (Ok(given), Ok(read)) = (serde_json::from_str(line), serde_json::to_value(event))
    {
        compare(&given, &read, &mut unknown);
    }
    unknown
}

fn compare(given: &Value, read: &Value, unknown: &mut Vec<UnknownField>) {
    match (given, read) {
        (Value::Array(given), Value::Array(read)) => {
            for (given, read) in given.iter().zip(read) {
                compare(given, read, unknown);
            }
        }
        (Value::Object(given), Value::Object(read)) => {
            let omitted =
                OMITTED.into_iter().filter(|(name, beside)| read.contains_key(*beside) && !read.contains_key(*name));
            let known = read.keys().map(String::as_str).chain(omitted.map(|(name, _)| name));
            for (name, value) in given {
                if let Some(read) = read.get(name) {
                    compare(value, read, unknown);
                } else if unknown.len() < MAX_FIELDS && known.clone().all(|it| it != name) {
                    unknown
                        .push(UnknownField { name: name.clone(), known: known.clone().map(str::to_owned).collect() });
                }
            }
        }
        _ => {}
    }
}
