//! Fault injection in the simulator.

mod effects;
mod health;
mod injector;
mod members;
mod recovery;
mod rollback;

use zonemq_scenario::{Planned, Scenario};
use zonemq_workload::Seeded;

pub(crate) use self::injector::{Injector, LogLine};

/// All faults of a run, in the order of their times: they follow from the seed alone.
pub(crate) fn plan(scenario: &Scenario, seed: u64) -> Vec<Planned> {
    zonemq_scenario::plan(scenario, &mut Seeded::for_plan(seed))
}
