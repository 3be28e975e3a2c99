//! Benchmarks and long checks of speed, storage and upgrades on real clusters. `scripts/checks` runs them.

pub mod reference_server;
pub mod report;
pub mod speed;
pub mod store;
pub mod upgrade;
