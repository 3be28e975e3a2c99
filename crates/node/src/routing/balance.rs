//! Finds the *crowded* queue groups, which sends to a [spread queue](zonemq_queue::spread) avoid, so that no node fills
//! up before the others.
//!
//! A group is judged by its fullest node. It is crowded if it has less than half as much spare disk space (counted up
//! to 8 GiB) as the group with the most. It is also crowded if it stores more than 1.1 times the messages of the
//! emptiest group with enough space, plus 200: if that group's fullest node has 1,000 messages, the limit is 1,300.

use std::collections::{BTreeMap, BTreeSet};

use tokio::time::Instant;
use zonemq_admin::responses::DiskSpace;

/// A node may store a tenth more messages than the others, plus this number, without being crowded.
const TOLERATED_MESSAGES: u64 = 200;
/// Disks with at least this much free space beyond their reserve count as equally empty.
const AMPLE_BYTES: u64 = 8 << 30;

/// A cache of the result of [`crowded`].
#[derive(Debug, Default)]
pub(super) struct Balance {
    pub(super) crowded: BTreeSet<u32>,
    pub(super) computed_at: Option<Instant>,
}

pub(super) struct Group {
    pub(super) id: u32,
    pub(super) voters: BTreeSet<u64>,
    pub(super) messages: u64,
}

/// The numbers of the crowded groups. A group is as full as its fullest node, so none is crowded if all have the same
/// nodes. At least one group is never crowded.
pub(super) fn crowded(groups: &[Group], disks: &BTreeMap<u64, DiskSpace>) -> BTreeSet<u32> {
    let mut stored: BTreeMap<u64, u64> = BTreeMap::new();
    for group in groups {
        for node in &group.voters {
            *stored.entry(*node).or_default() += group.messages;
        }
    }
    let backlog = |group: &Group| group.voters.iter().map(|it| stored[it]).max().unwrap_or(0);
    let space = |group: &Group| {
        let voter_disks = group.voters.iter().filter_map(|it| disks.get(it));
        voter_disks.map(|it| it.free_bytes.saturating_sub(it.reserve_bytes)).fold(AMPLE_BYTES, u64::min)
    };
    let most_space = groups.iter().map(space).max().unwrap_or(0);
    let has_space = |group: &&Group| space(group) >= most_space / 2;
    let min_backlog = groups.iter().filter(has_space).map(backlog).min().unwrap_or(0);
    let is_crowded =
        |group: &&Group| !has_space(group) || backlog(group) > min_backlog + min_backlog / 10 + TOLERATED_MESSAGES;
    let ids: BTreeSet<u32> = groups.iter().filter(is_crowded).map(|it| it.id).collect();
    debug_assert!(groups.is_empty() || ids.len() < groups.len(), "at least one group is not crowded");
    ids
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Groups 1 and 2 share their nodes.
    fn crowded_with(messages: [u64; 3], free_bytes_of_n6: u64) -> Vec<u32> {
        let groups = (1..).zip([[1, 2, 3], [1, 2, 3], [4, 5, 6]]).zip(messages);
        let groups: Vec<_> =
            groups.map(|((id, voters), messages)| Group { id, voters: voters.into(), messages }).collect();
        let disk = DiskSpace { free_bytes: free_bytes_of_n6, reserve_bytes: 0, is_full: false };
        crowded(&groups, &[(6, disk)].into()).into_iter().collect()
    }

    #[test]
    fn the_backlog_of_nodes_decides_unless_one_lacks_space() {
        assert_eq!(crowded_with([5_000, 0, 4_500], AMPLE_BYTES), [0; 0]);
        assert_eq!(crowded_with([5_000, 0, 4_000], AMPLE_BYTES), [1, 2]);
        assert_eq!(crowded_with([5_000, 0, 0], AMPLE_BYTES / 4), [3]);
    }
}
