//! Contracts: versioned JSON Schemas for the messages of a topic. Apart from annotations and new definitions, a new
//! version may only add optional properties, so that existing consumers can read new messages.

mod before_rules_19;
mod compatibility;
mod usage;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_json::Value;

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
                if rules.compares_all_subschemas() {
                    compatibility::check(&before.schema, &self.schema)?;
                } else {
                    before_rules_19::check(&before.schema, &self.schema, rules)?;
                }
                before.version + 1
            }
        };
        Ok(Contract { version, ..self })
    }
}

/// The names in the keyword `required`, whose order has no meaning.
fn required_names(value: Option<&Value>) -> BTreeSet<&str> {
    value.and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str).collect()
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
        assert_eq!(version(&wider, RulesVersion(18)), Ok(2));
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
    fn contracts_are_compared_as_before_under_rules_18() {
        let is_accepted = |schema: fn(Value) -> Value| {
            let first = contract(schema(json!({}))).first();
            [18, 19]
                .map(|it| contract(schema(json!({"b": {}}))).into_successor_of(Some(&first), RulesVersion(it)).is_ok())
        };
        assert_eq!(is_accepted(|it| json!({"allOf": [{"properties": it}]})), [false, true]);
        assert_eq!(is_accepted(|it| json!({"unevaluatedProperties": false, "properties": it})), [true, false]);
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
