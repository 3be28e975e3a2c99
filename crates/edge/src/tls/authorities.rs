//! Certificate authorities that the operator trusts.

use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;

/// Additional certificate authorities for HTTP endpoints, besides those that the machine trusts.
#[derive(Clone, Debug)]
pub struct Authorities(pub RootCertStore);

impl Default for Authorities {
    fn default() -> Authorities {
        Authorities(RootCertStore::empty())
    }
}

/// The file contains no usable certificates.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("it contains no valid certificates in PEM form: {0}")]
pub struct InvalidAuthorities(String);

impl Authorities {
    /// Reads at least one certificate in PEM form.
    pub fn parse(pem: &[u8]) -> Result<Authorities, InvalidAuthorities> {
        let mut store = RootCertStore::empty();
        for certificate in CertificateDer::pem_slice_iter(pem) {
            let certificate = certificate.map_err(|why| InvalidAuthorities(why.to_string()))?;
            let added = store.add(certificate);
            added.map_err(|why| InvalidAuthorities(why.to_string()))?;
        }
        if store.is_empty() {
            return Err(InvalidAuthorities("there is none".to_owned()));
        }
        Ok(Authorities(store))
    }
}
