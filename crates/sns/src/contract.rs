//! Contracts of topics: JSON Schemas in the attribute `Contract`, an extension of zonemq, and the validation of
//! messages.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use serde_json::Value;
use zonemq_contracts::{Schema, check_cost};
use zonemq_queue::topics::command::Publication;
use zonemq_queue::topics::contract::{Contract, Mode};
use zonemq_sqs::json_size::count_outside_strings;

use crate::error::Error;
use crate::topics::ATTRIBUTE_BYTES;

/// The size of the cache of compiled contracts.
const MAX_CACHED: usize = 256;
/// The maximum number of JSON objects in a message. Validation builds a tree of values, in which an object takes about
/// 700 bytes.
const MAX_OBJECTS: usize = 50_000;
/// The maximum size of a message that is validated. No topic accepts a longer message, but the topic's limit is checked
/// only after its contract.
const MAX_BODY_BYTES: usize = 1 << 20;
/// Maximum length of a reason, which quotes the message.
const REASON_CHARACTERS: usize = 300;

/// Parses and validates a new contract.
pub(crate) fn checked(text: &str) -> Result<Contract, Error> {
    let refuse = |why: String| Err(Error::invalid(format!("Contract Reason: {why}")));
    if text.len() > ATTRIBUTE_BYTES {
        return refuse(format!("it must not be longer than {ATTRIBUTE_BYTES} bytes"));
    }
    let contract = match parsed(text) {
        Ok(contract) => contract,
        Err(why) => return refuse(why),
    };
    if let Err(why) = check_cost(&contract.schema) {
        return refuse(format!("the schema cannot be used: {why}"));
    }
    match Schema::compile(&contract.schema) {
        Ok(_) => Ok(contract),
        Err(why) => refuse(format!("the schema is not a valid JSON Schema: {why}")),
    }
}

/// The contract in a text, or the location and the cause of its error.
fn parsed(text: &str) -> Result<Contract, String> {
    // Editors on Windows put a byte order mark before the text of a file.
    let text = text.trim_start_matches('\u{feff}');
    serde_json::from_str::<Value>(text).map_err(|why| format!("it is not valid JSON: {why}"))?;
    serde_json::from_str(text).map_err(|why| {
        let why: String = why.to_string().chars().take(REASON_CHARACTERS).collect();
        format!(r#"{why}: it must have the form {{"mode": "observe", "schema": {{"type": "object"}}}}"#)
    })
}

/// A cache of compiled contracts.
#[derive(Debug, Default)]
pub struct Contracts(Mutex<BTreeMap<String, Arc<CompiledContract>>>);

#[derive(Debug)]
struct CompiledContract {
    version: u32,
    mode: Mode,
    /// Absent if this version cannot compile a contract that an older version has accepted.
    schema: Option<Schema>,
}

/// A message that violates the contract of its topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ContractViolation {
    /// The version of the contract.
    pub version: u32,
    /// Whether such messages are rejected.
    pub mode: Mode,
    /// Where and why the message violates the contract.
    pub why: String,
}

impl Contracts {
    /// The violations of a contract in these messages, at most one for each message.
    pub fn breaches(&self, contract: &str, publications: &[Publication]) -> Vec<ContractViolation> {
        let compiled = self.compiled(contract);
        let Some(schema) = &compiled.schema else {
            return Vec::new();
        };
        // Texts that only HTTP endpoints receive are not validated.
        let messages = publications.iter().filter(|it| it.is_message());
        let bodies = messages.map(|it| &it.message.content.body);
        let reasons = bodies.filter_map(|body| {
            if body.len() > MAX_BODY_BYTES || count_outside_strings(body, b"{") > MAX_OBJECTS {
                return Some(format!(
                    "the message has more than {MAX_OBJECTS} objects or 1 MiB, and cannot be validated"
                ));
            }
            let Ok(body) = serde_json::from_slice::<Value>(body) else {
                return Some("the message is not valid JSON".to_owned());
            };
            let why = schema.violation(&body)?;
            Some(why.chars().take(REASON_CHARACTERS).collect())
        });
        let violations = reasons.map(|why| ContractViolation { version: compiled.version, mode: compiled.mode, why });
        violations.collect()
    }

    fn compiled(&self, contract: &str) -> Arc<CompiledContract> {
        // The map is consistent even if a thread panicked while it held the lock.
        let locked = || self.0.lock();
        if let Some(compiled) = locked().get(contract) {
            return compiled.clone();
        }
        let parsed = Contract::parse(contract);
        let compiled = Arc::new(CompiledContract {
            version: parsed.as_ref().map_or(0, |it| it.version),
            mode: parsed.as_ref().map_or(Mode::Observe, |it| it.mode),
            schema: parsed.and_then(|contract| Schema::compile(&contract.schema).ok()),
        });
        let mut cache = locked();
        if cache.len() >= MAX_CACHED {
            cache.clear();
        }
        cache.insert(contract.to_owned(), compiled.clone());
        compiled
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn refusal(schema: &Value) -> Option<String> {
        let refused = checked(&json!({"mode": "observe", "schema": schema}).to_string()).err();
        refused.map(|error| error.message)
    }

    #[test]
    fn invalid_topic_schema_is_rejected_with_location_and_cause() {
        for (text, expected) in [
            ("{\"mode\": \"observe\",\n}", "trailing comma at line 2 column 1"),
            (r#"{"mode": "strict"}"#, "unknown variant `strict`"),
            (r#"{"mode": "observe"}"#, "missing field `schema`"),
            (r#"{"type": "object"}"#, "unknown field `type`"),
            (r#"{"mode": "observe", "schema": {"properties": {"id": {"type": "text"}}}}"#, "/properties/id/type: "),
        ] {
            let message = checked(text).expect_err(text).message;
            assert!(message.contains(expected), "{message}");
        }
        assert!(checked("\u{feff}{\"mode\": \"observe\", \"schema\": {}}").is_ok());
    }

    #[test]
    fn long_chain_of_schema_references_does_not_overflow_the_stack() {
        let open = r#"{"not":"#.repeat(30);
        let close = "}".repeat(30);
        let link = |at: u32| format!(r##""{at}":{open}{{"$ref":"#/$defs/{}"}}{close}"##, at + 1);
        let links = (0..100).map(link).collect::<Vec<_>>().join(",");
        let text = format!(r##"{{"mode":"observe","schema":{{"$ref":"#/$defs/0","$defs":{{{links}}}}}}}"##);
        let message = checked(&text).expect_err("too deep").message;
        assert!(message.contains("more than 1000 checks"), "{message}");
    }

    #[test]
    fn references_and_keywords_of_a_schema_are_read_as_the_standard_says() {
        let order = json!({"required": ["id"]});
        for schema in [
            json!({"$ref": "#/definitions/Event%3COrder%3E", "definitions": {"Event<Order>": order}}),
            json!({"$ref": "#/$defs/a~1b", "$defs": {"a/b": order}}),
            json!({"$ref": "#order", "$defs": {"a": {"$anchor": "order", "required": ["id"]}}}),
            json!({"$id": "https://shop.example/event", "$ref": "order", "$defs": {"a": {"$id": "order", "required": ["id"]}}}),
            json!({"$schema": "http://json-schema.org/draft-04/schema#", "id": "urn:a", "allOf": [{"$ref": "#/parts/a"}], "parts": {"a": order}}),
            json!({"required": ["id"], "properties": {"$dynamicRef": {}}, "examples": [{"$ref": "#"}], "default": {"$ref": "x"}}),
        ] {
            assert_eq!(refusal(&schema), None, "{schema}");
            let compiled = Schema::compile(&schema).expect("it was accepted");
            assert!(compiled.violation(&json!({})).is_some(), "{schema}");
            assert_eq!(compiled.violation(&json!({"id": 1})), None, "{schema}");
        }
    }

    #[test]
    fn unknown_draft_of_a_schema_is_rejected_with_the_drafts_that_work() {
        let refused = refusal(&json!({"$schema": "http://json-schema.org/draft-03/schema#"})).expect("it is unknown");
        assert!(refused.contains("draft-03") && refused.contains("4, 6, 7, 2019-09 and 2020-12"), "{refused}");
    }

    #[test]
    fn expensive_schemas_are_rejected() {
        let line = json!({"$defs": {"line": {"type": "object"}}, "items": {"$ref": "#/$defs/line"}});
        assert_eq!(refusal(&line), None);
        let deeper = json!({"anyOf": [{"properties": {"a": {"$ref": "#"}}}]});
        let in_turn = json!({"$defs": {"a": {"not": {"$ref": "#/$defs/b"}}, "b": {"$ref": "#/$defs/a"}},
                             "$ref": "#/$defs/a"});
        // Each level doubles the number of checks.
        let levels = (0..30).map(|level| {
            let next = json!({"$ref": format!("#/$defs/{}", level + 1)});
            (level.to_string(), json!({"anyOf": [next, next]}))
        });
        let mut levels: serde_json::Map<String, Value> = levels.collect();
        levels.insert("30".to_owned(), json!({}));
        let doubled = json!({"$defs": levels, "$ref": "#/$defs/0"});
        for (schema, expected) in [
            (deeper, "# refers to itself"),
            (in_turn, "#/$defs/a refers to itself"),
            (json!({"properties": {"definitions": {"$ref": "#"}}}), "# refers to itself"),
            (json!({"$anchor": "a", "items": {"$ref": "#a"}}), "#a refers to itself"),
            (json!({"$ref": "#/$defs/none"}), "#/$defs/none is not a reference within the schema"),
            (doubled, "more than 1000 checks"),
            (json!({"$ref": "file:///etc/hostname"}), "is not a reference within the schema"),
            (json!({"type": "nothing"}), "not a valid JSON Schema"),
            (json!({"pattern": "^(?=.*[0-9]).{8,}$"}), "the pattern ^(?=.*[0-9]).{8,}$ uses look-around"),
            (json!({"properties": {"a": {"pattern": "(a)\\1"}}}), "uses look-around"),
            (json!({"pattern": "("}), "not a valid JSON Schema"),
        ] {
            let refused = refusal(&schema).expect(expected);
            assert!(refused.contains(expected), "{refused}");
        }
    }
}
