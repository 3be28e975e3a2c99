//! Moves leadership away from this node if a majority of the voters cannot get requests through to it.
//!
//! Raft replaces only a leader whose heartbeats stop. So a leader lets its voters [probe](Probes) it, and gives way in
//! three steps:
//!
//! 1. The probes of a majority have failed.
//! 2. Another voter is reached by a majority. After a fault at all nodes there is none, so no election is held in vain.
//! 3. No majority reaches this node for a while longer. So it does not give way when a fault at all nodes ends.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{sleep, timeout};
use zonemq_bug_injection::{Bug, holds_paper_elections, is_injected};
use zonemq_raft::timing::UNREACHABLE_GRACE;
use zonemq_raft::{Group, GroupMembers, LogThrottle, Peers, Probes};

use crate::routing::dispatcher::Dispatcher;

/// The pause between two rounds of probes while they pass.
const PAUSE: Duration = Duration::from_secs(2);
/// The pause between two rounds during step 3.
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// A group that this node leads.
struct LedGroup {
    group: Arc<Group>,
    term: u64,
    members: Arc<GroupMembers>,
}

/// Checks all groups that this node leads with common probes, until the node stops.
pub(crate) async fn run(dispatcher: Dispatcher) {
    let Dispatcher { me, peers, groups, .. } = dispatcher;
    let warnings = LogThrottle::default();
    loop {
        peers.ticks().sleep(PAUSE).await;
        // In the Raft paper, which lessons can switch to, only a later term deposes a leader.
        if holds_paper_elections() || is_injected(Bug::UnreachableLeaderStays) {
            continue;
        }
        let replicas = groups.replicas().map(|it| it.group.clone()).filter(|it| it.has_probes());
        let mut led: Vec<LedGroup> = replicas
            .filter_map(|group| Some(LedGroup { term: group.led_term()?, members: group.members(), group }))
            .collect();

        let of_this_node = peers.probe_node(me, &members_of(&led)).await;
        led.retain(|it| of_this_node.is_unreachable(me, &it.members));
        // Without a diagnosis, no voter has reported a failure. Voters that are silent are a matter for Raft.
        let Some(mut reason) = of_this_node.diagnosis(me).filter(|_| !led.is_empty()) else {
            continue;
        };

        let of_others = peers.probe_successors(&members_of(&led)).await;
        led.retain(|it| !of_others.successors(me, &it.members).is_empty());
        if led.is_empty() {
            let reason = of_others.diagnosis(me).unwrap_or(reason);
            if warnings.admits(&reason) {
                tracing::warn!(reason, "requests do not reach this leader, and no other voter could take over");
            }
            continue;
        }

        // The timeout is the usual end: some groups are still not reached.
        let _ = timeout(UNREACHABLE_GRACE, forget_reached(&peers, me, &mut led, &mut reason)).await;
        join_all(led.iter().map(|it| it.give_way(&of_others, &reason))).await;
    }
}

fn members_of(led: &[LedGroup]) -> Vec<&GroupMembers> {
    led.iter().map(|it| &*it.members).collect()
}

/// Keeps probing this node, and removes each group in which a majority reaches it, until none is left. Updates
/// `reason`, since only a probe that needs a new connection tells a firewall from a link that drops large packets.
async fn forget_reached(peers: &Peers, me: u64, led: &mut Vec<LedGroup>, reason: &mut String) {
    while !led.is_empty() {
        let probes = peers.probe_node(me, &members_of(led)).await;
        led.retain(|it| !probes.is_reached(me, &it.members));
        if let Some(latest) = probes.diagnosis(me) {
            *reason = latest;
        }
        sleep(RETRY_PAUSE).await;
    }
}

impl LedGroup {
    async fn give_way(&self, probes: &Probes, reason: &str) {
        let group = &self.group;
        if group.led_term() == Some(self.term) {
            tracing::warn!(group = group.id().0, reason, "this leader gives way, because requests do not reach it");
            group.give_way_to(&probes.successors(group.me(), &self.members)).await;
        }
    }
}
