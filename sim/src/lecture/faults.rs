//! The faults of lessons.

use std::time::Duration;

use zonemq_recording::{Fault as RecordedFault, Recording, Role, RoleChange, micros};
use zonemq_world::World;
use zonemq_world::faulty::{LinkRule, Passage};

use crate::cluster::{Cluster, Crash, HostIndex};
use crate::world::disk::PowerLoss;

/// The delay of a disk whose power is cut after a vote. Otherwise, it would store the vote before the vote has reached
/// the candidate, whether or not its node waits for it.
const SLOW_DISK: Duration = Duration::from_millis(10);
/// The time in which a vote reaches the candidate.
const VOTE_TRAVELS: Duration = Duration::from_millis(3);

/// What a fault does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Effect {
    Isolated(HostIndex),
    Cut(HostIndex, HostIndex),
    /// The responses of this node to clients get lost.
    Mute(HostIndex),
    Crashed(HostIndex),
    Dark(HostIndex),
    /// The power is cut after the next vote of this node.
    AwaitsVote(HostIndex),
}

impl Effect {
    /// The node that does not run.
    pub(super) fn stopped(self) -> Option<HostIndex> {
        match self {
            Effect::Crashed(host) | Effect::Dark(host) => Some(host),
            _ => None,
        }
    }

    /// Whether it cuts the link between two nodes.
    pub(super) fn cuts(self, one: HostIndex, other: HostIndex) -> bool {
        let ends = [one, other];
        one != other
            && match self {
                Effect::Isolated(host) => ends.contains(&host),
                Effect::Cut(from, to) => ends.contains(&from) && ends.contains(&to) && from != to,
                _ => false,
            }
    }

    fn words(self, cluster: &Cluster) -> String {
        let name = |host| &cluster.host(host).name;
        match self {
            Effect::Isolated(host) => format!("isolate {}", name(host)),
            Effect::Cut(one, other) => format!("cut {}-{}", name(one), name(other)),
            Effect::Mute(host) => format!("lose-responses {}", name(host)),
            Effect::Crashed(host) => format!("kill {}", name(host)),
            Effect::Dark(host) => format!("power failure on {}", name(host)),
            Effect::AwaitsVote(host) => format!("power failure after the vote of {}", name(host)),
        }
    }
}

#[derive(Clone, Debug)]
struct Injected {
    effect: Effect,
    from: Duration,
    to: Option<Duration>,
    /// The term of its node when it began.
    term: u64,
}

/// All faults since the start of a lesson.
#[derive(Clone, Debug, Default)]
pub(super) struct Faults {
    all: Vec<Injected>,
    /// Nodes that have voted, with the times at which they lose power.
    doomed: Vec<(HostIndex, Duration)>,
}

/// Loses the answers of a node to clients, or lets them pass.
pub(super) fn lose_answers(host: HostIndex, are_lost: bool, cluster: &Cluster) {
    let rule = LinkRule::passing(if are_lost {
        Passage::Swallowed
    } else {
        Passage::Open
    });
    for client in cluster.client_ips() {
        cluster.fabric.set(cluster.host(host).ip, client, rule);
    }
}

impl Faults {
    pub(super) fn active(&self) -> impl Iterator<Item = Effect> {
        self.all
            .iter()
            .filter(|fault| fault.to.is_none())
            .map(|fault| fault.effect)
    }

    pub(super) fn has(&self, effect: Effect) -> bool {
        self.active().any(|active| active == effect)
    }

    /// Injects a fault, unless it is active.
    pub(super) fn begin(&mut self, effect: Effect, cluster: &mut Cluster) {
        if self.has(effect) {
            return;
        }
        let term = |host| cluster.status(host).map(|status| status.vote_term);
        let term = match effect {
            Effect::Crashed(host) | Effect::Dark(host) | Effect::AwaitsVote(host) => {
                let earlier = self
                    .all
                    .iter()
                    .rfind(|fault| fault.effect.stopped() == Some(host));
                term(host).or(earlier.map(|fault| fault.term))
            }
            _ => None,
        };
        self.all.push(Injected {
            effect,
            from: cluster.now(),
            to: None,
            term: term.unwrap_or(0),
        });
        match effect {
            Effect::Crashed(host) => cluster.crash(host, Crash::Process),
            Effect::Dark(host) => {
                // The writes of a process that has crashed before are still in the memory of its machine.
                let was_up = cluster.host(host).is_up;
                cluster.crash(host, Crash::Power(PowerLoss::LosesUnsynced));
                if !was_up {
                    cluster
                        .host(host)
                        .world
                        .disk()
                        .lose_power(PowerLoss::LosesUnsynced);
                }
            }
            _ => {}
        }
        self.apply(cluster);
    }

    /// Undoes the active faults that `ends` selects.
    pub(super) fn end(&mut self, cluster: &mut Cluster, ends: impl Fn(Effect) -> bool) {
        let mut stopped = Vec::new();
        for fault in self
            .all
            .iter_mut()
            .filter(|fault| fault.to.is_none() && ends(fault.effect))
        {
            fault.to = Some(cluster.now());
            match fault.effect {
                Effect::Crashed(host) | Effect::Dark(host) => stopped.push(host),
                Effect::Mute(host) => lose_answers(host, false, cluster),
                Effect::AwaitsVote(host) => self.doomed.retain(|(doomed, _)| *doomed != host),
                Effect::Isolated(_) | Effect::Cut(..) => {}
            }
        }
        // A node that had crashed before its power failed needs both faults to end.
        for host in stopped {
            if self.active().all(|effect| effect.stopped() != Some(host)) {
                cluster.restart(host);
            }
        }
        self.apply(cluster);
    }

    /// Sets all links and disks as the active faults require.
    pub(super) fn apply(&self, cluster: &Cluster) {
        for one in cluster.indexes() {
            for other in cluster.indexes() {
                let is_cut = self.active().any(|effect| effect.cuts(one, other));
                let rule = LinkRule::passing(if is_cut { Passage::Held } else { Passage::Open });
                cluster
                    .fabric
                    .set(cluster.host(one).ip, cluster.host(other).ip, rule);
            }
            let delay = if self.has(Effect::AwaitsVote(one)) {
                SLOW_DISK
            } else {
                Duration::ZERO
            };
            cluster
                .host(one)
                .world
                .disk()
                .set_faults(|faults| faults.delay = delay);
        }
    }

    /// Cuts the power of the machines that have just voted.
    pub(super) fn watch_votes(&mut self, cluster: &mut Cluster) {
        for fault in self.all.iter().filter(|fault| fault.to.is_none()) {
            if let Effect::AwaitsVote(host) = fault.effect
                && cluster
                    .status(host)
                    .is_some_and(|status| status.vote_term > fault.term)
                && self.doomed.iter().all(|(doomed, _)| *doomed != host)
            {
                self.doomed.push((host, cluster.now() + VOTE_TRAVELS));
            }
        }
        while let Some(&(host, _)) = self.doomed.first().filter(|(_, at)| *at <= cluster.now()) {
            self.begin(Effect::Dark(host), cluster);
            self.end(cluster, |effect| effect == Effect::AwaitsVote(host));
        }
    }

    /// Adds all faults to a recording that begins at `start`.
    pub(super) fn add_to(&self, recording: &mut Recording, start: Duration, cluster: &Cluster) {
        let at = |time: Duration| micros(time.saturating_sub(start));
        let place = |host: HostIndex| {
            recording
                .nodes
                .iter()
                .position(|node| node.name == cluster.host(host).name)
        };
        for fault in self
            .all
            .iter()
            .filter(|fault| fault.to.is_none_or(|to| to >= start))
        {
            let links = cluster
                .indexes()
                .flat_map(|one| cluster.indexes().map(move |other| (one, other)));
            let cut = links.filter(|(one, other)| fault.effect.cuts(*one, *other));
            recording.faults.push(RecordedFault {
                words: fault.effect.words(cluster),
                cut: cut
                    .filter_map(|(one, other)| place(one).zip(place(other)))
                    .collect(),
                from: at(fault.from),
                to: fault.to.map(at),
            });
            recording.roles.extend(
                fault
                    .effect
                    .stopped()
                    .and_then(place)
                    .map(|node| RoleChange {
                        at: at(fault.from),
                        node,
                        role: Role::Down,
                        term: fault.term,
                    }),
            );
        }
        recording.roles.sort_by_key(|change| change.at);
    }
}
