//! Checks that receives and deletes continue while disks are full and there are no other faults, because deletes free
//! space.

use std::collections::BTreeMap;
use std::time::Duration;

use zonemq_history::event::{Event, EventKind, Operation};
use zonemq_recording::micros;
use zonemq_report::Fault;
use zonemq_scenario::Kind;

/// Maximum time until a call of each kind succeeds, and until other faults have no more effects.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

/// Calls that free space.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CallKind {
    Receive,
    Delete,
}

fn kind_of(operation: &Operation) -> Option<CallKind> {
    match operation {
        Operation::Receive { .. } => Some(CallKind::Receive),
        Operation::Delete { .. } => Some(CallKind::Delete),
        _ => None,
    }
}

/// Describes the first call after which none of its kind succeeded in time.
pub(crate) fn broken(events: &[Event], faults: &[Fault]) -> Option<String> {
    let within = micros(RESPONSE_TIMEOUT);
    let (small, others): (Vec<&Fault>, Vec<&Fault>) = faults
        .iter()
        .partition(|fault| fault.kind == Kind::SmallDisk.to_string());
    let only_disks_fill = |at: u64| {
        let until = at + within;
        small
            .iter()
            .any(|fault| fault.from <= at && until <= fault.to)
            && !others
                .iter()
                .any(|fault| fault.from < until && at < fault.to + within)
    };
    let mut kinds = BTreeMap::new();
    let mut asked = Vec::new();
    let mut answered = Vec::new();
    for event in events {
        match &event.kind {
            EventKind::Invoke {
                call, operation, ..
            } => {
                if let Some(kind) = kind_of(operation) {
                    kinds.insert(*call, kind);
                    asked.push((event.at, kind));
                }
            }
            EventKind::Ok { call, .. } => {
                if let Some(kind) = kinds.get(call) {
                    answered.push((event.at, *kind));
                }
            }
            _ => {}
        }
    }
    let is_answered = |at: u64, kind: CallKind| {
        let later = answered.partition_point(|(answered, _)| *answered < at);
        let mut soon = answered[later..].iter();
        soon.by_ref()
            .take_while(|(answered, _)| *answered <= at + within)
            .any(|(_, of)| *of == kind)
    };
    let (at, kind) = asked
        .into_iter()
        .find(|(at, kind)| only_disks_fill(*at) && !is_answered(*at, *kind))?;
    let at = Duration::from_micros(at).as_secs_f64();
    Some(format!(
        "liveness: disks were full, and no {kind:?} that was asked for from {at:.2} s on was answered within {RESPONSE_TIMEOUT:?}"
    ))
}

#[cfg(test)]
mod tests {
    use zonemq_history::event::Outcome;

    use super::*;

    const SECOND: u64 = 1_000_000;

    fn fault(kind: Kind, from: u64, to: u64) -> Fault {
        Fault {
            number: 0,
            kind: kind.to_string(),
            words: String::new(),
            nodes: Vec::new(),
            from: from * SECOND,
            to: to * SECOND,
        }
    }

    /// A delete each second, which is answered at once up to some time.
    fn deletes(answered_until: u64) -> Vec<Event> {
        let calls = (0..60).flat_map(|second| {
            let at = second * SECOND;
            let operation = Operation::Delete {
                queue: "q".to_owned(),
                handles: vec!["h".to_owned()],
            };
            let invoke = EventKind::Invoke {
                client: "c1".to_owned(),
                call: second,
                operation,
            };
            let kind = if second < answered_until {
                EventKind::Ok {
                    call: second,
                    outcome: Outcome::Done,
                }
            } else {
                EventKind::Unknown {
                    call: second,
                    why: String::new(),
                }
            };
            [Event { at, kind: invoke }, Event { at, kind }]
        });
        calls.collect()
    }

    #[test]
    fn unanswered_deletes_are_a_violation_when_full_disks_are_the_only_fault() {
        let fills = fault(Kind::SmallDisk, 1, 60);
        assert_eq!(broken(&deletes(60), std::slice::from_ref(&fills)), None);
        assert_eq!(broken(&deletes(30), &[]), None);
        let violation =
            broken(&deletes(30), std::slice::from_ref(&fills)).expect("they have ended");
        assert!(violation.contains("from 30.00 s on"), "{violation}");
        let cut = fault(Kind::Isolate, 25, 45);
        assert_eq!(broken(&deletes(30), &[fills, cut]), None);
    }
}
