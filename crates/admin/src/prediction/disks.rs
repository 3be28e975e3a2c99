//! Predicts the impact of full and throttled disks on clients.

use super::cluster_view::ClusterView;
use super::node_names::names;

/// Whether no disk is full, or a majority of the voters has space.
pub(super) fn accepts_sends(after: &ClusterView) -> bool {
    let has_space = |id: &u64| after.runs(*id) && !after.is_full(*id);
    let is_any_full = after.voters().any(|id| after.is_full(id));
    !is_any_full || after.voters().filter(has_space).count() >= after.majority()
}

pub(super) fn describe_throttled_disks(after: &ClusterView) -> Option<String> {
    let limits = || after.ids().filter_map(|id| after.disk_bytes_per_second(id));
    let lowest = limits().min()?;
    let highest = limits().max()?;
    let throttled: Vec<u64> = after.ids().filter(|id| after.disk_bytes_per_second(*id).is_some()).collect();
    let limit = if lowest == highest { highest.to_string() } else { format!("{lowest} to {highest}") };
    Some(format!(
        "{} can write {limit} bytes per second. With more load than that, sends slow down if a majority needs such \
         a disk, and otherwise its node falls behind.",
        names(&throttled)
    ))
}

pub(super) fn describe_full_disks(after: &ClusterView) -> Option<String> {
    let full: Vec<u64> = after.ids().filter(|id| after.is_full(*id)).collect();
    if full.is_empty() {
        return None;
    }
    let full_nodes = names(&full);
    let verb = if full.len() == 1 { "has" } else { "have" };
    Some(if accepts_sends(after) {
        format!(
            "{full_nodes} {verb} no space, but a majority of the voters does: sends are accepted. A node that cannot \
             write catches up by itself when it has space."
        )
    } else {
        format!(
            "{full_nodes} {verb} no space, and the others are no majority: sends are refused within two seconds, while \
             receives and deletes go on."
        )
    })
}
