//! The requests of clients as data for a report.

use std::collections::BTreeMap;

use zonemq_history::event::{Event, EventKind};
use zonemq_report::{Call, CallEnd};

use crate::descriptions;

/// The calls of a history, ordered by start time. `zones` has the zone of each client.
pub fn calls(events: &[Event], zones: &BTreeMap<String, String>) -> Vec<Call> {
    let mut calls: Vec<Call> = Vec::new();
    let mut positions: BTreeMap<u64, usize> = BTreeMap::new();
    for Event { at, kind } in events {
        let (call, end, result_text) = match kind {
            EventKind::Invoke { client, call, operation } => {
                positions.insert(*call, calls.len());
                calls.push(Call {
                    number: *call,
                    client: client.clone(),
                    zone: zones.get(client).cloned().unwrap_or_default(),
                    operation: descriptions::name(operation).to_owned(),
                    words: descriptions::input(operation),
                    from: *at,
                    to: None,
                    end: CallEnd::Unknown,
                    told: "it never ended".to_owned(),
                });
                continue;
            }
            EventKind::Ok { call, outcome } => (call, CallEnd::Ok, descriptions::outcome(outcome)),
            EventKind::Failed { call, code } => (call, CallEnd::Failed, code.clone()),
            EventKind::Unknown { call, why } => (call, CallEnd::Unknown, why.clone()),
            EventKind::ClocksErr
            | EventKind::Rules { .. }
            | EventKind::QueueGroups
            | EventKind::DuplicatesAllowed
            | EventKind::Health { .. }
            | EventKind::RequestsExpire { .. }
            | EventKind::Healed
            | EventKind::Drained { .. }
            | EventKind::Note { .. } => continue,
        };
        if let Some(call) = positions.get(call).and_then(|position| calls.get_mut(*position)) {
            call.to = Some(*at);
            call.end = end;
            call.told = result_text;
        }
    }
    calls
}
