//! TLS for connections to HTTP endpoints.

use std::sync::Arc;
use std::time::Duration;

use rustls::client::WantsClientCert;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::time_provider::TimeProvider;
use rustls::{ClientConfig, ConfigBuilder, RootCertStore};
use tokio::sync::OnceCell;
use tokio_rustls::TlsConnector;
use zonemq_edge::tls::authorities::Authorities;
use zonemq_edge::tls::certificate::cryptography;
use zonemq_world::{AnyClock, AnyWorld, Clock, World};

/// Creates TLS connections. The machine's certificate authorities are read on first use.
#[derive(Default)]
pub(super) struct Tls(OnceCell<TlsConnector>);

impl Tls {
    pub(super) async fn connector(&self, world: &AnyWorld, extra: &Authorities) -> Result<&TlsConnector, String> {
        let find = async || {
            let own_world = world.clone();
            let extra = extra.clone();
            let trusted = world.compute(move || trusted(&own_world, extra)).await;
            let trusted = trusted.ok_or("the certificates of this machine cannot be read")?;
            let config = builder(world, trusted).map_err(|why| why.to_string())?;
            Ok(TlsConnector::from(Arc::new(config.with_no_client_auth())))
        };
        self.0.get_or_try_init(find).await
    }
}

fn trusted(world: &AnyWorld, extra: Authorities) -> RootCertStore {
    let mut store = extra.0;
    let certificates = world.trusted_certificates().into_iter();
    // Some of the machine's certificates are too old to be parsed.
    store.add_parsable_certificates(certificates.map(CertificateDer::from));
    store
}

fn builder(
    world: &AnyWorld,
    trusted: RootCertStore,
) -> Result<ConfigBuilder<ClientConfig, WantsClientCert>, rustls::Error> {
    let time = Arc::new(ClockTimeProvider(world.clock().clone()));
    let builder = ClientConfig::builder_with_details(cryptography().into(), time);
    let builder = builder.with_safe_default_protocol_versions()?;
    Ok(builder.with_root_certificates(trusted))
}

/// The node's clock, for checking the validity of certificates.
#[derive(Debug)]
struct ClockTimeProvider(AnyClock);

impl TimeProvider for ClockTimeProvider {
    fn current_time(&self) -> Option<UnixTime> {
        let now = Duration::from_millis(self.0.now_millis());
        Some(UnixTime::since_unix_epoch(now))
    }
}

#[cfg(test)]
mod tests {
    use rcgen::{CertifiedKey, KeyPair, generate_simple_self_signed};
    use rustls::ServerConfig;
    use rustls::pki_types::{PrivatePkcs8KeyDer, ServerName};
    use tokio::io::duplex;
    use tokio_rustls::TlsAcceptor;
    use zonemq_world::real::RealWorld;

    use super::*;

    fn certified() -> CertifiedKey<KeyPair> {
        generate_simple_self_signed(["localhost".to_owned()]).unwrap()
    }

    fn acceptor(certified: &CertifiedKey<KeyPair>) -> TlsAcceptor {
        let key = PrivatePkcs8KeyDer::from(certified.signing_key.serialize_der());
        let config = ServerConfig::builder_with_provider(cryptography().into())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![certified.cert.der().clone()], key.into());
        TlsAcceptor::from(Arc::new(config.unwrap()))
    }

    #[tokio::test]
    async fn webhook_server_needs_a_certificate_for_its_name_from_a_trusted_ca() {
        let own_world = certified();
        let another = certified();
        let acceptor = acceptor(&own_world);
        for (authority, name, is_believed) in
            [(&own_world, "localhost", true), (&own_world, "elsewhere.example", false), (&another, "localhost", false)]
        {
            let authorities = Authorities::parse(authority.cert.pem().as_bytes()).unwrap();
            let tls = Tls::default();
            let connector = tls.connector(&AnyWorld::new(RealWorld::new()), &authorities).await;
            let (here, there) = duplex(1 << 16);
            let name = ServerName::try_from(name).unwrap();
            let (connected, _) = tokio::join!(connector.unwrap().connect(name.clone(), here), acceptor.accept(there));
            assert_eq!(connected.is_ok(), is_believed, "{name:?}: {connected:?}");
        }
    }

    #[test]
    fn a_file_without_certificates_is_rejected() {
        for wrong in ["", "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"] {
            assert!(Authorities::parse(wrong.as_bytes()).is_err(), "{wrong}");
        }
    }
}
