//! Contracts: versioned JSON Schemas for the messages of a topic. Apart from annotations and new definitions, a new
//! version may only add optional properties, so that existing consumers can read new messages.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::cluster::rules::RulesVersion;

/// The contract of a topic.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Contract {
    /// The version of the schema, from 1. zonemq assigns it.
    #[serde(default)]
    pub version: u32,
    /// What happens to messages that violate the schema.
    pub mode: Mode,
    /// A JSON Schema.
    pub schema: Value,
}

/// What happens to messages that violate the contract.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Mode {
    /// Such messages are delivered, counted and reported.
    Observe,
    /// Such messages are rejected.
    Enforce,
}

/// Keywords that do not affect validation.
const ANNOTATIONS: [&str; 7] = ["$comment", "$id", "default", "deprecated", "description", "examples", "title"];

impl Contract {
    /// Parses a contract.
    pub fn parse(text: &str) -> Option<Contract> {
        serde_json::from_str(text).ok()
    }

    /// Encodes the contract as JSON.
    pub fn to_text(&self) -> String {
        // Encoding cannot fail, since all keys are strings.
        serde_json::to_string(self).unwrap_or_default()
    }

    /// This contract as the first version.
    #[must_use]
    pub fn first(self) -> Contract {
        Contract { version: 1, ..self }
    }

    /// Gives this contract its version as the successor of `before`. Fails with the path and reason of an incompatible
    /// change.
    pub(crate) fn into_successor_of(self, before: Option<&Contract>, rules: RulesVersion) -> Result<Contract, String> {
        let version = match before {
            None => 1,
            Some(before) if before.schema == self.schema => before.version,
            Some(before) => {
                let may_extend_definitions = rules.extend_definitions() && !negates_a_reference(&before.schema, false);
                let allowed = AllowedChanges { may_extend_definitions };
                allowed.check(&before.schema, &self.schema, "")?;
                before.version + 1
            }
        };
        Ok(Contract { version, ..self })
    }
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
                    let names = |value: Option<&Value>| -> BTreeSet<String> {
                        let names = value.and_then(Value::as_array).into_iter().flatten();
                        names.filter_map(Value::as_str).map(str::to_owned).collect()
                    };
                    if names(old) != names(new) {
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

fn members(value: Option<&Value>) -> Map<String, Value> {
    let members = value.and_then(Value::as_object);
    members.cloned().unwrap_or_default()
}

fn change_error(path: &str) -> String {
    format!("{path} is not as it was: a new version may only add properties that are not required")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn contract(schema: Value) -> Contract {
        Contract { version: 0, mode: Mode::Observe, schema }
    }

    fn after(schema: Value, before: Option<&Contract>) -> Result<Contract, String> {
        contract(schema).into_successor_of(before, RulesVersion::NEWEST)
    }

    #[test]
    fn schema_defs_may_gain_optional_properties_unless_they_are_negated() {
        let schema = |line: Value, lines: Value| json!({"$defs": {"line": {"properties": line}}, "properties": {"lines": lines}});
        let (item, more) = (json!({"item": {}}), json!({"item": {}, "count": {}}));
        let lines = json!({"items": {"$ref": "#/$defs/line"}});
        let first = after(schema(item.clone(), lines.clone()), None).expect("the first");
        let wider = schema(more.clone(), lines.clone());
        let version = |schema: &Value, rules| {
            let next = contract(schema.clone()).into_successor_of(Some(&first), rules);
            next.map(|it| it.version)
        };
        assert_eq!(version(&wider, RulesVersion::NEWEST), Ok(2));
        assert!(version(&wider, RulesVersion(7)).is_err(), "as earlier releases decided it");
        let mut with_another = wider;
        with_another["$defs"]["tax"] = json!({});
        assert_eq!(version(&with_another, RulesVersion::NEWEST), Ok(2));
        let narrower = schema(json!({"item": {"type": "string"}}), lines);
        let why = version(&narrower, RulesVersion::NEWEST).expect_err("a string alone");
        assert!(why.starts_with("/$defs/line/properties/item/type"), "{why}");

        let none = json!({"not": {"items": {"$ref": "#/$defs/line"}}});
        let first = after(schema(item, none.clone()), None).expect("the first");
        assert!(after(schema(more, none), Some(&first)).is_err());
    }

    #[test]
    fn new_topic_schema_version_may_only_add_optional_properties() {
        let order = json!({
            "type": "object",
            "required": ["id"],
            "properties": {"id": {"type": "string"}, "lines": {"items": {"properties": {"item": {}}}}},
        });
        let first = after(order.clone(), None).expect("the first");
        assert_eq!(first.version, 1);
        let again = after(order.clone(), Some(&first));
        assert_eq!(again.map(|it| it.version), Ok(1));
        let with = |path: &str, value: Value| {
            let mut schema = order.clone();
            let (parent, name) = path.rsplit_once('/').expect("a place");
            schema.pointer_mut(parent).expect(parent)[name] = value;
            after(schema, Some(&first)).map(|it| it.version)
        };
        for (path, value) in [
            ("/properties/price", json!({"type": "number"})),
            ("/properties/lines/items/properties/price", json!({})),
            ("/title", json!("Order")),
        ] {
            assert_eq!(with(path, value), Ok(2), "{path}");
        }
        for (path, value) in [
            ("/required", json!(["id", "price"])),
            ("/required", json!([])),
            ("/properties", json!({"id": {"type": "string"}})),
            ("/properties/id", json!({"type": "integer"})),
            ("/properties/id", json!({"type": "string", "maxLength": 3})),
            ("/additionalProperties", json!(false)),
        ] {
            let refused = with(path, value).expect_err(path);
            assert!(refused.starts_with(path), "{refused}");
        }
        let closed = |properties: Value| json!({"additionalProperties": false, "properties": properties});
        let first = after(closed(json!({"a": {}})), None).expect("the first");
        let wider = after(closed(json!({"a": {}, "b": {}})), Some(&first));
        assert!(wider.expect_err("readers would refuse b").starts_with("/properties/b"));
    }
}
