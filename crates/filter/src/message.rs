//! The part of a message that filter policies inspect, as a JSON object.

use serde_json::{Map, Number, Value};

/// The body or the attributes of a message, for [`crate::FilterPolicy::matches`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    pub(crate) values: Map<String, Value>,
    /// Set for messages without any attributes, to which SNS does not apply `exists: false`.
    pub(crate) is_bare: bool,
}

impl Message {
    /// The value at this path. A list stands for its first element.
    pub(crate) fn first_at(&self, path: &str) -> Option<&Value> {
        fn first(value: &Value) -> &Value {
            value.get(0).unwrap_or(value)
        }
        let nested = || {
            let mut names = path.split('.');
            let top = self.values.get(names.next()?)?;
            names.try_fold(top, |value, name| first(value).get(name))
        };
        self.values.get(path).or_else(nested).map(first)
    }

    /// Whether it has the top level of this path.
    pub(crate) fn has(&self, path: &str) -> bool {
        self.values.keys().any(|name| {
            path.strip_prefix(name.as_str())
                .is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
        })
    }
}

/// The body, if it is a JSON object. Other bodies never match a policy.
pub fn of_body(body: &str) -> Option<Message> {
    match serde_json::from_str(body) {
        Ok(Value::Object(values)) => Some(Message {
            values,
            is_bare: false,
        }),
        Ok(_) | Err(_) => None,
    }
}

/// Message attributes, each with name, data type and text. Lists (`String.Array`) have several values. Binary values
/// cannot be matched.
pub fn of_attributes<'a>(
    attributes: impl IntoIterator<Item = (&'a str, &'a str, &'a str)>,
) -> Message {
    let mut attributes = attributes.into_iter().peekable();
    let is_bare = attributes.peek().is_none();
    let values = attributes.filter_map(|(name, data_type, text)| {
        let value = match data_type.split_once('.').unwrap_or((data_type, "")) {
            ("String", "Array") => match serde_json::from_str(text).ok()? {
                Value::Array(elements) => Value::Array(elements),
                _ => return None,
            },
            ("String", _) => Value::from(text),
            ("Number", _) => Value::Number(number(text)?),
            _ => return None,
        };
        Some((name.to_owned(), value))
    });
    Message {
        values: values.collect(),
        is_bare,
    }
}

fn number(text: &str) -> Option<Number> {
    let whole = text.parse::<i64>().map(Number::from);
    whole.ok().or_else(|| Number::from_f64(text.parse().ok()?))
}
