//! The faults that the steps of a lesson have given to the injector, and how its recordings show them.

use std::time::Duration;

use zonemq_recording::{Fault as RecordedFault, FaultEffect, Recording, Role, RoleChange, micros};
use zonemq_scenario::{Cut, Fault, Kind, Links, Target};

use crate::cluster::{Cluster, HostIndex};
use crate::faults::Injector;
use crate::world::VOTE_LATENCY;

/// The delay of a disk whose power is cut after a vote. Without the delay, the disk would store the vote before the
/// vote reaches the candidate, whether or not the node waits for the disk.
const SLOW_DISK_MILLIS: f64 = 10.0;
/// The time in which a vote reaches the candidate.
const VOTE_TRAVEL_TIME: Duration = VOTE_LATENCY.saturating_add(Duration::from_millis(3));
/// The fault that a node has until it votes, and loses power.
pub(super) const AWAITS_VOTE: Kind = Kind::SlowDisk;

/// The fault of one host, or of its link to a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct HostFault {
    pub(super) kind: Kind,
    pub(super) host: HostIndex,
    pub(super) peer: Option<HostIndex>,
    /// Whether only the packets to the peer are affected.
    pub(super) is_one_way: bool,
    pub(super) cut: Cut,
}

impl HostFault {
    pub(super) fn new(kind: Kind, host: HostIndex) -> HostFault {
        HostFault { kind, host, peer: None, is_one_way: false, cut: Cut::Hold }
    }

    /// The node that this fault stops, if it stops one.
    pub(super) fn stopped(self) -> Option<HostIndex> {
        matches!(self.kind, Kind::Kill | Kind::PowerLoss | Kind::FileTruncated | Kind::DiskReplaced)
            .then_some(self.host)
    }

    pub(super) fn affects_links(self) -> bool {
        matches!(self.kind, Kind::Isolate | Kind::LoseResponses)
    }

    /// Whether this fault cuts the link from one node to another.
    pub(super) fn cuts(self, one: HostIndex, other: HostIndex) -> bool {
        let is_link = |from, to| from == self.host && self.peer.is_none_or(|peer| peer == to);
        let is_way_back = !self.is_one_way && is_link(other, one);
        self.kind == Kind::Isolate && one != other && (is_link(one, other) || is_way_back)
    }

    /// Whether this fault cuts a node off from all others.
    pub(super) fn isolates(self, host: HostIndex) -> bool {
        (self.kind, self.host, self.peer) == (Kind::Isolate, host, None)
    }

    fn in_scenario(self, cluster: &Cluster) -> Fault {
        let node = |host| Target::Node(cluster.host(host).id);
        let target = match self.peer {
            Some(peer) if self.is_one_way => Links::OneWay(node(self.host), node(peer)),
            Some(peer) => Links::BothWays(node(self.host), node(peer)),
            None => Links::Of(node(self.host)),
        };
        let (kind, amount) = match self.kind {
            AWAITS_VOTE => (AWAITS_VOTE, SLOW_DISK_MILLIS),
            // The step itself truncates the file, at a place of its choice.
            Kind::FileTruncated => (Kind::PowerLoss, 0.0),
            Kind::DiskReplaced => (Kind::DiskReplaced, 1.0),
            kind => (kind, 0.0),
        };
        Fault { kind, target, amount }
    }

    fn as_recorded(self, cluster: &Cluster) -> FaultEffect {
        let node = cluster.host(self.host).name.clone();
        let holds = self.cut == Cut::Hold;
        match (self.kind, self.peer) {
            (_, Some(peer)) => {
                FaultEffect::Cut { node, peer: cluster.host(peer).name.clone(), is_one_way: self.is_one_way, holds }
            }
            (Kind::Isolate, _) => FaultEffect::Isolate { node, holds },
            (Kind::PowerLoss, _) => FaultEffect::PowerLoss { node },
            (AWAITS_VOTE, _) => FaultEffect::PowerLossAfterVote { node },
            (Kind::LoseResponses, _) => FaultEffect::LoseResponses { node },
            (Kind::FileTruncated, _) => FaultEffect::TruncateLog { node },
            (Kind::DiskReplaced, _) => FaultEffect::DestroyDisk { node },
            _ => FaultEffect::Kill { node },
        }
    }

    fn description(self, cluster: &Cluster) -> String {
        let name = &cluster.host(self.host).name;
        let way = if self.is_one_way { "->" } else { "-" };
        let words = match (self.kind, self.peer) {
            (_, Some(peer)) => format!("cut {name}{way}{}", cluster.host(peer).name),
            (Kind::PowerLoss, _) => format!("power failure on {name}"),
            (Kind::DiskReplaced, _) => format!("destroy the disk of {name}"),
            (AWAITS_VOTE, _) => format!("power failure after the vote of {name}"),
            (kind, _) => format!("{kind} {name}"),
        };
        match self.cut {
            Cut::Hold => words,
            Cut::Drop => format!("{words}, dropping"),
        }
    }
}

#[derive(Clone, Debug)]
struct Injected {
    effect: HostFault,
    from: Duration,
    to: Option<Duration>,
    /// The term of the fault's node when the fault began.
    term: u64,
}

/// All faults since the start of a lesson.
#[derive(Debug)]
pub(super) struct Faults {
    injector: Injector,
    /// The index of a fault is its number in the injector.
    all: Vec<Injected>,
    /// Nodes that have voted, with the times at which they lose power.
    pending_power_cuts: Vec<(HostIndex, Duration)>,
}

impl Faults {
    pub(super) fn new(seed: u64) -> Faults {
        Faults { injector: Injector::for_script(seed), all: Vec::new(), pending_power_cuts: Vec::new() }
    }

    /// The active faults that `selects` accepts, with their numbers.
    pub(super) fn active(&self, selects: impl Fn(HostFault) -> bool) -> Vec<(usize, HostFault)> {
        let all = self.all.iter().enumerate();
        let active = all.filter(|(_, fault)| fault.to.is_none() && selects(fault.effect));
        active.map(|(number, it)| (number, it.effect)).collect()
    }

    pub(super) fn has(&self, effect: HostFault) -> bool {
        self.any(|active| active == effect)
    }

    /// Whether `selects` accepts any active fault.
    pub(super) fn any(&self, selects: impl Fn(HostFault) -> bool) -> bool {
        self.all.iter().any(|fault| fault.to.is_none() && selects(fault.effect))
    }

    /// Injects a fault, unless it is active.
    pub(super) fn begin(&mut self, effect: HostFault, cluster: &mut Cluster) {
        if self.has(effect) {
            return;
        }
        let term = cluster.status(effect.host).map(|status| status.vote_term);
        let stopped_host = |fault: &&Injected| fault.effect.stopped() == Some(effect.host);
        let earlier = self.all.iter().rfind(stopped_host).map(|fault| fault.term);
        self.all.push(Injected { effect, from: cluster.now(), to: None, term: term.or(earlier).unwrap_or(0) });
        // Responses get lost from the next request on, which needs a connection first.
        if effect.kind != Kind::LoseResponses {
            self.resume(self.all.len() - 1, cluster);
        }
    }

    /// Lifts an active fault of links, although recordings still show it.
    pub(super) fn suspend(&mut self, number: usize, cluster: &mut Cluster) {
        self.injector.undo(cluster, &[number]);
    }

    /// Lets a fault take effect in the cluster as it is now.
    pub(super) fn resume(&mut self, number: usize, cluster: &mut Cluster) {
        let effect = self.all[number].effect;
        let fault = effect.in_scenario(cluster);
        self.injector.inject(cluster, number, (&fault, effect.cut), effect.host);
    }

    /// Undoes the active faults that `ends` selects.
    pub(super) fn end(&mut self, cluster: &mut Cluster, ends: impl Fn(HostFault) -> bool) {
        let mut numbers = Vec::new();
        for (number, effect) in self.active(ends) {
            self.all[number].to = Some(cluster.now());
            self.pending_power_cuts.retain(|(host, _)| effect != HostFault::new(AWAITS_VOTE, *host));
            numbers.push(number);
        }
        self.injector.undo(cluster, &numbers);
    }

    /// Cuts the power of the machines that have just voted.
    pub(super) fn watch_votes(&mut self, cluster: &mut Cluster) {
        for fault in self.all.iter().filter(|fault| fault.to.is_none()) {
            let HostFault { kind, host, .. } = fault.effect;
            if kind == AWAITS_VOTE
                && cluster.status(host).is_some_and(|status| status.vote_term > fault.term)
                && self.pending_power_cuts.iter().all(|(pending, _)| *pending != host)
            {
                self.pending_power_cuts.push((host, cluster.now() + VOTE_TRAVEL_TIME));
            }
        }
        while let Some(&(host, _)) = self.pending_power_cuts.first().filter(|(_, at)| *at <= cluster.now()) {
            self.begin(HostFault::new(Kind::PowerLoss, host), cluster);
            self.end(cluster, |effect| effect == HostFault::new(AWAITS_VOTE, host));
        }
    }

    /// Adds all faults to a recording that begins at `start`.
    pub(super) fn add_to(&self, recording: &mut Recording, start: Duration, cluster: &Cluster) {
        let at = |time: Duration| micros(time.saturating_sub(start));
        let node_index = |host: HostIndex| recording.nodes.iter().position(|node| node.name == cluster.host(host).name);
        for fault in self.all.iter().filter(|fault| fault.to.is_none_or(|to| to >= start)) {
            let links = cluster.indexes().flat_map(|one| cluster.indexes().map(move |other| (one, other)));
            let cut = links.filter(|(one, other)| fault.effect.cuts(*one, *other));
            recording.faults.push(RecordedFault {
                words: fault.effect.description(cluster),
                cut: cut.filter_map(|(one, other)| node_index(one).zip(node_index(other))).collect(),
                effect: Some(fault.effect.as_recorded(cluster)),
                from: at(fault.from),
                to: fault.to.map(at),
            });
            recording.roles.extend(fault.effect.stopped().and_then(node_index).map(|node| RoleChange {
                at: at(fault.from),
                node,
                role: Role::Down,
                term: fault.term,
            }));
        }
        recording.roles.sort_by_key(|change| change.at);
    }
}
