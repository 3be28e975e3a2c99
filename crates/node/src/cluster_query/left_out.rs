//! Describes the unavailable partitions of a spread queue (a queue that is partitioned over several Raft groups), which are
//! missing from the result of an operator's request.

use std::collections::BTreeSet;
use std::fmt;

use zonemq_admin::diagnosis::partitions_unavailable;
use zonemq_queue::ids::QueueKey;

use crate::leader::service::LeaderService;
use crate::routing::groups::Groups;

/// The partitions that were left out of a result.
#[derive(Debug)]
pub(crate) struct LeftOut {
    pub(crate) groups: BTreeSet<u32>,
    /// The number of all partitions of the queue.
    pub(crate) partitions: usize,
}

impl LeftOut {
    pub(crate) fn none_of(partitions: usize) -> LeftOut {
        LeftOut { groups: BTreeSet::new(), partitions }
    }
}

impl fmt::Display for LeftOut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let outage = partitions_unavailable(self.groups.len(), self.partitions);
        let groups: Vec<String> = self.groups.iter().map(ToString::to_string).collect();
        let plural = if groups.len() == 1 { "" } else { "s" };
        write!(f, "{outage} (group{plural} {})", groups.join(", "))
    }
}

/// Whether any replica on this node knows that the queue is spread.
pub(crate) fn is_spread(groups: &Groups, queue: &QueueKey) -> bool {
    groups.replicas().any(|it| it.spread_of(queue).is_some())
}

/// Whether a replica's partition of a spread queue may be incomplete, because the replica has not applied its log yet.
pub(crate) fn lacks_partition(groups: &Groups, replica: &LeaderService, queue: &QueueKey) -> bool {
    !replica.has_applied_its_log() && is_spread(groups, queue)
}
