//! Tests of TLS handshakes, and of their detection on a port that also serves plain HTTP.

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};
use tokio::time::{Instant, sleep};
use tokio_rustls::{TlsConnector, client};

use super::*;
use crate::connection_limit::ClientsWaiting;
use crate::connection_timeouts::{HEADER_TIMEOUT, IDLE_TIMEOUT, TimeoutStream};
use crate::protocols::{Accepted, Encryption, Protocols};
use crate::tls::certificate_authority::{Authority, subject_alt_name};

const CLUSTER: &str = "a cluster";

fn authority(secret: &[u8]) -> Authority {
    Authority::read(CLUSTER, secret).expect("it was just made")
}

fn port(authority: &Authority, names: &[&str]) -> TlsServer {
    let names = names.iter().filter_map(|name| subject_alt_name(name)).collect();
    let certificate = ShownCertificate::default();
    certificate.show(authority.issue(1, names).expect("a certificate"));
    TlsServer::new(certificate).expect("TLS is known")
}

/// A new connection to this port, and its other end.
fn connect(port: &TlsServer) -> (DuplexStream, impl Future<Output = io::Result<(AnyStream, Encryption)>>) {
    let (here, there) = duplex(1 << 16);
    let port = port.clone();
    let accepted = async move {
        let stream = TimeoutStream::new(there, ClientsWaiting::default());
        let requests = stream.requests();
        let protocols = Protocols { tls: Some(port), ..Protocols::default() };
        let opened = protocols.open(Accepted::for_test(Box::new(stream), requests)).await?;
        let (stream, transport, _) = opened.expect("it is no link");
        Ok((stream, transport))
    };
    (here, accepted)
}

/// Performs the handshake of a client that trusts only this authority.
async fn greet(
    stream: DuplexStream,
    authority: &Authority,
    name: &'static str,
) -> io::Result<client::TlsStream<DuplexStream>> {
    let mut roots = RootCertStore::empty();
    let certificate = CertificateDer::from_pem_slice(authority.certificate.as_bytes());
    roots.add(certificate.expect("PEM")).expect("an authority");
    let config = ClientConfig::builder_with_provider(Arc::new(cryptography()))
        .with_safe_default_protocol_versions()
        .expect("TLS is known")
        .with_root_certificates(roots)
        .with_no_client_auth();
    let name = ServerName::try_from(name).expect("a name");
    let connector = TlsConnector::from(Arc::new(config));
    connector.connect(name, stream).await
}

#[tokio::test]
async fn issued_certificates_are_valid_for_all_names_of_the_node() {
    let secret = Authority::make(CLUSTER).expect("an authority");
    // Each node reads it separately.
    let issues = authority(&secret);
    let trusted = authority(&secret);
    let port = port(&issues, &["localhost", "127.0.0.1", "[::1]", "zonemq-1"]);
    for (name, is_good) in
        [("localhost", true), ("127.0.0.1", true), ("::1", true), ("zonemq-1", true), ("zonemq-2", false)]
    {
        let (client, accepted) = connect(&port);
        let (greeted, _) = tokio::join!(greet(client, &trusted, name), accepted);
        assert_eq!(greeted.is_ok(), is_good, "{name}: {greeted:?}");
    }
    let stranger = authority(&Authority::make(CLUSTER).expect("an authority"));
    let (client, accepted) = connect(&port);
    let (greeted, _) = tokio::join!(greet(client, &stranger, "localhost"), accepted);
    assert!(greeted.is_err());
}

#[tokio::test]
async fn the_first_byte_distinguishes_tls_from_plain_http() {
    let authority = authority(&Authority::make(CLUSTER).expect("an authority"));
    let port = port(&authority, &["localhost"]);
    let (mut plain, accepted) = connect(&port);
    plain.write_all(b"GET /").await.expect("written");
    let (mut heard, transport) = accepted.await.expect("a client");
    let mut received = [0; 5];
    heard.read_exact(&mut received).await.expect("all of it");
    assert_eq!((&received, transport), (b"GET /", Encryption::None));

    let (client, accepted) = connect(&port);
    let (greeted, accepted) = tokio::join!(greet(client, &authority, "localhost"), accepted);
    let (mut heard, transport) = accepted.expect("a client");
    greeted.expect("greeted").write_all(b"GET /").await.expect("written");
    heard.read_exact(&mut received).await.expect("all of it");
    assert_eq!((&received, transport), (b"GET /", Encryption::Certificate));
}

#[tokio::test(start_paused = true)]
async fn a_handshake_times_out_after_ten_seconds() {
    let authority = authority(&Authority::make(CLUSTER).expect("an authority"));
    let port = port(&authority, &["localhost"]);
    let (mut silent, accepted) = connect(&port);
    let (accepted, (began, _open)) = tokio::join!(accepted, async {
        sleep(IDLE_TIMEOUT / 2).await;
        silent.write_all(&[TLS_HANDSHAKE]).await.expect("written");
        (Instant::now(), silent)
    });
    assert!(accepted.is_err());
    assert_eq!(began.elapsed().as_secs(), HEADER_TIMEOUT.as_secs());

    let (client, accepted) = connect(&port);
    let (greeted, accepted) = tokio::join!(greet(client, &authority, "localhost"), accepted);
    let mut greeted = greeted.expect("greeted");
    let (mut heard, _) = accepted.expect("a client");
    let (read, ()) = tokio::join!(heard.read_u8(), async {
        sleep(IDLE_TIMEOUT * 9 / 10).await;
        greeted.write_all(b"G").await.expect("written");
    });
    assert_eq!(read.expect("it rests for a minute"), b'G');
}
