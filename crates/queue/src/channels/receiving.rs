//! The receiving end of channels: each item is offered to its queues once, however often it is delivered.

use zonemq_bug_injection::{Bug, is_injected};

use super::item::{Item, Kind, Transfer};
use super::protocol::{Acknowledgement, Delivery, Refusal};
use crate::command::{CommandError, Outcome};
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
                let refused = self.take_item(item, logged.copied(), &mut fan_out, context);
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
        logged: Option<LoggedMessage>,
        fan_out: &mut FanOut,
        context: &mut Context<'_>,
    ) -> Vec<usize> {
        let added = match (&item.kind, logged) {
            (Kind::Copy(copy), _) => {
                self.take_copy(&copy.0, &copy.1, context);
                Ok(())
            }
            (_, None) => return (0..item.recipients()).collect(),
            (Kind::DeadLetter(transfer) | Kind::Moved(transfer, _), Some(logged)) => {
                let transfer = Transfer {
                    message: transfer.message.clone().stored_at(logged.content),
                    ..transfer.clone()
                };
                self.take_transfer(&item.kind, transfer, logged, context)
            }
            (Kind::Published(published, recipients), Some(logged)) => {
                let published = Published {
                    content: logged.content,
                    ..published.clone()
                };
                let positions = 0..recipients.len();
                let refused = positions.filter(|at| {
                    let (to, ordinal) = (&recipients[*at], fan_out.next_ordinal());
                    self.add_copy(&published, to, ordinal, fan_out, context)
                        .is_none()
                });
                let refused = refused.collect();
                self.send_copies(fan_out, context);
                return refused;
            }
        };
        added.map_or_else(|_| vec![0], |()| Vec::new())
    }

    /// Adds a dead letter or a moved message to its queue, or passes it on to the owner of its message group.
    fn take_transfer(
        &mut self,
        kind: &Kind,
        transfer: Transfer,
        logged: LoggedMessage,
        context: &mut Context<'_>,
    ) -> Result<(), CommandError> {
        let is_dead_letter = matches!(kind, Kind::DeadLetter(_));
        let (from, to) = (&transfer.from, &transfer.to);
        match self.passes_on(to, transfer.message.group()) {
            Some(owner) if is_dead_letter => {
                self.send_item(owner, Kind::DeadLetter(transfer), context);
            }
            // Its move task is one of the sending group, which counts it as moved now.
            Some(owner) => self.send_item(owner, Kind::Moved(transfer, None), context),
            None if is_dead_letter => {
                self.add_dead_letters(from, to, [transfer.message], context)?;
            }
            None => self.add_moved(from, to, transfer.message, logged.identity, context)?,
        }
        Ok(())
    }
}
