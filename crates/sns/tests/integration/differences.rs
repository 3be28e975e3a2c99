//! The known differences from AWS: one test for each row of the table in the README.

use std::collections::BTreeSet;

use serde_json::json;

use crate::server::{Server, TOPIC, server_with_a_topic};

/// The first cell of a row, and the test for it.
type Difference = (&'static str, fn(&mut Server));

const FIFO: &str = "arn:aws:sns:us-east-1:000000000000:orders.fifo";

const DIFFERENCES: &[Difference] = &[
    ("signatures are optional", |server| {
        // No request of these tests is signed.
        server.ok("ListTopics", &[]);
    }),
    ("policies are stored, but only apply if signatures are required", |server| {
        let policy = r#"{"Statement":{"Effect":"Deny","Principal":"*","Action":"sns:Publish"}}"#;
        set(server, "Policy", policy);
        publish(server, "m");
    }),
    ("queues receive messages without a policy", |server| {
        server.subscribed("q", &[]);
        publish(server, "m");
        assert_eq!(server.bodies("q").len(), 1);
    }),
    ("subscribers are queues and HTTP endpoints only", |server| {
        for protocol in ["email", "email-json", "sms", "lambda", "application", "firehose"] {
            let endpoint = [("TopicArn", TOPIC), ("Protocol", protocol), ("Endpoint", "x")];
            let (status, code, why) = server.call("Subscribe", &endpoint).expect_err(protocol);
            assert_eq!((status, &*code), (400, "InvalidParameter"));
            assert!(why.contains(&format!("{protocol} is not supported")), "{why}");
        }
    }),
    ("servers for development accept e-mail addresses, which stay pending", |server| {
        server.defaults.is_for_development = true;
        for protocol in ["email", "email-json"] {
            let answer = server.subscribe(TOPIC, protocol, "ops@example.com", &[]);
            assert_eq!(answer, "pending confirmation");
        }
        publish(server, "m");
        assert_eq!(server.logged.state.messages(), 0);
    }),
    ("operations for SMS, mobile push and data protection are rejected", |server| {
        for operation in ["SetSMSAttributes", "CreatePlatformApplication", "PutDataProtectionPolicy"] {
            let (status, code, _) = server.call(operation, &[]).expect_err(operation);
            assert_eq!((status, &*code), (400, "InvalidAction"));
        }
        let (_, _, why) =
            server.call("Publish", &[("PhoneNumber", "+15550100"), ("Message", "m")]).expect_err("not supported");
        assert!(why.contains("SMS is not supported"), "{why}");
    }),
    ("any KMS key id is accepted", |server| {
        set(server, "KmsMasterKeyId", "no key of anybody");
        publish(server, "m");
    }),
    ("TracingConfig and attributes for delivery logs have no effect", |server| {
        set(server, "TracingConfig", "Active");
        set(server, "SQSSuccessFeedbackSampleRate", "100");
        let response = server.ok("GetTopicAttributes", &[("TopicArn", TOPIC)]);
        assert!(response.contains("key=TracingConfig value=Active"), "{response}");
    }),
    ("an ArchivePolicy is rejected, except by servers for development and tests", |server| {
        fifo_topic(server);
        let policy = r#"{"MessageRetentionPeriod":"30"}"#;
        let set = |value| [("TopicArn", FIFO), ("AttributeName", "ArchivePolicy"), ("AttributeValue", value)];
        let create = [
            ("Name", "archived.fifo"),
            ("Attributes.entry.1.key", "FifoTopic"),
            ("Attributes.entry.1.value", "true"),
            ("Attributes.entry.2.key", "ArchivePolicy"),
            ("Attributes.entry.2.value", policy),
        ];
        let why = "Invalid parameter: ArchivePolicy Reason: not supported, because topics do not archive messages";
        server.refuses("CreateTopic", &create, (400, "InvalidParameter", why));
        server.refuses("SetTopicAttributes", &set(policy), (400, "InvalidParameter", why));
        server.defaults.is_for_development = true;
        server.ok("CreateTopic", &create);
        server.ok("SetTopicAttributes", &set(policy));

        // Any server returns a stored policy, and removes it.
        server.defaults.is_for_development = false;
        let response = server.ok("GetTopicAttributes", &[("TopicArn", FIFO)]);
        assert!(response.contains("key=ArchivePolicy value={"), "{response}");
        server.ok("SetTopicAttributes", &set("{}"));
        let response = server.ok("GetTopicAttributes", &[("TopicArn", FIFO)]);
        assert!(!response.contains("ArchivePolicy"), "{response}");
    }),
    ("a ReplayPolicy is rejected", |server| {
        fifo_topic(server);
        let queue = server.queue("q.fifo");
        let replay = [
            ("TopicArn", FIFO),
            ("Protocol", "sqs"),
            ("Endpoint", queue.as_str()),
            ("Attributes.entry.1.key", "ReplayPolicy"),
            ("Attributes.entry.1.value", r#"{"PointType":"Timestamp","StartingPoint":"2026-01-01T00:00:00.000Z"}"#),
        ];
        let why =
            "Invalid parameter: Attributes Reason: ReplayPolicy: not supported, because topics do not archive messages";
        server.refuses("Subscribe", &replay, (400, "InvalidParameter", why));
    }),
    ("a DataProtectionPolicy is rejected, except by servers for development and tests", |server| {
        let create = [("Name", "masked"), ("DataProtectionPolicy", r#"{"Name":"n"}"#)];
        let (status, _, why) = server.call("CreateTopic", &create).expect_err("refused");
        assert!(status == 400 && why.contains("DataProtectionPolicy Reason: not supported"), "{why}");
        server.defaults.is_for_development = true;
        server.ok("CreateTopic", &create);
    }),
    ("topics have an attribute Contract", |server| {
        set(server, "Contract", r#"{"mode":"observe","schema":{"type":"object"}}"#);
    }),
    ("changes of subscriptions and filters take effect immediately", |server| {
        let subscription = server.subscribed("q", &[]);
        let filter = [
            ("SubscriptionArn", subscription.as_str()),
            ("AttributeName", "FilterPolicy"),
            ("AttributeValue", r#"{"store":["london"]}"#),
        ];
        server.ok("SetSubscriptionAttributes", &filter);
        publish(server, "m");
        assert_eq!(server.bodies("q"), [""; 0]);
    }),
    ("pending subscriptions can be deleted", |server| {
        let subscription = pending_subscription(server);
        server.ok("Unsubscribe", &[("SubscriptionArn", &subscription)]);
        let response = server.ok("GetTopicAttributes", &[("TopicArn", TOPIC)]);
        assert!(response.contains("key=SubscriptionsPending value=0"), "{response}");
    }),
    ("subscriptions have no EffectiveDeliveryPolicy", |server| {
        let subscription = pending_subscription(server);
        let response = server.ok("GetSubscriptionAttributes", &[("SubscriptionArn", &subscription)]);
        assert!(!response.contains("EffectiveDeliveryPolicy"), "{response}");
    }),
    ("a topic has at most 1,000 subscriptions", |server| {
        for number in 0..1_000 {
            let queue = format!("arn:aws:sqs:us-east-1:000000000000:q{number}");
            server.subscribe(TOPIC, "sqs", &queue, &[]);
        }
        let one_more =
            [("TopicArn", TOPIC), ("Protocol", "sqs"), ("Endpoint", "arn:aws:sqs:us-east-1:000000000000:more")];
        let (status, code, _) = server.call("Subscribe", &one_more).expect_err("too many");
        assert_eq!((status, &*code), (403, "SubscriptionLimitExceeded"));
    }),
    ("the throughput of FIFO topics is unlimited", |server| {
        fifo_topic(server);
        for number in 0..400 {
            let number = number.to_string();
            let message = [
                ("TopicArn", FIFO),
                ("Message", &*number),
                ("MessageGroupId", "g"),
                ("MessageDeduplicationId", &*number),
            ];
            server.ok("Publish", &message);
        }
    }),
    ("a RedrivePolicy may have other members than deadLetterTargetArn", |server| {
        let letters = server.queue("letters");
        let policy = json!({"deadLetterTargetArn": letters, "maxReceiveCount": 5});
        server.subscribed("q", &[("RedrivePolicy", &policy.to_string())]);
    }),
    ("a retry policy may omit members, and have delays of 0", |server| {
        for retries in [json!({"numRetries": 5}), json!({"minDelayTarget": 0, "maxDelayTarget": 0})] {
            let policy = json!({"http": {"defaultHealthyRetryPolicy": retries}});
            set(server, "DeliveryPolicy", &policy.to_string());
        }
    }),
    ("a delivery policy may have any content type", |server| {
        let policy = json!({"http": {"defaultRequestPolicy": {"headerContentType": "text/csv"}}});
        set(server, "DeliveryPolicy", &policy.to_string());
    }),
    ("patterns with wildcards only count towards the 150 combinations of a filter policy", |server| {
        let policy = json!({"file": vec![json!({"wildcard": "*a*b*"}); 150]});
        server.subscribed("q", &[("FilterPolicy", &policy.to_string())]);
    }),
];

fn set(server: &mut Server, name: &str, value: &str) {
    let attribute = [("TopicArn", TOPIC), ("AttributeName", name), ("AttributeValue", value)];
    server.ok("SetTopicAttributes", &attribute);
}

fn publish(server: &mut Server, message: &str) {
    server.ok("Publish", &[("TopicArn", TOPIC), ("Message", message)]);
}

/// Subscribes an HTTP endpoint and returns the ARN of the subscription, which is not confirmed yet.
fn pending_subscription(server: &mut Server) -> String {
    let subscribe = [
        ("TopicArn", TOPIC),
        ("Protocol", "http"),
        ("Endpoint", "http://zonemq.test"),
        ("ReturnSubscriptionArn", "true"),
    ];
    let response = server.ok("Subscribe", &subscribe);
    response.trim_start_matches("SubscriptionArn=").to_owned()
}

fn fifo_topic(server: &mut Server) {
    let topic =
        [("Name", "orders.fifo"), ("Attributes.entry.1.key", "FifoTopic"), ("Attributes.entry.1.value", "true")];
    server.ok("CreateTopic", &topic);
}

#[test]
fn every_documented_difference_from_aws_exists() {
    for (what, show) in DIFFERENCES {
        eprintln!("{what}");
        let mut server = server_with_a_topic();
        show(&mut server);
        server.logged.restore_from_snapshot();
    }
}

#[test]
fn the_readme_lists_every_difference() {
    let readme = include_str!("../../README.md");
    let (_, table) =
        readme.split_once("| Difference | AWS | Reason |\n|---|---|---|\n").expect("the table of differences");
    let documented: BTreeSet<&str> = table
        .lines()
        .take_while(|line| line.starts_with('|'))
        .filter_map(|line| line.split('|').nth(1).map(str::trim))
        .collect();
    let shown: BTreeSet<&str> = DIFFERENCES.iter().map(|(what, _)| *what).collect();
    assert_eq!(documented, shown);
}
