//! Compiles JSON Schemas, and validates messages with them.

use jsonschema::{PatternOptions, ValidationError, Validator};
use serde_json::Value;

use crate::InvalidSchema;

/// A compiled schema.
#[derive(Debug)]
pub struct Schema(Validator);

impl Schema {
    /// Compiles a schema. Its regular expressions run in linear time, whatever the pattern.
    pub fn compile(schema: &Value) -> Result<Schema, InvalidSchema> {
        let compiled = jsonschema::options()
            .with_pattern_options(PatternOptions::regex())
            .should_validate_formats(true)
            .build(schema);
        compiled.map(Schema).map_err(|error| {
            InvalidSchema(match error.instance().as_str().filter(|it| looks_around(it)) {
                Some(pattern) => format!(
                    "the pattern {pattern} uses look-around or back-references: (?=…), (?!…), (?<=…), (?<!…) or \\1. They are \
                     not supported, because they can take exponential time. Combine simple patterns with allOf and not"
                ),
                None => describe(&error),
            })
        })
    }

    /// Where and why a message first violates the schema.
    pub fn violation(&self, message: &Value) -> Option<String> {
        self.0.validate(message).err().as_ref().map(describe)
    }
}

fn describe(error: &ValidationError<'_>) -> String {
    match error.instance_path().as_str() {
        "" => error.to_string(),
        path => format!("{path}: {error}"),
    }
}

/// Whether a regular expression uses look-around or back-references, which the linear-time engine does not support.
fn looks_around(pattern: &str) -> bool {
    let looks = ["(?=", "(?!", "(?<=", "(?<!"];
    let refers_back = |pair: &[u8]| pair[0] == b'\\' && (b'1'..=b'9').contains(&pair[1]);
    looks.iter().any(|look| pattern.contains(look)) || pattern.as_bytes().windows(2).any(refers_back)
}
