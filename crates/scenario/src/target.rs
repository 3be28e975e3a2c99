//! The targets of faults, such as `leader` or `zone:b`. They are resolved when the fault begins.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use serde::{Serialize, Serializer};

use crate::service;

/// The target of a fault. Roles are resolved when the fault begins.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "plain data")]
pub enum Target {
    /// The node with this id.
    Node(u64),
    Leader,
    /// A running node that is not the leader; a voter if possible.
    Follower,
    /// A random node.
    Any,
    /// As many nodes as the cluster can lose without losing its majority; followers if possible.
    Minority,
    /// As many nodes as `Minority`, including the leader.
    LeaderMinority,
    /// One more than the cluster can lose, including the leader.
    Majority,
    All,
    /// The nodes of a zone.
    Zone(String),
    /// The nodes of a random zone.
    AnyZone,
    /// The nodes of the leader's zone.
    LeaderZone,
    /// All of these targets.
    List(Vec<Target>),
    /// A service of another emulator, by its name in signatures. Only `fail-service` has this target.
    Service(String),
    /// A process of a Procfile, or one copy such as `worker.1`. It can only be killed or paused.
    Process(String),
}

/// The state of a cluster that is needed to resolve targets.
#[derive(Clone, Debug)]
pub struct Members {
    /// Single nodes are taken from the front, and minorities and majorities from the back. Shuffle the nodes for a
    /// random choice.
    pub nodes: Vec<Member>,
    /// The leader.
    pub leader: Option<u64>,
    /// The nodes without a vote. They do not count towards minorities and majorities.
    pub without_vote: Vec<u64>,
}

/// The state of a node that is needed to resolve targets.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "plain data")]
pub struct Member {
    pub id: u64,
    pub zone: String,
    /// Whether it responds.
    pub runs: bool,
}

/// The reason for which a target has no nodes.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TargetError {
    /// No node has this role now, but this can change.
    #[error("no node {0} at the moment")]
    NoRole(&'static str),
    /// There is no such node.
    #[error("this cluster has only {0}")]
    NoNode(String),
    /// There is no such zone.
    #[error("this cluster has no zone {0}, but {1}")]
    NoZone(String, String),
    /// The cluster is too small to lose a node.
    #[error("{0} has no nodes here: the cluster is too small to lose one")]
    TooSmall(Target),
    /// A link needs two different nodes.
    #[error("{0} is not a link between two nodes")]
    NoLink(String),
    /// A service has no nodes.
    #[error("{0} is a service, which only fail-service can hit")]
    NoNodes(Target),
    /// The target is a name, and there is no Procfile.
    #[error(transparent)]
    NoProcess(InvalidTarget),
}

impl Members {
    /// All nodes.
    pub fn ids(&self) -> impl Iterator<Item = u64> + '_ {
        self.nodes.iter().map(|node| node.id)
    }

    fn voters(&self) -> impl Iterator<Item = u64> + '_ {
        self.ids().filter(|id| !self.without_vote.contains(id))
    }

    fn leader(&self) -> Result<u64, TargetError> {
        self.leader.ok_or(TargetError::NoRole("leads"))
    }

    fn in_zone(&self, zone: &str) -> Vec<u64> {
        let nodes = self.nodes.iter().filter(|node| node.zone == zone);
        nodes.map(|node| node.id).collect()
    }

    /// The zone of a node.
    fn zone_of(&self, id: u64) -> Option<&str> {
        let node = self.nodes.iter().find(|node| node.id == id);
        node.map(|node| node.zone.as_str())
    }

    /// This number of voters, with the leader first or last.
    fn pick_voters(&self, count: usize, leader: LeaderPosition) -> Vec<u64> {
        let mut ids: Vec<u64> = self.voters().collect();
        ids.reverse();
        ids.sort_by_key(|id| match leader {
            LeaderPosition::First => Some(*id) != self.leader,
            LeaderPosition::Last => Some(*id) == self.leader,
        });
        ids.truncate(count);
        ids
    }
}

/// The position of the leader.
#[derive(Clone, Copy)]
enum LeaderPosition {
    First,
    Last,
}

impl Target {
    /// The ids of the nodes in ascending order; at least one.
    pub fn resolve(&self, members: &Members) -> Result<Vec<u64>, TargetError> {
        let tolerated = members.voters().count().saturating_sub(1) / 2;
        let mut found = match self {
            Target::Node(id) if members.ids().any(|known| known == *id) => vec![*id],
            Target::Node(_) => {
                let mut ids: Vec<u64> = members.ids().collect();
                ids.sort_unstable();
                let names: Vec<String> = ids.iter().map(|id| format!("n{id}")).collect();
                return Err(TargetError::NoNode(names.join(", ")));
            }
            Target::Service(_) => return Err(TargetError::NoNodes(self.clone())),
            Target::Process(name) => return Err(TargetError::NoProcess(InvalidTarget(name.clone()))),
            Target::Leader => vec![members.leader()?],
            Target::Follower => {
                let leader = members.leader()?;
                let others = members.nodes.iter().filter(|it| it.id != leader && it.runs);
                let follower = others.min_by_key(|it| members.without_vote.contains(&it.id));
                vec![follower.ok_or(TargetError::NoRole("follows"))?.id]
            }
            Target::Any => members.ids().take(1).collect(),
            Target::Minority => members.pick_voters(tolerated, LeaderPosition::Last),
            Target::LeaderMinority => {
                members.leader()?;
                members.pick_voters(tolerated, LeaderPosition::First)
            }
            Target::Majority => members.pick_voters(tolerated + 1, LeaderPosition::First),
            Target::All => members.ids().collect(),
            Target::Zone(name) => match members.in_zone(name) {
                nodes if nodes.is_empty() => {
                    let zones = members.nodes.iter().map(|node| node.zone.as_str());
                    let zones: Vec<&str> = zones.collect::<BTreeSet<_>>().into_iter().collect();
                    let zones = zones.join(", ");
                    return Err(TargetError::NoZone(name.clone(), zones));
                }
                nodes => nodes,
            },
            Target::AnyZone => {
                let first = members.nodes.first();
                first.map_or(vec![], |node| members.in_zone(&node.zone))
            }
            Target::LeaderZone => {
                let zone = members.zone_of(members.leader()?);
                zone.map_or(vec![], |zone| members.in_zone(zone))
            }
            Target::List(targets) => {
                let mut nodes = BTreeSet::new();
                for target in targets {
                    nodes.extend(target.resolve(members)?);
                }
                nodes.into_iter().collect()
            }
        };
        if found.is_empty() {
            return Err(TargetError::TooSmall(self.clone()));
        }
        found.sort_unstable();
        Ok(found)
    }

    /// Whether it includes the workers of this zone. `None` if it is a node or a role, which workers are not.
    pub fn has_workers_of(&self, zone: &str) -> Option<bool> {
        match self {
            Target::All => Some(true),
            Target::Zone(name) => Some(name == zone),
            Target::List(all) => all.iter().try_fold(false, |found_any, it| Some(found_any | it.has_workers_of(zone)?)),
            _ => None,
        }
    }

    /// Parses the target of a fault that stops processes. A name that means no nodes is taken for a [`Target::Process`].
    pub fn parse_with_processes(text: &str) -> Result<Target, InvalidTarget> {
        if text.contains(',') {
            return text.split(',').map(Target::parse_with_processes).collect::<Result<_, _>>().map(Target::List);
        }
        let is_name = !text.is_empty() && text.bytes().all(|it| it.is_ascii_alphanumeric() || b"-_.".contains(&it));
        match text.parse() {
            Ok(Target::Service(_)) | Err(_) if is_name => Ok(Target::Process(text.to_owned())),
            parsed => parsed,
        }
    }

    /// The targets of a list, or else this one.
    pub fn parts(&self) -> Vec<&Target> {
        match self {
            Target::List(all) => all.iter().flat_map(Target::parts).collect(),
            single => vec![single],
        }
    }

    /// Whether it is a zone. Clients in the zone are then affected, too.
    pub fn is_zone(&self) -> bool {
        matches!(self, Target::Zone(_) | Target::AnyZone | Target::LeaderZone)
    }
}

/// The text is not a target.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{0:?} is not a target. For fail-service, use a service such as dynamodb, or service:NAME. Otherwise, use leader, \
     follower, any, minority, leader-minority, majority, all, leader-zone, zone:NAME, a node's name like n2, for kill and \
     pause also a process of --procfile, or a list of these"
)]
pub struct InvalidTarget(String);

impl FromStr for Target {
    type Err = InvalidTarget;

    fn from_str(text: &str) -> Result<Target, InvalidTarget> {
        if text.contains(',') {
            let targets: Result<Vec<Target>, InvalidTarget> = text.split(',').map(str::parse).collect();
            return targets.map(Target::List);
        }
        Ok(match text.to_ascii_lowercase().as_str() {
            "leader" => Target::Leader,
            "follower" => Target::Follower,
            "any" => Target::Any,
            "minority" => Target::Minority,
            "leader-minority" => Target::LeaderMinority,
            "majority" => Target::Majority,
            "all" => Target::All,
            "leader-zone" => Target::LeaderZone,
            "zone:?" => Target::AnyZone,
            _ => {
                let other = service::named(text).map(Target::Service).or_else(|| zone_or_node(text));
                return other.ok_or_else(|| InvalidTarget(text.to_owned()));
            }
        })
    }
}

fn zone_or_node(text: &str) -> Option<Target> {
    if let Some(name) = text.strip_prefix("zone:") {
        return (!name.is_empty()).then(|| Target::Zone(name.to_owned()));
    }
    let number = text.trim_prefix('n');
    number.parse().ok().map(Target::Node)
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Target::Node(id) => write!(f, "n{id}"),
            Target::Leader => f.write_str("leader"),
            Target::Follower => f.write_str("follower"),
            Target::Any => f.write_str("any"),
            Target::Minority => f.write_str("minority"),
            Target::LeaderMinority => f.write_str("leader-minority"),
            Target::Majority => f.write_str("majority"),
            Target::All => f.write_str("all"),
            Target::Zone(name) => write!(f, "zone:{name}"),
            Target::Service(name) => f.write_str(&service::target_of(name)),
            Target::Process(name) => f.write_str(name),
            Target::AnyZone => f.write_str("zone:?"),
            Target::LeaderZone => f.write_str("leader-zone"),
            Target::List(targets) => {
                let names: Vec<String> = targets.iter().map(Target::to_string).collect();
                f.write_str(&names.join(","))
            }
        }
    }
}

impl Serialize for Target {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// Nodes 1 to 5 in the zones a, b, c, a and b.
    pub(crate) fn five(leader: Option<u64>) -> Members {
        let zones = (1..).zip(["a", "b", "c", "a", "b"]);
        let nodes = zones.map(|(id, zone)| Member { id, zone: zone.to_owned(), runs: true });
        Members { nodes: nodes.collect(), leader, without_vote: Vec::new() }
    }

    fn nodes(target: &str) -> Vec<u64> {
        let target: Target = target.parse().expect("well formed");
        target.resolve(&five(Some(2))).expect("there are such nodes")
    }

    #[test]
    fn fault_target_can_be_a_node_a_role_or_a_zone() {
        assert_eq!(nodes("n3"), [3]);
        assert_eq!(nodes("3"), [3]);
        assert_eq!(nodes("leader"), [2]);
        assert_eq!(nodes("follower"), [1]);
        assert_eq!(nodes("any"), [1]);
        assert_eq!(nodes("minority"), [4, 5]);
        assert_eq!(nodes("leader-minority"), [2, 5]);
        assert_eq!(nodes("majority"), [2, 4, 5]);
        assert_eq!(nodes("zone:a"), [1, 4]);
        assert_eq!(nodes("zone:?"), [1, 4]);
        assert_eq!(nodes("leader-zone"), [2, 5]);
        assert_eq!(nodes("all"), [1, 2, 3, 4, 5]);
        assert_eq!(nodes("n4,leader,zone:a"), [1, 2, 4]);
        assert_eq!(nodes("Leader"), [2], "as people write it");
        for wrong in ["zone:", "nobody", "n", "n1-n2", ""] {
            assert!(wrong.parse::<Target>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn target_that_matches_no_node_is_an_error() {
        let unmet = |target: &str, members: &Members| {
            let target: Target = target.parse().expect("well formed");
            target.resolve(members).unwrap_err().to_string()
        };
        let led = five(Some(2));
        assert_eq!(unmet("n6", &led), "this cluster has only n1, n2, n3, n4, n5");
        assert_eq!(unmet("zone:d", &led), "this cluster has no zone d, but a, b, c");
        for role in ["leader", "follower", "leader-minority", "leader-zone"] {
            assert_eq!(unmet(role, &five(None)), "no node leads at the moment");
        }
        let mut alone = five(Some(1));
        alone.nodes.truncate(1);
        assert_eq!(unmet("follower", &alone), "no node follows at the moment");
        assert!(unmet("minority", &alone).contains("too small"));
    }

    #[test]
    fn role_targets_are_resolved_among_the_voters() {
        let mut members = five(Some(2));
        members.without_vote = vec![1, 5];
        let nodes = |target: Target| target.resolve(&members).expect("there are such nodes");
        assert_eq!(nodes(Target::Follower), [3]);
        assert_eq!(nodes(Target::Minority), [4]);
        assert_eq!(nodes(Target::Majority), [2, 4]);
        assert_eq!(nodes(Target::LeaderZone), [2, 5]);
        members.without_vote = vec![1, 3, 4, 5];
        assert_eq!(Target::Follower.resolve(&members), Ok(vec![1]));
    }

    #[test]
    fn minority_target_excludes_the_leader_and_leader_minority_includes_it() {
        for leader in 1..=5 {
            let members = five(Some(leader));
            let has_leader = |target: Target| {
                let nodes = target.resolve(&members).expect("two nodes");
                nodes.contains(&leader)
            };
            assert!(!has_leader(Target::Minority));
            assert!(has_leader(Target::LeaderMinority));
        }
    }
}
