//! Extends an operator's decision to accept a loss to the queue groups. A node with an emptied disk learns which of
//! them it holds only after the cluster's own group has recovered, so the decision holds for a while.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;
use zonemq_raft::{Group, RecoveryError};

use super::context::PlacementContext;

/// How long an operator's decision applies. That is long enough to recover the other nodes as well.
const DECISION_TTL: Duration = Duration::from_mins(5);
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Recovers this replica from the chosen node after each decision of an operator. Runs until it is dropped.
pub(super) async fn follow_decisions(node: Arc<PlacementContext>, group: Arc<Group>) {
    let mut decisions = node.recovery.subscribe();
    loop {
        let decision = *decisions.borrow_and_update();
        while let Some((_, from)) = decision.filter(|(at, _)| at.elapsed() < DECISION_TTL)
            && let Err(RecoveryError::NoReplica(_)) = group.recover_from(from).await
        {
            sleep(RETRY_PAUSE).await;
        }
        // The wait cannot fail, because the sender lives as long as the node.
        let _ = decisions.changed().await;
    }
}
