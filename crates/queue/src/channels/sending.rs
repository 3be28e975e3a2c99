//! The sending end of channels: items are appended, read for a delivery, and removed when they are acknowledged.
//!
//! The [glossary](crate#glossary) explains *channel*, *queue group* and *spread queue*.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;

use zonemq_bug_injection::{Limit, limit};

use super::Outgoing;
use super::item::{Item, Kind, Transfer};
use super::protocol::{Acknowledgement, Delivery, Reason, Refusal};
use crate::collections::paged_map::PagedMap;
use crate::command::Event;
use crate::ids::{GroupId, QueueKey, TopicKey};
use crate::message::ContentLocation;
use crate::state::{Context, State};
use crate::topics::fan_out::FanOut;
use crate::topics::report::Rejection;

/// A delivery takes no further item once it has this size.
const DELIVERY_BYTES: usize = 1 << 20;

impl State {
    /// Appends an item to a channel, whether or not it is full.
    pub(crate) fn send_item(&mut self, to: GroupId, kind: Kind, context: &mut Context<'_>) {
        let appended_at = self.clock.wall();
        let end = self.channels.append(to, Arc::new(Item { kind, appended_at }));
        context.events.push(Event::Appended { to, end });
    }

    /// The next delivery to the group `to`, or `None` if no item waits. Items below the number `accepted_below` are
    /// left out: the leader knows that the receiver took them all, although the acknowledgement is not in this group's
    /// log yet.
    pub fn next_delivery(&self, to: GroupId, accepted_below: u64) -> Option<Delivery<ContentLocation>> {
        let channel = self.channels.outgoing.get(&to)?;
        let first = channel.first().max(accepted_below);
        let mut bytes = 0;
        let mut items = Vec::new();
        // A group without disk space takes a delivery only if it has no messages. So if the first item is a change of a
        // spread queue, the delivery ends before the next message.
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
        self.channels.outgoing.get(&group).map_or(0, Outgoing::first)
    }

    /// The number of messages that wait in channels to other groups.
    pub fn messages_in_channels(&self) -> u64 {
        self.channels.messages()
    }

    /// The dead-letter queues in other groups that have refused a dead letter, each with a flag that says whether a
    /// queue of this group still uses it. The leader regularly checks whether the used queues exist again, and removes
    /// the unused queues from this list.
    pub fn missing_dead_letter_queues(&self) -> impl Iterator<Item = (&QueueKey, bool)> {
        let missing = self.channels.missing.iter();
        missing.map(|queue| (queue, self.catalog.is_dead_letter_queue(queue)))
    }

    /// The dead-letter queues of subscriptions that may get a published message when this acknowledgement is applied,
    /// each with the topic.
    pub(crate) fn dead_letter_queues_for<'s>(
        &'s self,
        acknowledgement: &'s Acknowledgement,
    ) -> impl Iterator<Item = (&'s TopicKey, &'s QueueKey)> {
        let channel = self.channels.outgoing.get(&acknowledgement.by);
        acknowledgement.refused.iter().filter_map(move |refusal| {
            let Kind::Published(published, recipients) = &channel?.items.get(&refusal.item)?.kind else {
                return None;
            };
            let topic = &*published.topic;
            let to = recipients.get(refusal.recipient as usize)?;
            Some((topic, self.topics.dead_letter_queue(topic, to.subscription)?))
        })
    }

    /// Removes the acknowledged items from their channel. A repeated acknowledgement finds none, and so has no effect.
    pub(super) fn acknowledge(&mut self, acknowledgement: &Acknowledgement, context: &mut Context<'_>) {
        let mut fan_out = FanOut::after(0);
        while let Some((number, item)) = self.channels.remove_before(acknowledgement.by, acknowledgement.end) {
            let refused = &acknowledgement.refused[acknowledgement.refused.partition_point(|it| it.item < number)..];
            let refused = &refused[..refused.partition_point(|it| it.item == number)];
            self.complete_item(&item, refused, &mut fan_out, context);
        }
        if self.channels.len() == 0 {
            self.channels.first_key_after_purge = PagedMap::default();
        }
    }

    /// Completes an acknowledged item. A message that was passed on goes to its owner. A refused message returns to its
    /// queue or, if it was published, goes to the dead-letter queue of its subscription. It is dropped if that is not
    /// possible.
    fn complete_item(&mut self, item: &Item, refused: &[Refusal], fan_out: &mut FanOut, context: &mut Context<'_>) {
        let owner = |state: &State| state.directory().owner_of(item.group());
        match &item.kind {
            Kind::Copy(_) => {}
            Kind::DeadLetter(_) | Kind::Moved(..) if refused.iter().any(|it| it.reason == Reason::PassedOn) => {
                self.send_item(owner(self), item.kind.clone(), context);
            }
            Kind::DeadLetter(transfer) => {
                if !refused.is_empty() {
                    self.put_back(transfer, context);
                    self.channels.missing.insert(QueueKey::clone(&transfer.to));
                }
            }
            Kind::Moved(transfer, task) => {
                if !refused.is_empty() {
                    self.put_back(transfer, context);
                }
                if let Some(task) = task {
                    self.move_tasks.settle(&transfer.from, *task, !refused.is_empty());
                }
            }
            Kind::Published(published, recipients) => {
                let refused_recipients: BTreeSet<u32> = refused.iter().map(|it| it.recipient).collect();
                for (_, to) in (0..).zip(recipients).filter(|(at, _)| !refused_recipients.contains(at)) {
                    fan_out.note_taken(to);
                }
                for refusal in refused {
                    let Some(to) = recipients.get(refusal.recipient as usize) else {
                        continue;
                    };
                    let why = match refusal.reason {
                        Reason::PassedOn => {
                            fan_out.add_remote(owner(self), published, to.clone());
                            continue;
                        }
                        Reason::Duplicate => {
                            fan_out.note_duplicate(to);
                            continue;
                        }
                        Reason::Denied => Rejection::Denied,
                        Reason::Rejected => Rejection::Unknown,
                    };
                    let ordinal = fan_out.next_ordinal();
                    if !self.redirect_copy(published, to, why, ordinal, fan_out, context) {
                        let queue = Arc::clone(&to.queue);
                        context.events.push(Event::Dropped { queue, is_copy: true });
                    }
                }
                fan_out.report(&published.topic, published.id, None, context);
                self.send_copies(fan_out, context);
            }
        }
    }

    /// Returns a refused message to its position, unless its queue was purged or deleted since it left.
    fn put_back(&mut self, transfer: &Transfer, context: &mut Context<'_>) {
        let now = self.clock.now();
        let first_key_after_purge = self.channels.first_key_after_purge.get(&transfer.from_id);
        if first_key_after_purge.is_none_or(|first| transfer.message.key() >= *first)
            && let Ok(partition) = self.maintained_partition(&transfer.from, context)
            && partition.queue == transfer.from_id
        {
            partition.messages.put_back(now, transfer.message.clone());
            context.report_visible(&transfer.from, partition.messages.take_became_receivable());
        } else {
            let queue = Arc::clone(&transfer.to);
            context.events.push(Event::Dropped { queue, is_copy: false });
        }
    }
}
