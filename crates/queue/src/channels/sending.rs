//! The sending end of channels: items are appended, read for a delivery, and removed when they are acknowledged.

use std::collections::btree_map::Entry;
use std::sync::Arc;

use zonemq_planted::{Bug, Limit, is_planted, limit};

use super::item::{Item, Kind, Transfer};
use super::{Acknowledgement, Channels, Delivery, Refusal};
use crate::collections::paged_map::PagedMap;
use crate::command::Event;
use crate::ids::{GroupNumber, MessageKey, MoveTaskId, QueueId, QueueKey};
use crate::message::ContentPlace;
use crate::queues::attributes::{AttributeChanges, Change};
use crate::state::{Context, State};
use crate::topics::published::FanOut;

/// A channel with this much in it takes nothing new. It fills only while the receiving group is unavailable or slow.
const CHANNEL_BYTES: usize = 64 << 20;
/// A delivery takes no further item once it has this size.
const DELIVERY_BYTES: usize = 1 << 20;

/// The channel to one group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Outgoing {
    /// By their numbers, which have no gaps. Items never expire.
    pub(super) items: PagedMap<u64, Arc<Item>>,
    /// The number of the next item.
    pub(super) next: u64,
    bytes: usize,
}

impl Outgoing {
    pub(super) fn beginning_at(next: u64) -> Outgoing {
        Outgoing {
            next,
            ..Outgoing::default()
        }
    }

    /// The number of the first item, or of the next one if there is none.
    pub(super) fn first(&self) -> u64 {
        self.next - self.items.len() as u64
    }

    fn is_full(&self) -> bool {
        self.bytes >= CHANNEL_BYTES
    }
}

impl Channels {
    /// Appends an item, whether or not the channel is full.
    pub(crate) fn send(&mut self, to: GroupNumber, item: Kind, context: &mut Context<'_>) {
        let end = self.append(to, Arc::new(Item(item)));
        context.events.push(Event::Appended { to, end });
    }

    /// Returns the number after the item.
    pub(super) fn append(&mut self, to: GroupNumber, item: Arc<Item>) -> u64 {
        if let Some(task) = item.move_task() {
            *self.moving.entry(task).or_default() += 1;
        }
        let channel = self.outgoing.entry(to).or_default();
        channel.bytes += item.size_bytes();
        channel.items.insert(channel.next, item);
        channel.next += 1;
        channel.next
    }

    /// Removes the first item, if its number is less than `end`.
    fn remove_before(&mut self, to: GroupNumber, end: u64) -> Option<(u64, Arc<Item>)> {
        let channel = self.outgoing.get_mut(&to)?;
        let number = channel.first();
        if number >= end && !is_planted(Bug::ChannelSkips) {
            return None;
        }
        let item = channel.items.remove(&number)?;
        channel.bytes -= item.size_bytes();
        if let Some(Entry::Occupied(mut count)) = item.move_task().map(|it| self.moving.entry(it)) {
            *count.get_mut() -= 1;
            if *count.get() == 0 {
                count.remove();
            }
        }
        Some((number, item))
    }

    pub(crate) fn is_full(&self, to: GroupNumber) -> bool {
        self.outgoing.get(&to).is_some_and(Outgoing::is_full)
    }

    pub(crate) fn is_any_full(&self) -> bool {
        self.outgoing.values().any(Outgoing::is_full)
    }

    /// Whether letters may leave for this dead-letter queue of another group.
    pub(crate) fn takes_dead_letters(&self, to: GroupNumber, queue: &QueueKey) -> bool {
        !self.is_full(to) && !self.missing.contains(queue)
    }

    pub(crate) fn note_found(&mut self, queue: &QueueKey) {
        self.missing.remove(queue);
    }

    /// A new redrive policy shows that its dead-letter queue exists, since its group was asked just before.
    pub(crate) fn note_changes(&mut self, changes: &AttributeChanges) {
        if let Some(Change::Set(policy)) = &changes.redrive_policy {
            self.note_found(&policy.dead_letter_queue);
        }
    }

    /// The messages of a move task that have left and are not acknowledged.
    pub(crate) fn under_way(&self, task: MoveTaskId) -> u64 {
        self.moving.get(&task).copied().unwrap_or(0)
    }

    /// A queue was purged, and continues with this key.
    pub(crate) fn note_purge(&mut self, queue: QueueId, next: MessageKey) {
        if self.len() > 0 {
            self.purged_below.insert(queue, next);
        }
    }

    pub(crate) fn forget_queue(&mut self, queue: QueueId) {
        self.purged_below.remove(&queue);
    }

    /// The number of items in all channels.
    pub(crate) fn len(&self) -> u64 {
        let channels = self.outgoing.values();
        channels.map(|channel| channel.items.len() as u64).sum()
    }

    pub(crate) fn content_places(&self) -> impl Iterator<Item = ContentPlace> + '_ {
        let items = self.outgoing.values().flat_map(|it| it.items.iter());
        items.map(|(_, item)| item.content())
    }
}

impl State {
    /// What the leader sends to a group next; `None` if the channel is empty.
    pub fn next_delivery(&self, to: GroupNumber) -> Option<Delivery<ContentPlace>> {
        let channel = self.channels.outgoing.get(&to)?;
        let (mut bytes, mut items) = (0, Vec::new());
        for (_, item) in channel.items.iter() {
            items.push((Arc::clone(item), Some(item.content())));
            bytes += item.size_bytes();
            if bytes >= limit(Limit::BytesInADelivery, DELIVERY_BYTES) {
                break;
            }
        }
        (!items.is_empty()).then(|| Delivery {
            from: self.channels.group,
            to,
            rules: self.cluster.rules,
            first: channel.first(),
            items,
        })
    }

    /// The number of items that a group has acknowledged.
    pub fn acknowledged_by(&self, group: GroupNumber) -> u64 {
        self.channels
            .outgoing
            .get(&group)
            .map_or(0, Outgoing::first)
    }

    /// The number of messages that wait in channels to other groups.
    pub fn messages_in_channels(&self) -> u64 {
        self.channels.len()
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
            match &item.0 {
                Kind::DeadLetter(transfer) if is_refused(0) => {
                    self.put_back(transfer, context);
                    self.channels.missing.insert(QueueKey::clone(&transfer.to));
                }
                Kind::DeadLetter(_) => {}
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
                        let (it, ordinal) = (it.borrowed(), fan_out.next_ordinal());
                        self.redirect_copy(published, it, ordinal, &mut fan_out, context);
                    }
                    fan_out.send(&mut self.channels, context);
                }
            }
        }
        if self.channels.len() == 0 {
            self.channels.purged_below = PagedMap::default();
        }
    }

    /// Returns a refused message to its place, unless its queue was purged or deleted since it left.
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
