//! The replicas of this node, as it reports them for a [diagnosis](crate::diagnosis).

use zonemq_queue::ids::QueueKey;
use zonemq_queue::state::State;
use zonemq_raft::{CopyState, GroupMembers};
use zonemq_world::World;

use crate::admin::responses::{Contents, Replica, ReplicaCopy, SpreadQueues};
use crate::leader::service::LeaderService;
use crate::node_state::NodeState;
use crate::routing::route::{Absence, Route};

/// More would not fit into a message to the operator.
const MAX_QUEUE_NAMES: usize = 20;

/// Whether the reader of a report may see the names of queues.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum QueueNames {
    Shown,
    Hidden,
}

impl QueueNames {
    fn first_of(self, names: impl Iterator<Item = String>) -> Vec<String> {
        let shown = if self == QueueNames::Shown {
            MAX_QUEUE_NAMES
        } else {
            0
        };
        names.take(shown).collect()
    }
}

/// The replicas that run, and those that are being opened or were given up.
pub(crate) fn replicas<W: World>(node: &NodeState<W>, names: QueueNames) -> Vec<Replica> {
    let describe = |route: &Route| {
        if let Some(service) = route.replica() {
            return Some(running(node.config.id, &service, names));
        }
        let (copy, index) = match *route.absence.borrow() {
            Absence::NeverHeld => return None,
            Absence::Opening => (ReplicaCopy::Opening, 0),
            Absence::GivenUp { index } => (ReplicaCopy::Empty, index),
        };
        Some(Replica {
            group: route.id.0,
            copy,
            last_log: (0, index),
            ..Replica::default()
        })
    };
    node.groups
        .all_routes()
        .iter()
        .filter_map(describe)
        .collect()
}

pub(crate) fn contents(state: &State, names: QueueNames) -> Contents {
    let queues = || state.queue_keys().filter(|queue| !queue.is_outbox());
    let name = |queue: &QueueKey| match state.spread_of(queue) {
        Some(_) => format!("{} (a partition)", queue.name),
        None => queue.name.clone(),
    };
    let partitions = state
        .spread_queues()
        .filter(|(queue, _)| state.visibility_timeout(queue).is_some());
    Contents {
        messages: state.messages(),
        queues: queues().count() as u64,
        queue_names: names.first_of(queues().map(name)),
        partitions: partitions.count() as u64,
    }
}

/// The spread queues of the cluster. `None` if it has no queue groups.
pub(crate) fn spread_queues<W: World>(
    node: &NodeState<W>,
    names: QueueNames,
) -> Option<SpreadQueues> {
    let is_large = node.groups.is_sharded().then(|| node.groups.is_large())?;
    Some(node.cluster().read(|state| SpreadQueues {
        spread_queues: state.spreading().unwrap_or_default(),
        is_large,
        queues: state.spread_count(),
        queue_names: names.first_of(state.spread_queues().map(|(queue, _)| queue.name.clone())),
    }))
}

fn running(me: u64, service: &LeaderService, names: QueueNames) -> Replica {
    let (group, status) = (&service.group, service.group.status());
    let last_log = group.last_log_position();
    let leader = match (status.hears_majority, status.hears_leader) {
        (Some(true), _) => Some(me),
        (_, Some(true)) => status.leader,
        _ => None,
    };
    let has_applied_its_log =
        status.knows_committed || status.applied_index == status.last_log_index;
    Replica {
        group: group.id().0,
        copy: match status.copy {
            CopyState::Complete => ReplicaCopy::Whole,
            CopyState::Filling { .. } => ReplicaCopy::Filling,
            CopyState::Empty if last_log.1 > 0 => ReplicaCopy::RolledBack,
            CopyState::Empty => ReplicaCopy::Empty,
        },
        term: status.term,
        last_log,
        missing_until: group.missing_until(),
        may_lead: group.may_lead(),
        members: GroupMembers::clone(&group.members()),
        leader,
        waits_for_cluster: service.waits_for_cluster(),
        // Counting takes long with many queues, and matters only for a group that does not serve.
        contents: (leader.is_none() && has_applied_its_log)
            .then(|| group.read(|state| contents(state, names))),
    }
}
