//! The comparison of two versions of a schema under rules below 19, whose results must not change. It looks only into
//! `properties`, `items` and definitions.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

use super::{ANNOTATIONS, change_error, required_names};
use crate::cluster::rules::RulesVersion;

pub(super) fn check(before: &Value, after: &Value, rules: RulesVersion) -> Result<(), String> {
    let may_extend_definitions = rules.extend_definitions() && !negates_a_reference(before, false);
    AllowedChanges { may_extend_definitions }.check(before, after, "")
}

/// Whether the schema uses a definition in a negation. Then a new property in the definition could make valid
/// messages invalid.
fn negates_a_reference(schema: &Value, is_negated: bool) -> bool {
    match schema {
        Value::Object(keywords) => keywords.iter().any(|(keyword, value)| {
            let negates = ["if", "not"].contains(&keyword.as_str());
            is_negated && keyword == "$ref" || negates_a_reference(value, is_negated || negates)
        }),
        Value::Array(schemas) => schemas.iter().any(|it| negates_a_reference(it, is_negated)),
        _ => false,
    }
}

/// How a schema may differ from its predecessor.
#[derive(Clone, Copy)]
struct AllowedChanges {
    /// Whether definitions may be added, and may get new optional properties.
    may_extend_definitions: bool,
}

impl AllowedChanges {
    /// Checks that a schema differs only by annotations, new optional properties and, if they may grow, definitions.
    fn check(self, before: &Value, after: &Value, path: &str) -> Result<(), String> {
        let (Value::Object(before), Value::Object(after)) = (before, after) else {
            let is_same = before == after;
            return is_same.then_some(()).ok_or_else(|| change_error(path));
        };
        let keys: BTreeSet<&String> = before.keys().chain(after.keys()).collect();
        for key in keys {
            let path = format!("{path}/{key}");
            let (old, new) = (before.get(key), after.get(key));
            match key.as_str() {
                annotation if ANNOTATIONS.contains(&annotation) => {}
                "properties" => {
                    let (old, new) = (members(old), members(new));
                    let is_closed = before.get("additionalProperties") == Some(&Value::Bool(false));
                    let is_new = |name: &&String| is_closed && !old.contains_key(*name);
                    if let Some(name) = new.keys().find(is_new) {
                        return Err(format!("{path}/{name} is new, and additionalProperties is false"));
                    }
                    self.check_each(&old, &new, &path)?;
                }
                // New definitions have no effect until they are referenced.
                "$defs" | "definitions" if self.may_extend_definitions => {
                    self.check_each(&members(old), &members(new), &path)?;
                }
                "required" => {
                    if required_names(old) != required_names(new) {
                        return Err(change_error(&path));
                    }
                }
                "items" if old.is_some() && new.is_some() => {
                    let (old, new) = (old.unwrap_or(&Value::Null), new.unwrap_or(&Value::Null));
                    self.check(old, new, &path)?;
                }
                _ if old == new => {}
                _ => return Err(change_error(&path)),
            }
        }
        Ok(())
    }

    /// Like [`check`](Self::check), for each schema of a map. Schemas may be added to the map, but not removed.
    fn check_each(self, before: &Map<String, Value>, after: &Map<String, Value>, path: &str) -> Result<(), String> {
        for (name, old) in before {
            let path = format!("{path}/{name}");
            let new = after.get(name).ok_or_else(|| change_error(&path))?;
            self.check(old, new, &path)?;
        }
        Ok(())
    }
}

/// The entries of a keyword such as `properties`.
fn members(value: Option<&Value>) -> Map<String, Value> {
    let members = value.and_then(Value::as_object);
    members.cloned().unwrap_or_default()
}
