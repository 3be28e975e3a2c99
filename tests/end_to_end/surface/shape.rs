//! The shape of JSON: one line for each key, with its path and the type of its value.

use std::collections::BTreeSet;

use serde_json::Value;

/// Names of everything that this test creates begin with it. In JSON, a key with such a name is not part of the shape.
pub(super) const NAME_PREFIX: &str = "our-";

/// The combined shape of several responses to the same request.
#[derive(Default)]
pub(crate) struct Shape {
    /// Paths with types. An array and its elements are `[]`, and keys that are names or numbers are `*`.
    types: BTreeSet<(String, &'static str)>,
}

impl Shape {
    /// Adds an answer. Below the paths in `closed`, another answer tells the keys, or they depend on the moment.
    pub(crate) fn add(&mut self, answer: &Value, closed: &[&str]) {
        self.add_at("", answer, closed);
    }

    fn add_at(&mut self, path: &str, value: &Value, closed: &[&str]) {
        let is_closed = closed.contains(&path);
        let name = match value {
            Value::Null => "null",
            Value::Bool(_) => "boolean",
            Value::Number(_) => "number",
            Value::String(_) => "string",
            Value::Array(elements) => {
                if !is_closed {
                    for element in elements {
                        self.add_at(&format!("{path}[]"), element, closed);
                    }
                }
                "array"
            }
            Value::Object(entries) => {
                if !is_closed {
                    for (key, value) in entries {
                        let is_name = key.contains(NAME_PREFIX) || key.parse::<u64>().is_ok();
                        let key = if is_name { "*" } else { key };
                        let dot = if path.is_empty() { "" } else { "." };
                        self.add_at(&format!("{path}{dot}{key}"), value, closed);
                    }
                }
                "object"
            }
        };
        self.types.insert((path.to_owned(), name));
    }

    /// One line for each key. `null` is listed only if the value was never anything else, and an array or object only
    /// if it was always empty.
    pub(crate) fn lines(&self, question: &str) -> BTreeSet<String> {
        let says_more = |path: &str, name: &str| {
            self.types.iter().any(|(other, of_other)| match name {
                "null" => other == path && *of_other != "null",
                "array" => other.strip_prefix(path).is_some_and(|it| it.starts_with("[]")),
                "object" if path.is_empty() => !other.is_empty(),
                "object" => other.strip_prefix(path).is_some_and(|it| it.starts_with('.')),
                _ => false,
            })
        };
        let types = self.types.iter();
        let types = types.filter(|(path, name)| !says_more(path, name));
        types
            .map(|(path, name)| {
                let path = if path.is_empty() { "all" } else { path };
                format!("{question}: {path} {name}")
            })
            .collect()
    }
}

#[test]
fn json_shape_ignores_resource_names_and_array_lengths() {
    let mut shape = Shape::default();
    for answer in [
        serde_json::json!({"nodes": [{"id": 1, "role": null}, {"id": 2, "role": "leader"}], "none": []}),
        serde_json::json!({"by_name": {"our-queue": {"sent": 1}}, "gone": null, "closed": {"x": 1}}),
    ] {
        shape.add(&answer, &["closed"]);
    }
    let expected = [
        "ask: by_name.*.sent number",
        "ask: closed object",
        "ask: gone null",
        "ask: nodes[].id number",
        "ask: nodes[].role string",
        "ask: none array",
    ];
    assert_eq!(Vec::from_iter(shape.lines("ask")), expected);
}
