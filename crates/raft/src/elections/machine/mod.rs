//! The decisions of elections, as a state machine without tasks, clocks and locks. The scripts in `tests/elections`
//! drive it step by step.
//!
//! [`Machine::step`] takes an [`Event`] and a [`View`], and returns the next [`Action`]. The caller performs the
//! action, and passes its outcome as the next event. A node passes through `follower` and `candidate` in this way.
//! Meanwhile it answers other candidates (`voter`). `leader` has the decisions of a node that has won.

mod candidate;
mod follower;
pub(super) mod leader;
#[cfg(test)]
mod tests;
pub(crate) mod voter;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use zonemq_bug_injection::holds_paper_elections;

use crate::members::GroupMembers;
use crate::transport::frame::Service;
use crate::types::{LogId, NodeId, Vote, VoteRequest, VoteResponse};
use candidate::{Candidacy, Tally};
use follower::Watch;

/// A moment, as the time since an origin that is at least one leader lease before the node's start.
pub(crate) type Time = Duration;

/// The time, and what openraft, the log and the connections of a node report at that time.
#[derive(Clone, Debug)]
pub(super) struct View {
    pub(super) now: Time,
    pub(super) me: NodeId,
    pub(super) members: Arc<GroupMembers>,
    pub(super) vote: Vote,
    pub(super) last_log: Option<LogId>,
    /// The leader of the latest term.
    pub(super) leader: Option<NodeId>,
    /// Whether `leader` is unknown, or the connection to it is closed.
    pub(super) is_leader_lost: bool,
    /// Whether openraft acts as a leader, possibly of an earlier term.
    pub(super) has_leader_role: bool,
    /// On a leader: the age of the last heartbeat that a majority has answered.
    pub(super) quorum_age: Option<Duration>,
}

impl View {
    pub(super) fn other_voters(&self) -> impl Iterator<Item = NodeId> {
        let voters = self.members.all_voters().into_iter();
        voters.filter(|node| *node != self.me)
    }
}

/// The outcome of an [`Action`], or a change of leadership.
#[derive(Debug)]
pub(super) enum Event {
    /// The term or its leader has changed, or a round has ended. This interrupts the current action.
    Leader(Option<NodeId>),
    /// The action is complete, or its time is up.
    Done,
    ConnectionClosed,
    /// After its connection had closed, the leader's machine has refused a new one.
    ConnectionRefused,
    LeaseTimer,
    /// This node has refused a pre-vote, which may shorten its [`Action::Sleep`].
    PreVoteRefused,
    /// A command ends the election timeout now, whatever the timer says.
    TimeOut,
    Random(u64),
    /// The reply of a voter, or `None` if the request has failed.
    Reply(NodeId, Option<VoteResponse>),
}

/// The next thing that a node does. Unless another event is named, the action ends with [`Event::Done`].
#[derive(Debug)]
pub(super) enum Action {
    /// Go on with the current action.
    Continue,
    /// Wait for [`Event::Leader`].
    Idle,
    /// Wait until this node is a voter.
    AwaitMembership,
    /// Wait until this time. Meanwhile report [`Event::ConnectionClosed`] if the leader cannot be reached.
    Watch(Time),
    /// Go on watching, and report [`Event::LeaseTimer`] at this time. Until then, report [`Event::ConnectionRefused`].
    SetLeaseTimer(Time),
    /// Report [`Event::Random`].
    Draw,
    Sleep(Time),
    /// Wait until the log lacks nothing and its committed entries are applied.
    AwaitLog,
    /// Hold [`Event::Leader`] back until the round has ended.
    BeginRound,
    /// Send this request to all other voters, and report each [`Event::Reply`] until this time.
    Ask(Service, VoteRequest, Time),
    /// Make openraft store this vote, and so move to its term.
    CastVote(Vote),
    /// Let openraft start its election. Wait at most this long until this node leads, or has given a later vote.
    TakeOver(Vote, Duration),
    /// Report [`Event::Leader`].
    EndRound,
}

/// The phases of a node, in the order in which they follow each other.
#[derive(Debug, Default)]
enum Phase {
    #[default]
    Idle,
    /// The node watches the leader next.
    Starting,
    Watching(Watch),
    /// The node waits for the random number that chooses its pause.
    Drawing,
    /// The leader seems to be gone, but until this time another node may run first.
    Pausing(Time),
    CatchingUp,
    /// The node gives another candidate time to win, and then starts over.
    Deferring,
    /// A round is about to begin.
    Due,
    /// The node asks for pre-votes next.
    Nominated,
    Asking(Tally),
    /// The round is lost, and the node moves to the term of the nodes that refused.
    Conceding(Service),
    TakingOver,
}

/// The state of one node in the elections of one group.
#[derive(Debug, Default)]
pub(crate) struct Machine {
    phase: Phase,
    /// The leader that is being watched.
    leader: Option<NodeId>,
    /// When a message from a leader last arrived.
    last_heard: Time,
    /// Whether the leader's machine has refused a connection since `last_heard`. Such a refusal ends the lease.
    is_leader_gone: bool,
    /// The candidates that this node has refused since `last_heard`. This node does not wait for their turns.
    refused: BTreeSet<NodeId>,
    /// Whether this node has refused a candidate for its shorter log, and has not run for leader since.
    has_longer_log: bool,
    /// `last_heard` at the start of the current pause or request for pre-votes. A change cancels the election.
    last_heard_at_start: Time,
    /// The end of the last pause of heartbeats that a leader has announced.
    paused_until: Time,
    /// The time until which this node does not run, because another node may be winning an election.
    deferred_until: Time,
    /// How late this node's timers have fired recently: the maximum, which decays.
    scheduling_delay: Duration,
    /// The number of rounds that this node has lost since it last heard a leader.
    lost_rounds: u32,
    /// Whether the last round that was refused has failed only because too many nodes were down.
    was_alone: bool,
    /// When this node last lost a round.
    lost_at: Time,
    candidacy: Option<Candidacy>,
    led_since: Time,
    stall: leader::Stall,
}

impl Machine {
    /// Returns the next action. An event that does not concern the current phase changes nothing.
    pub(super) fn step(&mut self, view: &View, event: Event) -> Action {
        let (phase, action) = match (std::mem::take(&mut self.phase), event) {
            (_, Event::Leader(leader)) => self.follow(view, leader),
            (Phase::Starting, Event::Done) if self.is_leader_gone => self.pause(view),
            (Phase::Starting, Event::Done) => self.watch(view, Time::ZERO),
            (Phase::Watching(watch), Event::Done) => self.on_timeout(view, &watch),
            (phase @ Phase::Watching(_), Event::ConnectionClosed) => {
                (phase, Action::SetLeaseTimer(follower::lease_end(view)))
            }
            (Phase::Watching(_), Event::ConnectionRefused) => {
                self.is_leader_gone = true;
                self.pause(view)
            }
            (Phase::Watching(_), Event::LeaseTimer) if !self.has_lease(view) => self.pause(view),
            (Phase::Watching(_) | Phase::Pausing(_) | Phase::Deferring, Event::TimeOut) => {
                (Phase::Due, Action::BeginRound)
            }
            (Phase::Drawing, Event::Random(random)) => self.back_off(view, random),
            (Phase::Pausing(until), Event::PreVoteRefused) => self.shorten_pause(view, until),
            (Phase::Pausing(_), Event::Done) => (Phase::CatchingUp, Action::AwaitLog),
            (Phase::CatchingUp, Event::Done) => self.on_caught_up(view),
            (Phase::Deferring, Event::Done) => (Phase::Starting, Action::AwaitMembership),
            (Phase::Due, Event::Done) => self.begin_round(view),
            (Phase::Nominated, Event::Done) => self.ask_for_pre_votes(view),
            (Phase::Asking(tally), Event::Reply(node, reply)) => self.on_reply(view, tally, node, reply),
            (Phase::Asking(tally), Event::Done) => self.concede(view, &tally),
            (Phase::Conceding(service), Event::Done) => self.lose(view, service),
            // Without a pre-vote, this is the whole round, and a random pause follows if it is lost.
            (Phase::TakingOver, Event::Done) if holds_paper_elections() && view.leader != Some(view.me) => {
                self.lose(view, Service::Vote)
            }
            (Phase::TakingOver, Event::Done) => {
                self.lost_rounds = 0;
                (Phase::Idle, Action::EndRound)
            }
            (phase, _) => (phase, Action::Continue),
        };
        self.phase = phase;
        action
    }
}
