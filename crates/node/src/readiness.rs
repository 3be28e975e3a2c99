//! Holds back health checks and requests until the node's file has been applied. Clients that wait for an open port,
//! or for any answer, then find all its queues as well.

use tokio::time::timeout;

use crate::config::setup::SetupStage;
use crate::node_state::NodeState;

/// What `/health` says if nothing else keeps the node from serving requests.
pub const FILE_IS_PENDING: &str = "the queues and topics of the file are being created";

pub(crate) fn is_file_pending(node: &NodeState) -> bool {
    node.config.setup.file.is_some() && node.setup_progress.borrow().stage == SetupStage::File
}

/// Waits for the file, at most as long as a request may take.
pub(crate) async fn until_file_applied(node: &NodeState) -> Result<(), &'static str> {
    let mut progress = node.setup_progress.subscribe();
    let applied = progress.wait_for(|progress| progress.stage != SetupStage::File);
    let applied = timeout(node.config.request_timeout, applied).await;
    applied.map(drop).map_err(|_| FILE_IS_PENDING)
}
