//! Decides when a follower runs for leader: after an election timeout, or sooner if the leader's process has ended.
//!
//! A leader's *lease* is the time after its last message in which this node neither gives nor requests a vote. The
//! timeout grows while this node's own timers fire late, so that a busy machine does not depose a healthy leader.
//!
//! When a process ends, the kernel closes its connections and refuses new ones. A closed connection alone is only a
//! hint, because networks reset connections too: the follower runs once the lease has expired, and every heartbeat
//! renews it. If a new connection is refused as well, the lease ends at once, until the leader is heard again. Should
//! that leader be alive behind a firewall, it commits nothing and answers no read without a majority.

use std::time::Duration;

use zonemq_bug_injection::{Bug, are_election_timers_stopped, holds_paper_elections, is_injected};
use zonemq_world::millis;

use super::{Action, Machine, Phase, Time, View};
use crate::timing::{
    CANDIDATE_STAGGER, DEPOSED_PAUSE, ELECTION_TIMEOUT, IDLE_PAUSE, LEADER_LEASE, MAX_EXTRA_TIMEOUT, MAX_ROUND_TRIP,
    MAX_SCHEDULING_DELAY, UNREAD_GRACE, extra_timeout, pause_before,
};
use crate::types::NodeId;

/// The state of one wait for the election timeout.
#[derive(Debug)]
pub(super) struct Watch {
    began: Time,
    due: Time,
    /// [`Machine::silent_since`] when the wait began.
    silent_since: Time,
    /// When this node last resumed after it was paused. Silence before that does not count.
    resumed_at: Time,
}

/// When the lease of a leader whose connection has just been closed is certain to have expired.
pub(super) fn lease_end(view: &View) -> Time {
    view.now + LEADER_LEASE.get() + UNREAD_GRACE
}

fn pause_until(until: Time) -> (Phase, Action) {
    (Phase::Pausing(until), Action::Sleep(until))
}

impl Machine {
    /// The node has started. If it has ever voted, it may have followed a leader until now, and must respect its lease.
    pub(crate) fn start(&mut self, now: Time, has_voted: bool) {
        let long_ago = now.saturating_sub(LEADER_LEASE.get());
        self.last_heard = if has_voted { now } else { long_ago };
    }

    /// Records a message of a leader. That also ends any election to which this node has deferred.
    pub(crate) fn hear_leader(&mut self, now: Time) {
        self.last_heard = now;
        self.deferred_until = Time::ZERO;
        self.forget_failure();
    }

    /// Forgets what this node has learned since its leader was last heard.
    fn forget_failure(&mut self) {
        self.is_leader_gone = false;
        self.has_longer_log = false;
        self.refused.clear();
    }

    pub(crate) fn last_heard(&self) -> Time {
        self.last_heard
    }

    /// Records that the leader of an idle group has announced a pause in its heartbeats.
    pub(crate) fn expect_pause(&mut self, now: Time) {
        self.paused_until = now + IDLE_PAUSE.get();
    }

    /// Keeps this node from running for leader before `until`, unless it hears a leader in between.
    pub(crate) fn defer(&mut self, until: Time) {
        self.deferred_until = self.deferred_until.max(until);
    }

    /// Defers this node's own election while leadership is transferred to it. openraft runs that election, and stores
    /// three votes in a row. A round that began meanwhile would depose its winner. With votes slower than
    /// [`MAX_ROUND_TRIP`], a transfer fails anyway.
    pub(crate) fn await_transfer(&mut self, now: Time, vote_took: Duration) {
        if !is_injected(Bug::SuccessorRunsTwice) {
            self.on_vote_stored(now, vote_took.min(MAX_ROUND_TRIP.get()));
        }
    }

    /// The time from which the leader counts as silent. It is in the future during a pause that the leader has
    /// announced.
    pub(super) fn silent_since(&self) -> Time {
        self.last_heard.max(self.paused_until)
    }

    pub(super) fn has_lease(&self, view: &View) -> bool {
        view.now < self.last_heard + LEADER_LEASE.get() && !self.is_leader_gone
    }

    /// How long the silence must last. Without a known leader, only a lease has to expire.
    fn timeout(&self) -> Duration {
        let timeout = match self.leader {
            Some(_) => ELECTION_TIMEOUT.get(),
            None => LEADER_LEASE.get() + UNREAD_GRACE,
        };
        timeout + extra_timeout(self.scheduling_delay)
    }

    pub(super) fn follow(&mut self, view: &View, leader: Option<NodeId>) -> (Phase, Action) {
        if self.leader == Some(view.me) && holds_paper_elections() {
            // In the Raft paper, a deposed leader waits for one timeout, like any follower.
            self.last_heard = view.now;
        } else if self.leader == Some(view.me) && leader.is_none() && view.vote.leader_id.voted_for != view.me {
            // A leader that only its own later vote has deposed has no rival to wait for.
            self.defer(view.now + DEPOSED_PAUSE.get());
        }
        if leader.is_some() && leader != self.leader {
            self.forget_failure();
        }
        self.leader = leader;
        if leader == Some(view.me) { (Phase::Idle, Action::Idle) } else { (Phase::Starting, Action::AwaitMembership) }
    }

    pub(super) fn watch(&self, view: &View, resumed_at: Time) -> (Phase, Action) {
        let due = self.silent_since().max(resumed_at) + self.timeout();
        let watch = Watch { began: view.now, due, silent_since: self.silent_since(), resumed_at };
        (Phase::Watching(watch), Action::Watch(due))
    }

    pub(super) fn on_timeout(&mut self, view: &View, watch: &Watch) -> (Phase, Action) {
        // The last contact may be older than this wait, since a node does not wait while it leads or starts.
        let lateness = view.now.saturating_sub(watch.due.max(watch.began));
        if lateness > MAX_EXTRA_TIMEOUT {
            // No busy machine delays a timer this much, so the node was paused. Messages that arrived during the pause
            // are still unread.
            return self.watch(view, view.now);
        }
        // Keep the largest recent delay of timers. It decays by an eighth at each timeout.
        let decayed = self.scheduling_delay * 7 / 8;
        let delay = lateness.min(MAX_SCHEDULING_DELAY).max(decayed);
        self.scheduling_delay = Duration::from_millis(millis(delay));
        // Keep waiting if the timeout has grown meanwhile, or the leader was heard.
        let is_due = watch.due >= watch.silent_since.max(watch.resumed_at) + self.timeout();
        if is_due && self.silent_since() == watch.silent_since {
            self.pause(view)
        } else {
            self.watch(view, watch.resumed_at)
        }
    }

    /// Chooses the pause before a round. Before the first round, voters with lower ids go first. After a lost round,
    /// the pause is random.
    pub(super) fn pause(&mut self, view: &View) -> (Phase, Action) {
        self.last_heard_at_start = self.last_heard;
        if self.lost_at < self.last_heard {
            self.lost_rounds = 0;
        }
        if is_injected(Bug::EqualElectionTimeouts) {
            pause_until(view.now + ELECTION_TIMEOUT.get())
        } else if self.runs_in_turn() {
            pause_until(self.own_turn(view))
        } else {
            (Phase::Drawing, Action::Draw)
        }
    }

    /// Whether the next round begins at this node's [turn](Self::own_turn) instead of after a random pause. This holds
    /// for the first round, and also for the second if this node has refused a candidate with a shorter log. Later
    /// pauses must be random, or that candidate would make its rivals collide again and again.
    fn runs_in_turn(&self) -> bool {
        self.lost_rounds <= u32::from(self.has_longer_log)
    }

    /// The time at which this node may run for leader. Each voter with a lower id gets a turn first, except for the
    /// leader and the candidates that this node has refused.
    fn own_turn(&self, view: &View) -> Time {
        let has_earlier_turn =
            |node: &NodeId| *node < view.me && Some(*node) != self.leader && !self.refused.contains(node);
        let earlier_voters = view.other_voters().filter(has_earlier_turn);
        view.now + earlier_voters.map(|_| CANDIDATE_STAGGER.get()).sum::<Duration>()
    }

    /// Shortens this node's pause after it has refused a candidate for its shorter log. That candidate cannot get this
    /// node's vote, so there is no reason to wait for it.
    pub(super) fn shorten_pause(&self, view: &View, until: Time) -> (Phase, Action) {
        if self.has_longer_log && self.runs_in_turn() && !is_injected(Bug::EqualElectionTimeouts) {
            pause_until(until.min(self.own_turn(view)))
        } else {
            pause_until(until)
        }
    }

    pub(super) fn back_off(&self, view: &View, random: u64) -> (Phase, Action) {
        pause_until(view.now + pause_before(self.lost_rounds, random))
    }

    pub(super) fn on_caught_up(&self, view: &View) -> (Phase, Action) {
        if are_election_timers_stopped() {
            (Phase::Deferring, Action::Sleep(view.now + CANDIDATE_STAGGER.get()))
        } else if self.deferred_until > view.now {
            (Phase::Deferring, Action::Sleep(self.deferred_until))
        } else if self.last_heard != self.last_heard_at_start {
            (Phase::Starting, Action::AwaitMembership)
        } else if view.leader == Some(view.me) {
            // openraft knows of a won election slightly before it is reported as an event.
            (Phase::Idle, Action::Idle)
        } else {
            (Phase::Due, Action::BeginRound)
        }
    }
}
