//! Benchmarks and long checks of speed, storage and upgrades on real clusters. `scripts/checks` runs them.

#![allow(missing_docs, reason = "a comment on plain data would only repeat its name")]

pub mod reference_server;
pub mod report;
pub mod speed;
pub mod store;
pub mod upgrade;
