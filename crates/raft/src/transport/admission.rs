//! Decides whether an accepted connection is served: the caller must belong to this cluster, and must prove its
//! identity unless this node accepts connections without a key.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::time::timeout;

use crate::log_throttle::LogThrottle;
use crate::transport::frame::{FRAME_BUFFER_BYTES, Frame, FrameContent};
use crate::transport::handshake::{Greeting, GreetingError};
use crate::transport::link_security::SecurityError;
use crate::transport::peers::Peers;
use crate::transport::write_buffer::WriteBuffer;

const GREETING_TIMEOUT: Duration = Duration::from_secs(5);

/// Authenticates a caller, and checks its greeting. Returns both halves of the connection and the greeting, which is
/// not answered yet. A refusal is logged and returned as an error. A caller whose greeting is refused is told the
/// reason.
pub(crate) async fn admit<S: AsyncRead + AsyncWrite + Send + Unpin + 'static>(
    stream: S,
    peers: &Peers,
    refusals: &LogThrottle,
) -> io::Result<(impl AsyncRead + Unpin + use<S>, impl AsyncWrite + Unpin + use<S>, Greeting)> {
    let log_refusal = |reason: &str| {
        if refusals.admits(reason) {
            tracing::warn!(%reason, "refused a connection of a peer");
        }
    };
    let (stream, proven) = match timeout(GREETING_TIMEOUT, peers.me.security.accept(stream)).await? {
        Ok(accepted) => accepted,
        Err(error) => {
            // A connection that was merely closed is not worth a log line: the peer has stopped, or it was a port scan.
            if matches!(error.get_ref(), Some(reason) if reason.is::<SecurityError>()) {
                log_refusal(&error.to_string());
            }
            return Err(error);
        }
    };
    let (reader, mut writer) = tokio::io::split(stream);
    let mut reader = BufReader::with_capacity(FRAME_BUFFER_BYTES, reader);
    let first = timeout(GREETING_TIMEOUT, Frame::read_first(&mut reader)).await??;
    let FrameContent::Greeting(greeting) = first.content else {
        return Err(io::Error::other("the first frame is not a greeting"));
    };
    let checked = Greeting::decode(&greeting).and_then(|greeting| {
        greeting.check(&peers.me.cluster, peers.me.node)?;
        greeting.check_proven(proven)?;
        Ok(greeting)
    });
    let checked = match checked {
        Ok(greeting) if peers.me.security.was_removed(greeting.from) => {
            let mut reply = greeting.answer_to_removed();
            peers.me.cluster_id.add_to(&mut reply);
            write_frame(&mut writer, FrameContent::Greeting(reply.encode())).await?;
            let from = greeting.from;
            Err(GreetingError::Removed { from })
        }
        Ok(greeting) if peers.me.cluster_id.differs_from(&greeting) => {
            let from = greeting.from;
            peers.note_other_cluster(from);
            Err(GreetingError::OtherCluster { from })
        }
        Ok(greeting) if peers.may_belong_to_restored_copy(&greeting) => {
            Err(GreetingError::UnknownCopy { from: greeting.from })
        }
        checked => checked,
    };
    match checked {
        Ok(greeting) => Ok((reader, writer, greeting)),
        Err(reason) => {
            let reason = reason.to_string();
            log_refusal(&reason);
            let refusal = FrameContent::Reset(Bytes::copy_from_slice(reason.as_bytes()));
            write_frame(&mut writer, refusal).await?;
            Err(io::Error::other(reason))
        }
    }
}

/// Tells a peer why its connection is refused.
async fn write_frame(writer: &mut (impl AsyncWrite + Unpin), content: FrameContent) -> io::Result<()> {
    let mut outgoing = WriteBuffer::default();
    let rpc_id = 0;
    Frame { rpc_id, content }.write_to(&mut outgoing);
    let reply = async {
        writer.write_all_buf(&mut outgoing).await?;
        writer.flush().await
    };
    timeout(GREETING_TIMEOUT, reply).await?
}
