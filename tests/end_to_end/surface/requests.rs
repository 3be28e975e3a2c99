//! Lists the JSON keys of all HTTP paths outside SQS and SNS.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::SystemTime;

use bytes::Bytes;
use http::header::{ALLOW, CONTENT_TYPE, HOST};
use http::{Method, Request};
use reqwest::{Client, Response};
use serde_json::Value;
use zonemq_keys::{AccessKey, ClusterKey};
use zonemq_signature::{Signature, UnixSeconds};
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::web;

use super::content::Content;
use super::shape::Shape;
use crate::path_access;

/// A request for each path and method, in this order. `QUEUE`, `MESSAGE` and `STORY` stand for what the cluster holds.
const REQUESTS: &[(&str, &str, &str)] = &[
    ("GET", "/health", ""),
    ("GET", "/health/live", ""),
    ("GET", "/_localstack/health", ""),
    ("GET", "/_localstack/init", ""),
    ("GET", "/_localstack/init/ready", ""),
    ("GET", "/metrics", ""),
    ("GET", "/admin/status", ""),
    ("GET", "/admin/ca", ""),
    ("GET", "/admin/router", ""),
    ("GET", "/admin/router/certificate", ""),
    ("GET", "/admin/keys", ""),
    ("POST", "/admin/keys", r#"{"action": "enable", "id": "none"}"#),
    (
        "POST",
        "/admin/policy",
        r#"{"account": "000000000000", "action": "sqs:SendMessage", "queue": "our-orders",
            "queue_account": "000000000000", "region": "us-east-1"}"#,
    ),
    ("GET", "/admin/members", ""),
    ("GET", "/admin/diagnosis", ""),
    ("POST", "/admin/recovery", "{}"),
    ("POST", "/admin/backup", ""),
    ("POST", "/admin/webhooks/resume", ""),
    // Only a node that led knows of messages that broke a contract.
    ("GET", "/admin/topics?of=this-node", ""),
    ("GET", "/admin/near-match?queue=q", ""),
    (
        "POST",
        "/admin/topics/recipients",
        r#"{"topic": {"account": "000000000000", "region": "us-east-1", "name": "our-events"},
            "message": "{\"kind\": \"paid\"}"}"#,
    ),
    ("GET", "/admin/undelivered", ""),
    (
        "POST",
        "/admin/functions",
        r#"{"functions": [{"name": "f", "queue_arn": "q", "paused": "down", "failing": "error"}]}"#,
    ),
    ("GET", "/admin/functions", ""),
    ("GET", "/admin/events", ""),
    ("GET", "/admin/correlations/STORY", ""),
    ("GET", "/admin/queues", ""),
    ("GET", "/admin/queues/QUEUE", ""),
    ("GET", "/admin/queues/QUEUE/history", ""),
    ("POST", "/admin/queues/QUEUE/return", r#"{"messages": []}"#),
    ("POST", "/admin/queues/QUEUE/delete", r#"{"messages": []}"#),
    ("GET", "/admin/queues/QUEUE/messages", ""),
    ("GET", "/admin/messages/MESSAGE", ""),
    ("GET", "/console/messages/MESSAGE", ""),
    ("GET", "/console", ""),
    ("GET", "/console/main.js", ""),
    ("GET", "/console/lessons", ""),
    ("GET", "/console/groups", ""),
    ("GET", "/console/groups/0", ""),
    ("POST", "/console/nodes/1", r#"{"operation": "ListQueues", "input": {}}"#),
    (
        "POST",
        "/console/outlook",
        r#"{"nodes": [{"id": 1, "zone": "a", "state": "running"}], "leader": 1, "effects": []}"#,
    ),
    ("POST", "/admin/clock/advance", r#"{"millis": 1}"#),
    ("POST", "/admin/recover", r#"{"from": 1}"#),
    ("POST", "/console/faults", FAULT),
    ("POST", "/console/faults/1", r#"{"left_millis": 600000}"#),
    ("POST", "/admin/faults", FAULT),
    ("POST", "/admin/faults/2", r#"{"left_millis": 600000}"#),
    ("GET", "/admin/faults", ""),
    ("GET", "/admin/chaos", ""),
    ("GET", "/admin/overview?log=200", ""),
    ("GET", "/admin/log?last=200", ""),
    ("GET", "/console/events", ""),
    ("DELETE", "/admin/faults/2", ""),
    ("DELETE", "/console/faults/1", ""),
    ("DELETE", "/admin/faults", ""),
    ("DELETE", "/console/faults", ""),
    ("GET", "/admin/recording", ""),
    ("GET", "/console/recording", ""),
    ("POST", "/admin/reset", ""),
    ("POST", "/admin/members", r#"{"action": "drain", "node": 3}"#),
];
/// A fault without any effect.
const FAULT: &str = r#"{"words": "our-fault", "left_millis": 600000, "effects": [
    {"on": "link", "from": 1, "to": 2, "rule":
        {"latency_millis": 1, "jitter_millis": 1, "loss": 0.001, "bytes_per_second": 1000000000}},
    {"on": "disk", "node": 1, "rule": {"fsync_millis": 1, "bytes_per_second": 1000000000}},
    {"on": "clients", "node": 1, "rule": {}}]}"#;
/// Paths that other tests ask: they need a link that `zonemq console` prints, the certificate of a real topic, a
/// message that a queue holds, a node that waits for its setup, or a cluster that they may change for good. The first is a
/// list of `/admin/status`.
const TESTED_SEPARATELY: [&str; 10] = [
    "/admin/statuses",
    "/admin/scale",
    "/admin/queues/{name}/spread",
    "/_aws/sqs/messages",
    "/_aws/sqs/messages/",
    "/_aws/sqs/messages/{region}/{account}/{name}",
    "/admin/setup",
    "/console/enter",
    "/{certificate}",
    "/admin/messages/{id}/body",
];
/// Answers that are not described completely: an event of a recording has a shape of its own for each kind, and only
/// some happen. The nodes in the console's events are like `/admin/overview`.
const CLOSED: [&str; 2] = ["recorded.events", "nodes[].seen"];

/// One line for each key in the answers. What is no JSON has its content type.
pub(super) async fn answers(cluster: &TestCluster, content: &Content) -> BTreeSet<String> {
    let operator = Operator::of(cluster);
    assert_complete(&operator, cluster.api(1)).await;
    let mut shapes: BTreeMap<String, Shape> = BTreeMap::new();
    let mut lines = BTreeSet::new();
    for &(method, path, body) in REQUESTS {
        let question = format!("{method} {path}");
        // Some keys have a value on the leader only.
        let nodes = if method == "GET" { 1..=3 } else { 1..=1 };
        for node in nodes.map(|id| cluster.api(id)) {
            for path in content.examples(path) {
                let answer = operator.ask(node, method, &path, body).await;
                match read(answer).await {
                    Answer::Json(value) => {
                        shapes.entry(question.clone()).or_default().add(&value, &CLOSED);
                    }
                    Answer::Other(kind) => {
                        lines.insert(format!("{question}: {kind}"));
                    }
                }
            }
        }
    }
    for (question, shape) in shapes {
        lines.extend(shape.lines(&question));
    }
    lines
}

/// Fails if a path or a method of a node is missing in [`REQUESTS`].
async fn assert_complete(operator: &Operator, node: SocketAddr) {
    let asked = REQUESTS.iter().map(|(method, path, _)| {
        let (path, _) = path.split_once('?').unwrap_or((path, ""));
        (*method, path)
    });
    let asked: BTreeSet<(&str, &str)> = asked.collect();
    let what_to_do = "is new: add a request for it to REQUESTS in tests/end_to_end/surface/requests.rs";
    let documented = path_access::rows().flat_map(|(_, names, _)| names);
    for path in documented.filter(|name| name.starts_with('/')) {
        let is_asked = asked.iter().any(|(_, asked)| is_example(asked, path));
        assert!(is_asked || TESTED_SEPARATELY.contains(&path), "{path} {what_to_do}");
    }
    for (_, path) in &asked {
        // No path has this method, and the refusal names those that it has.
        let refused = operator.ask(node, "PUT", path, "").await;
        let allowed = refused.headers().get(ALLOW);
        let allowed = allowed.map_or("", |methods| methods.to_str().expect("text"));
        for method in allowed.split(',').filter(|it| !["", "HEAD"].contains(it)) {
            let is_asked = asked.contains(&(method, *path));
            assert!(is_asked, "{method} {path} {what_to_do}");
        }
    }
}

/// Whether this is an example of a documented path, as `/admin/faults/1` is of `/admin/faults/{number}`.
fn is_example(path: &str, documented: &str) -> bool {
    let parts: Vec<&str> = path.split('/').collect();
    let documented: Vec<&str> = documented.split('/').collect();
    let mut pairs = parts.iter().zip(&documented);
    parts.len() == documented.len() && pairs.all(|(part, documented)| part == documented || documented.starts_with('{'))
}

/// Sends requests as the operator does.
struct Operator {
    http: Client,
    key: AccessKey,
}

impl Operator {
    fn of(cluster: &TestCluster) -> Operator {
        let key = std::fs::read_to_string(cluster.data().join("cluster.key"));
        let key = ClusterKey::parse(&key.expect("a key")).expect("a key");
        Operator { http: web::client(), key: key.root_key() }
    }

    async fn ask(&self, node: SocketAddr, method: &str, path: &str, body: &str) -> Response {
        let mut request = Request::builder()
            .method(Method::from_bytes(method.as_bytes()).expect("a method"))
            .uri(format!("http://{node}{path}"))
            .header(HOST, node.to_string())
            .header(CONTENT_TYPE, "application/json")
            .body(Bytes::from(body.to_owned()))
            .expect("a request");
        let now = SystemTime::UNIX_EPOCH.elapsed().expect("after 1970");
        let signature = Signature { key: &self.key, region: "cluster", service: "zonemq" };
        signature.add_to(&mut request, UnixSeconds(now.as_secs()));
        let request = request.try_into().expect("a request");
        self.http.execute(request).await.expect("an answer")
    }
}

enum Answer {
    Json(Value),
    /// Its content type, or `nothing`.
    Other(String),
}

async fn read(mut response: Response) -> Answer {
    let url = response.url().clone();
    let status = response.status();
    let kind = response.headers().get(CONTENT_TYPE);
    let kind = kind.map_or("nothing", |kind| kind.to_str().expect("text"));
    let kind = kind.split(';').next().unwrap_or(kind).to_owned();
    if kind == "text/event-stream" {
        return Answer::Json(whole_view(&mut response).await);
    }
    let text = response.text().await.expect("text");
    // There is nothing to recover, and no other node for the vote of the drained one.
    assert!(status.is_success() || status == 409, "{url}: {status} {text}");
    if kind.ends_with("json") {
        Answer::Json(serde_json::from_str(&text).expect("JSON"))
    } else if status.is_success() {
        Answer::Other(kind)
    } else {
        Answer::Other(format!("{} {kind}", status.as_u16()))
    }
}

/// The first view of the console in which all nodes have answered.
async fn whole_view(response: &mut Response) -> Value {
    let mut text = String::new();
    loop {
        let chunk = response.chunk().await.expect("events").expect("no end");
        text += std::str::from_utf8(&chunk).expect("text");
        while let Some((event, rest)) = text.split_once("\n\n") {
            let view = event.strip_prefix("data: ").expect("data");
            let view: Value = serde_json::from_str(view).expect("JSON");
            text = rest.to_owned();
            let nodes = view["nodes"].as_array().expect("nodes");
            if nodes.iter().all(|node| node["seen"].is_object()) {
                return view;
            }
        }
    }
}
