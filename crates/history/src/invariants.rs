//! The invariants, grouped by file. Unknown results are interpreted in favour of the queue.

mod attempts;
mod counting;
mod deduplication;
mod duplicates;
mod fifo;
mod late_requests;
pub(crate) mod loss;
mod one_queue;
mod phantom;
mod progress;
mod published;
mod resurrection;
mod settings;
mod time;
mod turns;
mod visibility;

use std::collections::BTreeSet;

use crate::messages::Messages;
use crate::verdict::{Invariant, Violation};

/// The tolerance for a duration, both in microseconds: timestamps are whole milliseconds, and queue time can drift by
/// 0.1 % while it adapts to a wall clock.
fn clock_error(span: u64) -> u64 {
    5_000 + span / 1_000
}

/// The maximum number of violations that one check reports.
const MAX_VIOLATIONS: usize = 10;

/// All violations of guarantees.
pub(crate) fn check(messages: &Messages<'_>) -> Vec<Violation> {
    let always: [fn(&Messages<'_>, &mut Report); 11] = [
        loss::check,
        phantom::check,
        resurrection::check,
        fifo::check,
        turns::check,
        counting::check,
        one_queue::check,
        time::check_purges,
        published::check,
        settings::check,
        late_requests::check,
    ];
    let with_right_clocks: [fn(&Messages<'_>, &mut Report); 3] = [visibility::check, deduplication::check, time::check];
    let mut violations = Vec::new();
    let mut run = |checks: &[fn(&Messages<'_>, &mut Report)]| {
        for check in checks {
            let mut report = Report::default();
            check(messages, &mut report);
            for (mut violation, bodies) in report.violations {
                violation.calls = calls_with(messages, &bodies, violation.at);
                violations.push(violation);
            }
        }
    };
    run(&always);
    if messages.history.clocks_are_right() {
        run(&with_right_clocks);
        if messages.history.has_health_events() {
            run(&[progress::check_answers, progress::check_empty_receives, attempts::check]);
        }
    }
    violations
}

/// The numbers of the calls that have sent or delivered these messages, and had begun by this time.
fn calls_with(messages: &Messages<'_>, bodies: &[String], until: u64) -> Vec<u64> {
    let named = bodies.iter().filter_map(|body| messages.by_body.get(body.as_str()));
    let calls = named.flat_map(|message| {
        let sends = message.sends.iter().map(|send| send.call);
        sends.chain(message.deliveries.iter().map(|delivered| delivered.call))
    });
    let begun = calls.filter(|call| call.invoked_at <= until);
    Vec::from_iter(begun.map(|call| call.number).collect::<BTreeSet<u64>>())
}

/// The violations found by one check, each with the bodies of the messages that its description mentions.
#[derive(Default)]
pub(crate) struct Report {
    violations: Vec<(Violation, Vec<String>)>,
}

impl Report {
    fn add(&mut self, invariant: Invariant, at: u64, bodies: &[&str], story: String) {
        if self.violations.len() < MAX_VIOLATIONS {
            let violation = Violation { invariant, story, at, calls: Vec::new() };
            let bodies = bodies.iter().map(ToString::to_string).collect();
            self.violations.push((violation, bodies));
        }
    }
}

/// Formats a time for reports.
fn format_time(micros: u64) -> String {
    let millis = micros / 1000;
    format!("{}.{:03} s", millis / 1000, millis % 1000)
}
