//! The three batch operations.

use serde_json::{Value, json};
use zonemq_queue::command::{CommandError, Outcome};

use crate::errors::INVALID;
use crate::server::{Server, over_both, url};

const BATCHES: [&str; 3] = ["SendMessageBatch", "DeleteMessageBatch", "ChangeMessageVisibilityBatch"];

/// An input for any batch operation, with these entry ids.
fn batch(queue: &str, ids: &[&str]) -> Value {
    let entries: Vec<Value> = ids
        .iter()
        .map(|id| {
            json!({
                "Id": id, "MessageBody": "m", "ReceiptHandle": "no handle", "VisibilityTimeout": 5,
            })
        })
        .collect();
    json!({"QueueUrl": queue, "Entries": entries})
}

#[test]
fn a_batch_has_1_to_10_entries() {
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        let ids: Vec<String> = (0..20).map(|number| number.to_string()).collect();
        let ids: Vec<&str> = ids.iter().map(String::as_str).collect();
        for operation in BATCHES {
            server.ok(operation, &batch(&queue, &ids[..10]));
            server.refuses(
                operation,
                &batch(&queue, &ids),
                (
                    400,
                    "AWS.SimpleQueueService.TooManyEntriesInBatchRequest",
                    "Maximum number of entries per request are 10. You have sent 20.",
                ),
            );
            let none = format!("There should be at least one {operation}RequestEntry in the request.");
            let empty = (400, "AWS.SimpleQueueService.EmptyBatchRequest", none.as_str());
            server.refuses(operation, &batch(&queue, &[]), empty);
            let text = "The request must contain the parameter Entries.";
            let missing = (400, "MissingParameter", text);
            server.refuses(operation, &json!({"QueueUrl": queue}), missing);
        }
    });
}

#[test]
fn batch_entry_ids_are_distinct_and_1_to_80_letters_digits_hyphens_and_underscores() {
    let longest = "i".repeat(80);
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        for operation in BATCHES {
            server.ok(operation, &batch(&queue, &["a", "A-b_9", &longest]));
            for id in ["", " ", "invalid:id", "\u{e9}", &format!("{longest}i")] {
                server.refuses(
                    operation,
                    &batch(&queue, &["good", id]),
                    (
                        400,
                        "AWS.SimpleQueueService.InvalidBatchEntryId",
                        "A batch entry id can only contain alphanumeric characters, hyphens and \
                         underscores. It can be at most 80 letters long.",
                    ),
                );
            }
            server.refuses(
                operation,
                &batch(&queue, &["a", "b", "a"]),
                (400, "AWS.SimpleQueueService.BatchEntryIdsNotDistinct", "Id a repeated."),
            );
            let mut unnamed = batch(&queue, &["good", "x"]);
            unnamed["Entries"][1] = json!({"MessageBody": "m"});
            let text = format!("The request must contain the parameter {operation}RequestEntry.2.Id.");
            server.refuses(operation, &unnamed, (400, "MissingParameter", &text));
        }
    });
}

#[test]
fn every_batch_entry_has_a_result_with_its_id() {
    over_both(|server| {
        let queue = server.queue("q", &json!({"MaximumMessageSize": "1024"}));
        let input = json!({"QueueUrl": queue, "Entries": [
            {"Id": "good", "MessageBody": "msg"},
            {"Id": "late", "MessageBody": "msg", "DelaySeconds": 1800},
            {"Id": "long", "MessageBody": "x".repeat(1025)},
            {"Id": "empty", "MessageBody": ""},
            {"Id": "last", "MessageBody": "msg", "MessageAttributes":
                {"attribName1": {"DataType": "String", "StringValue": "attribValue 1"}}},
        ]});
        let mut answer = server.ok("SendMessageBatch", &input);
        let mut ids = Vec::new();
        for sent in answer["Successful"].as_array_mut().expect("a list") {
            ids.push(sent["MessageId"].take());
        }
        let received = server.receive(&queue, &json!({}));
        let received_ids: Vec<Value> = received.iter().map(|it| it["MessageId"].clone()).collect();
        assert_eq!(received_ids, ids);
        assert_eq!(
            answer,
            json!({
                "Successful": [
                    {
                        "Id": "good",
                        "MessageId": null,
                        "MD5OfMessageBody": "6e2baaf3b97dbeef01c0043275f9a0e7",
                    },
                    {
                        "Id": "last",
                        "MessageId": null,
                        "MD5OfMessageBody": "6e2baaf3b97dbeef01c0043275f9a0e7",
                        "MD5OfMessageAttributes": "19e27d4e946b072f3f58da80d94fd778",
                    },
                ],
                "Failed": [
                    {
                        "Id": "late",
                        "SenderFault": true,
                        "Code": INVALID,
                        "Message": "Value 1800 for parameter DelaySeconds is invalid. Reason: \
                                    DelaySeconds must be >= 0 and <= 900.",
                    },
                    {
                        "Id": "long",
                        "SenderFault": true,
                        "Code": INVALID,
                        "Message": "One or more parameters cannot be validated. Reason: Message \
                                    must be shorter than 1024 bytes.",
                    },
                    {
                        "Id": "empty",
                        "SenderFault": true,
                        "Code": "EmptyValue",
                        "Message": "No Value Found for SendMessageBatchRequestEntry.4.MessageBody.",
                    },
                ],
            })
        );
    });
}

#[test]
fn all_messages_of_a_batch_together_are_at_most_one_mebibyte() {
    let half = "x".repeat(524_288);
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        let two = |more: &str| {
            json!({"QueueUrl": queue, "Entries": [
                {"Id": "a", "MessageBody": half},
                {"Id": "b", "MessageBody": format!("{half}{more}")},
            ]})
        };
        server.ok("SendMessageBatch", &two(""));
        server.refuses(
            "SendMessageBatch",
            &two("x"),
            (
                400,
                "AWS.SimpleQueueService.BatchRequestTooLong",
                "Batch requests cannot be longer than 1048576 bytes. You have sent 1048577 bytes.",
            ),
        );
    });
}

#[test]
fn a_batch_without_valid_entries_succeeds_if_its_queue_exists() {
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        for operation in ["DeleteMessageBatch", "ChangeMessageVisibilityBatch"] {
            let entries = json!([{"Id": "a", "ReceiptHandle": "garbage"}, {"Id": "b"}]);
            let input = json!({"QueueUrl": queue, "Entries": entries});
            assert_eq!(
                server.ok(operation, &input),
                json!({"Failed": [
                    {
                        "Id": "a",
                        "SenderFault": true,
                        "Code": "ReceiptHandleIsInvalid",
                        "Message": "The input receipt handle \"garbage\" is not a valid receipt handle.",
                    },
                    {
                        "Id": "b",
                        "SenderFault": true,
                        "Code": "MissingParameter",
                        "Message": "The request must contain the parameter ReceiptHandle.",
                    },
                ]})
            );
        }
        for operation in BATCHES {
            let refused = server.refused(operation, &batch(&url("missing"), &["a"]));
            assert_eq!(refused.code, "AWS.SimpleQueueService.NonExistentQueue");
        }
    });
}

#[test]
fn abandoned_batch_entry_fails_with_service_unavailable_and_no_sender_fault() {
    over_both(|server: &mut Server| {
        let reply = Ok(Outcome::Sent(vec![Err(CommandError::RequestAbandoned)]));
        let answer = server.respond_with("SendMessageBatch", &batch(&url("q"), &["a"]), reply);
        let failed = &answer.expect("an answer")["Failed"][0];
        assert_eq!(failed["SenderFault"], false);
        assert_eq!(failed["Code"], "ServiceUnavailable");
    });
}
