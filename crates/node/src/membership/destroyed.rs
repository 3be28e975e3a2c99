//! Removes the nodes that an operator has declared destroyed. If one of them returns, the others refuse it.

use std::collections::BTreeSet;

use zonemq_queue::cluster::access_keys::AccessKeyCommand;
use zonemq_queue::cluster::facts::SAFE_COPIES;
use zonemq_queue::cluster::members::{MemberCommand, NodeRole};
use zonemq_queue::command::Command;

use super::plan::{MemberStatus, without_destroyed};
use crate::routing::dispatcher::Dispatcher;

/// Removes these nodes from the desired members, and gives their votes to others. The error says why that has failed.
pub(crate) async fn remove(dispatcher: &Dispatcher, destroyed: &BTreeSet<u64>) -> Result<(), String> {
    let current = dispatcher.until_cluster_is_current().await;
    current.map_err(|error| error.to_string())?;
    let members = dispatcher.groups.members();
    let voters = members.nodes().values().filter(|it| it.wanted == NodeRole::Voter);
    if voters.count() >= SAFE_COPIES {
        // Record that the cluster has had `SAFE_COPIES` voters, since the smaller member list will no longer show that the
        // operator wants that many.
        execute(dispatcher, Command::AccessKey(Box::new(AccessKeyCommand::note_replication()))).await?;
    }
    let nodes = members.nodes().iter().map(|(id, member)| MemberStatus {
        id: *id,
        zone: member.addresses.zone.clone(),
        wanted: member.wanted,
        answers: !destroyed.contains(id),
    });
    let wanted = without_destroyed(&nodes.collect::<Vec<_>>(), destroyed);
    let change = MemberCommand::Change { revision: members.revision(), wanted };
    execute(dispatcher, Command::Member(Box::new(change))).await
}

async fn execute(dispatcher: &Dispatcher, command: Command) -> Result<(), String> {
    let reply = dispatcher.execute(command, None).await;
    let reply = reply.map_err(|error| error.to_string())?;
    reply.map(drop).map_err(|error| error.to_string())
}
