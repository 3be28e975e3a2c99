//! Detects a second process with the id of this node. That happens when a copy of the data directory is started: both
//! processes would vote and acknowledge entries as the same node. The process that detects the other one stops.

use std::time::Duration;

use tokio::time::timeout;
use zonemq_world::{Address, Network};

use crate::transport::dial::Dialer;
use crate::transport::handshake::Greeting;
use crate::transport::identity::{Incarnation, NodeIdentity};
use crate::types::NodeId;

/// Another process is running with the id of this node.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "n{node} is already running at {at}, and a copy of its data directory is not another node: start this one with \
     an empty directory and --join"
)]
pub struct DuplicateNode {
    /// The id of the node.
    pub node: NodeId,
    /// The address of the other process, as known to its peers.
    pub at: Address,
}

/// How long to wait for the other process to answer. A running node answers sooner.
const REPLY_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns the [`Incarnation`] of the process that runs with this node's id at an address, if one answers in time.
pub(crate) async fn incarnation_at<N: Network>(network: N, me: NodeIdentity, address: Address) -> Option<Incarnation> {
    let modes = me.security.modes_for(me.node).ok()?;
    let dialer = Dialer { network, modes, is_for_requests: false };
    let mut greeting = Greeting::new(&me.cluster, me.node, me.node);
    // Claim to be empty, so that the other process answers whatever its cluster id is.
    greeting.is_empty = true;
    let answer = dialer.greet([&address].into_iter(), &greeting);
    let answer = timeout(REPLY_TIMEOUT, answer).await.ok()?.ok()?;
    answer.check(&me.cluster, me.node).ok()?;
    answer.incarnation
}
