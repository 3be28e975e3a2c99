//! The known differences from AWS: one test for each row of the table in the README.

use std::assert_matches;
use std::collections::BTreeSet;

use bytes::Bytes;
use http::Request;
use serde_json::{Value, json};
use zonemq_sqs::{Defaults, Identity, decode};

use crate::server::{Server, arn, over_both};
use crate::wire::{Protocol, request, set_header};

/// The first cell of a row, and the test for it.
type Difference = (&'static str, fn(&mut Server));

const DIFFERENCES: &[Difference] = &[
    ("signatures are optional", |server| {
        let mut unsigned = request(server.protocol, "ListQueues", &json!({}));
        unsigned.headers_mut().remove("authorization");
        assert!(server.send("ListQueues", &unsigned).is_ok());
    }),
    ("policies are stored, but only apply if signatures are required", |server| {
        let policy = json!({"Statement": {"Effect": "Deny", "Principal": "*", "Action": "*"}});
        let queue = server.queue("q", &json!({"Policy": policy.to_string()}));
        server.send_body(&queue, "m");
    }),
    ("servers for tests accept the properties of a CloudFormation queue in CreateQueue", |server| {
        let for_tests = Defaults { is_for_tests: true, ..Defaults::default() };
        let input = |name: &str| json!({"QueueName": "q", "Attributes": {name: "5", "DelaySeconds": "5"}});
        let create = |input: &Value| {
            let request = request(server.protocol, "CreateQueue", input);
            decode(&request, &for_tests, &Identity::Unverified)
        };
        let with = create(&input("QueueName")).expect("a call");
        let without = create(&input("DelaySeconds")).expect("a call");
        assert_eq!(with.command(), without.command());
        assert!(with.is_from_template() && !without.is_from_template());
        let redrive = |arn: Value| json!({"deadLetterTargetArn": arn, "maxReceiveCount": 1});
        let sources = json!([{"Fn::GetAtt": ["Orders", "Arn"]}]);
        let allow = json!({"redrivePermission": "byQueue", "sourceQueueArns": sources});
        for (property, value, is_lost) in [
            ("FifoQueue", "false".to_owned(), false),
            ("ContentBasedDeduplication", "false".to_owned(), false),
            ("Tags", "[object Object],[object Object]".to_owned(), true),
            ("VisibilityTimeout", json!({"Ref": "T"}).to_string(), true),
            ("RedriveAllowPolicy", allow.to_string(), true),
            ("RedrivePolicy", redrive(json!({"Fn::Sub": "x"})).to_string(), true),
            ("RedrivePolicy", redrive(json!(arn("undefined"))).to_string(), true),
        ] {
            let mut template = input("QueueName");
            template["Attributes"][property] = json!(value);
            let call = create(&template).expect(property);
            assert_eq!(call.command(), without.command(), "{property}");
            assert_eq!(call.ignores_properties(), is_lost, "{property}");
        }
        for (property, value) in [("Tag", "x"), ("VisibilityTimeout", "soon"), ("FifoQueue", "true")] {
            let mut template = input("QueueName");
            template["Attributes"][property] = json!(value);
            assert!(create(&template).is_err(), "{property}");
        }
        assert!(create(&input("Tags")).is_err());
        let refused = server.refused("CreateQueue", &input("QueueName"));
        assert_eq!(refused.code, "InvalidAttributeName");
    }),
    ("any KMS key id is accepted", |server| {
        let queue = server.queue("q", &json!({"KmsMasterKeyId": "no key of anybody"}));
        server.send_body(&queue, "m");
        assert_eq!(server.bodies(&queue), ["m"]);
    }),
    ("message counts and changes are exact and immediate", |server| {
        let queue = server.queue("q", &json!({}));
        server.send_body(&queue, "m");
        assert_eq!(server.attributes(&queue)["ApproximateNumberOfMessages"], "1");
        server.set_attributes(&queue, &json!({"VisibilityTimeout": "0"}));
        assert_eq!(server.bodies(&queue), ["m"]);
        assert_eq!(server.bodies(&queue), ["m"]);
    }),
    ("standard queues duplicate and reorder only on request", |server| {
        let queue = server.queue("q", &json!({}));
        let sent = ["c", "a", "d", "b"];
        for body in sent {
            server.send_body(&queue, body);
        }
        assert_eq!(server.bodies(&queue), sent);
        assert_matches!(server.bodies(&queue)[..], []);
    }),
    ("a short poll checks the whole queue", |server| {
        let queue = server.queue("q", &json!({}));
        for number in 0..10 {
            server.send_body(&queue, &number.to_string());
        }
        assert_eq!(server.bodies(&queue).len(), 10);
    }),
    ("a receive attempt id starts anew after one of its messages was deleted or changed", |server| {
        let queue = server.fifo("q", &json!({"ContentBasedDeduplication": "true"}));
        let attempt = json!({"ReceiveRequestAttemptId": "a", "MaxNumberOfMessages": 1});
        for body in ["1", "2"] {
            server.send_to_group(&queue, body, body);
        }
        let first = server.receive(&queue, &attempt);
        server.delete(&queue, &first[0]);
        assert_eq!(server.receive(&queue, &attempt)[0]["Body"], "2");
    }),
    ("the throughput of FIFO queues is unlimited", |server| {
        let queue = server.fifo("q", &json!({"ContentBasedDeduplication": "true"}));
        for number in 0..400 {
            server.send_to_group(&queue, "g", &number.to_string());
        }
    }),
    ("noisy groups are detected by messages in flight only", |server| {
        let queue = server.queue("q", &json!({}));
        for _ in 0..30 {
            server.send_to_group(&queue, "slow", "slow");
        }
        // Ten messages at a time for a long time, but never thirty in flight.
        for _ in 0..2 {
            let messages = server.receive(&queue, &json!({"VisibilityTimeout": 43_200}));
            server.after_seconds(40_000);
            for message in messages {
                server.delete(&queue, &message);
            }
        }
        server.send_to_group(&queue, "quick", "quick");
        assert_eq!(server.bodies(&queue)[0], "slow");
    }),
    ("a move task without a rate runs as fast as the cluster allows", |server| {
        let dead = dead_letters(server, 20);
        server.queue("other", &json!({}));
        let task = json!({"SourceArn": arn("dead"), "DestinationArn": arn("other")});
        server.ok("StartMessageMoveTask", &task);
        server.pump();
        assert_eq!(server.bodies(&dead), [""; 0]);
    }),
    ("move tasks never have the status CANCELLING", |server| {
        dead_letters(server, 1);
        let source = json!({"SourceArn": arn("dead")});
        let task = server.ok("StartMessageMoveTask", &source);
        server.ok("CancelMessageMoveTask", &task);
        let tasks = server.ok("ListMessageMoveTasks", &source);
        assert_eq!(tasks["Results"][0]["Status"], "CANCELLED");
    }),
    ("a longer delay of a FIFO queue does not hide messages that are already visible", |server| {
        let queue = server.fifo("q", &json!({"ContentBasedDeduplication": "true"}));
        server.send_to_group(&queue, "g", "m");
        server.set_attributes(&queue, &json!({"DelaySeconds": "900"}));
        assert_eq!(server.bodies(&queue), ["m"]);
    }),
    ("a purge also deletes deduplication ids", |server| {
        let queue = server.fifo("q", &json!({"ContentBasedDeduplication": "true"}));
        server.send_to_group(&queue, "g", "m");
        server.ok("PurgeQueue", &json!({"QueueUrl": queue}));
        server.send_to_group(&queue, "g", "m");
        assert_eq!(server.bodies(&queue), ["m"]);
    }),
    ("queue URLs may have any host", |server| {
        server.queue("q", &json!({}));
        let elsewhere = "https://elsewhere.test/any/000000000000/q";
        server.ok("PurgeQueue", &json!({"QueueUrl": elsewhere}));
    }),
    ("JSON requests may name the queue in their path", |server| {
        server.queue("q", &json!({}));
        let mut at_queue = request(server.protocol, "PurgeQueue", &json!({}));
        *at_queue.uri_mut() = "/000000000000/q".parse().expect("a URI");
        assert!(server.send("PurgeQueue", &at_queue).is_ok());
    }),
    ("the signature may name another region than the queue URL", |server| {
        server.queue("q", &json!({}));
        let url = "http://sqs.us-east-1.localhost.localstack.cloud:4566/000000000000/q";
        let mut elsewhere = request(server.protocol, "PurgeQueue", &json!({"QueueUrl": url}));
        let signature = "AWS4-HMAC-SHA256 Credential=a/20261220/eu-north-1/sqs/aws4_request";
        set_header(&mut elsewhere, "authorization", signature);
        assert!(server.send("PurgeQueue", &elsewhere).is_ok());
    }),
    ("a change of DeduplicationScope only affects later messages", |server| {
        let queue = server.fifo("q", &json!({"ContentBasedDeduplication": "true"}));
        server.set_attributes(&queue, &json!({"DeduplicationScope": "messageGroup"}));
        for group in ["a", "b"] {
            server.send_to_group(&queue, group, "m");
        }
        assert_eq!(server.bodies(&queue), ["m", "m"]);
    }),
    ("the size limit of a batch only counts valid entries", |server| {
        let queue = server.queue("q", &json!({}));
        let entries = json!([
            {"Id": "a", "MessageBody": "x".repeat(1_048_576)},
            {"Id": "b", "MessageBody": "\u{1}"},
        ]);
        let answer = server.ok("SendMessageBatch", &json!({"QueueUrl": queue, "Entries": entries}));
        assert_eq!(answer["Successful"][0]["Id"], "a");
        assert_eq!(answer["Failed"][0]["Id"], "b");
    }),
    ("lone surrogates in JSON are a syntax error", |server| {
        let body = r#"{"QueueUrl":"http://h/000000000000/q","MessageBody":"\ud800"}"#;
        assert_eq!(refused_json(server, "SendMessage", body), "MalformedInput");
    }),
    ("duplicate members in JSON are rejected", |server| {
        let body = r#"{"QueueName":"a","QueueName":"b"}"#;
        assert_eq!(refused_json(server, "GetQueueUrl", body), "MalformedInput");
    }),
    ("number attributes are only checked for syntax", |server| {
        let queue = server.queue("q", &json!({}));
        let number = json!({"DataType": "Number", "StringValue": "9".repeat(100)});
        server.send_with(&queue, &json!({"MessageAttributes": {"n": number}}));
    }),
    ("malformed forms always yield MalformedInput", |server| {
        let form = Request::post("/")
            .header("content-type", "application/x-www-form-urlencoded")
            .body(Bytes::from_static(b"Action=ListQueues&QueueNamePrefix=%zz"))
            .expect("a request");
        if server.protocol == Protocol::Query {
            let refused = server.send("ListQueues", &form).expect_err("refused");
            assert_eq!((refused.status, &*refused.code), (400, "MalformedInput"));
        }
    }),
];

/// Creates a dead-letter queue with this many messages, and returns its URL.
fn dead_letters(server: &mut Server, count: u32) -> String {
    let dead = server.queue("dead", &json!({}));
    let policy = json!({"deadLetterTargetArn": arn("dead"), "maxReceiveCount": 1}).to_string();
    server.queue("live", &json!({"RedrivePolicy": policy}));
    for number in 0..count {
        server.send_body(&dead, &number.to_string());
    }
    dead
}

/// The error code for a JSON request with this body.
fn refused_json(server: &mut Server, operation: &str, body: &'static str) -> String {
    let mut json = request(Protocol::Json, operation, &Value::Null);
    *json.body_mut() = Bytes::from_static(body.as_bytes());
    let spoken = std::mem::replace(&mut server.protocol, Protocol::Json);
    let refused = server.send(operation, &json).expect_err("refused");
    server.protocol = spoken;
    refused.code
}

#[test]
fn every_documented_difference_from_aws_exists() {
    for (what, show) in DIFFERENCES {
        eprintln!("{what}");
        over_both(*show);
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
