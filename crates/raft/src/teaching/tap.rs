//! Finds Raft's messages in the bytes of an unencrypted connection, so that the simulator can hold them back one by
//! one.

use std::collections::BTreeMap;
use std::fmt;

use bytes::{Bytes, BytesMut};
use futures_util::FutureExt;

use crate::codec;
use crate::replication::append_entries;
use crate::transport::frame::{Frame, FrameContent, Service};
use crate::types::VoteResponse;

/// A message of an election or of the replication. Heartbeats and other appends without entries do not count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "plain data")]
pub enum RaftMessage {
    VoteRequest {
        is_pre_vote: bool,
    },
    VoteReply {
        is_pre_vote: bool,
        granted: bool,
    },
    /// The entries from `first` to `last`.
    Entries {
        first: u64,
        last: u64,
    },
    AppendReply,
    SnapshotPart,
}

impl RaftMessage {
    /// Whether the message carries entries of the log, or the snapshot that replaces them.
    pub fn has_entries(self) -> bool {
        matches!(self, RaftMessage::Entries { .. } | RaftMessage::SnapshotPart)
    }
}

impl fmt::Display for RaftMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let vote = |is_pre_vote| if is_pre_vote { "pre-vote" } else { "vote" };
        match *self {
            RaftMessage::VoteRequest { is_pre_vote } => write!(f, "{} request", vote(is_pre_vote)),
            RaftMessage::VoteReply { is_pre_vote, granted } => {
                let result = if granted { "granted" } else { "refused" };
                write!(f, "{result} {}", vote(is_pre_vote))
            }
            RaftMessage::Entries { first, last } if first == last => {
                write!(f, "append of entry {last}")
            }
            RaftMessage::Entries { first, last } => {
                write!(f, "append of entries {first} to {last}")
            }
            RaftMessage::AppendReply => write!(f, "reply to an append"),
            RaftMessage::SnapshotPart => write!(f, "part of a snapshot"),
        }
    }
}

/// A complete frame that has arrived.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "plain data")]
pub struct TappedFrame {
    pub bytes: Bytes,
    pub message: Option<RaftMessage>,
    /// The id of the frame's stream, if it belongs to one. A stream breaks if its frames are lost or reordered.
    pub stream: Option<u64>,
    /// Whether the frame cancels its RPC.
    pub cancels: bool,
}

/// Watches one end of a connection.
#[derive(Debug, Default)]
pub struct Tap {
    incoming: BytesMut,
    outgoing: BytesMut,
    /// The service of each vote request and each stream, and whether this end is the client.
    services: BTreeMap<u64, (Service, bool)>,
}

/// Takes the first frame from `buffer` together with its bytes. `None` if it is incomplete or malformed.
fn take_frame(buffer: &mut BytesMut) -> Option<(Frame, Bytes)> {
    let mut rest = &buffer[..];
    let frame = Frame::read_from(&mut rest).now_or_never()?.ok()?;
    let length = buffer.len() - rest.len();
    Some((frame, buffer.split_to(length).freeze()))
}

impl Tap {
    /// Notes bytes that this end has sent, because a reply does not name its service.
    pub fn sent(&mut self, bytes: &[u8]) {
        self.outgoing.extend_from_slice(bytes);
        while let Some((frame, _)) = take_frame(&mut self.outgoing) {
            if let FrameContent::Open(service, _)
            | FrameContent::Call(service @ (Service::PreVote | Service::Vote), ..) = frame.content
            {
                self.services.insert(frame.rpc_id, (service, true));
            }
        }
    }

    /// Takes bytes that have arrived, and returns the frames that they complete.
    pub fn arrived(&mut self, bytes: &[u8]) -> Vec<TappedFrame> {
        self.incoming.extend_from_slice(bytes);
        let mut frames = Vec::new();
        while let Some((Frame { rpc_id, content }, bytes)) = take_frame(&mut self.incoming) {
            if let FrameContent::Open(service, _) = content {
                self.services.insert(rpc_id, (service, false));
            }
            let rpc = self.services.get(&rpc_id).copied();
            let is_stream = matches!(rpc, Some((Service::Append | Service::Snapshot, _)))
                && !matches!(content, FrameContent::Ping | FrameContent::Pong);
            frames.push(TappedFrame {
                bytes,
                message: message_in(&content, rpc),
                stream: is_stream.then_some(rpc_id),
                cancels: matches!(content, FrameContent::Reset(_)),
            });
        }
        frames
    }
}

fn message_in(content: &FrameContent, rpc: Option<(Service, bool)>) -> Option<RaftMessage> {
    Some(match (content, rpc) {
        (FrameContent::Call(service @ (Service::PreVote | Service::Vote), ..), _) => {
            RaftMessage::VoteRequest { is_pre_vote: *service == Service::PreVote }
        }
        (FrameContent::Reply(reply), Some((service, true))) => RaftMessage::VoteReply {
            is_pre_vote: service == Service::PreVote,
            granted: codec::decode::<VoteResponse>(reply).ok()?.vote_granted,
        },
        (FrameContent::Message(request), Some((Service::Append, false))) => {
            let entries = append_entries::decode(request).ok()?.entries;
            RaftMessage::Entries { first: entries.first()?.log_id.index, last: entries.last()?.log_id.index }
        }
        (FrameContent::Message(_), Some((Service::Append, true))) => RaftMessage::AppendReply,
        (FrameContent::Message(_), Some((Service::Snapshot, false))) => RaftMessage::SnapshotPart,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use bytes::Buf;
    use zonemq_wal::GroupId;

    use super::*;
    use crate::transport::write_buffer::WriteBuffer;
    use crate::types::Vote;

    fn written(rpc_id: u64, content: FrameContent) -> Bytes {
        let mut buffer = WriteBuffer::default();
        Frame { rpc_id, content }.write_to(&mut buffer);
        buffer.copy_to_bytes(buffer.remaining())
    }

    #[test]
    fn reply_is_recognized_by_its_request_even_if_it_arrives_in_pieces() {
        let mut tap = Tap::default();
        for (rpc_id, service) in [(7, Service::Vote), (8, Service::Heartbeat)] {
            tap.sent(&written(rpc_id, FrameContent::Call(service, GroupId::CLUSTER, Bytes::new())));
        }
        let response = VoteResponse::new(Vote::new(2, 1), None, true);
        let reply = |rpc_id| written(rpc_id, FrameContent::Reply(codec::encode(&response).into()));
        let bytes = [reply(8), reply(7)].concat();
        let frames: Vec<TappedFrame> = bytes.chunks(5).flat_map(|piece| tap.arrived(piece)).collect();
        let found = frames.iter().map(|frame| frame.message.map(|it| it.to_string()));
        assert_eq!(found.collect::<Vec<_>>(), [None, Some("granted vote".to_owned())]);
        assert_eq!(frames[1].bytes, reply(7));
    }
}
