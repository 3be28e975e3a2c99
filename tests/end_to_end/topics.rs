//! Delivery from SNS topics to HTTP and HTTPS endpoints.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use rcgen::generate_simple_self_signed;
use reqwest::Method;
use rustls::ServerConfig;
use rustls::pki_types::PrivatePkcs8KeyDer;
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::raw_http::Api;
use zonemq_tests::wait::until;
use zonemq_tests::web;

/// An HTTP endpoint that handles one request at a time, with the status that the test chooses.
struct HttpEndpoint {
    listener: TcpListener,
    tls: Option<TlsAcceptor>,
}

impl HttpEndpoint {
    async fn start() -> (HttpEndpoint, SocketAddr) {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("its address");
        let tls = None;
        (HttpEndpoint { listener, tls }, address)
    }

    /// Also returns its self-signed certificate for `localhost`.
    async fn start_with_tls() -> (HttpEndpoint, SocketAddr, String) {
        let certified = generate_simple_self_signed(["localhost".to_owned()]).expect("made");
        let key = PrivatePkcs8KeyDer::from(certified.signing_key.serialize_der());
        #[expect(deprecated, reason = "all our cryptography is that of ring")]
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let config = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .expect("versions")
            .with_no_client_auth()
            .with_single_cert(vec![certified.cert.der().clone()], key.into());
        let tls = TlsAcceptor::from(Arc::new(config.expect("a certificate with its key")));
        let (server, address) = HttpEndpoint::start().await;
        let server = HttpEndpoint { tls: Some(tls), ..server };
        (server, address, certified.cert.pem())
    }

    /// Responds to the next request, and returns its body.
    async fn answer(&self, status: &str) -> Value {
        let (stream, _) = self.listener.accept().await.expect("a caller");
        match &self.tls {
            None => answer_on(stream, status).await,
            Some(tls) => answer_on(tls.accept(stream).await.expect("TLS"), status).await,
        }
    }
}

async fn answer_on(stream: impl AsyncRead + AsyncWrite + Unpin, status: &str) -> Value {
    let mut stream = BufReader::new(stream);
    let body = read_post(&mut stream).await.expect("a request");
    answer_post(&mut stream, status).await;
    body
}

/// The body of the next request, or `None` if the connection is closed.
async fn read_post(stream: &mut BufReader<impl AsyncRead + Unpin>) -> Option<Value> {
    let mut length = 0;
    loop {
        let mut line = String::new();
        if stream.read_line(&mut line).await.unwrap_or_default() == 0 {
            return None;
        }
        let line = line.trim_end().to_ascii_lowercase();
        if let Some(text) = line.strip_prefix("content-length: ") {
            length = text.parse().expect("a number");
        }
        if line.is_empty() {
            break;
        }
    }
    let mut body = vec![0; length];
    stream.read_exact(&mut body).await.expect("a body");
    Some(serde_json::from_slice(&body).expect("JSON"))
}

async fn answer_post(stream: &mut (impl AsyncWrite + Unpin), status: &str) {
    let answer = format!("HTTP/1.1 {status}\r\ncontent-length: 0\r\n\r\n");
    // The node may have been killed meanwhile.
    let _ = stream.write_all(answer.as_bytes()).await;
    let _ = stream.flush().await;
}

/// A request that waits until the test answers it with 200.
struct Posted {
    body: Value,
    answer: oneshot::Sender<()>,
}

/// Takes any number of requests at a time, and keeps connections open.
async fn take_posts(listener: TcpListener, posted: mpsc::Sender<Posted>) {
    let mut connections = JoinSet::new();
    loop {
        let (stream, _) = listener.accept().await.expect("a caller");
        let posted = posted.clone();
        connections.spawn(async move {
            let mut stream = BufReader::new(stream);
            while let Some(body) = read_post(&mut stream).await {
                let (answer, answered) = oneshot::channel();
                let is_heard = posted.send(Posted { body, answer }).await.is_ok();
                if !is_heard || answered.await.is_err() {
                    return;
                }
                answer_post(&mut stream, "200 OK").await;
            }
        });
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn http_and_https_subscribers_receive_published_messages() {
    let folder = tempfile::tempdir().expect("a folder");
    let (server, address, certificate) = HttpEndpoint::start_with_tls().await;
    let file = folder.path().join("authorities.pem");
    std::fs::write(&file, certificate).expect("a file");
    let file = file.to_str().expect("a name");
    let cluster = TestCluster::start_with(&["--zones", "a", "--webhooks-ca", file]);
    slow_http_delivery_does_not_block_other_messages(&cluster).await;
    https_endpoint_confirms_receives_unsubscribes_and_resubscribes(&cluster, &server, address).await;
}

async fn slow_http_delivery_does_not_block_other_messages(cluster: &TestCluster) {
    const OTHERS: usize = 60;
    /// A little less than a node waits for an answer.
    const BEFORE_THE_RETRY: Duration = Duration::from_secs(14);
    let topics = Api::at(cluster.api(1));
    let (HttpEndpoint { listener, .. }, address) = HttpEndpoint::start().await;
    let (posted, mut posts) = mpsc::channel(1);
    let mut server = JoinSet::new();
    server.spawn(take_posts(listener, posted));
    let topic = topics.create_topic("orders", &[]).await;
    // Links must use the host name of the request, not the node's own address.
    let called = format!("http://localhost:{}/", cluster.api(1).port());
    let subscribe = format!(
        "{called}?Action=Subscribe&Version=2010-03-31&TopicArn={topic}&Protocol=http&Endpoint=http://{address}/"
    );
    let subscribed = web::get(subscribe).await.expect("an answer");
    assert_eq!(subscribed.status(), 200);
    let asked = posts.recv().await.expect("a question");
    asked.answer.send(()).expect("the node waits for it");
    let link = asked.body["SubscribeURL"].as_str().expect("a link");
    assert!(link.starts_with(&called), "{link} leads to {called}");
    let confirmed = web::get(link).await.expect("an answer");
    assert_eq!(confirmed.status(), 200);

    topics.publish(&topic, "slow").await;
    let slow = posts.recv().await.expect("the slow one");
    assert_eq!(slow.body["Message"], "slow");
    let others = async {
        for number in 0..OTHERS {
            topics.publish(&topic, &number.to_string()).await;
        }
    };
    let taken = async {
        let mut messages = BTreeSet::new();
        while messages.len() < OTHERS {
            let Posted { body, answer } = posts.recv().await.expect("another one");
            messages.insert(body["Message"].to_string());
            answer.send(()).expect("the node waits for it");
        }
        messages
    };
    let all = async { tokio::join!(others, taken).1 };
    let taken = timeout(BEFORE_THE_RETRY, all).await;
    assert!(!taken.expect("they wait for the slow one").contains("slow"));
    slow.answer.send(()).expect("the node still waits for it");
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_http_delivery_is_retried_by_the_next_leader() {
    let cluster = TestCluster::start();
    let leader = cluster.leader().await;
    let survivor = if leader == 1 { 2 } else { 1 };
    let topics = Api::at(cluster.api(survivor));
    let (server, address) = HttpEndpoint::start().await;
    let topic = topics.create_topic("orders", &[]).await;
    let endpoint = format!("http://{address}/");
    let at_once = r#"{"healthyRetryPolicy":{"numRetries":100,"minDelayTarget":1,"maxDelayTarget":1}}"#;
    topics.subscribe(&topic, &endpoint, &[("DeliveryPolicy", at_once)]).await;
    let asked = server.answer("200 OK").await;
    let secret = asked["Token"].as_str().expect("a token");
    let confirm = [("TopicArn", topic.as_str()), ("Token", secret)];
    topics.sns("ConfirmSubscription", &confirm).await.ok();

    topics.publish(&topic, "an order").await;
    let refused = server.answer("503 Service Unavailable").await;
    cluster.fault("kill", &format!("n{leader}"));
    let taken = server.answer("200 OK").await;
    assert_eq!(taken["MessageId"], refused["MessageId"]);
    assert_eq!(taken["Message"], "an order");
}

#[tokio::test(flavor = "multi_thread")]
async fn rejected_message_is_not_posted_again_while_its_dead_letter_queue_is_full() {
    let cluster = TestCluster::start_with(&["--zones", "a"]);
    let topics = Api::of(&cluster, 1);
    let dead = cluster.create_queue(1, "dead").await;
    let other = cluster.create_queue(1, "other").await;
    let (server, address) = HttpEndpoint::start().await;
    let topic = topics.create_topic("orders", &[]).await;
    let redrive = format!(r#"{{"deadLetterTargetArn":"{}"}}"#, dead.arn().await);
    let endpoint = format!("http://{address}/");
    topics.subscribe(&topic, &endpoint, &[("RedrivePolicy", &redrive)]).await;
    let asked = server.answer("200 OK").await;
    let link = asked["SubscribeURL"].as_str().expect("a link");
    assert_eq!(web::get(link).await.expect("an answer").status(), 200);

    topics.publish(&topic, "an order").await;
    let (call, _) = server.listener.accept().await.expect("a call");
    cluster.fault("disk-full", "n1");
    until("sends are refused", async || other.message("probe").send().await.is_err()).await;
    answer_on(call, "404 Not Found").await;
    let log = cluster.node_folder(1).join("node.log");
    until("the dead letter is refused", async || {
        let log = std::fs::read_to_string(&log).expect("a log");
        log.contains("wait for its dead-letter queue")
    })
    .await;

    cluster.stdout(&["fault", "heal"]);
    let has_dead_letter = until("the message is a dead letter", async || {
        cluster.advance_clock(1, Duration::from_secs(10)).await;
        dead.counts().await.visible == 1
    });
    tokio::select! {
        biased;
        again = server.answer("404 Not Found") => panic!("posted again: {again}"),
        () = has_dead_letter => {}
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn old_messages_of_an_endpoint_that_has_failed_for_an_hour_become_dead_letters() {
    let cluster = TestCluster::start_with(&["--zones", "a"]);
    let topics = Api::of(&cluster, 1);
    let dead = cluster.create_queue(1, "dead").await;
    let (server, address) = HttpEndpoint::start().await;
    let topic = topics.create_topic("orders", &[]).await;
    let redrive = format!(r#"{{"deadLetterTargetArn":"{}"}}"#, dead.arn().await);
    // No message runs out of attempts.
    let retries = r#"{"healthyRetryPolicy":{"numRetries":100}}"#;
    let attributes = [("RedrivePolicy", &*redrive), ("DeliveryPolicy", retries)];
    topics.subscribe(&topic, &format!("http://{address}/"), &attributes).await;
    let asked = server.answer("200 OK").await;
    let link = asked["SubscribeURL"].as_str().expect("a link");
    assert_eq!(web::get(link).await.expect("an answer").status(), 200);

    for _ in 0..150 {
        topics.publish(&topic, "old").await;
    }
    let hanging = server.listener.accept().await.expect("a call");
    cluster.advance_clock(1, Duration::from_hours(2)).await;
    topics.publish(&topic, "new").await;
    drop((hanging, server));
    until("the old messages are dead letters", async || {
        // Ends the pause of those that have had an attempt.
        cluster.advance_clock(1, Duration::from_secs(1)).await;
        dead.counts().await.visible >= 150
    })
    .await;
    while dead.counts().await.visible > 0 {
        for letter in dead.receive().await {
            let envelope: Value = serde_json::from_str(letter.body().expect("a body")).expect("JSON");
            assert_eq!(envelope["Message"], "old");
            dead.delete(&letter).await;
        }
    }
}

async fn https_endpoint_confirms_receives_unsubscribes_and_resubscribes(
    cluster: &TestCluster,
    server: &HttpEndpoint,
    address: SocketAddr,
) {
    let topics = Api::at(cluster.api(1));
    let topic = topics.create_topic("parcels", &[]).await;
    let endpoint = format!("https://localhost:{}/", address.port());
    topics.subscribe(&topic, &endpoint, &[]).await;
    let visit = async |response: &Value, link: &str| {
        let link = response[link].as_str().expect("a link");
        let answer = web::get(link).await.expect("an answer");
        assert_eq!(answer.status(), 200, "{link}");
    };
    let asked = server.answer("200 OK").await;
    assert_eq!(asked["Type"], "SubscriptionConfirmation");
    visit(&asked, "SubscribeURL").await;

    let texts = r#"{"default": "for all", "sqs": "for queues", "https": "for web servers"}"#;
    let publish = [("TopicArn", topic.as_str()), ("Message", texts), ("MessageStructure", "json")];
    topics.sns("Publish", &publish).await.ok();
    let response = server.answer("200 OK").await;
    assert_eq!(response["Message"], "for web servers");

    visit(&response, "UnsubscribeURL").await;
    let ended = server.answer("200 OK").await;
    assert_eq!(ended["Type"], "UnsubscribeConfirmation");
    topics.sns("Publish", &publish).await.ok();
    visit(&ended, "SubscribeURL").await;
    topics.sns("Publish", &publish).await.ok();
    let response = server.answer("200 OK").await;
    assert_eq!(response["Message"], "for web servers");
    for message in [asked, response, ended] {
        assert_ne!(message["Signature"], "");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_responses_of_sns_have_the_secrets_of_an_endpoint() {
    let cluster = TestCluster::start_with(&["--zones", "a"]);
    let api = Api::of(&cluster, 1);
    let (server, address) = HttpEndpoint::start().await;
    let topic = api.create_topic("orders", &[]).await;
    for url in [format!("http://{address}/hook?code=SECRET"), format!("http://SECRET@{address}/")] {
        api.subscribe(&topic, &url, &[]).await;
        let request = server.answer("200 OK").await;
        let token = request["Token"].as_str().expect("a token");
        api.sns("ConfirmSubscription", &[("TopicArn", &topic), ("Token", token)]).await.ok();
    }
    for path in ["/admin/topics", "/admin/events"] {
        let (_, page) = api.page(Method::GET, path).await;
        assert!(page.contains("/hook?…") && !page.contains("SECRET"), "{path}: {page}");
    }
    assert_eq!(api.sns("ListSubscriptions", &[]).await.body.matches("SECRET").count(), 2);
}
