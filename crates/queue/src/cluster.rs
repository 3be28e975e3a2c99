//! Data of the cluster itself: its nodes, access keys of clients, secrets, and the rules version.
//!
//! The [glossary](crate#glossary) explains *rules*.

pub mod access_keys;
pub mod facts;
pub mod legacy_policies;
pub mod members;
pub mod raft_groups;
mod replay;
pub mod requester;
pub mod rules;
