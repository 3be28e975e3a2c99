//! Injects the faults of a scenario at their times, and records the results.

use std::time::Duration;

use zonemq_history::event::EventKind;
use zonemq_scenario::{Kind, Origin, Scenario};
use zonemq_workload::Recorder;

use super::steps::Step;
use super::test_cluster::TestCluster;
use crate::lab::fault::{self, InjectedFault};

/// A command with the fault that it belongs to.
#[derive(Debug)]
pub(super) struct ScheduledStep {
    /// Number of the fault in the plan.
    pub(super) number: usize,
    pub(super) kind: Kind,
    pub(super) origin: Origin,
    pub(super) step: Step,
}

/// A command that was executed.
#[derive(Debug)]
pub(super) struct ExecutedStep {
    pub(super) number: usize,
    pub(super) kind: Kind,
    pub(super) origin: Origin,
    /// When it should have begun.
    pub(super) planned_at: Duration,
    /// When it was done.
    pub(super) at: Duration,
    pub(super) lasts: Duration,
    /// The injected fault, or the reason why there is none.
    pub(super) done: Result<InjectedFault, String>,
}

/// Executes all commands that begin before the end, each at its time. Calls `announce` for each one, and returns all of
/// them.
pub(super) async fn run_steps(
    schedule: Vec<ScheduledStep>,
    end: Duration,
    test_cluster: &TestCluster,
    recorder: &Recorder,
    announce: impl Fn(&ExecutedStep),
) -> Vec<ExecutedStep> {
    let mut all = Vec::new();
    for scheduled in schedule
        .into_iter()
        .filter(|scheduled| scheduled.step.at < end)
    {
        tokio::time::sleep(scheduled.step.at.saturating_sub(recorder.elapsed())).await;

        let done = fault::inject(&scheduled.step.command, &test_cluster.data).await;
        let step = ExecutedStep {
            number: scheduled.number,
            kind: scheduled.kind,
            origin: scheduled.origin,
            planned_at: scheduled.step.at,
            at: recorder.elapsed(),
            lasts: scheduled.step.lasts,
            // This is no error: without a leader, `kill leader` has no target.
            done: done.map_err(|failure| failure.to_string()),
        };
        if let Ok(set) = &step.done {
            recorder.note(EventKind::Note {
                text: set.words.clone(),
            });
        }
        announce(&step);
        all.push(step);
    }
    all
}

/// Returns why the run does not test what the scenario describes: a fault that it names did not happen, or there was
/// none at all. A randomly chosen fault can have no target left.
pub(super) fn missing_faults(scenario: &Scenario, all: &[ExecutedStep]) -> Option<String> {
    let happened = |number: usize| {
        let mut step = all.iter().filter(|step| step.number == number);
        step.any(|step| step.done.is_ok())
    };
    let missed = all.iter().find_map(|step| {
        let why = step.done.as_ref().err()?;
        let is_missed = step.origin == Origin::Named && !happened(step.number);
        is_missed.then(|| format!("[{}] {} did not happen: {why}", step.number, step.kind))
    });
    let wants_faults = scenario.random.is_some() || !scenario.fault.is_empty();
    let none = || "no fault happened: let the run last longer".to_owned();
    let is_none = wants_faults && all.iter().all(|step| step.done.is_err());
    missed.or_else(|| is_none.then(none))
}

#[cfg(test)]
mod tests {
    use zonemq_scenario::parse;

    use super::*;

    fn executed(number: usize, origin: Origin, done: Result<(), &str>) -> ExecutedStep {
        let set = InjectedFault {
            number: Some(1),
            words: "kill n1".to_owned(),
            nodes: vec![1],
        };
        ExecutedStep {
            number,
            kind: Kind::Kill,
            origin,
            planned_at: Duration::ZERO,
            at: Duration::ZERO,
            lasts: Duration::ZERO,
            done: done.map(|()| set).map_err(str::to_owned),
        }
    }

    #[test]
    fn scenario_fault_that_could_not_be_injected_is_reported() {
        let scenario = |faults: &str| {
            parse("mine.toml", &format!("teaches = \"\"\n{faults}")).expect("a scenario")
        };
        let named = scenario("[[fault]]\nkind = \"kill\"\ntarget = \"n1\"\nat = 1.0");
        let random = scenario("[random]\npause_millis = [1, 2]\nlasts_millis = [1, 2]");
        let (yes, no) = (Ok(()), Err("nobody leads"));
        let missed =
            |scenario: &Scenario, all: &[ExecutedStep]| missing_faults(scenario, all).is_some();
        assert!(!missed(&named, &[executed(0, Origin::Named, yes)]));
        assert!(missed(&named, &[executed(0, Origin::Named, no)]));
        // One of its words was enough.
        let words = [
            executed(0, Origin::Named, no),
            executed(0, Origin::Named, yes),
        ];
        assert!(!missed(&named, &words));
        let drawn = [
            executed(0, Origin::Drawn, no),
            executed(1, Origin::Drawn, yes),
        ];
        assert!(!missed(&random, &drawn));
        assert!(missed(&random, &drawn[..1]));
        assert!(missed(&random, &[]));
        assert!(!missed(&scenario(""), &[]));
    }
}
