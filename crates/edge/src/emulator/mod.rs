//! Passes requests for other AWS services to another emulator, on servers for tests.

pub mod bridge;
pub mod config;
pub mod connections;
pub mod failing_services;
pub mod forwarding;
mod targets;
