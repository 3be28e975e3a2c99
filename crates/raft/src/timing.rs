//! The timeouts of elections and heartbeats. They depend on each other, as the assertions at the end show.
//!
//! Unless its group is idle, a leader sends a heartbeat every 80 ms. Each one starts a *lease* of 200 ms on a follower,
//! in which it votes for no other node. So a node with a bad link cannot depose a leader that the others hear. After
//! 320 ms of silence, a follower runs for leader.

use std::time::Duration;

use zonemq_bug_injection::{Limit, limit};
use zonemq_world::millis;

/// A time that is proportional to the election timeout, which only the simulator can change. Assertions that compare
/// only such times therefore hold for every election timeout.
#[derive(Clone, Copy, Debug)]
pub struct Scaled(u64);

impl Scaled {
    /// The duration in this process, scaled to its election timeout.
    #[inline]
    pub fn get(self) -> Duration {
        let released = usize::try_from(ELECTION_TIMEOUT.0).unwrap_or(usize::MAX);
        let timeout = limit(Limit::ElectionTimeoutMillis, released) as u64;
        Duration::from_micros(self.0 * 1_000 * timeout / ELECTION_TIMEOUT.0)
    }

    /// The time in the released server, in milliseconds.
    pub const fn released_millis(self) -> u64 {
        self.0
    }
}

/// How often a leader sends heartbeats.
pub const HEARTBEAT_INTERVAL: Scaled = Scaled(80);

/// A group that delegates its heartbeats to its node still sends every n-th heartbeat itself. This constant is n.
pub(crate) const OWN_HEARTBEAT_ONE_IN: u64 = 9;

/// A group without new entries for this long is idle: its node sends no heartbeats between the group's own.
pub(crate) const IDLE_AFTER: Duration = Duration::from_secs(5);

/// The time of the heartbeats that an idle group leaves out. Its followers wait this much longer.
pub(crate) const IDLE_PAUSE: Scaled = Scaled((OWN_HEARTBEAT_ONE_IN - 1) * HEARTBEAT_INTERVAL.0);

/// How long a node votes for no other node after it has heard its leader, unless that leader transfers its leadership,
/// or its process has ended.
pub const LEADER_LEASE: Scaled = Scaled(200);

/// A follower that has heard nothing from its leader for this long starts an election. It waits longer in an idle group
/// or on a busy machine, and for a shorter time if the leader's connection is closed.
pub const ELECTION_TIMEOUT: Scaled = Scaled(320);

/// The pause between the candidates for one election: long enough for the first one to win.
pub(crate) const CANDIDATE_STAGGER: Scaled = Scaled(50);

/// When a connection is closed, messages that the leader had sent may still be unread for this long.
pub(crate) const UNREAD_GRACE: Duration = Duration::from_millis(10);

/// After it has voted, a node gives the candidate this much time to win and to be heard.
pub(crate) const CANDIDATE_GRACE: Scaled = Scaled(1_000);

/// The longest time that an elected node may take until it leads, for example because its disk is slow. Other nodes run
/// after [`CANDIDATE_GRACE`], or after this at the latest if votes take long on their own disks.
pub(crate) const MAX_TAKEOVER: Scaled = Scaled(5_000);

/// The longest round trip between nodes at which a leader keeps its followers and accepts writes.
pub const MAX_ROUND_TRIP: Scaled = Scaled(600);

/// A leader accepts writes for this long after it sent the last heartbeat that a majority answered. During this time it
/// votes for no other node, except in a transfer of leadership.
pub const QUORUM_LEASE: Scaled = Scaled(1_400);

/// A leader steps down if its entries have reached no majority for this long, although its heartbeats do, provided that
/// the other voters can replace it.
pub(crate) const STALL_LIMIT: Scaled = Scaled(5_000);

/// A leader whose requests or entries do not get through gives way only if that is still so this long after it has
/// found a successor. The fault may have been at all nodes, and have ended just then.
pub const UNREACHABLE_GRACE: Duration = Duration::from_millis(1_500);

/// A commit of this many bytes at once shows that large packets get through. A new connection transfers less in small
/// packets.
pub(crate) const PROGRESS_BYTES: usize = 16 << 10;

/// A leader that has stepped down does not run again for this long, unless it hears another leader meanwhile. The
/// others first have to notice that it is gone, also on busy machines, and may need several rounds.
pub(crate) const STEP_DOWN_PAUSE: Scaled = Scaled(5_000);

/// A deposed leader lets the other voters run first, for this long. They may have turned away because they cannot
/// connect to it, and it would then win again, only to give way.
pub(crate) const DEPOSED_PAUSE: Scaled = Scaled(2 * ELECTION_TIMEOUT.0);

/// How long a candidate waits for votes in the first round. Each further round is twice as long, up to `MAX_DOUBLINGS`
/// times.
const FIRST_ROUND: Scaled = Scaled(150);
const MAX_DOUBLINGS: u32 = 4;
/// The upper limit of a candidate's random pause before a further round. The pause is also shorter than that round.
const MAX_PAUSE: Scaled = Scaled(1_200);

/// A follower whose own timers fire late waits longer by this many times their delay, up to [`MAX_EXTRA_TIMEOUT`]. On a
/// busy machine, every step between the leader's timer and the follower's state may be late.
const SCHEDULING_DELAY_FACTOR: u32 = 8;
pub(crate) const MAX_EXTRA_TIMEOUT: Duration = Duration::from_secs(1);

/// The cap for the measured delay of timers. Longer delays would change nothing, and would take longer to decay.
pub(crate) const MAX_SCHEDULING_DELAY: Duration =
    Duration::from_millis(millis(MAX_EXTRA_TIMEOUT) / SCHEDULING_DELAY_FACTOR as u64);

/// How much longer than [`ELECTION_TIMEOUT`] a node waits if its timers fire this late.
pub(crate) fn extra_timeout(scheduling_delay: Duration) -> Duration {
    (scheduling_delay * SCHEDULING_DELAY_FACTOR).min(MAX_EXTRA_TIMEOUT)
}

/// How long a candidate waits for votes in a round; the first one is 0. A vote is durable before it is sent, so on slow
/// disks or distant links only a later round is long enough.
pub(crate) fn round_duration(round: u32) -> Duration {
    FIRST_ROUND.get() * (1 << round.min(MAX_DOUBLINGS))
}

/// The pause before a round. It is random, so that two candidates that collide do not collide for ever. `random` is any
/// number.
pub(crate) fn pause_before(round: u32, random: u64) -> Duration {
    if round == 0 {
        return Duration::ZERO;
    }
    let longest = round_duration(round).min(MAX_PAUSE.get());
    Duration::from_millis(random % millis(longest))
}

const _: () = {
    // One late or lost heartbeat has no effect.
    assert!(LEADER_LEASE.0 > 2 * HEARTBEAT_INTERVAL.0);
    // When a node runs for leader, the leases of the others have expired.
    assert!(ELECTION_TIMEOUT.0 >= LEADER_LEASE.0 + HEARTBEAT_INTERVAL.0);
    // Answers to heartbeats arrive one round trip apart, and each confirms the time at which its heartbeat was sent.
    assert!(QUORUM_LEASE.0 >= 2 * MAX_ROUND_TRIP.0 + HEARTBEAT_INTERVAL.0);
    // A heartbeat that was answered before a delegation keeps the lease until the next one is answered.
    assert!(QUORUM_LEASE.0 >= OWN_HEARTBEAT_ONE_IN * HEARTBEAT_INTERVAL.0 + MAX_ROUND_TRIP.0);
    // A vote can arrive from the most distant node.
    assert!((FIRST_ROUND.0 << MAX_DOUBLINGS) > 2 * MAX_ROUND_TRIP.0);
    assert!(STALL_LIMIT.0 > 2 * QUORUM_LEASE.0);
    assert!(STEP_DOWN_PAUSE.0 > 2 * (ELECTION_TIMEOUT.0 + millis(MAX_EXTRA_TIMEOUT)));
};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn random_election_backoff_grows_with_each_round() {
        assert_eq!(pause_before(0, 77), Duration::ZERO);
        for (round, longest) in [(1, 299), (2, 599), (3, 1_199), (9, 1_199)] {
            let longest_drawn = (0..5_000).map(|random| pause_before(round, random)).max();
            assert_eq!(longest_drawn, Some(Duration::from_millis(longest)));
        }
    }
}
