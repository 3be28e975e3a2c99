//! Operations with receipt handles: deleting messages and changing their visibility.

use serde_json::{Value, json};
use zonemq_queue::command::{CommandError, Outcome};

use crate::errors::INVALID;
use crate::server::{Server, over_both};

#[test]
fn an_expired_handle_deletes_in_a_standard_queue_and_not_in_a_fifo_queue() {
    over_both(|server| {
        let standard = server.queue("q", &json!({}));
        let fifo = server.fifo("q", &json!({"ContentBasedDeduplication": "true"}));
        server.send_with(&standard, &json!({}));
        server.send_with(&fifo, &json!({"MessageGroupId": "g"}));
        let handle_of = |server: &mut Server, queue: &str| {
            let messages = server.receive(queue, &json!({"VisibilityTimeout": 5}));
            messages[0]["ReceiptHandle"].as_str().expect("a handle").to_owned()
        };
        let of_standard = handle_of(server, &standard);
        let of_fifo = handle_of(server, &fifo);
        server.after_seconds(6);
        server.ok("DeleteMessage", &json!({"QueueUrl": standard, "ReceiptHandle": of_standard}));
        let text = format!(
            "Value {of_fifo} for parameter ReceiptHandle is invalid. Reason: The receipt handle \
             has expired."
        );
        server.refuses_value("DeleteMessage", &json!({"QueueUrl": fifo, "ReceiptHandle": of_fifo}), &text);
        assert_eq!(server.bodies(&standard), [""; 0]);
        assert_eq!(server.bodies(&fifo), ["m"]);
    });
}

#[test]
fn unknown_receipt_handles_are_rejected() {
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        let garbage = json!({"QueueUrl": queue, "ReceiptHandle": "garbage", "VisibilityTimeout": 1});
        for operation in ["DeleteMessage", "ChangeMessageVisibility"] {
            server.refuses(
                operation,
                &garbage,
                (404, "ReceiptHandleIsInvalid", "The input receipt handle \"garbage\" is not a valid receipt handle."),
            );
            let mut empty = garbage.clone();
            empty["ReceiptHandle"] = json!("");
            let text = "The request must contain the parameter ReceiptHandle.";
            server.refuses(operation, &empty, (400, "MissingParameter", text));
        }
        server.send_with(&queue, &json!({}));
        let handle = server.receive(&queue, &json!({}))[0]["ReceiptHandle"].clone();
        let delivery = json!({"QueueUrl": queue, "ReceiptHandle": handle, "VisibilityTimeout": 1});
        // A well-formed handle that the queue never returned.
        let unknown = Ok(Outcome::Each(vec![Err(CommandError::ReceiptHandleIsInvalid)]));
        let refused = server.respond_with("DeleteMessage", &delivery, unknown);
        let refused = refused.expect_err("refused");
        assert_eq!((refused.status, &*refused.code), (404, "ReceiptHandleIsInvalid"));
        server.ok("DeleteMessage", &delivery);
        // Deleting is idempotent.
        server.ok("DeleteMessage", &delivery);
        let text = format!(
            "Value {} for parameter ReceiptHandle is invalid. Reason: Message does not exist or is \
             not available for visibility timeout change.",
            handle.as_str().expect("text")
        );
        server.refuses_value("ChangeMessageVisibility", &delivery, &text);
    });
}

#[test]
fn single_and_cumulative_visibility_timeouts_are_limited() {
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        server.send_with(&queue, &json!({}));
        let handle = server.receive(&queue, &json!({}))[0]["ReceiptHandle"].clone();
        let change = |seconds: i64| json!({"QueueUrl": queue, "ReceiptHandle": handle, "VisibilityTimeout": seconds});
        for seconds in [-1, 43_201] {
            let text = format!(
                "Value {seconds} for parameter VisibilityTimeout is invalid. Reason: Must be >= 0 \
                 and <= 43200, if provided."
            );
            let expected = (400, INVALID, text.as_str());
            server.refuses("ChangeMessageVisibility", &change(seconds), expected);
        }
        let text = "The request must contain the parameter VisibilityTimeout.";
        let unnamed = json!({"QueueUrl": queue, "ReceiptHandle": handle});
        let expected = (400, "MissingParameter", text);
        server.refuses("ChangeMessageVisibility", &unnamed, expected);
        server.ok("ChangeMessageVisibility", &change(43_199));
        server.after_seconds(10);
        let beyond = server.refused("ChangeMessageVisibility", &change(43_195));
        assert_eq!((beyond.status, beyond.code.as_str()), (400, INVALID));
        assert!(beyond.message.contains("beyond the limit [43200 seconds]"), "{beyond:?}");
        server.ok("ChangeMessageVisibility", &change(43_190));
    });
}

#[test]
fn changing_an_expired_visibility_timeout_succeeds() {
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        server.send_with(&queue, &json!({}));
        let handle = server.receive(&queue, &json!({"VisibilityTimeout": 1}))[0]["ReceiptHandle"].clone();
        server.after_seconds(2);
        let input = json!({"QueueUrl": queue, "ReceiptHandle": handle, "VisibilityTimeout": 9});
        server.ok("ChangeMessageVisibility", &input);
        let entry = json!({"Id": "a", "ReceiptHandle": handle, "VisibilityTimeout": 9});
        let batch = json!({"QueueUrl": queue, "Entries": [entry]});
        let answer = server.ok("ChangeMessageVisibilityBatch", &batch);
        assert_eq!(answer, json!({"Successful": [{"Id": "a"}]}));
        assert_eq!(server.bodies(&queue), ["m"]);
    });
}

#[test]
fn batch_entries_have_short_errors_for_invalid_handles() {
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        let other = server.queue("o", &json!({}));
        let fifo = server.fifo("f", &json!({"VisibilityTimeout": "5"}));
        let handle_of = |server: &mut Server, queue: &str, more: &Value| {
            server.send_with(queue, more);
            server.receive(queue, &json!({}))[0]["ReceiptHandle"].clone()
        };
        let of_other = handle_of(server, &other, &json!({}));
        let in_group = json!({"MessageGroupId": "g", "MessageDeduplicationId": "d"});
        let late = handle_of(server, &fifo, &in_group);
        let deleted = handle_of(server, &queue, &json!({}));
        let delivery = json!({"QueueUrl": queue, "ReceiptHandle": deleted});
        server.ok("DeleteMessage", &delivery);
        server.after_seconds(6);
        for (operation, queue, handle, sentence) in [
            (
                "ChangeMessageVisibilityBatch",
                &queue,
                &of_other,
                format!("The receipt handle {of_other} is not valid for this queue."),
            ),
            (
                "ChangeMessageVisibilityBatch",
                &queue,
                &deleted,
                "Message does not exist or is not available for visibility timeout change".to_owned(),
            ),
            ("DeleteMessageBatch", &fifo, &late, "The receipt handle has expired".to_owned()),
        ] {
            let mut entry = json!({"Id": "a", "ReceiptHandle": handle});
            if operation == "ChangeMessageVisibilityBatch" {
                entry["VisibilityTimeout"] = json!(1);
            }
            let answer = server.ok(operation, &json!({"QueueUrl": queue, "Entries": [entry]}));
            let failed = &answer["Failed"][0];
            assert_eq!(failed["Code"], "ReceiptHandleIsInvalid");
            assert_eq!(failed["Message"], sentence);
        }
    });
}
