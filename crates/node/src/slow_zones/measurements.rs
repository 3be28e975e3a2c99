//! Measures the round trips, the sync times and the scheduling delay of this node. In a cluster whose zones are near each
//! other, only leaders send a few pings. Other nodes ping, and all measure more often, only while a leader asks for their
//! times.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep_until};
use zonemq_raft::TimeRange;
use zonemq_wal::Stats;

use super::context::SlowZonesContext;
use super::decision::NodeTimes;
use crate::leader::service::LeaderService;
use crate::space::decision::FreeSpace;

/// The pause between two measurements while no leader asks for them.
const PAUSE: Duration = Duration::from_millis(500);
/// The pause while a leader asks for the measurements. It is below TCP's retransmission timeout, so each lost packet shows.
const SHORT_PAUSE: Duration = Duration::from_millis(150);
/// The pause between two large pings, which reveal a link with little bandwidth.
const LARGE_PING_PAUSE: Duration = Duration::from_secs(3);
/// How long a leader's query keeps the frequent measurements going. The next query may be delayed by a lossy link.
const FREQUENT_MEASURING_TIME: Duration = Duration::from_secs(8);

/// Computes the mean duration of the log's syncs between two readings of its statistics.
#[derive(Debug, Default)]
struct Syncs {
    count: u64,
    total: Duration,
    mean: Duration,
}

impl Syncs {
    /// The mean duration of the syncs since the previous call. If there were none, the previous mean is returned.
    fn mean(&mut self, stats: &Stats) -> Duration {
        let times = stats.sync_times();
        let count = times.buckets.iter().map(|(_, count)| count).sum::<u64>();
        if let Ok(new @ 1..) = u32::try_from(count.saturating_sub(self.count)) {
            self.mean = times.total.saturating_sub(self.total) / new;
            self.count = count;
            self.total = times.total;
        }
        self.mean
    }
}

/// Samples the latencies and sends pings, until the node stops.
pub(crate) async fn run(node: Arc<SlowZonesContext>, log: Arc<Stats>) {
    let dispatcher = &node.dispatcher;
    let mut syncs = Syncs::default();
    let mut due = Instant::now();
    let mut large_due = Instant::now();
    loop {
        let now = Instant::now();
        let is_wanted = {
            let mut measurements = node.measurements.lock();
            measurements.scheduling_delay.note(now, now - due);
            measurements.sync.note(now, syncs.mean(&log));
            now < measurements.wanted_until
        };
        let is_on = node.is_on();
        let replicas = dispatcher.groups.replicas();
        let replicas = replicas.filter(|it| is_wanted || (is_on && it.group.led_term().is_some()));
        let voters: BTreeSet<u64> = replicas.flat_map(|it| it.group.members().all_voters()).collect();
        let is_large_due = now >= large_due && !voters.is_empty();
        if is_large_due {
            large_due = now + LARGE_PING_PAUSE;
        }
        for voter in voters {
            dispatcher.peers.measure_round_trip(voter);
            if is_large_due {
                dispatcher.peers.measure_large_round_trip(voter);
            }
        }
        due = dispatcher.peers.ticks().next(if is_wanted { SHORT_PAUSE } else { PAUSE });
        sleep_until(due).await;
    }
}

impl SlowZonesContext {
    /// Returns this node's measurements for a leader, and measures frequently for the next [`FREQUENT_MEASURING_TIME`].
    /// The results are complete once a leader has kept asking for a whole window.
    pub(crate) fn own_times(&self) -> NodeTimes {
        let now = Instant::now();
        let dispatcher = &self.dispatcher;
        let peers = &dispatcher.peers;
        let groups = &dispatcher.groups;
        let round_trip = |node| {
            let (small, large) = (peers.round_trips(node, |it| it.range(now))?, peers.large_round_trip(node));
            Some((node, TimeRange { best: small.best.max(large), worst: small.worst.max(large), ..small }))
        };
        let is_fit = !dispatcher.reports.is_leaving()
            && !groups.of_cluster().space.memory.levels.borrow().is_short(dispatcher.me)
            && FreeSpace::from(groups.of_cluster().space.disk_monitor.disk()) == FreeSpace::Ample;
        let can_lead = |it: &Arc<LeaderService>| is_fit && it.is_complete();
        let (sync, scheduling_delay) = {
            let mut measurements = self.measurements.lock();
            measurements.wanted_until = now + FREQUENT_MEASURING_TIME;
            (measurements.sync.range(now), measurements.scheduling_delay.range(now))
        };
        NodeTimes {
            round_trips: peers.nodes().into_iter().filter_map(round_trip).collect(),
            sync,
            scheduling_delay,
            can_lead: groups.replicas().filter(can_lead).map(|it| it.group.id().0).collect(),
            leads: groups.replicas().filter_map(|it| it.group.led_term()).count(),
            hand_overs: self.hand_overs(),
        }
    }
}
