//! A new machine that joins the cluster: it requests its id, like `zonemq node --join`. Its operator may let it
//! replace an old node, or remove it again.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::anyhow;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use zonemq_admin::refusals::RefusalCode;
use zonemq_admin::requests::{MemberChange, NewNode};
use zonemq_admin::responses::Joined;
use zonemq_node::Member;
use zonemq_operator::{AdminRequest, Answer, Transport, join};
use zonemq_world::World;

use crate::cluster::admin_client::{as_answer, send};
use crate::world::{SimNetwork, SimWorld};

const PAUSE: Duration = Duration::from_millis(300);
const TIMEOUT: Duration = Duration::from_secs(7);

/// The operator's request for a new machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum JoinRequest {
    /// The machine only joins.
    Stay,
    /// The machine replaces the node with this id.
    Replace(u64),
}

/// The join of a new machine. Clones share its result, which survives crashes.
#[derive(Clone, Debug)]
pub(crate) struct Joining {
    zone: String,
    api: SocketAddr,
    /// The nodes to which the machine sends its requests.
    nodes: Vec<SocketAddr>,
    request: JoinRequest,
    is_leaving: watch::Sender<bool>,
    joined: Arc<Mutex<Option<Joined>>>,
}

impl Joining {
    pub(crate) fn new(zone: String, api: SocketAddr, nodes: Vec<SocketAddr>, request: JoinRequest) -> Joining {
        Joining { zone, api, nodes, request, is_leaving: watch::Sender::new(false), joined: Arc::default() }
    }

    /// Requests the removal of the new node.
    pub(crate) fn leave(&self) {
        self.is_leaving.send_replace(true);
    }

    /// The new node's id, after it has joined.
    pub(crate) fn id(&self) -> Option<u64> {
        self.joined.lock().as_ref().map(|joined| joined.id)
    }

    /// Repeats the request until a node answers. Returns the id and all members.
    pub(crate) async fn join(&self, world: &SimWorld, peer: SocketAddr) -> (u64, Vec<Member>) {
        let node = NewNode {
            // Each machine has one disk.
            disk: NewNode::disk_name(u128::from(self.api.port()) << 64 | address_bits(self.api)),
            zone: self.zone.clone(),
            api: self.api.to_string(),
            peer: peer.to_string(),
            id: None,
        };
        let known = self.joined.lock().clone();
        let mut joined = match known {
            Some(joined) => joined,
            None => loop {
                match join(&mut self.any_node(world), node.clone(), None).await {
                    Ok(joined) => break joined,
                    Err(error) => tracing::debug!(%error, "cannot join yet"),
                }
                sleep(PAUSE).await;
            },
        };
        // The node's peer port can change with a restart.
        for own in joined.members.iter_mut().filter(|it| it.id == joined.id) {
            own.peer.clone_from(&node.peer);
        }
        *self.joined.lock() = Some(joined.clone());
        let members = joined.members.into_iter().filter_map(|known| {
            Some(Member {
                id: known.id,
                zone: known.zone,
                api: known.api.parse().ok()?,
                peer: known.peer.parse().ok()?,
            })
        });
        (joined.id, members.collect())
    }

    /// Sends the operator's requests to the cluster.
    pub(crate) async fn operate(&self, world: &SimWorld) {
        if let JoinRequest::Replace(old) = self.request {
            self.repeat_request(world, &MemberChange::Replace { node: old }).await;
        }
        let mut is_leaving = self.is_leaving.subscribe();
        // The sender lives as long as this object.
        let _ = is_leaving.wait_for(|it| *it).await;
        if let Some(own) = self.id() {
            self.repeat_request(world, &MemberChange::Remove { node: own }).await;
        }
    }

    /// Repeats the request until it succeeds, or the node no longer exists.
    async fn repeat_request(&self, world: &SimWorld, change: &MemberChange) {
        let request = AdminRequest::change_members(change);
        loop {
            match self.any_node(world).send(&request).await {
                Ok(Ok(_)) => return,
                Ok(Err(refused)) if refused.code == Some(RefusalCode::UnknownNode) => return,
                why => tracing::debug!(why = ?why.map_err(|it| it.to_string()), ?change, "not yet"),
            }
            sleep(PAUSE).await;
        }
    }

    fn any_node(&self, world: &SimWorld) -> AnyNode {
        AnyNode { network: world.network().clone(), nodes: self.nodes.iter().copied().chain([self.api]).collect() }
    }
}

/// Asks one node after the other, until one accepts the request.
struct AnyNode {
    network: SimNetwork,
    nodes: Vec<SocketAddr>,
}

impl Transport for AnyNode {
    type Error = anyhow::Error;

    async fn send(&mut self, request: &AdminRequest) -> anyhow::Result<Answer> {
        let mut last_error = anyhow!("there is no node");
        for node in &self.nodes {
            match timeout(TIMEOUT, send(&self.network, *node, request)).await {
                Ok(Ok(body)) => return Ok(Ok(body)),
                Ok(Err(error)) => last_error = error,
                Err(_) => last_error = anyhow!("{node} does not answer"),
            }
        }
        as_answer(Err(last_error))
    }
}

fn address_bits(address: SocketAddr) -> u128 {
    match address {
        SocketAddr::V4(address) => u128::from(address.ip().to_bits()),
        SocketAddr::V6(address) => address.ip().to_bits(),
    }
}
