//! Queues without their messages: names, attributes, tags and access policies.

pub mod access_policy;
pub mod attributes;
pub(crate) mod catalog;
pub(crate) mod entry;
mod guarded;
mod lifecycle;
pub mod withdrawn_grants;
