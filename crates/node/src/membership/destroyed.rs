//! Removes the nodes that an operator has declared destroyed. If one of them returns, the others refuse it.

use std::collections::BTreeSet;

use zonemq_queue::cluster::access_keys::AccessKeyCommand;
use zonemq_queue::cluster::facts::SAFE_COPIES;
use zonemq_queue::cluster::members::{MemberCommand, NodeRole};
use zonemq_queue::command::Command;

use super::plan::{MemberStatus, without_destroyed};
use crate::node_state::NodeState;

/// Records the members without these nodes, or returns why that is not possible yet.
pub(crate) async fn remove(node: &NodeState, destroyed: &BTreeSet<u64>) -> Result<(), String> {
    let current = node.router.until_current(node.groups.of_cluster()).await;
    current.map_err(|error| error.to_string())?;
    let members = node.cluster().read(|state| state.members().clone());
    let voters = members
        .nodes()
        .values()
        .filter(|it| it.wanted == NodeRole::Voter);
    if voters.count() >= SAFE_COPIES {
        // The member list will no longer show how many copies the operator wants.
        execute(
            node,
            Command::AccessKey(Box::new(AccessKeyCommand::note_replication())),
        )
        .await?;
    }
    let nodes = members.nodes().iter().map(|(id, member)| MemberStatus {
        id: *id,
        zone: member.addresses.zone.clone(),
        wanted: member.wanted,
        answers: !destroyed.contains(id),
    });
    let wanted = without_destroyed(&nodes.collect::<Vec<_>>(), destroyed);
    let change = MemberCommand::Change {
        revision: members.revision(),
        wanted,
    };
    execute(node, Command::Member(Box::new(change))).await
}

async fn execute(node: &NodeState, command: Command) -> Result<(), String> {
    let reply = node.router.execute(command, None).await;
    reply
        .map_err(|error| error.to_string())?
        .map(drop)
        .map_err(|error| error.to_string())
}
