//! Receiving from standard queues.

use serde_json::{Value, json};

use zonemq_queue::command::CommandError;

use crate::server::{Server, over_both};
use crate::wire::Protocol;

#[test]
fn md5_sums_are_omitted_without_attributes() {
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        let plain = server.send_with(&queue, &json!({}));
        assert_eq!(plain["MD5OfMessageBody"], "6f8f57715090da2632453988d9a1501b");
        assert_eq!(plain.get("MD5OfMessageAttributes"), None);
        assert_eq!(plain.get("SequenceNumber"), None);
        let received = server.receive(&queue, &json!({}));
        assert_eq!(received[0]["MD5OfBody"], plain["MD5OfMessageBody"]);
        assert_eq!(received[0].get("MD5OfMessageAttributes"), None);
        assert_eq!(received[0].get("MessageAttributes"), None);
    });
}

#[test]
fn requested_attributes_are_returned_with_their_md5_sum() {
    over_both(|server| {
        let queue = server.queue("q", &json!({"VisibilityTimeout": "0"}));
        let attributes = json!({
            "attribName1": {"DataType": "String", "StringValue": "attribValue 1"},
            "binaryAttribute": {"DataType": "Binary", "BinaryValue": "SGVsbG8gYmluYXJ5IHdvcmxkIQ=="},
            "customNumberTypeAttrib": {
                "DataType": "Number.float",
                "StringValue": "4563442423554324324264524243.32543234",
            },
        });
        let sent = server.send_with(&queue, &json!({"MessageAttributes": attributes}));
        assert_eq!(sent["MD5OfMessageAttributes"], "c932db14a896c663f83c260297d594ff");
        let all = server.receive(&queue, &json!({}));
        assert_eq!(all[0]["MessageAttributes"], attributes);
        assert_eq!(all[0]["MD5OfMessageAttributes"], sent["MD5OfMessageAttributes"]);
        let some = server.receive(&queue, &json!({"MessageAttributeNames": ["attrib.*"]}));
        let kept = json!({"attribName1": attributes["attribName1"]});
        assert_eq!(some[0]["MessageAttributes"], kept);
        assert_eq!(some[0]["MD5OfMessageAttributes"], "19e27d4e946b072f3f58da80d94fd778");
        let none = server.receive(&queue, &json!({"MessageAttributeNames": [], "AttributeNames": []}));
        assert_eq!(none[0].get("MessageAttributes"), None);
        assert_eq!(none[0].get("Attributes"), None);
    });
}

#[test]
fn system_attributes_are_selected_by_name() {
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        let trace = json!({"AWSTraceHeader": {"DataType": "String", "StringValue": "Root=1"}});
        let sent = server.send_with(&queue, &json!({"MessageSystemAttributes": trace, "MessageGroupId": "tenant"}));
        assert!(sent["MD5OfMessageSystemAttributes"].is_string());
        let received = server.receive(&queue, &json!({}));
        assert_eq!(
            received[0]["Attributes"],
            json!({
                "AWSTraceHeader": "Root=1",
                "ApproximateFirstReceiveTimestamp": "1700000000000",
                "ApproximateReceiveCount": "1",
                "MessageGroupId": "tenant",
                "SenderId": "000000000000",
                "SentTimestamp": "1700000000000",
            })
        );
    });
}

#[test]
fn unknown_attribute_names_are_ignored() {
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        server.send_with(&queue, &json!({}));
        let names = json!(["All ", "Colour", "VisibilityTimeout", "SenderId"]);
        let asked = json!({"AttributeNames": names, "MessageSystemAttributeNames": names});
        let received = server.receive(&queue, &asked);
        let expected = json!({"SenderId": "000000000000"});
        assert_eq!(received[0]["Attributes"], expected);
    });
}

#[test]
fn the_delay_of_a_message_overrides_that_of_the_queue() {
    over_both(|server| {
        let queue = server.queue("q", &json!({"DelaySeconds": "10"}));
        server.send_with(&queue, &json!({"MessageBody": "queue"}));
        server.send_with(&queue, &json!({"MessageBody": "none", "DelaySeconds": 0}));
        server.send_with(&queue, &json!({"MessageBody": "long", "DelaySeconds": 900}));
        assert_eq!(server.bodies(&queue), ["none"]);
        server.after_seconds(10);
        assert_eq!(server.bodies(&queue), ["queue"]);
        server.after_seconds(890);
        assert!(server.bodies(&queue).contains(&"long".to_owned()));
    });
}

#[test]
fn messages_are_deleted_after_the_retention_period() {
    over_both(|server| {
        let queue = server.queue("q", &json!({"MessageRetentionPeriod": "60"}));
        server.send_with(&queue, &json!({}));
        server.after_seconds(61);
        assert_eq!(server.bodies(&queue), [""; 0]);
        assert_eq!(server.attributes(&queue)["ApproximateNumberOfMessages"], "0");
    });
}

#[test]
fn message_received_three_times_moves_to_the_back_of_the_queue() {
    over_both(|server| {
        let queue = server.queue("q", &json!({"VisibilityTimeout": "0"}));
        for body in ["first", "second"] {
            server.send_with(&queue, &json!({"MessageBody": body}));
        }
        let one = json!({"MaxNumberOfMessages": 1});
        for _ in 0..3 {
            assert_eq!(server.receive(&queue, &one)[0]["Body"], "first");
        }
        assert_eq!(server.receive(&queue, &one)[0]["Body"], "second");
    });
}

#[test]
fn fair_queues_prefer_quiet_groups() {
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        for number in 0..60 {
            let body = format!("noisy {number}");
            server.send_to_group(&queue, "noisy", &body);
        }
        for _ in 0..3 {
            assert_eq!(server.bodies(&queue).len(), 10);
        }
        server.send_to_group(&queue, "quiet", "quiet");
        assert_eq!(server.bodies(&queue)[0], "quiet");
    });
}

#[test]
fn approximate_message_counts_are_exact() {
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        server.send_with(&queue, &json!({"DelaySeconds": 5}));
        for _ in 0..3 {
            server.send_with(&queue, &json!({}));
        }
        server.receive(&queue, &json!({"MaxNumberOfMessages": 2}));
        let returned = server.attributes(&queue);
        assert_eq!(returned["ApproximateNumberOfMessages"], "1");
        assert_eq!(returned["ApproximateNumberOfMessagesNotVisible"], "2");
        assert_eq!(returned["ApproximateNumberOfMessagesDelayed"], "1");
    });
}

#[test]
fn a_receive_returns_one_message_by_default() {
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        for _ in 0..2 {
            server.send_with(&queue, &json!({}));
        }
        // Standard queues ignore receive attempt ids.
        let input = json!({"QueueUrl": queue, "ReceiveRequestAttemptId": "a"});
        for _ in 0..2 {
            let received = server.ok("ReceiveMessage", &input);
            assert_eq!(received["Messages"].as_array().map(Vec::len), Some(1));
        }
    });
}

#[test]
fn numeric_parameters_of_receive_message_are_validated() {
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        for (parameter, least, most, reason) in [
            ("MaxNumberOfMessages", 1, 10, "Must be between 1 and 10, if provided."),
            ("WaitTimeSeconds", 0, 20, "Must be >= 0 and <= 20, if provided."),
            ("VisibilityTimeout", 0, 43_200, "Must be between 0 and 43200, if provided."),
        ] {
            for value in [least, most] {
                server.ok("ReceiveMessage", &json!({"QueueUrl": queue, parameter: value}));
            }
            for value in [least - 1, most + 1] {
                let text = format!("Value {value} for parameter {parameter} is invalid. Reason: {reason}");
                let input = json!({"QueueUrl": queue, parameter: value});
                server.refuses_value("ReceiveMessage", &input, &text);
            }
        }
    });
}

#[test]
fn short_polls_beyond_the_in_flight_limit_are_rejected() {
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        // The limit itself is tested in the crate `queue`.
        let reply = Err(CommandError::OverLimit);
        let refused = server.respond_with("ReceiveMessage", &json!({"QueueUrl": queue}), reply);
        let refused = refused.expect_err("refused");
        assert_eq!((refused.status, refused.code.as_str()), (403, "OverLimit"));
        let text = "The maximum number of in flight messages is reached.";
        assert_eq!(refused.message, text);
    });
}

#[test]
fn attribute_names_and_message_system_attribute_names_are_both_accepted() {
    over_both(|server| {
        let queue = server.queue("q", &json!({"VisibilityTimeout": "0"}));
        server.send_with(&queue, &json!({}));
        let names = json!({
            "AttributeNames": ["SenderId", "SequenceNumber", "Policy"],
            "MessageSystemAttributeNames": ["ApproximateReceiveCount"],
        });
        assert_eq!(
            server.receive(&queue, &names)[0]["Attributes"],
            json!({"SenderId": "000000000000", "ApproximateReceiveCount": "1"})
        );
        let all = json!({"AttributeNames": [], "MessageSystemAttributeNames": ["All"]});
        let returned = &server.receive(&queue, &all)[0]["Attributes"];
        assert_eq!(returned["ApproximateReceiveCount"], "2");
    });
}

/// Attribute names, and the MD5 sum that AWS returned for the selected attributes.
#[test]
fn message_attributes_are_selected_by_name_or_prefix_and_the_md5_covers_the_selection() {
    let string = |text: &str| json!({"DataType": "String", "StringValue": text});
    let attributes = json!({
        "General": string("Kenobi"), "Hello": string("There"), "Help.Me": string("Me"),
    });
    over_both(|server| {
        let queue = server.queue("q", &json!({"VisibilityTimeout": "0"}));
        server.send_with(&queue, &json!({"MessageAttributes": attributes}));
        for (names, selected, sum) in [
            (json!(["All"]), 3, json!("4c360f3fdafd970e05fae2f149d997f5")),
            (json!([".*"]), 3, json!("4c360f3fdafd970e05fae2f149d997f5")),
            (json!(["General", "Hello"]), 2, json!("fca026605781cb4126a1e9044df24232")),
            (json!(["Hello", "Foo"]), 1, json!("a311262e065454b75da111d535b8dacd")),
            (json!(["Hel.*"]), 2, json!("83fee93c1bcd8b9a5a923ffacdc636c7")),
            (json!(["Foo"]), 0, Value::Null),
            (json!(["AWS."]), 0, Value::Null),
            (json!(["..foo"]), 0, Value::Null),
        ] {
            let received = server.receive(&queue, &json!({"MessageAttributeNames": names}));
            let returned = received[0].get("MessageAttributes");
            let count = returned.and_then(Value::as_object).map_or(0, serde_json::Map::len);
            assert_eq!(count, selected, "{names}");
            assert_eq!(received[0]["MD5OfMessageAttributes"], sum, "{names}");
        }
    });
}

#[test]
fn size_of_a_response_that_escaping_more_than_doubles_is_known_before_it_is_encoded() {
    for (protocol, character, grows) in
        [(Protocol::Query, "\"", true), (Protocol::Query, "x", false), (Protocol::Json, "\"", false)]
    {
        let mut server = Server::new(protocol);
        let queue = server.queue("q", &json!({}));
        server.send_body(&queue, &character.repeat(100_000));
        let (expected, bytes) = server.sizes_of_receive(&queue);
        assert_eq!(expected, grows.then_some(600_000));
        assert!(bytes < expected.unwrap_or(200_000) + 1_000, "{bytes}");
    }
}
