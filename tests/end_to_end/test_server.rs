//! `zonemq test`: a server for the tests of other projects, which can be reset, inspected and moved forward in time.

use std::io::{BufRead, BufReader};
use std::process::Stdio;
use std::time::Duration;

use aws_sdk_sqs::config::{Config, Region};
use reqwest::Method;
use serde_json::{Value, json};
use zonemq_test::Server;
use zonemq_tests::binary;
use zonemq_tests::client::connect;
use zonemq_tests::raw_http::Api;
use zonemq_tests::web;

/// Starts a test server as the tests of other Rust projects do.
fn start() -> (Server, Api) {
    let server = Server::start_program(binary::path()).expect("it starts");
    let address = server.endpoint().trim_start_matches("http://").parse();
    (server, Api::at(address.expect("an address")))
}

#[tokio::test(flavor = "multi_thread")]
async fn test_server_recreates_deleted_queues_at_once_and_is_empty_after_a_reset() {
    let (_server, api) = start();
    let orders = json!({ "QueueName": "orders" });
    let made = api.call("CreateQueue", &orders).await.value();
    let url = json!({ "QueueUrl": made["QueueUrl"] });
    api.call("DeleteQueue", &url).await.ok();
    api.call("CreateQueue", &orders).await.ok();
    api.create_topic("news", &[]).await;

    let reset = || api.request(Method::POST, "/admin/reset");
    let from_a_page = reset().header("Origin", "http://evil.example");
    let refused = from_a_page.send().await.expect("an answer");
    assert_eq!(refused.status(), 403);
    let reset = reset().timeout(Duration::from_secs(20));
    let reset = reset.send().await.expect("an answer").text().await;
    let response: Value = serde_json::from_str(&reset.expect("text")).expect("JSON");
    assert_eq!(response, json!({ "queues": 1, "topics": 1 }));
    let left = api.call("ListQueues", &json!({})).await.value();
    assert_eq!(left["QueueUrls"].as_array().map_or(0, Vec::len), 0, "{left}");
}

#[tokio::test(flavor = "multi_thread")]
async fn reads_write_no_log_entry_and_the_deletions_of_a_reset_share_entries() {
    const QUEUES: u64 = 200;
    let (_server, api) = start();
    let entries = async || {
        let (_, status) = api.page(Method::GET, "/admin/status").await;
        let status: Value = serde_json::from_str(&status).expect("JSON");
        status["applied_index"].as_u64().expect("an index")
    };
    let of_queue = |it| json!({ "QueueName": format!("q{it}"), "QueueUrl": format!("q{it}") });
    for queue in 0..QUEUES {
        api.call("CreateQueue", &of_queue(queue)).await.ok();
    }
    let before = entries().await;
    for queue in 0..QUEUES {
        for read in ["GetQueueUrl", "GetQueueAttributes", "ListQueueTags"] {
            api.call(read, &of_queue(queue)).await.ok();
        }
        api.sns("ListTopics", &[]).await.ok();
    }
    assert_eq!(api.page(Method::POST, "/admin/reset").await.0, 200);
    // The node writes a few entries of its own.
    let written = entries().await - before;
    assert!(written < QUEUES / 4, "{written} entries");
}

#[tokio::test(flavor = "multi_thread")]
async fn rust_test_server_advances_its_clock_and_stops_when_dropped() {
    let (server, api) = start();
    let later = json!({ "QueueName": "later" });
    let made = api.call("CreateQueue", &later).await.value();
    let url = &made["QueueUrl"];
    let send = json!({ "QueueUrl": url, "MessageBody": "pay", "DelaySeconds": 900 });
    api.call("SendMessage", &send).await.ok();
    let receive = json!({ "QueueUrl": url });
    let early = api.call("ReceiveMessage", &receive).await.value();
    assert_eq!(early["Messages"], Value::Null);
    let advanced = server.advance(Duration::from_mins(15));
    advanced.expect("the server allows it");
    let due = api.call("ReceiveMessage", &receive).await.value();
    assert_eq!(due["Messages"][0]["Body"], "pay");
    server.reset().expect("the server allows it");
    let address = server.endpoint().to_owned();
    drop(server);
    let gone = web::client().get(address).send().await;
    assert!(gone.is_err(), "{gone:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_queue_of_another_region_is_found_by_its_name() {
    let (server, api) = start();
    let address = server.endpoint();
    let client = connect(api.address);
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
    let output = peek(&[]);
    let output = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(output.contains("eu-west-1") && output.contains("eu-west-2"), "{output}");
    assert!(peek(&["--region", "eu-west-2"]).status.success());
}

#[tokio::test(flavor = "multi_thread")]
async fn chain_of_dead_letter_queues_from_a_template_keeps_its_settings() {
    let (_server, api) = start();
    let create = async |name: &str, next: &str| {
        let target = format!("arn:aws:sqs:us-east-1:000000000000:{next}");
        let policy = json!({"deadLetterTargetArn": target, "maxReceiveCount": 2}).to_string();
        let attributes = json!({"QueueName": name, "VisibilityTimeout": "120", "RedrivePolicy": policy});
        let input = json!({"QueueName": name, "Attributes": attributes});
        api.call("CreateQueue", &input).await.value()
    };
    let (_, _, last) = tokio::join!(create("a", "b"), create("b", "c"), create("c", "d"));
    let input = json!({"QueueUrl": last["QueueUrl"], "AttributeNames": ["All"]});
    let found = api.call("GetQueueAttributes", &input).await.value();
    assert_eq!(found["Attributes"]["VisibilityTimeout"], "120");
}

#[test]
fn json_comes_before_all_warnings_and_a_failed_start_prints_them_too() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("queues.toml");
    let printed = |attributes: &str| {
        let text = format!("[topics.events]\nsubscribers = {{ email = {{}}, emails = {{}} }}\n{attributes}");
        std::fs::write(&file, text).expect("written");
        let (reader, writer) = std::io::pipe().expect("a pipe");
        let mut server = binary::command()
            .args(binary::words("test --local --port 0 --json --stop-with-input --hints off --queues"))
            .arg(&file)
            .stdin(Stdio::piped())
            .stdout(writer.try_clone().expect("shared"))
            .stderr(writer)
            .spawn()
            .expect("it starts");
        let lines: Vec<String> = BufReader::new(reader).lines().map_while(Result::ok).take(2).collect();
        server.wait().expect("it stops with its input");
        lines
    };
    let lines = printed("");
    assert!(lines[0].starts_with('{') && lines[1].contains("warning"), "{lines:?}");
    let lines = printed("attributes = { SignatureVersion = 9 }");
    assert!(lines[0].contains("warning"), "{lines:?}");
}
