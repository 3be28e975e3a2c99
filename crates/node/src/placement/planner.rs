//! Follows the placement in the cluster's own group, and changes it: bootstraps the queue groups, and moves them when
//! nodes come and go.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::sleep;
use zonemq_queue::channels::GroupCommand;
use zonemq_queue::cluster::members::{MemberCommand, Members, NodeRole, Placement};
use zonemq_queue::command::Command;
use zonemq_raft::LogThrottle;

use super::context::PlacementContext;
use super::plan::{Candidate, plan};
use crate::cluster_query::inspection::Inspection;
use crate::membership::plan::voters_for_zones;

/// Pauses between checks: after a change, and the longest. Each is twice as long as the one before.
const PAUSES: [Duration; 2] = [Duration::from_millis(10), Duration::from_secs(1)];
/// The longest pause while the clients of a new cluster wait for its queue groups.
const BOOTSTRAP_PAUSE: Duration = Duration::from_millis(50);

/// Runs until the node stops.
pub(crate) async fn run(node: Arc<PlacementContext>) {
    let [shortest, longest] = PAUSES;
    let (mut pause, warnings) = (shortest, LogThrottle::default());
    loop {
        let members = node.groups.members();
        if publish(&node, &members) {
            pause = shortest;
        }
        if let Some(command) = next(&node, &members, &warnings).await {
            // The directory ends the time in which a new cluster decides whether it requires signatures.
            let authenticator = &node.authenticator;
            if authenticator.record_requirement(&node.router).await.is_ok() {
                // If this fails, the next round decides again.
                let _ = node.router.execute(command, None).await;
            }
        }
        sleep(pause).await;
        let is_urgent = members.is_bootstrapping() || node.router.awaits_queue_groups();
        pause = (pause * 2).min(if is_urgent { BOOTSTRAP_PAUSE } else { longest });
    }
}

/// Passes a new placement on to the other parts. Returns whether there is one.
fn publish(node: &PlacementContext, members: &Members) -> bool {
    let (groups, wanted) = (members.placement().len(), node.config.queue_groups as usize);
    let before = node.groups.placed.borrow().revision();
    // A recovery can bring back a revision.
    if groups == 0 || **node.groups.placed.borrow() == *members {
        return false;
    }
    if before == 0 && wanted > 0 && wanted != groups {
        tracing::warn!(
            "the cluster has {groups} queue groups, and their number cannot change: --queue-groups {wanted} has no \
             effect"
        );
    }
    // A leader may add any of them at once.
    node.member_list.update(members, &node.router);
    node.groups.placed.send_replace(Arc::new(members.clone()));
    true
}

/// The next command for the cluster's own group, if any.
async fn next(
    node: &PlacementContext,
    members: &Members,
    warnings: &LogThrottle,
) -> Option<Command> {
    let (rules, spreading) = node
        .groups
        .cluster()
        .read(|state| (state.cluster().rules, state.spreading()));
    if let Some(wanted) = node.config.spreading
        && spreading.is_none()
        && rules.supports_spread_queues()
    {
        return Some(Command::Group(Box::new(GroupCommand::InitSpreading(
            wanted,
        ))));
    }
    let placement = if members.placement().is_empty() {
        if node.config.queue_groups == 0 || !rules.supports_queue_groups() || !members.are_known() {
            return None;
        }
        let warn = |why: &String| {
            if warnings.admits(why) {
                tracing::warn!("{why}");
            }
        };
        return founding(node, members, node.config.queue_groups)
            .await
            .inspect_err(warn)
            .ok();
    } else if node.groups.cluster().led_term().is_none() || !members.are_known() {
        return None;
    } else if members.is_bootstrapping() {
        let mut groups = node.groups.queue_groups().iter();
        let are_bootstrapped = groups.all(|route| route.last_report().is_some());
        return are_bootstrapped.then(|| Command::Group(Box::new(GroupCommand::BeginDirectory)));
    } else if !node.groups.have_leaders() {
        // A group without a majority cannot move. The placement must still tell where its data is.
        return None;
    } else {
        // The last report of a node that has just failed is still valid.
        let responds = |id| id == node.config.id || node.groups.cluster().answers(id);
        let is_ready = |id| responds(id) && node.router.reports.is_ready_for_replicas(id);
        let placement = placed(members.placement(), members, is_ready);
        (placement != *members.placement()).then_some(placement)?
    };
    Some(place(members, placement))
}

fn place(members: &Members, placement: Placement) -> Command {
    let revision = members.revision();
    Command::Member(Box::new(MemberCommand::Place {
        revision,
        placement,
    }))
}

/// The command with which so many queue groups are bootstrapped, or why not all nodes can take part.
pub(crate) async fn founding(
    node: &PlacementContext,
    members: &Members,
    groups: u32,
) -> Result<Command, String> {
    let all = node.member_list.current();
    let asked = all
        .iter()
        .map(|it| node.peer_client.responds(it, &Inspection::Status));
    let answers = join_all(asked).await;
    if let Some((silent, _)) = all.iter().zip(answers).find(|(_, responds)| !responds) {
        return Err(format!(
            "queue groups are bootstrapped once all nodes run: n{} does not answer",
            silent.id
        ));
    }
    let placement = placed(&vec![Vec::new(); groups as usize], members, |_| true);
    Ok(place(members, placement))
}

/// A queue group has as many voters as its zones justify, but no more than the cluster's own group.
fn placed(before: &Placement, members: &Members, is_ready: impl Fn(u64) -> bool) -> Placement {
    let all = members.nodes();
    let voters = all
        .values()
        .filter(|it| it.wanted == NodeRole::Voter)
        .count();
    // Without three copies, each further node with data would be one more that must not fail.
    let eligible = all.iter().filter(|(_, it)| match it.wanted {
        NodeRole::Voter => true,
        NodeRole::Learner => voters >= 3,
        NodeRole::Drained => false,
    });
    let nodes = eligible.map(|(id, member)| Candidate {
        id: *id,
        zone: &member.addresses.zone,
        is_ready: is_ready(*id),
    });
    let nodes: Vec<Candidate<'_>> = nodes.collect();
    let zones: BTreeSet<&str> = nodes.iter().map(|node| node.zone).collect();
    plan(before, &nodes, voters.min(voters_for_zones(zones.len())))
}
