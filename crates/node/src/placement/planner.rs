//! Maintains the placement of queue groups (which nodes hold their replicas), which is stored in the cluster's own
//! group. Every node publishes the placement to its local tasks. The leader of the cluster's own group updates it when
//! nodes come and go. Any node may create the first placement.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use zonemq_queue::channels::GroupCommand;
use zonemq_queue::cluster::members::{MemberCommand, Members, NodeRole, Placement};
use zonemq_queue::command::Command;
use zonemq_queue::state::State;
use zonemq_raft::LogThrottle;

use super::context::PlacementContext;
use super::plan::{Candidate, plan};
use crate::cluster_query::inspection::Inspection;
use crate::membership::plan::voters_for_zones;

/// The pause between checks after a change of the placement. It then doubles, up to [`LONGEST_PAUSE`].
const SHORTEST_PAUSE: Duration = Duration::from_millis(10);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);
/// The longest pause while the clients of a new cluster wait for its queue groups.
const BOOTSTRAP_PAUSE: Duration = Duration::from_millis(50);

/// Publishes and updates the placement, until the node stops.
pub(crate) async fn run(node: Arc<PlacementContext>) {
    let mut pause = SHORTEST_PAUSE;
    let warnings = LogThrottle::default();
    loop {
        let members = node.groups.members();
        if publish(&node, &members) {
            pause = SHORTEST_PAUSE;
        }
        if let Some(command) = next(&node, &members, &warnings).await {
            // A new cluster must record first whether it requires signatures, since it is no longer new once it has queue
            // groups.
            let authenticator = &node.authenticator;
            if authenticator.record_requirement(&node.dispatcher).await.is_ok() {
                // If this fails, the next round decides again.
                let _ = node.dispatcher.execute(command, None).await;
            }
        }
        node.dispatcher.peers.ticks().sleep(pause).await;
        let is_urgent = members.is_bootstrapping() || node.dispatcher.awaits_queue_groups();
        pause = (pause * 2).min(if is_urgent { BOOTSTRAP_PAUSE } else { LONGEST_PAUSE });
    }
}

/// Publishes the placement to the other tasks of this node if it has changed. Returns whether it has.
fn publish(node: &PlacementContext, members: &Members) -> bool {
    let groups = members.placement().len();
    let wanted = node.config.queue_groups as usize;
    let previous_revision = node.groups.placed.borrow().revision();
    // Compare the contents, because a recovery can bring back an earlier revision number.
    if groups == 0 || **node.groups.placed.borrow() == *members {
        return false;
    }
    if previous_revision == 0 && wanted > 0 && wanted != groups {
        tracing::warn!(
            "the cluster has {groups} queue groups, and their number cannot change: --queue-groups {wanted} has no \
             effect"
        );
    }
    // Update the links first, since a leader may add any of these nodes to its group immediately.
    node.member_list.update(members, &node.dispatcher);
    node.groups.placed.send_replace(Arc::new(members.clone()));
    true
}

/// The next command for the cluster's own group, if any.
async fn next(node: &PlacementContext, members: &Members, warnings: &LogThrottle) -> Option<Command> {
    let spreading = node.groups.cluster().read(State::spreading);
    if let Some(wanted) = node.config.spreading
        && spreading.is_none()
    {
        return Some(Command::Group(Box::new(GroupCommand::InitSpreading(wanted))));
    }
    let placement = if members.placement().is_empty() {
        if node.config.queue_groups == 0 || !members.are_known() {
            return None;
        }
        let warn = |why: &String| {
            if warnings.admits(why) {
                tracing::warn!("{why}");
            }
        };
        return bootstrap_command(node, members, node.config.queue_groups).await.inspect_err(warn).ok();
    } else if node.groups.cluster().led_term().is_none() || !members.are_known() {
        return None;
    } else if members.is_bootstrapping() {
        let mut groups = node.groups.queue_groups().iter();
        let are_bootstrapped = groups.all(|route| route.last_report().is_some());
        return are_bootstrapped.then(|| Command::Group(Box::new(GroupCommand::BeginDirectory)));
    } else if !node.groups.have_leaders() {
        // A group without a majority cannot move, and the placement must keep showing where its data is.
        return None;
    } else {
        // Check that a node responds, because its last report stays valid for a while after it has failed.
        let responds = |id| id == node.config.id || node.groups.cluster().answers(id);
        let is_ready = |id| responds(id) && node.dispatcher.reports.is_ready_for_replicas(id);
        let placement = plan_placement(members.placement(), members, is_ready);
        (placement != *members.placement()).then_some(placement)?
    };
    Some(place_command(members, placement))
}

fn place_command(members: &Members, placement: Placement) -> Command {
    let revision = members.revision();
    Command::Member(Box::new(MemberCommand::Place { revision, placement }))
}

/// The command that creates `groups` queue groups. Fails unless all nodes respond.
pub(crate) async fn bootstrap_command(
    node: &PlacementContext,
    members: &Members,
    groups: u32,
) -> Result<Command, String> {
    let nodes = node.member_list.current();
    let probes = nodes.iter().map(|it| node.peer_client.responds(it, &Inspection::Status));
    let answers = join_all(probes).await;
    if let Some((silent, _)) = nodes.iter().zip(answers).find(|(_, responds)| !responds) {
        return Err(format!(
            "queue groups can be created only while all nodes run, and n{} does not answer",
            silent.id
        ));
    }
    let placement = plan_placement(&vec![Vec::new(); groups as usize], members, |_| true);
    Ok(place_command(members, placement))
}

/// Plans the placement for the current members. A queue group gets as many voters as the zones justify, but no more than
/// the cluster's own group has.
fn plan_placement(before: &Placement, members: &Members, is_ready: impl Fn(u64) -> bool) -> Placement {
    let all = members.nodes();
    let voters = all.values().filter(|it| it.wanted == NodeRole::Voter).count();
    // With fewer than three voters, learners get no replicas, because the failure of any further node with data would
    // then stop its groups.
    let eligible = all.iter().filter(|(_, it)| match it.wanted {
        NodeRole::Voter => true,
        NodeRole::Learner => voters >= 3,
        NodeRole::Drained => false,
    });
    let nodes =
        eligible.map(|(id, member)| Candidate { id: *id, zone: &member.addresses.zone, is_ready: is_ready(*id) });
    let nodes: Vec<Candidate<'_>> = nodes.collect();
    let zones: BTreeSet<&str> = nodes.iter().map(|node| node.zone).collect();
    plan(before, &nodes, voters.min(voters_for_zones(zones.len())))
}
