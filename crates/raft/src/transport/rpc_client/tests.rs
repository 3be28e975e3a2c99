//! Tests the RPC client against a peer that the test plays, with connections in memory and paused time.

use std::assert_matches;
use std::io;
use std::net::SocketAddr;
use std::sync::Mutex as StdMutex;
use std::time::Duration;

use tokio::io::{AsyncWriteExt, DuplexStream};
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout};
use zonemq_world::Address;

use super::*;
use crate::transport::connection::{PING_INTERVAL, SILENCE_LIMIT};
use crate::transport::link_security::LinkKey;
use crate::transport::write_buffer::WriteBuffer;

/// A network whose connections all reach the test.
#[derive(Clone)]
pub(crate) struct ToTest {
    pub(crate) accepted: mpsc::UnboundedSender<DuplexStream>,
}

pub(crate) struct NoListener;

impl zonemq_world::Listener for NoListener {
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
        self.accepted.send(theirs).map_err(|_| io::Error::from(io::ErrorKind::ConnectionRefused))?;
        Ok(ours)
    }
}

pub(crate) const GROUP: GroupId = GroupId(0);

fn client() -> (RpcClient, mpsc::UnboundedReceiver<DuplexStream>) {
    let (accepted, connections) = mpsc::unbounded_channel();
    let address = SocketAddr::from(([127, 0, 0, 1], 1)).into();
    let me = NodeIdentity::new("test", 1, &[LinkKey::None]).unwrap();
    let (_, peer) = watch::channel(PeerAddresses { known: vec![address], heard: None });
    let network = ToTest { accepted };
    let client = RpcClient::start(network, &me, 2, TrafficClass::Log, peer, watch::Sender::default()).unwrap();
    (client, connections)
}

/// Accepts the next connection and answers its greeting.
pub(crate) async fn accept(connections: &mut mpsc::UnboundedReceiver<DuplexStream>) -> DuplexStream {
    let mut stream = connections.recv().await.unwrap();
    let greeting = Frame::read_from(&mut stream).await.unwrap();
    let FrameContent::Greeting(greeting) = greeting.content else {
        panic!("the first frame is no greeting: {greeting:?}");
    };
    let answer = Greeting::decode(&greeting).unwrap().answer().encode();
    write_frame(&mut stream, 0, FrameContent::Greeting(answer)).await;
    stream
}

/// Returns the next frame that is not a ping.
pub(crate) async fn next_frame(stream: &mut DuplexStream) -> Frame {
    loop {
        let frame = Frame::read_from(stream).await.unwrap();
        if frame.content != FrameContent::Ping {
            return frame;
        }
    }
}

async fn write_frame(stream: &mut DuplexStream, rpc_id: u64, content: FrameContent) {
    let mut outgoing = WriteBuffer::default();
    Frame { rpc_id, content }.write_to(&mut outgoing);
    stream.write_all_buf(&mut outgoing).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn streams_carry_messages_both_ways_until_both_sides_end() {
    let (client, mut connections) = client();
    let (sender, mut receiver) = client.open(Service::Append, GROUP).unwrap();
    sender.send(Bytes::from_static(b"question")).await.unwrap();
    sender.end().await.unwrap();
    let mut peer = accept(&mut connections).await;
    let rpc_id = next_frame(&mut peer).await.rpc_id;
    let question = next_frame(&mut peer).await;
    assert_eq!(question.content, FrameContent::Message(Bytes::from_static(b"question")));
    assert_eq!(next_frame(&mut peer).await.content, FrameContent::End);
    let answer = Bytes::from_static(b"answer");
    write_frame(&mut peer, rpc_id, FrameContent::Message(answer.clone())).await;
    write_frame(&mut peer, rpc_id, FrameContent::End).await;
    assert_eq!(receiver.next().await, Ok(Some(answer)));
    assert_eq!(receiver.next().await, Ok(None));
}

#[tokio::test(start_paused = true)]
async fn a_lost_connection_ends_its_streams_and_is_replaced() {
    let (client, mut connections) = client();
    let (_sender, mut receiver) = client.open(Service::Append, GROUP).unwrap();
    let peer = accept(&mut connections).await;
    drop(peer);
    assert_eq!(receiver.next().await, Err(RpcError::Disconnected(2)));

    let (_sender, _receiver) = client.open(Service::Append, GROUP).unwrap();
    let mut peer = accept(&mut connections).await;
    let opened = next_frame(&mut peer).await;
    assert_eq!(opened.content, FrameContent::Open(Service::Append, GROUP));
}

#[tokio::test(start_paused = true)]
async fn streams_to_unreachable_peers_fail_at_once() {
    let (client, connections) = client();
    drop(connections);
    let (_sender, mut receiver) = client.open(Service::Vote, GROUP).unwrap();
    assert_eq!(receiver.next().await, Err(RpcError::Disconnected(2)));
}

#[tokio::test(start_paused = true)]
async fn dropping_an_rpc_stream_cancels_it_on_the_peer() {
    let (client, mut connections) = client();
    let (_sender, receiver) = client.open(Service::Append, GROUP).unwrap();
    let mut peer = accept(&mut connections).await;
    let opened = next_frame(&mut peer).await;
    drop(receiver);
    let reset = next_frame(&mut peer).await;
    assert_eq!(reset.rpc_id, opened.rpc_id);
    assert_matches!(reset.content, FrameContent::Reset(_));
}

/// Starts a call, and returns it with its request on the peer's side.
async fn call(
    client: &RpcClient,
    connections: &mut mpsc::UnboundedReceiver<DuplexStream>,
) -> (JoinHandle<Result<Bytes, RpcError>>, DuplexStream, Frame) {
    let client = client.clone();
    let question = Bytes::from_static(b"question");
    let calling = async move { client.call(Service::Forward, GROUP, question).await };
    let calling = tokio::spawn(calling);
    let mut peer = accept(connections).await;
    let asked = next_frame(&mut peer).await;
    (calling, peer, asked)
}

#[tokio::test(start_paused = true)]
async fn unary_rpc_uses_one_frame_in_each_direction() {
    let (client, mut connections) = client();
    let (calling, mut peer, asked) = call(&client, &mut connections).await;
    let question = Bytes::from_static(b"question");
    let ask = FrameContent::Call(Service::Forward, GROUP, question);
    assert_eq!(asked.content, ask);
    let answer = Bytes::from_static(b"answer");
    // A reply to a cancelled call must not affect this one.
    let stray = FrameContent::Reply(Bytes::from_static(b"stray"));
    write_frame(&mut peer, asked.rpc_id + 1, stray).await;
    write_frame(&mut peer, asked.rpc_id, FrameContent::Reply(answer.clone())).await;
    assert_eq!(calling.await.unwrap(), Ok(answer));
    assert!(client.pending.locked().is_empty());
}

#[tokio::test(start_paused = true)]
async fn refused_calls_and_unexpected_replies_are_errors() {
    let refused = RpcError::Refused(2, "no".to_owned());
    let reset = FrameContent::Reset(Bytes::from_static(b"no"));
    let message = FrameContent::Message(Bytes::from_static(b"more to come"));
    for (frame_content, error) in [(reset, refused), (message, RpcError::OutOfTurn(2))] {
        let (client, mut connections) = client();
        let (calling, mut peer, asked) = call(&client, &mut connections).await;
        write_frame(&mut peer, asked.rpc_id, frame_content).await;
        assert_eq!(calling.await.unwrap(), Err(error));
    }
}

#[tokio::test(start_paused = true)]
async fn pending_rpcs_fail_when_their_connection_closes() {
    let (client, mut connections) = client();
    let (calling, peer, _) = call(&client, &mut connections).await;
    drop(peer);
    let lost = Err(RpcError::Disconnected(2));
    assert_eq!(calling.await.unwrap(), lost);
}

#[tokio::test(start_paused = true)]
async fn dropping_an_rpc_cancels_it_on_the_peer() {
    let (client, mut connections) = client();
    let (calling, mut peer, asked) = call(&client, &mut connections).await;
    calling.abort();
    let reset = next_frame(&mut peer).await;
    assert_eq!(reset.rpc_id, asked.rpc_id);
    assert_matches!(reset.content, FrameContent::Reset(_));
    assert!(client.pending.locked().is_empty());
}

#[tokio::test(start_paused = true)]
async fn silent_connections_are_closed_in_bounded_time() {
    let (client, mut connections) = client();
    let (_sender, mut receiver) = client.open(Service::Append, GROUP).unwrap();
    // The peer accepts data and never answers, as behind a partition.
    let _peer = accept(&mut connections).await;
    let started = Instant::now();
    assert_eq!(receiver.next().await, Err(RpcError::Disconnected(2)));
    assert!(started.elapsed() <= SILENCE_LIMIT + 3 * PING_INTERVAL);
}

#[tokio::test(start_paused = true)]
async fn cancelled_streams_do_not_keep_a_silent_connection_open() {
    let (client, mut connections) = client();
    // Like repeated vote requests: the first connection drops all of them.
    let (_sender, receiver) = client.open(Service::Vote, GROUP).unwrap();
    let _dumb = accept(&mut connections).await;
    drop(receiver);
    let started = Instant::now();
    let next = loop {
        let (_sender, mut receiver) = client.open(Service::Vote, GROUP).unwrap();
        let _ = timeout(Duration::from_millis(200), receiver.next()).await;
        drop(receiver);
        tokio::time::sleep(Duration::from_millis(350)).await;
        match connections.try_recv() {
            Ok(next) => break next,
            Err(_) => assert!(started.elapsed() < 2 * SILENCE_LIMIT, "still dumb"),
        }
    };
    drop(next);
}

#[tokio::test(start_paused = true)]
async fn slow_replies_are_awaited_while_the_peer_answers_pings() {
    let (client, mut connections) = client();
    let (_sender, mut receiver) = client.open(Service::Forward, GROUP).unwrap();
    let mut peer = accept(&mut connections).await;
    let rpc_id = next_frame(&mut peer).await.rpc_id;
    let answered = StdMutex::new(false);
    let serving = async {
        for _ in 0..40 {
            let frame = Frame::read_from(&mut peer).await.unwrap();
            assert_eq!(frame.content, FrameContent::Ping);
            write_frame(&mut peer, 0, FrameContent::Pong).await;
        }
        *answered.lock().unwrap() = true;
        let answer = FrameContent::Message(Bytes::from_static(b"late"));
        write_frame(&mut peer, rpc_id, answer).await;
    };
    let (answer, ()) = tokio::join!(receiver.next(), serving);
    assert!(*answered.lock().unwrap());
    assert_eq!(answer, Ok(Some(Bytes::from_static(b"late"))));
}
