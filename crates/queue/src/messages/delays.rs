//! Delays of new messages.
//!
//! In a standard queue, the end of a delay is fixed when the message is sent. In a FIFO queue, the current delay of the
//! queue applies to all delayed messages (before rules 8, it was fixed as well). The messages of a FIFO queue become
//! visible in the order of arrival whatever the delay is, so only the first one has to be checked, and a change of the
//! delay updates no message.
//!
//! The [glossary](crate#glossary) explains *batch*, *rules* and *work budget*.

use std::sync::Arc;
use zonemq_bug_injection::{Bug, is_injected};

use super::visibility::Visibility;
use super::{Messages, Order, group_of};
use crate::cluster::rules::RulesVersion;
use crate::collections::memory::arc_bytes;
use crate::ids::MessageKey;
use crate::state::work_budget::WorkBudget;
use crate::time::{Millis, Seconds};

/// How a new message is delayed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Delay {
    None,
    Until(Millis),
    /// The message is hidden for the current delay of its FIFO queue, even if that changes.
    OfQueue,
}

impl Messages {
    /// Whether a change of the queue's delay also applies to messages that are already delayed.
    fn applies_new_delays(&self, rules: RulesVersion) -> bool {
        matches!(self.order, Order::Fifo { .. }) && rules.applies_new_delay_to_delayed_messages()
    }

    /// How a message that is sent now with this delay is hidden.
    pub(super) fn delay_of(&self, now: Millis, delay: Seconds, rules: RulesVersion) -> Delay {
        // Even with a delay of 0, earlier messages can still wait for maintenance in the next batches. New messages
        // must not overtake them.
        let is_behind_others = || !self.delayed_by_queue.is_empty() || self.delayed.len() > 0;
        if is_injected(Bug::DelayIgnored) {
            Delay::None
        } else if self.applies_new_delays(rules) {
            let is_delayed = delay > Seconds(0) || is_behind_others();
            if is_delayed { Delay::OfQueue } else { Delay::None }
        } else if delay == Seconds(0) {
            Delay::None
        } else {
            Delay::Until(now + delay)
        }
    }

    /// Updates the counts for a message of this message group that becomes delayed (`change` is 1), or stops being
    /// delayed (-1).
    pub(super) fn count_delayed(&mut self, group: Option<&Arc<str>>, change: i64) {
        if let Order::Fifo { order, .. } = &mut self.order {
            order.count_delayed(group_of(group.cloned()), change);
        } else if let Some(name) = group {
            if change > 0 {
                self.delayed_names.add(arc_bytes(name.len()));
            } else {
                self.delayed_names.subtract(arc_bytes(name.len()));
            }
        }
    }

    fn end_delay(&mut self, key: MessageKey, rules: RulesVersion) {
        debug_assert!(self.by_key.view(key).is_some(), "a delayed message is in the queue");
        let group = self.by_key.get(key).and_then(|it| it.group().cloned());
        self.count_delayed(group.as_ref(), -1);
        // A standard queue shares the names of message groups only among visible and in-flight messages. The group may
        // have had none when this message was sent, so the message adopts the shared name now.
        if matches!(self.order, Order::Standard(_))
            && let Some(shared) = group.and_then(|group| self.name_of(&group))
            && let Some(message) = self.by_key.get_mut(key)
        {
            message.set_group(shared);
        }
        self.make_visible(key, rules);
    }

    /// Makes messages visible whose delay has ended, as far as the work budget of the batch allows.
    pub(super) fn end_delays(&mut self, now: Millis, delay: Seconds, budget: &mut WorkBudget, rules: RulesVersion) {
        if self.applies_new_delays(rules) {
            // Messages that got a fixed delay before rules 8 now follow the delay of the queue.
            while let Some((until, key)) = self.delayed.first().copied()
                && budget.take_step()
            {
                self.delayed.remove(&(until, key));
                self.delayed_by_queue.insert(key);
                if let Some(message) = self.by_key.get_mut(key) {
                    message.set_visibility(Visibility::DelayedByQueue);
                }
            }
        }
        while let Some((until, key)) = self.delayed.first().copied()
            && until <= now
            && budget.take_step()
        {
            self.end_delay(key, rules);
        }
        while let Some((until, key)) = self.first_delayed_by_queue(delay)
            && until <= now
            && budget.take_step()
        {
            self.end_delay(key, rules);
        }
    }

    /// The first message that is hidden by the delay of the queue, and when it becomes visible.
    fn first_delayed_by_queue(&self, delay: Seconds) -> Option<(Millis, MessageKey)> {
        let key = self.delayed_by_queue.first()?;
        Some((self.by_key.view(key)?.sent_at() + delay, key))
    }

    /// When the next delay ends.
    pub(crate) fn next_delay_ends_at(&self, delay: Seconds) -> Option<Millis> {
        let delayed = self.delayed.first().map(|(until, _)| *until);
        let delayed_by_queue = self.first_delayed_by_queue(delay).map(|(until, _)| until);
        delayed.into_iter().chain(delayed_by_queue).min()
    }

    /// Whether a FIFO queue still has messages with a fixed delay from before rules 8.
    pub(super) fn has_old_delays(&self, rules: RulesVersion) -> bool {
        self.applies_new_delays(rules) && self.delayed.len() > 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::QueueKey;
    use crate::message::{ContentLocation, LoggedMessage};
    use crate::messages::identity::Identity;
    use crate::queues::attributes::QueueAttributes;
    use crate::state::skipped_time::SkippedTime;

    #[test]
    fn new_messages_do_not_overtake_messages_whose_delay_has_ended() {
        let queue = QueueKey { account: "0".to_owned(), region: "r".to_owned(), name: "q.fifo".to_owned() };
        let now = Millis(0);
        let rules = RulesVersion::NEWEST;
        let mut messages = Messages::new(&queue);
        let send = |messages: &mut Messages, delay| {
            let logged = LoggedMessage {
                identity: Identity::derived(0, 0, 0),
                content: ContentLocation { index: 1, offset: 0, length: 1 },
            };
            messages.send(now, Seconds(delay), logged, Some("g"), rules);
        };
        send(&mut messages, 900);
        let no_delay = QueueAttributes::defaults_for(&queue);
        messages.advance(now, &no_delay, &SkippedTime::default(), &mut WorkBudget::of(0), rules);
        send(&mut messages, 0);
        assert_eq!(messages.counts().delayed, 2);
        messages.advance(now, &no_delay, &SkippedTime::default(), &mut WorkBudget::of(2), rules);
        assert_eq!(messages.counts().visible, 2);
        send(&mut messages, 0);
        assert_eq!(messages.counts().visible, 3);
    }
}
