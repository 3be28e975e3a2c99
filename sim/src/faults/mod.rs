//! Fault injection in the simulator.

mod effects;
mod file_damage;
mod health;
mod injector;
mod members;
mod naming;
mod recovery;
mod rollback;
mod scripted;
mod workers;

use zonemq_scenario::{Planned, Scenario};
use zonemq_workload::Seeded;

pub(crate) use self::injector::{Injector, LogLine};
use crate::case::Case;

/// The faults of a run, in the order of their times: they follow from the seed alone.
pub(crate) fn plan(scenario: &Scenario, case: &Case) -> Vec<Planned> {
    let mut plan = zonemq_scenario::plan(scenario, &mut Seeded::for_plan(case.seed));
    let kept = case.faults.as_ref();
    plan.retain(|planned| kept.is_none_or(|kept| kept.contains(&planned.number)));
    plan
}

/// Whether a fault must take effect for the run to count as a test. That is not required if the case or the swarm has
/// left out all
/// faults, or if its application is drawn, which is a test even without faults.
pub(crate) fn requires_a_fault(scenario: &Scenario, case: &Case, plan: &[Planned]) -> bool {
    let may_have_none = case.faults.is_some() || scenario.random.as_ref().is_some_and(|it| it.swarm);
    scenario.has_faults() && !scenario.workload.drawn && !(may_have_none && plan.is_empty())
}
