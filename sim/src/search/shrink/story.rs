//! Describes a shrunk failure: its faults and requests in the order of their times, and the guarantee that they break.

use std::collections::BTreeMap;
use std::time::Duration;

use zonemq_history::event::{Event, EventKind};
use zonemq_recording::micros;
use zonemq_report::{CallEnd, Violation};

use super::planned_faults;
use crate::case::Case;

/// The maximum number of steps that are printed. Nobody would read more.
const MAX_STEPS: usize = 30;

/// The lines of the story.
pub(super) fn of(case: &Case, events: &[Event], violation: &Violation) -> anyhow::Result<Vec<String>> {
    let healed = events.iter().position(|it| it.kind == EventKind::Healed);
    let healed = healed.map_or(u64::MAX, |at| events[at].at);
    let faults = planned_faults(case)?.into_iter().map(|it| {
        let fault = &it.fault;
        let lasts = it.lasts.as_secs_f64();
        (micros(it.at), format!("{} of {} for {lasts:.2} s", fault.kind, fault.target))
    });
    let mut calls = zonemq_workload::calls(events, &BTreeMap::new());
    calls.retain(|it| it.from < healed && it.operation != "CreateQueue");
    let calls = calls.iter().map(|it| {
        let result = match it.end {
            CallEnd::Ok if it.operation.starts_with("Send") => "acknowledged",
            CallEnd::Ok => &it.told,
            CallEnd::Failed => "refused",
            CallEnd::Unknown => "the result is unknown",
        };
        (it.from, format!("{} calls {} ({}): {result}", it.client, it.operation, it.words))
    });
    // The faults come first, because any of them can be the cause.
    let mut steps: Vec<(u64, String)> = faults.chain(calls).collect();
    let left_out = steps.split_off(steps.len().min(MAX_STEPS)).len();
    steps.sort_by_key(|(at, _)| *at);
    let line = |(at, what): &(u64, String)| format!("{:>7.3} s  {what}", Duration::from_micros(*at).as_secs_f64());
    let mut lines = vec![format!("{}, shrunk:", case.title())];
    lines.extend(steps.iter().map(line));
    if left_out > 0 {
        lines.push(format!("           ({left_out} more steps are left out)"));
    }
    if healed < u64::MAX {
        lines.push(line(&(healed, "all faults are undone, and receivers take what is left".to_owned())));
    }
    lines.push(format!("This breaks {}: {}", violation.promise, violation.story));
    Ok(lines)
}
