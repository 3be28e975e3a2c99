//! The [decisions](crate::disk_space::decision) about full disks for one queue group, from the reports of all nodes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use tokio::time::{Instant, sleep};

use super::coordination::HAND_OVER_PAUSE;
use crate::disk_space::decision::{Decision, FreeSpace, decide, pausable_followers};
use crate::disk_space::monitor::CHECK_PAUSES;
use crate::leader::service::LeaderService;
use crate::routing::router::Router;

/// Runs until it is dropped, and sleeps while no disk is full. Followers decide as well, since a new leader sends
/// entries as soon as it is elected.
pub(crate) async fn run(router: Router, service: Arc<LeaderService>) {
    let (me, group) = (router.me, &service.group);
    let mut is_any_full = router
        .groups
        .of_cluster()
        .disk_monitor
        .is_any_full
        .subscribe();
    let mut handed_over: Option<Instant> = None;
    loop {
        let goes_on = *is_any_full.borrow_and_update();
        let members = group.members();
        let disks = router.reports.disks().into_iter();
        let free_space: BTreeMap<u64, FreeSpace> = disks.map(|(id, it)| (id, it.into())).collect();
        let durable = group.durable_indexes().into_iter().collect();
        let paused = pausable_followers(me, &members, &free_space, &durable);
        router.peers.pause_entries_to(&paused, group.id());
        let decision = decide(me, &members, &free_space);
        if let Decision::HandOver(able) = &decision
            && group.led_term().is_some()
            && handed_over.is_none_or(|at| at.elapsed() >= HAND_OVER_PAUSE)
            && !group.hand_over_to(|id| able.contains(&id)).await
        {
            handed_over = Some(Instant::now());
        }
        service
            .lacks_disk_space
            .store(decision != Decision::AcceptSends, Relaxed);
        if goes_on {
            sleep(CHECK_PAUSES[1]).await;
        } else {
            // The sender lives as long as the node.
            let _ = is_any_full.changed().await;
        }
    }
}
