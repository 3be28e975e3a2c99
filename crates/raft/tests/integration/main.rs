//! Three nodes in one process, on real files and loopback connections.

mod damaged_data;
mod empty_disks;
mod many_groups;
mod rollbacks;
mod silent_clients;
mod wake_ups;

use std::assert_matches;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{SocketAddr, UdpSocket};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::mpsc;
use tokio::time::timeout;
use zonemq_keys::ClusterKey;
use zonemq_queue::cluster::rules::RulesVersion;
use zonemq_queue::command::{Command, Outcome, Reply, Request};
use zonemq_queue::ids::QueueKey;
use zonemq_queue::testing;
use zonemq_raft::{
    ForwardedRequest, Group, GroupConfig, GroupId, GroupStatus, Host, LinkKey, NodeIdentity, PeerServer, Peers,
    ProposeError, Role, StopReason,
};
use zonemq_wal::{Options, Wal};
use zonemq_world::real::RealWorld;
use zonemq_world::{Network, Random, World};

const GROUP: GroupId = GroupId(0);
const TIMEOUT: Duration = Duration::from_secs(20);
const SEGMENT_BYTES: u64 = 1 << 20;
/// The log size at which a snapshot is due: a few dozen messages.
const SNAPSHOT_LOG_BYTES: u64 = 4 << 10;
/// The limit on connections to each node.
const MAX_CONNECTIONS: usize = 64;

struct TestNode {
    group: Group,
    /// The groups after [`GROUP`].
    more_groups: Vec<Group>,
    peers: Peers,
    wal: Wal,
    server: PeerServer,
}

impl TestNode {
    async fn stop(self) {
        drop(self.server);
        for group in self.more_groups.iter().chain([&self.group]) {
            group.stop().await;
        }
        self.wal.close().await;
    }

    /// Waits until the node has a complete log again.
    async fn until_it_votes(&self) {
        let votes = timeout(TIMEOUT, self.group.until_votes()).await;
        votes.expect("it votes again");
    }

    /// Checks that the node cannot win an election.
    async fn assert_not_elected(&self) {
        let elected = self.group.wait_for(|status| status.role == Role::Leader);
        // With a majority, an election takes less than half a second.
        let elected = timeout(Duration::from_secs(2), elected).await;
        assert!(elected.is_err(), "{elected:?}");
    }
}

/// The ports of test nodes. They are below the ephemeral range, so that an outgoing connection cannot take the port of
/// a stopped node.
const PORTS: Range<u16> = 10_000..30_000;

async fn free_addresses() -> BTreeMap<u64, SocketAddr> {
    let world = RealWorld::new();
    let mut addresses = BTreeMap::new();
    while addresses.len() < 3 {
        let any = world.random().next_u64() % PORTS.len() as u64;
        let port = PORTS.start + u16::try_from(any).unwrap();
        let address = SocketAddr::from(([127, 0, 0, 1], port));
        // A node listens only while it runs. The UDP port of the same number tells the other tests that the port is
        // taken, until this process ends.
        if let Ok(claim) = UdpSocket::bind(address)
            && world.network().bind(address).await.is_ok()
        {
            std::mem::forget(claim);
            addresses.insert(addresses.len() as u64 + 1, address);
        }
    }
    addresses
}

/// The folder and the addresses of three nodes, which outlast their restarts.
struct Site {
    folder: tempfile::TempDir,
    addresses: BTreeMap<u64, SocketAddr>,
}

impl Site {
    async fn new() -> Site {
        Site { folder: tempfile::tempdir().unwrap(), addresses: free_addresses().await }
    }

    /// Starts three new nodes, and creates the queue.
    async fn with_queue() -> (Site, BTreeMap<u64, TestNode>) {
        let site = Site::new().await;
        let nodes = site.start_all().await;
        assert_eq!(propose(&nodes, create(1)).await, Ok(Outcome::Exists));
        (site, nodes)
    }

    /// Each test has its own cluster name, because nodes of an earlier test may still connect to this port.
    fn cluster(&self) -> String {
        self.folder.path().display().to_string()
    }

    fn folder_of(&self, id: u64) -> PathBuf {
        self.folder.path().join(format!("n{id}"))
    }

    async fn start(&self, id: u64) -> TestNode {
        start_node(1, id, &self.addresses, &self.cluster(), &self.folder_of(id)).await
    }

    async fn start_some(&self, ids: &[u64]) -> BTreeMap<u64, TestNode> {
        let mut nodes = BTreeMap::new();
        for id in ids {
            nodes.insert(*id, self.start(*id).await);
        }
        nodes
    }

    async fn start_all(&self) -> BTreeMap<u64, TestNode> {
        self.start_some(&[1, 2, 3]).await
    }
}

fn wal_options(folder: &Path) -> Options {
    Options {
        segment_bytes: SEGMENT_BYTES,
        open_segments: 4,
        progress: zonemq_wal::Progress::default(),
        directory: folder.join("log"),
    }
}

/// Starts a node with this many groups, and this data directory.
async fn start_node(
    groups: u32,
    id: u64,
    addresses: &BTreeMap<u64, SocketAddr>,
    cluster: &str,
    folder: &Path,
) -> TestNode {
    let world = RealWorld::new();
    let (wal, mut recovered) = Wal::open(&world, wal_options(folder)).await.unwrap();
    let key = LinkKey::Cluster(ClusterKey::new([7; 32]));
    let me = NodeIdentity::new(cluster, id, &[key]).unwrap();
    let me = me.listening_at(addresses[&id].into());
    let peers = Peers::new(&world, &me);
    for (id, address) in addresses {
        peers.set_addresses(*id, vec![(*address).into()]).unwrap();
    }
    let (events_sender, mut events) = mpsc::channel(16);
    tokio::spawn(async move { while events.recv().await.is_some() {} });
    let listener = world.network().bind(addresses[&id]).await.unwrap();
    let groups: Vec<GroupId> = (0..groups).map(GroupId).collect();
    let host = Host::start(&world, wal.clone(), peers.clone(), &groups, SNAPSHOT_LOG_BYTES);
    let host = host.await.unwrap();
    let mut started = Vec::new();
    for group in groups.iter().copied() {
        let config = GroupConfig {
            scrub_pause: Duration::from_secs(1),
            compare_every: 4,
            request_timeout: Duration::from_mins(1),
            backlog_bytes: usize::MAX,
            knows: RulesVersion::NEWEST,
            progress: zonemq_wal::Progress::default(),
            group,
            me: id,
            voters: BTreeSet::from([1, 2, 3]),
            bootstrap: id == 1,
            snapshots: folder.join("snapshots"),
        };
        let recovered = recovered.groups.remove(&group).unwrap_or_default();
        let group = Group::start(&world, &host, config, recovered, events_sender.clone());
        started.push(group.await.unwrap());
    }
    let (forwarded, _) = mpsc::channel(1);
    let (inspections, mut inspected) = mpsc::channel::<ForwardedRequest>(1);
    tokio::spawn(async move {
        while let Some(ForwardedRequest { request, reply, .. }) = inspected.recv().await {
            let answer = format!("n{id}: {}", String::from_utf8_lossy(&request));
            reply.send(answer.into()).await;
        }
    });
    let server = PeerServer::start::<RealWorld>(listener, &host, forwarded, inspections, MAX_CONNECTIONS);
    TestNode { group: started.remove(0), more_groups: started, peers, wal, server }
}

async fn stop_all(nodes: BTreeMap<u64, TestNode>) {
    for node in nodes.into_values() {
        node.stop().await;
    }
}

async fn leader_known_to(node: &TestNode) -> u64 {
    let mut leadership = node.group.leadership();
    let known = timeout(TIMEOUT, leadership.wait_for(|now| now.leader.is_some()));
    known.await.unwrap().unwrap().leader.unwrap()
}

fn queue() -> QueueKey {
    testing::queue_key("orders")
}

fn request(sequence: u64, command: Command) -> Request {
    testing::request(1, sequence, 0, command)
}

fn create(sequence: u64) -> Request {
    let command = testing::create_queue(queue());
    request(sequence, command)
}

fn send(sequence: u64, body: &'static str) -> Request {
    let message = testing::message(body);
    let command = Command::SendMessages { queue: queue(), messages: vec![message] };
    request(sequence, command)
}

async fn propose(nodes: &BTreeMap<u64, TestNode>, request: Request) -> Reply {
    loop {
        let any = nodes.values().next().unwrap();
        let leader = leader_known_to(any).await;
        if let Some(node) = nodes.get(&leader) {
            match node.group.propose(Box::new(request.clone())).await {
                Ok(reply) => return reply,
                Err(ProposeError::NotLeader { .. } | ProposeError::Unknown) => {}
                Err(ProposeError::Stopped) => panic!("the node stopped"),
                Err(ProposeError::Expired(_)) => panic!("the request has no lease"),
                Err(ProposeError::Unreadable) => panic!("a message body cannot be read"),
            }
        }
        tokio::task::yield_now().await;
    }
}

/// Sends a message for each sequence number.
async fn send_some(nodes: &BTreeMap<u64, TestNode>, sequences: Range<u64>, body: &'static str) {
    for sequence in sequences {
        let sent = propose(nodes, send(sequence, body)).await;
        assert_matches!(sent, Ok(Outcome::Sent(_)));
    }
}

/// The number of messages, once all nodes have the same state.
async fn messages_at(nodes: &BTreeMap<u64, TestNode>) -> u64 {
    assert_equal_state(nodes).await;
    nodes[&1].group.read(zonemq_queue::state::State::messages)
}

/// Waits until all nodes have applied the last entry that any of them has now, and returns its index.
async fn caught_up(nodes: &BTreeMap<u64, TestNode>) -> u64 {
    let last = nodes.values().map(|node| node.group.status().last_log_index);
    let last = last.max().unwrap();
    for node in nodes.values() {
        node.group.wait_for(|status| status.applied_index >= last).await;
    }
    last
}

/// Waits until all nodes have applied the same entries, and compares their states.
async fn assert_equal_state(nodes: &BTreeMap<u64, TestNode>) {
    let hashes = async {
        loop {
            let target = caught_up(nodes).await;
            let all = nodes.values().map(|node| node.group.status().last_log_index);
            if all.max() == Some(target) {
                return nodes
                    .values()
                    .map(|node| node.group.read(zonemq_queue::state::State::hash))
                    .collect::<BTreeSet<u64>>();
            }
        }
    };
    let hashes = timeout(TIMEOUT, hashes).await.expect("replicas catch up");
    assert_eq!(hashes.len(), 1, "replicas differ");
}

#[tokio::test(flavor = "multi_thread")]
async fn acknowledged_entries_survive_a_restart_of_all_nodes() {
    let (site, mut nodes) = Site::with_queue().await;
    let first = propose(&nodes, send(2, "one")).await;
    assert_matches!(&first, Ok(Outcome::Sent(sent)) if sent[0].is_ok());
    assert_equal_state(&nodes).await;

    stop_all(nodes).await;
    nodes = site.start_all().await;
    // A retry of an acknowledged request gets the first reply.
    assert_eq!(propose(&nodes, send(2, "one")).await, first);
    let described = propose(&nodes, request(3, Command::GetQueueAttributes { queue: queue() })).await;
    assert_matches!(&described, Ok(Outcome::Described(description)) if description.visible == 1);
    assert_equal_state(&nodes).await;
    stop_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_that_restart_often_take_snapshots() {
    const BODY: &str = "a body that is longer than what a snapshot says of each message, to be worth one";
    let site = Site::new().await;
    for round in 0..3 {
        let nodes = site.start_all().await;
        propose(&nodes, create(1)).await.unwrap();
        // Only the messages of all rounds together make a snapshot due.
        send_some(&nodes, 10 * round + 2..10 * round + 12, BODY).await;
        stop_all(nodes).await;
    }
    let nodes = site.start_all().await;
    for node in nodes.values() {
        let snapshot = node.group.wait_for(|status| status.snapshot_index > 0);
        timeout(TIMEOUT, snapshot).await.expect("a snapshot");
    }
    stop_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn all_nodes_show_the_same_entries_and_bodies() {
    let (_site, nodes) = Site::with_queue().await;
    send_some(&nodes, 2..5, "one").await;
    assert_equal_state(&nodes).await;
    for node in nodes.values() {
        let seen = node.group.last_entries(3).await.unwrap();
        assert_eq!(seen.len(), 3);
        assert_eq!(seen, nodes[&1].group.last_entries(3).await.unwrap());
        // The same entries are returned again, with earlier ones.
        let more = node.group.last_entries(200).await.unwrap();
        let indexes: Vec<u64> = more.iter().map(|entry| entry.index).collect();
        assert!(indexes.is_sorted_by(|a, b| a + 1 == *b), "{indexes:?}");
        assert_eq!(more[more.len() - 3..], seen[..]);
        // A follower may apply an entry before it is durable on its own disk.
        let is_durable = |_: &GroupStatus| node.group.durable_index() >= seen[2].index;
        let durable = node.group.wait_for(is_durable);
        timeout(TIMEOUT, durable).await.expect("it becomes durable");
        let messages = node.group.read(|state| state.peek(&queue(), None, 10)).unwrap();
        let content = node.group.content_at(messages[2].content).await.unwrap();
        assert_eq!(content.body, "one");
    }
    for (from, to) in [(1, 2), (2, 3), (3, 1)] {
        let question = Bytes::from_static(b"what is there?");
        let asked = nodes[&from].peers.inspect(to, GROUP, question);
        let answer = timeout(TIMEOUT, asked).await.unwrap().unwrap();
        assert_eq!(answer, format!("n{to}: what is there?"));
    }
    stop_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leadership_can_be_transferred() {
    let (_site, nodes) = Site::with_queue().await;
    assert_equal_state(&nodes).await;
    let old = leader_known_to(&nodes[&1]).await;
    nodes[&old].group.hand_over_leadership().await;
    let new = leader_known_to(&nodes[&old]).await;
    assert_ne!(new, old);
    // A committed entry of its own term confirms the new leader.
    assert_eq!(propose(&nodes, create(2)).await, Ok(Outcome::Exists));
    assert!(nodes[&new].group.confirm_leadership().await);
    assert!(!nodes[&old].group.confirm_leadership().await);
    stop_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leadership_transfer_to_a_stopped_node_does_not_block_the_leader() {
    let (_site, mut nodes) = Site::with_queue().await;
    let leader = leader_known_to(&nodes[&1]).await;
    let leader = nodes.remove(&leader).unwrap();
    stop_all(nodes).await;
    // The timeout of the transfer is twice as long.
    let handed_over = leader.group.hand_over_leadership();
    let given_up = timeout(Duration::from_secs(1), handed_over).await;
    given_up.expect("the transfer is given up");
    leader.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn another_voter_takes_the_place_of_a_successor_that_has_stopped() {
    let (_site, mut nodes) = Site::with_queue().await;
    assert_equal_state(&nodes).await;
    let old = leader_known_to(&nodes[&1]).await;
    let stopped = old % 3 + 1;
    nodes.remove(&stopped).unwrap().stop().await;
    assert!(nodes[&old].group.hand_over_to(|it| it == stopped).await);
    assert_eq!(leader_known_to(&nodes[&old]).await, stopped % 3 + 1);
    stop_all(nodes).await;
}
