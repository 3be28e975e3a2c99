//! Tests of the known peers and their addresses.

use std::net::SocketAddr;

use tokio::io::DuplexStream;
use tokio::sync::mpsc;

use super::*;
use crate::transport::frame::FrameContent;
use crate::transport::link_security::LinkKey;
use crate::transport::rpc_client::tests::{GROUP, ToTest, accept, next_frame};

/// Node 1 without peers. Its connections reach the test.
pub(crate) fn peers() -> (Peers, mpsc::UnboundedReceiver<DuplexStream>) {
    let (accepted, connections) = mpsc::unbounded_channel();
    let me = NodeIdentity::new("test", 1, &[LinkKey::None]).unwrap();
    let peer_report = watch::Sender::default();
    let identity = me.clone();
    let reports = peer_report.clone();
    let start_client = move |node, class, peer_addresses| {
        let network = ToTest { accepted: accepted.clone() };
        RpcClient::start(network, &identity, node, class, peer_addresses, reports.clone())
    };
    let peers = Peers {
        me,
        known: Arc::default(),
        start_client: Arc::new(start_client),
        probe_address: Arc::new(|_| async { None }.boxed()),
        peer_report,
    };
    (peers, connections)
}

#[tokio::test(start_paused = true)]
async fn unknown_nodes_can_be_reached_after_they_have_connected() {
    let (peers, mut connections) = peers();
    let question = || Bytes::from_static(b"question");
    let unknown = peers.call(4, Service::DataStatus, GROUP, question()).await;
    assert_eq!(unknown, Err(RpcError::UnknownNode(4)));

    let at = SocketAddr::from(([127, 0, 0, 1], 4)).into();
    peers.heard_at(4, &at).unwrap();
    let called = peers.clone();
    tokio::spawn(async move { called.call(4, Service::DataStatus, GROUP, question()).await });
    let mut peer = accept(&mut connections).await;
    let asked = next_frame(&mut peer).await.content;
    assert_eq!(asked, FrameContent::Call(Service::DataStatus, GROUP, question()));
}

#[tokio::test(start_paused = true)]
async fn number_of_remembered_unknown_peers_is_limited() {
    let (peers, _connections) = peers();
    let at: Address = SocketAddr::from(([127, 0, 0, 1], 4)).into();
    for node in 2..200 {
        peers.heard_at(node, &at).unwrap();
    }
    assert_eq!(peers.nodes().len(), MAX_CALLERS);
    peers.set_addresses(300, vec![at]).unwrap();
    assert_eq!(peers.nodes().len(), MAX_CALLERS + 1);
}
