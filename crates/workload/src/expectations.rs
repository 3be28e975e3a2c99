//! Compares the figures of a run with the limits in its scenario.

use zonemq_report::{Expectation, Measurements, Part, PartKind, figure_keys, queue_figure_keys};
use zonemq_scenario::{Jobs, Limits, Scenario};

/// An invalid entry of the scenario's table `[expect]`, which sets limits for the figures (metrics) of a run.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidExpectation {
    /// The key names no figure.
    #[error("expect.{} is not a figure: use one of {}", .0.escape_debug(), figure_keys().collect::<Vec<_>>().join(", "))]
    UnknownFigure(String),
    /// The key names no figure of a queue or tenant.
    #[error("expect.{} is not a figure of a queue or tenant: use one of {}", .0.escape_debug(), queue_figure_keys().collect::<Vec<_>>().join(", "))]
    UnknownQueueFigure(String),
    /// The scenario has no such queue or tenant. Holds the key, and the valid names.
    #[error("expect.{} names what the scenario does not have: it has {}", .0.escape_debug(), .1)]
    UnknownPart(String, String),
    /// The entry allows every value, or none.
    #[error("expect.{0} needs a finite min or max, and min must not be above max")]
    NoRange(String),
}

/// Checks the table `[expect]`, before a run.
pub fn check_expectations(scenario: &Scenario) -> Result<(), InvalidExpectation> {
    for (key, &Limits { min, max }) in &scenario.expect {
        match (Part::split(key), &scenario.workload.jobs) {
            ((None, figure), _) if figure_keys().all(|known| known != figure) => {
                return Err(InvalidExpectation::UnknownFigure(key.clone()));
            }
            ((Some(_), figure), _) if queue_figure_keys().all(|known| known != figure) => {
                return Err(InvalidExpectation::UnknownQueueFigure(key.clone()));
            }
            // The queues of an application are known only afterwards.
            ((Some(part), _), Some(jobs)) if !parts(jobs).any(|it| it == part) => {
                let names = parts(jobs).map(|Part(kind, name)| format!("the {} {name}", kind.name()));
                return Err(InvalidExpectation::UnknownPart(key.clone(), names.collect::<Vec<_>>().join(", ")));
            }
            _ => {}
        }
        let limits: Vec<f64> = min.into_iter().chain(max).collect();
        if limits.is_empty() || !limits.is_sorted() || !limits.iter().all(|it| it.is_finite()) {
            return Err(InvalidExpectation::NoRange(key.clone()));
        }
    }
    Ok(())
}

fn parts(jobs: &Jobs) -> impl Iterator<Item = Part<'_>> {
    let tenants = jobs.sources.iter().filter_map(|it| it.tenant.as_deref());
    let queues = jobs.queues.iter().map(|it| Part(PartKind::Queue, &it.name));
    queues.chain(tenants.map(|name| Part(PartKind::Tenant, name)))
}

/// A sentence for each expectation that the scenario's own clients cannot measure.
pub fn unmeasurable(scenario: &Scenario) -> Vec<String> {
    let keys = scenario.expect.keys().filter(|_| scenario.workload.jobs.is_none());
    let queue_figures = keys.filter(|key| queue_figure_keys().any(|it| it == Part::split(key).1));
    let sentence = |key: &String| {
        format!("expect.{} will be missed, because only workers measure it: add [workers]", key.escape_debug())
    };
    queue_figures.map(sentence).collect()
}

/// Each expectation of the scenario with its result.
pub fn expectations(scenario: &Scenario, run: &Measurements) -> Vec<Expectation> {
    let check = |(key, it): (&String, &Limits)| Expectation::check(key, it.min, it.max, run);
    scenario.expect.iter().map(check).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_expectation_needs_a_known_figure_and_a_range() {
        let checked = |text: &str| {
            let scenario = zonemq_scenario::parse("", &format!("[expect]\n{text}")).unwrap();
            check_expectations(&scenario).map_err(|it| it.to_string())
        };
        assert_eq!(checked("elections = { min = 1, max = 1 }"), Ok(()));
        let message = checked("backlog.max = 1").unwrap_err();
        assert!(message.contains("backlog_peak"), "{message}");
        for (text, refusal) in [
            ("queues.'a.fifo'.elections.max = 1", "not a figure of a queue"),
            ("tenants.a.backlog_peak.max = 1\n[subscribers.a]", "it has the queue a"),
        ] {
            let message = checked(text).unwrap_err();
            assert!(message.contains(refusal), "{message}");
        }
        assert_eq!(checked("queues.a.backlog_peak.max = 1\n[subscribers.a]"), Ok(()));
        for limits in ["{}", "{ min = 2, max = 1 }", "{ max = nan }"] {
            let message = checked(&format!("elections = {limits}")).unwrap_err();
            assert!(message.contains("needs a finite min or max"), "{message}");
        }
    }
}
