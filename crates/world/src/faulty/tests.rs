//! Tests rules on connections in memory with paused time.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout};
use zonemq_faults::{FaultRules, LinkRule, Passage};

use super::*;
use crate::{Address, Listener, Network, Random};

/// A source of random numbers that always returns the same one.
#[derive(Clone, Debug)]
struct ConstantRandom(u64);

impl Random for ConstantRandom {
    fn next_u64(&self) -> u64 {
        self.0
    }
}

/// A network whose connections all reach the test.
#[derive(Clone)]
struct ToTest(mpsc::UnboundedSender<DuplexStream>);

struct NoListener;

impl Listener for NoListener {
    type Stream = DuplexStream;
    fn local_addr(&self) -> io::Result<SocketAddr> {
        Err(io::ErrorKind::Unsupported.into())
    }
    async fn accept(&self) -> io::Result<(DuplexStream, SocketAddr)> {
        Err(io::ErrorKind::Unsupported.into())
    }
}

impl Network for ToTest {
    type Stream = DuplexStream;
    type Listener = NoListener;
    async fn bind(&self, _address: SocketAddr) -> io::Result<NoListener> {
        Err(io::ErrorKind::Unsupported.into())
    }
    async fn connect(&self, _address: &Address) -> io::Result<DuplexStream> {
        let (ours, theirs) = tokio::io::duplex(1 << 20);
        self.0.send(theirs).map_err(|_| io::ErrorKind::ConnectionRefused)?;
        Ok(ours)
    }
}

const LONG: Duration = Duration::from_mins(1);

/// Node 1 of two, which connects to node 2: the test.
struct Dialer {
    network: FaultyNetwork<ToTest, ConstantRandom>,
    faults: SharedFaultRules,
    connections: mpsc::UnboundedReceiver<DuplexStream>,
}

fn address() -> Address {
    SocketAddr::from(([127, 0, 0, 1], 2)).into()
}

fn dialer() -> Dialer {
    let (accepted, connections) = mpsc::unbounded_channel();
    let faults = SharedFaultRules::new();
    let fault_hooks = FaultHooks { faults: faults.clone(), me: 1 };
    faults.locate(2, address());
    Dialer {
        network: FaultyNetwork::new(ToTest(accepted), ConstantRandom(0), Some(Arc::new(fault_hooks))),
        faults,
        connections,
    }
}

impl Dialer {
    async fn connected(&mut self) -> (FaultyStream<DuplexStream, ConstantRandom>, DuplexStream) {
        let ours = self.network.connect(&address()).await.unwrap();
        (ours, self.connections.recv().await.unwrap())
    }

    fn rule(&self, from: u64, to: u64, rule: LinkRule) {
        let mut rules = FaultRules::default();
        rules.add_link(from, to, rule);
        self.faults.set(rules);
    }

    fn pass(&self, from: u64, to: u64, passage: Passage) {
        self.rule(from, to, LinkRule::passing(passage));
    }

    fn heal(&self) {
        self.faults.set(FaultRules::default());
    }
}

async fn read(stream: &mut (impl tokio::io::AsyncRead + Unpin)) -> Option<Vec<u8>> {
    let mut bytes = vec![0; 64];
    let count = timeout(LONG, stream.read(&mut bytes)).await.ok()?.unwrap();
    bytes.truncate(count);
    Some(bytes)
}

/// Reads at the far end while the near end is read as well, as by its owner.
async fn read_far(near: &mut FaultyStream<DuplexStream, ConstantRandom>, far: &mut DuplexStream) -> Option<Vec<u8>> {
    tokio::select! {
        bytes = read(far) => bytes,
        _ = async { loop { near.read_u8().await.unwrap(); } } => None,
    }
}

#[tokio::test(start_paused = true)]
async fn bytes_pass_both_ways_without_faults() {
    let (mut near, mut far) = dialer().connected().await;
    near.write_all(b"there").await.unwrap();
    assert_eq!(read(&mut far).await.unwrap(), b"there");
    far.write_all(b"back").await.unwrap();
    assert_eq!(read(&mut near).await.unwrap(), b"back");
}

#[tokio::test(start_paused = true)]
async fn requests_sent_during_a_partition_arrive_after_it_heals() {
    let mut dialer = dialer();
    let (mut near, mut far) = dialer.connected().await;
    dialer.pass(1, 2, Passage::Held);
    near.write_all(b"one").await.unwrap();
    near.write_all(b"two").await.unwrap();
    assert_eq!(read_far(&mut near, &mut far).await, None);
    // The other direction is open.
    far.write_all(b"back").await.unwrap();
    assert_eq!(read(&mut near).await.unwrap(), b"back");
    dialer.heal();
    assert_eq!(read_far(&mut near, &mut far).await.unwrap(), b"onetwo");
}

#[tokio::test(start_paused = true)]
async fn replies_sent_during_a_partition_arrive_after_it_heals() {
    let mut dialer = dialer();
    let (mut near, mut far) = dialer.connected().await;
    dialer.pass(2, 1, Passage::Held);
    far.write_all(b"back").await.unwrap();
    // The end of the connection does not arrive either.
    drop(far);
    assert_eq!(read(&mut near).await, None);
    let faults = dialer.faults.clone();
    tokio::spawn(async move {
        tokio::time::sleep(Duration::from_secs(5)).await;
        faults.set(FaultRules::default());
    });
    let began = Instant::now();
    assert_eq!(read(&mut near).await.unwrap(), b"back");
    assert_eq!(began.elapsed(), Duration::from_secs(5));
    assert_eq!(read(&mut near).await.unwrap(), b"");
}

#[tokio::test(start_paused = true)]
async fn connection_that_dropped_data_stays_dead_after_the_link_heals() {
    let mut dialer = dialer();
    let (mut near, mut far) = dialer.connected().await;
    dialer.pass(1, 2, Passage::Swallowed);
    near.write_all(b"lost").await.unwrap();
    dialer.heal();
    near.write_all(b"after it").await.unwrap();
    assert_eq!(read_far(&mut near, &mut far).await, None);
    let (mut near, mut far) = dialer.connected().await;
    near.write_all(b"anew").await.unwrap();
    assert_eq!(read(&mut far).await.unwrap(), b"anew");
}

#[tokio::test(start_paused = true)]
async fn latency_applies_to_each_direction_until_the_link_is_restored() {
    let mut dialer = dialer();
    let (mut near, mut far) = dialer.connected().await;
    let slow = LinkRule { latency_millis: 200, ..LinkRule::default() };
    dialer.rule(1, 2, slow);
    let began = Instant::now();
    near.write_all(b"there").await.unwrap();
    assert_eq!(read_far(&mut near, &mut far).await.unwrap(), b"there");
    assert_eq!(began.elapsed().as_millis(), 200);
    far.write_all(b"back").await.unwrap();
    assert_eq!(read(&mut near).await.unwrap(), b"back");
    assert_eq!(began.elapsed().as_millis(), 200);
    near.write_all(b"healed").await.unwrap();
    dialer.heal();
    assert_eq!(read_far(&mut near, &mut far).await.unwrap(), b"healed");
    assert_eq!(began.elapsed().as_millis(), 200);
}

#[tokio::test(start_paused = true)]
async fn packet_loss_and_bandwidth_limits_cause_delays() {
    let mut dialer = dialer();
    let (mut near, mut far) = dialer.connected().await;
    // Every packet is lost six times: 200 ms, and twice as long each time.
    dialer.rule(2, 1, LinkRule { loss: 0.01, ..LinkRule::default() });
    let began = Instant::now();
    far.write_all(b"lost six times").await.unwrap();
    assert_eq!(read(&mut near).await.unwrap(), b"lost six times");
    assert_eq!(began.elapsed().as_millis(), 200 * 63);
    dialer.rule(1, 2, LinkRule { bytes_per_second: Some(10), ..LinkRule::default() });
    let began = Instant::now();
    near.write_all(b"20 bytes, 2 seconds.").await.unwrap();
    assert_eq!(read_far(&mut near, &mut far).await.unwrap(), b"20 bytes, 2 seconds.");
    assert_eq!(began.elapsed().as_secs(), 2);
}

#[tokio::test(start_paused = true)]
async fn connecting_fails_if_either_direction_of_the_link_is_cut() {
    let dialer = dialer();
    dialer.pass(2, 1, Passage::Held);
    let there = address();
    let connect = dialer.network.connect(&there);
    assert!(timeout(LONG, connect).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn firewall_blocks_only_the_connections_that_are_opened_in_its_direction() {
    let mut dialer = dialer();
    dialer.pass(2, 1, Passage::Refused);
    let (mut near, mut far) = dialer.connected().await;
    far.write_u8(7).await.unwrap();
    assert_eq!(near.read_u8().await.unwrap(), 7);
    dialer.pass(1, 2, Passage::Refused);
    assert_eq!(near.read_u8().await.unwrap_err().kind(), io::ErrorKind::ConnectionReset);
    let there = address();
    assert_eq!(dialer.network.connect(&there).await.unwrap_err().kind(), io::ErrorKind::ConnectionRefused);
    dialer.heal();
    dialer.pass(1, 2, Passage::Dropped);
    assert!(timeout(LONG, dialer.network.connect(&there)).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn peer_sees_a_connection_close_only_after_the_partition_heals() {
    let mut dialer = dialer();
    let (near, mut far) = dialer.connected().await;
    dialer.pass(1, 2, Passage::Held);
    drop(near);
    assert_eq!(read(&mut far).await, None);
    dialer.heal();
    assert_eq!(read(&mut far).await.unwrap(), b"");
}

#[tokio::test(start_paused = true)]
async fn fsyncs_are_delayed_while_a_slow_disk_fault_is_active() {
    let faults = SharedFaultRules::new();
    let mut rules = FaultRules::default();
    rules.disk.fsync_millis = 60_000;
    faults.set(rules);
    let began = Instant::now();
    let pause = |rules: &FaultRules| Duration::from_millis(rules.disk.fsync_millis);
    let healed = async {
        tokio::time::sleep(Duration::from_secs(1)).await;
        faults.set(FaultRules::default());
    };
    tokio::join!(faults.pause(pause), healed);
    assert_eq!(began.elapsed().as_secs(), 1);
}

#[tokio::test(start_paused = true)]
async fn syncs_of_a_throttled_disk_share_its_bandwidth_and_zeros_are_free() {
    let faults = SharedFaultRules::new();
    let backlog = disk::Backlog::default();
    let mut rules = FaultRules::default();
    rules.disk.bytes_per_second = std::num::NonZero::new(1_000);
    faults.set(rules);
    let write_and_sync = async |write: &[u8]| {
        backlog.add(write, &faults);
        backlog.write_out(&faults).await;
    };
    let began = Instant::now();
    tokio::join!(write_and_sync(&[1; 2_000]), write_and_sync(&[1; 3_000]), write_and_sync(&[0; 9_000]));
    assert_eq!(began.elapsed().as_secs(), 5);
}

#[test]
fn overlapping_fault_rules_combine_to_the_strictest() {
    let mut rules = FaultRules::default();
    rules.add_link(1, 2, LinkRule::passing(Passage::Held));
    rules.add_link(1, 2, LinkRule { latency_millis: 5, ..LinkRule::default() });
    let rule = rules.link(1, 2);
    assert_eq!((rule.passage, rule.latency_millis), (Passage::Held, 5));
    assert_eq!(rules.link(2, 1), LinkRule::default());
    assert!(!rules.can_connect(2, 1));
}
