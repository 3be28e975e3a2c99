//! What the requests of one process show about its work: which messages it has, and whether it is busy. This module does no
//! I/O.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use tokio::time::Instant;
use zonemq_report::application::{Ending, MessageName};

/// Older messages and failed calls are forgotten.
const MAX_REMEMBERED: usize = 1_000;
/// A process that has received a message, and has not come back for more, is busy for this long after its last request.
const WORK_TIME: Duration = Duration::from_secs(10);
/// The last message that a process has deleted may be unfinished for this long, even if the process has received again: it
/// may poll while it works.
const JUST_DELETED: Duration = Duration::from_secs(2);
/// SDKs pause before a retry for up to a second, which doubles with each attempt up to this limit.
const MAX_BACKOFF: Duration = Duration::from_secs(20);
/// The time in which a process is expected to act after such a pause, or after the SDK has given up.
const RETRY_MARGIN: Duration = Duration::from_secs(2);

/// A message that a process has received.
#[derive(Clone, Debug)]
pub(super) struct Held {
    pub(super) name: MessageName,
    pub(super) queue_url: String,
    pub(super) handle: String,
}

#[derive(Debug, Default)]
pub(super) struct Work {
    held: VecDeque<Held>,
    /// The messages that were deleted since the last receive began.
    deleted: VecDeque<MessageName>,
    last_deleted: Option<(MessageName, Instant)>,
    working_until: Option<Instant>,
    /// The time by which each failed call will have been repeated, by its id.
    retries: BTreeMap<u64, Instant>,
}

impl Work {
    pub(super) fn held(&self) -> impl Iterator<Item = &Held> {
        self.held.iter()
    }

    pub(super) fn begin_request(&mut self, is_receive: bool, now: Instant) {
        if is_receive {
            self.deleted.clear();
        }
        self.working_until = self.working_until.filter(|_| !is_receive).map(|_| now + WORK_TIME);
    }

    pub(super) fn receive(&mut self, message: Held, now: Instant) {
        self.forget(&message.name);
        if self.held.len() == MAX_REMEMBERED {
            self.held.pop_front();
        }
        self.held.push_back(message);
        self.working_until = Some(now + WORK_TIME);
    }

    /// Notes a delete, and returns its message if this process has received it.
    pub(super) fn delete(&mut self, handle: &str, now: Instant) -> Option<MessageName> {
        let name = self.give_back(handle)?;
        if self.deleted.len() == MAX_REMEMBERED {
            self.deleted.pop_front();
        }
        self.deleted.push_back(name.clone());
        self.last_deleted = Some((name.clone(), now));
        Some(name)
    }

    /// Notes that the process no longer has a message.
    pub(super) fn give_back(&mut self, handle: &str) -> Option<MessageName> {
        let place = self.held.iter().position(|it| it.handle == handle)?;
        self.held.remove(place).map(|it| it.name)
    }

    pub(super) fn forget(&mut self, name: &MessageName) {
        self.held.retain(|it| it.name != *name);
    }

    /// Notes a failed attempt of a call. `header` is its `amz-sdk-request`, such as `attempt=2; max=3`.
    pub(super) fn fail(&mut self, call: u64, header: &str, now: Instant) {
        let number = |name: &str| header.split(';').find_map(|it| it.trim().strip_prefix(name)?.parse::<u32>().ok());
        let attempt = number("attempt=").unwrap_or(1);
        let backoff = match number("max=") {
            Some(max) if attempt >= max => Duration::ZERO,
            _ => Duration::from_secs(2_u64.saturating_pow(attempt.saturating_sub(1))).min(MAX_BACKOFF),
        };
        self.retries.retain(|_, until| *until > now);
        if self.retries.len() < MAX_REMEMBERED {
            self.retries.insert(call, now + backoff + RETRY_MARGIN);
        }
    }

    pub(super) fn succeed(&mut self, call: u64) {
        self.retries.remove(&call);
    }

    pub(super) fn is_busy(&self, now: Instant) -> bool {
        self.working_until.iter().chain(self.retries.values()).any(|until| *until > now)
    }

    /// Notes that a process continues the work in which it was paused.
    pub(super) fn resume(&mut self, now: Instant) {
        self.working_until = Some(now + WORK_TIME);
    }

    /// The work that may be unfinished if the process stops now.
    pub(super) fn unfinished(&self, how: String, now: Instant) -> Ending {
        let last = self.last_deleted.iter().filter(|(_, at)| self.deleted.is_empty() && now - *at < JUST_DELETED);
        let deleted = self.deleted.iter().chain(last.map(|(name, _)| name)).cloned().collect();
        Ending { how, held: self.held.iter().map(|it| it.name.clone()).collect(), deleted }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(id: &str) -> Held {
        Held { name: MessageName { queue: "q".into(), id: id.into() }, queue_url: String::new(), handle: id.into() }
    }

    #[test]
    fn ended_process_leaves_what_it_held_and_what_it_deleted_since_its_last_receive() {
        let (mut work, now) = (Work::default(), Instant::now());
        for batch in [["a", "b"], ["c", "d"]] {
            work.begin_request(true, now);
            for id in batch {
                work.receive(message(id), now);
            }
            work.delete(batch[0], now);
        }
        work.give_back("b");
        let ending = work.unfinished(String::new(), now + JUST_DELETED);
        assert_eq!((ending.held, ending.deleted), (vec![message("d").name], vec![message("c").name]));
    }

    #[test]
    fn process_is_busy_while_it_works_after_a_delete_or_waits_for_a_retry() {
        let (mut work, now) = (Work::default(), Instant::now());
        work.receive(message("a"), now);
        work.delete("a", now);
        assert!(work.is_busy(now));
        work.begin_request(true, now);
        assert!(!work.is_busy(now));
        let later = now + Duration::from_secs(8);
        work.fail(1, "attempt=4; max=5", now);
        work.succeed(2);
        assert!(work.is_busy(later));
        work.fail(1, "attempt=5; max=5", now);
        assert!(!work.is_busy(later));
    }
}
