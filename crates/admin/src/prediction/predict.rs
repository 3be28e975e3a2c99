//! Predicts the impact of a fault from the remaining members, roles and links.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::Serialize;

use super::cluster_view::{ClusterView, ProcessState};
use super::disks::{accepts_sends, describe_full_disks, describe_throttled_disks};
use super::election::describe_election;
use super::node_names::names;

/// Followers start an election after this time without a heartbeat.
pub const ELECTION_TIMEOUT_MILLIS: u64 = 320;
/// Without responses within this time, a leader accepts no writes.
pub const MAX_ROUND_TRIP_MILLIS: u64 = 600;
/// The shortest time after which a slow leader hands over its leadership.
const SLOW_LEADER_HANDOVER_DELAY: Duration = Duration::from_secs(10);
/// A slow leader hands over only if its write delay is at least twice that of another voter, plus this margin. The
/// margin includes the time of a commit without faults.
const SLOW_LEADER_MARGIN_MILLIS: u64 = 15;
/// The loss rate at which, every few seconds, a packet and its retransmission are both lost, so that the packet is
/// late.
const HIGH_LOSS_RATE: f64 = 0.1;

/// Each prediction begins with this term, so it includes an explanation for readers who are new to Raft.
const VOTERS: &str = "voters (nodes whose votes count)";

/// The predicted impact.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Prediction {
    /// Number of voters.
    pub voters: usize,
    /// Number of voters that form a majority.
    pub majority: usize,
    /// Voters that the leader reaches, including itself. Without a leader, the largest number for any node.
    pub connected: usize,
    /// Which node leads.
    pub leadership: Leadership,
    /// Service for clients, by zone.
    pub zones: Vec<ZoneOutlook>,
    /// The prediction as text.
    pub says: Vec<String>,
}

/// Which node leads.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "outlook", rename_all = "kebab-case")]
pub enum Leadership {
    /// The current leader stays.
    Stays {
        /// The id of the leader.
        leader: u64,
    },
    /// The leader may change: heartbeats may arrive after the election timeout.
    MayChange {
        /// Nodes that reach a majority, including the current leader.
        candidates: Vec<u64>,
    },
    /// Another node takes over after an election.
    Changes {
        /// Nodes that reach a majority.
        candidates: Vec<u64>,
    },
    /// No node leads.
    Nobody,
}

/// Service for clients of a zone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ZoneOutlook {
    /// The zone.
    pub zone: String,
    /// Nodes of the zone that serve clients, whichever node leads.
    pub served_by: Vec<u64>,
    /// Nodes that serve clients only if certain nodes lead.
    pub perhaps_by: Vec<u64>,
}

/// Predicts the impact when the cluster becomes `after`. If the leader is among the nodes in `restarted`, it hands
/// over leadership first. A fault may end by itself after `duration`.
pub fn predict(
    after: &ClusterView,
    restarted: &[u64],
    request_timeout: Duration,
    duration: Option<Duration>,
) -> Prediction {
    let leadership = leadership(after, restarted);
    let max_reach = |ids: &mut dyn Iterator<Item = u64>| ids.map(|id| after.reach(id)).max();
    let connected =
        max_reach(&mut leadership.leaders().iter().copied()).or_else(|| max_reach(&mut after.ids())).unwrap_or(0);
    let mut prediction = Prediction {
        voters: after.voters().count(),
        majority: after.majority(),
        connected,
        zones: zones(after, leadership.leaders()),
        leadership,
        says: Vec::new(),
    };
    let delay = DelayMillis::of(prediction.leadership.leaders(), after);
    let service = Service::of(&delay, after);
    // If there was a leader before the fault, there will be one after it.
    let ends_after = duration.filter(|duration| after.leader.is_some() && *duration < request_timeout);
    let leaderless_outcome = match ends_after {
        Some(duration) => format!("wait until that ends, in {} s", duration.as_secs_f64()),
        None => format!("wait, and fail after {} s", request_timeout.as_secs_f64()),
    };
    let mut says = vec![describe_leadership(&prediction, service, after, restarted, &leaderless_outcome)];
    says.extend(describe_delay(&delay));
    if !delay.ends_leases() && duration.is_none_or(|duration| duration > SLOW_LEADER_HANDOVER_DELAY) {
        says.extend(describe_slow_leader(prediction.leadership.leaders(), &delay, after));
    }
    says.extend(describe_throttled_disks(after));
    says.extend(describe_full_disks(after));
    if service != Service::Nothing {
        says.extend(describe_service(&prediction, after));
    }
    prediction.says = says;
    prediction
}

pub(super) fn leadership(after: &ClusterView, restarted: &[u64]) -> Leadership {
    let mut candidates: Vec<u64> = after.ids().filter(|id| after.can_be_elected(*id)).collect();
    // A leader that no majority reaches gives way, if there is a node that a majority reaches.
    if candidates.iter().any(|id| after.is_reached(*id)) {
        candidates.retain(|id| after.is_reached(*id));
    }
    // A leader with a full disk hands over if other nodes can accept sends.
    let hands_over = |id: u64| restarted.contains(&id) || (after.is_full(id) && accepts_sends(after));
    match after.leader {
        Some(leader) if candidates.contains(&leader) && !hands_over(leader) => {
            if count_voters_hearing_in_time(after, leader) < after.majority() {
                Leadership::MayChange { candidates }
            } else {
                Leadership::Stays { leader }
            }
        }
        _ if candidates.is_empty() => Leadership::Nobody,
        _ => {
            let others: Vec<u64> = candidates.iter().copied().filter(|id| !hands_over(*id)).collect();
            let candidates = if others.is_empty() { candidates } else { others };
            Leadership::Changes { candidates }
        }
    }
}

/// The requests that a leader can serve for clients that reach it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Service {
    Everything,
    /// Too few voters have disk space.
    AllButSends,
    /// Responses to heartbeats arrive too late to count.
    Nothing,
}

impl Service {
    fn of(delay: &DelayMillis, after: &ClusterView) -> Service {
        if delay.ends_leases() {
            Service::Nothing
        } else if accepts_sends(after) {
            Service::Everything
        } else {
            Service::AllButSends
        }
    }

    fn in_words(self) -> &'static str {
        match self {
            Service::Everything => "writes go on",
            Service::AllButSends => "sends are refused, and all else goes on",
            Service::Nothing => "no requests are served",
        }
    }
}

impl Leadership {
    /// All possible leaders.
    pub fn leaders(&self) -> &[u64] {
        match self {
            Leadership::Stays { leader } => std::slice::from_ref(leader),
            Leadership::MayChange { candidates } | Leadership::Changes { candidates } => candidates,
            Leadership::Nobody => &[],
        }
    }
}

fn zones(after: &ClusterView, leaders: &[u64]) -> Vec<ZoneOutlook> {
    let mut zones: BTreeMap<&str, ZoneOutlook> = BTreeMap::new();
    for node in &after.nodes {
        let outlook = zones.entry(&node.zone).or_insert_with(|| ZoneOutlook {
            zone: node.zone.clone(),
            served_by: Vec::new(),
            perhaps_by: Vec::new(),
        });
        if !after.takes_clients(node.id) || leaders.is_empty() {
            continue;
        }
        // A third node can pass requests on.
        let reached = leaders
            .iter()
            .filter(|leader| after.ids().any(|via| after.connected(node.id, via) && after.connected(via, **leader)))
            .count();
        if reached == leaders.len() {
            outlook.served_by.push(node.id);
        } else if reached > 0 {
            outlook.perhaps_by.push(node.id);
        }
    }
    zones.into_values().collect()
}

fn describe_leadership(
    prediction: &Prediction,
    service: Service,
    after: &ClusterView,
    restarted: &[u64],
    leaderless_outcome: &str,
) -> String {
    let Prediction { voters, majority, connected, .. } = prediction;
    let connected_voters = format!("{connected} of {voters} {VOTERS} stay connected");
    let writes = service.in_words();
    let margin = if connected == majority { ". One more failure would stop writes" } else { "" };
    match &prediction.leadership {
        Leadership::Stays { leader } => {
            format!("{connected_voters}: n{leader} keeps leading, and {writes}{margin}.")
        }
        Leadership::MayChange { candidates } => format!(
            "{connected_voters}: {writes}{margin}. Heartbeats may come later than followers wait for them: \
             there may be elections, and {} leads.",
            either(candidates)
        ),
        Leadership::Changes { candidates } if service != Service::Everything => {
            format!("{connected_voters}: {writes}. {} leads{margin}.", either(candidates))
        }
        Leadership::Changes { candidates } => {
            let candidate_names = either(candidates);
            let hands_over = |leader| restarted.contains(&leader) || after.is_full(leader);
            let when = if after.leader.is_some_and(hands_over) {
                "when the leader has handed over"
            } else {
                describe_election(after, candidates)
            };
            format!("{connected_voters}: writes go on {when}. {candidate_names} leads{margin}.")
        }
        Leadership::Nobody if connected >= majority => {
            let outdated: Vec<u64> = after.ids().filter(|id| after.can_lead(*id)).collect();
            format!(
                "A majority of the {voters} {VOTERS} is connected only with {}, whose log lacks committed entries and \
                 gets no votes: nobody leads. Writes {leaderless_outcome}; nothing that was acknowledged is lost.",
                either(&outdated)
            )
        }
        Leadership::Nobody => format!(
            "At most {connected} of {voters} {VOTERS} are connected, and a majority is {majority}: \
             nobody leads. Writes {leaderless_outcome}; nothing that was acknowledged is lost."
        ),
    }
}

/// The number of voters that receive a leader's heartbeats in time, including the leader. The remaining voters start
/// elections, but a voter that still hears the leader refuses to vote for them.
fn count_voters_hearing_in_time(after: &ClusterView, leader: u64) -> usize {
    let links = after.links();
    let hears = |id: &u64| {
        let rule = links.link(leader, *id);
        let retransmission = if rule.loss < HIGH_LOSS_RATE { 0 } else { ELECTION_TIMEOUT_MILLIS };
        let delay_millis = rule.latency_millis + rule.jitter_millis + retransmission;
        after.connected(leader, *id) && delay_millis < ELECTION_TIMEOUT_MILLIS
    };
    after.voters().filter(hears).count()
}

/// Additional delays, for the worst possible leader.
#[derive(Clone, Copy, Debug, Default)]
struct DelayMillis {
    /// The delay until a majority has responded.
    round_trip: u64,
    /// The delay until a write is durable on a majority.
    write: u64,
    /// The delay until a write is durable on all connected voters.
    slowest_write: u64,
}

impl DelayMillis {
    fn of(leaders: &[u64], after: &ClusterView) -> DelayMillis {
        let links = after.links();
        let one_way_millis = |from: u64, to: u64| {
            let rule = links.link(from, to);
            rule.latency_millis + rule.jitter_millis / 2
        };
        let mut worst = DelayMillis::default();
        for &leader in leaders {
            let voters: Vec<u64> = after.voters().filter(|id| after.connected(leader, *id)).collect();
            let round_trip_millis = |id: &u64| one_way_millis(leader, *id) + one_way_millis(*id, leader);
            let mut trips: Vec<u64> = voters.iter().map(round_trip_millis).collect();
            let durable = voters.iter().map(|id| round_trip_millis(id) + after.fsync_millis(*id));
            let mut writes: Vec<u64> = durable.collect();
            trips.sort_unstable();
            writes.sort_unstable();
            let majority_time = |times: &[u64]| times.get(after.majority() - 1).copied().unwrap_or(0);
            worst = DelayMillis {
                round_trip: worst.round_trip.max(majority_time(&trips)),
                write: worst.write.max(majority_time(&writes)),
                slowest_write: writes.last().copied().unwrap_or(0).max(worst.slowest_write),
            };
        }
        worst
    }

    /// Whether no leader gets responses of a majority in time.
    fn ends_leases(&self) -> bool {
        self.round_trip > MAX_ROUND_TRIP_MILLIS
    }
}

/// Describes the additional delay of writes and reads, and whether the leader keeps its lease.
fn describe_delay(delay: &DelayMillis) -> Option<String> {
    if delay.slowest_write == 0 {
        return None;
    }
    let write = delay.write;
    if write == 0 {
        let sentence = "A write waits for the fastest majority only, which is as fast as before.";
        return Some(sentence.to_owned());
    }
    let lease = if delay.ends_leases() {
        format!(
            " Answers to heartbeats take longer than the {MAX_ROUND_TRIP_MILLIS} ms in which they \
             count: a leader takes no writes until its links are faster."
        )
    } else {
        String::new()
    };
    let read = match delay.round_trip {
        0 => String::new(),
        round_trip => format!(", and a read about {round_trip} ms"),
    };
    Some(format!("A write waits for its majority about {write} ms longer{read}.{lease}"))
}

/// Says that the leader is likely to hand over, if the faults make another voter much faster.
fn describe_slow_leader(leaders: &[u64], delay: &DelayMillis, after: &ClusterView) -> Option<String> {
    let [leader] = *leaders else {
        return None;
    };
    let is_much_faster = |id| {
        let reached = after.voters().filter(|it| after.connected(id, *it));
        reached.count() >= after.majority()
            && 2 * DelayMillis::of(&[id], after).write + SLOW_LEADER_MARGIN_MILLIS <= delay.write
    };
    after
        .voters()
        .any(is_much_faster)
        .then(|| format!("After about 15 s, n{leader} hands over to a faster node, unless --leave-slow-zones is off."))
}

fn describe_service(prediction: &Prediction, after: &ClusterView) -> Vec<String> {
    let leaders = prediction.leadership.leaders();
    if leaders.is_empty() {
        return Vec::new();
    }
    let serving_nodes: Vec<u64> = prediction.zones.iter().flat_map(|zone| zone.served_by.iter().copied()).collect();
    let mut served = Vec::new();
    let mut sentences = Vec::new();
    for zone in &prediction.zones {
        let name = &zone.zone;
        if !zone.served_by.is_empty() {
            served.push((name.as_str(), names(&zone.served_by)));
        } else if !zone.perhaps_by.is_empty() {
            sentences.push(format!(
                "Clients of zone {name} are served only if a node leads that {} reaches.",
                names(&zone.perhaps_by)
            ));
        } else {
            let nodes = after.nodes.iter().filter(|node| node.zone == *name);
            let why: Vec<String> = nodes.map(|node| why_node_cannot_serve(after, node.id)).collect();
            let advice = if serving_nodes.is_empty() {
                String::new()
            } else {
                format!("; {} would serve them", either(&serving_nodes))
            };
            sentences
                .push(format!("Clients of zone {name} are not served there, because {}{advice}.", why.join(" and ")));
        }
    }
    if !served.is_empty() {
        let serves_all_zones = served.len() == prediction.zones.len();
        let node_names: Vec<&str> = served.iter().map(|(_, nodes)| nodes.as_str()).collect();
        let zones: Vec<&str> = served.iter().map(|(zone, _)| *zone).collect();
        let zone_names = match (serves_all_zones, zones.len()) {
            (true, _) => "all zones".to_owned(),
            (false, 1) => format!("zone {}", zones[0]),
            (false, _) => format!("zones {}", zones.join(", ")),
        };
        sentences.insert(0, format!("Clients of {zone_names} are served through {}.", node_names.join(", ")));
    }
    sentences
}

fn why_node_cannot_serve(after: &ClusterView, id: u64) -> String {
    let state = after.node(id).map_or(ProcessState::Down, |node| node.state);
    match state {
        ProcessState::Down => format!("n{id} is down"),
        ProcessState::Paused => format!("n{id} stands still"),
        ProcessState::Running if !after.takes_clients(id) => {
            format!("n{id} and its clients do not hear each other")
        }
        ProcessState::Running => format!("n{id} cannot reach the leader"),
    }
}

/// Lists nodes as alternatives: `n2 or n3`.
pub(super) fn either(ids: &[u64]) -> String {
    match ids {
        [] => String::new(),
        [only] => format!("n{only}"),
        [first @ .., last] => format!("{} or n{last}", names(first)),
    }
}

#[cfg(test)]
mod tests;
