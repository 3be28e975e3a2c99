//! Liveness: a healthy cluster answers in time, and delivers the messages that are available.

use std::collections::{BTreeMap, BTreeSet};

use super::fifo::Group;
use super::time::FAILOVER_DRIFT_MICROS;
use super::{Report, format_time};
use crate::event::{Health, Operation, Outcome};
use crate::history::{Call, End};
use crate::messages::{Delivered, Message, Messages, Send};
use crate::verdict::Invariant;

/// A healthy cluster answers within this many microseconds, in addition to the wait time of a long poll.
const MAX_RESPONSE_MICROS: u64 = 3_000_000;
/// A request that is under way between nodes that reach each other takes effect within this many microseconds.
const TRANSIT_MICROS: u64 = 1_000_000;
/// If a healthy cluster answers a publish within this many microseconds, the message has reached its queues.
const PUBLISH_WAIT_MICROS: u64 = 500_000;
/// The first rules version in which a publish also waits for spread queues: see [`PUBLISH_WAIT_MICROS`].
const RULES_WITH_PUBLISH_WAIT: u16 = 13;

/// No request fails with a server error, or stays without a response.
pub(super) fn check_answers(messages: &Messages<'_>, report: &mut Report) {
    for call in messages.history.calls() {
        let wait_millis = match call.operation {
            Operation::Receive { wait_millis, .. } => wait_millis.unwrap_or(0),
            _ => 0,
        };
        let due = call.invoked_at + wait_millis * 1000 + MAX_RESPONSE_MICROS;
        let certain_at = due.min(call.returned_at);
        let history = messages.history;
        if call.ended_at > due && history.state_since(Health::Healthy, call.invoked_at, certain_at).is_some() {
            // The clock of a scenario stands at zero until its queues exist.
            let when = match (call.invoked_at, certain_at) {
                (0, 0) => "had no result while the queues were set up".to_owned(),
                (0, _) => format!("began at the start or before it, and had no result by {}", format_time(certain_at)),
                (began, _) => {
                    format!("began at {}, and had no result by {}", format_time(began), format_time(certain_at))
                }
            };
            let story = format!("call {} of {} {when}, although the cluster was healthy", call.number, call.client);
            report.add(Invariant::AnswersInTime, certain_at, &[], story);
        }
    }
}

/// A message that was not received before `until`, as its first delivery shows.
struct Undelivered<'h> {
    send: Send<'h>,
    until: u64,
}

/// No receive is empty while a message is available throughout, or throughout the last second of a long poll.
pub(super) fn check_empty_receives<'h>(messages: &Messages<'h>, report: &mut Report) {
    let repeated = repeated_attempts(messages);
    let mut waiting: BTreeMap<&str, Vec<Undelivered<'h>>> = BTreeMap::new();
    let mut deliveries: BTreeMap<Group<'h>, Vec<(u64, u64)>> = BTreeMap::new();
    for message in messages.by_body.values() {
        if let Some(it) = undelivered(messages, message, &repeated) {
            waiting.entry(it.send.queue).or_default().push(it);
        }
        for it in &message.deliveries {
            let group = (it.queue, it.delivery.group.as_deref().unwrap_or_default());
            let in_flight = (it.call.invoked_at, in_flight_until(messages, it));
            deliveries.entry(group).or_default().push(in_flight);
        }
    }
    for poll in messages.history.calls() {
        let (Operation::Receive { queue, .. }, End::Ok(Outcome::Received { messages: got })) =
            (&poll.operation, &poll.end)
        else {
            continue;
        };
        let began = poll.invoked_at;
        let to = poll.ended_at;
        let from = began.max(to.saturating_sub(TRANSIT_MICROS));
        let settled = messages.history.state_since(Health::Connected, began, to);
        let Some(settled_at) = settled.filter(|_| got.is_empty()) else {
            continue;
        };
        let settings = messages.settings(queue);
        let is_locked = |send: &Send<'h>| {
            let group = (send.queue, send.message.group.as_deref().unwrap_or_default());
            let mut known_deliveries = deliveries.get(&group).into_iter().flatten();
            let mut lost_receives = messages.lost_receives.iter();
            known_deliveries.any(|(since, until)| *since <= to && *until >= from)
                || lost_receives.any(|it| it.queue == queue && may_hide(messages, it.call, settled_at, poll))
        };
        let mut candidates = waiting.get(queue.as_str()).into_iter().flatten();
        let available = candidates.find(|it| {
            it.until > to
                && visible_at(messages, &it.send, settled_at) < from
                && !(settings.fifo && is_locked(&it.send))
        });
        if let Some(Undelivered { send, until }) = available {
            report.add(
                Invariant::EmptyReceives,
                *until,
                &[&send.message.body],
                format!(
                    "{} got nothing from {queue} between {} and {}, although message {} was acknowledged at {}, \
                     and waited there until {}",
                    poll.client,
                    format_time(began),
                    format_time(to),
                    send.message.body,
                    format_time(send.call.ended_at),
                    format_time(*until),
                ),
            );
        }
    }
}

/// The numbers of the receives whose attempt id was used before.
fn repeated_attempts(messages: &Messages<'_>) -> BTreeSet<u64> {
    let mut used = BTreeSet::new();
    let calls = messages.history.calls().iter();
    let repeated = calls
        .filter(|call| matches!(&call.operation, Operation::Receive { attempt: Some(id), .. } if !used.insert(id)));
    repeated.map(|call| call.number).collect()
}

fn undelivered<'h>(
    messages: &Messages<'h>,
    message: &Message<'h>,
    repeated: &BTreeSet<u64>,
) -> Option<Undelivered<'h>> {
    let send = *message.acknowledged()?;
    let first = message.deliveries.first()?;
    let is_same_message = match send.message_id() {
        Some(id) => id == first.delivery.message_id,
        None => message.sends.len() == 1 && !messages.may_be_moved_to(send.queue, first.call.ended_at),
    };
    let is_first = first.delivery.receive_count == 1 && !repeated.contains(&first.call.number);
    let until = first.call.invoked_at;
    (is_same_message && is_first && first.queue == send.queue).then_some(Undelivered { send, until })
}

/// The latest time at which a message becomes visible. Channels have caught up when the cluster has settled.
fn visible_at(messages: &Messages<'_>, send: &Send<'_>, settled_at: u64) -> u64 {
    let mut arrived_at = send.call.ended_at;
    let history = messages.history;
    let began = send.call.invoked_at;
    let was_awaited = history.had_rules(RULES_WITH_PUBLISH_WAIT, send.call)
        && history.state_since(Health::Healthy, began, arrived_at).is_some()
        && arrived_at - began < PUBLISH_WAIT_MICROS;
    if !was_awaited && (send.message.published || !history.arrives_at_once(send.queue)) {
        arrived_at = settled_at.max(arrived_at + TRANSIT_MICROS);
    }
    let queue_delay = messages.settings(send.queue).delay_millis;
    match queue_delay.max(send.message.delay_millis.unwrap_or(0)) {
        0 => arrived_at,
        delay => arrived_at.max(settled_at) + delay * 1000 + FAILOVER_DRIFT_MICROS,
    }
}

/// The latest time until which a delivery blocks its message group.
fn in_flight_until(messages: &Messages<'_>, delivered: &Delivered<'_>) -> u64 {
    let handle = delivered.delivery.handle.as_str();
    let changes = messages.changes.get(handle).into_iter().flatten();
    let ends = changes.filter_map(|call| match call.operation {
        Operation::ChangeVisibility { visibility_millis, .. } => {
            Some(call.ended_at.saturating_add(visibility_millis * 1000))
        }
        _ => None,
    });
    let hidden_until = ends.fold(delivered.call.ended_at + delivered.visibility_micros, u64::max);
    let deletes = messages.deletes_of(delivered).iter();
    let gone_at = deletes.filter(|it| it.is_acknowledged).map(|it| it.call.ended_at);
    gone_at.fold(hidden_until.saturating_add(FAILOVER_DRIFT_MICROS), u64::min)
}

/// Whether a receive with an unknown result may have a message in flight during a poll.
fn may_hide(messages: &Messages<'_>, lost: &Call, settled_at: u64, poll: &Call) -> bool {
    let Operation::Receive { queue, visibility_millis, .. } = &lost.operation else {
        return false;
    };
    let visibility = visibility_millis.unwrap_or(messages.settings(queue).visibility_millis);
    let executed_by = settled_at.max(lost.returned_at.saturating_add(TRANSIT_MICROS));
    let hidden_until = executed_by.saturating_add(visibility * 1000 + FAILOVER_DRIFT_MICROS);
    lost.invoked_at <= poll.ended_at && hidden_until >= poll.invoked_at
}
