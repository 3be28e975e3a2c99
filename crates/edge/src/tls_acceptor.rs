//! Performs the handshake with a client that uses TLS.

use std::io;
use std::sync::Arc;

use rustls::ServerConfig;
use tokio_rustls::TlsAcceptor;
use zonemq_world::AnyStream;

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

    /// Performs the handshake, as soon as there is a certificate.
    pub(crate) async fn accept(&self, stream: AnyStream) -> io::Result<AnyStream> {
        self.certificate.wait_until_set().await;
        Ok(Box::new(self.acceptor.accept(stream).await?))
    }
}

#[cfg(test)]
mod tests;
