//! Replaces `schema.rs` and `cost.rs` in builds without the feature `jsonschema`, which reject every contract.

use serde_json::Value;

use crate::InvalidSchema;

/// Always fails.
pub fn check_cost(schema: &Value) -> Result<(), InvalidSchema> {
    Schema::compile(schema).map(drop)
}

/// A compiled schema, of which there are none in this build.
#[derive(Debug)]
pub enum Schema {}

impl Schema {
    /// Always fails.
    pub fn compile(_: &Value) -> Result<Schema, InvalidSchema> {
        let why = "this program was built without the feature `jsonschema`";
        Err(InvalidSchema(why.to_owned()))
    }

    /// Cannot be called.
    pub fn violation(&self, _: &Value) -> Option<String> {
        match *self {}
    }
}
