//! Fan-out: adds a *copy* of a published message to the queue of each subscription, in this Raft group or through a
//! channel.
//!
//! In each Raft group, all copies of the same text refer to one content in the log. A copy that its queue rejects goes
//! to the dead-letter queue of the subscription, and is dropped if there is none or if that rejects it too. The copies
//! of a text for one other group are collected into one item of its channel.
//!
//! The [glossary](crate#glossary) explains *channel*, *home*, *partition* and *queue group*.

use std::collections::BTreeMap;
use std::sync::Arc;

use zonemq_bug_injection::{Bug, is_injected};

use crate::channels::item::Kind;
use crate::cluster::rules::RulesVersion;
use crate::command::Event;
use crate::ids::{GroupId, MessageId, QueueKey, SubscriptionId, TopicKey};
use crate::message::{ContentLocation, LoggedMessage};
use crate::messages::deduplication::DeduplicationKey;
use crate::messages::identity::Identity;
use crate::messages::partition::Partition;
use crate::state::{Context, State};
use crate::time::{Millis, Seconds};
use crate::topics::published::{Published, Recipient};
use crate::topics::report::{CopyResult, DeliveryReport, Publish, Rejection};

/// How a queue has responded to a message that was offered to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Offered {
    /// The queue has added the message.
    Taken,
    /// The FIFO queue has dropped the copy of a published message as a duplicate.
    Duplicate,
    /// The queue's access policy denies the topic of a published message.
    Denied,
    /// The queue does not exist, or does not accept the message.
    Rejected,
    /// The message must go to the queue's partition in this other Raft group.
    PassedOn(GroupId),
}

/// The state of the fan-out of one command, while it makes the copies of its messages.
pub(crate) struct FanOut {
    /// The ordinal for the ids of the next copy.
    copies: usize,
    /// The current message's copies for other groups, by group and content. A message with alternative texts has
    /// several contents.
    remote: BTreeMap<(GroupId, ContentLocation), (Published, Vec<Recipient>)>,
    /// The results of the current message's copies so far.
    results: Vec<(SubscriptionId, CopyResult)>,
}

impl FanOut {
    /// Begins the fan-out of a command with this many messages. The ordinals of the copies begin after those of the
    /// messages, whose ids may be derived from their ordinals as well.
    pub(crate) fn after(messages: usize) -> FanOut {
        FanOut { copies: messages, remote: BTreeMap::new(), results: Vec::new() }
    }

    /// Notes a copy of the current message for the channel to a group.
    pub(crate) fn add_remote(&mut self, group: GroupId, published: &Published, to: Recipient) {
        let copies = self.remote.entry((group, published.content));
        let (_, recipients) = copies.or_insert_with(|| (published.clone(), Vec::new()));
        recipients.push(to);
    }

    pub(super) fn note(&mut self, subscription: SubscriptionId, result: CopyResult) {
        self.results.push((subscription, result));
    }

    /// Notes that a queue has taken its copy. A copy in an outbox gets no result yet, since its HTTP endpoint is still
    /// to be called.
    pub(crate) fn note_taken(&mut self, recipient: &Recipient) {
        if recipient.is_last_resort {
            self.note(recipient.subscription, CopyResult::DeadLettered);
        } else if !recipient.queue.is_outbox() {
            self.note(recipient.subscription, CopyResult::Delivered);
        }
    }

    /// Notes that a FIFO queue has dropped its copy as a duplicate.
    pub(crate) fn note_duplicate(&mut self, recipient: &Recipient) {
        let result = CopyResult::Duplicate(Arc::clone(&recipient.queue));
        self.note(recipient.subscription, result);
    }

    /// Reports the results of the current message.
    pub(crate) fn report(
        &mut self,
        topic: &Arc<TopicKey>,
        message: MessageId,
        published: Option<Publish>,
        context: &mut Context<'_>,
    ) {
        context.events.push(Event::FannedOut(Box::new(DeliveryReport {
            topic: Arc::clone(topic),
            message,
            published,
            results: std::mem::take(&mut self.results),
        })));
    }

    /// The ordinal from which the ids of the next copy are derived.
    pub(crate) fn next_ordinal(&mut self) -> usize {
        self.copies += 1;
        self.copies - 1
    }
}

impl State {
    /// Appends the copies of the current message to their channels.
    pub(crate) fn send_copies(&mut self, fan_out: &mut FanOut, context: &mut Context<'_>) {
        for ((to, _), (published, recipients)) in std::mem::take(&mut fan_out.remote) {
            self.send_item(to, Kind::Published(published, recipients), context);
        }
    }

    /// Adds a copy to its queue, or notes it for the channel to that queue's group. If the queue is deleted or rejects
    /// the copy, it goes to the subscription's dead-letter queue. Returns `false` if no queue gets it.
    pub(crate) fn offer_copy(
        &mut self,
        published: &Published,
        to: Recipient,
        ordinal: usize,
        fan_out: &mut FanOut,
        context: &mut Context<'_>,
    ) -> bool {
        // If this group is the queue's home, `add_copy` decides, because a home looks for duplicates before it passes a
        // message on.
        let next =
            (!self.is_home_of(&to.queue)).then(|| self.next_group_of(&to.queue, published.message_group.as_deref()));
        let offered = match next.flatten() {
            Some(group) => Offered::PassedOn(group),
            None => self.add_copy(published, &to, ordinal, context),
        };
        match offered {
            Offered::Taken => fan_out.note_taken(&to),
            Offered::Duplicate => fan_out.note_duplicate(&to),
            Offered::PassedOn(group) => fan_out.add_remote(group, published, to),
            Offered::Rejected | Offered::Denied => {
                let why = match self.partitions.find(&to.queue) {
                    _ if offered == Offered::Denied => Rejection::Denied,
                    Ok(_) => Rejection::TooLarge,
                    Err(_) => Rejection::NoQueue,
                };
                return self.redirect_copy(published, &to, why, ordinal, fan_out, context);
            }
        }
        true
    }

    /// Offers a refused copy to the dead-letter queue of its subscription. Returns `false` if no queue gets it.
    pub(crate) fn redirect_copy(
        &mut self,
        published: &Published,
        refused_by: &Recipient,
        why: Rejection,
        ordinal: usize,
        fan_out: &mut FanOut,
        context: &mut Context<'_>,
    ) -> bool {
        let topic = &published.topic;
        let subscription = refused_by.subscription;
        let queue = self.topics.dead_letter_queue(topic, subscription).cloned();
        if !refused_by.is_last_resort {
            fan_out.note(subscription, CopyResult::Rejected(Arc::clone(&refused_by.queue), why));
        }
        let Some(queue) = queue.filter(|_| !refused_by.is_last_resort) else {
            fan_out.note(subscription, CopyResult::Dropped);
            return false;
        };
        let to = Recipient { queue: Arc::new(queue), is_last_resort: true, ..*refused_by };
        self.offer_copy(published, to, ordinal, fan_out, context)
    }

    /// Offers a copy to the partition in this group.
    pub(crate) fn add_copy(
        &mut self,
        published: &Published,
        to: &Recipient,
        ordinal: usize,
        context: &mut Context<'_>,
    ) -> Offered {
        let decisions = context.decisions;
        if decisions.is_some_and(|it| it.denies(&published.topic, &to.queue)) {
            return Offered::Denied;
        }
        let offered = self.try_copy(published, to, ordinal, context);
        if offered == Some(Offered::Duplicate) {
            let queue = QueueKey::clone(&to.queue);
            context.events.push(Event::Deduplicated { queue });
        }
        offered.unwrap_or(Offered::Rejected)
    }

    /// Like [`add_copy`](Self::add_copy), but returns `None` if the queue does not exist or rejects the message.
    fn try_copy(
        &mut self,
        published: &Published,
        to: &Recipient,
        ordinal: usize,
        context: &mut Context<'_>,
    ) -> Option<Offered> {
        let clock = self.clock;
        let rules = self.cluster.rules;
        let now = clock.now();
        let owner = self.passes_on(&to.queue, published.message_group.as_deref());
        let partition = self.maintained_partition(&to.queue, context).ok()?;
        if published.size_bytes > partition.attributes.maximum_message_size as usize {
            return None;
        }
        if let Some(owner) = owner {
            let is_duplicate = partition.is_duplicate(published)?;
            return Some(if is_duplicate { Offered::Duplicate } else { Offered::PassedOn(owner) });
        }
        let copy = LoggedMessage {
            identity: Identity::derived(context.nonce, context.ordinal, ordinal),
            content: published.content,
        };
        let envelope_of = to.has_envelope.then_some(to.subscription);
        if !partition.accept_copy(now, published, copy, envelope_of, rules)? {
            return Some(Offered::Duplicate);
        }
        let visible = partition.messages.take_became_receivable();
        context.report_published(to, copy.identity.id, published.id, visible);
        let delay = partition.attributes.delay;
        if delay > Seconds(0) {
            context.report_visible_at(&to.queue, clock.stamp_of(now + delay));
        }
        Some(Offered::Taken)
    }
}

impl Partition {
    /// Whether the message is a duplicate in this FIFO queue. `None` if the queue rejects it.
    fn is_duplicate(&self, published: &Published) -> Option<bool> {
        let fifo = self.attributes.fifo?;
        let group = published.message_group.as_deref();
        let key = DeduplicationKey::of(fifo, group, published.deduplication.clone()?);
        let deduplication = &self.deduplication;
        Some(deduplication.find(published.at, &key).is_some() && !deduplication.is_used_again(published.at, &key))
    }

    /// Adds the message, or returns `false` if it is a duplicate in a FIFO queue. `None` if the queue rejects it.
    fn accept_copy(
        &mut self,
        now: Millis,
        published: &Published,
        copy: LoggedMessage,
        envelope_of: Option<SubscriptionId>,
        rules: RulesVersion,
    ) -> Option<bool> {
        let group = published.message_group.as_deref();
        let delay = self.attributes.delay;
        let notification = envelope_of.map(|subscription| (published, subscription));
        let messages = &mut self.messages;
        let Some(fifo) = self.attributes.fifo else {
            // Standard queues ignore the message groups of FIFO topics.
            let group = group.filter(|_| published.deduplication.is_none());
            messages.notify(now, delay, copy, group, notification, rules);
            return Some(true);
        };
        let key = DeduplicationKey::of(fifo, group, published.deduplication.clone()?);
        // A copy from another group may have waited in its channel for any time.
        let by_publish_time = rules.deduplicate_by_publish_time() && !is_injected(Bug::DeduplicatedByArrival);
        let at = if by_publish_time { published.at } else { now };
        if self.deduplication.is_used_again(at, &key) {
            // This copy is so late that a message published five minutes after it has already used the same id. The
            // copy is no duplicate, and must not replace that message in the deduplication memory.
            messages.notify(now, delay, copy, group, notification, rules);
        } else if self.deduplication.find(at, &key).is_none() {
            let number = messages.notify(now, delay, copy, group, notification, rules);
            self.deduplication.remember(at, key, copy.identity.id, number);
        } else {
            return Some(false);
        }
        Some(true)
    }
}
