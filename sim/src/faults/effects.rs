//! The effects of each kind of fault on links and disks.

use std::net::IpAddr;
use std::num::NonZero;
use std::time::Duration;

use rand::RngExt;
use rand::seq::SliceRandom;
use zonemq_faults::{LinkRule, Passage};
use zonemq_scenario::{Cut, Fault, Kind, Links, Members, NO_DURATION, Network};
use zonemq_world::World;

use super::injector::Injector;
use crate::cluster::{Cluster, HostIndex};
use crate::world::disk::DiskFaults;

/// The senders, the receivers, and the rule for packets between them.
pub(super) type LinkFault = (Vec<IpAddr>, Vec<IpAddr>, LinkRule);

impl Injector {
    /// Sets all links and disks as the active faults require.
    pub(super) fn apply_effects(&mut self, cluster: &Cluster) {
        if std::mem::take(&mut self.links_are_stale) {
            self.apply_links(cluster);
        }
        for index in cluster.indexes() {
            let active = self.active.iter().filter(|it| it.hosts.contains(&index));
            let mut faults = active.fold(DiskFaults::default(), |all, it| all.and(it.disk));
            cluster.host(index).world.disk().set_faults(|now| {
                faults.misdirects_next_write = now.misdirects_next_write;
                *now = faults;
            });
        }
    }

    fn apply_links(&self, cluster: &Cluster) {
        let addresses: Vec<IpAddr> = cluster.node_ips().chain(cluster.client_ips()).collect();
        for &from in &addresses {
            for &to in addresses.iter().filter(|to| **to != from) {
                let mut rule = healthy_link(&self.network, cluster, from, to);
                for (senders, receivers, more) in self.active.iter().flat_map(|a| &a.links) {
                    if senders.contains(&from) && receivers.contains(&to) {
                        rule = rule.and(*more);
                    }
                }
                cluster.fabric.set(from, to, rule);
            }
        }
    }

    /// The links that a fault changes, with their rules.
    pub(super) fn links(
        &self,
        cluster: &Cluster,
        fault: &Fault,
        hosts: &[HostIndex],
        members: &Members,
    ) -> Vec<LinkFault> {
        let Fault { kind, amount, .. } = *fault;
        let Links::Of(target) = &fault.target else {
            return self.listed_links(cluster, fault, members);
        };
        let is_zone = target.is_zone();
        let mut inside: Vec<IpAddr> = hosts.iter().map(|i| cluster.host(*i).ip).collect();
        let mut nodes: Vec<IpAddr> = cluster.node_ips().filter(|ip| !inside.contains(ip)).collect();
        let mut clients: Vec<IpAddr> = cluster.client_ips().collect();
        let routers: Vec<IpAddr> = cluster.router_ips().collect();
        if is_zone && routers.is_empty() && matches!(kind, Kind::Isolate | Kind::IsolateFromAll) {
            // Clients in the zone remain connected to it. All others are outside.
            let zone = &cluster.host(hosts[0]).zone;
            let (clients_in_zone, outside): (Vec<IpAddr>, Vec<IpAddr>) =
                clients.iter().partition(|ip| cluster.zone_of(**ip) == Some(zone));
            inside.extend(clients_in_zone);
            nodes.extend(&outside);
            clients = outside;
        }
        let everyone: Vec<IpAddr> = nodes.iter().chain(&clients).copied().collect();
        let mut all: Vec<IpAddr> = cluster.node_ips().collect();
        self.random.draw(|rng| all.shuffle(rng));
        let cut = self.cut_rule();
        let held = LinkRule::passing(Passage::Held);
        let swallowed = LinkRule::passing(Passage::Swallowed);
        let both_ways = |a: &[IpAddr], b: &[IpAddr], rule: LinkRule| {
            vec![(a.to_vec(), b.to_vec(), rule), (b.to_vec(), a.to_vec(), rule)]
        };
        match kind {
            Kind::Isolate => both_ways(&inside, &nodes, cut),
            Kind::IsolateFromAll => both_ways(&inside, &everyone, cut),
            Kind::Pause => both_ways(&inside, &everyone, held),
            Kind::CutInbound => vec![(nodes, inside, cut)],
            Kind::CutOutbound => vec![(inside, nodes, cut)],
            Kind::CutClients => both_ways(&inside, &clients, cut),
            Kind::LoseResponses => {
                // As on real processes, the router still gets responses, so its probes succeed. If the fault hits the
                // leader, the router's clients lose their responses.
                clients.retain(|it| !routers.contains(it));
                if cluster.leader().is_some_and(|it| hosts.contains(&it)) {
                    inside.extend(routers);
                }
                vec![(inside, clients, swallowed)]
            }
            Kind::HalfOpen => both_ways(&inside, &everyone, swallowed),
            Kind::Refuse => both_ways(&inside, &nodes, self.firewall_rule()),
            Kind::Delay | Kind::SlowNode | Kind::Jitter | Kind::Loss | Kind::SlowLink => {
                both_ways(&inside, &everyone, quality(kind, amount))
            }
            _ => between_groups(&kind.partitions(&all), cut),
        }
    }

    /// The rule of a cut link: blocked packets are either retransmitted later, or lost with the connection.
    fn cut_rule(&self) -> LinkRule {
        LinkRule::passing(if self.drops_packets(0.25) { Passage::Swallowed } else { Passage::Held })
    }

    /// The rule of a firewall, which rejects packets unless it drops them.
    fn firewall_rule(&self) -> LinkRule {
        LinkRule::passing(if self.drops_packets(0.5) { Passage::Dropped } else { Passage::Refused })
    }

    /// Whether a fault drops packets: as the scenario says, or else with this probability.
    fn drops_packets(&self, probability: f64) -> bool {
        match self.network.cut {
            Some(cut) => cut == Cut::Drop,
            None => self.random.draw(|rng| rng.random_bool(probability)),
        }
    }

    /// The links and rules of a fault whose target is a list of links.
    fn listed_links(&self, cluster: &Cluster, fault: &Fault, members: &Members) -> Vec<LinkFault> {
        let rule = match fault.kind {
            Kind::Isolate => self.cut_rule(),
            Kind::HalfOpen => LinkRule::passing(Passage::Swallowed),
            Kind::Refuse => self.firewall_rule(),
            kind => quality(kind, fault.amount),
        };
        let ips = |id: u64| {
            let hosts = cluster.hosts_of(&[id]).into_iter();
            hosts.map(|index| cluster.host(index).ip).collect()
        };
        let links = fault.target.resolve(members).unwrap_or_default();
        let with_rule = links.into_iter().map(|(from, to)| (ips(from), ips(to), rule));
        with_rule.collect()
    }
}

/// Why a fault changes nothing, although its target names these hosts.
pub(super) fn why_no_effect(
    cluster: &Cluster,
    (kind, lasts): (Kind, Duration),
    hosts: &[HostIndex],
    links: &[LinkFault],
) -> Option<&'static str> {
    let connects = |(from, to, _): &LinkFault| from.iter().any(|it| to.iter().any(|to| to != it));
    let affects_links = kind.applies_to_links() || kind == Kind::Ring || (!links.is_empty() && kind != Kind::SlowNode);
    let are_down = || hosts.iter().all(|it| !cluster.host(*it).is_up);
    if lasts.is_zero() && kind.needs_duration() {
        Some(NO_DURATION)
    } else if affects_links && !links.iter().any(connects) {
        Some("there is no such link")
    } else {
        (matches!(kind, Kind::Kill | Kind::Pause) && are_down()).then_some("its target is not running")
    }
}

/// A link without faults.
fn healthy_link(network: &Network, cluster: &Cluster, from: IpAddr, to: IpAddr) -> LinkRule {
    match (cluster.zone_of(from), cluster.zone_of(to)) {
        (Some(from), Some(to)) if from != to => LinkRule {
            latency_millis: network.latency_millis(from, to),
            jitter_millis: network.jitter_millis,
            ..LinkRule::default()
        },
        _ => LinkRule::default(),
    }
}

/// The quality of a link that is not cut.
pub(super) fn quality(kind: Kind, amount: f64) -> LinkRule {
    let good = LinkRule::default();
    match kind {
        Kind::Delay => LinkRule { latency_millis: whole(amount), ..good },
        Kind::SlowNode => LinkRule { latency_millis: whole(amount / 2.0), jitter_millis: whole(amount / 2.0), ..good },
        Kind::Jitter => LinkRule { jitter_millis: whole(amount), ..good },
        Kind::Loss => LinkRule { loss: amount.clamp(0.0, 1.0), ..good },
        Kind::SlowLink => LinkRule { bytes_per_second: Some(whole(amount).max(1)), ..good },
        _ => good,
    }
}

/// Cuts the links from each group to the other groups of its partition.
fn between_groups(partitions: &[Vec<Vec<IpAddr>>], cut: LinkRule) -> Vec<LinkFault> {
    let mut links = Vec::new();
    for groups in partitions {
        for group in groups {
            let others = groups.iter().flatten().filter(|ip| !group.contains(ip));
            links.push((group.clone(), others.copied().collect(), cut));
        }
    }
    links
}

pub(super) fn disk_faults(kind: Kind, amount: f64) -> DiskFaults {
    let healthy = DiskFaults::default();
    match kind {
        Kind::Pause => DiskFaults { is_stalled: true, ..healthy },
        Kind::SlowNode | Kind::SlowDisk => DiskFaults { delay: millis(amount), ..healthy },
        Kind::ThrottledDisk => DiskFaults { bytes_per_second: NonZero::new(whole(amount)), ..healthy },
        Kind::SyncError => DiskFaults { syncs_fail: true, ..healthy },
        Kind::WriteError => DiskFaults { writes_fail: true, ..healthy },
        Kind::ReadError => DiskFaults { reads_fail: true, ..healthy },
        Kind::DiskFull => DiskFaults { is_full: true, ..healthy },
        _ => healthy,
    }
}

#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "some millions, and not below nothing")]
pub(super) fn whole(amount: f64) -> u64 {
    amount.max(0.0) as u64
}

pub(super) fn millis(amount: f64) -> Duration {
    Duration::from_secs_f64(amount.max(0.0) / 1000.0)
}
