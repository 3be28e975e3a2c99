//! Repairs a queue group whose leader has outdated access keys.
//!
//! Access keys are stored in the cluster's own group, and a queue group's leader reads them from its local replica of that
//! group. This replica can lag, as when its link to the cluster's leader is cut. If the queue group has recorded a newer
//! revision of the keys than that replica has, its leader serves nothing (`leader/queue_group.rs`). Otherwise the leader
//! still serves, but an operator's change of keys waits until it has caught up. In both cases, the leader tries to catch
//! up, and otherwise transfers its leadership to a node that is up to date.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tokio::time::timeout;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::channels::GroupCommand;

use super::context::PlacementContext;
use crate::leader::service::LeaderService;
use crate::status::survey;

/// The pause between two checks, and the time in which the cluster's own group must answer.
const PAUSE: Duration = Duration::from_secs(1);

/// Checks once a second while this node leads the group. Runs until the group stops.
pub(super) async fn run(node: Arc<PlacementContext>, service: Arc<LeaderService>) {
    let lead = || async {
        loop {
            node.dispatcher.peers.ticks().sleep(PAUSE).await;
            check(&node, &service).await;
        }
    };
    service.while_leading(node.config.id, lead).await;
}

/// Catches up or transfers leadership if this leader's keys are outdated. Failures are retried by the next check.
async fn check(node: &PlacementContext, service: &LeaderService) {
    let awaited = service.awaited_entry.load(Relaxed);
    if !service.waits_for_cluster() && !lacks_entry(node, awaited) {
        return;
    }
    let (required, _) = service.revisions(node.groups.cluster());
    let current = node.dispatcher.until_cluster_is_current();
    if !matches!(timeout(PAUSE, current).await, Ok(Ok(()))) {
        return hand_over(node, service, awaited).await;
    }
    // This replica is current now. If the awaited entry is still missing, a recovery has removed it, so stop waiting.
    let _ = service.awaited_entry.compare_exchange(awaited, 0, Relaxed, Relaxed);
    let (_, known) = service.revisions(node.groups.cluster());
    if known.keys < required.keys {
        tracing::warn!(
            group = service.group.id().0,
            "a recovery has undone changes of access keys: check with `zonemq keys list` whether deleted ones are back"
        );
        let (from, to) = (required.keys, known.keys);
        let _ = service.maintain(GroupCommand::RequireKeys { from, to }).await;
    }
}

fn lacks_entry(node: &PlacementContext, index: u64) -> bool {
    node.groups.cluster().applied_index() < index && !is_injected(Bug::OutdatedLeaderStays)
}

/// Transfers leadership to a node whose replica of the cluster's own group is recent enough. `awaited` is the index in that
/// group which a change of keys waits for.
async fn hand_over(node: &PlacementContext, service: &LeaderService, awaited: u64) {
    let mut statuses = survey::ask_all(&node.status).await;
    let group = &service.group;
    if !service.waits_for_cluster() {
        // This leader still serves, so interrupt the clients only for a node that has the awaited entry.
        statuses.retain(|it| lacks_entry(node, awaited) && it.applied_index >= awaited);
    }
    let can_serve = |id| {
        let status = statuses.iter().filter(|status| status.id == id);
        let mut replicas = status.flat_map(|status| status.replicas.iter().flatten());
        replicas.any(|it| it.group == group.id().0 && !it.waits_for_cluster)
    };
    group.hand_over_to(can_serve).await;
}
