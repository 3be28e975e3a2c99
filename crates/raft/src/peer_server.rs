//! Accepts connections of peers and serves their RPCs.

mod accepted;

use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Buf;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::sync::mpsc;
use tokio::task::{JoinSet, yield_now};
use tokio::time::{Instant, timeout};
use zonemq_wal::GroupId;
use zonemq_world::{AnyClock, Listener, Network, World};

use crate::codec;
use crate::host::Host;
use crate::log_throttle::LogThrottle;
use crate::server::rpc_server::{ForwardedRequest, RunningRpcs, Services};
use crate::transport::admission::admit;
use crate::transport::connection::PING_INTERVAL;
use crate::transport::frame::{Frame, FrameContent, Service};
use crate::transport::handshake::GreetingError;
use crate::transport::leases::Leases;
use crate::transport::peers::Peers;
use crate::transport::write_buffer::WriteBuffer;
use crate::types::NodeId;
use accepted::{Accepted, Greeted};

/// A connection that is silent for this long is closed. Clients ping while they wait for a reply, so a silent
/// connection is unused, or its other end is gone.
const SILENCE_LIMIT: Duration = Duration::from_mins(1);
const MAX_QUEUED_FRAMES: usize = 1024;
const WRITE_BATCH_BYTES: usize = 256 << 10;

/// Serves the peers of this node until it is dropped.
#[derive(Debug)]
pub struct PeerServer {
    _tasks: JoinSet<()>,
}

/// The state that all connections share.
struct ServerContext {
    peers: Peers,
    clock: AnyClock,
    services: Arc<Services>,
    refusals: LogThrottle,
    connections: AtomicU64,
}

impl PeerServer {
    /// Serves the groups of `host` on `listener`, with a limit on the number of connections. Forwarded client requests
    /// are sent to `forwarded`, and requests for views to `inspections`. At the limit, the server closes a connection
    /// that was replaced or has not sent a greeting, so that peers always get through.
    pub fn start<W: World>(
        listener: <W::Network as Network>::Listener,
        host: &Host,
        forwarded: mpsc::Sender<ForwardedRequest>,
        inspections: mpsc::Sender<ForwardedRequest>,
        max_connections: usize,
    ) -> PeerServer {
        let server = Arc::new(ServerContext {
            peers: host.peers.clone(),
            clock: host.clock.clone(),
            services: Arc::new(Services {
                groups: host.served.clone(),
                peers: host.peers.clone(),
                forwarded,
                inspections,
            }),
            refusals: LogThrottle::default(),
            connections: AtomicU64::default(),
        });
        let mut tasks = JoinSet::new();
        tasks.spawn(accept(listener, server, max_connections));
        PeerServer { _tasks: tasks }
    }
}

async fn accept<L>(listener: L, server: Arc<ServerContext>, max_connections: usize)
where
    L: Listener,
    L::Stream: AsyncRead + AsyncWrite + Send + Unpin + 'static,
{
    let mut connections = JoinSet::new();
    let mut open = Accepted::default();
    loop {
        tokio::select! {
            accepted = listener.accept(), if connections.len() <= max_connections => match accepted {
                Ok((stream, address)) => {
                    let server = server.clone();
                    let greeted = Greeted::default();
                    let has_greeted = greeted.clone();
                    let task = connections.spawn(async move {
                        if let Err(error) = serve_connection(stream, &server, &greeted).await {
                            tracing::debug!(%address, %error, "the connection of a peer ended");
                        }
                    });
                    open.add(task, has_greeted);
                    if connections.len() > max_connections {
                        open.close_one();
                    }
                }
                Err(error) => {
                    // Probably out of file descriptors: the next attempt would fail at once.
                    tracing::warn!(%error, "cannot accept a connection of a peer");
                    tokio::time::sleep(Duration::from_millis(50)).await;
                }
            },
            Some(_) = connections.join_next() => {}
        }
    }
}

async fn serve_connection<S>(stream: S, server: &ServerContext, greeted: &OnceLock<NodeId>) -> io::Result<()>
where
    S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
{
    let (reader, writer, greeting) = admit(stream, &server.peers, &server.refusals).await?;
    greeted.get_or_init(|| greeting.from);
    let known_at = match &greeting.at {
        Some(at) => server.peers.heard_at(greeting.from, at),
        None => Ok(None),
    };
    let disk_times = &server.peers.me.disk_times;
    if server.peers.nodes().contains(&greeting.from) {
        disk_times.compare(greeting.from, greeting.heard);
    }
    let (frames, queued_frames) = mpsc::channel(MAX_QUEUED_FRAMES);
    let mut answer = greeting.answer();
    answer.incarnation = server.peers.me.incarnation;
    server.peers.me.cluster_id.add_to(&mut answer);
    answer.heard = disk_times.heard(greeting.from);
    answer.known_at = known_at.map_err(io::Error::other)?;
    let connection_id = server.connections.fetch_add(1, Ordering::Relaxed);
    answer.connection = Some(connection_id);
    let leases = Arc::new(Leases::new(connection_id, server.clock.clone()));
    let answer = Frame { rpc_id: 0, content: FrameContent::Greeting(answer.encode()) };
    let is_queued = frames.try_send(answer).is_ok();
    debug_assert!(is_queued, "the queue of a new connection is empty");
    let from = greeting.from;
    let peers = &server.peers;
    let renew = |request| async move { peers.ask(from, Service::Renewal, GroupId::CLUSTER, &request).await };
    let traffic = async {
        tokio::select! {
            result = read(reader, from, frames, server, &leases) => result,
            result = write(writer, queued_frames) => result,
        }
    };
    tokio::select! {
        biased;
        () = server.peers.me.cluster_id.until_differs_from(&greeting) => {
            Err(io::Error::other(GreetingError::OtherCluster { from }))
        }
        result = traffic => result,
        never = leases.keep_renewing(renew) => match never {},
    }
}

async fn read(
    mut reader: impl AsyncRead + Unpin,
    peer: NodeId,
    frames: mpsc::Sender<Frame>,
    server: &ServerContext,
    leases: &Arc<Leases>,
) -> io::Result<()> {
    let services = server.services.clone();
    let recorder = server.peers.me.recorder.clone();
    let mut rpcs = RunningRpcs::new(services, peer, frames.clone(), recorder, leases.clone());
    // If the writer has ended, so has the connection.
    let frames = &frames;
    let send = |rpc_id, content| async move { drop(frames.send(Frame { rpc_id, content }).await) };
    loop {
        // On a narrow link, the peer's pings wait behind a large frame, and it would give up the connection.
        let mut since = None;
        let send_keepalive = || {
            if since.get_or_insert_with(Instant::now).elapsed() >= PING_INTERVAL {
                since = Some(Instant::now());
                let _ = frames.try_send(Frame { rpc_id: 0, content: FrameContent::Pong });
            }
        };
        let Frame { rpc_id, content } =
            timeout(SILENCE_LIMIT, Frame::read_with_progress(&mut reader, send_keepalive)).await??;
        if server.peers.me.security.was_removed(peer) {
            // The peer learns the reason when it connects again.
            return Err(io::Error::other(GreetingError::Removed { from: peer }));
        }
        match content {
            FrameContent::Grant(valid_millis) => {
                if let Some(reading) = leases.take_grant(rpc_id, valid_millis) {
                    send(reading, FrameContent::Clock).await;
                }
            }
            FrameContent::Call(Service::Renewal, _, message) => {
                let request = codec::decode(&message).map_err(io::Error::other)?;
                let client = server.peers.client(peer, Service::Forward);
                let grants = client.map_or_default(|it| it.renew(&request));
                send(rpc_id, FrameContent::Reply(codec::encode(&grants).into())).await;
            }
            FrameContent::Call(service, group, message) => {
                rpcs.ask(rpc_id, service, group, message).await;
            }
            FrameContent::Open(service, group) => rpcs.open(rpc_id, service, group),
            FrameContent::Message(message) => rpcs.message(rpc_id, message).await,
            FrameContent::End => rpcs.end(rpc_id),
            FrameContent::Reset(_) => rpcs.reset(rpc_id),
            FrameContent::Ping => send(rpc_id, FrameContent::Pong).await,
            FrameContent::Greeting(_)
            | FrameContent::PaddedPing(_)
            | FrameContent::Clock
            | FrameContent::Parts(_)
            | FrameContent::Reply(_)
            | FrameContent::Pong => {
                return Err(io::Error::other("unexpected frame"));
            }
        }
    }
}

async fn write(mut writer: impl AsyncWrite + Unpin, mut queued_frames: mpsc::Receiver<Frame>) -> io::Result<()> {
    let mut outgoing = WriteBuffer::default();
    while let Some(frame) = queued_frames.recv().await {
        frame.write_to(&mut outgoing);
        if frame.content.is_frequent() {
            // Let other tasks finish their replies first, so that they share one write.
            yield_now().await;
        }
        while outgoing.remaining() < WRITE_BATCH_BYTES {
            let Ok(frame) = queued_frames.try_recv() else { break };
            frame.write_to(&mut outgoing);
        }
        writer.write_all_buf(&mut outgoing).await?;
        // With TLS, data may still be buffered after a write.
        writer.flush().await?;
    }
    Ok(())
}
