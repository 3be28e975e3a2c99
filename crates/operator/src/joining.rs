//! Adds a new node to a cluster, from which the node gets its id and the list of members.

use zonemq_admin::requests::{MemberChange, NewNode};
use zonemq_admin::responses::{Joined, PeerInfo, Status};

use crate::request::AdminRequest;
use crate::transport::{CallError, Transport, call};

/// Why a node has not joined.
#[derive(Debug, thiserror::Error)]
pub enum JoinError<E> {
    /// A request has failed.
    #[error(transparent)]
    Call(#[from] CallError<E>),
    /// The node that was asked belongs to another cluster. Nothing was changed there.
    #[error("a node of cluster {found}, not of {wanted}")]
    OtherCluster {
        /// The name of its cluster.
        found: String,
        /// The name that the new node was given.
        wanted: String,
    },
}

/// Adds a node to the cluster. If `wanted` is given, the cluster must have that name. Returns the node's id, and all
/// members including the new node. The call can be repeated after an error, because the same disk gets the same id.
pub async fn join<T: Transport>(
    transport: &mut T,
    node: NewNode,
    wanted: Option<&str>,
) -> Result<Joined, JoinError<T::Error>> {
    if let Some(wanted) = wanted {
        let Status { cluster, .. } = call(transport, &AdminRequest::status()).await?;
        if cluster != wanted {
            return Err(JoinError::OtherCluster { found: cluster, wanted: wanted.to_owned() });
        }
    }
    let request = AdminRequest::change_members(&MemberChange::Join(node.clone()));
    let mut joined: Joined = call(transport, &request).await?;
    joined.members.push(PeerInfo { id: joined.id, zone: node.zone, api: node.api, peer: node.peer });
    Ok(joined)
}
