//! Groups of a FIFO queue take turns: a message that becomes visible again waits behind all groups that were waiting
//! when it was delivered. So a message that always fails only blocks its own group.

use std::collections::{BTreeMap, BTreeSet};

use super::fifo::{Group, Member, groups};
use super::{Report, format_time};
use crate::messages::{Delivered, Message, Messages};
use crate::verdict::Invariant;

/// The first rules version with this guarantee.
const RULES_WITH_TURNS: u16 = 3;

/// The messages of a group in order, as far as their turns are known.
struct GroupOrder<'h> {
    waiting: Vec<Waiting<'h>>,
    /// The time from which the group may contain messages of unknown position, which could block later messages.
    certain_until: u64,
}

struct Waiting<'h> {
    body: &'h str,
    known_at: u64,
    /// The time when all earlier messages of the group were certainly deleted.
    first_in_group_after: u64,
    /// The start of the first receive that returned the message; 0 if the response of an earlier receive may have been
    /// lost.
    undelivered_until: u64,
}

pub(super) fn check(messages: &Messages<'_>, report: &mut Report) {
    let group_orders = group_orders(messages);
    for (body, message) in &messages.by_body {
        for pair in message.deliveries.windows(2) {
            let (first, second) = (&pair[0], &pair[1]);
            if !was_redelivered(messages, first, second) {
                continue;
            }
            let own_group = first.delivery.group.as_deref();
            let others =
                group_orders.iter().filter(|((queue, group), _)| *queue == first.queue && Some(*group) != own_group);
            let passed_over = others
                .filter_map(|(_, order)| order.first_at(first.call.invoked_at))
                .find(|waiting| waiting.undelivered_until > second.call.ended_at);
            if let Some(waiting) = passed_over {
                report.add(
                    Invariant::GroupTurns,
                    second.call.ended_at,
                    &[body, waiting.body],
                    format!(
                        "message {body} of {} was delivered to {} at {} and again to {} at {}, while message \
                         {} of another group, there since {}, waited for its first delivery",
                        first.queue,
                        first.call.client,
                        format_time(first.call.ended_at),
                        second.call.client,
                        format_time(second.call.ended_at),
                        waiting.body,
                        format_time(waiting.known_at),
                    ),
                );
            }
        }
    }
}

/// Whether a message certainly became visible again between two deliveries, with a rules version that supports turns.
fn was_redelivered(messages: &Messages<'_>, first: &Delivered<'_>, second: &Delivered<'_>) -> bool {
    let settings = messages.settings(first.queue);
    messages.history.had_rules(RULES_WITH_TURNS, first.call)
        && settings.fifo
        && settings.delay_millis == 0
        && !messages.history.may_have_partitions(first.queue)
        && first.queue == second.queue
        && first.delivery.message_id == second.delivery.message_id
        && first.delivery.receive_count < second.delivery.receive_count
        && first.call.ended_at < second.call.invoked_at
}

fn group_orders<'h>(messages: &Messages<'h>) -> BTreeMap<Group<'h>, GroupOrder<'h>> {
    let groups = groups(messages);
    let unknown_since = unknown_since(messages, &groups);
    let mut group_orders = BTreeMap::new();
    for (group, members) in groups {
        // Skip queues that get messages through channels or from other queues, because their arrival times are unknown.
        if !messages.history.arrives_at_once(group.0)
            || messages.history.gets_dead_letters(group.0)
            || messages.may_be_moved_to(group.0, u64::MAX)
        {
            continue;
        }
        let mut first_in_group_after = 0;
        let in_order = members.iter().map(|member| {
            let message = &messages.by_body[member.body];
            let waiting = Waiting {
                body: member.body,
                known_at: member.known_at,
                first_in_group_after,
                undelivered_until: undelivered_until(message, group.0),
            };
            first_in_group_after = first_in_group_after.max(deleted_at(messages, message));
            waiting
        });
        let order = GroupOrder {
            waiting: in_order.collect(),
            certain_until: unknown_since.get(&group).copied().unwrap_or(u64::MAX),
        };
        group_orders.insert(group, order);
    }
    group_orders
}

impl<'h> GroupOrder<'h> {
    /// The message that was certainly the first of its group at this time.
    fn first_at(&self, time: u64) -> Option<&Waiting<'h>> {
        let unblocked_count = self.waiting.partition_point(|waiting| waiting.first_in_group_after < time);
        let first = self.waiting.get(unblocked_count.checked_sub(1)?)?;
        (first.known_at < time && first.known_at < self.certain_until).then_some(first)
    }
}

/// The time when a delete of the message was first acknowledged.
fn deleted_at(messages: &Messages<'_>, message: &Message<'_>) -> u64 {
    let deletes = message
        .deliveries
        .iter()
        .flat_map(|delivered| messages.deletes_of(delivered))
        .filter(|delete| delete.is_acknowledged)
        .map(|delete| delete.call.ended_at);
    deletes.min().unwrap_or(u64::MAX)
}

fn undelivered_until(message: &Message<'_>, queue: &str) -> u64 {
    // A move task resets the count, in another queue.
    let mut deliveries = message.deliveries.iter().filter(|it| it.queue == queue);
    // A receive with an attempt id may repeat a lost response.
    let first = deliveries.find(|it| it.delivery.receive_count == 1 && !it.is_attempt);
    first.map_or(0, |first| first.call.invoked_at)
}

/// For each group, the time of the first message whose position is unknown.
fn unknown_since<'h>(
    messages: &Messages<'h>,
    groups: &BTreeMap<Group<'h>, Vec<Member<'h>>>,
) -> BTreeMap<Group<'h>, u64> {
    let members = groups.values().flatten();
    let placed: BTreeSet<&str> = members.map(|member| member.body).collect();
    let mut unknown_since = BTreeMap::new();
    for (body, message) in &messages.by_body {
        if placed.contains(body) {
            continue;
        }
        for send in message.sends.iter().filter(|send| !send.is_refused) {
            if let Some(group) = send.message.group.as_deref() {
                let since = unknown_since.entry((send.queue, group)).or_insert(u64::MAX);
                *since = send.call.invoked_at.min(*since);
            }
        }
    }
    unknown_since
}
