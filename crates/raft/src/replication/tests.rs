//! Calls the state machine and the network directly, for cases that a cluster reaches only by chance.

use std::future::ready;
use std::time::{Duration, Instant};

use futures_util::{FutureExt, StreamExt, stream};
use openraft::network::RPCOption;
use openraft::storage::{RaftLogStorage, RaftStateMachine};
use openraft::{EmptyNode, EntryPayload, RaftNetworkFactory, RaftNetworkV2, RaftSnapshotBuilder};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::time::timeout;
use zonemq_queue::time::Millis;

use super::append_stream::commit_pause;
use super::network::PeerNetwork;
use crate::GroupId;
use crate::elections::SharedMachine;
use crate::elections::heartbeat_replies::HeartbeatReplies;
use crate::elections::timing::millis;
use crate::membership::members::Membership;
use crate::repair::acknowledged_index::Acknowledged;
use crate::snapshots::file::Snapshot;
use crate::test_node::TestNode;
use crate::types::{AppendRequest, LogEntry, LogId, Vote};

async fn snapshot_of_term_2() -> Snapshot {
    let node = TestNode::start().await;
    let mut machine = node.store().await.machine;
    let entry = LogEntry {
        log_id: LogId::new_term_index(2, 5),
        payload: EntryPayload::Blank,
    };
    let entries = stream::iter([Ok((entry, None))]);
    machine.apply(entries).await.unwrap();
    let mut builder = machine.get_snapshot_builder().await;
    builder.build_snapshot().await.unwrap()
}

/// Otherwise, hidden messages would become visible too early if this node leads next.
#[tokio::test]
async fn queue_time_goes_back_with_a_leader_that_is_known_only_from_a_snapshot() {
    let (node, snapshot) = (TestNode::start().await, snapshot_of_term_2().await);
    let mut store = node.store().await;
    let (began, ahead) = (Instant::now(), Duration::from_hours(500_000));
    store.time.settle(1, Millis(millis(ahead)));
    let installed = store
        .machine
        .install_snapshot(&snapshot.meta, snapshot.snapshot);
    installed.await.unwrap();
    let now = Duration::from_millis(store.time.now().0);
    assert_eq!(store.time.term(), 2);
    assert!(now + Duration::from_secs(3) < ahead + began.elapsed());
}

/// The network of a leader whose log is purged through entry 7.
async fn network(node: &TestNode) -> PeerNetwork {
    let mut log = node.store().await.log;
    log.purge(LogId::new_term_index(1, 7)).await.unwrap();
    let membership = Membership::begin(1, [1, 2, 3].into()).1;
    PeerNetwork {
        peers: node.host.peers.clone(),
        group: GroupId::CLUSTER,
        log,
        acknowledged: Acknowledged::default(),
        heartbeat_replies: HeartbeatReplies::new(membership.clone()),
        membership,
        machine: SharedMachine::new(),
        first_copy_pace: node.host.background.first_copy_pace.clone(),
        heartbeats: node.host.heartbeats.clone(),
    }
}

/// Offers the stream to a follower three appends without entries after this index, and returns how many it takes.
async fn appends_taken(after: u64) -> usize {
    let node = TestNode::start().await;
    let follower = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = follower.local_addr().unwrap().into();
    node.host.peers.know(2, vec![address]).unwrap();
    let mut client = network(&node).await.new_client(2, &EmptyNode {}).await;
    let taken = watch::Sender::new(0);
    // Like openraft's stream, this one panics if it is polled after its end.
    let appends = stream::unfold(taken.clone(), move |taken| {
        let append = AppendRequest {
            vote: Vote::new_committed(1, 1),
            prev_log_id: Some(LogId::new_term_index(1, after)),
            entries: Vec::new(),
            leader_commit: None,
        };
        let has_more = *taken.borrow() < 3;
        taken.send_modify(|count| *count += usize::from(has_more));
        ready(has_more.then_some((append, taken)))
    });
    tokio::time::pause();
    let replies = client.stream_append(appends, RPCOption::new(Duration::MAX));
    let reply = timeout(2 * commit_pause(), replies.await.unwrap().next()).await;
    assert!(reply.is_err(), "the connection is still being opened");
    *taken.borrow()
}

#[tokio::test]
async fn append_stream_that_begins_in_the_purged_part_of_the_log_ends() {
    assert_eq!(appends_taken(6).await, 1);
}

#[tokio::test]
async fn append_stream_is_read_to_its_end_and_no_further() {
    assert_eq!(appends_taken(7).await, 3);
}

#[tokio::test]
async fn append_stream_to_an_unreachable_node_fails_only_after_the_backoff_of_openraft() {
    let node = TestNode::start().await;
    let mut client = network(&node).await.new_client(2, &EmptyNode {}).await;
    let opened = client.stream_append(stream::pending(), RPCOption::new(Duration::MAX));
    assert!(opened.now_or_never().is_none());
}
