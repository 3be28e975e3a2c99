//! Performs the handshake with a client that uses TLS.

use std::io;
use std::sync::Arc;

use rustls::ServerConfig;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use zonemq_world::AnyStream;

use crate::connection_timeouts::{ConnectionRequests, HEADER_TIMEOUT};
use crate::tls::certificate::{ShownCertificate, cryptography};

/// The first byte of a TLS connection. No HTTP request begins with it.
pub(crate) const TLS_HANDSHAKE: u8 = 0x16;

/// Accepts TLS connections.
#[derive(Clone)]
pub struct TlsServer {
    acceptor: TlsAcceptor,
    certificate: ShownCertificate,
}

impl TlsServer {
    /// Creates a server that presents whichever certificate is current at each handshake.
    pub fn new(certificate: ShownCertificate) -> Result<TlsServer, rustls::Error> {
        let config = ServerConfig::builder_with_provider(Arc::new(cryptography()))
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_cert_resolver(Arc::new(certificate.clone()));
        Ok(TlsServer { acceptor: TlsAcceptor::from(Arc::new(config)), certificate })
    }

    /// Performs the handshake, which has the same timeout as a request header.
    pub(crate) async fn accept(&self, stream: AnyStream, requests: &Arc<ConnectionRequests>) -> io::Result<AnyStream> {
        let handshake = timeout(HEADER_TIMEOUT, async {
            self.certificate.wait_until_set().await;
            self.acceptor.accept(stream).await
        });
        let stream = handshake.await??;
        // Count the handshake as a completed request, so that the idle timeout starts anew.
        drop(requests.begin());
        Ok(Box::new(stream))
    }
}

#[cfg(test)]
mod tests;
