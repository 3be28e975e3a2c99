//! Connects to servers, with TLS if an address begins with `https://`.

use std::io;
use std::sync::Arc;

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::endpoint::Endpoint;

/// Trusted certificate authorities. By default, there are none.
#[derive(Clone, Debug, Default)]
pub struct Trust(Option<Arc<ClientConfig>>);

/// Why there are no trusted authorities.
#[derive(Debug, thiserror::Error)]
pub enum TrustError {
    /// The text contains no certificate.
    #[error("it contains no CA certificate in PEM format (-----BEGIN CERTIFICATE-----)")]
    NoAuthority,
    /// TLS cannot be used.
    #[error("TLS cannot be used: {0}")]
    Tls(#[from] rustls::Error),
}

/// A connection with or without TLS.
pub(crate) trait ServerStream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> ServerStream for S {}

impl Trust {
    /// The authorities in a PEM file.
    pub fn in_pem(text: &[u8]) -> Result<Trust, TrustError> {
        let authorities: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(text).collect();
        Trust::in_these(authorities.map_err(|_| TrustError::NoAuthority)?)
    }

    /// The authorities that this machine trusts.
    pub fn of_this_machine() -> Result<Trust, TrustError> {
        Trust::in_these(rustls_native_certs::load_native_certs().certs)
    }

    fn in_these(authorities: Vec<CertificateDer<'static>>) -> Result<Trust, TrustError> {
        let mut roots = RootCertStore::empty();
        let (taken, _) = roots.add_parsable_certificates(authorities);
        if taken == 0 {
            return Err(TrustError::NoAuthority);
        }
        Ok(Trust(Some(client_config(roots)?.into())))
    }

    /// The configuration of a TLS client that trusts these authorities.
    pub fn config(&self) -> Result<ClientConfig, rustls::Error> {
        let config = self.0.as_deref().cloned();
        config.map_or_else(|| client_config(RootCertStore::empty()), Ok)
    }
}

fn client_config(roots: RootCertStore) -> Result<ClientConfig, rustls::Error> {
    #[expect(deprecated, reason = "the library that knows post-quantum keys takes longer to build than all of zonemq")]
    let provider = rustls::crypto::ring::default_provider();
    Ok(ClientConfig::builder_with_provider(provider.into())
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_no_client_auth())
}

/// Connects to a server, with TLS if the address requires it.
pub(crate) async fn dial(endpoint: &Endpoint, trust: &Trust) -> io::Result<Box<dyn ServerStream>> {
    let stream = TcpStream::connect(endpoint.authority()).await?;
    stream.set_nodelay(true)?;
    if !endpoint.speaks_tls() {
        return Ok(Box::new(stream));
    }
    let config = trust.0.clone();
    let config = config.ok_or_else(|| io::Error::other("no authority is trusted"))?;
    let name = ServerName::try_from(endpoint.host().to_owned()).map_err(io::Error::other)?;
    let connector = TlsConnector::from(config);
    Ok(Box::new(connector.connect(name, stream).await?))
}
