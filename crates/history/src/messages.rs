//! The history of each message: how it was sent, delivered and deleted. Messages are identified by their bodies,
//! because their ids can change.

use std::collections::{BTreeMap, BTreeSet};

use crate::event::{Accepted, Delivery, NewMessage, Operation, Outcome, Settings};
use crate::history::{Call, End, History};

/// All messages of a history, and the calls that affect them.
pub(crate) struct Messages<'h> {
    pub(crate) history: &'h History,
    pub(crate) by_body: BTreeMap<&'h str, Message<'h>>,
    /// All deletes by receipt handle.
    pub(crate) deletes: BTreeMap<&'h str, Vec<Delete<'h>>>,
    pub(crate) purges: Vec<QueueCall<'h>>,
    pub(crate) moves: Vec<Move<'h>>,
    pub(crate) advances: Vec<(&'h Call, u64)>,
    /// Receives with an unknown result.
    pub(crate) lost_receives: Vec<QueueCall<'h>>,
    /// Successful receives that were open for longer than the visibility timeout that they would give a message.
    pub(crate) slow_receives: Vec<SlowReceive<'h>>,
    /// Changes of the visibility timeout by receipt handle.
    pub(crate) changes: BTreeMap<&'h str, Vec<&'h Call>>,
    /// The sends that have a deduplication id, by their queue and that id.
    by_deduplication_id: BTreeMap<(&'h str, &'h str), Vec<Send<'h>>>,
    /// The queues in which the field `published` tells publishes from direct sends.
    with_marked_publishes: BTreeSet<&'h str>,
}

/// A receive that may have taken messages which became visible again before its response.
pub(crate) struct SlowReceive<'h> {
    pub(crate) call: &'h Call,
    pub(crate) queue: &'h str,
    /// The earliest time at which such a message can have become visible again.
    pub(crate) expires_from: u64,
}

/// A message.
#[derive(Default)]
pub(crate) struct Message<'h> {
    /// The attempts to send the message. There are several if a client retried with the same deduplication id.
    pub(crate) sends: Vec<Send<'h>>,
    pub(crate) deliveries: Vec<Delivered<'h>>,
}

/// An attempt to send a message.
#[derive(Clone, Copy)]
pub(crate) struct Send<'h> {
    pub(crate) call: &'h Call,
    pub(crate) queue: &'h str,
    pub(crate) message: &'h NewMessage,
    /// The response; `None` if it is unknown or the request failed.
    pub(crate) accepted: Option<&'h Accepted>,
    pub(crate) is_refused: bool,
}

/// A delivery of a message.
#[derive(Clone, Copy)]
pub(crate) struct Delivered<'h> {
    pub(crate) call: &'h Call,
    pub(crate) queue: &'h str,
    pub(crate) delivery: &'h Delivery,
    pub(crate) visibility_micros: u64,
    /// Whether the receive had an attempt id, so that it can be repeated.
    pub(crate) is_attempt: bool,
    /// The message's position in the response.
    pub(crate) position: usize,
}

/// A delete with one receipt handle.
#[derive(Clone, Copy)]
pub(crate) struct Delete<'h> {
    pub(crate) call: &'h Call,
    /// Whether the response confirmed the delete.
    pub(crate) is_acknowledged: bool,
}

/// A move task that was started, or may have been.
#[derive(Clone, Copy)]
pub(crate) struct Move<'h> {
    pub(crate) call: &'h Call,
    pub(crate) source: &'h str,
    /// The destination; by default, the queues from which the messages came.
    pub(crate) destination: Option<&'h str>,
}

/// A call that affects a whole queue.
#[derive(Clone, Copy)]
pub(crate) struct QueueCall<'h> {
    pub(crate) call: &'h Call,
    pub(crate) queue: &'h str,
}

impl<'h> Messages<'h> {
    pub(crate) fn of(history: &'h History) -> Messages<'h> {
        let mut messages = Messages {
            history,
            by_body: BTreeMap::new(),
            deletes: BTreeMap::new(),
            purges: Vec::new(),
            moves: Vec::new(),
            advances: Vec::new(),
            lost_receives: Vec::new(),
            slow_receives: Vec::new(),
            changes: BTreeMap::new(),
            by_deduplication_id: BTreeMap::new(),
            with_marked_publishes: BTreeSet::new(),
        };
        for call in history.calls() {
            messages.add(call);
        }
        messages
    }

    fn add(&mut self, call: &'h Call) {
        match &call.operation {
            Operation::Send { queue, messages: sent } => self.add_sends(call, queue, sent),
            Operation::Receive { queue, visibility_millis, attempt, .. } => {
                let settings = self.history.settings(queue);
                let visibility = visibility_millis.unwrap_or(settings.visibility_millis);
                let queue_call = QueueCall { call, queue };
                self.add_receive(queue_call, visibility * 1000, attempt.is_some());
            }
            Operation::Delete { handles, .. } => {
                for (position, handle) in handles.iter().enumerate() {
                    let is_refused = match &call.end {
                        End::Ok(Outcome::Deleted { refusals }) => refusals.get(position).is_some_and(Option::is_some),
                        End::Ok(_) | End::Unknown => false,
                        End::Failed(_) => true,
                    };
                    if !is_refused {
                        let is_acknowledged = matches!(call.end, End::Ok(_));
                        let delete = Delete { call, is_acknowledged };
                        self.deletes.entry(handle).or_default().push(delete);
                    }
                }
            }
            Operation::ChangeVisibility { handle, .. } if call.may_have_effect() => {
                self.changes.entry(handle).or_default().push(call);
            }
            Operation::Purge { queue } if call.may_have_effect() => {
                self.purges.push(QueueCall { call, queue });
            }
            Operation::StartMove { source, destination } if call.may_have_effect() => {
                self.moves.push(Move { call, source, destination: destination.as_deref() });
            }
            Operation::AdvanceClock { millis } if call.may_have_effect() => {
                self.advances.push((call, *millis));
            }
            Operation::CreateQueue { .. }
            | Operation::ChangeVisibility { .. }
            | Operation::Purge { .. }
            | Operation::StartMove { .. }
            | Operation::AdvanceClock { .. }
            | Operation::Spread { .. }
            | Operation::Change { .. }
            | Operation::Probe { .. } => {}
        }
    }

    fn add_sends(&mut self, call: &'h Call, queue: &'h str, sent: &'h [NewMessage]) {
        for (position, message) in sent.iter().enumerate() {
            let (accepted, is_refused) = match &call.end {
                End::Ok(Outcome::Sent { messages }) => match messages.get(position) {
                    Some(Ok(accepted)) => (Some(accepted), false),
                    Some(Err(_)) | None => (None, true),
                },
                End::Ok(_) | End::Unknown => (None, false),
                End::Failed(_) => (None, true),
            };
            if message.published {
                self.with_marked_publishes.insert(queue);
            }
            let attempt = Send { call, queue, message, accepted, is_refused };
            if let Some(id) = &message.deduplication_id {
                let sends = self.by_deduplication_id.entry((queue, id)).or_default();
                sends.push(attempt);
            }
            let message = self.by_body.entry(&message.body).or_default();
            message.sends.push(attempt);
        }
    }

    fn add_receive(&mut self, queue_call: QueueCall<'h>, visibility_micros: u64, is_attempt: bool) {
        match &queue_call.call.end {
            End::Ok(Outcome::Received { messages }) => {
                let QueueCall { call, queue } = queue_call;
                let expires_from = call.invoked_at + visibility_micros;
                if expires_from < call.ended_at {
                    self.slow_receives.push(SlowReceive { call, queue, expires_from });
                }
                for (position, delivery) in messages.iter().enumerate() {
                    let delivered = Delivered { call, queue, delivery, visibility_micros, is_attempt, position };
                    let message = self.by_body.entry(&delivery.body).or_default();
                    message.deliveries.push(delivered);
                }
            }
            End::Ok(_) | End::Failed(_) => {}
            End::Unknown => self.lost_receives.push(queue_call),
        }
    }

    /// Whether a send stands for a publish. All sends to a subscribed queue do, unless some are marked.
    pub(crate) fn is_published(&self, send: &Send<'_>) -> bool {
        if self.with_marked_publishes.contains(send.queue) {
            send.message.published
        } else {
            self.settings(send.queue).subscribed
        }
    }

    /// The sends with the same queue and deduplication id as `send`, including `send` itself, and their messages.
    pub(crate) fn sharing_id_with(&self, send: &Send<'h>) -> impl Iterator<Item = (&Message<'h>, &Send<'h>)> {
        let id = send.message.deduplication_id.as_deref();
        let sends = id.and_then(|id| self.by_deduplication_id.get(&(send.queue, id)));
        sends.into_iter().flatten().map(|it| (&self.by_body[it.message.body.as_str()], it))
    }

    /// Deletes of this delivery that succeeded, or may have.
    pub(crate) fn deletes_of(&self, delivered: &Delivered<'h>) -> &[Delete<'h>] {
        let handle = delivered.delivery.handle.as_str();
        self.deletes.get(handle).map_or(&[], Vec::as_slice)
    }

    /// Whether a delete of the message was requested before this time.
    pub(crate) fn may_be_deleted_before(&self, message: &Message<'h>, time: u64) -> bool {
        message.deliveries.iter().any(|delivered| {
            let mut deletes = self.deletes_of(delivered).iter();
            deletes.any(|delete| delete.call.invoked_at < time)
        })
    }

    /// Whether a purge that was requested before `until` may have deleted messages that were sent after `since`.
    pub(crate) fn may_be_purged(&self, queue: &str, since: u64, until: u64) -> bool {
        self.purges
            .iter()
            .any(|purge| purge.queue == queue && purge.call.logged_by >= since && purge.call.invoked_at < until)
    }

    /// Whether a move task that was requested before this time may have added messages to a queue.
    pub(crate) fn may_be_moved_to(&self, queue: &str, until: u64) -> bool {
        let mut moves = self.moves.iter();
        moves.any(|it| it.destination.is_none_or(|to| to == queue) && it.call.invoked_at < until)
    }

    /// A queue, and all queues that its messages can reach as dead letters or by move tasks.
    pub(crate) fn reachable_from(&self, queue: &str) -> Vec<String> {
        let mut queues = vec![queue.to_owned()];
        let mut visited = 0;
        while let Some(from) = queues.get(visited).cloned() {
            let moves = self.moves.iter().filter(|it| it.source == from);
            let moved_to = moves.filter_map(|it| it.destination.map(str::to_owned));
            let dead_letters = self.settings(&from).dead_letters.map(|it| it.queue);
            for to in moved_to.chain(dead_letters) {
                if !queues.contains(&to) {
                    queues.push(to);
                }
            }
            visited += 1;
        }
        queues
    }

    /// Microseconds by which queue time may have been advanced between these times.
    pub(crate) fn advanced_between(&self, since: u64, until: u64) -> u64 {
        let within = self.advances.iter().filter(|(call, _)| call.ended_at >= since && call.invoked_at <= until);
        within.map(|(_, millis)| millis * 1000).sum()
    }

    pub(crate) fn settings(&self, queue: &str) -> Settings {
        self.history.settings(queue)
    }
}

impl<'h> Send<'h> {
    /// The id that the message has in its queue, if the response contains it.
    pub(crate) fn message_id(&self) -> Option<&'h str> {
        let accepted = self.accepted.filter(|_| !self.message.published)?;
        Some(&accepted.message_id)
    }
}

impl<'h> Message<'h> {
    /// The first acknowledged send.
    pub(crate) fn acknowledged(&self) -> Option<&Send<'h>> {
        self.sends.iter().find(|send| send.accepted.is_some())
    }

    /// The start of the first attempt to send the message, before which it cannot have been received.
    pub(crate) fn first_tried_at(&self) -> Option<u64> {
        self.sends.iter().map(|send| send.call.invoked_at).min()
    }
}
