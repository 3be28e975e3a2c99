//! Detects whether a client uses TLS, and performs the handshake.

use std::io;
use std::sync::Arc;

use rustls::ServerConfig;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncWrite, BufReader};
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use zonemq_queue::cluster::requester::Transport;

use super::connection_timeouts::{ConnectionRequests, HEADER_TIMEOUT};
use crate::tls::certificate::{ShownCertificate, cryptography};

/// The first byte of a TLS connection. No HTTP request begins with it.
const TLS_HANDSHAKE: u8 = 0x16;

/// A client's connection, with or without TLS.
pub(crate) trait ClientStream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> ClientStream for S {}

/// A connection that is ready for HTTP, and whether it uses TLS.
pub(crate) type Accepted = io::Result<(Box<dyn ClientStream>, Transport)>;

/// Accepts connections with and without TLS.
#[derive(Clone)]
pub(crate) struct TlsDetector {
    acceptor: TlsAcceptor,
    certificate: ShownCertificate,
}

impl TlsDetector {
    pub(crate) fn new(certificate: ShownCertificate) -> Result<TlsDetector, rustls::Error> {
        let config = ServerConfig::builder_with_provider(Arc::new(cryptography()))
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_cert_resolver(Arc::new(certificate.clone()));
        Ok(TlsDetector {
            acceptor: TlsAcceptor::from(Arc::new(config)),
            certificate,
        })
    }

    /// Detects TLS by the first byte, and performs the handshake. The handshake has the same timeout as a request header,
    /// from its first byte.
    pub(crate) async fn accept(
        &self,
        stream: Box<dyn ClientStream>,
        requests: &Arc<ConnectionRequests>,
    ) -> Accepted {
        // The buffer holds only the inspected byte, so later reads bypass it.
        let mut stream = BufReader::with_capacity(1, stream);
        if stream.fill_buf().await?.first() != Some(&TLS_HANDSHAKE) {
            return Ok((Box::new(stream), Transport::Plain));
        }
        let handshake = timeout(HEADER_TIMEOUT, async {
            self.certificate.wait_until_set().await;
            self.acceptor.accept(stream).await
        });
        let stream = handshake.await??;
        // Count the handshake as a completed request, so that the idle timeout starts anew.
        drop(requests.begin());
        Ok((Box::new(stream), Transport::Tls))
    }
}

#[cfg(test)]
mod tests;
