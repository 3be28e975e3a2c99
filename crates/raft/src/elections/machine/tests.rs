//! Runs the scripts in `tests/elections`. The README of this crate lists their commands.
//!
//! Each node has a real [`Machine`]. The rest is a model: openraft is a vote and the end of a log, heartbeats arrive at
//! once, and requests for votes stay in flight until the script delivers them.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::fmt::{Display, Write};

use datadriven::{TestCase, walk};
use zonemq_world::millis;

use super::leader::{Progress, vote_to_leave};
use super::voter::Completeness;
use super::*;
use crate::timing::{HEARTBEAT_INTERVAL, OWN_HEARTBEAT_ONE_IN, UNREAD_GRACE};

/// The start of a script, which is late enough to be after the origin of the machines' time.
const START: Time = Time::from_secs(1);

#[test]
fn scripted_elections_produce_the_recorded_output() {
    walk("tests/elections", |file| {
        let mut cluster = Cluster::default();
        file.run(|step| Ok::<_, Infallible>(cluster.command(step)));
    });
}

struct Node {
    machine: Machine,
    view: View,
    disk: Completeness,
    /// `running`, `idle`, `reconnecting`, `paused`, `killed` or `refusing`.
    process: String,
    vote_takes: Duration,
    timer: Option<Time>,
    lease_timer: Option<Time>,
    /// When the node next tries to connect to its leader. It tries once after each lost connection.
    redial: Option<Time>,
    is_connected: bool,
    is_in_round: bool,
    /// The number of the node's latest request. Replies to earlier requests are dropped, as in the real node.
    asked: u32,
    /// When each follower last answered a heartbeat.
    answered: BTreeMap<NodeId, Time>,
}

enum Body {
    Request(Service, VoteRequest),
    Reply(Option<VoteResponse>),
}

/// The sender, the receiver, the number of the request, and the content.
type Message = (NodeId, NodeId, u32, Body);

#[derive(Default)]
struct Cluster {
    millis: u64,
    nodes: BTreeMap<NodeId, Node>,
    in_flight: Vec<Message>,
    cut: BTreeSet<(NodeId, NodeId)>,
    committed: Option<LogId>,
    output: String,
}

fn entry(index: u64) -> LogId {
    LogId::new_term_index(1, index)
}

fn number(step: &mut TestCase, name: &str) -> Option<u64> {
    step.try_take_arg(name).unwrap()
}

impl Cluster {
    fn command(&mut self, step: &mut TestCase) -> String {
        let all: Vec<NodeId> = self.nodes.keys().copied().collect();
        let mut list = |name| step.try_take_args(name).unwrap().unwrap_or(all.clone());
        let nodes = list("node");
        let from = list("from");
        let to = list("to");
        let links = from.iter().flat_map(|a| to.iter().map(|b| (*a, *b)));
        let links: BTreeSet<_> = links.collect();
        match step.directive.clone().as_str() {
            "cluster" => self.create(number(step, "voters").unwrap()),
            "set" => self.set(&nodes, step),
            "cut" => self.cut.extend(links.iter().flat_map(|&(a, b)| [(a, b), (b, a)])),
            "heal" => self.cut.clear(),
            "deliver" => self.deliver(|link| links.contains(&link)),
            "drop" => self.in_flight.retain(|it| !links.contains(&(it.0, it.1))),
            "ask" => {
                let vote = Vote::new(number(step, "term").unwrap(), from[0]);
                let mut request = VoteRequest::new(vote, self.node(from[0]).view.last_log);
                request.leadership_transfer = step.take_flag("transfer").unwrap();
                self.on_request(from[0], to[0], Service::Vote, request);
            }
            "has-vote" => {
                let vote = Vote::new(number(step, "term").unwrap(), nodes[0]);
                let request = VoteRequest::new(vote, number(step, "log").map(entry));
                let has_vote = self.node(nodes[0]).machine.has_vote_of(from[0], &request);
                self.say(nodes[0], has_vote);
            }
            pass @ ("wait" | "run") => {
                for _ in 0..number(step, "ms").unwrap() {
                    self.millis += 1;
                    for id in &all {
                        self.fire_timers(*id);
                    }
                    while pass == "run" && !self.in_flight.is_empty() {
                        self.deliver(|_| true);
                    }
                }
            }
            other => panic!("there is no command {other}"),
        }
        step.expect_empty().unwrap();
        std::mem::take(&mut self.output)
    }

    fn create(&mut self, voters: u64) {
        let members = Arc::new(GroupMembers::of_voters((1..=voters).collect()));
        for me in 1..=voters {
            let view = View {
                now: START,
                me,
                members: members.clone(),
                vote: Vote::new(0, me),
                last_log: Some(entry(5)),
                leader: None,
                is_leader_lost: false,
                has_leader_role: false,
                quorum_age: None,
            };
            let mut node = Node {
                machine: Machine::default(),
                view,
                disk: Completeness::Complete,
                process: "running".to_owned(),
                vote_takes: Duration::ZERO,
                timer: None,
                lease_timer: None,
                redial: None,
                is_connected: true,
                is_in_round: false,
                asked: 0,
                answered: BTreeMap::new(),
            };
            node.machine.start(START, true);
            self.nodes.insert(me, node);
            self.store_vote(me, Vote::new_committed(1, 1));
        }
    }

    fn set(&mut self, nodes: &[NodeId], step: &mut TestCase) {
        for (name, value) in std::mem::take(&mut step.args) {
            let number = || value[0].parse::<u64>().unwrap();
            for id in nodes {
                let node = self.node(*id);
                match (name.as_str(), value[0].as_str()) {
                    ("process", process) => process.clone_into(&mut node.process),
                    ("log", _) => node.view.last_log = Some(entry(number())),
                    ("vote-takes", _) => node.vote_takes = Duration::from_millis(number()),
                    ("disk", "empty") => node.disk = Completeness::Empty,
                    ("disk", "rolled-back") => node.disk = Completeness::RolledBack,
                    ("lost-until", _) => node.disk = Completeness::MissingUntil(entry(number())),
                    ("own-vote", _) => self.store_vote(*id, Vote::new(number(), *id)),
                    other => panic!("{other:?} cannot be set"),
                }
            }
        }
    }

    /// Returns a node, with a view of this moment.
    fn node(&mut self, id: NodeId) -> &mut Node {
        let leader = self.nodes[&id].view.leader;
        let is_lost = leader.is_none_or(|leader| self.is(leader, ["killed", "reconnecting", "refusing"]));
        let node = self.nodes.get_mut(&id).unwrap();
        let view = &mut node.view;
        view.now = START + Duration::from_millis(self.millis);
        view.is_leader_lost = is_lost;
        let has_quorum = |at: &&Time| {
            let is_later = |other| node.answered.get(&other) >= Some(at);
            view.members.is_majority(|other| other == id || is_later(other))
        };
        let answered = node.answered.values().filter(has_quorum).max();
        view.quorum_age = answered.map(|at| view.now.saturating_sub(*at));
        node
    }

    fn say(&mut self, id: NodeId, what: impl Display) {
        writeln!(self.output, "{:>5} ms  n{id} {what}", self.millis).unwrap();
    }

    /// Like openraft, a leader keeps its role after a vote for itself.
    fn store_vote(&mut self, id: NodeId, vote: Vote) {
        let node = self.node(id);
        let view = &mut node.view;
        let voted_for = vote.leader_id.voted_for;
        let has_changed = std::mem::replace(&mut view.vote, vote) != vote;
        let leader = vote.committed.then_some(voted_for);
        view.leader = leader;
        view.has_leader_role = voted_for == id && (vote.committed || view.has_leader_role);
        if has_changed && leader == Some(id) {
            node.machine.begin_leading(view.now);
            node.answered.clear();
        }
        if has_changed && !node.is_in_round {
            self.step(id, Event::Leader(leader));
        }
    }

    /// Passes an event to a machine, and performs its actions until one has to wait.
    fn step(&mut self, id: NodeId, event: Event) {
        let node = self.node(id);
        let action = node.machine.step(&node.view, event);
        match action {
            Action::Continue | Action::SetLeaseTimer(_) | Action::Watch(_) => {}
            _ => (node.timer, node.lease_timer) = (None, None),
        }
        match action {
            Action::Continue | Action::Idle => {}
            Action::Watch(until) | Action::Sleep(until) => node.timer = Some(until),
            Action::SetLeaseTimer(until) => node.lease_timer = Some(until),
            Action::Draw => self.step(id, Event::Random(100 * id)),
            Action::AwaitLog if node.disk != Completeness::Complete => {
                self.say(id, "does not run, because its log is incomplete");
            }
            Action::AwaitMembership | Action::AwaitLog => self.step(id, Event::Done),
            Action::BeginRound => {
                node.is_in_round = true;
                self.step(id, Event::Done);
            }
            Action::Ask(service, request, until) => {
                node.timer = Some(until);
                node.asked += 1;
                let asked = node.asked;
                let lasts = until.saturating_sub(node.view.now);
                let others: Vec<NodeId> = node.view.other_voters().collect();
                let message = |to| (id, to, asked, Body::Request(service, request.clone()));
                self.in_flight.extend(others.into_iter().map(message));
                let term = request.vote.leader_id.term;
                self.say(id, format!("asks for a {service:?} in term {term}, and waits {lasts:?}"));
            }
            Action::CastVote(vote) => {
                let term = vote.leader_id.term;
                let other = vote.leader_id.voted_for;
                self.say(id, format!("moves to term {term} with a vote for n{other}"));
                self.store_vote(id, vote);
                self.step(id, Event::Done);
            }
            Action::TakeOver(vote, _) => {
                self.say(id, format!("leads in term {}", vote.leader_id.term));
                self.store_vote(id, Vote::new_committed(vote.leader_id.term, id));
                self.step(id, Event::Done);
            }
            Action::EndRound => {
                node.is_in_round = false;
                let leader = node.view.leader;
                if leader != Some(id) {
                    self.say(id, "has lost the round");
                }
                self.step(id, Event::Leader(leader));
            }
        }
    }

    fn is<const N: usize>(&self, id: NodeId, processes: [&str; N]) -> bool {
        processes.contains(&self.nodes[&id].process.as_str())
    }

    fn reaches(&self, from: NodeId, to: NodeId) -> bool {
        !self.is(to, ["paused", "killed"]) && !self.cut.contains(&(from, to))
    }

    fn fire_timers(&mut self, id: NodeId) {
        if self.is(id, ["paused", "killed"]) {
            return;
        }
        let leader = self.nodes[&id].view.leader;
        let refuses = leader.is_some_and(|it| self.is(it, ["killed", "refusing"]));
        let node = self.node(id);
        let now = node.view.now;
        if std::mem::replace(&mut node.is_connected, !node.view.is_leader_lost) && refuses {
            node.redial = Some(now + UNREAD_GRACE);
        }
        if node.redial.take_if(|at| *at <= now).is_some() {
            self.step(id, Event::ConnectionRefused);
        } else if node.lease_timer.take_if(|at| *at <= now).is_some() {
            self.step(id, Event::LeaseTimer);
        } else if node.lease_timer.is_none() && leader.is_some() && node.view.is_leader_lost {
            self.step(id, Event::ConnectionClosed);
        }
        while self.node(id).timer.take_if(|at| *at <= now).is_some() {
            self.step(id, Event::Done);
        }
        let is_idle = self.nodes[&id].process == "idle";
        let beats = if is_idle { OWN_HEARTBEAT_ONE_IN } else { 1 };
        if leader == Some(id) && self.millis.is_multiple_of(beats * millis(HEARTBEAT_INTERVAL.get())) {
            self.lead(id, is_idle);
        }
    }

    /// One heartbeat of a leader. Its followers get no entries, unless the script sets their logs.
    fn lead(&mut self, id: NodeId, is_idle: bool) {
        let node = self.node(id);
        let view = node.view.clone();
        let sends = node.machine.sends_heartbeat(&view);
        for other in view.other_voters().filter(|_| sends) {
            let follower = &self.nodes[&other];
            if self.reaches(id, other) && follower.disk.follows(&view.vote) && view.vote >= follower.view.vote {
                let machine = &mut self.node(other).machine;
                machine.hear_leader(view.now);
                if is_idle {
                    machine.expect_pause(view.now);
                }
                self.store_vote(other, view.vote);
                self.node(id).answered.insert(other, view.now);
            }
        }
        let last_of = |node| self.nodes[&node].view.last_log;
        let logs = self.nodes.values().map(|node| node.view.last_log);
        let committed = logs.filter(|last| view.members.is_majority(|node| last_of(node) >= *last));
        self.committed = self.committed.max(committed.max().flatten());
        let answers = self.nodes[&id].answered.iter();
        let followers = answers.map(|(node, at)| (*node, view.now.saturating_sub(*at), last_of(*node)));
        let progress = Progress {
            last_index: view.last_log.map(|last| last.index),
            committed: self.committed,
            followers: followers.collect(),
        };
        if self.node(id).machine.steps_down(&view, &progress, |_| 0) {
            self.say(id, "steps down");
            let vote = vote_to_leave(view.vote.leader_id.term, view.other_voters());
            self.store_vote(id, vote.unwrap());
        }
    }

    /// Delivers the messages that are now in flight on the chosen links. Their replies stay in flight.
    fn deliver(&mut self, is_chosen: impl Fn((NodeId, NodeId)) -> bool) {
        let chosen = self.in_flight.extract_if(.., |it| is_chosen((it.0, it.1)));
        for (from, to, asked, body) in chosen.collect::<Vec<_>>() {
            match body {
                _ if !self.reaches(from, to) => {}
                Body::Request(service, request) => {
                    let reply = self.on_request(from, to, service, request);
                    self.in_flight.push((to, from, asked, Body::Reply(reply)));
                }
                Body::Reply(_) if asked != self.nodes[&to].asked => {}
                Body::Reply(reply) => self.step(to, Event::Reply(from, reply)),
            }
        }
    }

    fn on_request(&mut self, from: NodeId, to: NodeId, service: Service, request: VoteRequest) -> Option<VoteResponse> {
        let node = self.node(to);
        let reply = node.disk.votes_for(request.last_log_id).then(|| {
            if service == Service::PreVote {
                return node.machine.pre_vote(&node.view, &request).response;
            }
            let voted = node.machine.vote(&node.view, request);
            voted.map_or_else(
                |refusal| refusal.response,
                |request| {
                    node.machine.on_vote_stored(node.view.now, node.vote_takes);
                    VoteResponse::new(request.vote, node.view.last_log, true)
                },
            )
        });
        let verb = match &reply {
            Some(reply) if reply.vote_granted => {
                self.store_vote(to, reply.vote);
                "grants"
            }
            Some(_) => "refuses",
            None => "has lost data, and withholds",
        };
        self.say(to, format!("{verb} the {service:?} for n{from}"));
        if (verb, service) == ("refuses", Service::PreVote) {
            self.step(to, Event::PreVoteRefused);
        }
        reply
    }
}
