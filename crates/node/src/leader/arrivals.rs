//! Tracks the progress of the [channels](zonemq_queue::channels) that carry messages from this group to others.
//!
//! A reply waits here, for a limited time, until the messages of its request have arrived, so that a client can publish
//! and then receive, as with a single group. Items in a channel are numbered, and arrive in order. An item that the
//! receiving group refuses may be *passed on* into another channel, for example to a dead-letter queue, and the reply
//! then waits for that channel too.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tokio::sync::{Notify, watch};
use tokio::time::timeout;
use zonemq_queue::command::Event;
use zonemq_queue::directory::MAX_QUEUE_GROUPS;
use zonemq_queue::ids::GroupId;

use crate::mistakes::{Mistake, Mistakes};

/// A position in each channel, by receiving group: the number after the last item that a request waits for.
type Ends = BTreeMap<GroupId, u64>;

/// The longest time that a reply waits for its messages to arrive. A channel that has items and makes no progress for
/// this long is *stalled*: replies do not wait for it.
pub(crate) const LONGEST_WAIT: Duration = Duration::from_secs(1);

/// How long a change of a spread queue waits until all partitions have a copy of it. This is enough for an election.
const COPIES_TIMEOUT: Duration = Duration::from_secs(3);

/// The channels from one group. Clones share them.
#[derive(Clone, Debug)]
pub(crate) struct Arrivals {
    /// The channels, by receiving group.
    channels: Arc<BTreeMap<GroupId, Channel>>,
    /// The number of refused messages that no queue has accepted while this node led. Reading the metrics resets it.
    dropped: Arc<AtomicU64>,
}

#[derive(Debug, Default)]
struct Channel {
    progress: watch::Sender<Progress>,
    /// Wakes the task that delivers.
    appended: Notify,
}

#[derive(Clone, Debug, Default)]
struct Progress {
    /// All items before this number have arrived, or were passed on.
    end: u64,
    /// The ends of the channels into which items were passed on.
    passed_on: Ends,
    is_stalled: bool,
    /// Whether the receiving group has had no disk space for the last delivery.
    is_refused: bool,
}

impl Default for Arrivals {
    /// Creates a channel for each group that a cluster can have.
    fn default() -> Arrivals {
        Arrivals::new((0..=MAX_QUEUE_GROUPS).map(GroupId))
    }
}

impl Arrivals {
    fn new(receivers: impl Iterator<Item = GroupId>) -> Arrivals {
        let channels = receivers.map(|group| (group, Channel::default()));
        Arrivals { channels: Arc::new(channels.collect()), dropped: Arc::default() }
    }

    /// Waits until the items before `ends` have left their channels, skipping channels for which waiting is `is_futile`.
    /// Returns the ends of the channels into which items were passed on.
    async fn until_left(&self, ends: &Ends, is_futile: impl Fn(GroupId, &Progress) -> bool) -> Ends {
        let channels = ends.iter().filter_map(|(to, end)| Some((*to, self.channels.get(to)?, *end)));
        // Wake the delivery tasks. If this request is a retry, an earlier leader may have delivered the items
        // unnoticed.
        channels.clone().for_each(|(_, it, _)| it.appended.notify_one());
        let mut passed_on = Ends::new();
        for (to, channel, end) in channels {
            let is_done = |progress: &Progress| progress.end >= end || is_futile(to, progress);
            // The sender lives as long as `self`.
            if let Ok(progress) = channel.progress.subscribe().wait_for(is_done).await {
                for (to, end) in &progress.passed_on {
                    let known = passed_on.entry(*to).or_default();
                    *known = (*known).max(*end);
                }
            }
        }
        passed_on
    }

    /// Waits up to [`LONGEST_WAIT`] until the items before `ends` have arrived, except in channels that are stalled.
    pub(super) async fn wait_for(&self, ends: &Ends) {
        let waiting = async {
            let is_stalled = |_, progress: &Progress| progress.is_stalled;
            let passed_on = self.until_left(ends, is_stalled).await;
            self.until_left(&passed_on, is_stalled).await;
        };
        // A timeout is harmless: the items are durable, and arrive later.
        let _ = timeout(LONGEST_WAIT, waiting).await;
    }

    /// Waits until all queue groups have acknowledged the items before `ends`. Returns `false` after a timeout.
    pub(super) async fn wait_for_copies(&self, ends: &Ends) -> bool {
        let waiting = async {
            self.wait_for(ends).await;
            self.until_left(ends, |to, _| to == GroupId::CLUSTER).await;
        };
        timeout(COPIES_TIMEOUT, waiting).await.is_ok()
    }

    /// Waits until the items before `ends` have left their channels. A purge does not wait for a group whose disks are
    /// full, because the purge is what frees them.
    pub(super) async fn wait_without_limit(&self, ends: &Ends, is_purge: bool) {
        self.until_left(ends, |_, progress| is_purge && progress.is_refused).await;
    }

    pub(super) fn note_appended(&self, to: GroupId) {
        if let Some(channel) = self.channels.get(&to) {
            channel.appended.notify_one();
        }
    }

    /// Waits until an item is appended to an empty channel, which no longer counts as stalled. Returns at once if
    /// something was appended since the last call.
    pub(crate) async fn until_appended(&self, to: GroupId) {
        self.change(to, |progress| progress.is_stalled = false);
        match self.channels.get(&to) {
            Some(channel) => channel.appended.notified().await,
            None => std::future::pending().await,
        }
    }

    /// Records that the items before `end` have left a channel. Any progress ends a stall. `passed_on` returns the ends
    /// of the channels into which they may have been passed on.
    pub(crate) fn note_left(&self, to: GroupId, end: u64, passed_on: impl FnOnce() -> Option<Ends>) {
        self.change(to, |progress| {
            if end > progress.end {
                let before = std::mem::take(&mut progress.passed_on);
                *progress = Progress { end, passed_on: passed_on().unwrap_or(before), ..Progress::default() };
            }
        });
    }

    /// Records that the receiving group has accepted all items before `end`.
    pub(crate) fn note_arrived(&self, to: GroupId, end: u64) {
        self.note_left(to, end, || None);
    }

    pub(crate) fn note_stalled(&self, to: GroupId) {
        self.change(to, |progress| progress.is_stalled = true);
    }

    pub(crate) fn note_refused(&self, to: GroupId, is_refused: bool) {
        self.change(to, |progress| progress.is_refused = is_refused);
    }

    /// Counts the messages that the events of an entry report as dropped, and logs those that should have returned to
    /// their queue.
    pub(super) fn count_dropped(&self, events: &[Event], mistakes: &Mistakes) {
        for event in events {
            if let Event::Dropped { queue, is_copy } = event {
                self.dropped.fetch_add(1, Relaxed);
                if !is_copy {
                    mistakes.note(Mistake::NotReturned(queue.clone()));
                }
            }
        }
    }

    /// The number of dropped messages since the last call.
    pub(crate) fn take_dropped(&self) -> u64 {
        self.dropped.swap(0, Relaxed)
    }

    fn change(&self, to: GroupId, change: impl FnOnce(&mut Progress)) {
        if let Some(channel) = self.channels.get(&to) {
            channel.progress.send_modify(change);
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{Instant, sleep};

    use super::*;

    const ONE: GroupId = GroupId(1);
    const TWO: GroupId = GroupId(2);

    async fn wait_time(arrivals: &Arrivals, ends: &[(GroupId, u64)]) -> Duration {
        let start = Instant::now();
        arrivals.wait_for(&ends.iter().copied().collect()).await;
        start.elapsed()
    }

    #[tokio::test(start_paused = true)]
    async fn reply_waits_until_its_messages_have_reached_all_queue_groups() {
        let arrivals = Arrivals::new([ONE, TWO].into_iter());
        let step = Duration::from_millis(10);
        let deliveries = async {
            for (to, end) in [(TWO, 3), (ONE, 4), (ONE, 5), (ONE, 6)] {
                sleep(step).await;
                arrivals.note_arrived(to, end);
            }
        };
        let (waited, ()) = tokio::join!(wait_time(&arrivals, &[(ONE, 5), (TWO, 1)]), deliveries);
        assert_eq!(waited, 3 * step);
    }

    #[tokio::test(start_paused = true)]
    async fn reply_follows_a_message_that_the_home_has_passed_on() {
        let arrivals = Arrivals::new([ONE, TWO].into_iter());
        let step = Duration::from_millis(10);
        let deliveries = async {
            arrivals.note_left(ONE, 1, || Some([(TWO, 7)].into()));
            sleep(step).await;
            arrivals.note_arrived(TWO, 7);
        };
        let (waited, ()) = tokio::join!(wait_time(&arrivals, &[(ONE, 1)]), deliveries);
        assert_eq!(waited, step);
    }

    #[tokio::test(start_paused = true)]
    async fn reply_waits_at_most_a_second_for_other_groups_and_never_for_a_stalled_one() {
        let arrivals = Arrivals::new([ONE, TWO].into_iter());
        assert_eq!(wait_time(&arrivals, &[(ONE, 1), (TWO, 1)]).await, LONGEST_WAIT);
        arrivals.note_stalled(ONE);
        arrivals.note_arrived(ONE, 0);
        assert_eq!(wait_time(&arrivals, &[(ONE, 1)]).await, Duration::ZERO);
        arrivals.note_arrived(ONE, 1);
        assert_eq!(wait_time(&arrivals, &[(ONE, 2)]).await, LONGEST_WAIT);
        arrivals.note_stalled(ONE);
        arrivals.until_appended(ONE).await;
        assert_eq!(wait_time(&arrivals, &[(ONE, 2)]).await, LONGEST_WAIT);
    }
}
