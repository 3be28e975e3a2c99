//! JSON Schemas for the contracts of topics. The tests are in `zonemq-sns`, which turns these errors into those of SNS.
//!
//! `jsonschema` is large, and generic over its type for JSON, so much of it is compiled in the crate that calls it. This
//! crate is its only caller, and has no generic interface. The simulator uses no contracts, and is built without the
//! feature `jsonschema`.

#[cfg(feature = "jsonschema")]
mod cost;
#[cfg_attr(not(feature = "jsonschema"), path = "no_schema.rs")]
mod schema;

#[cfg(feature = "jsonschema")]
pub use cost::check_cost;
pub use schema::Schema;
#[cfg(not(feature = "jsonschema"))]
pub use schema::check_cost;

/// Why a schema cannot be used, in words for its author.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct InvalidSchema(String);
