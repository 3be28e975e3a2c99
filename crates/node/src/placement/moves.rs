//! While this node leads a queue group, moves the group's replicas to the nodes that the placement names. Afterwards it
//! transfers leadership to the first of these nodes, unless that one is slow, unreachable or short of memory. If the
//! leader fails, its successor continues from Raft's membership.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep};
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::cluster::members::Members;
use zonemq_raft::{Group, Step, WantedMembers};

use super::context::PlacementContext;
use super::plan::next_voters;
use crate::leader::service::LeaderService;
use crate::membership::catch_up::CatchUp;
use crate::routing::dispatcher::Dispatcher;
use crate::routing::reports::wanted_voters;
use crate::slow_zones::context::SlowZonesContext;

/// The pause between two checks while something is to be done.
const PAUSE: Duration = Duration::from_millis(250);
/// The minimum time between two transfers of leadership by this replica. Each interrupts clients, and the wanted leader may
/// keep failing and returning.
const HAND_OVER_PAUSE: Duration = Duration::from_secs(30);

/// Runs until the group stops.
pub(super) async fn run(node: Arc<PlacementContext>, service: Arc<LeaderService>) {
    let mover = Mover {
        dispatcher: &node.dispatcher,
        slow_zones: &node.slow_zones,
        group: &service.group,
        last_hand_over: Mutex::default(),
    };
    service.while_leading(node.dispatcher.me, || mover.lead()).await;
}

struct Mover<'m> {
    dispatcher: &'m Dispatcher,
    slow_zones: &'m Arc<SlowZonesContext>,
    group: &'m Group,
    last_hand_over: Mutex<Option<Instant>>,
}

impl Mover<'_> {
    async fn lead(&self) {
        let dispatcher = self.dispatcher;
        let group = self.group;
        let mut placed = dispatcher.groups.placed.subscribe();
        let mut catch_up = CatchUp::default();
        loop {
            let members = placed.borrow_and_update().clone();
            let mut durable = group.durable_indexes();
            durable.retain(|(id, _)| dispatcher.reports.is_ready_to_lead(*id, group.id()));
            catch_up.record(Instant::now(), group.status().last_log_index, &durable);
            let keeps_up = |id| catch_up.has_kept_up(Instant::now(), id);
            let first = wanted_voters(&members, group.id()).first().copied();
            match first.map(|first| (first, self.next_step(&members, keeps_up))) {
                Some((first, Step::Settled)) if first != dispatcher.me => {
                    if keeps_up(first)
                        && !dispatcher.groups.of_cluster().space.memory.levels.borrow().is_short(first)
                        && self.slow_zones.may_return(group, first)
                        && group.is_reached_by_majority(first).await
                        && self.may_hand_over()
                    {
                        group.hand_over_to(|id| id == first).await;
                    }
                }
                None | Some((_, Step::Settled)) => {
                    catch_up = CatchUp::default();
                    // Nothing is to be done until the placement changes. The wait cannot fail, since the sender lives as
                    // long as the node.
                    let _ = placed.changed().await;
                    continue;
                }
                Some((_, Step::WaitFor(_))) => {}
                Some((_, step)) => self.execute_step(step, members.revision()).await,
            }
            sleep(PAUSE).await;
        }
    }

    fn next_step(&self, members: &Members, keeps_up: impl Fn(u64) -> bool) -> Step {
        let me = self.dispatcher.me;
        let current = self.group.members();
        let placed: BTreeSet<u64> = wanted_voters(members, self.group.id()).iter().copied().collect();
        let zone_of = |id| Some(members.nodes().get(&id)?.addresses.zone.as_str());
        let is_silent = |id| id != me && !self.group.answers(id);
        let mut voters = next_voters(&current.all_voters(), &placed, zone_of, is_silent);
        if is_injected(Bug::RemovedBeforeAdded) && !placed.is_superset(&current.all_voters()) {
            voters.retain(|id| current.is_voter(*id));
        }
        let learners = placed.difference(&voters).copied().collect();
        // A leaving replica is never waited for: its node can serve its clients without it, so it has nothing to finish.
        Step::next(me, &current, &WantedMembers { voters, learners }, keeps_up, |_| true)
    }

    /// Takes a step that was planned from `revision` of the placement. First checks that this is still the latest revision,
    /// because this node's replica of the cluster's own group may lag.
    async fn execute_step(&self, step: Step, revision: u64) {
        let dispatcher = self.dispatcher;
        let id = self.group.id().0;
        if !matches!(step, Step::EndJoint(_)) {
            let is_current = dispatcher.until_cluster_is_current().await.is_ok();
            if !is_current || dispatcher.groups.members().revision() != revision {
                return;
            }
        }
        tracing::info!(group = id, ?step, "moving a queue group");
        if let Err(error) = self.group.take_step(step).await {
            tracing::warn!(group = id, %error, "a move of a queue group failed, and will be retried");
        }
        dispatcher.groups.news.send_replace(());
    }

    fn may_hand_over(&self) -> bool {
        let mut last = self.last_hand_over.lock();
        let is_due = last.is_none_or(|at| at.elapsed() >= HAND_OVER_PAUSE);
        if is_due {
            *last = Some(Instant::now());
        }
        is_due
    }
}
