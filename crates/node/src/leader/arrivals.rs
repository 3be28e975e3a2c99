//! Tracks the progress of channels. A reply waits here until the messages of its request have arrived in other
//! groups, so that a client can publish and then receive, as with a single group.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Notify, watch};
use tokio::time::timeout;
use zonemq_queue::directory::MAX_QUEUE_GROUPS;
use zonemq_queue::ids::GroupId;

/// A reply waits no longer than this, and a channel whose delivery takes longer is stalled.
pub(crate) const LONGEST_WAIT: Duration = Duration::from_secs(1);

/// A change of a spread queue waits this long for its partitions, which is enough for an election.
const LONGEST_WAIT_FOR_COPIES: Duration = Duration::from_secs(3);

/// The channels from one group, by receiving group. Clones share them.
#[derive(Clone, Debug)]
pub(crate) struct Arrivals(Arc<BTreeMap<GroupId, Channel>>);

#[derive(Debug, Default)]
struct Channel {
    progress: watch::Sender<Progress>,
    /// Wakes the task that delivers.
    appended: Notify,
}

#[derive(Clone, Copy, Debug, Default)]
struct Progress {
    /// All items before this number have arrived.
    end: u64,
    is_stalled: bool,
}

impl Default for Arrivals {
    /// For all groups that a cluster can have.
    fn default() -> Arrivals {
        Arrivals::new((0..=MAX_QUEUE_GROUPS).map(GroupId))
    }
}

impl Arrivals {
    fn new(receivers: impl Iterator<Item = GroupId>) -> Arrivals {
        let channels = receivers.map(|group| (group, Channel::default()));
        Arrivals(Arc::new(channels.collect()))
    }

    /// Waits until the items before these numbers have arrived, except in channels that are stalled.
    pub(super) async fn wait_for(&self, ends: &BTreeMap<GroupId, u64>) {
        let channels = ends
            .iter()
            .filter_map(|(to, end)| Some((self.0.get(to)?, *end)));
        // For a retry: an earlier leader may have delivered the items, and the task has not looked since.
        channels
            .clone()
            .for_each(|(it, _)| it.appended.notify_one());
        let all = async {
            for (channel, end) in channels {
                let is_over = |now: &Progress| now.end >= end || now.is_stalled;
                // The sender lives as long as `self`.
                let _ = channel.progress.subscribe().wait_for(is_over).await;
            }
        };
        // The items are durable, and arrive later.
        let _ = timeout(LONGEST_WAIT, all).await;
    }

    /// Whether all queue groups acknowledge the items before these numbers in time.
    pub(super) async fn wait_for_copies(&self, ends: &BTreeMap<GroupId, u64>) -> bool {
        let all = async {
            self.wait_for(ends).await;
            for (to, end) in ends.iter().filter(|(to, _)| **to != GroupId::CLUSTER) {
                if let Some(channel) = self.0.get(to) {
                    // The sender lives as long as `self`.
                    let _ = channel
                        .progress
                        .subscribe()
                        .wait_for(|now| now.end >= *end)
                        .await;
                }
            }
        };
        timeout(LONGEST_WAIT_FOR_COPIES, all).await.is_ok()
    }

    pub(super) fn note_appended(&self, to: GroupId) {
        if let Some(channel) = self.0.get(&to) {
            channel.appended.notify_one();
        }
    }

    /// For an empty channel, which is not stalled. Returns at once if something was appended since the last call.
    pub(super) async fn until_appended(&self, to: GroupId) {
        self.change(to, |now| now.is_stalled = false);
        match self.0.get(&to) {
            Some(channel) => channel.appended.notified().await,
            None => std::future::pending().await,
        }
    }

    /// A channel that gets further is not stalled any more.
    pub(super) fn note_arrived(&self, to: GroupId, end: u64) {
        self.change(to, |now| {
            if end > now.end {
                let is_stalled = false;
                *now = Progress { end, is_stalled };
            }
        });
    }

    pub(super) fn note_stalled(&self, to: GroupId) {
        self.change(to, |now| now.is_stalled = true);
    }

    fn change(&self, to: GroupId, change: impl FnOnce(&mut Progress)) {
        if let Some(channel) = self.0.get(&to) {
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
    async fn reply_waits_at_most_a_second_for_other_groups_and_never_for_a_stalled_one() {
        let arrivals = Arrivals::new([ONE, TWO].into_iter());
        assert_eq!(
            wait_time(&arrivals, &[(ONE, 1), (TWO, 1)]).await,
            LONGEST_WAIT
        );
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
