//! The signing key and its certificate. SNS signs with RSA, and clients support nothing else.

use std::convert::Infallible;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use rcgen::{CertificateParams, DnType, KeyPair, SigningKey as _};
use rsa::pkcs8::{DecodePrivateKey, EncodePrivateKey};
use rsa::rand_core::{TryCryptoRng, TryRng};
use rsa::sha2::{Digest, Sha256};
use rsa::{Pkcs1v15Sign, PrivateKey};
use sha1::Sha1;
use zonemq_edge::own_paths::SNS_CERTIFICATE_PREFIX;
use zonemq_keys::Secret;
use zonemq_sqs::shared::SignatureVersion;
use zonemq_world::Random;

/// The size of the RSA key, as in SNS.
const KEY_BITS: usize = 2048;
/// Subject of the certificate, which the AWS SDK for Java checks.
const SUBJECT: &str = "sns.amazonaws.com";

/// Why there is no key or no signature.
#[derive(Debug, thiserror::Error)]
pub(super) enum KeyError {
    #[error(transparent)]
    Rsa(#[from] rsa::Error),
    #[error(transparent)]
    Encoding(#[from] rsa::pkcs8::Error),
    #[error(transparent)]
    Certificate(#[from] rcgen::Error),
}

/// A private key, ready for signing.
#[derive(Debug)]
pub(super) struct SigningKey {
    /// The key for the `rsa` crate, which makes the SHA-1 signatures that `ring` does not support.
    for_sha1: PrivateKey,
    /// The key for the `ring` crate, which makes the SHA-256 signatures in less than half the time of the `rsa` crate.
    for_sha256: KeyPair,
    /// The self-signed certificate in PEM form.
    pub(super) certificate: String,
    /// A hash of the certificate, which is identical on all nodes, and unique to the key.
    pub(super) fingerprint: String,
}

impl SigningKey {
    /// Generates a key, in DER form. Takes some hundred milliseconds.
    pub(super) fn make(random: &impl Random) -> Result<Vec<u8>, KeyError> {
        let key = PrivateKey::new(&mut WorldRng(random), KEY_BITS)?;
        Ok(key.to_pkcs8_der()?.as_bytes().to_vec())
    }

    pub(super) fn read(der: &Secret<Vec<u8>>) -> Result<SigningKey, KeyError> {
        let der = der.expose().as_slice();
        let for_sha256 = KeyPair::try_from(der)?;
        let mut certificate = CertificateParams::new([SUBJECT.to_owned()])?;
        let subject = &mut certificate.distinguished_name;
        subject.push(DnType::CommonName, SUBJECT);
        // By default, the certificate is valid until the year 4096, so a cluster can sign after years of downtime.
        let certificate = certificate.self_signed(&for_sha256)?;
        let fingerprint = Sha256::digest(certificate.der());
        Ok(SigningKey {
            for_sha1: PrivateKey::from_pkcs8_der(der)?,
            for_sha256,
            certificate: certificate.pem(),
            fingerprint: hex::encode(&fingerprint[..16]),
        })
    }

    /// Returns a signature in base64. Takes some milliseconds.
    pub(super) fn sign(&self, version: SignatureVersion, text: &str) -> Result<String, KeyError> {
        let signature = match version {
            SignatureVersion::Sha1 => {
                let scheme = Pkcs1v15Sign::new::<Sha1>();
                let digest = Sha1::digest(text);
                // Without blinding, which would take twice as long: the exponentiation takes constant time.
                // `.deny.toml` explains why RUSTSEC-2023-0071 is accepted.
                self.for_sha1.sign(scheme, &digest)?
            }
            SignatureVersion::Sha256 => self.for_sha256.sign(text.as_bytes())?,
        };
        Ok(BASE64.encode(signature))
    }
}

/// Adapts the node's source of random numbers to the traits that the `rsa` crate needs.
struct WorldRng<'c, C>(&'c C);

impl<C: Random> TryRng for WorldRng<'_, C> {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        Ok(u32::try_from(self.0.next_u64() >> 32).unwrap_or_default())
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        Ok(self.0.next_u64())
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        for chunk in bytes.chunks_mut(8) {
            chunk.copy_from_slice(&self.0.next_u64().to_le_bytes()[..chunk.len()]);
        }
        Ok(())
    }
}

impl<C: Random> TryCryptoRng for WorldRng<'_, C> {}

pub(super) fn path_of(key: &SigningKey) -> String {
    format!("{SNS_CERTIFICATE_PREFIX}-{}.pem", key.fingerprint)
}
