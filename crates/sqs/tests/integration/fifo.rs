//! The rules of FIFO queues: deduplication, order, message groups and receive attempts.

use std::assert_matches;

use serde_json::{Value, json};

use crate::server::{Server, arn, over_both};

fn queue(server: &mut Server) -> String {
    server.fifo("q", &json!({"ContentBasedDeduplication": "true"}))
}

fn send_with_id(server: &mut Server, queue: &str, group: &str, body: &str, id: &str) -> Value {
    let more = json!({"MessageBody": body, "MessageGroupId": group, "MessageDeduplicationId": id});
    server.send_with(queue, &more)
}

fn body(message: &Value) -> &str {
    message["Body"].as_str().expect("a body")
}

#[test]
fn duplicates_get_the_reply_of_the_original_for_5_minutes() {
    over_both(|server| {
        let queue = queue(server);
        let first = server.send_to_group(&queue, "g", "m");
        let received = server.receive(&queue, &json!({}));
        server.delete(&queue, &received[0]);
        server.after_seconds(299);
        let again = server.send_to_group(&queue, "g", "m");
        assert_eq!(again["MessageId"], first["MessageId"]);
        assert_eq!(again["SequenceNumber"], first["SequenceNumber"]);
        assert_eq!(server.bodies(&queue), [""; 0]);
        server.after_seconds(2);
        let new = server.send_to_group(&queue, "g", "m");
        assert_ne!(new["MessageId"], first["MessageId"]);
        assert!(new["SequenceNumber"].as_str() > first["SequenceNumber"].as_str());
        assert_eq!(server.bodies(&queue), ["m"]);
    });
}

#[test]
fn content_based_deduplication_ignores_attributes() {
    over_both(|server| {
        let queue = queue(server);
        let first = server.send_to_group(&queue, "g", "m");
        let with_attribute = json!({
            "QueueUrl": queue, "MessageBody": "m", "MessageGroupId": "g",
            "MessageAttributes": {"a": {"DataType": "String", "StringValue": "v"}},
        });
        let second = server.ok("SendMessage", &with_attribute);
        assert_eq!(second["MessageId"], first["MessageId"]);
        let hash = "62c66a7a5dd70c3146618063c344e531e6d4b59e379808443ce962b3abd63c5a";
        let by_hash = send_with_id(server, &queue, "g", "other", hash);
        assert_eq!(by_hash["MessageId"], first["MessageId"]);
        let explicit = send_with_id(server, &queue, "g", "m", "another");
        assert_ne!(explicit["MessageId"], first["MessageId"]);
        let received = server.receive(&queue, &json!({}));
        assert_eq!(received[0]["Attributes"]["MessageDeduplicationId"], hash);
    });
}

#[test]
fn deduplication_scope_is_the_queue_or_the_group() {
    over_both(|server| {
        let whole = queue(server);
        let by_group = server
            .fifo("by-group", &json!({"ContentBasedDeduplication": "true", "DeduplicationScope": "messageGroup"}));
        for (queue, are_equal) in [(whole, true), (by_group, false)] {
            let in_a = server.send_to_group(&queue, "a", "m");
            let in_b = server.send_to_group(&queue, "b", "m");
            assert_eq!(in_a["MessageId"] == in_b["MessageId"], are_equal);
            assert_eq!(server.bodies(&queue).len(), if are_equal { 1 } else { 2 });
        }
    });
}

#[test]
fn a_receive_returns_messages_of_a_group_in_order_and_locks_it() {
    over_both(|server| {
        let queue = queue(server);
        let bodies: Vec<String> = (10..22).map(|number| number.to_string()).collect();
        for body in &bodies {
            server.send_to_group(&queue, "g", body);
        }
        let first = server.receive(&queue, &json!({}));
        let actual: Vec<&str> = first.iter().map(body).collect();
        assert_eq!(actual, bodies[..10]);
        assert_eq!(server.bodies(&queue), [""; 0]);
        server.send_to_group(&queue, "g", "late");
        server.send_to_group(&queue, "other", "free");
        assert_eq!(server.bodies(&queue), ["free"]);
        for message in &first[..9] {
            server.delete(&queue, message);
        }
        assert_eq!(server.bodies(&queue), [""; 0], "one is still in flight");
        server.delete(&queue, &first[9]);
        assert_eq!(server.bodies(&queue), ["20", "21", "late"]);
    });
}

#[test]
fn in_flight_message_blocks_later_messages_of_its_group() {
    over_both(|server| {
        let queue = queue(server);
        for body in ["1", "2", "3", "4"] {
            server.send_to_group(&queue, "g", body);
        }
        let all = server.receive(&queue, &json!({"VisibilityTimeout": 10}));
        assert_eq!(all.len(), 4);
        let handle = &all[2]["ReceiptHandle"];
        server.ok(
            "ChangeMessageVisibility",
            &json!({"QueueUrl": queue, "ReceiptHandle": handle, "VisibilityTimeout": 100}),
        );
        server.after_seconds(11);
        assert_eq!(server.bodies(&queue), ["1", "2"]);
    });
}

#[test]
fn delayed_messages_do_not_lock_their_group() {
    over_both(|server| {
        let queue = queue(server);
        server.send_to_group(&queue, "g", "now");
        server.set_attributes(&queue, &json!({"DelaySeconds": "10"}));
        server.send_to_group(&queue, "g", "later");
        assert_eq!(server.bodies(&queue), ["now"]);
        assert_eq!(server.attributes(&queue)["ApproximateNumberOfMessagesDelayed"], "1");
    });
}

#[test]
fn a_receive_attempt_id_returns_the_same_messages_again() {
    over_both(|server| {
        let queue = queue(server);
        server.send_to_group(&queue, "g", "1");
        server.send_to_group(&queue, "g", "2");
        let attempt = json!({"ReceiveRequestAttemptId": "a", "VisibilityTimeout": 30});
        let first = server.receive(&queue, &attempt);
        server.after_seconds(20);
        let again = server.receive(&queue, &attempt);
        assert_eq!(again.len(), 2);
        for (first, again) in first.iter().zip(&again) {
            assert_eq!(first["ReceiptHandle"], again["ReceiptHandle"]);
            assert_eq!(first["MessageId"], again["MessageId"]);
        }
        // The visibility timeout has been restarted.
        server.after_seconds(20);
        assert_eq!(server.bodies(&queue), [""; 0]);
        server.delete(&queue, &again[0]);
        assert_matches!(server.receive(&queue, &attempt)[..], []);
    });
}

#[test]
fn fifo_dead_letters_get_a_deduplication_id_and_keep_their_sent_timestamp() {
    over_both(|server| {
        let dead = server.fifo("dead", &json!({}));
        let policy = json!({"deadLetterTargetArn": arn("dead.fifo"), "maxReceiveCount": 1});
        let queue = server.fifo("q", &json!({"RedrivePolicy": policy.to_string(), "VisibilityTimeout": "1"}));
        let sent = send_with_id(server, &queue, "g", "m", "d");
        let first = server.receive(&queue, &json!({}));
        server.after_seconds(5);
        assert_eq!(server.bodies(&queue), [""; 0]);
        let letters = server.receive(&dead, &json!({}));
        assert_eq!(letters[0]["MessageId"], sent["MessageId"]);
        let attributes = &letters[0]["Attributes"];
        assert_eq!(attributes["MessageDeduplicationId"], sent["MessageId"]);
        assert_eq!(attributes["MessageGroupId"], "g");
        assert_eq!(attributes["SentTimestamp"], first[0]["Attributes"]["SentTimestamp"]);
    });
}

#[test]
fn without_a_dead_letter_queue_a_message_blocks_its_group() {
    over_both(|server| {
        let queue = queue(server);
        server.send_to_group(&queue, "g", "poison");
        server.send_to_group(&queue, "g", "behind");
        for _ in 0..5 {
            let one = json!({"MaxNumberOfMessages": 1, "VisibilityTimeout": 30});
            assert_eq!(body(&server.receive(&queue, &one)[0]), "poison");
            assert_eq!(server.bodies(&queue), [""; 0]);
            server.after_seconds(31);
        }
        let poison = server.receive(&queue, &json!({"MaxNumberOfMessages": 1}));
        server.delete(&queue, &poison[0]);
        assert_eq!(server.bodies(&queue), ["behind"]);
    });
}

#[test]
fn high_throughput_fifo_requires_both_deduplication_scope_and_throughput_limit() {
    over_both(|server| {
        let queue = server.fifo("q", &json!({}));
        let actual = server.attributes(&queue);
        assert_eq!(actual["FifoQueue"], "true");
        assert_eq!(actual["ContentBasedDeduplication"], "false");
        assert_eq!(actual["DeduplicationScope"], "queue");
        assert_eq!(actual["FifoThroughputLimit"], "perQueue");
        let set = |attributes: Value| json!({"QueueUrl": queue, "Attributes": attributes});
        let alone = set(json!({"FifoThroughputLimit": "perMessageGroupId"}));
        assert_eq!(server.refused("SetQueueAttributes", &alone).code, "InvalidAttributeValue");
        let both = set(json!({
            "FifoThroughputLimit": "perMessageGroupId",
            "DeduplicationScope": "messageGroup",
        }));
        server.ok("SetQueueAttributes", &both);
        assert_eq!(server.attributes(&queue)["FifoThroughputLimit"], "perMessageGroupId");
    });
}

#[test]
fn a_purge_forgets_deduplication_ids() {
    over_both(|server| {
        let queue = queue(server);
        let first = server.send_to_group(&queue, "g", "m");
        server.ok("PurgeQueue", &json!({"QueueUrl": queue}));
        assert_eq!(server.bodies(&queue), [""; 0]);
        let second = server.send_to_group(&queue, "g", "m");
        assert_ne!(first["MessageId"], second["MessageId"]);
    });
}
