//! Which violations the recoveries of a run explain. All others fail the run.

use std::collections::BTreeSet;

use zonemq_raft::GroupId;

use crate::invariants::violation::Broken;

/// The effects of recoveries on one cluster.
#[derive(Debug, Default)]
pub(super) struct Recoveries {
    /// Groups that have continued from one replica, or from a backup.
    pub(super) continued: BTreeSet<GroupId>,
    /// Groups from which a recovery has removed a destroyed node, perhaps without a replacement.
    pub(super) shrunk: BTreeSet<GroupId>,
    /// Ids of destroyed nodes that joined after the end of the log from which the cluster has continued.
    pub(super) forgotten_ids: BTreeSet<u64>,
}

impl Recoveries {
    pub(super) fn explain(&self, broken: Broken) -> bool {
        let is_set_back = |group| self.continued.contains(&group);
        match broken {
            Broken::TooFewVoters(group) => is_set_back(group) || self.shrunk.contains(&group),
            // The survivor becomes the only voter before the removal of the others is in its log.
            Broken::UndecidedMember => is_set_back(GroupId::CLUSTER),
            Broken::DuplicateId(id) => self.forgotten_ids.contains(&id),
            // The partitions differ until the home has copied its settings again. The ledger waits for that.
            Broken::PartitionDiffers { home, partition } => is_set_back(home) || is_set_back(partition),
            // A home that was set back can have messages of a message group that has left it since.
            Broken::DividedMessageGroup { home, partitions } => is_set_back(home) && partitions.contains(&home),
            Broken::DurableVotes
            | Broken::DurableEntries
            | Broken::ElectionSafety
            | Broken::LeaderCompleteness
            | Broken::LogMatching
            | Broken::StateMachineSafety
            | Broken::VoterWithoutData
            | Broken::NoLeader
            | Broken::LeaderDeposed
            | Broken::NodeStopped => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of_groups(groups: &[u32]) -> Recoveries {
        Recoveries { continued: groups.iter().copied().map(GroupId).collect(), ..Recoveries::default() }
    }

    #[test]
    fn violation_is_excused_only_by_a_recovery_of_its_group() {
        let home = GroupId(1);
        let partition = GroupId(2);
        let partitions = [home, partition];
        for (broken, expected) in [
            (Broken::UndecidedMember, vec![0]),
            (Broken::TooFewVoters(partition), vec![2]),
            (Broken::PartitionDiffers { home, partition }, vec![1, 2]),
            (Broken::DividedMessageGroup { home, partitions }, vec![1]),
            (Broken::ElectionSafety, vec![]),
        ] {
            assert!(!Recoveries::default().explain(broken), "{broken:?}");
            let excusing = (0..4).filter(|group| of_groups(&[*group]).explain(broken));
            assert_eq!(excusing.collect::<Vec<_>>(), expected, "{broken:?}");
        }
    }

    #[test]
    fn duplicate_id_is_excused_only_if_the_recovery_has_lost_its_first_use() {
        let mut recoveries = of_groups(&[0, 1]);
        recoveries.forgotten_ids.insert(5);
        assert!(recoveries.explain(Broken::DuplicateId(5)));
        assert!(!recoveries.explain(Broken::DuplicateId(4)));
    }
}
