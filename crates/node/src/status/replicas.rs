//! The replicas of this node, as it reports them for a [diagnosis](zonemq_admin::diagnosis).

use std::sync::Arc;

use zonemq_admin::responses::{
    Contents, LogDamage, PendingChange, PendingChanges, Replica, ReplicaCopy, SomeQueues, SpreadQueues,
};
use zonemq_queue::ids::{GroupId, QueueKey};
use zonemq_queue::state::State;
use zonemq_queue::time::Millis;
use zonemq_raft::{CopyState, GroupMembers};

use super::context::StatusContext;
use crate::config::NodeConfig;
use crate::leader::service::LeaderService;
use crate::routing::route::{Absence, Route};

/// The maximum number of queue names in a report. More would not fit into a message to the operator.
const MAX_QUEUE_NAMES: usize = 20;
/// How long a change of a spread queue must be pending before it is reported. A more recent change may just be waiting
/// for an election.
const OVERDUE_MILLIS: u64 = 2_000;

/// Whether the reader of a report may see the names of queues.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum QueueNames {
    Shown,
    Hidden,
}

impl QueueNames {
    fn first_of(self, names: impl Iterator<Item = String>) -> Vec<String> {
        let shown = if self == QueueNames::Shown { MAX_QUEUE_NAMES } else { 0 };
        names.take(shown).collect()
    }
}

/// Describes this node's replicas: those that run, those that are being opened, and those that have moved away.
pub(crate) fn replicas(node: &StatusContext, names: QueueNames) -> Vec<Replica> {
    let describe = |route: &Route| {
        if let Some(service) = route.local_service() {
            return Some(running(&node.config, &service, names));
        }
        let (copy, index) = match *route.absence.borrow() {
            Absence::NeverHeld => return None,
            Absence::Opening => (ReplicaCopy::Opening, 0),
            Absence::GivenUp { index } => (ReplicaCopy::Empty, index),
        };
        Some(Replica { group: route.id.0, copy, last_log: (0, index), ..Replica::default() })
    };
    node.groups.all_routes().iter().filter_map(describe).collect()
}

/// The name of a queue, followed by its region and its account unless they are the node's defaults. These tell apart
/// queues of the same name.
fn distinct_name(queue: &QueueKey, config: &NodeConfig) -> String {
    let parts = [(&queue.region, &config.region), (&queue.account, &config.account)];
    let non_default_parts: Vec<&str> =
        parts.iter().filter(|(actual, default)| actual != default).map(|(actual, _)| actual.as_str()).collect();
    if non_default_parts.is_empty() {
        return queue.name.clone();
    }
    format!("{} ({})", queue.name, non_default_parts.join(", "))
}

fn contents(state: &State, config: &NodeConfig, names: QueueNames) -> Contents {
    let queues = || state.queue_keys().filter(|queue| !queue.is_outbox());
    let unspread = queues().filter(|queue| state.spread_of(queue).is_none());
    let partitions = || state.spread_queues().filter(|(queue, _)| state.visibility_timeout(queue).is_some());
    let marked_name = |queue: &QueueKey| distinct_name(queue, config) + Contents::PARTITION_MARK;
    // Spread queues come last, since they are in every group, and must not push out the queues that are only in this one.
    let all =
        unspread.map(|queue| distinct_name(queue, config)).chain(partitions().map(|(queue, _)| marked_name(queue)));
    Contents {
        messages: state.messages(),
        queues: queues().count() as u64,
        queue_names: names.first_of(all),
        partitions: partitions().count() as u64,
    }
}

/// The spread queues of the cluster. `None` if it has no queue groups.
pub(crate) fn spread_queues(node: &StatusContext, names: QueueNames) -> Option<SpreadQueues> {
    let is_large = node.groups.is_sharded().then(|| node.groups.is_large())?;
    Some(node.groups.cluster().read(|state| SpreadQueues {
        spread_queues: state.spreading().unwrap_or_default(),
        is_large,
        queues: state.spread_count(),
        queue_names: names.first_of(state.spread_queues().map(|(queue, _)| queue.name.clone())),
        in_own_group: spread_from_own_group(state, names),
    }))
}

fn spread_from_own_group(state: &State, names: QueueNames) -> Option<SomeQueues> {
    let directory = state.directory();
    directory.groups().next().filter(|first| *first == GroupId::CLUSTER)?;
    let queues = || {
        let all = state.spread_queues().map(|(queue, _)| queue);
        all.filter(|queue| directory.group_of_queue(queue) == GroupId::CLUSTER)
    };
    Some(SomeQueues { queues: queues().count(), queue_names: names.first_of(queues().map(|queue| queue.name.clone())) })
}

fn pending_changes(service: &LeaderService, names: QueueNames) -> PendingChanges {
    let group = &service.group;
    if !group.read(State::has_any_pending_copies) {
        return PendingChanges::default();
    }
    // Search a clone of the state, so that entries can be applied meanwhile.
    let state = group.read(Clone::clone);
    let pending = state.changes_pending_since(Millis(group.time().now().0.saturating_sub(OVERDUE_MILLIS)));
    let first = pending.iter().take(MAX_QUEUE_NAMES);
    let changes = first.map(|((queue, kind), groups)| PendingChange {
        queue: (names == QueueNames::Shown).then(|| queue.name.clone()),
        kind: *kind,
        home: group.id().0,
        groups: groups.iter().map(|group| group.0).collect(),
    });
    PendingChanges { count: pending.len(), changes: changes.collect() }
}

fn running(config: &NodeConfig, service: &LeaderService, names: QueueNames) -> Replica {
    let me = config.id;
    let group = &service.group;
    let status = service.group.status();
    let last_log = group.last_log_position();
    let leader = match (status.hears_majority, status.hears_leader) {
        (Some(true), _) => Some(me),
        (_, Some(true)) => status.leader,
        _ => None,
    };
    let has_applied_its_log = service.has_applied_its_log();
    let reports_pending_changes = has_applied_its_log && leader.is_none_or(|leader| leader == me);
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
        damage: group.log_damage().map(|it| LogDamage {
            last_index: it.last_index,
            intact_entries: it.intact_entries,
            missing_bodies: it.missing_bodies,
            is_end_unknown: it.is_end_unknown,
        }),
        may_lead: group.may_lead(),
        members: GroupMembers::clone(&group.members()),
        leader,
        waits_for_cluster: service.waits_for_cluster(),
        // Counting takes long with many queues, and matters only for a group that does not serve.
        contents: (leader.is_none() && has_applied_its_log).then(|| group.read(|state| contents(state, config, names))),
        pending_changes: if reports_pending_changes {
            pending_changes(service, names)
        } else {
            PendingChanges::default()
        },
    }
}

/// A summary of the queues and messages in each of these replicas, by group number. Replicas that have just started are
/// left out.
pub(crate) fn contents_in(replicas: &[Arc<LeaderService>], config: &NodeConfig) -> Vec<(u32, Contents)> {
    let known = replicas.iter().filter(|it| it.group.status().knows_committed);
    // Count in clones of the states, so that requests are not blocked.
    known.map(|it| (it.group.id().0, contents(&it.group.read(Clone::clone), config, QueueNames::Shown))).collect()
}
