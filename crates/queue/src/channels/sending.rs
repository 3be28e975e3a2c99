//! The sending end of channels: items are appended, read for a delivery, and removed when they are acknowledged.

use std::ops::Bound;
use std::sync::Arc;

use zonemq_bug_injection::{Limit, limit};

use super::Outgoing;
use super::item::{Item, Kind, Transfer};
use super::protocol::{Acknowledgement, Delivery, Refusal};
use crate::collections::paged_map::PagedMap;
use crate::command::Event;
use crate::ids::{GroupId, QueueKey};
use crate::message::ContentLocation;
use crate::state::{Context, State};
use crate::topics::fan_out::FanOut;

/// A delivery takes no further item once it has this size.
const DELIVERY_BYTES: usize = 1 << 20;

impl State {
    /// Appends an item to a channel, whether or not it is full.
    pub(crate) fn send_item(&mut self, to: GroupId, kind: Kind, context: &mut Context<'_>) {
        let appended_at = self.clock.wall();
        let end = self
            .channels
            .append(to, Arc::new(Item { kind, appended_at }));
        context.events.push(Event::Appended { to, end });
    }

    /// What the leader sends to a group next; `None` if nothing waits. The items before `taken` are left out: the
    /// leader knows that none of them was refused, although they are not acknowledged yet.
    pub fn next_delivery(&self, to: GroupId, taken: u64) -> Option<Delivery<ContentLocation>> {
        let channel = self.channels.outgoing.get(&to)?;
        let first = channel.first().max(taken);
        let (mut bytes, mut items) = (0, Vec::new());
        // A group without disk space takes a delivery only if it has no messages.
        let only_copies = channel.items.get(&first)?.content().is_none();
        for (_, item) in channel.items.range_from(Bound::Included(first)) {
            if only_copies && item.content().is_some() {
                break;
            }
            items.push((Arc::clone(item), item.content()));
            bytes += item.size_bytes();
            if bytes >= limit(Limit::BytesInADelivery, DELIVERY_BYTES) {
                break;
            }
        }
        (!items.is_empty()).then_some(Delivery {
            from: self.channels.group,
            to,
            rules: self.cluster.rules,
            first,
            items,
        })
    }

    /// The number of items that a group has acknowledged.
    pub fn acknowledged_by(&self, group: GroupId) -> u64 {
        self.channels
            .outgoing
            .get(&group)
            .map_or(0, Outgoing::first)
    }

    /// The number of messages that wait in channels to other groups.
    pub fn messages_in_channels(&self) -> u64 {
        self.channels.messages()
    }

    /// Dead-letter queues of other groups that have refused a letter, and whether a queue still names each. The leader
    /// looks for those from time to time, and has the others forgotten.
    pub fn missing_dead_letter_queues(&self) -> impl Iterator<Item = (&QueueKey, bool)> {
        let missing = self.channels.missing.iter();
        missing.map(|queue| (queue, self.catalog.is_dead_letter_queue(queue)))
    }

    /// Items that an earlier acknowledgement has removed are not found again, so it may come twice.
    pub(super) fn acknowledge(&mut self, answer: &Acknowledgement, context: &mut Context<'_>) {
        let mut fan_out = FanOut::after(0);
        while let Some((number, item)) = self.channels.remove_before(answer.by, answer.end) {
            let is_refused = |recipient| {
                let item = number;
                let found = answer.refused.binary_search(&Refusal { item, recipient });
                found.is_ok()
            };
            match &item.kind {
                Kind::DeadLetter(transfer) if is_refused(0) => {
                    self.put_back(transfer, context);
                    self.channels.missing.insert(QueueKey::clone(&transfer.to));
                }
                Kind::DeadLetter(_) | Kind::Copy(_) => {}
                Kind::Moved(transfer, task) => {
                    if is_refused(0) {
                        self.put_back(transfer, context);
                    }
                    if let Some(task) = task {
                        self.move_tasks.settle(&transfer.from, *task, is_refused(0));
                    }
                }
                Kind::Published(published, recipients) => {
                    for (_, it) in recipients.iter().enumerate().filter(|it| is_refused(it.0)) {
                        let ordinal = fan_out.next_ordinal();
                        self.redirect_copy(published, it, ordinal, &mut fan_out, context);
                    }
                    self.send_copies(&mut fan_out, context);
                }
            }
        }
        if self.channels.len() == 0 {
            self.channels.purged_below = PagedMap::default();
        }
    }

    /// Returns a refused message to its position, unless its queue was purged or deleted since it left.
    fn put_back(&mut self, transfer: &Transfer, context: &mut Context<'_>) {
        let now = self.clock.now();
        let purged_below = self.channels.purged_below.get(&transfer.from_id);
        if purged_below.is_some_and(|first| transfer.message.key() < *first) {
            return;
        }
        if let Ok(partition) = self.touch(&transfer.from, context)
            && partition.queue == transfer.from_id
        {
            partition.messages.put_back(now, transfer.message.clone());
            context.report_visible(&transfer.from, partition.messages.take_became_receivable());
        }
    }
}
