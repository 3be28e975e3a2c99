//! Fetches a snapshot from a peer when the node's own snapshot is damaged, missing or too old for its log. This happens
//! before the node takes part in anything. The loss of a snapshot alone does not restrict its votes afterwards.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::time::sleep;

use crate::applied::AppliedState;
use crate::codec;
use crate::snapshots::file::{SnapshotError, SnapshotFile, SnapshotInfo, UnsupportedRules};
use crate::snapshots::transfer::{ReceiveError, SnapshotReceiver};
use crate::transport::frame::Service;
use crate::transport::peers::Peers;
use crate::transport::rpc_client::RpcError;
use crate::types::NodeId;

/// The pause after a round in which no peer has delivered a snapshot.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// Asks a peer for its snapshot.
#[derive(Serialize, Deserialize)]
pub(crate) struct FetchRequest {
    /// The snapshot must include this entry, because earlier ones may be purged from the log of the node that asks.
    pub(crate) at_least: Option<u64>,
}

/// Why a peer did not deliver its snapshot.
#[derive(Debug, thiserror::Error)]
enum FetchError {
    #[error(transparent)]
    Rpc(#[from] RpcError),
    #[error("the answer cannot be decoded: {0}")]
    Answer(#[from] codec::DecodeError),
    #[error(transparent)]
    Receive(#[from] ReceiveError),
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
}

/// Asks the peers one after the other until one has delivered a snapshot, and installs it. Gives up only if the cluster
/// runs a later release. This node already has the message bodies of the entries up to `contents_through`.
pub(crate) async fn fetch(
    peers: &Peers,
    others: &[NodeId],
    snapshot_receiver: &SnapshotReceiver,
    at_least: Option<u64>,
    contents_through: Option<u64>,
) -> Result<(SnapshotFile, AppliedState), UnsupportedRules> {
    loop {
        // The group may have moved to nodes that have joined since.
        let joined = peers.nodes().into_iter().filter(|node| !others.contains(node));
        for node in others.iter().copied().chain(joined) {
            match fetch_from(peers, node, snapshot_receiver, at_least, contents_through).await {
                Ok(installed) => {
                    tracing::warn!(node, "installed the snapshot of a peer");
                    return Ok(installed);
                }
                Err(FetchError::Snapshot(SnapshotError::UnsupportedRules(newer))) => {
                    return Err(newer);
                }
                Err(problem) => {
                    tracing::warn!(node, %problem, "this peer cannot deliver a snapshot yet");
                }
            }
        }
        sleep(RETRY_PAUSE).await;
    }
}

async fn fetch_from(
    peers: &Peers,
    node: NodeId,
    snapshot_receiver: &SnapshotReceiver,
    at_least: Option<u64>,
    contents_through: Option<u64>,
) -> Result<(SnapshotFile, AppliedState), FetchError> {
    let (sender, mut receiver) = peers.open(node, Service::FetchSnapshot, snapshot_receiver.group)?;
    let request = FetchRequest { at_least };
    sender.send(codec::encode(&request).into()).await?;
    let info = receiver.next().await?;
    let info = info.ok_or(RpcError::OutOfTurn(node))?;
    let info: SnapshotInfo = codec::decode(&info)?;
    let mut incoming = snapshot_receiver.begin(info, contents_through).await?;
    sender.send(codec::encode(&incoming.resume).into()).await?;
    while let Some(part) = incoming.wait_for(receiver.next()).await?? {
        incoming.take(&part).await?;
    }
    let snapshot_file = incoming.finish().await?;
    let applied = snapshot_receiver.snapshot_store.install(&snapshot_file).await?;
    Ok((snapshot_file, applied))
}
