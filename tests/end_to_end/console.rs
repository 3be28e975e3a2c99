//! The console and the admin API report the cluster state, do not change it, and reject foreign origins.

use std::time::{Duration, Instant};

use reqwest::Method;
use reqwest::header::{CONTENT_TYPE, HOST, ORIGIN};
use serde_json::{Value, json};
use zonemq_tests::benchmark;
use zonemq_tests::client::create_queue;
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::console_events::ClusterViews;
use zonemq_tests::web;

const TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum median time from a send until the console shows it.
const MAX_PUSH_LATENCY: Duration = Duration::from_millis(250);

fn url(cluster: &TestCluster, id: u64, path: &str) -> String {
    format!("http://{}{path}", cluster.api(id))
}

fn all_seen(view: &Value) -> bool {
    let nodes = view["nodes"].as_array().expect("a list");
    nodes.len() == 3 && nodes.iter().all(|node| node["seen"].is_object())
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
        peeked = cluster
            .get_json(leader, "/admin/queues/orders/messages?limit=10")
            .await;
    }
    let messages = peeked["messages"].as_array().expect("a list");
    assert_eq!(messages[0]["body"], "<b>one</b>");
    let last = messages.last().expect("the long one");
    assert_eq!(last["body_bytes"], 600 << 10);
    assert_eq!(last["body_is_truncated"], true);
    assert_eq!(last["body"].as_str().expect("text").len(), 256 << 10);
    let whole = format!(
        "/admin/messages/{}/body",
        last["id"].as_str().expect("an id")
    );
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
    assert_eq!(
        cluster.get(leader, "/admin/queues/other/messages").await.0,
        404
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn message_trace_shows_the_same_log_position_on_every_node() {
    let cluster = &TestCluster::start();
    let client = cluster.client(2);
    let queue = create_queue(&client, "traced").await;
    let sent = client.send_message().queue_url(&queue).message_body("one");
    let sent = sent.send().await.expect("sent");
    let id = sent.message_id().expect("an id");
    let path = format!("/console/messages/{id}");
    let places = |traces: &Value| {
        let nodes = traces["nodes"].as_array().expect("a list").clone();
        let place = |node: &Value| {
            let message = &node["trace"]["message"];
            (message["log_index"].clone(), message["log_offset"].clone())
        };
        nodes.iter().map(place).collect::<Vec<_>>()
    };
    let deadline = Instant::now() + TIMEOUT;
    let traces = loop {
        let traces = cluster.get_json(1, &path).await;
        // A follower that was not needed for the majority applies and syncs the entry later.
        let is_durable = |node: &Value| node["trace"]["entry"]["durable"] == true;
        let mut nodes = traces["nodes"].as_array().expect("a list").iter();
        if nodes.all(is_durable) && places(&traces).iter().all(|(index, _)| index.is_u64()) {
            break traces;
        }
        assert!(Instant::now() < deadline, "{traces:#}");
    };
    let places = places(&traces);
    assert!(places.iter().all(|place| *place == places[0]), "{traces:#}");

    let printed = cluster.stdout(&["trace", id]);
    assert!(
        printed.contains("visible in traced, received 0 times"),
        "{printed}"
    );
    assert!(printed.contains("On the disk of 3 of 3 nodes"), "{printed}");
    assert!(
        !printed.contains('\u{1b}'),
        "no colours where there is no terminal"
    );

    let received = client.receive_message().queue_url(&queue).send().await;
    let received = received.expect("received");
    let handle = received.messages()[0].receipt_handle().expect("a handle");
    let delete = client.delete_message().queue_url(&queue);
    delete.receipt_handle(handle).send().await.expect("deleted");
    let leader = cluster.leader().await;
    let trace = cluster
        .get_json(leader, &format!("/admin/messages/{id}"))
        .await;
    assert_eq!(trace["message"], Value::Null, "no queue holds it");
    assert_eq!(
        trace["entry"]["index"], places[0].0,
        "its entry is still there"
    );

    assert_eq!(cluster.get(1, "/admin/messages/17").await.0, 400);
}

#[tokio::test(flavor = "multi_thread")]
async fn console_shows_each_sent_message() {
    let cluster = &TestCluster::start();
    let client = cluster.client(1);
    let queue = create_queue(&client, "pushed").await;
    let mut views = ClusterViews::of(cluster, 3).await;
    views.until("all nodes are seen", all_seen).await;
    let visible = |view: &Value| {
        let nodes = view["nodes"].as_array().expect("a list");
        let counts = nodes
            .iter()
            .map(|node| &node["seen"]["queues"][0]["visible"]);
        counts.filter_map(Value::as_u64).max()
    };
    let mut took = Vec::new();
    for count in 1..=20_u64 {
        let send = client.send_message().queue_url(&queue).message_body("one");
        send.send().await.expect("sent");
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
    let client = cluster.client(1);
    let queue = create_queue(&client, "given-up").await;
    let send = client.send_message().queue_url(&queue).message_body("one");
    send.send().await.expect("it is sent");
    let receive = client.receive_message().queue_url(&queue);
    let received = receive.send().await.expect("an answer");
    let handle = received.messages()[0].receipt_handle().expect("a handle");
    // Only the leader reports the queues.
    let are = |view: &Value, expected: (u64, u64)| {
        let nodes = view["nodes"].as_array().expect("a list");
        let queues = nodes.iter().map(|node| &node["seen"]["queues"][0]);
        let mut actual = queues.filter(|queue| !queue.is_null()).peekable();
        actual.peek().is_some()
            && actual.all(|it| it["visible"] == expected.0 && it["in_flight"] == expected.1)
    };
    let mut views = ClusterViews::of(cluster, 2).await;
    views.until("in flight", |now| are(now, (0, 1))).await;
    let shorten = client.change_message_visibility().queue_url(&queue);
    let shorten = shorten.receipt_handle(handle).visibility_timeout(2);
    shorten.send().await.expect("it is in flight");
    let changed_at = Instant::now();
    views.until("visible", |now| are(now, (1, 0))).await;
    benchmark::at_most(
        "a timeout of 2 s",
        changed_at.elapsed(),
        Duration::from_secs(3),
    );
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
    let one_more = web::get(url(cluster, 2, "/console/events")).await;
    let one_more = one_more.expect("an answer");
    assert_eq!(one_more.status(), 503);
    let sentence = one_more.text().await.expect("a sentence");
    assert!(sentence.contains("16 open consoles"), "{sentence}");
    watching.pop();
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let again = web::get(url(cluster, 2, "/console/events")).await;
        if again.expect("an answer").status() == 200 {
            break;
        }
        assert!(Instant::now() < deadline, "there is room again");
    }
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
    let http = web::client();
    let faults = url(cluster, 1, "/console/faults");
    let set = http
        .post(&faults)
        .json(&cut)
        .send()
        .await
        .expect("an answer");
    let set: Value = set.json().await.expect("JSON");
    assert_eq!(set["number"], 1, "{set:#}");
    let done = |answer: &Value| {
        let nodes = answer["nodes"].as_array().expect("a list").clone();
        nodes.len() == 3 && nodes.iter().all(|node| node["done"] == true)
    };
    assert!(done(&set), "{set:#}");
    let shows_fault = |view: &Value| {
        let nodes = view["nodes"].as_array().expect("a list");
        let has = |node: &Value| node["seen"]["faults"][0]["words"] == "isolate n1";
        nodes.iter().all(has)
    };
    // The isolated node still shows all nodes.
    views.until("the cut is seen", shows_fault).await;
    let undone = http.delete(format!("{faults}/1")).send().await;
    let undone: Value = undone.expect("an answer").json().await.expect("JSON");
    assert!(done(&undone), "{undone:#}");
    let is_healed = |view: &Value| {
        let nodes = view["nodes"].as_array().expect("a list");
        let calm = |node: &Value| node["seen"]["faults"] == json!([]);
        nodes.iter().all(calm)
    };
    views.until("nothing is broken", is_healed).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leader_counts_sends_receives_and_deletes_from_all_nodes() {
    let cluster = &TestCluster::start();
    let queue = create_queue(&cluster.client(1), "counted").await;
    for id in 1..=3 {
        let client = cluster.client(id);
        let send = client.send_message().queue_url(&queue).message_body("one");
        send.send().await.expect("sent");
    }
    let client = cluster.client(2);
    let received = client.receive_message().queue_url(&queue);
    let received = received.max_number_of_messages(2).send().await;
    let received = received.expect("received");
    let handle = received.messages()[0].receipt_handle().expect("a handle");
    let delete = client.delete_message().queue_url(&queue);
    delete.receipt_handle(handle).send().await.expect("deleted");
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
    let http = web::client();
    let call = async |id: u64, operation: &str, input: &Value| {
        let path = format!("/console/nodes/{id}");
        let request = json!({ "operation": operation, "input": input });
        let asked = http.post(url(cluster, 1, &path)).json(&request);
        let answer = asked.send().await.expect("an answer");
        (answer.status().as_u16(), answer.text().await.expect("text"))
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
    assert_eq!(lessons.len(), 11);
    let steps = lessons.iter().filter_map(|it| it["steps"].as_array());
    let acts = steps.flatten().map(|step| &step["act"]);
    for act in acts.filter(|act| act.get("fault").is_some()) {
        let who = match act["fault"]["kind"].as_str() {
            Some("lose_answers") => &json!("leader"),
            _ => &act["fault"]["who"],
        };
        assert_eq!(act["who"], *who, "the act names the target of its fault");
    }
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
        let asked = http
            .get(url(cluster, 1, path))
            .header(HOST, "evil.example:9324");
        let refused = asked.send().await.expect("an answer");
        assert_eq!(refused.status(), 403, "{path}");
        // Without CORS headers, a browser does not let another origin read the response.
        let asked = http
            .get(url(cluster, 1, path))
            .header(ORIGIN, "http://evil.example");
        let answer = asked.send().await.expect("an answer");
        let permits =
            |name: &&reqwest::header::HeaderName| name.as_str().starts_with("access-control");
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
        let asked = asked
            .header(HOST, "evil.example")
            .header(CONTENT_TYPE, "application/json");
        let refused = asked.body("{}").send().await.expect("an answer");
        assert_eq!(refused.status(), 403, "{path}");
    }
    // A form on another site can send this without a CORS preflight.
    for path in ["/console/faults", "/console/nodes/1"] {
        let form = http.post(url(cluster, 1, path));
        let form = form.header(CONTENT_TYPE, "text/plain").body("{}");
        assert_eq!(
            form.send().await.expect("an answer").status(),
            415,
            "{path}"
        );
    }
    for path in ["/console/faults", "/console/faults/1", "/console/nodes/1"] {
        let got = http.get(url(cluster, 1, path)).send().await;
        assert_eq!(got.expect("an answer").status(), 405, "{path}");
    }
    let page = web::get(url(cluster, 1, "/console"))
        .await
        .expect("an answer");
    let policy = page.headers()["content-security-policy"]
        .to_str()
        .expect("text");
    for part in [
        "default-src 'none'",
        "script-src 'self'",
        "frame-ancestors 'none'",
    ] {
        assert!(policy.contains(part), "{policy}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn peek_top_and_status_commands_show_messages_and_nodes() {
    let cluster = &TestCluster::start();
    let client = cluster.client(1);
    let queue = create_queue(&client, "shown").await;
    let send = client.send_message().queue_url(&queue);
    send.message_body("one\nand two")
        .send()
        .await
        .expect("sent");
    let queues = cluster.stdout(&["peek"]);
    assert!(queues.contains("shown"), "{queues}");
    let queues: Value = serde_json::from_str(&cluster.stdout(&["peek", "--json"])).expect("JSON");
    assert_eq!(queues["queues"][0]["visible"], 1);
    let peeked = cluster.stdout(&["peek", "shown"]);
    assert!(peeked.contains("one⏎and two"), "{peeked}");
    let peeked: Value =
        serde_json::from_str(&cluster.stdout(&["peek", "shown", "--json"])).expect("JSON");
    assert_eq!(peeked["messages"][0]["body"], "one\nand two");
    let top = cluster.stdout(&["top"]);
    for part in ["n1", "n2", "n3", "leader", "follower", "shown"] {
        assert!(top.contains(part), "{part} in {top}");
    }
    let status = cluster.stdout(&["status"]);
    assert!(
        status.contains("leader") && !status.contains('\u{1b}'),
        "{status}"
    );

    let no_queue = cluster.zonemq(&["peek", "other"]);
    assert_eq!(no_queue.status.code(), Some(2), "{no_queue:?}");
    let no_id = cluster.zonemq(&["trace", "not-an-id"]);
    assert_eq!(no_id.status.code(), Some(2), "{no_id:?}");
}
