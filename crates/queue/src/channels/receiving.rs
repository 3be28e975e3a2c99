//! The receiving end of channels: each item is offered to its queues once, however often it is delivered.

use zonemq_bug_injection::{Bug, is_injected};

use super::item::{Item, Kind};
use super::protocol::{Acknowledgement, Delivery, Refusal};
use crate::command::Outcome;
use crate::message::{ContentLocation, LoggedMessage};
use crate::state::{Context, State};
use crate::topics::fan_out::FanOut;
use crate::topics::published::Published;

impl State {
    pub(crate) fn take_delivery(
        &mut self,
        delivery: &Delivery,
        context: &mut Context<'_>,
    ) -> Outcome<ContentLocation> {
        while self.cluster.rules < delivery.rules {
            self.raise_rules(self.cluster.rules.next());
        }
        let known = self.channels.incoming.remove(&delivery.from);
        let mut channel = known.unwrap_or_default();
        let is_forgotten = is_injected(Bug::RefusalForgotten);
        channel
            .refused
            .retain(|refusal| refusal.item >= delivery.first && !is_forgotten);
        let mut fan_out = FanOut::after(context.logged.len());
        let mut logged = context.logged.iter();
        let mut end = delivery.first;
        for (item, content) in &delivery.items {
            let logged = content.as_ref().and_then(|_| logged.next());
            let is_later =
                item.appended_at > channel.latest && !is_injected(Bug::NumbersReusedAfterRecovery);
            if end >= channel.next || is_later || is_injected(Bug::ChannelRepeats) {
                if end < channel.next {
                    channel.refused.retain(|refusal| refusal.item < end);
                }
                channel.next = end.saturating_add(1);
                channel.latest = channel.latest.max(item.appended_at);
                let refused = match logged {
                    Some(logged) => self.take_item(item, *logged, &mut fan_out, context),
                    None => (0..item.recipients()).collect(),
                };
                let refusal = |recipient| Refusal {
                    item: end,
                    recipient,
                };
                channel.refused.extend(refused.into_iter().map(refusal));
            }
            end = end.saturating_add(1);
        }
        let refused = channel.refused.iter().take_while(|it| it.item < end);
        let refused = refused.copied().collect();
        self.channels.incoming.insert(delivery.from, channel);
        Outcome::Delivered(Box::new(Acknowledgement {
            by: delivery.to,
            end,
            refused,
        }))
    }

    /// Returns the positions of the recipients that refuse it.
    fn take_item(
        &mut self,
        item: &Item,
        logged: LoggedMessage,
        fan_out: &mut FanOut,
        context: &mut Context<'_>,
    ) -> Vec<usize> {
        let added = match &item.kind {
            Kind::DeadLetter(transfer) => {
                let letter = [transfer.message.clone().stored_at(logged.content)];
                self.add_dead_letters(&transfer.from, &transfer.to, letter, context)
            }
            Kind::Moved(transfer, _) => {
                let message = transfer.message.clone().stored_at(logged.content);
                let (from, to) = (&transfer.from, &transfer.to);
                self.add_moved(from, to, message, logged.identity, context)
            }
            Kind::Published(published, recipients) => {
                let published = Published {
                    content: logged.content,
                    ..published.clone()
                };
                let positions = 0..recipients.len();
                let refused = positions.filter(|at| {
                    let (to, ordinal) = (&recipients[*at], fan_out.next_ordinal());
                    self.add_copy(&published, to, ordinal, context).is_none()
                });
                return refused.collect();
            }
        };
        added.map_or_else(|_| vec![0], |()| Vec::new())
    }
}
