//! `zonemq with --scenario`: runs a command at a regional address while the faults of a scenario happen, and prints a
//! summary of its requests. It can also measure the requests, and check the scenario's expectations.

mod experiment;
mod ledger;
mod leftovers;
mod play;
mod recording;
mod results;
mod summary;
mod traffic;

pub(super) use self::experiment::{Experiment, Outputs};
pub(super) use self::play::Play;
pub(super) use self::results::{Findings, publish};
