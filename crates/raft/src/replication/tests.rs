//! Calls the state machine and the network directly, for cases that a cluster reaches only by chance.

use std::future::ready;
use std::time::{Duration, Instant};

use futures_util::{StreamExt, stream};
use openraft::network::RPCOption;
use openraft::storage::RaftStateMachine;
use openraft::{EmptyNode, EntryPayload, RaftNetworkFactory, RaftNetworkV2, RaftSnapshotBuilder};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::time::timeout;
use zonemq_queue::time::Millis;
use zonemq_world::millis;

use super::network::PeerNetwork;
use crate::GroupId;
use crate::elections::SharedMachine;
use crate::elections::heartbeat_replies::HeartbeatReplies;
use crate::members::Membership;
use crate::repair::acknowledged_index::Acknowledged;
use crate::snapshots::file::Snapshot;
use crate::test_node::TestNode;
use crate::types::{AppendRequest, LogEntry, LogId, Vote};

async fn snapshot_of_term_2() -> Snapshot {
    let node = TestNode::start().await;
    let mut machine = node.store().await.machine;
    let entry = LogEntry { log_id: LogId::new_term_index(2, 5), payload: EntryPayload::Blank };
    let entries = stream::iter([Ok((entry, None))]);
    machine.apply(entries).await.unwrap();
    let mut builder = machine.get_snapshot_builder().await;
    builder.build_snapshot().await.unwrap()
}

/// If the time did not go back, hidden messages would become visible too early once this node leads.
#[tokio::test]
async fn queue_time_goes_back_with_a_leader_that_is_known_only_from_a_snapshot() {
    let node = TestNode::start().await;
    let snapshot = snapshot_of_term_2().await;
    let mut store = node.store().await;
    let began = Instant::now();
    let ahead = Duration::from_hours(500_000);
    store.time.settle(1, Millis(millis(ahead)));
    let installed = store.machine.install_snapshot(&snapshot.meta, snapshot.snapshot);
    installed.await.unwrap();
    let now = Duration::from_millis(store.time.now().0);
    assert_eq!(store.time.term(), 2);
    assert!(now + Duration::from_secs(3) < ahead + began.elapsed());
}

/// The network of a leader, and the port of a follower that never answers.
async fn network(node: &TestNode) -> (PeerNetwork, TcpListener) {
    let follower = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = follower.local_addr().unwrap().into();
    node.host.peers.set_addresses(2, vec![address]).unwrap();
    let network = PeerNetwork {
        peers: node.host.peers.clone(),
        group: GroupId::CLUSTER,
        log: node.store().await.log,
        acknowledged: Acknowledged::default(),
        heartbeat_replies: HeartbeatReplies::default(),
        membership: Membership::begin(1, [1, 2, 3].into()).1,
        machine: SharedMachine::new(),
        first_copy_pace: node.host.background.first_copy_pace.clone(),
        heartbeats: node.host.heartbeats.clone(),
    };
    (network, follower)
}

fn empty_append() -> AppendRequest {
    AppendRequest { vote: Vote::new_committed(1, 1), prev_log_id: None, entries: Vec::new(), leader_commit: None }
}

#[tokio::test]
async fn append_stream_is_read_to_its_end_and_no_further() {
    let node = TestNode::start().await;
    let (mut network, _follower) = network(&node).await;
    let mut client = network.new_client(2, &EmptyNode {}).await;
    let taken = watch::Sender::new(0);
    // Like openraft's stream, this one panics if it is polled after its end.
    let appends = stream::unfold(taken.clone(), move |taken| {
        let has_more = *taken.borrow() < 3;
        taken.send_modify(|count| *count += usize::from(has_more));
        ready(has_more.then_some((empty_append(), taken)))
    });
    tokio::time::pause();
    let replies = client.stream_append(appends, RPCOption::new(Duration::MAX));
    let reply = timeout(Duration::from_millis(200), replies.await.unwrap().next()).await;
    assert!(reply.is_err(), "the connection is still being opened");
    assert_eq!(*taken.borrow(), 3);
}

#[tokio::test]
async fn unanswered_heartbeat_ends_at_its_deadline() {
    let node = TestNode::start().await;
    let (mut network, _follower) = network(&node).await;
    let mut client = network.new_heartbeat_client(2, &EmptyNode {}).await;
    tokio::time::pause();
    let deadline = Duration::from_millis(200);
    let sent = client.stream_append(stream::iter([empty_append()]), RPCOption::new(deadline));
    assert!(matches!(timeout(2 * deadline, sent).await, Ok(Err(_))));
}
