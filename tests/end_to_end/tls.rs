//! TLS for clients, with certificate files that are renewed or expire.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair, date_time_ymd};
use rustls::client::Resumption;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use zonemq_tests::single_node::SingleNode;
use zonemq_tests::wait::until;
use zonemq_tests::web;

/// Connections that stall in the handshake. The node closes them after ten seconds.
const SILENT: usize = 100;
const CALLERS: usize = 4;

/// A certificate and its key in PEM.
struct Issued {
    der: CertificateDer<'static>,
    certificate: String,
    key: String,
}

fn authority() -> CertifiedIssuer<'static, KeyPair> {
    let mut about = CertificateParams::default();
    about.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let key = KeyPair::generate().expect("a key");
    CertifiedIssuer::self_signed(about, key).expect("an authority")
}

fn localhost() -> CertificateParams {
    CertificateParams::new(["localhost".to_owned()]).expect("a name")
}

fn issue(authority: &CertifiedIssuer<'_, KeyPair>, about: &CertificateParams) -> Issued {
    let key = KeyPair::generate().expect("a key");
    let certificate = about.signed_by(&key, authority).expect("a certificate");
    Issued { der: certificate.der().clone(), certificate: certificate.pem(), key: key.serialize_pem() }
}

fn start_node(shown: &Issued) -> SingleNode {
    let files = [("cert", shown.certificate.as_str()), ("key", &shown.key)];
    SingleNode::start(&["--tls-cert", "./cert", "--tls-key", "./key"], &files)
}

/// Replaces a file atomically, as tools for certificate renewal do.
fn replace(file: &Path, text: &str) {
    let new = file.with_extension("new");
    fs::write(&new, text).expect("written");
    fs::rename(new, file).expect("renamed");
}

/// Makes a successful request on a new connection, and returns the server's certificate.
async fn call(api: SocketAddr, tls: &TlsConnector) -> Result<CertificateDer<'static>, String> {
    let run = |error: std::io::Error| error.to_string();
    let stream = TcpStream::connect(api).await.map_err(run)?;
    let name = ServerName::try_from("localhost").expect("a name");
    let mut stream = tls.connect(name, stream).await.map_err(run)?;
    let request = "POST / HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\ncontent-length: 2\r\n\
                   content-type: application/x-amz-json-1.0\r\nx-amz-target: AmazonSQS.ListQueues\r\n\r\n{}";
    stream.write_all(request.as_bytes()).await.map_err(run)?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.map_err(run)?;
    if !answer.starts_with("HTTP/1.1 200") {
        return Err(answer);
    }
    let shown = stream.get_ref().1.peer_certificates();
    Ok(shown.expect("a certificate")[0].clone())
}

#[tokio::test(flavor = "multi_thread")]
async fn certificate_is_reloaded_without_failed_requests_once_its_key_matches() {
    let authority = authority();
    let mut roots = RootCertStore::empty();
    roots.add(authority.der().clone()).expect("it is one");
    let mut trusting = ClientConfig::builder_with_provider(cryptography().into())
        .with_safe_default_protocol_versions()
        .expect("TLS is known")
        .with_root_certificates(roots)
        .with_no_client_auth();
    // A resumed session presents no certificate.
    trusting.resumption = Resumption::disabled();
    let tls = TlsConnector::from(Arc::new(trusting));

    let (first, second) = (issue(&authority, &localhost()), issue(&authority, &localhost()));
    let node = start_node(&first);
    until("the node answers", async || call(node.api, &tls).await.is_ok()).await;

    // These start a handshake, and then stall.
    let mut silent = Vec::new();
    for _ in 0..SILENT {
        let mut stream = TcpStream::connect(node.api).await.expect("connected");
        stream.write_all(&[0x16]).await.expect("written");
        silent.push(stream);
    }
    let stop = Arc::new(AtomicBool::new(false));
    let calls = Arc::new(AtomicUsize::new(0));
    let callers: Vec<_> = (0..CALLERS)
        .map(|_| {
            let stop = stop.clone();
            let calls = calls.clone();
            let api = node.api;
            let tls = tls.clone();
            tokio::spawn(async move {
                while !stop.load(Ordering::Relaxed) {
                    call(api, &tls).await?;
                    calls.fetch_add(1, Ordering::Relaxed);
                }
                Ok::<_, String>(())
            })
        })
        .collect();

    replace(&node.file("cert"), &second.certificate);
    let refusal = "still using the previous certificate";
    until("the node refuses what does not fit", async || node.count_in_log(refusal) > 0).await;
    assert_eq!(call(node.api, &tls).await, Ok(first.der));
    replace(&node.file("key"), &second.key);
    let is_new = async || call(node.api, &tls).await == Ok(second.der.clone());
    until("the new certificate is shown", is_new).await;

    stop.store(true, Ordering::Relaxed);
    for caller in callers {
        assert_eq!(caller.await.expect("no panic"), Ok(()));
    }
    assert_eq!(node.count_in_log(refusal), 1);
    assert!(calls.load(Ordering::Relaxed) > CALLERS);
    drop(silent);
}

#[tokio::test]
async fn certificate_expiry_is_reported_in_the_log_and_in_metrics() {
    let mut about = localhost();
    about.not_before = date_time_ymd(2000, 1, 1);
    about.not_after = date_time_ymd(2001, 1, 1);
    let node = start_node(&issue(&authority(), &about));
    until("the log tells of it", async || node.count_in_log("/cert expired on 2001-01-01, and clients reject it") == 1)
        .await;
    let url = format!("http://{}/metrics", node.api);
    until("metrics tell of it", async || {
        let response = web::get(&url).await.ok();
        let response = async { response?.text().await.ok() }.await.unwrap_or_default();
        response.contains("\nzonemq_certificate_expiration_timestamp_seconds 978307200\n")
    })
    .await;
}

#[tokio::test]
async fn commands_accept_https_endpoints_only_with_a_trusted_certificate() {
    let trusted = authority();
    let other = authority();
    let node = start_node(&issue(&trusted, &localhost()));
    let endpoint = format!("https://localhost:{}", node.api.port());
    let run = |command: &str, ca: &CertifiedIssuer<'_, KeyPair>| {
        let file = node.file("ca.pem");
        fs::write(&file, ca.pem()).expect("written");
        let file = file.to_str().expect("UTF-8");
        zonemq_tests::binary::run(&[command, "--endpoint", &endpoint, "--ca", file])
    };
    until("the node is healthy", async || run("health", &trusted).status.success()).await;
    for command in ["health", "status", "peek", "top", "events"] {
        let output = run(command, &trusted);
        assert!(output.status.success(), "{command}: {output:?}");
        let error = String::from_utf8(run(command, &other).stderr).expect("UTF-8");
        assert!(error.contains("certificate is not trusted") && error.contains("--ca"), "{command}: {error}");
    }
}

#[expect(deprecated, reason = "as in the node")]
fn cryptography() -> rustls::crypto::CryptoProvider {
    rustls::crypto::ring::default_provider()
}
