//! Connects to a peer: tries each of its addresses, and at each address the configured encryption modes.

use std::io;
use std::time::Duration;

use tokio::io::AsyncWriteExt;
use tokio::time::timeout;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_world::{Address, Network};

use crate::transport::frame::{Frame, FrameContent};
use crate::transport::handshake::Greeting;
use crate::transport::link_security::{LinkMode, PeerStream};
use crate::transport::write_buffer::WriteBuffer;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// The deadline for the TLS handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(3);

/// Opens connections to one peer.
pub(crate) struct Dialer<N> {
    pub(crate) network: N,
    /// The encryption modes, the preferred one first.
    pub(crate) modes: Vec<LinkMode>,
    /// Whether the connections carry requests of clients. Such a connection is reset when it is given up, so that the
    /// kernel does not deliver its requests late.
    pub(crate) is_for_requests: bool,
}

impl<N: Network> Dialer<N> {
    /// Connects to the first address that works.
    pub(crate) async fn connect(&self, addresses: impl Iterator<Item = &Address>) -> io::Result<Box<dyn PeerStream>> {
        let mut last_error = io::ErrorKind::NotFound.into();
        for address in addresses {
            match self.connect_to(address).await {
                Ok(stream) => return Ok(stream),
                Err(error) => last_error = error,
            }
        }
        Err(last_error)
    }

    /// Connects with the first mode that the peer accepts.
    async fn connect_to(&self, address: &Address) -> io::Result<Box<dyn PeerStream>> {
        let mut last_error = io::ErrorKind::NotFound.into();
        for mode in &self.modes {
            let stream = if self.is_for_requests && !is_injected(Bug::LateRequestExecuted) {
                timeout(CONNECT_TIMEOUT, self.network.connect_abortive(address)).await??
            } else {
                timeout(CONNECT_TIMEOUT, self.network.connect(address)).await??
            };
            match timeout(HANDSHAKE_TIMEOUT, mode.begin(stream)).await? {
                Ok(stream) => return Ok(stream),
                Err(error) => last_error = error,
            }
        }
        Err(last_error)
    }

    /// Sends a greeting, and returns the answer.
    pub(crate) async fn greet(
        &self,
        addresses: impl Iterator<Item = &Address>,
        greeting: &Greeting,
    ) -> io::Result<Greeting> {
        let mut stream = self.connect(addresses).await?;
        let mut outgoing = WriteBuffer::default();
        let content = FrameContent::Greeting(greeting.encode());
        Frame { rpc_id: 0, content }.write_to(&mut outgoing);
        stream.write_all_buf(&mut outgoing).await?;
        stream.flush().await?;
        match Frame::read_first(&mut stream).await?.content {
            FrameContent::Greeting(answer) => Greeting::decode(&answer).map_err(io::Error::other),
            _ => Err(io::ErrorKind::InvalidData.into()),
        }
    }
}
