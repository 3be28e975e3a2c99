//! Checks that a cluster keeps serving while its disks or its memory are full, or it has too much load. The judge
//! checks that a refused message never appears.

use std::collections::BTreeMap;
use std::time::Duration;

use zonemq_history::event::{Event, EventKind, Operation};
use zonemq_queue::command::CommandError;
use zonemq_queue::state::State;
use zonemq_recording::micros;
use zonemq_report::Fault;
use zonemq_scenario::Kind;

use crate::cluster::Cluster;
use crate::cluster::software::memory_budget;

/// Maximum time until a call of each kind succeeds, and until other faults have no more effects.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
/// The time in which a cluster adapts to slower or faster disks.
const ADAPTATION_TIME: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CallKind {
    Send,
    Receive,
    Delete,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum End {
    /// The call succeeded at this time, in microseconds.
    Served(u64),
    Throttled,
    Failed,
    Unknown,
}

#[derive(Clone, Copy, Debug)]
struct Call {
    kind: CallKind,
    at: u64,
    end: End,
}

impl Call {
    fn violation(self, what: &str) -> String {
        let kind = self.kind;
        let at = Duration::from_micros(self.at).as_secs_f64();
        format!("liveness: a {kind:?} at {at:.2} s {what}")
    }
}

/// Whether a response has the error code for throttling of SQS or SNS.
pub(crate) fn is_throttling(response: &str) -> bool {
    response.contains("RequestThrottled") || response.contains("Throttling")
}

fn calls(events: &[Event]) -> Vec<Call> {
    let mut calls = BTreeMap::new();
    for Event { at, kind } in events {
        let (call, end) = match kind {
            EventKind::Invoke { call, operation, .. } => {
                let kind = match operation {
                    Operation::Send { .. } => CallKind::Send,
                    Operation::Receive { .. } => CallKind::Receive,
                    Operation::Delete { .. } => CallKind::Delete,
                    _ => continue,
                };
                calls.insert(*call, Call { kind, at: *at, end: End::Unknown });
                continue;
            }
            EventKind::Ok { call, .. } => (call, End::Served(*at)),
            EventKind::Failed { call, code } if is_throttling(code) => (call, End::Throttled),
            EventKind::Failed { call, .. } => (call, End::Failed),
            // The call was refused for overload, but a part of it or an earlier attempt may be stored.
            EventKind::Unknown { call, why } if why.contains(&CommandError::Overloaded.to_string()) => {
                (call, End::Throttled)
            }
            _ => continue,
        };
        calls.entry(*call).and_modify(|it| it.end = end);
    }
    calls.into_values().collect()
}

/// Whether one of these faults may affect a call, or the next ones.
fn is_disturbed(call: &Call, faults: &[&Fault]) -> bool {
    let within = micros(RESPONSE_TIMEOUT);
    faults.iter().any(|fault| fault.from < call.at + within && call.at < fault.to + within)
}

/// Describes the first call that `is_checked` selects and after which no call of its kind succeeded in time.
fn unserved(calls: &[Call], is_checked: impl Fn(&Call) -> bool) -> Option<String> {
    let served = calls.iter().filter_map(|it| match it.end {
        End::Served(at) => Some((at, it.kind)),
        _ => None,
    });
    let mut served: Vec<(u64, CallKind)> = served.collect();
    served.sort_by_key(|(at, _)| *at);
    let is_served = |call: &Call| {
        let later = served[served.partition_point(|(at, _)| *at < call.at)..].iter();
        let mut soon = later.take_while(|(at, _)| *at <= call.at + micros(RESPONSE_TIMEOUT));
        soon.any(|(_, kind)| *kind == call.kind)
    };
    let call = calls.iter().find(|it| is_checked(it) && !is_served(it))?;
    Some(call.violation(&format!("was not served, nor any other within {RESPONSE_TIMEOUT:?}")))
}

fn split_by_kind(faults: &[Fault], kind: Kind) -> (Vec<&Fault>, Vec<&Fault>) {
    faults.iter().partition(|fault| fault.kind == kind.to_string())
}

/// Receives and deletes must continue while full disks are the only fault, because deletes free space.
pub(crate) fn with_full_disks(events: &[Event], faults: &[Fault]) -> Option<String> {
    let (small, others) = split_by_kind(faults, Kind::SmallDisk);
    let is_full = |at| small.iter().any(|it| it.from <= at && at + micros(RESPONSE_TIMEOUT) <= it.to);
    let is_checked = |it: &Call| it.kind != CallKind::Send && is_full(it.at) && !is_disturbed(it, &others);
    Some(unserved(&calls(events), is_checked)? + ", while disks were full")
}

/// While memory or throttled disks are the only limit, each call is served or refused in time, and calls of each kind
/// keep succeeding. Consumers are never throttled, nor are senders once the disks are fast again. `until` is the time
/// at which the senders stop.
pub(crate) fn with_backpressure(events: &[Event], faults: &[Fault], until: Duration) -> Option<String> {
    let calls = calls(events);
    let (throttled, others) = split_by_kind(faults, Kind::ThrottledDisk);
    let is_adapting = |at| throttled.iter().any(|it| it.from.abs_diff(at) < micros(ADAPTATION_TIME));
    let is_checked = |it: &Call| {
        it.at + micros(RESPONSE_TIMEOUT) < micros(until) && !is_adapting(it.at) && !is_disturbed(it, &others)
    };
    let normal_from = throttled.iter().map(|it| it.to + micros(ADAPTATION_TIME)).max();
    let violation = calls.iter().find_map(|it| match it.end {
        End::Unknown if is_checked(it) => Some(it.violation("was neither served nor refused in time")),
        End::Throttled if it.kind != CallKind::Send => Some(it.violation("was throttled")),
        End::Throttled if normal_from.is_some_and(|from| it.at > from) => {
            Some(it.violation("was throttled, although the disks were fast again"))
        }
        _ => None,
    });
    violation.or_else(|| unserved(&calls, is_checked))
}

/// Describes a node whose states take more than half of its budget, so that a snapshot could exhaust its memory.
pub(crate) fn out_of_memory(cluster: &Cluster) -> Option<String> {
    let mut used = BTreeMap::new();
    for (host, group) in cluster.replicas() {
        *used.entry(host).or_default() += group.read(State::memory_bytes);
    }
    used.into_iter().find_map(|(host, bytes): (_, u64)| {
        let host = cluster.host(host);
        let budget = memory_budget(cluster.layout.store, host).0;
        (bytes > budget / 2)
            .then(|| format!("memory: the state of {} takes {bytes} bytes, and its budget is {budget}", host.name))
    })
}

#[cfg(test)]
mod tests {
    use zonemq_history::event::Outcome;

    use super::*;

    const SECOND: u64 = 1_000_000;

    fn fault(kind: Kind, from: u64, to: u64) -> Fault {
        Fault {
            number: Some(0),
            kind: kind.to_string(),
            words: String::new(),
            nodes: Vec::new(),
            from: from * SECOND,
            to: to * SECOND,
        }
    }

    /// One delete each second. Those before the second `answered_until` are answered at once, and the others never.
    fn deletes(answered_until: u64) -> Vec<Event> {
        let calls = (0..60).flat_map(|second| {
            let at = second * SECOND;
            let operation = Operation::Delete { queue: "q".to_owned(), handles: vec!["h".to_owned()] };
            let invoke = EventKind::Invoke { client: "c1".to_owned(), call: second, operation };
            let kind = if second < answered_until {
                EventKind::Ok { call: second, outcome: Outcome::Done }
            } else {
                EventKind::Unknown { call: second, why: String::new() }
            };
            [Event { at, kind: invoke }, Event { at, kind }]
        });
        calls.collect()
    }

    #[test]
    fn unanswered_deletes_are_a_violation_when_full_disks_are_the_only_fault() {
        let fills = fault(Kind::SmallDisk, 1, 60);
        assert_eq!(with_full_disks(&deletes(60), std::slice::from_ref(&fills)), None);
        assert_eq!(with_full_disks(&deletes(30), &[]), None);
        let violation = with_full_disks(&deletes(30), std::slice::from_ref(&fills)).expect("they have ended");
        assert!(violation.contains("Delete at 30.00 s"), "{violation}");
        let cut = fault(Kind::Isolate, 25, 45);
        assert_eq!(with_full_disks(&deletes(30), &[fills, cut]), None);
    }
}
