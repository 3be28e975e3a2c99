//! SNS filter policies, which select the messages of a topic that a subscriber receives.
//!
//! A policy is a JSON object that maps keys to lists of rules. A message matches if it has, for each key, a value for
//! which at least one rule holds.
//!
//! ```
//! use zonemq_filter::{FilterPolicy, Scope, of_body};
//!
//! let policy = r#"{"store": ["london"], "order": {"price": [{"numeric": [">=", 100]}]}}"#;
//! let policy = FilterPolicy::parse(policy, Scope::MessageBody)?;
//! let order = of_body(r#"{"store": "london", "order": {"price": 120, "items": 3}}"#);
//! assert!(order.is_some_and(|order| policy.matches(&order)));
//! # Ok::<(), zonemq_filter::PolicyError>(())
//! ```
//!
//! Start with `policy` (parsing), then read `rule` and `text_match` (matching a single value), `message` (the index of
//! a message) and `search` (matching all keys of a policy against nested lists and objects).

mod error;
mod json;
mod message;
mod number;
mod policy;
mod rule;
mod search;
mod text_match;

pub use error::PolicyError;
pub use message::{Message, of_attributes, of_body};
pub use policy::{FilterPolicy, Mismatch, Scope, WrongType};
