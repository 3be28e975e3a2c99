//! Tells a waiting receiver of a [spread queue](zonemq_queue::spread) about a send before that send is committed. The
//! receive then follows the send into the log, instead of beginning after its commit.
//!
//! A receive in the log cannot be withdrawn, so that receiver depends on this group until the commit, and misses the
//! messages of other partitions meanwhile. Each queue therefore has only one announcement at a time, for one receiver,
//! and a group that has stalled makes no announcements for a minute.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;
use zonemq_queue::ids::QueueKey;

/// A group has stalled if an announced send takes this long.
const STALL_THRESHOLD: Duration = Duration::from_secs(1);
/// How long a group makes no announcements after a stall.
const PAUSE_AFTER_STALL: Duration = Duration::from_mins(1);

/// The announcements of one group. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Announcements(Arc<Mutex<OpenAnnouncements>>);

#[derive(Debug, Default)]
struct OpenAnnouncements {
    by_queue: BTreeMap<QueueKey, Stage>,
    paused_until: Option<Instant>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Announced,
    /// A waiting node was told of the send.
    NodeNotified,
    /// A receive has followed the send.
    ReceiveProposed,
}

/// An open announcement. The leader drops it when the send has a reply.
#[derive(Debug)]
pub(crate) struct Announcement {
    announcements: Announcements,
    queue: QueueKey,
    made_at: Instant,
}

impl Announcements {
    /// Announces a send that is about to be proposed, if that is allowed now.
    pub(crate) fn make(&self, queue: &QueueKey) -> Option<Announcement> {
        let made_at = Instant::now();
        let mut open = self.0.lock();
        if open.by_queue.contains_key(queue) || open.paused_until.is_some_and(|it| made_at < it) {
            return None;
        }
        open.by_queue.insert(queue.clone(), Stage::Announced);
        Some(Announcement { announcements: self.clone(), queue: queue.clone(), made_at })
    }

    /// Claims the announcement of this queue for a waiting node. Returns `true` for the first caller only.
    pub(crate) fn claim_for_node(&self, queue: &QueueKey) -> bool {
        self.advance(queue, Stage::Announced, Stage::NodeNotified)
    }

    /// Claims the right to propose a receive behind the announced send. Returns `true` only once, after
    /// [`claim_for_node`](Self::claim_for_node).
    pub(crate) fn follow(&self, queue: &QueueKey) -> bool {
        self.advance(queue, Stage::NodeNotified, Stage::ReceiveProposed)
    }

    fn advance(&self, queue: &QueueKey, from: Stage, to: Stage) -> bool {
        let mut open = self.0.lock();
        let stage = open.by_queue.get_mut(queue).filter(|it| **it == from);
        stage.map(|it| *it = to).is_some()
    }
}

impl Drop for Announcement {
    fn drop(&mut self) {
        let now = Instant::now();
        let mut open = self.announcements.0.lock();
        let stage = open.by_queue.remove(&self.queue);
        debug_assert!(stage.is_some(), "an announcement stays open until it is dropped");
        if now - self.made_at >= STALL_THRESHOLD {
            open.paused_until = Some(now + PAUSE_AFTER_STALL);
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    fn queue() -> QueueKey {
        QueueKey::of_arn("arn:aws:sqs:us-east-1:000000000000:q").unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn one_receiver_follows_an_announced_send_however_many_wait() {
        let all = Announcements::default();
        let queue = &queue();
        let first = all.make(queue);
        assert!(first.is_some() && all.make(queue).is_none());
        assert!(!all.follow(queue), "nobody was told yet");
        assert_eq!([all.claim_for_node(queue), all.claim_for_node(queue)], [true, false]);
        assert_eq!([all.follow(queue), all.follow(queue)], [true, false]);
        drop(first);
        assert!(!all.claim_for_node(queue) && all.make(queue).is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn group_announces_nothing_for_a_while_after_a_send_has_stalled() {
        let all = Announcements::default();
        let queue = &queue();
        let stalled = all.make(queue);
        advance(STALL_THRESHOLD).await;
        drop(stalled);
        assert!(all.make(queue).is_none());
        advance(PAUSE_AFTER_STALL).await;
        assert!(all.make(queue).is_some());
    }
}
