//! Commands for experiments: faults, scenarios, lessons, load, and the judge.

pub(crate) mod bench;
pub(crate) mod check;
pub(crate) mod compare;
pub(crate) mod fault;
mod grading;
pub(crate) mod learn;
pub(crate) mod play;
pub(crate) mod run;
pub(crate) mod sandbox;
pub(crate) mod simulator;
pub(crate) mod sweep;
