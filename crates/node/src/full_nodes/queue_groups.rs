//! The [decisions](crate::space::decision) about full nodes for one queue group, from the reports of all nodes.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use tokio::time::sleep;

use super::enforcement::Enforcement;
use crate::leader::service::LeaderService;
use crate::routing::dispatcher::Dispatcher;
use crate::space::disk::CHECK_PAUSES;
use crate::space::memory_levels::Levels;

/// Enforces the decisions for one replica until it is dropped. Sleeps while all nodes have enough disk space and memory.
pub(crate) async fn run(dispatcher: Dispatcher, service: Arc<LeaderService>) {
    let mut is_any_full = service.space.disk_monitor.is_any_full.subscribe();
    let mut levels = service.space.memory.levels.subscribe();
    let mut enforcement = Enforcement::default();
    loop {
        let is_shortage = *is_any_full.borrow_and_update() || levels.borrow().is_any_high();
        let disks = dispatcher.reports.disks().into_iter();
        let disks = disks.map(|(id, it)| (id, it.into())).collect();
        let can_serve = |node| dispatcher.reports.is_ready_to_lead(node, service.group.id());
        let plan = enforcement.run(&service, &dispatcher.peers, disks, can_serve).await;
        service.space.lacks_disk_space.store(plan.refuses_sends, Relaxed);
        if is_shortage {
            sleep(CHECK_PAUSES[1]).await;
        } else {
            // The waits cannot fail, because the senders live as long as the node.
            tokio::select! {
                biased;
                _ = is_any_full.changed() => {}
                _ = levels.wait_for(Levels::is_any_high) => {}
            }
        }
    }
}
