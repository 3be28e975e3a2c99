//! The receiving end of channels: each item is offered to its queues once, however often it is delivered.
//!
//! The [glossary](crate#glossary) explains *channel*, *home*, *recovery*, *rules* and *stamp*.

use zonemq_bug_injection::{Bug, is_injected};

use super::item::{Item, Kind, Transfer};
use super::protocol::{Acknowledgement, Delivery, Reason, Refusal};
use crate::command::Outcome;
use crate::message::{ContentLocation, LoggedMessage};
use crate::state::{Context, State};
use crate::topics::fan_out::{FanOut, Offered};
use crate::topics::published::Published;

impl State {
    pub(crate) fn apply_delivery(
        &mut self,
        delivery: &Delivery,
        context: &mut Context<'_>,
    ) -> Outcome<ContentLocation> {
        while self.cluster.rules < delivery.rules {
            self.raise_rules(self.cluster.rules.next());
        }
        let existing = self.channels.incoming.remove(&delivery.from);
        let mut channel = existing.unwrap_or_default();
        let is_forgotten = is_injected(Bug::RefusalForgotten);
        channel.refused.retain(|refusal| refusal.item >= delivery.first && !is_forgotten);
        let mut fan_out = FanOut::after(context.logged.len());
        let mut logged = context.logged.iter();
        let mut item_number = delivery.first;
        for (item, content) in &delivery.items {
            let logged = content.as_ref().and_then(|_| logged.next());
            // After a recovery, the sender may use a number again. The stamp shows that such an item is new.
            let is_later = item.appended_at > channel.latest && !is_injected(Bug::NumbersReusedAfterRecovery);
            if item_number >= channel.next || is_later || is_injected(Bug::ChannelRepeats) {
                if item_number < channel.next {
                    channel.refused.retain(|refusal| refusal.item < item_number);
                }
                channel.next = item_number.saturating_add(1);
                channel.latest = channel.latest.max(item.appended_at);
                let offered = self.offer_item(item, logged.copied(), &mut fan_out, context);
                let refusals = (0..).zip(offered).filter_map(|(recipient, offered)| {
                    Some(Refusal { item: item_number, recipient, reason: self.reason_to_refuse(offered)? })
                });
                channel.refused.extend(refusals);
            }
            item_number = item_number.saturating_add(1);
        }
        debug_assert!(logged.len() == 0, "each content belongs to an item");
        let refused = channel.refused.iter().take_while(|it| it.item < item_number);
        let refused = refused.copied().collect();
        self.channels.incoming.insert(delivery.from, channel);
        Outcome::Delivered(Box::new(Acknowledgement { by: delivery.to, end: item_number, refused }))
    }

    fn reason_to_refuse(&self, offered: Offered) -> Option<Reason> {
        match offered {
            Offered::Taken => None,
            Offered::Duplicate => self.cluster.rules.acknowledge_duplicates().then_some(Reason::Duplicate),
            Offered::Denied => Some(Reason::Denied),
            Offered::Rejected => Some(Reason::Rejected),
            Offered::PassedOn(_) => Some(Reason::PassedOn),
        }
    }

    /// Offers an item to its queues, and returns how each queue has responded. `logged` is `None` if the item has no
    /// content.
    fn offer_item(
        &mut self,
        item: &Item,
        logged: Option<LoggedMessage>,
        fan_out: &mut FanOut,
        context: &mut Context<'_>,
    ) -> Vec<Offered> {
        // A message of a spread FIFO queue may belong to another group, its owner. Before rules 13, the home *forwards*
        // such a message: it accepts the message and sends it to the owner. Since rules 13, the home *passes it on*:
        // the home declines, and the sending group delivers the message to the owner.
        let must_forward = !self.cluster.rules.deliver_to_owners() || is_injected(Bug::HomeForwardsLetters);
        match (&item.kind, logged) {
            (Kind::Copy(copy), _) => {
                self.apply_copy(&copy.0, &copy.1, context);
                Vec::new()
            }
            (_, None) => item.destinations().map(|_| Offered::Rejected).collect(),
            (Kind::DeadLetter(transfer) | Kind::Moved(transfer, _), Some(logged)) => {
                let transfer =
                    Transfer { message: transfer.message.clone().stored_at(logged.content), ..transfer.clone() };
                vec![self.offer_transfer(&item.kind, transfer, logged, must_forward, context)]
            }
            (Kind::Published(published, recipients), Some(logged)) => {
                let published = Published { content: logged.content, ..published.clone() };
                let must_forward = must_forward || is_injected(Bug::OwnerNotAwaited);
                let offered =
                    recipients.iter().map(|to| match self.add_copy(&published, to, fan_out.next_ordinal(), context) {
                        Offered::PassedOn(owner)
                            if must_forward || self.channels.is_still_forwarding(owner, &to.queue, item.group()) =>
                        {
                            fan_out.add_remote(owner, &published, to.clone());
                            Offered::Taken
                        }
                        offered => offered,
                    });
                let offered = offered.collect();
                self.send_copies(fan_out, context);
                offered
            }
        }
    }

    /// Adds a dead letter or a moved message to its queue. If another group owns the message, this group normally
    /// declines it. This group sends it to the owner instead if `must_forward` is set, or if it is still relaying
    /// earlier messages of the same message group.
    fn offer_transfer(
        &mut self,
        kind: &Kind,
        transfer: Transfer,
        logged: LoggedMessage,
        must_forward: bool,
        context: &mut Context<'_>,
    ) -> Offered {
        let is_dead_letter = matches!(kind, Kind::DeadLetter(_));
        let (from, to) = (&transfer.from, &transfer.to);
        let group = transfer.message.group().unwrap_or_default();
        let added = match self.passes_on(to, transfer.message.group()) {
            Some(owner) if must_forward || self.channels.is_still_forwarding(owner, to, group) => {
                // The task belongs to the sending group, which counts the message as moved now, so it is not forwarded.
                let kind = if is_dead_letter { Kind::DeadLetter(transfer) } else { Kind::Moved(transfer, None) };
                self.send_item(owner, kind, context);
                Ok(())
            }
            Some(owner) => return Offered::PassedOn(owner),
            None if is_dead_letter => self.add_dead_letters(from, to, [transfer.message], context),
            None => self.add_moved(from, to, transfer.message, logged.identity, context),
        };
        added.map_or(Offered::Rejected, |()| Offered::Taken)
    }
}
