//! `zonemq test`: a server that each test finds empty, and can look into.

use std::time::Duration;

use aws_sdk_sqs::config::{Config, Region};
use reqwest::Client;
use serde_json::{Value, json};
use zonemq_tests::binary;
use zonemq_tests::client::connect;

/// A test server, as tests in Rust start it.
struct Server {
    server: zonemq_test::Server,
    http: Client,
}

impl Server {
    fn start() -> Server {
        let server = zonemq_test::Server::start_program(binary::path());
        Server {
            server: server.expect("it starts"),
            http: Client::new(),
        }
    }

    async fn call(&self, operation: &str, input: Value) -> Value {
        let request = self.http.post(self.server.endpoint());
        let request = request
            .header("X-Amz-Target", format!("AmazonSQS.{operation}"))
            .header("Content-Type", "application/x-amz-json-1.0");
        let answer = request.body(input.to_string()).send().await;
        let answer = answer.expect("an answer");
        assert!(answer.status().is_success(), "{operation}: {answer:?}");
        let text = answer.text().await.expect("text");
        serde_json::from_str(&text).unwrap_or(Value::Null)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_test_server_makes_deleted_queues_again_at_once_and_is_empty_after_a_reset() {
    let server = Server::start();
    let orders = json!({ "QueueName": "orders" });
    let made = server.call("CreateQueue", orders.clone()).await;
    let url = json!({ "QueueUrl": made["QueueUrl"] });
    server.call("DeleteQueue", url).await;
    server.call("CreateQueue", orders).await;
    let topic = [
        ("Action", "CreateTopic"),
        ("Name", "news"),
        ("Version", "2010-03-31"),
    ];
    let topic = topic
        .map(|(name, value)| format!("{name}={value}"))
        .join("&");
    let made = server.http.post(server.server.endpoint()).body(topic);
    let made = made.header("Content-Type", "application/x-www-form-urlencoded");
    let made = made.send().await.expect("an answer");
    assert!(made.status().is_success(), "{made:?}");

    let path = format!("{}/admin/reset", server.server.endpoint());
    let from_a_page = server
        .http
        .post(&path)
        .header("Origin", "http://evil.example");
    let refused = from_a_page.send().await.expect("an answer");
    assert_eq!(refused.status(), 403);
    let reset = server.http.post(&path).timeout(Duration::from_secs(20));
    let reset = reset.send().await.expect("an answer").text().await;
    let told: Value = serde_json::from_str(&reset.expect("text")).expect("JSON");
    assert_eq!(told, json!({ "queues": 1, "topics": 1 }));
    let left = server.call("ListQueues", json!({})).await;
    assert_eq!(
        left["QueueUrls"].as_array().map_or(0, Vec::len),
        0,
        "{left}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_test_in_rust_advances_the_clock_and_its_server_ends_with_it() {
    let server = Server::start();
    let made = server
        .call("CreateQueue", json!({ "QueueName": "later" }))
        .await;
    let url = &made["QueueUrl"];
    let send = json!({ "QueueUrl": url, "MessageBody": "pay", "DelaySeconds": 900 });
    server.call("SendMessage", send).await;
    let receive = json!({ "QueueUrl": url });
    let early = server.call("ReceiveMessage", receive.clone()).await;
    assert_eq!(early["Messages"], Value::Null);
    let advanced = server.server.advance(Duration::from_mins(15));
    advanced.expect("the server allows it");
    let due = server.call("ReceiveMessage", receive).await;
    assert_eq!(due["Messages"][0]["Body"], "pay");
    server.server.reset().expect("the server allows it");
    let address = server.server.endpoint().to_owned();
    drop(server);
    let gone = Client::new().get(address).send().await;
    assert!(gone.is_err(), "{gone:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_queue_of_another_region_is_found_by_its_name() {
    let server = Server::start();
    let address = server.server.endpoint();
    let client = connect(
        address
            .trim_start_matches("http://")
            .parse()
            .expect("an address"),
    );
    let create = async |region: &'static str| {
        let elsewhere = Config::builder().region(Region::new(region));
        let create = client.create_queue().queue_name("orders").customize();
        let created = create.config_override(elsewhere).send().await;
        created.expect("it is created");
    };
    let peek = |options: &[&str]| {
        let words = ["peek", "orders", "--json", "--endpoint", address];
        binary::run(&[&words[..], options].concat())
    };
    create("eu-west-1").await;
    assert!(peek(&[]).status.success());
    create("eu-west-2").await;
    let told = peek(&[]);
    let told = String::from_utf8_lossy(&told.stderr).into_owned();
    assert!(
        told.contains("eu-west-1") && told.contains("eu-west-2"),
        "{told}"
    );
    assert!(peek(&["--region", "eu-west-2"]).status.success());
}
