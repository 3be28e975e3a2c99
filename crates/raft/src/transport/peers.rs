//! The other nodes of the cluster: their addresses, and an RPC client for each kind of traffic.

mod health;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::RwLock;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::sync::watch;
use tokio::time::sleep;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_wal::GroupId;
use zonemq_world::{Address, Random, Ticks, World};

use crate::codec;
use crate::transport::cluster_id;
use crate::transport::duplicate_node::{self, DuplicateNode};
use crate::transport::exclusion::{ExclusionReason, PeerReport};
use crate::transport::frame::{Service, TrafficClass};
use crate::transport::handshake::Greeting;
use crate::transport::identity::{Incarnation, NodeIdentity};
use crate::transport::link_security::LinkKeyError;
use crate::transport::peer::{Pause, PeerAddresses};
use crate::transport::rpc_client::{RpcClient, RpcError, StreamReceiver, StreamSender};
use crate::types::NodeId;

/// How long [`Peers::greet`] keeps its connections open: a few round trips on distant links.
const GREETING_DURATION: Duration = Duration::from_secs(2);
/// The maximum number of nodes that are known only because they have connected to this node.
const MAX_CALLERS: usize = 64;

/// The other nodes of the cluster. Cheap to clone; clones share them.
#[derive(Clone)]
pub struct Peers {
    pub(crate) me: NodeIdentity,
    known: Arc<RwLock<BTreeMap<NodeId, Peer>>>,
    start_client: Arc<StartClient>,
    probe_address: Arc<ProbeAddress>,
    peer_report: watch::Sender<PeerReport>,
}

/// Starts the RPC client for one kind of traffic to a node with these addresses.
type StartClient =
    dyn Fn(NodeId, TrafficClass, watch::Receiver<PeerAddresses>) -> Result<RpcClient, LinkKeyError> + Send + Sync;

/// Returns the process that runs with this node's id at an address.
type ProbeAddress = dyn Fn(Address) -> BoxFuture<'static, Option<Incarnation>> + Send + Sync;

/// Another node.
#[derive(Debug)]
struct Peer {
    addresses: watch::Sender<PeerAddresses>,
    clients: BTreeMap<TrafficClass, Arc<RpcClient>>,
    /// The groups whose replication to this node is paused, with the reason.
    paused: watch::Sender<BTreeMap<GroupId, Pause>>,
}

impl Peer {
    /// Whether the peer is known only because it has connected to this node.
    fn is_only_caller(&self) -> bool {
        self.addresses.borrow().known.is_empty()
    }
}

impl fmt::Debug for Peers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Peers").field(&self.known).finish()
    }
}

impl Peers {
    /// Starts without any known peers.
    pub fn new<W: World>(world: &W, me: &NodeIdentity) -> Peers {
        let peer_report = watch::Sender::default();
        let me = NodeIdentity { incarnation: Some(Incarnation(world.random().next_u64())), ..me.clone() };
        let network = world.network().clone();
        let identity = me.clone();
        let probe_address =
            move |address| duplicate_node::incarnation_at(network.clone(), identity.clone(), address).boxed();
        let network = world.network().clone();
        let identity = me.clone();
        let reports = peer_report.clone();
        let start_client = move |node, class, peer_addresses| {
            RpcClient::start(network.clone(), &identity, node, class, peer_addresses, reports.clone())
        };
        Peers {
            me,
            known: Arc::default(),
            start_client: Arc::new(start_client),
            probe_address: Arc::new(probe_address),
            peer_report,
        }
    }

    /// The ticks of this node's periodic tasks, on which its connections ping too.
    pub fn ticks(&self) -> Ticks {
        self.me.ticks
    }

    /// Adds a member, or updates its addresses, the most likely one first. Connections are opened when they are needed.
    pub fn set_addresses(&self, node: NodeId, addresses: Vec<Address>) -> Result<(), LinkKeyError> {
        if node == self.me.node {
            return Ok(());
        }
        let mut known = self.known.write();
        if let Some(peer) = known.get(&node) {
            peer.addresses.send_modify(|current| current.known = addresses);
            return Ok(());
        }
        known.insert(node, self.new_peer(node, addresses, None)?);
        Ok(())
    }

    /// Records the address that a calling peer has announced. The peer may be unknown: it may have joined while this
    /// node was away or without its disk. Returns the address at which the peer is known, if it differs.
    pub(crate) fn heard_at(&self, node: NodeId, at: &Address) -> Result<Option<Address>, LinkKeyError> {
        let heard = Some(at.clone());
        let mut known = self.known.write();
        if let Some(peer) = known.get(&node) {
            peer.addresses.send_modify(|current| current.heard = heard);
            let known_addresses = &peer.addresses.borrow().known;
            return Ok(known_addresses.first().filter(|_| !known_addresses.contains(at)).cloned());
        }
        if known.values().filter(|peer| peer.is_only_caller()).count() < MAX_CALLERS {
            known.insert(node, self.new_peer(node, Vec::new(), heard)?);
        }
        Ok(None)
    }

    /// Creates the RPC clients for a new peer.
    fn new_peer(&self, node: NodeId, known: Vec<Address>, heard: Option<Address>) -> Result<Peer, LinkKeyError> {
        self.me.security.admit(node)?;
        let (addresses, address_updates) = watch::channel(PeerAddresses { known, heard });
        let clients = TrafficClass::ALL.into_iter().map(|class| {
            let client = (self.start_client)(node, class, address_updates.clone())?;
            Ok((class, Arc::new(client)))
        });
        let clients = clients.collect::<Result<_, LinkKeyError>>()?;
        Ok(Peer { addresses, clients, paused: watch::Sender::default() })
    }

    /// Records that `node` was removed from the cluster. If that node connects, it is told about its removal.
    pub fn forget(&self, node: NodeId) -> Result<(), LinkKeyError> {
        if self.me.security.was_removed(node) {
            return Ok(());
        }
        // The removed node must still be able to authenticate, in order to be told.
        self.me.security.admit(node)?;
        self.me.security.remove(node);
        let mut known = self.known.write();
        known.remove(&node);
        Ok(())
    }

    /// Records that this node itself was removed.
    pub fn note_removal(&self) {
        self.peer_report.send_replace(PeerReport::Removed);
    }

    /// Records a peer with another cluster id. If this process has just bootstrapped its cluster alone, it must have
    /// done so with an empty disk while the peer's cluster existed, and has to stop. Otherwise the peer is only
    /// refused: a node of another cluster with the same key may use a wrong address.
    pub(crate) fn note_other_cluster(&self, peer: NodeId) {
        let known = self.known.read();
        let is_alone = known.values().all(Peer::is_only_caller);
        if is_alone && self.me.cluster_id.is_bootstrapped_here() {
            self.peer_report.send_replace(PeerReport::BootstrappedTwice(peer));
        }
    }

    /// Whether a caller may belong to a restored copy of the cluster that this empty node is waiting for. This is
    /// suspected if the caller's cluster was restored from a backup, and this node knows the caller's id at another
    /// address.
    pub(crate) fn may_belong_to_restored_copy(&self, caller: &Greeting) -> bool {
        let known = self.known.read();
        let is_elsewhere = |peer: &Peer| {
            let addresses = &peer.addresses.borrow().known;
            !addresses.is_empty() && !caller.at.as_ref().is_some_and(|at| addresses.contains(at))
        };
        self.me.cluster_id.is_unknown_copy(caller)
            && known.get(&caller.from).is_some_and(is_elsewhere)
            && !is_injected(Bug::EmptyNodeJoinsCopy)
    }

    /// Whether the cluster was restored from a backup file, as far as this node knows.
    pub fn is_restored(&self) -> bool {
        self.cluster_id().is_some_and(cluster_id::is_restored)
    }

    /// Sets the cluster id that is stored in the replicated state.
    pub fn know_cluster_id(&self, cluster_id: u128) {
        self.me.cluster_id.set(Some(cluster_id));
    }

    /// The cluster id, if it is known.
    pub fn cluster_id(&self) -> Option<u128> {
        self.me.cluster_id.get()
    }

    /// Checks that no other process answers with this node's id at this address.
    pub async fn check_single_instance(&self, address: &Address) -> Result<(), DuplicateNode> {
        let found = (self.probe_address)(address.clone()).await;
        if found.is_none() || found == self.me.incarnation {
            return Ok(());
        }
        Err(DuplicateNode { node: self.me.node, at: address.clone() })
    }

    /// Resolves when this process must leave the cluster.
    pub(crate) async fn exclusion(&self) -> ExclusionReason {
        let mut peer_report = self.peer_report.subscribe();
        loop {
            let current = peer_report.borrow_and_update().clone();
            match current {
                PeerReport::Nothing => {}
                PeerReport::KnownAt(at) => {
                    if let Err(duplicate) = self.check_single_instance(&at).await {
                        return ExclusionReason::DuplicateNode(duplicate);
                    }
                }
                PeerReport::Removed => return ExclusionReason::Removed,
                PeerReport::BootstrappedTwice(peer) => {
                    return ExclusionReason::BootstrappedTwice(peer);
                }
            }
            // The sender lives as long as `self`.
            let _ = peer_report.changed().await;
        }
    }

    /// Forwards a client's request to the leader, and returns its reply.
    pub async fn forward(&self, node: NodeId, group: GroupId, request: Bytes) -> Result<Bytes, RpcError> {
        self.call(node, Service::Forward, group, request).await
    }

    /// Asks another node for its view, and returns its reply.
    pub async fn inspect(&self, node: NodeId, group: GroupId, request: Bytes) -> Result<Bytes, RpcError> {
        self.call(node, Service::Inspect, group, request).await
    }

    /// Sends a request and returns the reply.
    pub(crate) async fn call(
        &self,
        node: NodeId,
        service: Service,
        group: GroupId,
        message: Bytes,
    ) -> Result<Bytes, RpcError> {
        self.client(node, service)?.call(service, group, message).await
    }

    /// Like [`call`](Self::call), but encodes the request and decodes the reply. `None` if either the call or the
    /// decoding fails.
    pub(crate) async fn ask<R: DeserializeOwned>(
        &self,
        node: NodeId,
        service: Service,
        group: GroupId,
        request: &impl Serialize,
    ) -> Option<R> {
        let call = self.call(node, service, group, codec::encode(request).into());
        codec::decode(&call.await.ok()?).ok()
    }

    /// Opens a stream.
    pub(crate) fn open(
        &self,
        node: NodeId,
        service: Service,
        group: GroupId,
    ) -> Result<(StreamSender, StreamReceiver), RpcError> {
        self.client(node, service)?.open(service, group)
    }

    /// Connects to all peers, so that they learn this node's address, and this node learns whether it is still a
    /// member.
    pub async fn greet(&self, group: GroupId) {
        let nodes = self.nodes().into_iter();
        let streams = nodes.filter_map(|node| self.open(node, Service::Append, group).ok());
        let streams: Vec<_> = streams.collect();
        // The streams are kept open meanwhile, since a connection is made only for an open RPC.
        sleep(GREETING_DURATION).await;
        drop(streams);
    }

    /// Pauses the entries of a group to exactly these nodes.
    pub fn pause_entries_to(&self, nodes: &BTreeMap<NodeId, Pause>, group: GroupId) {
        let known = self.known.read();
        for (node, peer) in known.iter() {
            peer.paused.send_if_modified(|paused| match nodes.get(node) {
                Some(reason) => paused.insert(group, *reason) != Some(*reason),
                None => paused.remove(&group).is_some(),
            });
        }
    }

    fn pauses_of(&self, node: NodeId) -> Option<watch::Receiver<BTreeMap<GroupId, Pause>>> {
        let known = self.known.read();
        known.get(&node).map(|peer| peer.paused.subscribe())
    }

    /// Why the entries of a group to this node are paused, if they are.
    pub fn pause_of(&self, node: NodeId, group: GroupId) -> Option<Pause> {
        self.known.read().get(&node)?.paused.borrow().get(&group).copied()
    }

    /// Whether the entries of a group to this node are paused.
    pub(crate) fn are_entries_paused(&self, node: NodeId, group: GroupId) -> bool {
        self.pause_of(node, group).is_some()
    }

    /// Resolves when the entries of a group to this node are no longer paused, or when the node was removed.
    pub(crate) async fn until_entries_resume(&self, node: NodeId, group: GroupId) {
        if let Some(mut paused) = self.pauses_of(node) {
            let _ = paused.wait_for(|paused| !paused.contains_key(&group)).await;
        }
    }

    /// All known nodes, including those that have only called.
    pub fn nodes(&self) -> Vec<NodeId> {
        let known = self.known.read();
        known.keys().copied().collect()
    }

    pub(crate) fn client(&self, node: NodeId, service: Service) -> Result<Arc<RpcClient>, RpcError> {
        let known = self.known.read();
        let client = known.get(&node).and_then(|peer| peer.clients.get(&service.class()));
        client.cloned().ok_or(RpcError::UnknownNode(node))
    }
}

#[cfg(test)]
pub(crate) mod tests;
