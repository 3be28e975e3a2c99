//! The opening sentences of a report. They summarize a run in three parts: its faults, what its clients noticed, and
//! how it ended.

use std::collections::BTreeSet;

use crate::figures::{AVAILABILITY, LONGEST_GAP, duration, millis, rounded, seconds};
use crate::measurements::Measurements;
use crate::parts::{Part, divisions};
use crate::queue::Recovery;
use crate::queue_figures::{DEAD_SHARE, REPEATED};
use crate::timeline::{Fault, Timeline};

/// If a run has more kinds of faults, the opening gives only their number.
const MAX_KINDS: usize = 4;

impl Timeline {
    /// The sentences with which a report opens.
    pub fn opening(&self) -> [String; 3] {
        [self.cause() + &self.unplanned_faults(), effect(&self.measurements), self.outcome()]
    }

    fn cause(&self) -> String {
        let times = self.measurements.disturbances.iter();
        let from = times.clone().map(|(from, _)| *from).min();
        let Some((from, to)) = from.zip(times.clone().map(|(_, to)| *to).max()) else {
            let verb = if self.faults.is_empty() { "injected" } else { "planned" };
            return format!("No fault was {verb}.");
        };
        let planned: Vec<&Fault> = self.planned_faults().collect();
        let bursts = times.len().saturating_sub(planned.len()) as u64;
        let faults = match &planned[..] {
            [] => None,
            [one] => Some(format!("one fault ({})", self.describe(one))),
            all => Some(format!("{} faults ({})", all.len(), kinds(all))),
        };
        let bursts = (bursts > 0).then(|| count(bursts, "burst") + " of jobs");
        let all: Vec<String> = faults.into_iter().chain(bursts).collect();
        format!("From {} to {}, the run had {}.", time(from), time(to), all.join(" and "))
    }

    /// A sentence about the faults that the simulator added to the plan, or an empty string.
    fn unplanned_faults(&self) -> String {
        let all = self.faults.iter().filter(|it| it.number.is_none());
        let all: Vec<String> = all.map(|it| format!("{} at {}", self.describe(it), time(it.from))).collect();
        if all.is_empty() {
            return String::new();
        }
        format!(" The simulator added: {}.", all.join(", "))
    }

    fn describe(&self, fault: &Fault) -> String {
        let nodes = fault.nodes.iter().filter_map(|at| self.nodes.get(*at));
        let names: Vec<&str> = nodes.map(|node| node.name.as_str()).collect();
        if names.is_empty() {
            return fault.kind.clone();
        }
        format!("{} of {}", fault.kind, names.join(", "))
    }

    fn outcome(&self) -> String {
        let run = &self.measurements;
        let Some((queue, backlog)) = run.queue.as_ref().and_then(|it| Some((it, it.backlog?))) else {
            let elections = count(run.elections, "election");
            return match run.failover {
                Some(took) => {
                    format!("The cluster held {elections}, and served again within {}.", duration(millis(took)))
                }
                None => format!("The cluster held {elections}."),
            };
        };
        let left = match queue.total.backlog {
            0 => "the queue was empty at the end".to_owned(),
            left => format!(
                "the run ended with {} in the queue, up to {} old",
                count(left, "message"),
                time(queue.total.oldest)
            ),
        };
        match backlog.recovery {
            Recovery::After(0) => "The backlog was normal when that was over.".to_owned(),
            Recovery::After(took) => format!("The backlog was normal again {} after that was over.", time(took)),
            Recovery::Never => format!("The backlog did not return to normal: {left}."),
            Recovery::Unknown => {
                format!("With {}, {left}.", count(queue.total.dead, "dead letter"))
            }
        }
    }
}

fn effect(run: &Measurements) -> String {
    let gap = LONGEST_GAP.of(run).map(duration);
    let sends = match (AVAILABILITY.of(run), gap) {
        (_, None) => "No send was made".to_owned(),
        (None, Some(gap)) => {
            format!("The longest time without an acknowledged send in a zone was {gap}")
        }
        (Some(share), Some(gap)) => {
            // If all sends were acknowledged in time, a gap is only the pause between two sends.
            let gaps = if share < 100.0 { format!(", with gaps of up to {gap}") } else { String::new() };
            let share = AVAILABILITY.with_unit(Some(share));
            format!("{share} of the sends were acknowledged in time{gaps}")
        }
    };
    let backlog = run
        .queue
        .as_ref()
        .and_then(|it| it.backlog)
        .filter(|it| it.peak > 0)
        .map(|it| format!("; the backlog reached {} after {}", count(it.peak, "message"), time(it.peak_at)));
    let repeated = REPEATED.of(run).filter(|share| *share > 0.0);
    let repeated = repeated.map(|it| format!("; {}% of the deliveries repeated a job", rounded(Some(it))));
    let dead = DEAD_SHARE.of(run).filter(|share| *share > 0.0);
    let dead = dead.map(|it| format!("; {}% of the messages became dead letters", rounded(Some(it))));
    let waits = divisions(&[run].into_iter());
    let waits = waits.iter().filter_map(|(_, parts)| longest_wait(run, parts));
    let parts = [Some(sends), backlog, repeated, dead].into_iter().flatten();
    parts.chain([".".to_owned()]).chain(waits).collect()
}

/// A sentence about the queue or tenant that has waited longest, and about the others.
fn longest_wait(run: &Measurements, parts: &[Part<'_>]) -> Option<String> {
    let waits = parts.iter().filter_map(|it| Some((run.messages_of(Some(*it))?.wait_mean?, *it)));
    let mut waits: Vec<_> = waits.collect();
    waits.sort_unstable();
    let [.., (next, other), (longest, Part(kind, name))] = waits[..] else {
        return None;
    };
    let others = if waits.len() == 2 { format!("of {}", other.1) } else { "of each other one at most".to_owned() };
    Some(format!(
        " The messages of the {} {name} waited {} on average, and those {others} {}.",
        kind.name(),
        duration(millis(longest)),
        duration(millis(next))
    ))
}

fn kinds(faults: &[&Fault]) -> String {
    let kinds: BTreeSet<&str> = faults.iter().map(|it| it.kind.as_str()).collect();
    if kinds.len() > MAX_KINDS {
        return format!("of {} kinds", kinds.len());
    }
    Vec::from_iter(kinds).join(", ")
}

fn time(micros: u64) -> String {
    format!("{:.1} s", seconds(micros))
}

fn count(number: u64, thing: &str) -> String {
    match number {
        0 => format!("no {thing}"),
        1 => format!("one {thing}"),
        _ => format!("{number} {thing}s"),
    }
}
