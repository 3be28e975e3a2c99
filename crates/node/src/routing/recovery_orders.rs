//! During a recovery, orders a node to continue a group from its own replica alone, and carries out such orders.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{sleep, timeout};
use zonemq_raft::{Continuation, GroupId, Peers, codec};

use super::groups::Groups;
use crate::message_kinds::Forwarded;

/// How long the sender of an order waits for the reply. With a large snapshot, the order continues to run after that
/// time, and the next recovery plan shows its result.
const REPLY_TIMEOUT: Duration = Duration::from_secs(5);
const START_PAUSE: Duration = Duration::from_millis(20);

/// Sends an order (a group number, and how the group continues) to `node`, or carries it out here if `peers` is `None`.
pub(super) async fn give(
    groups: &Arc<Groups>,
    peers: Option<&Peers>,
    node: u64,
    order: (u32, Continuation),
) -> Result<(), String> {
    let order = codec::encode(&order);
    let reply = async {
        let Some(peers) = peers else {
            return carry_out(groups.clone(), &order).await;
        };
        let reply = peers.forward(node, Forwarded::RecoveryOrder.id(), order.into()).await;
        codec::decode(&reply.map_err(|error| error.to_string())?).map_err(|error| error.to_string())?
    };
    let reply = timeout(REPLY_TIMEOUT, reply).await;
    reply.unwrap_or_else(|_| Err(format!("n{node} is still writing its snapshot")))
}

/// Carries out an encoded order. Once it has begun, it runs to its end even if this future is dropped.
pub(super) async fn carry_out(groups: Arc<Groups>, order: &[u8]) -> Result<(), String> {
    let (group, how): (u32, Continuation) = codec::decode(order).map_err(|error| error.to_string())?;
    let route = groups.get(GroupId(group)).ok_or("there is no such group")?;
    let started = async {
        loop {
            match route.local_service() {
                Some(replica) => return replica,
                None if how.is_empty => route.start_empty.notify_waiters(),
                None => {}
            }
            sleep(START_PAUSE).await;
        }
    };
    let started = timeout(REPLY_TIMEOUT / 2, started).await;
    let replica = started.map_err(|_| "its replica has not started yet")?;
    let result = tokio::spawn(async move { replica.group.continue_alone(how).await }).await;
    result.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
}
