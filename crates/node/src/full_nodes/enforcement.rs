//! Computes and carries out the [plan] for a Raft group whose nodes may lack disk space or
//! memory.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;
use zonemq_raft::Peers;

use crate::leader::service::LeaderService;
use crate::space::decision::{FreeSpace, Plan, plan};

/// Pause after a failed transfer of leadership: each attempt interrupts clients.
const HAND_OVER_PAUSE: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct Enforcement {
    failed_to_hand_over: Option<Instant>,
}

impl Enforcement {
    /// Pauses replication to full followers, and transfers leadership if this node leads but is full. `disks` has the free
    /// space of the nodes that respond. Followers call this too, since a new leader sends entries as soon as it is elected.
    pub(super) async fn run(
        &mut self,
        service: &LeaderService,
        peers: &Peers,
        disks: BTreeMap<u64, FreeSpace>,
        can_serve: impl Fn(u64) -> bool,
    ) -> Plan {
        let group = &service.group;
        let durable = group.durable_indexes().into_iter().collect();
        let levels = service.space.memory.levels.borrow().clone();
        let mut plan = plan(group.me(), &group.members(), disks, &levels, &durable);
        // A successor that cannot serve would hand leadership back.
        plan.successors.retain(|node| can_serve(*node));
        peers.pause_entries_to(&plan.paused, group.id());
        if !plan.successors.is_empty()
            && group.led_term().is_some()
            && self.failed_to_hand_over.is_none_or(|at| at.elapsed() >= HAND_OVER_PAUSE)
        {
            let resource = if plan.refuses_sends { "disk" } else { "memory" };
            tracing::info!(
                group = group.id().0,
                "the {resource} of this node is full: handing over leadership to a node with free space"
            );
            if !group.hand_over_to(|node| plan.successors.contains(&node)).await {
                self.failed_to_hand_over = Some(Instant::now());
            }
        }
        plan
    }
}
