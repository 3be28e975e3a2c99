//! The text summary of a command's run under a scenario: the faults, the requests, and the messages left in the queues.

use std::time::Duration;

use zonemq_scenario::Kind;

use super::ledger::{Failures, Fates, Ledger, MAX_REQUESTS};
use super::leftovers::QueueCount;
use crate::application::fields::is_send;
use crate::lab::run::fault_driver::{ExecutedStep, FaultDriver};

/// The shortest time for which a fault counts as active. A kill that ends at once still has its effect for about this
/// long.
const MIN_EFFECT: Duration = Duration::from_millis(500);
/// The maximum number of faults, and of queues, that the summary lists.
const MAX_NAMED: usize = 20;

pub(super) struct Summary<'a> {
    pub(super) faults: &'a FaultDriver<'a>,
    pub(super) ledger: &'a Ledger,
    /// How often the faults have killed or paused a copy during its work.
    pub(super) interruptions: usize,
    /// The queues at the end, or why they are unknown.
    pub(super) leftovers: Result<Vec<QueueCount>, String>,
}

impl Summary<'_> {
    pub(super) fn lines(&self) -> Vec<String> {
        let ledger = self.ledger;
        let executed = &self.faults.executed;
        if ledger.is_empty() {
            let why = "the command made no request. It must take its endpoint from AWS_ENDPOINT_URL_SQS";
            return vec![format!("Nothing was tested: {why}.")];
        }
        let mut lines = vec!["Faults, from the command's first request:".to_owned()];
        lines.extend(executed.iter().take(MAX_NAMED).map(|step| {
            let at = step.at.as_secs_f64();
            let affected = self.affected_requests(std::slice::from_ref(step));
            format!("{at:>7.2} s  {}; requests meanwhile: {affected}", step.describe())
        }));
        match executed.len() {
            0 => lines.push("  none".to_owned()),
            count if count > MAX_NAMED => lines.push(format!("  and {} more", count - MAX_NAMED)),
            _ => {}
        }
        let mut warnings = self.faults.hits.warnings();
        if let count @ 1.. = self.faults.not_reached() {
            warnings.push(format!("the command ended before {count} of the faults"));
        }
        if ledger.left_out > 0 {
            warnings.push(format!("only the first {MAX_REQUESTS} requests are in this account"));
        }
        lines.extend(warnings.iter().map(|it| format!("warning: {it}")));
        // Count only requests to the cluster here. The calls of other services get their own line.
        let affected = self.requests_during(executed);
        let failed: usize = ledger.failures.values().map(|it| it.requests).sum();
        lines.push(format!(
            "Requests: {}. During a fault: {affected}. Failed: {failed}. Rejected as invalid: {}.",
            ledger.spans.len(),
            ledger.refused
        ));
        let failures = ledger.failures.iter();
        lines.extend(failures.map(|(name, it)| describe(name, it, ledger.fates(name))));
        if let count @ 1.. = ledger.abandoned_receives {
            lines.push(format!("  Receives on which the command hung up, as it timed out or stopped: {count}"));
        }
        if let count @ 1.. = self.interruptions {
            lines.push(format!("Processes that a fault killed or paused during their work: {count}."));
        }
        lines.extend(
            ledger
                .service_calls
                .iter()
                .map(|(service, (calls, hit))| format!("Calls of {service}: {calls}. Hit by fail-service: {hit}.")),
        );
        lines.push(format!(
            "Messages delivered: {}. Delivered twice or more: {}. Stored twice by a repeated send: {}.",
            ledger.deliveries().count(),
            ledger.deliveries().filter(|times| *times > 1).count(),
            ledger.stored_twice()
        ));
        lines.push(format!("Left behind: {}.", self.left_behind()));
        lines.push(self.conclusion().to_owned());
        lines
    }

    /// Why the run says nothing about the command, or about the scenario's faults.
    pub(super) fn why_untested(&self) -> Option<String> {
        let missed = self.faults.not_reached();
        if self.ledger.is_empty() {
            Some("the command made no request".to_owned())
        } else if self.has_missed_all_faults() {
            Some("no request met a fault".to_owned())
        } else {
            (missed > 0).then(|| format!("the command ended before {missed} of the faults"))
        }
    }

    fn has_missed_all_faults(&self) -> bool {
        self.faults.scenario.has_faults() && self.interruptions + self.affected_requests(&self.faults.executed) == 0
    }

    fn conclusion(&self) -> &'static str {
        let ledger = self.ledger;
        let fates = || ledger.failures.keys().map(|name| ledger.fates(name));
        if self.has_missed_all_faults() {
            "Nothing was tested: no request met a fault. Let the command work for longer."
        } else if fates().any(|it| it.given_up > 0) {
            "The command gave up on requests that failed: let it retry after status 503."
        } else if fates().any(|it| it.unclear > 0) {
            "It is unclear whether the command repeated what failed: give each message a body of its own."
        } else if !ledger.failures.is_empty() {
            "The command repeated each failed request until it succeeded."
        } else if !ledger.hit_at.is_empty() {
            "Only calls of other services got a server error."
        } else {
            "No request got a server error."
        }
    }

    /// The number of requests that were open during these faults, plus the calls of other services that they failed.
    fn affected_requests(&self, steps: &[ExecutedStep]) -> usize {
        let hit = self.ledger.hit_at.iter();
        let hit = hit.filter(|at| self.overlaps(steps, true, (**at, **at)));
        self.requests_during(steps) + hit.count()
    }

    /// The number of requests that were open while any of these faults of the cluster was active.
    fn requests_during(&self, steps: &[ExecutedStep]) -> usize {
        let spans = self.ledger.spans.iter();
        spans.filter(|it| self.overlaps(steps, false, **it)).count()
    }

    /// Whether this time span overlaps a fault: of another service if `is_of_service` is set, and otherwise of the
    /// cluster.
    fn overlaps(&self, steps: &[ExecutedStep], is_of_service: bool, (began, ended): (Duration, Duration)) -> bool {
        let healed = self.faults.scenario.run.seconds;
        let end = |step: &ExecutedStep| (step.at + step.lasts).min(healed).max(step.at + MIN_EFFECT);
        let mut injected = steps.iter().filter(|it| it.done.is_ok() && (it.kind == Kind::FailService) == is_of_service);
        injected.any(|it| it.planned_at <= ended && began <= end(it))
    }

    fn left_behind(&self) -> String {
        let queues = match &self.leftovers {
            Ok(queues) => queues.iter(),
            Err(why) => return format!("unknown, because {why}"),
        };
        let counts = queues.map(|it| (it.messages(), it));
        let mut parts: Vec<String> = counts
            .filter(|(count, _)| *count > 0)
            .map(|(count, it)| format!("{count} in {} ({} in flight)", it.name, it.in_flight))
            .collect();
        if parts.len() > MAX_NAMED {
            parts.truncate(MAX_NAMED);
            parts.push("and more in other queues".to_owned());
        }
        if parts.is_empty() {
            return "no message".to_owned();
        }
        parts.join(", ")
    }
}

fn describe(operation: &str, failures: &Failures, fates: Fates) -> String {
    let given_up = if is_send(operation) {
        "messages never acknowledged, and perhaps lost"
    } else {
        "never repeated with success"
    };
    let unclear = "bodies that are sent too often to tell";
    let parts = [(given_up, fates.given_up), (unclear, fates.unclear)].into_iter();
    let parts = parts.filter(|(_, count)| *count > 0);
    let parts: Vec<String> = parts.map(|(words, count)| format!("{words}: {count}")).collect();
    let fate = if parts.is_empty() { "all were repeated with success".to_owned() } else { parts.join("; ") };
    let count = failures.requests;
    let first = failures.first.as_secs_f64();
    format!("  {operation}: {count} failed, the first at {first:.2} s; {fate}")
}
