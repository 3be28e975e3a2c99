//! The part of `zonemq status` about full disks.

use zonemq_admin::responses::DiskSpace;

use super::ClusterStatus;

/// Whether a full disk lacks something else than bytes. Up to a quarter above the reserve, it still counts as full.
fn has_free_bytes(disk: DiskSpace) -> bool {
    disk.free_bytes > disk.reserve_bytes + disk.reserve_bytes / 4
}

impl ClusterStatus {
    /// Lists full disks, and the consequences.
    pub(crate) fn disk_advice(&self) -> Vec<String> {
        let full = self.nodes.iter().filter_map(|node| {
            let disk = node.disk.filter(|disk| disk.is_full)?;
            let free = disk.free_bytes >> 20;
            let reserve = disk.reserve_bytes >> 20;
            if has_free_bytes(disk) {
                return Some(format!(
                    "The disk of n{} takes no more data, although {free} MiB are free: it has no inodes left (`df -i` \
                     shows them), or a quota is reached.",
                    node.id
                ));
            }
            Some(format!(
                "The disk of n{} is full: {free} MiB are left, and {reserve} MiB are reserved for deletes, votes and \
                 snapshots.",
                node.id
            ))
        });
        let mut sentences: Vec<String> = full.collect();
        let leader = self.leading();
        if leader.is_some_and(|leader| leader.refuses_sends == Some(true)) {
            let has_bytes = self.nodes.iter().filter_map(|it| it.disk).any(|it| it.is_full && has_free_bytes(it));
            let remedy = if has_bytes { "free inodes, raise the quota" } else { "enlarge the disks" };
            sentences
                .push(format!("Sends are rejected until there is space: {remedy}, or receive and delete messages."));
        } else if !sentences.is_empty() {
            let sentence = "Sends are accepted while a majority of the voters has space.";
            sentences.push(sentence.to_owned());
        }
        sentences
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use zonemq_admin::responses::{ReplicaCopy, Role};

    use super::super::tests::node;
    use super::*;

    #[test]
    fn advice_names_full_disks_and_whether_sends_are_rejected() {
        let mut status = ClusterStatus {
            nodes: vec![node(1, ReplicaCopy::Whole, 1), node(2, ReplicaCopy::Whole, 1)],
            ..ClusterStatus::default()
        };
        status.nodes[0].role = Some(Role::Leader);
        assert_matches!(status.disk_advice()[..], []);
        status.nodes[1].disk = Some(DiskSpace { free_bytes: 9 << 20, reserve_bytes: 64 << 20, is_full: true });
        let message = status.disk_advice().join(" ");
        let named = "The disk of n2 is full: 9 MiB are left, and 64 MiB are reserved";
        assert!(message.starts_with(named) && message.contains("accepted"), "{message}");
        status.nodes[0].refuses_sends = Some(true);
        let message = status.disk_advice().join(" ");
        assert!(message.contains("Sends are rejected until there is space"), "{message}");
    }

    #[test]
    fn full_disk_with_free_space_is_blamed_on_inodes_or_a_quota() {
        let mut status = ClusterStatus { nodes: vec![node(1, ReplicaCopy::Whole, 1)], ..ClusterStatus::default() };
        for (free, is_blamed) in [(79, false), (991, true)] {
            status.nodes[0].disk = Some(DiskSpace { free_bytes: free << 20, reserve_bytes: 64 << 20, is_full: true });
            let message = status.disk_advice().join(" ");
            assert_eq!(["inodes", "quota"].map(|it| message.contains(it)), [is_blamed; 2], "{message}");
        }
    }
}
