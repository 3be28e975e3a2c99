//! Finds out the [queue time](crate::clock::queue_time) after a start. The log only has the time of its last entry (its
//! *stamp*), which may be old.
//!
//! Peers that kept running know the time. A peer that has not heard the last leader may be ahead of that leader's
//! stamps, so it subtracts the possible difference. If all nodes were restarted, none of them knows the time: the
//! leader then takes the median of the wall clocks, once, less the [lag](crate::clock::lag_notes) that they had before.
//! A lag of more than a minute, as after the pause of a virtual machine, is corrected then if the rules version allows
//! it. The correcting entry keeps messages from aging by the skipped time.
//!
//! Afterwards, a follower asks each new leader for its time. Entries alone would leave it behind, because it cannot
//! tell how long ago they were stamped.

use std::time::Duration;

use futures_util::future::join_all;
use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::command::{Batch, Command, Request};
use zonemq_queue::ids::{RequestId, SessionId};
use zonemq_queue::time::Millis;
use zonemq_wal::GroupId;
use zonemq_world::millis;

use crate::applied::{self, Applied};
use crate::clock::lag_notes::{LagNotes, NotedLag};
use crate::clock::queue_time::{QueueTime, TimeReply};
use crate::clock::wall_clock::MAX_CLOCK_OFFSET;
use crate::codec;
use crate::elections::leadership::Leadership;
use crate::members::Membership;
use crate::raft::Raft;
use crate::storage::entry;
use crate::timing::QUORUM_LEASE;
use crate::transport::frame::Service;
use crate::transport::peers::Peers;
use crate::types::NodeId;

/// How long to wait for a peer's time. Later answers are ignored.
const REPLY_TIMEOUT: Duration = Duration::from_millis(200);
/// The pause between a leader's attempts to find out the time. It is short, because clients wait meanwhile.
const LEADER_RETRY_PAUSE: Duration = Duration::from_millis(20);
/// The pause between a follower's attempts to find out the time after its start.
const FOLLOWER_RETRY_PAUSE: Duration = Duration::from_secs(1);
/// How long a leader waits for the times of a majority. On slow links, its followers may always answer too late, so
/// after this time the answers that did arrive are enough.
const MAJORITY_TIMEOUT: Duration = Duration::from_secs(2);
/// How often the queue time's lag behind the wall clock is compared with the stored lag. The wall clock may be set at
/// any time.
const LAG_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The pause before a follower asks a new leader for its time again. The leader may not have known the time yet.
const ASK_NEW_LEADER_PAUSE: Duration = Duration::from_millis(100);

/// Finds out the queue time of one group.
pub(crate) struct ClockSync {
    pub(crate) time: QueueTime,
    pub(crate) raft: Raft,
    pub(crate) applied: Applied,
    pub(crate) peers: Peers,
    pub(crate) group: GroupId,
    pub(crate) membership: Membership,
    pub(crate) leadership: watch::Receiver<Leadership>,
    pub(crate) lag_notes: LagNotes,
}

impl ClockSync {
    /// Runs until Raft ends.
    pub(crate) async fn run(mut self) {
        self.find_time().await;
        let mut followed = None;
        loop {
            let current = *self.leadership.borrow_and_update();
            if let Some(leader) = current.leader.filter(|it| *it != self.membership.me && followed != Some(current)) {
                followed = self.follow(leader).await.then_some(current);
            }
            self.time.note_lag(&self.lag_notes, self.group);
            let needs_retry =
                |leader| leader != self.membership.me && followed != Some(current) && !self.peers.is_lost(leader);
            let pause = if current.leader.is_some_and(needs_retry) {
                sleep(ASK_NEW_LEADER_PAUSE)
            } else {
                self.peers.ticks().sleep(LAG_CHECK_INTERVAL)
            };
            tokio::select! {
                changed = self.leadership.changed() => if changed.is_err() { return },
                () = pause => {}
            }
        }
    }

    /// Adopts the leader's queue time. Returns `false` if the leader must be asked again.
    async fn follow(&self, leader: NodeId) -> bool {
        if is_injected(Bug::ReplayLosesTime) {
            return true;
        }
        let asked = self.ask_one(leader, last_term(&self.raft));
        match timeout(QUORUM_LEASE.get(), asked).await.ok().flatten() {
            Some((TimeReply { queues: Some(time), .. }, TimeDetails { leads_in: Some(term), .. })) => {
                self.time.follow(term, time);
                true
            }
            _ => false,
        }
    }

    /// Asks the peers for the queue time until it is known, or until Raft ends.
    async fn find_time(&mut self) {
        let mut led_since = None;
        loop {
            self.leadership.borrow_and_update();
            let leads = self.leads();
            led_since = leads.then(|| led_since.unwrap_or_else(Instant::now));
            let term = last_term(&self.raft);
            let samples = self.ask(term).await;
            let is_enough = || {
                let others = self.membership.others().len();
                // The samples include this node's own.
                let is_majority = samples.len() > others.div_ceil(2);
                let is_slow = |since: Instant| since.elapsed() > MAJORITY_TIMEOUT;
                is_majority || (led_since.is_some_and(is_slow) && self.is_accepted_by_majority())
            };
            if let Some(time) = earliest_queue_time(&samples) {
                return self.time.settle(term, time);
            }
            if leads
                && is_enough()
                && let Some(time) = self.time_after_restart(&samples).await
            {
                tracing::info!(?samples, "no node knows the queue time: it is set from the wall clocks");
                return self.time.settle(term, time);
            }
            let pause = if leads { LEADER_RETRY_PAUSE } else { FOLLOWER_RETRY_PAUSE };
            tokio::select! {
                changed = self.leadership.changed() => if changed.is_err() { return },
                () = sleep(pause) => {}
            }
        }
    }

    /// The time with which this leader continues after a restart of all nodes, or `None` if it must try again. A
    /// correction of the time becomes known only after its entry is committed. So no later leader can use the corrected
    /// time without having that entry.
    async fn time_after_restart(&self, samples: &[ClockSample]) -> Option<Millis> {
        let wall_time = median_wall_clock(samples);
        let began = Instant::now();
        let is_far_behind = |time| wall_time.millis_since(time) > millis(MAX_CLOCK_OFFSET);
        let lagging = time_from_stored_lags(samples).map_or(wall_time, |it| it.min(wall_time));
        if !is_far_behind(lagging) {
            return Some(lagging);
        } else if is_injected(Bug::SkippedTimeAges) {
            return Some(wall_time);
        } else if !self.is_accepted_by_majority() {
            return None;
        }
        // The stored lags may be older than the last correction, so never go back behind the latest stamp.
        let lagging = applied::read(&self.applied, |state| lagging.max(state.latest_stamp()));
        if !is_far_behind(lagging) {
            return Some(lagging);
        }
        let skipped = wall_time.millis_since(lagging);
        let batch = correction(wall_time, skipped);
        let entry = entry::encode_batch(batch, || unreachable!("it has no messages"));
        self.raft.client_write(entry).await.ok()?;
        tracing::warn!(
            "the queue time was {} s behind the wall clocks, and is corrected: delays and visibility timeouts end early, \
             but no message expires by that",
            skipped / 1000
        );
        Some(Millis(wall_time.0 + millis(began.elapsed())))
    }

    /// Returns the answers of the peers, followed by this node's own.
    async fn ask(&self, term: u64) -> Vec<ClockSample> {
        let others = self.membership.others();
        let asked = others.iter().map(|node| async move {
            let asked_at = Instant::now();
            let (reply, details) = timeout(REPLY_TIMEOUT, self.ask_one(*node, term)).await.ok()??;
            Some((reply, details.noted_lag, asked_at.elapsed(), Instant::now()))
        });
        let samples = join_all(asked).await.into_iter().flatten();
        // Other peers may have taken longer to answer.
        let samples = samples.map(|(reply, noted_lag, round_trip, at)| ClockSample {
            reply: reply.after(at.elapsed()),
            noted_lag,
            round_trip,
        });
        let own = ClockSample {
            reply: self.time.reply_to_peer(),
            noted_lag: self.time.noted_lag(),
            round_trip: Duration::ZERO,
        };
        samples.chain([own]).collect()
    }

    /// The answer of one peer.
    async fn ask_one(&self, node: NodeId, term: u64) -> Option<(TimeReply, TimeDetails)> {
        let request = codec::encode(&TimeRequest { term }).into();
        let reply = self.peers.call(node, Service::Time, self.group, request);
        codec::decode(&reply.await.ok()?).ok()
    }

    /// Whether this node leads now. `Leadership` may still show the state from before its start.
    fn leads(&self) -> bool {
        let metrics = self.raft.server_metrics();
        let state = metrics.borrow_watched().state;
        state == ServerState::Leader
    }

    /// Whether a majority has accepted an entry of this leader.
    fn is_accepted_by_majority(&self) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let applied = metrics.last_applied;
        applied.is_some_and(|last| last.leader_id.term == metrics.current_term)
    }
}

/// The batch that sets the queue time to `stamp`, and tells the state machine that `millis` milliseconds were skipped.
pub(crate) fn correction(stamp: Millis, millis: u64) -> Batch {
    let request = Request {
        // No two corrections have the same stamp.
        id: RequestId { session: SessionId(stamp.0), sequence: 0 },
        finished_below: 0,
        requester: None,
        max_bytes: None,
        decisions: None,
        command: Command::SkipTime { millis },
    };
    Batch { stamp, nonce: 0, requests: vec![request] }
}

/// Asks for the queue time.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct TimeRequest {
    /// The term of the last entry in the log of the node that asks.
    term: u64,
}

/// The details that follow a [`TimeReply`].
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct TimeDetails {
    /// The term in which the node leads, once it has applied the stamps of all earlier leaders.
    leads_in: Option<u64>,
    noted_lag: Option<NotedLag>,
}

/// Returns the encoded answer to a peer.
pub(crate) fn answer(time: &QueueTime, raft: &Raft, request: &[u8]) -> Vec<u8> {
    let leads_in = {
        let metrics = raft.metrics();
        let current = metrics.borrow_watched();
        let has_applied = current.last_applied.is_some_and(|last| last.leader_id.term == current.current_term);
        (current.state == ServerState::Leader && has_applied).then_some(current.current_term)
    };
    let asked_term = codec::decode_start(request).map_or(0, |asked: TimeRequest| asked.term);
    let own = time.reply_to_peer();
    let has_heard = leads_in >= Some(asked_term) || heard_term(time, raft) >= asked_term;
    let reply = if has_heard { own } else { own.adjusted_for_missed_leader() };
    let noted_lag = time.noted_lag();
    codec::encode(&(reply, TimeDetails { leads_in, noted_lag }))
}

/// The latest term whose stamps this node has applied, if there are any.
fn heard_term(time: &QueueTime, raft: &Raft) -> u64 {
    let applied = raft.metrics().borrow_watched().last_applied;
    let heard = applied.map_or(0, |last| last.leader_id.term);
    // The first entry of a term has no stamp. While further entries wait to be applied, the time may still go back
    // with them.
    let is_waiting = raft.data_metrics().borrow_watched().last_log > applied;
    if is_waiting { heard.min(time.term()) } else { heard }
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
    noted_lag: Option<NotedLag>,
    round_trip: Duration,
}

/// The queue time, if any node knows it. If they differ, the earliest time counts: a time that is too early is
/// corrected by the next entry.
fn earliest_queue_time(samples: &[ClockSample]) -> Option<Millis> {
    samples.iter().filter_map(|sample| sample.reply.queues).min()
}

/// The median of the nodes' wall clocks. It is exact only to the round trips of the answers. Within that range, this
/// node's own clock (the last sample) is used.
fn median_wall_clock(samples: &[ClockSample]) -> Millis {
    let earliest = median(samples.iter().map(|sample| sample.reply.wall));
    let latest = median(samples.iter().map(|sample| sample.reply.after(sample.round_trip).wall));
    let own = samples.last().map_or(earliest, |sample| sample.reply.wall);
    own.clamp(earliest, latest)
}

/// The queue time according to the nodes that have noted their lag in the latest term.
fn time_from_stored_lags(samples: &[ClockSample]) -> Option<Millis> {
    let noted = samples.iter().filter_map(|it| Some((it.reply.wall, it.noted_lag?)));
    let latest = noted.clone().map(|(_, lag)| lag.term).max()?;
    let times = noted
        .filter(|(_, lag)| lag.term == latest)
        .map(|(wall, lag)| Millis(wall.0.saturating_add_signed(lag.millis.saturating_neg())));
    let earliest = times.clone().min()?;
    let middle = median(times);
    // Nodes that were down during a long pause have not recorded the lag that it caused. Prefer the larger lag, which
    // at worst keeps messages for longer.
    let was_missed = middle.millis_since(earliest) > millis(MAX_CLOCK_OFFSET);
    let time = if was_missed { earliest } else { middle };
    (!is_injected(Bug::RestartIgnoresLag)).then_some(time)
}

/// The median. Of an even number of values, the earlier one of the two in the middle.
fn median(times: impl Iterator<Item = Millis>) -> Millis {
    let mut times: Vec<Millis> = times.collect();
    times.sort_unstable();
    debug_assert!(!times.is_empty(), "there is at least the sample of this node");
    let middle = times.len().saturating_sub(1) / 2;
    times.get(middle).copied().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Wall clocks in milliseconds. All answers took 10 ms but the last, which is this node's own.
    fn walls(walls: &[u64]) -> Vec<ClockSample> {
        let samples = walls.iter().enumerate().map(|(index, wall)| ClockSample {
            reply: TimeReply { queues: None, wall: Millis(*wall) },
            noted_lag: None,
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
            assert_eq!(median_wall_clock(&walls(samples)), Millis(time), "{samples:?}");
        }
    }

    #[test]
    fn restart_keeps_the_lag_of_the_latest_term() {
        let time = |lags: [Option<(u64, i64)>; 3]| {
            let mut samples = walls(&[100_000; 3]);
            for (sample, lag) in samples.iter_mut().zip(lags) {
                sample.noted_lag = lag.map(|(term, millis)| NotedLag { term, millis });
            }
            time_from_stored_lags(&samples).map(|time| time.0)
        };
        assert_eq!(time([Some((2, 9_000)), Some((2, 20_000)), Some((2, 21_000))]), Some(80_000));
        assert_eq!(time([Some((1, 0)), Some((2, 20_000)), None]), Some(80_000));
        assert_eq!(time([Some((1, 0)), Some((2, 61_000)), None]), Some(39_000));
        assert_eq!(time([0, 0, 61_000].map(|it| Some((2, it)))), Some(39_000));
        assert_eq!(time([None; 3]), None);
    }

    #[test]
    fn network_latency_does_not_skew_the_time_agreed_from_synchronized_clocks() {
        assert_eq!(median_wall_clock(&walls(&[93, 95, 100])), Millis(100));
    }

    #[test]
    fn cluster_time_known_to_a_peer_takes_precedence_over_wall_clocks() {
        let mut samples = walls(&[500, 501, 502]);
        assert_eq!(earliest_queue_time(&samples), None);
        samples[1].reply.queues = Some(Millis(100));
        assert_eq!(earliest_queue_time(&samples), Some(Millis(100)));
    }
}
