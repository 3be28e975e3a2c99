//! Translates each fault of a scenario into `zonemq fault` commands and their times. This module does no I/O.

use std::collections::BTreeSet;
use std::num::NonZero;
use std::time::Duration;

use zonemq_scenario::{Kind, Links, Member, Network, Planned, RandomSource, Target};

use crate::lab::fault::{Injection, Slowdown};
use crate::options::DurationArg;

/// Minimum duration of a fault.
const MIN_DURATION: Duration = Duration::from_millis(1);

/// Minimum time between two restarts of a node, because a process needs time to start.
const MIN_RESTART_INTERVAL: Duration = Duration::from_millis(100);

/// A `zonemq fault` command and its time.
#[derive(Debug)]
pub(super) struct Step {
    pub(super) at: Duration,
    pub(super) lasts: Duration,
    pub(super) command: Injection,
}

/// The commands for one fault. Random targets are chosen here; the leader is determined when the command runs.
pub(super) fn steps(planned: &Planned, members: &[Member], rng: &mut impl RandomSource) -> Vec<Step> {
    let fault = &planned.fault;
    let lasts = planned.lasts.max(MIN_DURATION);
    let links = resolve_random_links(&fault.target, members, rng);
    let step = |after: Duration, lasts: Duration, command: Injection| Step { at: planned.at + after, lasts, command };
    let kill = |target| Injection::Kill { target };
    let pause = millis(fault.amount).max(MIN_RESTART_INTERVAL);
    match fault.kind {
        Kind::RestartStorm => {
            start_times(lasts, pause).map(|after| step(after, MIN_DURATION, kill(links.nodes()))).collect()
        }
        Kind::RollingRestart => start_times(lasts, pause)
            .zip(members)
            .map(|(after, member)| step(after, pause, kill(Target::Node(member.id))))
            .collect(),
        kind => targeted_commands(kind, fault.amount, links)
            .into_iter()
            .chain(partition_commands(kind, members, rng))
            .map(|command| step(Duration::ZERO, lasts, command))
            .collect(),
    }
}

/// The commands that put the distances of the scenario between the zones, until all faults are undone.
pub(super) fn distances(network: &Network, zones: &BTreeSet<String>) -> Vec<Injection> {
    let time = |millis: u64| (millis > 0).then(|| DurationArg(Duration::from_millis(millis)));
    let pairs =
        zones.iter().flat_map(|one| zones.iter().filter(move |other| one < *other).map(move |other| (one, other)));
    let commands = pairs.filter_map(|(one, other)| {
        let latency = time(network.latency_millis(one, other));
        let jitter = time(network.jitter_millis);
        (latency.is_some() || jitter.is_some()).then(|| Injection::Slow {
            links: Links::BothWays(Target::Zone(one.clone()), Target::Zone(other.clone())),
            slowdown: Slowdown { latency, jitter, ..Slowdown::default() },
        })
    });
    commands.collect()
}

/// The commands of faults with a target.
fn targeted_commands(kind: Kind, amount: f64, links: Links) -> Vec<Injection> {
    let target = links.nodes();
    let time = |amount| DurationArg(millis(amount).max(MIN_DURATION));
    let slow_disk = |target| Injection::SlowDisk { target, fsync: time(amount) };
    let slow = |links| {
        let mut slowdown = Slowdown::default();
        match kind {
            Kind::Delay => slowdown.latency = Some(time(amount)),
            Kind::Jitter => slowdown.jitter = Some(time(amount)),
            Kind::Loss => slowdown.loss = Some(amount.clamp(0.0, 1.0)),
            Kind::SlowLink => slowdown.bytes_per_second = Some(rate(amount).get()),
            // The latency of a slow node is half fixed, and half random.
            _ => [slowdown.latency, slowdown.jitter] = [Some(time(amount / 2.0)); 2],
        }
        Injection::Slow { links, slowdown }
    };
    let one_way = |from, to| Injection::Cut { links: Links::OneWay(from, to) };
    match kind {
        Kind::FailService => match target {
            Target::Service(service) => vec![Injection::FailService { service, share: amount }],
            _ => Vec::new(),
        },
        Kind::Kill => vec![Injection::Kill { target }],
        Kind::Pause => vec![Injection::Pause { target }],
        Kind::Isolate => vec![Injection::Isolate { target: links }],
        Kind::IsolateFromAll => vec![Injection::Isolate { target: links }, Injection::CutClients { target }],
        Kind::CutInbound => vec![one_way(Target::All, target)],
        Kind::CutOutbound => vec![one_way(target, Target::All)],
        Kind::CutClients => vec![Injection::CutClients { target }],
        Kind::LoseResponses => vec![Injection::LoseResponses { target }],
        Kind::HalfOpen => vec![Injection::HalfOpen { links }],
        Kind::Refuse => vec![Injection::Refuse { links }],
        Kind::Delay | Kind::Jitter | Kind::Loss | Kind::SlowLink => vec![slow(links)],
        Kind::SlowNode => vec![slow(links), slow_disk(target)],
        Kind::SlowDisk => vec![slow_disk(target)],
        Kind::ThrottledDisk => vec![Injection::ThrottledDisk { target, bytes_per_second: rate(amount) }],
        Kind::DiskFull => vec![Injection::DiskFull { target }],
        // Restarts have their own times, `partition_commands` handles faults of the whole cluster, and all others need
        // the simulator.
        _ => Vec::new(),
    }
}

/// The commands of faults that split the cluster, whatever their target.
fn partition_commands(kind: Kind, members: &[Member], rng: &mut impl RandomSource) -> Vec<Injection> {
    let nodes = match kind {
        Kind::Halves | Kind::Bridge | Kind::Ring => shuffled(members, rng),
        _ => members.iter().map(|member| member.id).collect(),
    };
    let command = |groups: Vec<Vec<u64>>| {
        let groups = groups.iter().filter(|group| !group.is_empty());
        let groups: Vec<Target> =
            groups.map(|ids| Target::List(ids.iter().copied().map(Target::Node).collect())).collect();
        match &groups[..] {
            // The cluster is too small for the fault.
            [] | [_] => None,
            [one, other] if kind == Kind::Ring => {
                Some(Injection::Cut { links: Links::BothWays(one.clone(), other.clone()) })
            }
            _ => Some(Injection::Partition { sides: groups.iter().map(Target::to_string).collect() }),
        }
    };
    kind.partitions(&nodes).into_iter().filter_map(command).collect()
}

/// Replaces random targets with nodes that follow from the seed. The leader is determined when the command runs.
fn resolve_random_links(links: &Links, members: &[Member], rng: &mut impl RandomSource) -> Links {
    let mut resolve = |target: &Target| resolve_random(target, members, rng);
    match links {
        Links::OneWay(from, to) => Links::OneWay(resolve(from), resolve(to)),
        Links::BothWays(from, to) => Links::BothWays(resolve(from), resolve(to)),
        Links::Of(target) => Links::Of(resolve(target)),
    }
}

fn resolve_random(target: &Target, members: &[Member], rng: &mut impl RandomSource) -> Target {
    let mut any = || random_member(members, rng);
    match target {
        Target::Any => any().map_or(Target::All, |member| Target::Node(member.id)),
        Target::AnyZone => any().map_or(Target::All, |member| Target::Zone(member.zone.clone())),
        Target::List(targets) => {
            let targets = targets.iter().map(|target| resolve_random(target, members, rng));
            Target::List(targets.collect())
        }
        Target::Node(_)
        | Target::Leader
        | Target::Follower
        | Target::Minority
        | Target::LeaderMinority
        | Target::Majority
        | Target::All
        | Target::Zone(_)
        | Target::Service(_)
        | Target::Process(_)
        | Target::LeaderZone => target.clone(),
    }
}

fn random_member<'m>(members: &'m [Member], rng: &mut impl RandomSource) -> Option<&'m Member> {
    let count = u32::try_from(members.len()).ok().filter(|count| *count > 0)?;
    members.get(rng.below(count) as usize)
}

fn shuffled(members: &[Member], rng: &mut impl RandomSource) -> Vec<u64> {
    let mut left: Vec<u64> = members.iter().map(|member| member.id).collect();
    let mut ids = Vec::new();
    while let Some(limit) = u32::try_from(left.len()).ok().filter(|limit| *limit > 0) {
        ids.push(left.swap_remove(rng.below(limit) as usize));
    }
    ids
}

/// The times from the start to the end at this interval.
fn start_times(lasts: Duration, pause: Duration) -> impl Iterator<Item = Duration> {
    (0_u32..).map(move |number| pause * number).take_while(move |after| *after < lasts)
}

#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "scenarios allow rates from 1 to 10^12")]
fn rate(amount: f64) -> NonZero<u64> {
    NonZero::new(amount as u64).unwrap_or(NonZero::<u64>::MIN)
}

fn millis(amount: f64) -> Duration {
    Duration::try_from_secs_f64(amount.max(0.0) / 1000.0).unwrap_or(Duration::ZERO)
}

#[cfg(test)]
mod tests;
