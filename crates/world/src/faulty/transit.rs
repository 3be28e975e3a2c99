//! The data in transit in one direction of a link, and the wake-ups of a task that waits for it.

use std::collections::VecDeque;
use std::fmt;
use std::pin::Pin;
use std::task::Context;

use tokio::time::{Instant, Sleep, sleep_until};
use zonemq_faults::LinkRule;

use super::latency::Latency;
use super::rules::SharedFaultRules;
use crate::Random;

/// Data in order, with the time at which each part arrives.
#[derive(Debug, Default)]
pub(super) struct Transit {
    packets: VecDeque<Packet>,
    bytes: usize,
    last_due: Option<Instant>,
    /// Some data was lost, so nothing after it can be delivered.
    has_lost_data: bool,
}

#[derive(Debug)]
struct Packet {
    due: Instant,
    bytes: Vec<u8>,
    taken: usize,
}

impl Transit {
    /// Whether no data is in transit and none was lost.
    pub(super) fn is_untouched(&self) -> bool {
        self.packets.is_empty() && !self.has_lost_data
    }

    pub(super) fn is_empty(&self) -> bool {
        self.packets.is_empty()
    }

    pub(super) fn has_lost_data(&self) -> bool {
        self.has_lost_data
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Adds data.
    pub(super) fn add(&mut self, bytes: Vec<u8>, rule: &LinkRule, random: &impl Random) {
        if self.has_lost_data {
            return;
        }
        let now = Instant::now();
        let mut due = now + rule.lateness(random);
        // Packets may overtake each other, but TCP delivers them in order.
        if let Some(last) = self.last_due {
            due = due.max(last);
        }
        due += rule.transmission(bytes.len());
        self.last_due = Some(due);
        self.bytes += bytes.len();
        self.packets.push_back(Packet { due, bytes, taken: 0 });
    }

    /// Loses all data in transit, and everything after it.
    pub(super) fn lose_all(&mut self) {
        self.packets.clear();
        self.bytes = 0;
        self.has_lost_data = true;
    }

    /// The first data that arrives, and when.
    pub(super) fn first(&self) -> Option<(Instant, &[u8])> {
        let packet = self.packets.front()?;
        Some((packet.due, &packet.bytes[packet.taken..]))
    }

    /// Removes this many bytes of the first data.
    pub(super) fn take(&mut self, count: usize) {
        if let Some(packet) = self.packets.front_mut() {
            packet.taken += count;
            self.bytes -= count;
            if packet.taken == packet.bytes.len() {
                self.packets.pop_front();
            }
        }
        if self.packets.is_empty() {
            self.last_due = None;
        }
    }
}

/// Wakes one half of a connection at a given time, or when the rules change.
#[derive(Default)]
pub(super) struct Wait {
    timer: Option<Pin<Box<Sleep>>>,
    change: Option<Pin<Box<dyn Future<Output = ()> + Send>>>,
}

impl fmt::Debug for Wait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Wait").finish_non_exhaustive()
    }
}

impl Wait {
    /// Watches for changes from now on. Called before the rules are read, so that no change is missed.
    pub(super) fn arm(&mut self, faults: &SharedFaultRules) {
        if self.change.is_none() {
            self.change = Some(Box::pin(faults.next_change()));
        }
    }

    /// Wakes the task at `due`, if there is such a time, and at the next change.
    pub(super) fn register(&mut self, due: Option<Instant>, context: &mut Context<'_>) {
        self.timer = due.map(|due| Box::pin(sleep_until(due)));
        let timer_is_over = self.timer.as_mut().is_some_and(|timer| timer.as_mut().poll(context).is_ready());
        let has_changed = self.change.as_mut().is_some_and(|change| change.as_mut().poll(context).is_ready());
        if has_changed {
            self.change = None;
        }
        if timer_is_over || has_changed {
            context.waker().wake_by_ref();
        }
    }
}
