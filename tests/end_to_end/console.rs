//! The console and the admin API report the cluster state, do not change it, and reject foreign origins.

use std::time::{Duration, Instant};

use reqwest::Method;
use reqwest::header::{CONTENT_TYPE, HOST, ORIGIN};
use serde_json::{Value, json};
use zonemq_tests::benchmark;
use zonemq_tests::client::create_queue;
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::console_events::ClusterViews;
use zonemq_tests::raw_http::Api;
use zonemq_tests::wait::until;
use zonemq_tests::web;

const TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum median time from a send until the console shows it.
const MAX_PUSH_LATENCY: Duration = Duration::from_millis(250);

fn url(cluster: &TestCluster, id: u64, path: &str) -> String {
    format!("http://{}{path}", cluster.api(id))
}

fn nodes(view: &Value) -> &[Value] {
    view["nodes"].as_array().expect("a list")
}

fn all_seen(view: &Value) -> bool {
    nodes(view).len() == 3 && nodes(view).iter().all(|node| node["seen"].is_object())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lagging_follower_shows_a_queue_as_soon_as_its_creation_is_acknowledged() {
    let cluster = TestCluster::start();
    let leader = cluster.leader().await;
    let follower = leader % 3 + 1;
    cluster.fault_json(&format!("slow n{follower} --latency 100ms"));
    create_queue(&cluster.client(leader), "new").await;
    let shown = cluster.get_json(follower, "/admin/queues/new").await;
    assert_eq!(shown["name"], "new");
}

#[tokio::test(flavor = "multi_thread")]
async fn peeking_does_not_receive_messages_or_write_to_the_raft_log() {
    let cluster = &TestCluster::start();
    let client = cluster.client(1);
    let queue = create_queue(&client, "orders").await;
    let long = "é".repeat(300 << 10);
    for body in ["<b>one</b>", "two\u{1}", &long] {
        let send = client.send_message().queue_url(&queue).message_body(body);
        // SQS rejects the body with the control character.
        let _ = send.send().await;
    }
    let leader = cluster.leader().await;
    let before = cluster.get_json(leader, "/admin/overview").await["last_log_index"].as_u64();
    let before = before.expect("an index");
    let mut peeked = Value::Null;
    for _ in 0..5 {
        peeked = cluster.get_json(leader, "/admin/queues/orders/messages?limit=10").await;
    }
    let messages = peeked["messages"].as_array().expect("a list");
    assert_eq!(messages[0]["body"], "<b>one</b>");
    let last = messages.last().expect("the long one");
    assert_eq!(last["body_bytes"], 600 << 10);
    assert_eq!(last["body_is_truncated"], true);
    assert_eq!(last["body"].as_str().expect("text").len(), 256 << 10);
    let whole = format!("/admin/messages/{}/body", last["id"].as_str().expect("an id"));
    assert_eq!(cluster.get(leader, &whole).await.1, long);
    for message in messages {
        assert_eq!(message["receive_count"], 0, "nobody received it");
        assert_eq!(message["state"], "visible");
    }
    // The cluster writes entries of its own at any time: after an election, and while it is set up.
    let tail = cluster.get_json(leader, "/admin/log").await;
    let entries = tail["entries"].as_array().expect("a list").iter();
    let new = entries.filter(|entry| entry["index"].as_u64() > Some(before));
    let commands = new.filter_map(|entry| entry["commands"].as_array());
    let of_queue = commands.flatten().find(|it| !it["queue"].is_null());
    assert_eq!(of_queue, None, "no entry was written for a queue");
    assert_eq!(cluster.get(leader, "/admin/queues/other/messages").await.0, 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn message_trace_shows_the_same_log_position_on_every_node() {
    let cluster = &TestCluster::start();
    let queue = cluster.create_queue(2, "traced").await;
    let sent = queue.send("one").await;
    let id = sent.message_id().expect("an id");
    let path = format!("/console/messages/{id}");
    let places = |traces: &Value| {
        let place = |node: &Value| {
            let message = &node["trace"]["message"];
            (message["log_index"].clone(), message["log_offset"].clone())
        };
        nodes(traces).iter().map(place).collect::<Vec<_>>()
    };
    let deadline = Instant::now() + TIMEOUT;
    let traces = loop {
        let traces = cluster.get_json(1, &path).await;
        // A follower that was not needed for the majority applies and syncs the entry later.
        let is_durable = |node: &Value| node["trace"]["entry"]["durable"] == true;
        if nodes(&traces).iter().all(is_durable) && places(&traces).iter().all(|(index, _)| index.is_u64()) {
            break traces;
        }
        assert!(Instant::now() < deadline, "{traces:#}");
    };
    let places = places(&traces);
    assert!(places.iter().all(|place| *place == places[0]), "{traces:#}");

    let printed = cluster.stdout(&["trace", id]);
    assert!(printed.contains("visible in traced, received 0 times"), "{printed}");
    assert!(printed.contains("On the disk of 3 of 3 nodes"), "{printed}");
    assert!(!printed.contains('\u{1b}'), "no colours where there is no terminal");

    queue.delete(&queue.receive_one().await).await;
    let leader = cluster.leader().await;
    let trace = cluster.get_json(leader, &format!("/admin/messages/{id}")).await;
    assert_eq!(trace["message"], Value::Null, "no queue holds it");
    assert_eq!(trace["entry"]["index"], places[0].0, "its entry is still there");

    assert_eq!(cluster.get(1, "/admin/messages/17").await.0, 400);
}

#[tokio::test(flavor = "multi_thread")]
async fn console_shows_each_sent_message() {
    let cluster = &TestCluster::start();
    let queue = cluster.create_queue(1, "pushed").await;
    let mut views = ClusterViews::of(cluster, 3).await;
    views.until("all nodes are seen", all_seen).await;
    let visible = |view: &Value| {
        let counts = nodes(view).iter().map(|node| &node["seen"]["queues"][0]["visible"]);
        counts.filter_map(Value::as_u64).max()
    };
    let mut took = Vec::new();
    for count in 1..=20_u64 {
        queue.send("one").await;
        let sent_at = Instant::now();
        let is_shown = |view: &Value| visible(view) == Some(count);
        views.until("the message is shown", is_shown).await;
        took.push(sent_at.elapsed());
    }
    took.sort();
    let median = took[took.len() / 2];
    benchmark::at_most("median time until it is shown", median, MAX_PUSH_LATENCY);
}

#[tokio::test(flavor = "multi_thread")]
async fn expired_visibility_timeout_shows_in_the_counts_of_an_idle_queue() {
    let cluster = &TestCluster::start();
    let queue = cluster.create_queue(1, "given-up").await;
    queue.send("one").await;
    let received = queue.receive_one().await;
    // Only the leader reports the queues.
    let are = |view: &Value, expected: (u64, u64)| {
        let queues = nodes(view).iter().map(|node| &node["seen"]["queues"][0]);
        let mut actual = queues.filter(|queue| !queue.is_null()).peekable();
        actual.peek().is_some() && actual.all(|it| it["visible"] == expected.0 && it["in_flight"] == expected.1)
    };
    let mut views = ClusterViews::of(cluster, 2).await;
    views.until("in flight", |now| are(now, (0, 1))).await;
    queue.change_visibility(&received, 2).await;
    let changed_at = Instant::now();
    views.until("visible", |now| are(now, (1, 0))).await;
    benchmark::at_most("a timeout of 2 s", changed_at.elapsed(), Duration::from_secs(3));
    let shown_at = Instant::now();
    for id in 1..=3 {
        let is_visible = |line: &str| line.contains("state=\"visible\"") && line.ends_with(" 1");
        // A follower learns of it a moment later.
        while !cluster.get(id, "/metrics").await.1.lines().any(is_visible) {
            assert!(shown_at.elapsed() < TIMEOUT, "n{id}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn open_consoles_are_limited_and_closing_one_frees_a_slot() {
    let cluster = &TestCluster::start();
    let mut watching = Vec::new();
    for _ in 0..16 {
        let mut views = ClusterViews::of(cluster, 2).await;
        views.next().await;
        watching.push(views);
    }
    let (status, sentence) = cluster.get(2, "/console/events").await;
    assert_eq!(status, 503);
    assert!(sentence.contains("16 open consoles"), "{sentence}");
    watching.pop();
    let has_room = async || {
        let again = web::get(url(cluster, 2, "/console/events")).await;
        again.expect("an answer").status() == 200
    };
    until("there is room again", has_room).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn console_injects_shows_and_removes_a_partition_from_the_isolated_node() {
    let cluster = &TestCluster::start();
    let mut views = ClusterViews::of(cluster, 1).await;
    views.until("all nodes are seen", all_seen).await;
    let held = json!({ "passage": "held" });
    let cut = json!({ "words": "isolate n1", "left_millis": 60_000, "effects": [
        { "on": "link", "from": 1, "to": 2, "rule": held },
        { "on": "link", "from": 2, "to": 1, "rule": held },
        { "on": "link", "from": 1, "to": 3, "rule": held },
        { "on": "link", "from": 3, "to": 1, "rule": held },
    ] });
    let api = Api::of(cluster, 1);
    let (_, set) = api.post("/console/faults", &cut).await;
    let set: Value = serde_json::from_str(&set).expect("JSON");
    assert_eq!(set["number"], 1, "{set:#}");
    let done = |answer: &Value| nodes(answer).len() == 3 && nodes(answer).iter().all(|node| node["done"] == true);
    assert!(done(&set), "{set:#}");
    let shows_fault = |view: &Value| {
        let has = |node: &Value| node["seen"]["faults"][0]["words"] == "isolate n1";
        nodes(view).iter().all(has)
    };
    // The isolated node still shows all nodes.
    views.until("the cut is seen", shows_fault).await;
    let (_, undone) = api.page(Method::DELETE, "/console/faults/1").await;
    let undone: Value = serde_json::from_str(&undone).expect("JSON");
    assert!(done(&undone), "{undone:#}");
    let is_healed = |view: &Value| {
        let calm = |node: &Value| node["seen"]["faults"] == json!([]);
        nodes(view).iter().all(calm)
    };
    views.until("nothing is broken", is_healed).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leader_counts_sends_receives_and_deletes_from_all_nodes() {
    let cluster = &TestCluster::start();
    let queue = cluster.create_queue(1, "counted").await;
    for id in 1..=3 {
        queue.through(&cluster.client(id)).send("one").await;
    }
    let queue = queue.through(&cluster.client(2));
    let received = queue.receiver().max_number_of_messages(2).send().await;
    let received = received.expect("received");
    queue.delete(&received.messages()[0]).await;
    let leader = cluster.leader().await;
    let overview = cluster.get_json(leader, "/admin/overview").await;
    let actual = &overview["queues"][0];
    assert_eq!(actual["sent"], 3, "{actual}");
    assert_eq!(actual["received"], received.messages().len(), "{actual}");
    assert_eq!(actual["deleted"], 1, "{actual}");
}

#[tokio::test(flavor = "multi_thread")]
async fn console_forwards_only_valid_sqs_calls_to_the_chosen_node() {
    let cluster = &TestCluster::start();
    cluster.leader().await;
    let api = Api::of(cluster, 1);
    let call = async |id: u64, operation: &str, input: &Value| {
        let request = json!({ "operation": operation, "input": input });
        api.post(&format!("/console/nodes/{id}"), &request).await
    };
    let queue = json!({ "QueueName": "orders" });
    for id in 1..=3 {
        let (status, answer) = call(id, "CreateQueue", &queue).await;
        assert_eq!(status, 200, "{answer}");
        let answer: Value = serde_json::from_str(&answer).expect("JSON");
        // A node names itself as it was called.
        let expected = format!("http://{}/000000000000/orders", cluster.api(id));
        assert_eq!(answer["QueueUrl"], expected);
    }
    let (status, answer) = call(2, "GetQueueUrl", &json!({ "QueueName": "other" })).await;
    assert_eq!(status, 400, "SQS's own refusals come as they are");
    assert!(answer.contains("QueueDoesNotExist"), "{answer}");
    let long = json!({ "MessageBody": "x".repeat(64 << 10) });
    for (id, operation, input, status, part) in [
        (9, "CreateQueue", &queue, 404, "no node n9"),
        (1, "Create\r\nQueue", &queue, 400, "letters only"),
        (1, "SendMessage", &long, 413, "length limit"),
    ] {
        let (refused, why) = call(id, operation, input).await;
        assert_eq!(refused, status, "{why}");
        assert!(why.contains(part), "{why}");
    }
    let lessons = cluster.get_json(1, "/console/lessons").await;
    let lessons = lessons["lessons"].as_array().expect("a list");
    assert_eq!(lessons.len(), 20);
}

#[tokio::test(flavor = "multi_thread")]
async fn console_and_admin_paths_reject_foreign_hosts_and_origins() {
    let cluster = &TestCluster::start();
    let http = web::client();
    let paths = [
        "/admin/overview",
        "/admin/log",
        "/admin/queues/orders/messages",
        "/admin/messages/123e4567-e89b-42d3-a456-426614174000",
        "/console",
        "/console/main.js",
        "/console/lessons",
        "/console/events",
        "/console/messages/123e4567-e89b-42d3-a456-426614174000",
        "/admin/faults",
        "/admin/status",
        "/metrics",
        "/health",
    ];
    for path in paths {
        let asked = http.get(url(cluster, 1, path)).header(HOST, "evil.example:9324");
        let refused = asked.send().await.expect("an answer");
        assert_eq!(refused.status(), 403, "{path}");
        // Without CORS headers, a browser does not let another origin read the response.
        let asked = http.get(url(cluster, 1, path)).header(ORIGIN, "http://evil.example");
        let answer = asked.send().await.expect("an answer");
        let permits = |name: &&reqwest::header::HeaderName| name.as_str().starts_with("access-control");
        assert_eq!(answer.headers().keys().find(permits), None, "{path}");
    }
    for (method, path) in [
        (Method::POST, "/console/faults"),
        (Method::DELETE, "/console/faults"),
        (Method::POST, "/console/nodes/1"),
        (Method::POST, "/admin/faults"),
        (Method::POST, "/admin/clock/advance"),
        (Method::POST, "/admin/recover"),
    ] {
        let asked = http.request(method, url(cluster, 1, path));
        let asked = asked.header(HOST, "evil.example").header(CONTENT_TYPE, "application/json");
        let refused = asked.body("{}").send().await.expect("an answer");
        assert_eq!(refused.status(), 403, "{path}");
    }
    // A form on another site can send this without a CORS preflight.
    for path in ["/console/faults", "/console/nodes/1"] {
        let form = http.post(url(cluster, 1, path));
        let form = form.header(CONTENT_TYPE, "text/plain").body("{}");
        assert_eq!(form.send().await.expect("an answer").status(), 415, "{path}");
    }
    for path in ["/console/faults", "/console/faults/1", "/console/nodes/1"] {
        assert_eq!(cluster.get(1, path).await.0, 405, "{path}");
    }
    let page = web::get(url(cluster, 1, "/console")).await.expect("an answer");
    let policy = page.headers()["content-security-policy"].to_str().expect("text");
    for part in ["default-src 'none'", "script-src 'self'", "frame-ancestors 'none'"] {
        assert!(policy.contains(part), "{policy}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn peek_top_and_status_commands_show_messages_and_nodes() {
    let cluster = &TestCluster::start();
    let queue = cluster.create_queue(1, "shown").await;
    queue.send("one\nand two").await;
    let queues = cluster.stdout(&["peek"]);
    assert!(queues.contains("shown"), "{queues}");
    let queues = cluster.json(&["peek"]);
    assert_eq!(queues["queues"][0]["visible"], 1);
    let peeked = cluster.stdout(&["peek", "shown"]);
    assert!(peeked.contains("one⏎and two"), "{peeked}");
    let peeked = cluster.json(&["peek", "shown"]);
    assert_eq!(peeked["messages"][0]["body"], "one\nand two");
    let top = cluster.stdout(&["top"]);
    for part in ["n1", "n2", "n3", "leader", "follower", "shown"] {
        assert!(top.contains(part), "{part} in {top}");
    }
    let status = cluster.stdout(&["status"]);
    assert!(status.contains("leader") && !status.contains('\u{1b}'), "{status}");

    let no_queue = cluster.zonemq(&["peek", "other"]);
    assert_eq!(no_queue.status.code(), Some(2), "{no_queue:?}");
    let no_id = cluster.zonemq(&["trace", "not-an-id"]);
    assert_eq!(no_id.status.code(), Some(2), "{no_id:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn errors_of_admin_paths_do_not_repeat_a_long_value_in_full() {
    let cluster = TestCluster::start_with(&["--zones", "a"]);
    let input = json!({"messages": "x".repeat(10_000)});
    let (status, text) = Api::of(&cluster, 1).post("/admin/queues/orders/delete", &input).await;
    assert!(status == 422 && text.contains("x…x") && text.len() <= 1_024, "{status}: {text}");
}
