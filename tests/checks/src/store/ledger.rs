//! Tracks whether each message was sent, acknowledged, received and deleted. It uses one byte per message, and derives
//! bodies from message numbers, so it can handle many millions.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard};

const ACKNOWLEDGED: u8 = 1;
const RECEIVED: u8 = 2;
const DELETED: u8 = 4;

/// The number of random letters from which bodies are copied. It is a prime, so that bodies repeat late.
const LETTERS: usize = 65_521;

/// All messages of one queue.
#[derive(Debug)]
pub struct Ledger {
    body_bytes: usize,
    /// What bodies are made of.
    letters: String,
    next: AtomicU64,
    messages: Mutex<Messages>,
}

#[derive(Debug, Default)]
struct Messages {
    states: Vec<u8>,
    counts: Counts,
}

/// The number of messages in each state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    pub acknowledged: u64,
    /// Messages that were received at least once.
    pub received: u64,
    /// Messages with a successful delete.
    pub deleted: u64,
    /// Messages that were received after a successful delete.
    pub came_back: u64,
    /// Bodies that were never sent, or are corrupted.
    pub strange: u64,
}

impl Counts {
    /// The backlog according to the responses.
    pub fn backlog(&self) -> u64 {
        self.acknowledged.saturating_sub(self.deleted)
    }
}

/// Pseudo-random characters (Xorshift), so that disks and networks cannot compress bodies much.
fn letters() -> String {
    let mut state: u64 = 0x9e37_79b9_7f4a_7c15;
    let letter = |_| {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        char::from(b'0' + (state & 63) as u8)
    };
    (0..LETTERS).map(letter).collect()
}

impl Ledger {
    /// For messages with bodies of this size, but at least the 17 bytes that hold the number.
    pub fn new(body_bytes: usize) -> Ledger {
        Ledger { body_bytes, letters: letters(), next: AtomicU64::new(0), messages: Mutex::default() }
    }

    pub fn body_bytes(&self) -> usize {
        self.body_bytes
    }

    /// Reserves numbers for new messages.
    pub fn take(&self, count: u64) -> std::ops::Range<u64> {
        let first = self.next.fetch_add(count, Ordering::Relaxed);
        first..first + count
    }

    /// The body of a message: its number, followed by letters from an offset that depends on the number.
    pub fn body(&self, number: u64) -> String {
        let mut body = format!("{number:016} ");
        let begin = usize::try_from(number % LETTERS as u64).unwrap_or_default();
        let mut rest = &self.letters[begin..];
        while body.len() < self.body_bytes {
            let missing = self.body_bytes - body.len();
            body.push_str(&rest[..missing.min(rest.len())]);
            rest = &self.letters;
        }
        body
    }

    /// Records a successful send.
    pub fn acknowledged(&self, number: u64) {
        let mut messages = self.lock();
        if messages.mark(number, ACKNOWLEDGED) {
            messages.counts.acknowledged += 1;
        }
    }

    /// Records a received body, and returns its number if the body is valid.
    pub fn received(&self, body: &str) -> Option<u64> {
        let number = body
            .get(..16)
            .and_then(|digits| digits.parse().ok())
            .filter(|number| *number < self.next.load(Ordering::Relaxed))
            .filter(|number| self.body(*number) == body);
        let mut messages = self.lock();
        let Some(number) = number else {
            messages.counts.strange += 1;
            return None;
        };
        if messages.state(number) & DELETED != 0 {
            messages.counts.came_back += 1;
        }
        if messages.mark(number, RECEIVED) {
            messages.counts.received += 1;
        }
        Some(number)
    }

    /// Records a successful delete.
    pub fn deleted(&self, number: u64) {
        let mut messages = self.lock();
        if messages.mark(number, DELETED) {
            messages.counts.deleted += 1;
        }
    }

    pub fn counts(&self) -> Counts {
        self.lock().counts
    }

    /// Messages that were acknowledged but never received. Once the queue is drained, these are lost.
    pub fn missing(&self) -> u64 {
        let messages = self.lock();
        let missing = messages.states.iter();
        let missing = missing.filter(|state| *state & (ACKNOWLEDGED | RECEIVED) == ACKNOWLEDGED);
        missing.count() as u64
    }

    fn lock(&self) -> MutexGuard<'_, Messages> {
        self.messages.lock().expect("nobody panics while noting")
    }
}

impl Messages {
    fn state(&self, number: u64) -> u8 {
        let state = usize::try_from(number).ok().and_then(|at| self.states.get(at));
        state.copied().unwrap_or_default()
    }

    /// Returns whether the flag is new.
    fn mark(&mut self, number: u64, mark: u8) -> bool {
        let at = usize::try_from(number).expect("as many as memory holds");
        if self.states.len() <= at {
            self.states.resize(at + 1, 0);
        }
        let new = self.states[at] & mark == 0;
        self.states[at] |= mark;
        new
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn acknowledged_but_never_received_message_counts_as_missing() {
        let ledger = Ledger::new(64);
        let numbers: Vec<u64> = ledger.take(3).collect();
        ledger.acknowledged(numbers[0]);
        ledger.acknowledged(numbers[1]);
        assert_eq!(ledger.received(&ledger.body(numbers[1])), Some(numbers[1]));
        // The response to its send was lost.
        assert_eq!(ledger.received(&ledger.body(numbers[2])), Some(numbers[2]));
        assert_eq!(ledger.missing(), 1);
        assert_eq!(ledger.counts().received, 2);
    }

    #[test]
    fn message_received_after_its_delete_is_detected() {
        let ledger = Ledger::new(64);
        let body = ledger.body(ledger.take(1).start);
        ledger.acknowledged(0);
        ledger.received(&body);
        ledger.received(&body);
        assert_eq!(ledger.counts().came_back, 0);
        ledger.deleted(0);
        ledger.received(&body);
        assert_eq!(ledger.counts().came_back, 1);
        assert_eq!(ledger.counts().backlog(), 0);
    }

    #[test]
    fn corrupted_body_is_detected() {
        let ledger = Ledger::new(64);
        let mut body = ledger.body(ledger.take(1).start);
        assert_eq!(body.len(), 64);
        body.replace_range(40..41, "~");
        assert_eq!(ledger.received(&body), None);
        assert_eq!(ledger.received("no number"), None);
        // Never sent.
        assert_eq!(ledger.received(&ledger.body(1)), None);
        assert_eq!(ledger.counts().strange, 3);
    }
}
