//! The regional address of `zonemq up`. `tests/regional` has other SDKs and all kinds of faults.

use std::net::{TcpListener, TcpStream};
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use zonemq_tests::client::{connect, connect_with_retries, create_queue};
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::console_events::ClusterViews;
use zonemq_tests::queue::Queue;
use zonemq_tests::raw_http::{Api, JSON, answer};
use zonemq_tests::single_node::SingleNode;
use zonemq_tests::wait::{until, until_seen};

/// Waits until a field of the queue `orders` has this value.
async fn until_orders_have(cluster: &TestCluster, field: &str, value: u64) {
    let orders = async || {
        let leader = cluster.leader().await;
        cluster.get_json(leader, "/admin/queues/orders").await
    };
    until_seen(field, orders, |queue| queue[field] == value).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sdk_and_console_go_on_at_the_regional_address_when_the_leader_is_killed() {
    let cluster = TestCluster::start();
    let regional = cluster.regional();
    let leader = cluster.leader().await;
    let client = connect_with_retries(regional);
    let url = create_queue(&client, "orders").await;
    assert!(url.starts_with(&format!("http://{regional}/")), "{url}");
    let receive = client.receive_message().queue_url(&url);
    let receiver = tokio::spawn(receive.wait_time_seconds(20).send());
    until_orders_have(&cluster, "waiting_receivers", 1).await;
    ClusterViews::at(regional).await.next().await;

    let printed = cluster.stdout(&["fault", "kill", "leader"]);
    assert!(printed.contains("The regional address moves"), "{printed}");
    let send = client.send_message().queue_url(&url).message_body("after");
    send.send().await.expect("acknowledged");
    let answer = receiver.await.expect("no panic").expect("received");
    assert_eq!(answer.messages()[0].body(), Some("after"));
    assert_ne!(ClusterViews::at(regional).await.next().await["from"], leader);
    let status = cluster.stdout(&["status"]);
    assert!(!status.contains("replace"), "{status}");
    let fault = format!("kill leader (n{leader}).");
    for part in [&fault, "zonemq fault heal", "passes requests to n"] {
        assert!(status.replace('\n', " ").contains(part), "{status}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn after_lost_responses_a_send_is_stored_once_and_a_long_poll_gets_the_message_that_it_took() {
    let cluster = TestCluster::start();
    let regional = cluster.regional();
    let orders = Queue::create(&connect(regional), "orders", &[]).await;
    let receive = json!({"QueueUrl": orders.url, "WaitTimeSeconds": 20, "VisibilityTimeout": 600});
    let receiver = tokio::spawn(async move { Api::at(regional).call("ReceiveMessage", &receive).await });
    until_orders_have(&cluster, "waiting_receivers", 1).await;

    let leader = cluster.leader().await;
    cluster.fault("lose-responses", &format!("n{leader}"));
    let send = json!({"QueueUrl": orders.url, "MessageBody": "the only one"});
    let sender = tokio::spawn(async move { Api::at(regional).call("SendMessage", &send).await });
    until_orders_have(&cluster, "in_flight", 1).await;
    cluster.fault("kill", &format!("n{leader}"));
    let answer = sender.await.expect("no panic");
    assert_eq!(answer.status, 200, "{answer:?}");
    let answer = receiver.await.expect("no panic");
    assert!(answer.body.contains("the only one"), "{answer:?}");
    until_orders_have(&cluster, "in_flight", 1).await;
    until_orders_have(&cluster, "visible", 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn receiver_that_hangs_up_at_the_router_takes_no_message() {
    let cluster = TestCluster::start();
    let orders = Queue::create(&connect(cluster.regional()), "orders", &[]).await;
    let impatient = connect(cluster.regional());
    let receive = impatient.receive_message().queue_url(&orders.url);
    let receiver = tokio::spawn(receive.wait_time_seconds(20).send());
    until_orders_have(&cluster, "waiting_receivers", 1).await;
    let began = Instant::now();
    receiver.abort();
    until_orders_have(&cluster, "waiting_receivers", 0).await;
    assert!(began.elapsed() < Duration::from_secs(19), "it has only timed out");
}

#[tokio::test(flavor = "multi_thread")]
async fn response_of_megabytes_arrives_whole_through_the_router() {
    let cluster = TestCluster::start_with(&["--zones", "a"]);
    let orders = Queue::create(&connect(cluster.regional()), "orders", &[]).await;
    let numbers: Vec<String> = (100_000..250_000).map(|it| it.to_string()).collect();
    let body = numbers.concat();
    for _ in 0..3 {
        orders.send(&body).await;
    }
    let receive = orders.client.receive_message().queue_url(&orders.url);
    let received = receive.max_number_of_messages(10).send().await;
    let received = received.expect("received");
    assert_eq!(received.messages().len(), 3);
    assert!(received.messages().iter().all(|it| it.body() == Some(&body)));
}

#[tokio::test(flavor = "multi_thread")]
async fn router_follows_a_cluster_whose_only_node_is_replaced() {
    let cluster = TestCluster::start_with(&["--zones", "a"]);
    let client = connect_with_retries(cluster.regional());
    let orders = Queue::create(&client, "orders", &[]).await;
    orders.send("one").await;
    cluster.stdout(&["member", "add", "--zone", "a"]);
    cluster.stdout(&["member", "replace", "n1"]);
    let ids: Vec<u64> = cluster.status().nodes.iter().map(|node| node.id).collect();
    assert_eq!(ids, [2]);
    assert_eq!(orders.receive_one().await.body(), Some("one"));
}

#[tokio::test(flavor = "multi_thread")]
async fn queue_url_has_the_port_of_the_router_even_if_the_client_names_no_port() {
    let cluster = TestCluster::start_with(&["--zones", "a"]);
    let request = Api::at(cluster.regional()).request(reqwest::Method::POST, "/");
    let request = request
        .header("host", "localhost")
        .header("content-type", JSON)
        .header("x-amz-target", "AmazonSQS.CreateQueue")
        .body(r#"{"QueueName": "orders"}"#);
    let created = answer(request).await.value();
    let port = cluster.regional().port();
    assert_eq!(created["QueueUrl"], format!("http://localhost:{port}/000000000000/orders"));
}

#[tokio::test(flavor = "multi_thread")]
async fn regional_port_is_kept_across_restarts_and_replaced_if_it_is_taken() {
    let mut cluster = TestCluster::start_with(&["--zones", "a"]);
    let first = cluster.regional();
    cluster.down();
    assert!(TcpStream::connect(first).is_err(), "the router has stopped");
    cluster.up(&[]);
    assert_eq!(cluster.regional(), first);
    cluster.down();

    let _taken = TcpListener::bind(first).expect("it is free");
    let started = cluster.zonemq(&["up", "--detach", "--json"]);
    let warning = String::from_utf8_lossy(&started.stderr);
    assert!(warning.contains("is taken"), "{started:?}");
    let printed: Value = serde_json::from_slice(&started.stdout).expect("JSON");
    let second = cluster.regional();
    assert_eq!(printed["regional_endpoint"], format!("http://{second}"));
    assert_eq!(printed["endpoint"], printed["nodes"][0]["endpoint"]);
    create_queue(&connect(second), "orders").await;
    cluster.stdout(&["down"]);
    assert!(TcpStream::connect(second).is_err(), "the router has stopped");
}

#[tokio::test(flavor = "multi_thread")]
async fn single_node_without_a_given_key_treats_a_router_without_one_like_any_proxy() {
    let node = SingleNode::start(&["--cluster-key", "none"], &[]);
    until("it listens", async || TcpStream::connect(node.api).is_ok()).await;
    for (path, status) in [("/admin/router", 200), ("/admin/overview", 403)] {
        let request = Api::at(node.api).request(reqwest::Method::GET, path);
        let request = request.header("x-forwarded-zonemq-caller", "127.0.0.1:1 plain 1 unsigned");
        assert_eq!(request.send().await.expect("an answer").status(), status, "{path}");
    }
}
