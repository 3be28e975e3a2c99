//! The identity with which a node presents itself to its peers.

use zonemq_recording::Recorder;
use zonemq_wal::GroupId;
use zonemq_world::{Address, Ticks};

use crate::disk_times::DiskTimes;
use crate::transport::cluster_id::OwnClusterId;
use crate::transport::link_security::{LinkKey, LinkKeyError, LinkSecurity};
use crate::types::NodeId;

/// A random number that tells one process of a node from any other with the same node id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Incarnation(pub(crate) u64);

/// The identity of a node, and what it needs to prove it.
#[derive(Clone, Debug)]
pub struct NodeIdentity {
    /// The name of the cluster. Nodes of different clusters never talk to each other.
    pub(crate) cluster: String,
    pub(crate) node: NodeId,
    /// The address that is announced to peers.
    pub(crate) at: Option<Address>,
    /// The incarnation of this process, once it is drawn.
    pub(crate) incarnation: Option<Incarnation>,
    pub(crate) cluster_id: OwnClusterId,
    pub(crate) disk_times: DiskTimes,
    pub(crate) security: LinkSecurity,
    /// Records what this node does.
    pub(crate) recorder: Recorder,
    pub(crate) ticks: Ticks,
}

impl NodeIdentity {
    /// The recorder for the events of one group.
    pub(crate) fn recorder_of(&self, group: GroupId) -> Recorder {
        self.recorder.of_group(group.0)
    }

    /// Creates the identity of a node, with the keys for connections to its peers, the preferred one first.
    pub fn new(cluster: &str, node: NodeId, keys: &[LinkKey]) -> Result<NodeIdentity, LinkKeyError> {
        let security = LinkSecurity::new(node, keys)?;
        // Another process with the id of this node may ask whether this one is running.
        security.admit(node)?;
        Ok(NodeIdentity {
            cluster: cluster.to_owned(),
            node,
            at: None,
            incarnation: None,
            cluster_id: OwnClusterId::default(),
            disk_times: DiskTimes::default(),
            security,
            recorder: Recorder::default(),
            ticks: Ticks::start(),
        })
    }

    /// Records what the node does. Without this, nothing is recorded.
    #[must_use]
    pub fn recorded_by(self, recorder: Recorder) -> NodeIdentity {
        NodeIdentity { recorder, ..self }
    }

    /// Announces this address to the peers.
    #[must_use]
    pub fn listening_at(self, at: Address) -> NodeIdentity {
        let at = Some(at);
        NodeIdentity { at, ..self }
    }
}
