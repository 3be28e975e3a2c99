//! Support library of the end-to-end tests (`tests/end_to_end`) and the long checks (`tests/checks`).
//!
//! Start with [`cluster::TestCluster`], which runs the built `zonemq` program as a user would. [`client`] creates SDK
//! clients that never retry, and [`raw_http`] talks to a node without an SDK.

#![allow(missing_docs, reason = "a comment on plain data would only repeat its name")]

pub mod benchmark;
pub mod binary;
pub mod client;
pub mod cluster;
pub mod console_events;
pub mod drain;
pub mod fault_cluster;
mod ports;
pub mod queue;
pub mod queue_groups;
pub mod raw_http;
pub mod senders;
pub mod single_node;
pub mod wait;
pub mod web;
