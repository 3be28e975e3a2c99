//! The diagnosis of spread queues: which partitions are unavailable, and which changes have not reached them.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::group::{GroupDiagnosis, GroupState, Need};
use super::reports::Reports;
use crate::responses::{ChangeKind, PendingChange, PendingChanges, SomeQueues};

/// The maximum number of listed changes. More would hide the rest of a diagnosis.
const MAX_CHANGES: usize = 10;

/// Spread queues that have their partitions in the same groups, of which some do not serve. Field names are part of the
/// API.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnavailablePartitions {
    /// The queues.
    #[serde(flatten)]
    pub queues: SomeQueues,
    /// The number of partitions of each queue.
    pub partitions: usize,
    /// The groups that do not serve.
    pub groups: BTreeSet<u32>,
    /// False if one of these groups may have a leader that merely does not respond, or is starting.
    pub is_certain: bool,
}

/// For example "3 of 6 partitions are unavailable".
pub fn partitions_unavailable(unavailable: usize, total: usize) -> String {
    let verb = if unavailable == 1 { "is" } else { "are" };
    format!("{unavailable} of {total} partitions {verb} unavailable")
}

/// Lists the known `names` of `total` queues, and counts the rest. If no name is known, returns only the number.
pub fn first_names(names: &[String], total: u64) -> String {
    match total.saturating_sub(names.len() as u64) {
        0 => names.join(", "),
        _ if names.is_empty() => total.to_string(),
        more => format!("{} and {more} more", names.join(", ")),
    }
}

pub(super) fn unavailable_partitions(reports: &Reports<'_>, groups: &[GroupDiagnosis]) -> Vec<UnavailablePartitions> {
    let known = reports.statuses.values().filter_map(|it| {
        let spread = it.spread.as_ref()?;
        Some((it.applied_index, spread))
    });
    let Some((_, spread)) = known.max_by_key(|(rank, _)| *rank) else {
        return Vec::new();
    };
    let in_own_group = spread.in_own_group.clone().unwrap_or_default();
    let mut others = SomeQueues {
        queues: spread.queues.saturating_sub(in_own_group.queues),
        queue_names: spread.queue_names.clone(),
    };
    others.queue_names.retain(|name| !in_own_group.queue_names.contains(name));
    let outage = |(queues, groups): (SomeQueues, &[GroupDiagnosis])| {
        let mut down = groups.iter().filter(|it| !it.state.serves());
        let numbers: BTreeSet<u32> = down.clone().map(|it| it.group).collect();
        (queues.queues > 0 && !numbers.is_empty()).then(|| UnavailablePartitions {
            queues,
            partitions: groups.len(),
            groups: numbers,
            is_certain: down.all(|it| it.state != GroupState::Unknown || it.need == Need::Data),
        })
    };
    let queue_groups = groups.get(1..).unwrap_or_default();
    [(others, queue_groups), (in_own_group, groups)].into_iter().filter_map(outage).collect()
}

/// The pending changes of all groups, according to each group's leader, or else to its longest log.
pub(super) fn pending_changes(reports: &Reports<'_>, groups: &[GroupDiagnosis]) -> PendingChanges {
    let homes = groups.iter().filter_map(|it| match it.leader {
        Some(leader) => reports.replica(it.group, leader),
        None => reports.longest_log(it.group).map(|(_, replica)| replica),
    });
    let per_group = homes.map(|home| &home.pending_changes);
    PendingChanges {
        count: per_group.clone().map(|it| it.count).sum(),
        changes: per_group.flat_map(|it| &it.changes).take(MAX_CHANGES).cloned().collect(),
    }
}

impl fmt::Display for UnavailablePartitions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let SomeQueues { queues, queue_names } = &self.queues;
        let down = self.groups.len();
        let total = self.partitions;
        let names = first_names(queue_names, *queues as u64);
        if down == total && self.is_certain {
            return write!(f, "Unavailable spread queues: {names}. None of their partitions is available.");
        }
        match (queues, queue_names.is_empty()) {
            (1, true) => f.write_str("A spread queue")?,
            (1, false) => write!(f, "Spread queue {names}")?,
            (_, true) => write!(f, "Each of {queues} spread queues")?,
            (_, false) => write!(f, "Spread queues {names}")?,
        }
        if self.is_certain {
            write!(f, ": {}.", partitions_unavailable(down, total))
        } else {
            write!(f, ": {down} of {total} partitions may be unavailable.")
        }
    }
}

impl fmt::Display for PendingChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let change = match self.kind {
            ChangeKind::Spreading => "The spreading",
            ChangeKind::Settings => "A change of the settings or permissions",
            ChangeKind::MoveTask => "A move task",
            ChangeKind::Deletion => "The deletion",
        };
        let queue = self.queue.as_deref().unwrap_or("a spread queue");
        let plural = if self.groups.len() == 1 { "" } else { "s" };
        let groups: Vec<String> = self.groups.iter().map(ToString::to_string).collect();
        write!(
            f,
            "{change} of {queue} is stored in group {}, but has not reached queue group{plural} {}.",
            self.home,
            groups.join(", ")
        )
    }
}

impl PendingChanges {
    pub(super) fn sentences(&self) -> Vec<String> {
        if self.is_empty() {
            return Vec::new();
        }
        let mut sentences: Vec<String> = self.changes.iter().map(ToString::to_string).collect();
        if self.count > sentences.len() {
            sentences
                .push(format!("Further changes that have not reached all groups: {}.", self.count - sentences.len()));
        }
        sentences.push(
            "Until a change arrives, these groups work as before. It arrives as soon as both groups serve, and their \
             leaders reach each other."
                .to_owned(),
        );
        sentences
    }
}
