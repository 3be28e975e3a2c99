//! Finds out the queue time after a start. The log only has the stamp of the last entry, which may be old.
//!
//! Peers that kept running know the time. A peer that has not heard the last leader may be ahead of that leader's
//! stamps, so it subtracts the possible difference. If all nodes were restarted, none of them knows the time: the
//! leader then takes the median of the wall clocks, once.

use std::time::Duration;

use futures_util::future::join_all;
use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use zonemq_queue::time::Millis;
use zonemq_wal::GroupId;

use crate::clock::queue_time::{QueueTime, TimeReply};
use crate::codec;
use crate::elections::leadership::Leadership;
use crate::membership::members::Membership;
use crate::raft::Raft;
use crate::transport::frame::Service;
use crate::transport::peers::Peers;

/// A peer that does not answer in this time counts as not asked.
const REPLY_TIMEOUT: Duration = Duration::from_millis(200);
/// Clients wait for a leader that does not know the time, so a leader asks more often.
const LEADER_PAUSE: Duration = Duration::from_millis(20);
const FOLLOWER_PAUSE: Duration = Duration::from_secs(1);
/// On slow links a majority may follow this leader and still answer too late. After this time, the answers that did
/// arrive are enough.
const SLOW_AFTER: Duration = Duration::from_secs(2);

/// Finds out the queue time of one group.
pub(crate) struct ClockSync {
    pub(crate) time: QueueTime,
    pub(crate) raft: Raft,
    pub(crate) peers: Peers,
    pub(crate) group: GroupId,
    pub(crate) membership: Membership,
    pub(crate) leadership: watch::Receiver<Leadership>,
}

impl ClockSync {
    /// Asks until the time is known, or until Raft ends.
    pub(crate) async fn run(mut self) {
        let mut led_since = None;
        loop {
            self.leadership.borrow_and_update();
            let leads = self.leads();
            led_since = leads.then(|| led_since.unwrap_or_else(Instant::now));
            let term = last_term(&self.raft);
            let samples = self.ask(term).await;
            let is_enough = || {
                let others = self.membership.others().len();
                let is_majority = samples.len() > others.div_ceil(2);
                let is_slow = |since: Instant| since.elapsed() > SLOW_AFTER;
                is_majority || (led_since.is_some_and(is_slow) && self.is_followed())
            };
            if let Some(time) = known(&samples) {
                return self.time.settle(term, time);
            }
            if leads && is_enough() {
                tracing::info!(
                    ?samples,
                    "no node knows the queue time: it is set from the wall clocks"
                );
                return self.time.settle(term, agreed(&samples));
            }
            let pause = if leads { LEADER_PAUSE } else { FOLLOWER_PAUSE };
            tokio::select! {
                changed = self.leadership.changed() => if changed.is_err() { return },
                () = sleep(pause) => {}
            }
        }
    }

    /// Returns the answers of the peers, followed by this node's own.
    async fn ask(&self, term: u64) -> Vec<ClockSample> {
        let others = self.membership.others();
        let asked = others.iter().map(|node| async move {
            let request = codec::encode(&TimeRequest { term }).into();
            let asked_at = Instant::now();
            let call = self.peers.call(*node, Service::Time, self.group, request);
            let reply = timeout(REPLY_TIMEOUT, call).await.ok()?.ok()?;
            let reply: TimeReply = codec::decode(&reply).ok()?;
            Some((reply, asked_at.elapsed(), Instant::now()))
        });
        let samples = join_all(asked).await.into_iter().flatten();
        // Other peers may have taken longer to answer.
        let samples = samples.map(|(reply, round_trip, at)| ClockSample {
            reply: reply.after(at.elapsed()),
            round_trip,
        });
        let own = ClockSample {
            reply: self.time.reply_to_peer(),
            round_trip: Duration::ZERO,
        };
        samples.chain([own]).collect()
    }

    /// Whether this node leads now. `Leadership` may still show the state from before its start.
    fn leads(&self) -> bool {
        let metrics = self.raft.server_metrics();
        let state = metrics.borrow_watched().state;
        state == ServerState::Leader
    }

    /// Whether a majority has accepted an entry of this leader.
    fn is_followed(&self) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let applied = metrics.last_applied;
        applied.is_some_and(|last| last.leader_id.term == metrics.current_term)
    }
}

/// Asks for the queue time. Older releases send an empty request.
#[derive(Debug, Serialize, Deserialize)]
struct TimeRequest {
    /// The term of the last entry in the log of the node that asks.
    term: u64,
}

/// Returns the answer to a peer.
pub(crate) fn answer(time: &QueueTime, raft: &Raft, request: &[u8]) -> TimeReply {
    let asked = codec::decode::<TimeRequest>(request);
    let applied = raft.metrics().borrow_watched().last_applied;
    let heard = applied.map_or(0, |last| last.leader_id.term);
    // The first entry of a term has no stamp. The time still goes back with the first one that has, if that is waiting.
    let is_waiting = raft.data_metrics().borrow_watched().last_log > applied;
    let heard = if is_waiting {
        heard.min(time.term())
    } else {
        heard
    };
    let own = time.reply_to_peer();
    if asked.is_ok_and(|asked| asked.term > heard) {
        own.of_an_earlier_leader()
    } else {
        own
    }
}

/// The term of the last entry in this node's log, applied or not.
fn last_term(raft: &Raft) -> u64 {
    let metrics = raft.data_metrics();
    let last = metrics.borrow_watched().last_log;
    last.map_or(0, |last| last.leader_id.term)
}

/// An answer, and how long its round trip took. The peer's time may be later by up to that much.
#[derive(Clone, Copy, Debug)]
struct ClockSample {
    reply: TimeReply,
    round_trip: Duration,
}

/// The queue time, if any node knows it. If they differ, the earliest one counts: a time that is too early is corrected
/// by the next entry.
fn known(samples: &[ClockSample]) -> Option<Millis> {
    samples.iter().filter_map(|heard| heard.reply.queues).min()
}

/// The median of the wall clocks. It is exact only to the round trip of the answers; within that range this node's own
/// clock, the last one, counts.
fn agreed(samples: &[ClockSample]) -> Millis {
    let earliest = median(samples.iter().map(|heard| heard.reply.wall));
    let latest = median(
        samples
            .iter()
            .map(|heard| heard.reply.after(heard.round_trip).wall),
    );
    let own = samples.last().map_or(earliest, |heard| heard.reply.wall);
    own.clamp(earliest, latest)
}

/// The median. Of an even number of values, the earlier one of the two in the middle.
fn median(walls: impl Iterator<Item = Millis>) -> Millis {
    let mut walls: Vec<Millis> = walls.collect();
    walls.sort_unstable();
    let middle = walls.len().saturating_sub(1) / 2;
    walls.get(middle).copied().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Wall clocks in milliseconds. All answers took 10 ms but the last, which is this node's own.
    fn walls(walls: &[u64]) -> Vec<ClockSample> {
        let samples = walls.iter().enumerate().map(|(index, wall)| ClockSample {
            reply: TimeReply {
                queues: None,
                wall: Millis(*wall),
            },
            round_trip: Duration::from_millis(if index + 1 < walls.len() { 10 } else { 0 }),
        });
        samples.collect()
    }

    #[test]
    fn initial_cluster_time_is_the_median_of_the_wall_clocks() {
        for (samples, time) in [
            (&[500, 100, 101][..], 101),
            (&[0, 100, 101], 101),
            (&[100, 101, 500], 111),
            (&[100, 101, 0], 100),
            (&[500, 100], 100),
            (&[100], 100),
            (&[500, 100, 101, 102], 102),
        ] {
            assert_eq!(agreed(&walls(samples)), Millis(time), "{samples:?}");
        }
    }

    #[test]
    fn network_latency_does_not_skew_the_time_agreed_from_synchronized_clocks() {
        assert_eq!(agreed(&walls(&[93, 95, 100])), Millis(100));
    }

    #[test]
    fn cluster_time_known_to_a_peer_takes_precedence_over_wall_clocks() {
        let mut samples = walls(&[500, 501, 502]);
        assert_eq!(known(&samples), None);
        samples[1].reply.queues = Some(Millis(100));
        assert_eq!(known(&samples), Some(Millis(100)));
    }
}
