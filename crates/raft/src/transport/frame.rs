//! The wire format of RPCs between nodes.
//!
//! Each side starts a connection with a [`Greeting`](crate::transport::handshake::Greeting) and then sends frames. Most
//! RPCs are calls: one frame has the request for a [`Service`], and one has the reply. Others are streams: the client
//! opens the stream, both sides send messages, and each side ends its own half. Votes and heartbeats have a connection
//! of their own (a [`TrafficClass`]), so that a large append or a snapshot never delays them.
//!
//! A frame is its length (4 bytes), its kind (1), an RPC id (8) and a body. The body of a call or of a stream's opening
//! begins with the service (1) and the group (4). Numbers are big-endian, and the length does not count itself: the
//! length of a ping is 9.

use std::io;
use std::slice;

use bytes::{BufMut, Bytes, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt};
use zonemq_wal::GroupId;

use crate::transport::write_buffer::{self, WriteBuffer};

/// Longer frames are rejected.
pub(crate) const MAX_FRAME_BYTES: usize = 32 << 20;
/// The size of the buffer for reading frames. It is small, so that large bodies bypass it and are copied only once. The
/// stream below it has a larger buffer, which saves system calls.
pub(crate) const FRAME_BUFFER_BYTES: usize = 2 << 10;
/// The size limit of the first frame. A greeting has a few hundred bytes, so this leaves room for fields of later
/// releases.
const MAX_GREETING_BYTES: usize = 16 << 10;
/// The bytes of a frame between its length and its body: the kind and the RPC id.
const KIND_AND_ID_BYTES: usize = 1 + 8;

/// The kinds of traffic. A node has one connection to each peer for each of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TrafficClass {
    /// Votes, heartbeats and leadership transfers: small and urgent.
    Control,
    /// Log entries.
    Log,
    /// Snapshots: large and not urgent.
    Snapshot,
    /// Client requests that are forwarded to the leader.
    Request,
}

impl TrafficClass {
    pub(crate) const ALL: [TrafficClass; 4] =
        [TrafficClass::Control, TrafficClass::Log, TrafficClass::Snapshot, TrafficClass::Request];
}

macro_rules! services {
    ($($(#[$doc:meta])* $name:ident = $byte:literal on $class:ident,)+) => {
        /// The service that an RPC is for.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[repr(u8)]
        pub(crate) enum Service {
            $($(#[$doc])* $name = $byte,)+
        }

        impl Service {
            pub(crate) fn class(self) -> TrafficClass {
                match self {
                    $(Service::$name => TrafficClass::$class,)+
                }
            }

            /// The name in recordings.
            pub(crate) fn name(self) -> &'static str {
                match self {
                    $(Service::$name => stringify!($name),)+
                }
            }

            fn from_byte(byte: u8) -> Option<Service> {
                match byte {
                    $($byte => Some(Service::$name),)+
                    _ => None,
                }
            }
        }
    };
}

// Each service has its number in a frame, which never changes, and the class of its connection.
services! {
    PreVote = 1 on Control,
    Vote = 2 on Control,
    TransferLeader = 3 on Control,
    Heartbeat = 4 on Control,
    Append = 5 on Log,
    Snapshot = 6 on Snapshot,
    Forward = 7 on Request,
    /// Message bodies that are damaged on the client's side.
    Contents = 8 on Snapshot,
    /// The latest snapshot, for a node whose own snapshot is damaged.
    FetchSnapshot = 9 on Snapshot,
    /// The last entry that the client has acknowledged. The reports of disk times use this service too.
    Acknowledged = 10 on Control,
    /// The hash of the state after an entry.
    StateHash = 11 on Control,
    /// A view of the node for operators.
    Inspect = 12 on Request,
    /// The status of the node's data for a group. A node without data asks for it.
    DataStatus = 13 on Control,
    /// Asks the node to take part in the bootstrap of a cluster.
    Bootstrap = 14 on Control,
    /// The queue time.
    Time = 15 on Control,
    /// A heartbeat for several groups.
    NodeHeartbeat = 16 on Control,
    /// A heartbeat after which the leader pauses.
    IdleHeartbeat = 17 on Control,
    /// The state and the message bodies of a group, for the node that makes a backup.
    Backup = 18 on Snapshot,
    /// Log entries that are damaged on the client's side.
    Entries = 19 on Snapshot,
    /// Which forwarded calls are still open. Only for a node that has sent a [`FrameContent::Grant`].
    Renewal = 20 on Control,
    /// Asks the node to [probe](crate::transport::probes) another one.
    IndirectProbe = 21 on Control,
    /// An empty call that the node echoes.
    Probe = 22 on Request,
    /// A large call that the node echoes.
    LargeProbe = 23 on Snapshot,
}

/// A frame. The side that opened the connection chooses the `rpc_id`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Frame {
    pub(crate) rpc_id: u64,
    pub(crate) content: FrameContent,
}

/// The content of a frame, which belongs to an RPC or to the connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum FrameContent {
    /// The first frame of each side: an encoded [`Greeting`](crate::transport::handshake::Greeting).
    Greeting(Bytes),
    /// The request of a call.
    Call(Service, GroupId, Bytes),
    /// The reply to a call.
    Reply(Bytes),
    /// Opens a stream.
    Open(Service, GroupId),
    /// A message of a stream.
    Message(Bytes),
    /// A message in several parts, which are joined when it is written. The receiver reads a [`FrameContent::Message`].
    Parts(Vec<Bytes>),
    /// The sender has no more messages in this stream.
    End,
    /// The sender cancels or refuses the RPC; the text is the reason.
    Reset(Bytes),
    /// Asks for a sign of life.
    Ping,
    /// Answers a ping, with its id.
    Pong,
    /// A ping with padding, which takes longer on a narrow link. The receiver reads a [`FrameContent::Ping`].
    PaddedPing(Bytes),
    /// The [grant](zonemq_requests::Grant) for the next calls, with the milliseconds for which it is valid. The id of
    /// the frame is the grant's time on the server's clock. Sent only to a server whose greeting has numbered the
    /// connection.
    Grant(u32),
    /// The id of the frame is a reading of the server's clock. Only for a client that has sent a grant.
    Clock,
}

impl FrameContent {
    /// Whether more frames like this are likely to arrive at the same moment, from other callers.
    pub(crate) fn is_frequent(&self) -> bool {
        matches!(self, FrameContent::Call(..) | FrameContent::Reply(_))
    }
}

impl Frame {
    /// Appends the frame to the next write.
    pub(crate) fn write_to(&self, out: &mut WriteBuffer) {
        let number;
        let (kind, target, body): (u8, _, &[Bytes]) = match &self.content {
            FrameContent::Greeting(greeting) => (1, None, slice::from_ref(greeting)),
            FrameContent::Open(service, group) => (2, Some((service, group)), &[]),
            FrameContent::Message(message) => (3, None, slice::from_ref(message)),
            FrameContent::Parts(parts) => (3, None, parts),
            FrameContent::End => (4, None, &[]),
            FrameContent::Reset(reason) => (5, None, slice::from_ref(reason)),
            FrameContent::Ping => (6, None, &[]),
            FrameContent::PaddedPing(padding) => (6, None, slice::from_ref(padding)),
            FrameContent::Grant(millis) => {
                number = Bytes::copy_from_slice(&millis.to_be_bytes());
                (10, None, slice::from_ref(&number))
            }
            FrameContent::Clock => (11, None, &[]),
            FrameContent::Pong => (7, None, &[]),
            FrameContent::Call(service, group, message) => (8, Some((service, group)), slice::from_ref(message)),
            FrameContent::Reply(message) => (9, None, slice::from_ref(message)),
        };
        let body_bytes = body.iter().map(Bytes::len).sum::<usize>();
        let length = KIND_AND_ID_BYTES + target.map_or(0, |_| TARGET_BYTES) + body_bytes;
        assert!(length <= MAX_FRAME_BYTES, "a frame of {length} bytes");
        let shared = body.iter().filter(|part| write_buffer::is_large(part));
        out.reserve(4 + length - shared.map(Bytes::len).sum::<usize>());
        // The assertion above keeps the length within 32 bits.
        out.put_u32(u32::try_from(length).unwrap_or(u32::MAX));
        out.put_u8(kind);
        out.put_u64(self.rpc_id);
        if let Some((service, group)) = target {
            out.put_u8(*service as u8);
            out.put_u32(group.0);
        }
        for part in body {
            out.put(part);
        }
    }

    /// Reads the next frame. Not cancel-safe: a dropped read loses its position in the stream.
    pub(crate) async fn read_from(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Frame> {
        Frame::read_with_progress(stream, || {}).await
    }

    /// Like [`read_from`](Self::read_from), and calls `progress` whenever a part of the frame has arrived and more is
    /// missing.
    pub(crate) async fn read_with_progress(
        stream: &mut (impl AsyncRead + Unpin),
        progress: impl FnMut(),
    ) -> io::Result<Frame> {
        Frame::read_within(MAX_FRAME_BYTES, stream, progress).await
    }

    /// Reads the first frame of a peer that has not identified itself yet.
    pub(crate) async fn read_first(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Frame> {
        Frame::read_within(MAX_GREETING_BYTES, stream, || {}).await
    }

    async fn read_within(
        limit: usize,
        stream: &mut (impl AsyncRead + Unpin),
        progress: impl FnMut(),
    ) -> io::Result<Frame> {
        let length = stream.read_u32().await? as usize;
        if !(KIND_AND_ID_BYTES..=limit).contains(&length) {
            return Err(malformed("length"));
        }
        let kind = stream.read_u8().await?;
        let rpc_id = stream.read_u64().await?;
        let body = read_body(stream, length - KIND_AND_ID_BYTES, progress).await?;
        let content = match kind {
            1 => FrameContent::Greeting(body),
            2 => {
                let (service, group) = decode_target(&body)?;
                FrameContent::Open(service, group)
            }
            3 => FrameContent::Message(body),
            4 => FrameContent::End,
            5 => FrameContent::Reset(body),
            6 => FrameContent::Ping,
            7 => FrameContent::Pong,
            8 => {
                let (service, group) = decode_target(&body)?;
                FrameContent::Call(service, group, body.slice(TARGET_BYTES..))
            }
            9 => FrameContent::Reply(body),
            10 => FrameContent::Grant(u32::from_be_bytes(*body.first_chunk().ok_or_else(|| malformed("grant"))?)),
            11 => FrameContent::Clock,
            _ => return Err(malformed("kind")),
        };
        Ok(Frame { rpc_id, content })
    }
}

/// The length of the target of a request in a frame: its service and its group.
const TARGET_BYTES: usize = 1 + 4;

/// Decodes the service and the group of a request.
fn decode_target(body: &[u8]) -> io::Result<(Service, GroupId)> {
    let target = body.first_chunk::<TARGET_BYTES>();
    target
        .and_then(|&[service, a, b, c, d]| {
            let group = GroupId(u32::from_be_bytes([a, b, c, d]));
            Some((Service::from_byte(service)?, group))
        })
        .ok_or_else(|| malformed("service"))
}

/// Reads this many bytes into uninitialised memory.
async fn read_body(
    stream: &mut (impl AsyncRead + Unpin),
    length: usize,
    mut progress: impl FnMut(),
) -> io::Result<Bytes> {
    let mut body = BytesMut::with_capacity(length);
    while body.len() < length {
        let rest = length - body.len();
        if stream.read_buf(&mut (&mut body).limit(rest)).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        } else if body.len() < length {
            progress();
        }
    }
    Ok(body.freeze())
}

fn malformed(what: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("invalid {what} in a frame"))
}

#[cfg(test)]
mod tests {
    use bytes::Buf;

    use super::*;

    fn written(frame: &Frame) -> Bytes {
        let mut outgoing = WriteBuffer::default();
        frame.write_to(&mut outgoing);
        outgoing.copy_to_bytes(outgoing.remaining())
    }

    async fn round_trip(content: FrameContent) -> Frame {
        let frame = Frame { rpc_id: 7, content };
        let bytes = written(&frame);
        let read = Frame::read_from(&mut bytes.as_ref()).await.unwrap();
        assert_eq!(read, frame);
        read
    }

    #[tokio::test]
    async fn frames_of_every_kind_round_trip() {
        round_trip(FrameContent::Greeting(Bytes::from_static(b"greeting"))).await;
        for byte in 1..=15 {
            let service = Service::from_byte(byte).unwrap();
            round_trip(FrameContent::Open(service, GroupId(3))).await;
            let question = Bytes::from_static(b"question");
            round_trip(FrameContent::Call(service, GroupId(3), question)).await;
            round_trip(FrameContent::Call(service, GroupId(3), Bytes::new())).await;
        }
        round_trip(FrameContent::Reply(Bytes::from_static(b"answer"))).await;
        round_trip(FrameContent::Message(Bytes::from_static(b"message"))).await;
        round_trip(FrameContent::Message(Bytes::new())).await;
        round_trip(FrameContent::End).await;
        round_trip(FrameContent::Reset(Bytes::from_static(b"reason"))).await;
        round_trip(FrameContent::Ping).await;
        round_trip(FrameContent::Pong).await;
    }

    #[tokio::test]
    async fn frame_written_from_several_buffers_is_read_as_one_message() {
        let parts = [&b"mess"[..], b"", b"age"].map(Bytes::from_static);
        let bytes = written(&Frame { rpc_id: 7, content: FrameContent::Parts(parts.to_vec()) });
        let read = Frame::read_from(&mut bytes.as_ref()).await.unwrap();
        let message = FrameContent::Message(Bytes::from_static(b"message"));
        assert_eq!(read.content, message);
    }

    #[tokio::test]
    async fn truncated_frames_are_rejected() {
        let bytes = written(&Frame { rpc_id: 7, content: FrameContent::Message(Bytes::from_static(b"message")) });
        let mut short = &bytes[..bytes.len() - 1];
        let error = Frame::read_from(&mut short).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::UnexpectedEof);
    }

    #[test]
    fn frame_encoding_is_stable() {
        let bytes = written(&Frame { rpc_id: 0x0102, content: FrameContent::Open(Service::Append, GroupId(1)) });
        assert_eq!(bytes.as_ref(), [0, 0, 0, 14, 2, 0, 0, 0, 0, 0, 0, 1, 2, 5, 0, 0, 0, 1]);
        let bytes = written(&Frame {
            rpc_id: 0x0102,
            content: FrameContent::Call(Service::Forward, GroupId(1), Bytes::from_static(b"?!")),
        });
        assert_eq!(bytes.as_ref(), [0, 0, 0, 16, 8, 0, 0, 0, 0, 0, 0, 1, 2, 7, 0, 0, 0, 1, b'?', b'!']);
    }

    #[tokio::test]
    async fn rpc_frames_without_a_known_service_are_rejected() {
        for body in [&[8, 0, 0, 0, 0, 0, 0, 1, 2, 7, 0, 0, 0][..], &[8, 0, 0, 0, 0, 0, 0, 1, 2, 99, 0, 0, 0, 1]] {
            let mut bytes = BytesMut::new();
            bytes.put_u32(u32::try_from(body.len()).unwrap());
            bytes.put_slice(body);
            let error = Frame::read_from(&mut bytes.as_ref()).await.unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::InvalidData);
        }
    }

    #[tokio::test]
    async fn too_long_frames_are_rejected_before_they_are_read() {
        let mut bytes: &[u8] = &[0xff; 16];
        let error = Frame::read_from(&mut bytes).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::InvalidData);
    }
}
