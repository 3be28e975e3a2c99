//! The lane of each copy: when it had a message, and when it was down, paused or cut off.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::event::{Event, EventKind};
use super::messages::MessageHistory;

/// The number of steps into which a run is divided. Spans of work that are closer than a step are merged, which bounds their
/// number.
const STEPS: u64 = 1_000;

/// What one client did during a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct Lane {
    pub copy: String,
    /// `None` for a client that is no copy, such as the command.
    pub zone: Option<String>,
    /// The number of messages that it has received.
    pub received: usize,
    pub spans: Vec<Span>,
}

/// A time in which a client was in one state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct Span {
    pub kind: SpanKind,
    pub from_millis: u64,
    pub to_millis: u64,
}

/// The state of a client during a [`Span`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs, reason = "plain data")]
pub enum SpanKind {
    /// From a receive until the delete, or until the end of the copy. A message that it never deleted marks only its receive.
    Holding,
    Down,
    Paused,
    CutOff,
    /// A send, publish or delete got a server error.
    Error,
}

pub(super) fn of(
    events: &[Event],
    copies: &[(String, String)],
    messages: &[MessageHistory],
    [began, took]: [u64; 2],
) -> Vec<Lane> {
    let lane =
        |(copy, zone): &(String, String)| Lane { copy: copy.clone(), zone: Some(zone.clone()), ..Lane::default() };
    let mut lanes: Vec<Lane> = copies.iter().map(lane).collect();
    for delivery in messages.iter().flat_map(|it| &it.deliveries) {
        let lane = lane_of(&mut lanes, &delivery.copy);
        lane.received += 1;
        let from_millis = delivery.received_millis;
        let to_millis = delivery.ended_millis.unwrap_or(from_millis);
        lane.spans.push(Span { kind: SpanKind::Holding, from_millis, to_millis });
    }
    // The start of each state that has not ended yet.
    let mut open = BTreeMap::new();
    for Event { at_millis, client, kind } in events {
        let at = at_millis.saturating_sub(began);
        let (begins, ends) = match kind {
            EventKind::Ended(_) => (Some(SpanKind::Down), Some(SpanKind::Paused)),
            EventKind::Started => (None, Some(SpanKind::Down)),
            EventKind::Paused => (Some(SpanKind::Paused), None),
            EventKind::Resumed => (None, Some(SpanKind::Paused)),
            EventKind::CutOff => (Some(SpanKind::CutOff), None),
            EventKind::Reconnected => (None, Some(SpanKind::CutOff)),
            EventKind::Failed { .. } => (Some(SpanKind::Error), Some(SpanKind::Error)),
            EventKind::Received { .. } | EventKind::Deleted { .. } => continue,
        };
        open.extend(begins.map(|kind| ((client, kind), at)));
        if let Some(((_, kind), from_millis)) = ends.and_then(|kind| open.remove_entry(&(client, kind))) {
            lane_of(&mut lanes, client).spans.push(Span { kind, from_millis, to_millis: at });
        }
    }
    for ((client, kind), from_millis) in open {
        lane_of(&mut lanes, client).spans.push(Span { kind, from_millis, to_millis: took.max(from_millis) });
    }
    for lane in &mut lanes {
        lane.spans.sort_by_key(|it| (it.kind, it.from_millis));
        lane.spans.dedup_by(|next, last| {
            let is_adjacent = next.kind == last.kind && next.from_millis <= last.to_millis + took / STEPS;
            if is_adjacent {
                last.to_millis = last.to_millis.max(next.to_millis);
            }
            is_adjacent
        });
    }
    lanes
}

fn lane_of<'l>(lanes: &'l mut Vec<Lane>, client: &str) -> &'l mut Lane {
    let place = lanes.iter().position(|it| it.copy == client).unwrap_or_else(|| {
        lanes.push(Lane { copy: client.to_owned(), ..Lane::default() });
        lanes.len() - 1
    });
    &mut lanes[place]
}
