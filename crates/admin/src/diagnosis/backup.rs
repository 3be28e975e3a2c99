//! Chooses the nodes for a backup. They are stopped while it is made, so every group needs a majority without them.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::group::GroupDiagnosis;
use crate::prediction::names;

/// The maximum number of sets of nodes that the search tries. With zones of equal size, the first set succeeds.
const MAX_ATTEMPTS: u32 = 2_000;

/// Nodes that together have a current replica of each group. Field names are part of the API.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backup {
    /// The nodes.
    pub nodes: BTreeSet<u64>,
    /// Whether the nodes can be stopped at the same time. Otherwise, they must be stopped one at a time.
    pub at_once: bool,
}

impl Backup {
    pub(super) fn of(groups: &[GroupDiagnosis]) -> Option<Backup> {
        let can_stop = |nodes: &BTreeSet<u64>| {
            let remains_current =
                |group: &GroupDiagnosis, node| group.current.contains(&node) && !nodes.contains(&node);
            groups.iter().all(|group| group.members.is_majority(|node| remains_current(group, node)))
        };
        // Every node has the cluster's own group, with or without a vote.
        let wanted = if groups.len() > 1 { &groups[1..] } else { groups };
        let simultaneous = cover(wanted, &BTreeSet::new(), &can_stop, &mut { MAX_ATTEMPTS });
        if let Some(nodes) = simultaneous {
            return Some(Backup { nodes, at_once: true });
        }
        let can_stop_each = |nodes: &BTreeSet<u64>| nodes.iter().all(|node| can_stop(&BTreeSet::from([*node])));
        let nodes = cover(wanted, &BTreeSet::new(), &can_stop_each, &mut { MAX_ATTEMPTS })?;
        Some(Backup { nodes, at_once: false })
    }
}

/// Adds nodes to `chosen` until each group has a current replica on one of them. Nodes that cover the most missing
/// groups are tried first.
fn cover(
    groups: &[GroupDiagnosis],
    chosen: &BTreeSet<u64>,
    is_allowed: &impl Fn(&BTreeSet<u64>) -> bool,
    attempts: &mut u32,
) -> Option<BTreeSet<u64>> {
    let missing: Vec<&GroupDiagnosis> = groups.iter().filter(|it| it.current.is_disjoint(chosen)).collect();
    let Some(first) = missing.first() else {
        return Some(chosen.clone());
    };
    let mut candidates: Vec<u64> = first.current.iter().copied().collect();
    candidates.sort_by_key(|node| missing.iter().filter(|it| !it.current.contains(node)).count());
    candidates.into_iter().find_map(|node| {
        *attempts = attempts.checked_sub(1)?;
        let mut extended = chosen.clone();
        extended.insert(node);
        is_allowed(&extended).then(|| cover(groups, &extended, is_allowed, attempts))?
    })
}

impl fmt::Display for Backup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "A backup of {} has all queue groups, up to date.", names(&self.nodes))?;
        match (self.nodes.len(), self.at_once) {
            (1, _) => Ok(()),
            (_, true) => f.write_str(" Stop them at the same time: each group keeps its majority."),
            (_, false) => f.write_str(" Stop only one at a time, or groups lose their majority."),
        }
    }
}
