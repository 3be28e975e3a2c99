//! FIFO queues deliver the messages of a group in the order of their sequence numbers, and none while an earlier one
//! is in flight.

use std::collections::{BTreeMap, BTreeSet};

use super::{Report, format_time};
use crate::history::Call;
use crate::messages::{Delivered, Messages, Send};
use crate::verdict::Invariant;

/// A message group of a queue.
pub(super) type Group<'h> = (&'h str, &'h str);

/// The messages of a group in one response.
struct Response<'h> {
    group: Group<'h>,
    call: &'h Call,
    /// For each message, its position in the response and its position in the group.
    reported: Vec<(usize, usize)>,
}

/// A message of a group.
pub(super) struct Member<'h> {
    pub(super) body: &'h str,
    number: u128,
    /// The time since which the message is certainly in the queue.
    pub(super) known_at: u64,
    /// The time from which the message may be gone.
    gone_at: u64,
}

fn parse(sequence_number: Option<&str>) -> Option<u128> {
    sequence_number?.parse().ok()
}

impl Delivered<'_> {
    pub(super) fn number(&self) -> Option<u128> {
        parse(self.delivery.sequence_number.as_deref())
    }

    /// Whether the delivery has this sequence number, or none. A message that a move task returns to its queue gets a
    /// new number, and so a new position.
    fn may_have_number(&self, number: u128) -> bool {
        self.number().is_none_or(|own| own == number)
    }
}

pub(super) fn check(messages: &Messages<'_>, report: &mut Report) {
    let groups = groups(messages);
    check_order(messages, &groups, report);
    check_sequence_numbers(messages, report);
}

/// The groups of all FIFO queues, with their messages in order.
pub(super) fn groups<'h>(messages: &Messages<'h>) -> BTreeMap<Group<'h>, Vec<Member<'h>>> {
    let mut groups: BTreeMap<Group<'h>, Vec<Member<'h>>> = BTreeMap::new();
    for (body, message) in &messages.by_body {
        let Some(send) = message.sends.first() else {
            continue;
        };
        let settings = messages.settings(send.queue);
        let (true, Some(group)) = (settings.fifo, send.message.group.as_deref()) else {
            continue;
        };
        let reported = message.sends.iter().filter_map(|send| send.accepted);
        let ids: BTreeSet<&str> = reported.clone().map(|reported| reported.message_id.as_str()).collect();
        if ids.len() > 1 {
            // The message was sent again after its deduplication id had expired. Receivers cannot distinguish the two
            // messages, so skip both.
            continue;
        }
        let in_queue = message.deliveries.iter().filter(|d| d.queue == send.queue);
        let accepted = reported.filter_map(|accepted| parse(accepted.sequence_number.as_deref()));
        let delivered = in_queue.clone().filter_map(Delivered::number);
        let Some(number) = accepted.chain(delivered).next() else {
            continue;
        };
        let deliveries_here = in_queue.filter(|d| d.may_have_number(number));
        // A published message may arrive later, and an attempt with an unknown result may have made another copy.
        let is_this_copy = |send: &&Send<'_>| send.message_id().is_some();
        let acknowledged = message.acknowledged().filter(is_this_copy);
        let known_at = acknowledged
            .map(|send| send.call.ended_at)
            .into_iter()
            .chain(deliveries_here.clone().map(|d| d.call.ended_at))
            .min();
        groups.entry((send.queue, group)).or_default().push(Member {
            body,
            number,
            known_at: known_at.unwrap_or(u64::MAX),
            gone_at: gone_at(messages, send.queue, &deliveries_here),
        });
    }
    for members in groups.values_mut() {
        members.sort_by_key(|member| member.number);
    }
    groups
}

/// The time from which a message may have left its queue: a delete, purge or move task was requested, or it may have
/// been moved to the dead-letter queue.
fn gone_at<'h>(
    messages: &Messages<'h>,
    queue: &str,
    deliveries_here: &(impl Iterator<Item = &'h Delivered<'h>> + Clone),
) -> u64 {
    let deletes =
        deliveries_here.clone().flat_map(|d| messages.deletes_of(d).iter().map(|delete| delete.call.invoked_at));
    let purges = messages.purges.iter();
    let purges = purges.filter(|p| p.queue == queue).map(|p| p.call.invoked_at);
    let settings = messages.settings(queue);
    let dead_lettered_at = settings.dead_letters.and_then(|dead_letters| {
        let mut counted = deliveries_here.clone();
        let exhausted = counted.find(|d| d.delivery.receive_count >= dead_letters.max_receives);
        let unseen = messages.lost_receives.iter();
        let unseen = unseen.filter(|receive| receive.queue == queue);
        let exhausted = exhausted.map(|d| d.call.invoked_at);
        exhausted.into_iter().chain(unseen.map(|receive| receive.call.invoked_at)).min()
    });
    let expires_at = settings.retention_millis.map(|_| 0);
    let moves = messages.moves.iter().filter(|it| it.source == queue);
    deletes
        .chain(purges)
        .chain(moves.map(|it| it.call.invoked_at))
        .chain(dead_lettered_at)
        .chain(expires_at)
        .min()
        .unwrap_or(u64::MAX)
}

fn check_order<'h>(messages: &Messages<'h>, groups: &BTreeMap<Group<'h>, Vec<Member<'h>>>, report: &mut Report) {
    // For each message, the index of the earlier message that remains longest.
    let longest_staying: BTreeMap<&Group<'h>, Vec<Option<usize>>> =
        groups.iter().map(|(group, members)| (group, latest_before(members))).collect();
    for response in responses(messages, groups) {
        let Response { group, call, reported } = response;
        let positions: Vec<usize> = reported.into_iter().map(|(_, index)| index).collect();
        let members = &groups[&group];
        let reported: BTreeSet<usize> = positions.iter().copied().collect();
        if let Some(pair) = positions.windows(2).find(|pair| pair[0] > pair[1]) {
            let (later, earlier) = (&members[pair[0]], &members[pair[1]]);
            report.add(
                Invariant::GroupOrder,
                call.ended_at,
                &[later.body, earlier.body],
                format!(
                    "group {} of {}: one receive of {} at {} gave message {} before message {}, \
                     which has the smaller sequence number",
                    group.1,
                    group.0,
                    call.client,
                    format_time(call.ended_at),
                    later.body,
                    earlier.body,
                ),
            );
        }
        let Some(&first) = reported.first() else {
            continue;
        };
        let before_first = longest_staying[&group][first].filter(|index| members[*index].gone_at >= call.ended_at);
        // That message may not have arrived before the receive, so all earlier messages must be checked.
        let before_first =
            before_first.and_then(|_| (0..first).rev().find(|index| stays_through(&members[*index], call)));
        let last = reported.last().copied().unwrap_or(first);
        let between = (first..last).find(|index| !reported.contains(index) && stays_through(&members[*index], call));
        if let Some(index) = before_first.or(between) {
            let earlier = &members[index];
            let later = reported.range(index..).next().map_or("", |later| members[*later].body);
            report.add(
                Invariant::GroupOrder,
                call.ended_at,
                &[later, earlier.body],
                format!(
                    "group {} of {}: message {later} was delivered to {} between {} and {}, while \
                     message {} before it, there since {}, was not deleted",
                    group.1,
                    group.0,
                    call.client,
                    format_time(call.invoked_at),
                    format_time(call.ended_at),
                    earlier.body,
                    format_time(earlier.known_at),
                ),
            );
        }
    }
}

/// Whether a message was certainly in the queue during the whole receive.
fn stays_through(member: &Member<'_>, call: &Call) -> bool {
    member.known_at < call.invoked_at && member.gone_at >= call.ended_at
}

/// For each message, the index of the earlier message that remains longest.
fn latest_before(members: &[Member<'_>]) -> Vec<Option<usize>> {
    let mut latest: Option<usize> = None;
    let mut all = Vec::with_capacity(members.len());
    for (index, member) in members.iter().enumerate() {
        all.push(latest);
        if latest.is_none_or(|best| members[best].gone_at <= member.gone_at) {
            latest = Some(index);
        }
    }
    all
}

/// For each receive, the messages of each group.
fn responses<'h>(messages: &Messages<'h>, groups: &BTreeMap<Group<'h>, Vec<Member<'h>>>) -> Vec<Response<'h>> {
    let mut responses: BTreeMap<(Group<'h>, u64), Response<'h>> = BTreeMap::new();
    for (&group, members) in groups {
        for (index, member) in members.iter().enumerate() {
            for delivered in &messages.by_body[member.body].deliveries {
                // Messages in dead-letter queues have the order of another queue.
                if delivered.queue != group.0 || !delivered.may_have_number(member.number) {
                    continue;
                }
                let call = delivered.call;
                let response = responses.entry((group, call.number)).or_insert_with(|| Response {
                    group,
                    call,
                    reported: Vec::new(),
                });
                response.reported.push((delivered.position, index));
            }
        }
    }
    let mut responses: Vec<Response<'h>> = responses.into_values().collect();
    for response in &mut responses {
        response.reported.sort_unstable();
    }
    responses
}

/// An acknowledged send and its sequence number.
#[derive(Clone, Copy)]
struct Numbered<'h> {
    number: u128,
    body: &'h str,
    id: &'h str,
    /// Start of the first attempt: retries return the sequence number of the first one.
    tried_at: u64,
    call: &'h Call,
}

/// A send that began after another was acknowledged has a greater sequence number.
fn check_sequence_numbers(messages: &Messages<'_>, report: &mut Report) {
    let mut acknowledged: BTreeMap<Group<'_>, Vec<Numbered<'_>>> = BTreeMap::new();
    for (body, message) in &messages.by_body {
        let Some(send) = message.acknowledged() else {
            continue;
        };
        let (Some(group), Some(accepted)) = (&send.message.group, send.accepted) else {
            continue;
        };
        let Some(number) = parse(accepted.sequence_number.as_deref()) else {
            continue;
        };
        let sends = acknowledged.entry((send.queue, group)).or_default();
        sends.push(Numbered {
            number,
            body,
            id: &accepted.message_id,
            tried_at: message.first_tried_at().unwrap_or(send.call.invoked_at),
            call: send.call,
        });
    }
    for ((queue, group), mut sends) in acknowledged {
        let mut by_end = sends.clone();
        sends.sort_unstable_by_key(|send| send.tried_at);
        by_end.sort_unstable_by_key(|send| send.call.ended_at);
        let mut ended = by_end.into_iter().peekable();
        let mut greatest: Option<Numbered<'_>> = None;
        for send in sends {
            while let Some(earlier) = ended.next_if(|it| it.call.ended_at < send.tried_at) {
                if greatest.is_none_or(|known| known.number < earlier.number) {
                    greatest = Some(earlier);
                }
            }
            if let Some(before) = greatest
                && before.number >= send.number
                && before.id != send.id
            {
                report.add(
                    Invariant::SequenceNumbers,
                    send.call.ended_at,
                    &[send.body, before.body],
                    format!(
                        "group {group} of {queue}: message {} was sent after {} was acknowledged, \
                         and has sequence number {}, which is not greater than {}",
                        send.body, before.body, send.number, before.number,
                    ),
                );
            }
        }
    }
}
