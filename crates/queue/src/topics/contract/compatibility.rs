//! Decides whether a schema may follow another one. Both are walked in parallel, and may differ only in annotations, new
//! definitions and new optional properties. A property is refused where readers of the old version would reject it,
//! and in a condition, where it would change which other rules apply.

use std::collections::BTreeSet;

use serde_json::Value;

use super::usage::{Role, Shape, Usage, applicator, restricts};
use super::{ANNOTATIONS, change_error, required_names};

/// Fails with the path and the reason of the first incompatible change.
pub(super) fn check(before: &Value, after: &Value) -> Result<(), String> {
    let usage = Usage::of(before);
    // A reference may lead into an unknown keyword, such as `components` of OpenAPI, which then holds definitions.
    let containers = usage.pointers.iter().filter_map(|it| it.split('/').nth(1));
    let containers = containers.filter(|it| applicator(it).is_none()).map(|it| format!("/{it}")).collect();
    let comparison = Comparison { usage: &usage, containers };
    comparison.schemas(before, after, "")?;
    for pointer in &usage.pointers {
        if let Some(old) = before.pointer(pointer) {
            comparison.schemas(old, after.pointer(pointer).ok_or_else(|| change_error(pointer))?, pointer)?;
        }
    }
    Ok(())
}

struct Comparison<'u> {
    /// How the old version uses its subschemas.
    usage: &'u Usage,
    /// The paths of unknown keywords that hold definitions. Only their referenced parts are compared.
    containers: BTreeSet<String>,
}

impl Comparison<'_> {
    /// Compares two schemas, or two lists of them.
    fn schemas(&self, before: &Value, after: &Value, path: &str) -> Result<(), String> {
        match (before, after) {
            (Value::Object(old), Value::Object(new)) => {
                let keywords: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
                keywords.into_iter().try_for_each(|it| self.keyword(before, after, it, &format!("{path}/{it}")))
            }
            (Value::Array(old), Value::Array(new)) if old.len() == new.len() => {
                let mut pairs = old.iter().zip(new).enumerate();
                pairs.try_for_each(|(at, (old, new))| self.schemas(old, new, &format!("{path}/{at}")))
            }
            _ if before == after => Ok(()),
            _ => Err(change_error(path)),
        }
    }

    /// Compares one keyword of two schemas.
    fn keyword(&self, before: &Value, after: &Value, keyword: &str, path: &str) -> Result<(), String> {
        let (old, new) = (before.get(keyword), after.get(keyword));
        let entries = |it| Option::and_then(it, Value::as_object).into_iter().flatten();
        match (applicator(keyword), old, new) {
            _ if old == new || ANNOTATIONS.contains(&keyword) || self.containers.contains(path) => Ok(()),
            _ if keyword == "required" && required_names(old) == required_names(new) => Ok(()),
            (Some((Shape::Schemas, _)), Some(old), Some(new)) => self.schemas(old, new, path),
            (Some((Shape::Named, role)), ..) => {
                for (name, schema) in entries(old) {
                    let path = format!("{path}/{name}");
                    self.schemas(schema, new.and_then(|it| it.get(name)).ok_or_else(|| change_error(&path))?, &path)?;
                }
                for (name, schema) in entries(new).filter(|(name, _)| old.and_then(|it| it.get(name)).is_none()) {
                    if keyword == "properties" {
                        self.new_property(before, schema).map_err(|why| format!("{path}/{name} is new, and {why}"))?;
                    } else if role != Role::Definition {
                        return Err(change_error(&format!("{path}/{name}")));
                    }
                }
                Ok(())
            }
            _ => Err(change_error(path)),
        }
    }

    /// Checks that the old schema `object` may get a property with the schema `property`.
    fn new_property(&self, object: &Value, property: &Value) -> Result<(), String> {
        if self.usage.is_condition(object) {
            return Err("its object is a condition under if or not".to_owned());
        }
        // The first of these keywords takes all other properties, and leaves none to the second or to outer schemas.
        match ["additionalProperties", "unevaluatedProperties"].into_iter().find(|it| object.get(it).is_some()) {
            Some(keyword) if object[keyword] == false => Err(format!("{keyword} is false")),
            Some(keyword) if restricts(object, keyword) && !repeats(property, &object[keyword]) => {
                Err(format!("it lacks rules of {keyword}, which readers apply to it"))
            }
            None if self.usage.is_closed(object) => {
                Err("unevaluatedProperties of a schema that includes its object restricts it".to_owned())
            }
            _ => Ok(()),
        }
    }
}

/// Whether `schema` has all rules of `other`.
fn repeats(schema: &Value, other: &Value) -> bool {
    let mut rules = other.as_object().into_iter().flatten();
    rules.all(|(keyword, value)| ANNOTATIONS.contains(&keyword.as_str()) || schema.get(keyword) == Some(value))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Adds an optional number to the object that stands for `OBJECT` in a schema.
    fn add_property(schema: &str) -> Result<(), String> {
        let with = |properties: &str| {
            let text = schema.replace("OBJECT", &format!(r#""properties": {{"a": {{}}{properties}}}"#));
            serde_json::from_str::<Value>(&text).expect(&text)
        };
        check(&with(""), &with(r#", "b": {"type": "number"}"#))
    }

    #[test]
    fn contract_may_gain_an_optional_property_wherever_its_object_stands() {
        for schema in [
            r#"{"allOf": [{"required": ["a"]}, {OBJECT}]}"#,
            r#"{"anyOf": [{"type": "null"}, {"oneOf": [{OBJECT}]}]}"#,
            r#"{"if": {"required": ["a"]}, "then": {OBJECT}, "else": {OBJECT}}"#,
            r#"{"prefixItems": [{OBJECT}], "contains": {OBJECT}, "items": [{OBJECT}]}"#,
            r#"{"additionalProperties": {OBJECT}, "patternProperties": {"title": {OBJECT}}}"#,
            r#"{"dependentSchemas": {"a": {OBJECT}}, "dependencies": {"b": ["a"], "c": {OBJECT}}}"#,
            r#"{"unevaluatedProperties": false, "properties": {"inner": {OBJECT}}}"#,
            r#"{"unevaluatedProperties": false, "allOf": [{"additionalProperties": true, OBJECT}]}"#,
            r#"{"additionalProperties": {"type": "number", "title": "other"}, OBJECT}"#,
            r##"{"properties": {"not": {"$ref": "#/$defs/x"}}, "$defs": {"x": {OBJECT}}}"##,
            r##"{"not": {"$ref": "#/$defs/y"}, "$ref": "#/$defs/x", "$defs": {"x": {OBJECT}, "y": {}}}"##,
            r##"{"$ref": "#/components/schemas/x", "components": {"schemas": {"x": {OBJECT}}}}"##,
        ] {
            assert_eq!(add_property(schema), Ok(()), "{schema}");
        }
    }

    #[test]
    fn contract_gains_no_property_that_its_readers_would_reject() {
        for (schema, expected) in [
            (r#"{"unevaluatedProperties": false, OBJECT}"#, "/properties/b is new, and unevaluatedProperties is false"),
            (r#"{"allOf": [{"additionalProperties": false, OBJECT}]}"#, "/allOf/0/properties/b is new"),
            (r#"{"additionalProperties": {"type": "string"}, OBJECT}"#, "lacks rules of additionalProperties"),
            (r#"{"unevaluatedProperties": false, "allOf": [{"anyOf": [{OBJECT}]}]}"#, "unevaluatedProperties"),
            (
                r##"{"unevaluatedProperties": false, "$ref": "#/$defs/E%3CO%3E", "$defs": {"E<O>": {OBJECT}}}"##,
                "unevaluatedProperties",
            ),
            (
                r##"{"unevaluatedProperties": false, "$ref": "#x", "$defs": {"y": {"$anchor": "x", OBJECT}}}"##,
                "unevaluatedProperties",
            ),
            (r##"{"$ref": "#/parts/x", "parts": {"x": {"additionalProperties": false, OBJECT}}}"##, "/parts/x/"),
            (r#"{"not": {"items": {OBJECT}}}"#, "a condition"),
            (r##"{"if": {"$ref": "#/$defs/x"}, "$defs": {"x": {OBJECT}}}"##, "a condition"),
            (r#"{"const": {OBJECT}}"#, "/const is not as it was"),
        ] {
            let why = add_property(schema).expect_err(schema);
            assert!(why.contains(expected), "{schema}: {why}");
        }
    }

    #[test]
    fn contract_keeps_its_branches_and_their_rules() {
        let before = serde_json::json!({"oneOf": [{"required": ["a"]}], "patternProperties": {}});
        for (after, path) in [
            (r#"{"oneOf": [{"required": ["a", "b"]}]}"#, "/oneOf/0/required "),
            (r#"{"oneOf": [{"required": ["a"]}, {}]}"#, "/oneOf "),
            (r#"{"oneOf": [{"required": ["a"]}], "patternProperties": {"x": false}}"#, "/patternProperties/x "),
            ("{}", "/oneOf "),
        ] {
            let why = check(&before, &serde_json::from_str(after).expect(after)).expect_err(after);
            assert!(why.starts_with(path), "{why}");
        }
    }
}
