//! The certificate of a node. It can be replaced while the node runs.

use std::sync::Arc;
use std::time::Duration;

use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::{self, PemObject};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use tokio::sync::watch;
use x509_cert::certificate::{CertificateInner, Raw};
use x509_cert::der::Decode;

/// A certificate with its chain and its key.
#[derive(Clone, Debug)]
pub struct Certificate(Arc<CertifiedKey>);

/// The validity period of a certificate, as times since the Unix epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Validity {
    /// The start of the validity.
    pub from: Duration,
    /// The end of the validity. Clients reject the certificate afterwards.
    pub until: Duration,
}

/// Why a certificate cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum CertificateError {
    /// The file contains no certificate.
    #[error("the certificate file contains no certificate in PEM form, which begins with -----BEGIN CERTIFICATE-----")]
    None,
    /// The certificate is damaged.
    #[error("the certificate cannot be read: {0}")]
    Chain(pem::Error),
    /// The key is not in PEM form, or is encrypted.
    #[error("the key file contains no unencrypted key in PEM form: {0}")]
    Key(pem::Error),
    /// Key and certificate do not match.
    #[error("the key does not match the certificate")]
    WrongKey,
    /// The kind of key or certificate is not supported.
    #[error("certificate and key cannot be used: {0}")]
    Unusable(rustls::Error),
}

impl Certificate {
    /// Reads PEM files, with the node's own certificate first.
    pub fn from_pem(chain: &[u8], key: &[u8]) -> Result<Certificate, CertificateError> {
        let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(chain).collect();
        let chain = chain.map_err(CertificateError::Chain)?;
        if chain.is_empty() {
            return Err(CertificateError::None);
        }
        let key = PrivateKeyDer::from_pem_slice(key).map_err(CertificateError::Key)?;
        let certified = CertifiedKey::from_der(chain, key, &cryptography());
        certified.map(|certified| Certificate(Arc::new(certified))).map_err(|error| match error {
            rustls::Error::InconsistentKeys(_) => CertificateError::WrongKey,
            error => CertificateError::Unusable(error),
        })
    }

    /// The validity of the certificate in the chain that expires first; `None` if no date is found.
    pub fn validity(&self) -> Option<Validity> {
        let read = |der: &CertificateDer<'_>| {
            let certificate = CertificateInner::<Raw>::from_der(der).ok()?;
            let validity = certificate.tbs_certificate().validity();
            Some(Validity {
                from: validity.not_before.to_unix_duration(),
                until: validity.not_after.to_unix_duration(),
            })
        };
        let all = self.0.cert.iter().filter_map(read);
        all.min_by_key(|validity| validity.until)
    }
}

/// The certificate that a server currently presents to clients, which may not be set yet. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct ShownCertificate(watch::Sender<Option<Certificate>>);

impl ShownCertificate {
    /// Replaces the certificate. Existing connections continue.
    pub fn show(&self, certificate: Certificate) {
        self.0.send_replace(Some(certificate));
    }

    /// Validity of the current certificate.
    pub fn validity(&self) -> Option<Validity> {
        self.0.borrow().as_ref().and_then(Certificate::validity)
    }

    /// Waits for the first certificate.
    pub(crate) async fn wait_until_set(&self) {
        // Cannot fail, since `self` has the sender.
        let _ = self.0.subscribe().wait_for(Option::is_some).await;
    }
}

impl ResolvesServerCert for ShownCertificate {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let shown = self.0.borrow();
        shown.as_ref().map(|certificate| certificate.0.clone())
    }
}

/// The algorithms of all TLS connections, which come from ring.
#[expect(deprecated, reason = "the library that knows post-quantum keys takes longer to build than all of zonemq")]
pub fn cryptography() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}
