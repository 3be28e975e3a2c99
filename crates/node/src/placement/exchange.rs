//! Sends this node's [report](crate::routing::reports) on its groups and its disk to all other nodes, periodically and
//! after each change. From these reports, a node learns the leaders of the groups of which it has no replica.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use tokio::time::{sleep, timeout};

use super::context::PlacementContext;
use crate::fault_injection::active_faults::ActiveFaults;
use crate::message_kinds::Forwarded;
use crate::routing::route::REPORT_TTL;
use crate::space::disk::check_pause;

/// The delay after a change, so that changes which come together go into one report.
const SHORTEST_PAUSE: Duration = Duration::from_millis(5);
const DETOUR_PAUSE: Duration = Duration::from_millis(500);

/// Sends reports to all other nodes, until this node stops.
pub(super) async fn run(node: Arc<PlacementContext>) {
    let mut group_changes = node.groups.news.subscribe();
    let mut placed = node.groups.placed.subscribe();
    loop {
        group_changes.mark_unchanged();
        placed.mark_unchanged();
        let encoded = node.dispatcher.reports.encoded();
        node.dispatcher.reports.store(&encoded, false);
        let mut others = node.member_list.replicas(&node.groups.cluster().members());
        others.remove(&node.config.id);
        let send_to_all = async {
            join_all(others.iter().map(|other| send_report(&node, *other, encoded.clone()))).await;
            std::future::pending::<()>().await;
        };
        // A disk that is nearly full is reported more often.
        let pause = check_pause(node.disk_monitor.disk());
        // The next round does not wait for a slow peer, which sends its own report anyway.
        tokio::select! {
            () = send_to_all => {}
            () = sleep(pause) => {}
            _ = group_changes.changed() => sleep(SHORTEST_PAUSE).await,
            _ = placed.changed() => {}
        }
    }
}

/// Replaces [`run`] in a cluster without queue groups, and ends once it has some, or at once if detours are off. Reports
/// are then sent only while this node hears no leader. The answers show whether another node does, and can relay its
/// requests (a detour).
pub(super) async fn look_for_detours(node: Arc<PlacementContext>) {
    let groups = &node.groups;
    let config = &node.config;
    while config.takes_detours && !groups.is_sharded() {
        let is_wanted = !groups.cluster().status().has_working_leader()
            && !config.faults.as_ref().is_some_and(ActiveFaults::forbid_detours);
        if is_wanted {
            let encoded = node.dispatcher.reports.encoded();
            let others = node.member_list.replicas(&groups.cluster().members());
            for other in others.into_iter().filter(|it| *it != config.id) {
                let node = node.clone();
                let encoded = encoded.clone();
                tokio::spawn(timeout(REPORT_TTL, async move {
                    send_report(&node, other, encoded).await;
                }));
            }
        } else {
            groups.forget_detour();
        }
        node.dispatcher.peers.ticks().sleep(DETOUR_PAUSE).await;
    }
}

async fn send_report(node: &PlacementContext, other: u64, report: Bytes) {
    if let Ok(answer) = node.dispatcher.peers.forward(other, Forwarded::Report.id(), report).await {
        node.dispatcher.reports.store(&answer, true);
    }
}
