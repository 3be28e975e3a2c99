//! Where did a message go? The terminal, the counts of topics and the commands tell.

use serde_json::json;
use zonemq_tests::binary::{self, assert_usage_error, errors, words};
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::raw_http::Api;
use zonemq_tests::wait::until_seen;

#[test]
fn with_prints_a_misspelt_name_once_unless_hints_are_off() {
    let script = "$0 send orders m --create; for name in ordres ordres unrelated; do $0 send $name m; done 2>&1; true";
    let hint = "zonemq: GetQueueUrl failed: the queue ordres does not exist. Did you mean orders?\n";
    for (hints, expected) in [(None, hint), (Some(("ZONEMQ_HINTS", "off")), "")] {
        let mut with = binary::command();
        with.args(["with", "--", "sh", "-c", script]).arg(binary::path()).envs(hints);
        assert_eq!(errors(&with.output().expect("it runs")), expected);
    }
}

#[test]
fn warning_about_another_region_follows_the_json_unless_hints_are_off() {
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join("q.toml"), "[queues.orders]").expect("written");
    for (hints, warnings) in [("on", 1), ("off", 0)] {
        let script = format!("$0 up --detach --json --zones a --port 0 --queues q.toml --hints {hints} 2>&1; $0 down");
        let mut shell = binary::command_of("sh");
        shell.args(["-c", &script]).arg(binary::path());
        shell.env("AWS_REGION", "eu-west-1").current_dir(&folder);
        let output = String::from_utf8(shell.output().expect("it runs").stdout).expect("text");
        assert!(output.starts_with('{'), "{output}");
        let found = output.matches("AWS_REGION is eu-west-1").count();
        assert_eq!(found, warnings, "{output}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn advice_about_envelopes_is_not_part_of_the_output_of_peek() {
    let cluster = TestCluster::start_with(&["--zones", "a"]);
    let api = Api::of(&cluster, 1);
    let queue = cluster.create_queue(1, "audit").await;
    let topic = api.create_topic("events", &[]).await;
    api.subscribe(&topic, &queue.arn().await, &[]).await;
    api.publish(&topic, "an event").await;
    let peeked = cluster.zonemq(&["peek", "audit"]);
    assert!(errors(&peeked).contains("--envelope"), "{peeked:?}");
    assert!(peeked.stdout.ends_with(b"available to consumers.\n"), "{peeked:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn each_copy_of_a_publish_is_counted_explained_and_traced() {
    for options in ["--zones a", "--zones a --queue-groups 4"] {
        let cluster = TestCluster::start_with(&words(options));
        let api = Api::of(&cluster, 1);
        let topic = api.create_topic("events", &[]).await;
        let audit = cluster.create_queue(1, "audit").await;
        let billing = cluster.create_queue(1, "billing").await;
        let filter = [("FilterPolicy", r#"{"total": [{"numeric": [">", 1]}]}"#)];
        api.subscribe(&topic, &audit.arn().await, &[]).await;
        api.subscribe(&topic, &billing.arn().await, &filter).await;
        api.subscribe(&topic, &billing.arn().await.replace("ll", "l"), &[]).await;
        let id = cluster.stdout(&words("publish events m --attribute total=secret"));
        audit.delete(&audit.receive_one().await).await;

        for (queue, result, reason) in [
            ("audit", "delivered", ""),
            ("billing", "filtered", "the attribute total is a String, and the filter needs a Number"),
            ("biling", "dropped", "the queue arn:aws:sqs:us-east-1:000000000000:biling does not exist"),
        ] {
            let subscriber = async || {
                let topics = cluster.get_json(1, "/admin/topics").await;
                let all = topics["topics"][0]["subscribers"].as_array().expect("a list");
                all.iter().find(|it| it["endpoint"] == queue).expect("subscribed").clone()
            };
            let found = until_seen(result, subscriber, |it| it[result] == 1).await;
            assert!(found["reason"].as_str().is_some_and(|it| it.starts_with(reason)), "{found}");
            assert_eq!(found["needs_attention"], !reason.is_empty());
            let series = format!(r#"subscription={},result="{result}"}} 1"#, found["id"]);
            until_seen(&series, async || cluster.get(1, "/metrics").await.1, |it| it.contains(&series)).await;
        }
        let trace = cluster.stdout(&["trace", id.trim()]);
        assert!(trace.contains("got a copy: audit."), "{trace}");
        assert!(trace.contains("not delivered to biling: the queue"), "{trace}");
        assert_usage_error(&cluster.zonemq(&["peek", "events"]), "but a topic");
        names_are_corrected(&cluster, &topic).await;

        api.sns("DeleteTopic", &[("TopicArn", &topic)]).await;
        api.create_topic("events", &[]).await;
        assert_eq!(cluster.get_json(1, "/admin/topics").await["topics"][0]["published"], 0);
    }
}

async fn names_are_corrected(cluster: &TestCluster, topic: &str) {
    let api = Api::of(cluster, 1);
    let send = json!({"QueueUrl": "http://localhost/000000000000/audit", "MessageBody": "m"});
    api.claiming("key", "eu-west-1", "sqs").call("SendMessage", &send).await;
    api.sns("Publish", &[("TopicArn", &format!("{topic}s")), ("Message", "m")]).await;
    api.form("/moto-api/reset", "").await;
    let log = async || std::fs::read_to_string(cluster.node_folder(1).join("node.log")).expect("a log");
    for line in [
        "events is dropped: the subscribed queue biling does not exist. Did you mean billing?",
        "SendMessage failed: the queue audit does not exist. Did you mean audit in us-east-1 (not eu-west-1)?",
        "Publish failed: the topic eventss does not exist. Did you mean events?",
        "use POST /admin/reset",
    ] {
        until_seen(line, log, |it| it.contains(line)).await;
    }
    for (command, meant) in [("send audti m", "audit"), ("peek audti", "audit"), ("publish event m", "events")] {
        assert_usage_error(&cluster.zonemq(&words(command)), &format!("Did you mean {meant}?"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn message_behind_a_locked_group_is_not_shown_as_available() {
    let cluster = TestCluster::start_with(&["--zones", "a"]);
    let [_, second] = [(); 2].map(|()| cluster.stdout(&words("send jobs.fifo m --create")));
    let receive = json!({"QueueUrl": "http://localhost/000000000000/jobs.fifo", "VisibilityTimeout": 600});
    Api::of(&cluster, 1).call("ReceiveMessage", &receive).await.ok();
    for command in [["peek", "jobs.fifo"], ["trace", second.trim()]] {
        let printed = cluster.stdout(&command);
        assert_eq!(printed.matches("group locked for").count(), 1, "{printed}");
    }
}
