//! The connection of an RPC client. It is opened when an RPC starts and there is none, and given up when the peer stops
//! responding.
//!
//! All RPCs of the client are multiplexed on this one connection by their ids. While an RPC is open or a message is
//! unanswered, the client pings twice a second. After three seconds of silence it closes the connection, and all open
//! RPCs fail.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Buf;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::sync::{SetOnce, mpsc, watch};
use tokio::time::timeout;
use zonemq_world::{Network, Ticks};

use crate::coalescing::{Added, coalesce};
use crate::disk_times::DiskTimes;
use crate::transport::cluster_id::OwnClusterId;
use crate::transport::dial::Dialer;
use crate::transport::exclusion::PeerReport;
use crate::transport::frame::{FRAME_BUFFER_BYTES, Frame, FrameContent, Service};
use crate::transport::handshake::{Greeting, GreetingError, MemberStatus};
use crate::transport::link_security::{PeerStream, explained};
use crate::transport::peer::PeerAddresses;
use crate::transport::pending_rpcs::PendingRpcs;
use crate::transport::reachability::Reachability;
use crate::transport::write_buffer::WriteBuffer;

pub(crate) const PING_INTERVAL: Duration = Duration::from_millis(500);
/// A connection on which the peer has not responded for this long is given up. If the network drops all packets,
/// nothing else would end it.
pub(crate) const SILENCE_LIMIT: Duration = Duration::from_secs(3);
/// Frames are collected up to about this size before they are written.
const WRITE_BATCH_BYTES: usize = 256 << 10;

/// Opens connections for one RPC client, one after the other, and serves them.
pub(crate) struct Connector<N> {
    pub(crate) dialer: Dialer<N>,
    pub(crate) peer_addresses: watch::Receiver<PeerAddresses>,
    pub(crate) greeting: Greeting,
    pub(crate) cluster_id: OwnClusterId,
    pub(crate) disk_times: DiskTimes,
    pub(crate) pending: Arc<PendingRpcs>,
    pub(crate) reach: Arc<Reachability>,
    /// Receives what the peer reports about this node.
    pub(crate) peer_report: watch::Sender<PeerReport>,
    pub(crate) ticks: Ticks,
}

impl<N: Network> Connector<N> {
    /// Runs until the client is dropped.
    pub(crate) async fn run(self, mut waiting: mpsc::Receiver<Frame>) {
        while let Some(first_frame) = waiting.recv().await {
            // Only a new RPC or a ping justifies a new connection: the other RPCs have ended with the previous one.
            let is_new = matches!(first_frame.content, FrameContent::Open(..) | FrameContent::Call(..))
                && self.pending.locked().contains_key(&first_frame.rpc_id);
            if !is_new && !matches!(first_frame.content, FrameContent::Ping | FrameContent::PaddedPing(_)) {
                continue;
            }
            let peer = self.peer_addresses.borrow().clone();
            let connected = self.dialer.connect(peer.addresses()).await;
            self.reach.dialed(connected.as_ref().err());
            let result = match connected {
                Ok(stream) => self.serve(stream, first_frame, &mut waiting).await,
                Err(error) => Err(error),
            };
            if let Err(error) = result.map_err(explained) {
                tracing::debug!(node = self.reach.node, %error, "a connection to a peer ended");
                // A peer closes connections that were idle for a minute, which is not a failure.
                if !self.pending.locked().is_empty() {
                    self.reach.lost(&self.peer_addresses.borrow(), &error);
                }
            }
            // Dropping the senders tells every waiting RPC that the connection is lost.
            self.pending.locked().clear();
        }
    }

    /// Serves one connection until it fails or the client is dropped.
    async fn serve(
        &self,
        stream: Box<dyn PeerStream>,
        first_frame: Frame,
        waiting: &mut mpsc::Receiver<Frame>,
    ) -> io::Result<()> {
        let (reader, writer) = tokio::io::split(stream);
        self.reach.unanswered.heard();
        let peer_greeting = SetOnce::new();
        let served = async {
            tokio::select! {
                result = self.read(BufReader::with_capacity(FRAME_BUFFER_BYTES, reader), &peer_greeting) => result,
                result = self.write(writer, first_frame, waiting, &peer_greeting) => result,
            }
        };
        let cluster_mismatch = async {
            self.cluster_id.until_differs_from(peer_greeting.wait().await).await;
        };
        let ended = tokio::select! {
            biased;
            () = cluster_mismatch => Err(io::Error::other(GreetingError::OtherCluster { from: self.reach.node })),
            result = served => result,
        };
        self.reach.closed();
        ended
    }

    async fn read(&self, mut reader: impl AsyncRead + Unpin, peer_greeting: &SetOnce<Greeting>) -> io::Result<()> {
        loop {
            let frame = Frame::read_with_progress(&mut reader, || self.reach.unanswered.heard()).await?;
            self.reach.unanswered.heard();
            match frame.content {
                // Rpc id 0 concerns the connection itself.
                FrameContent::Reset(reason) if frame.rpc_id == 0 => {
                    let reason = String::from_utf8_lossy(&reason);
                    return Err(io::Error::other(format!("the peer refuses the connection: {reason}")));
                }
                FrameContent::Pong => self.reach.round_trips.note_pong(frame.rpc_id),
                FrameContent::Clock => self.reach.note_clock(frame.rpc_id),
                FrameContent::Greeting(answer) => {
                    let greeting = Greeting::decode(&answer).map_err(io::Error::other)?;
                    let cluster = self.greeting.cluster();
                    let me = self.greeting.from;
                    greeting.check(cluster, me).map_err(io::Error::other)?;
                    // Checked before the member status, because another cluster cannot remove this node.
                    if self.cluster_id.differs_from(&greeting) {
                        let from = greeting.from;
                        return Err(io::Error::other(GreetingError::OtherCluster { from }));
                    }
                    if greeting.status == MemberStatus::Removed {
                        self.peer_report.send_replace(PeerReport::Removed);
                        let from = me;
                        return Err(io::Error::other(GreetingError::Removed { from }));
                    }
                    self.cluster_id.note_answer(&greeting);
                    self.reach.begin_granting(greeting.connection);
                    // A peer greets once.
                    let _ = peer_greeting.set(greeting.clone());
                    self.disk_times.compare(greeting.from, greeting.heard);
                    if let Some(known_at) = greeting.known_at {
                        self.peer_report.send_if_modified(|peer_report| peer_report.known_at(known_at));
                    }
                    self.reach.met();
                }
                _ => self.pending.take(frame).await,
            }
        }
    }

    async fn write(
        &self,
        mut writer: impl AsyncWrite + Unpin,
        first_frame: Frame,
        waiting: &mut mpsc::Receiver<Frame>,
        peer_greeting: &SetOnce<Greeting>,
    ) -> io::Result<()> {
        let unanswered = &self.reach.unanswered;
        let mut outgoing = WriteBuffer::default();
        let mut greeting = self.greeting.clone();
        self.cluster_id.add_to(&mut greeting);
        greeting.heard = self.disk_times.heard(self.reach.node);
        Frame { rpc_id: 0, content: FrameContent::Greeting(greeting.encode()) }.write_to(&mut outgoing);
        if !self.disk_times.has_met(self.reach.node) {
            unanswered.asked();
            write_out(&mut writer, &mut outgoing).await?;
            self.until_met().await?;
        }
        if self.dialer.is_for_requests {
            // Requests wait for the peer's greeting, because their grants cannot be dated before it.
            write_out(&mut writer, &mut outgoing).await?;
            timeout(SILENCE_LIMIT, peer_greeting.wait()).await?;
            self.add(&first_frame, &mut outgoing);
        } else {
            first_frame.write_to(&mut outgoing);
        }
        let mut pings = self.ticks.every(PING_INTERVAL);
        loop {
            // Everything else that waits is sent in the same write.
            self.add_waiting(waiting, &mut outgoing);
            if outgoing.has_remaining() {
                unanswered.asked();
                write_out(&mut writer, &mut outgoing).await?;
            }
            tokio::select! {
                frame = waiting.recv() => match frame {
                    Some(frame) => {
                        self.add(&frame, &mut outgoing);
                        if frame.content.is_frequent() {
                            // Requests that arrive together share one write, and later one log entry.
                            coalesce(|| self.add_waiting(waiting, &mut outgoing)).await;
                        }
                    }
                    None => return Ok(()),
                },
                _ = pings.tick() => {
                    let silence = unanswered.silence();
                    if silence > SILENCE_LIMIT {
                        return Err(io::ErrorKind::TimedOut.into());
                    }
                    if self.dialer.is_for_requests {
                        self.reach.refresh_clock(&mut outgoing);
                    }
                    // Cancelled RPCs get no reply, so only a ping shows whether the peer is alive.
                    let is_known_alive = self.reach.has_answered_within(PING_INTERVAL / 2);
                    if is_known_alive || (silence.is_zero() && self.pending.locked().is_empty()) {
                        continue;
                    }
                    Frame { rpc_id: 0, content: FrameContent::Ping }.write_to(&mut outgoing);
                }
            }
        }
    }

    /// Waits for the answer to the greeting. The first RPC may be a vote request, which must not be sent if the peer
    /// reveals that this node's disk was rolled back.
    async fn until_met(&self) -> io::Result<()> {
        let met = self.disk_times.until_met(self.reach.node);
        timeout(SILENCE_LIMIT, met).await?;
        if self.disk_times.is_rolled_back() {
            return Err(io::Error::other("this node's disk was rolled back to an older state"));
        }
        Ok(())
    }

    /// Adds waiting frames to the next write until it is full.
    fn add_waiting(&self, waiting: &mut mpsc::Receiver<Frame>, outgoing: &mut WriteBuffer) -> Added {
        let mut added = Added::Nothing;
        while outgoing.remaining() < WRITE_BATCH_BYTES {
            let Ok(frame) = waiting.try_recv() else {
                return added;
            };
            self.add(&frame, outgoing);
            added = Added::Some;
        }
        Added::Full
    }

    /// Adds a frame to the next write, unless its RPC has ended with an earlier connection.
    fn add(&self, frame: &Frame, outgoing: &mut WriteBuffer) {
        match frame.content {
            FrameContent::Ping | FrameContent::PaddedPing(_) => {
                Frame { rpc_id: self.reach.round_trips.ping_id(), content: frame.content.clone() }.write_to(outgoing);
            }
            FrameContent::Reset(_) => frame.write_to(outgoing),
            FrameContent::Call(Service::Forward, ..) => {
                // Under the lock, so that the call is still open at the time of its grant.
                if let Some(call) = self.pending.locked().get(&frame.rpc_id) {
                    self.reach.write_grant(call.grant(), outgoing);
                    frame.write_to(outgoing);
                }
            }
            _ if self.pending.locked().contains_key(&frame.rpc_id) => frame.write_to(outgoing),
            _ => {}
        }
    }
}

/// Writes everything. A connection that accepts no data for as long as a peer may be silent is given up: a ping behind
/// that data would wait until TCP gives up, which takes a quarter of an hour.
async fn write_out(writer: &mut (impl AsyncWrite + Unpin), outgoing: &mut WriteBuffer) -> io::Result<()> {
    while outgoing.has_remaining() {
        if timeout(SILENCE_LIMIT, writer.write_buf(outgoing)).await?? == 0 {
            return Err(io::ErrorKind::WriteZero.into());
        }
    }
    // With TLS, data may still be buffered after a write.
    timeout(SILENCE_LIMIT, writer.flush()).await?
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use tokio::io::{AsyncReadExt, duplex};
    use tokio::time::{Instant, sleep};

    use super::*;

    fn outgoing(bytes: usize) -> WriteBuffer {
        let mut outgoing = WriteBuffer::default();
        outgoing.put(&Bytes::from(vec![7; bytes]));
        outgoing
    }

    #[tokio::test(start_paused = true)]
    async fn blocked_connections_are_closed_and_slow_ones_are_not() {
        let (mut writer, _unread) = duplex(1_000);
        let began = Instant::now();
        let given_up = write_out(&mut writer, &mut outgoing(1_000_000)).await;
        assert_eq!(given_up.unwrap_err().kind(), io::ErrorKind::TimedOut);
        assert_eq!(began.elapsed(), SILENCE_LIMIT);

        let (mut writer, mut slow) = duplex(1_000);
        let reading = tokio::spawn(async move {
            let mut part = [0; 1_000];
            for _ in 0..10 {
                sleep(SILENCE_LIMIT / 2).await;
                slow.read_exact(&mut part).await.unwrap();
            }
        });
        write_out(&mut writer, &mut outgoing(10_000)).await.unwrap();
        reading.await.unwrap();
    }
}
