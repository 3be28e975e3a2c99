//! `zonemq trigger` and the functions of a queue file get every message, and delete only what has succeeded. A queue file
//! also subscribes HTTP endpoints.

mod stories;
mod under_chaos;

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::process::Stdio;
use std::time::Duration;

use aws_sdk_sqs::types::{QueueAttributeName, SendMessageBatchRequestEntry};
use axum::extract::State;
use axum::http::{Method, StatusCode};
use axum::response::Response;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt, AsyncRead, BufReader, Lines};
use tokio::net::TcpSocket;
use tokio::process::{Child, ChildStderr, Command};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinHandle;
use zonemq_tests::binary::{self, assert_usage_error, errors};
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::queue::{Counts, Queue};
use zonemq_tests::raw_http::Api;
use zonemq_tests::wait;

const DEADLINE: Duration = Duration::from_mins(1);
const THROWN: &str = r#"{"errorType": "Error", "errorMessage": "no\ncard"}"#;

/// A call that waits for its response. If it is dropped, the function has succeeded.
struct Call {
    event: Value,
    response: oneshot::Sender<String>,
}

impl Call {
    fn records(&self) -> &[Value] {
        self.event["Records"].as_array().expect("records")
    }

    fn respond(self, body: impl Into<String>) {
        self.response.send(body.into()).expect("the caller waits");
    }
}

/// The port of a function, which refuses connections unless it is served.
struct Port {
    reserved: TcpSocket,
    url: String,
}

struct Function {
    calls: mpsc::Receiver<Call>,
    server: JoinHandle<std::io::Result<()>>,
}

fn bound(address: SocketAddr) -> TcpSocket {
    let socket = TcpSocket::new_v4().expect("a socket");
    socket.set_reuseport(true).expect("an option");
    socket.bind(address).expect("a free port");
    socket
}

impl Port {
    fn new() -> Port {
        let reserved = bound(([127, 0, 0, 1], 0).into());
        let url = format!("http://{}/", reserved.local_addr().expect("bound"));
        Port { reserved, url }
    }

    fn serve(&self) -> Function {
        self.serve_with(|routes| routes)
    }

    /// Serves like Werkzeug, which answers `GET /` with 404 and this type of error.
    fn serve_as_werkzeug(&self, error: &'static str) -> Function {
        let not_found = (StatusCode::NOT_FOUND, [("x-amzn-errortype", error)]);
        let named = async |response: Response| ([("server", "Werkzeug/3.1.9")], response);
        self.serve_with(|routes| {
            let routes = routes.route("/", axum::routing::get(not_found));
            routes.layer(axum::middleware::map_response(named))
        })
    }

    fn serve_with(&self, change: impl FnOnce(axum::Router) -> axum::Router) -> Function {
        async fn handle(State(calls): State<mpsc::Sender<Call>>, body: String) -> String {
            let event = serde_json::from_str(&body).expect("JSON");
            let (response, responded) = oneshot::channel();
            let _ = calls.send(Call { event, response }).await;
            responded.await.unwrap_or_default()
        }
        let (sender, calls) = mpsc::channel(1);
        let routes = change(axum::Router::new().fallback(handle).with_state(sender));
        let listener = bound(self.reserved.local_addr().expect("bound")).listen(128);
        let server = tokio::spawn(async { axum::serve(listener?, routes).await });
        Function { calls, server }
    }
}

impl Function {
    async fn next(&mut self) -> Call {
        let call = tokio::time::timeout(DEADLINE, self.calls.recv()).await;
        call.expect("a call in time").expect("the server runs")
    }

    async fn stop(self) {
        self.server.abort();
        self.server.await.expect_err("it has run until now");
    }
}

/// A running `zonemq trigger`.
struct Trigger {
    child: Child,
    errors: Lines<BufReader<ChildStderr>>,
}

impl Trigger {
    async fn start(cluster: &TestCluster, url: &str, options: &str) -> Trigger {
        let mut command = Command::from(binary::command());
        command.args(["trigger", "--url", url]).args(binary::words(options));
        command.env("ZONEMQ_DATA", cluster.data()).kill_on_drop(true);
        let child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
        let mut child = child.expect("it starts");
        let output = child.stdout.as_mut().expect("piped");
        assert!(line(&mut BufReader::new(output).lines()).await.starts_with("Calling"));
        let errors = BufReader::new(child.stderr.take().expect("piped")).lines();
        Trigger { child, errors }
    }

    async fn says(&mut self, part: &str) {
        let line = line(&mut self.errors).await;
        assert!(line.contains(part), "{line}");
    }

    fn interrupt(&self) {
        let pid = self.child.id().and_then(|it| i32::try_from(it).ok());
        kill(Pid::from_raw(pid.expect("it runs")), Signal::SIGINT).expect("it runs");
    }
}

async fn line(lines: &mut Lines<BufReader<impl AsyncRead + Unpin>>) -> String {
    let line = tokio::time::timeout(DEADLINE, lines.next_line()).await;
    line.expect("a line in time").expect("text").expect("a line")
}

/// The folder of a queue file, and its path.
fn queue_file(text: &str) -> (TempDir, String) {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("queues.toml");
    std::fs::write(&path, text).expect("writable");
    (folder, path.display().to_string())
}

/// A node with the queue `orders`, whose messages become dead letters after one receive. Returns both queues.
async fn with_one_receive() -> (TestCluster, Queue, Queue) {
    let (_folder, file) = queue_file("queues.orders.dead_letters = { queue = 'dead', after = 1 }");
    let cluster = TestCluster::start_with(&["--zones", "a", "--queues", &file]);
    let orders = Queue::create(&cluster.client(1), "orders", &[]).await;
    let dead = Queue::create(&cluster.client(1), "dead", &[]).await;
    (cluster, orders, dead)
}

async fn until_counts(queue: &Queue, wanted: Counts) {
    wait::until_seen("the counts", async || queue.try_counts().await, |it| *it == Some(wanted)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_messages_that_the_function_lists_become_dead_letters() {
    let (cluster, orders, dead) = with_one_receive().await;
    for body in ["good", "bad", "good too"] {
        orders.send(body).await;
    }
    let port = Port::new();
    let url = &port.url;
    let mut function = port.serve();
    let refused = cluster.zonemq(&["trigger", "orders", "--url", url, "--timeout", "31"]);
    assert_usage_error(&refused, "exceeds the queue's visibility timeout of 30 s");
    assert_usage_error(&cluster.zonemq(&["trigger", "order", "--url", url]), "there is no queue order");

    let mut trigger = Trigger::start(&cluster, url, "orders --partial-failures").await;
    let call = function.next().await;
    let bad = call.records().iter().find(|it| it["body"] == "bad").expect("one batch");
    let failures = json!({ "batchItemFailures": [{ "itemIdentifier": bad["messageId"] }] });
    call.respond(failures.to_string());
    trigger.says("orders: 1 of 3 messages failed").await;
    cluster.advance_clock(1, Duration::from_secs(30)).await;
    // The next receive of the trigger moves the message.
    until_counts(&dead, Counts::visible(1)).await;
    assert_eq!(dead.receive_one().await.body(), Some("bad"));
    assert_eq!(orders.counts().await, Counts::NONE);
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_received_until_the_function_answers_and_ctrl_c_lets_its_call_finish() {
    let (cluster, orders, _) = with_one_receive().await;
    orders.send("shoes").await;
    let port = Port::new();
    let mut trigger = Trigger::start(&cluster, &port.url, "orders").await;
    trigger.says("paused, because http://127.0.0.1").await;
    assert_eq!(orders.counts().await, Counts::visible(1));

    let call = port.serve().next().await;
    trigger.interrupt();
    trigger.says("stopping after the open calls").await;
    call.respond("null");
    assert!(trigger.child.wait().await.expect("it ends").success());
    assert_eq!(orders.counts().await, Counts::NONE);
}

#[tokio::test(flavor = "multi_thread")]
async fn batch_whose_function_has_gone_waits_for_it_without_another_receive() {
    let (cluster, orders, dead) = with_one_receive().await;
    let port = Port::new();
    let function = port.serve();
    let mut trigger = Trigger::start(&cluster, &port.url, "orders --batch-size 2 --window 29").await;
    let in_flight = |in_flight| Counts { in_flight, ..Counts::NONE };
    orders.send("first").await;
    until_counts(&orders, in_flight(1)).await;
    function.stop().await;
    orders.send("second").await;
    trigger.says("paused").await;
    cluster.advance_clock(1, Duration::from_secs(30)).await;
    assert_eq!(orders.counts().await, in_flight(2));

    let call = port.serve().next().await;
    let counts = call.records().iter().map(|it| &it["attributes"]["ApproximateReceiveCount"]);
    assert_eq!(counts.collect::<Vec<_>>(), ["1", "1"]);
    call.respond("null");
    until_counts(&orders, Counts::NONE).await;
    assert_eq!(dead.counts().await, Counts::NONE);
}

#[tokio::test(flavor = "multi_thread")]
async fn empty_response_of_sam_is_a_failure_unless_the_function_returns_nothing() {
    for (error, options, is_kept) in [
        ("PathNotFoundLocally", "orders", true),
        ("PathNotFoundLocally", "orders --returns-nothing", false),
        ("NotFound", "orders", false),
    ] {
        let (cluster, orders, _) = with_one_receive().await;
        let port = Port::new();
        let mut function = port.serve_as_werkzeug(error);
        let url = format!("{}2015-03-31/functions/Charge/invocations", port.url);
        let mut trigger = Trigger::start(&cluster, &url, options).await;
        orders.send("shoes").await;
        function.next().await.respond("");
        if is_kept {
            trigger.says("add --returns-nothing").await;
        }
        trigger.interrupt();
        trigger.says("stopping after the open calls").await;
        assert!(trigger.child.wait().await.expect("it ends").success());
        assert_eq!(orders.counts().await != Counts::NONE, is_kept, "{options}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn call_to_the_emulator_keeps_its_place_after_a_timeout_until_it_ends() {
    let (cluster, orders, _) = with_one_receive().await;
    let port = Port::new();
    let mut function = port.serve();
    let url = format!("{}2015-03-31/functions/function/invocations", port.url);
    let mut trigger = Trigger::start(&cluster, &url, "orders --timeout 1").await;
    orders.send("slow").await;
    let slow = function.next().await;
    trigger.says("the call timed out after 1 s").await;
    orders.send("later").await;
    trigger.says("still works on a call that timed out").await;
    assert!(function.calls.is_empty());
    slow.respond("null");
    assert_eq!(function.next().await.records()[0]["body"], "later");
}

#[tokio::test(flavor = "multi_thread")]
async fn failure_in_a_fifo_batch_that_is_too_large_for_one_event_holds_back_only_its_group() {
    let cluster = TestCluster::start_with(&["--zones", "a"]);
    let orders = Queue::create_fifo(&cluster.client(1), "orders.fifo", &[]).await;
    for (number, group) in "aaaaaab".chars().enumerate() {
        orders.send_to(&group.to_string(), &"x".repeat(1 << 20), &number.to_string()).await;
    }
    let port = Port::new();
    let _trigger = Trigger::start(&cluster, &port.url, "orders.fifo").await;
    let mut function = port.serve();
    function.next().await.respond(THROWN);
    let call = function.next().await;
    let groups = call.records().iter().map(|it| &it["attributes"]["MessageGroupId"]);
    assert_eq!(groups.collect::<Vec<_>>(), ["b"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn delete_that_comes_after_the_visibility_timeout_of_a_fifo_queue_is_reported() {
    let cluster = TestCluster::start_with(&["--zones", "a"]);
    let orders = Queue::create_fifo(&cluster.client(1), "orders.fifo", &[]).await;
    orders.send_to("a", "shoes", "1").await;
    let port = Port::new();
    let mut function = port.serve();
    let mut trigger = Trigger::start(&cluster, &port.url, "orders.fifo").await;
    let call = function.next().await;
    cluster.advance_clock(1, Duration::from_secs(30)).await;
    call.respond("null");
    trigger.says("1 of the handled messages could not be deleted, and will return: the delete came after").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_message_is_handled_although_the_leader_is_killed() {
    const MESSAGES: usize = 2_000;
    let cluster = TestCluster::start();
    let leader = cluster.leader().await;
    let timeout = [(QueueAttributeName::VisibilityTimeout, "5")];
    let orders = Queue::create(&cluster.clients_except(leader)[0], "orders", &timeout).await;
    for first in (0..MESSAGES).step_by(10) {
        let entries = (first..first + 10).map(|number| {
            let entry = SendMessageBatchRequestEntry::builder().id(number.to_string());
            entry.message_body(number.to_string()).build().expect("complete")
        });
        let send = orders.client.send_message_batch().queue_url(&orders.url);
        send.set_entries(Some(entries.collect())).send().await.expect("sent");
    }
    let port = Port::new();
    let options = format!("orders --concurrency 4 --endpoint {}", cluster.api(leader));
    let _trigger = Trigger::start(&cluster, &port.url, &options).await;
    let mut function = port.serve();
    let mut handled = BTreeSet::new();
    let mut is_killed = false;
    while handled.len() < MESSAGES {
        let call = function.next().await;
        handled.extend(call.records().iter().map(|it| it["body"].to_string()));
        if handled.len() > MESSAGES / 4 && !std::mem::replace(&mut is_killed, true) {
            cluster.fault("kill", &format!("n{leader}"));
        }
    }
    drop(function);
    until_counts(&orders, Counts::NONE).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn function_behind_a_topic_gets_three_attempts_from_a_detached_cluster_until_it_is_down() {
    let port = Port::new();
    let (_folder, file) = queue_file(&format!(
        "functions.mail = {{ url = '{}', topic = 'events', filter = {{ kind = ['paid'] }} }}",
        port.url
    ));
    let mut function = port.serve();
    let mut cluster = TestCluster::start_with(&["--zones", "a"]);
    cluster.down();
    cluster.stdout(&["up", "--detach", "--queues", &file]);
    cluster.stdout(&["publish", "events", "filtered"]);
    let id = cluster.stdout(&["publish", "events", "shoes", "--attribute", "kind=paid"]);
    let log = || std::fs::read_to_string(cluster.data().join("functions.log")).expect("a log");
    for (attempt, next, wait) in [(1, "tried again in 60 s", 60), (2, "tried again in 120 s", 120), (3, "dropped", 0)] {
        let call = function.next().await;
        assert_eq!(call.records()[0]["Sns"]["Message"], "shoes");
        call.respond(THROWN);
        let line = format!("message {} failed in attempt {attempt}, and is {next}: Error: no card\n", id.trim());
        wait::until_seen("its line", async || log(), |it| it.ends_with(&line)).await;
        cluster.advance_clock(1, Duration::from_secs(wait.max(1))).await;
    }
    assert_eq!(cluster.json(&["peek", "function-mail"])["messages"], json!([]));

    let pid = std::fs::read_to_string(cluster.data().join("functions.pid")).expect("a process");
    let status = format!("/proc/{}/cmdline", pid.trim());
    let is_running = || std::fs::read(&status).is_ok_and(|it| !it.is_empty());
    assert!(is_running());
    cluster.stdout(&["down"]);
    wait::until("it has ended", async || !is_running()).await;
    let restarted = errors(&cluster.zonemq(&["up", "--detach"]));
    assert!(restarted.contains("functions of the last start are not called"), "{restarted}");
    cluster.stdout(&["down"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn http_endpoint_of_a_queue_file_is_asked_to_confirm_only_if_a_client_subscribes_it() {
    let port = Port::new();
    let urls = (0..10).map(|it| format!("'{}{it}' = {{}}\n", port.url));
    let (_folder, file) = queue_file(&format!("[topics.events.subscribers]\n{}", urls.collect::<Vec<_>>().concat()));
    let mut endpoint = port.serve();
    let cluster = TestCluster::start_with(&["--queue-groups", "3", "--queues", &file]);
    let api = Api::at(cluster.api(1));
    let reset = async |path| {
        let response = api.request(Method::POST, path).send().await;
        assert!(response.expect("a response").status().is_success());
    };
    for _ in 0..10 {
        reset("/admin/reset?recreate").await;
    }
    cluster.stdout(&["publish", "events", "shoes"]);
    for _ in 0..10 {
        let event = endpoint.next().await.event;
        assert_eq!(event["Message"], "shoes");
        let link = event["UnsubscribeURL"].as_str().expect("a link");
        let is_of = |node| link.starts_with(&format!("http://{}/?", cluster.api(node)));
        assert!((1..=3).any(is_of), "{link}");
    }

    reset("/admin/reset").await;
    let topic = api.create_topic("events", &[]).await;
    let url = format!("{}0", port.url);
    let subscription = [("TopicArn", &*topic), ("Protocol", "http"), ("Endpoint", &url)];
    api.sns("Subscribe", &subscription).await.ok();
    assert_eq!(endpoint.next().await.event["Type"], "SubscriptionConfirmation");
}
