//! Error messages about queues, as recorded from AWS.

use serde_json::{Value, json};
use zonemq_queue::command::{CommandError, Outcome};
use zonemq_sqs::OutcomeCode;

use crate::server::{arn, decoded, over_both, url};
use crate::wire::{Protocol, Refused, read, request};

pub(crate) const INVALID: &str = "InvalidParameterValue";

/// The input of SendMessage to this queue, with further members.
pub(crate) fn send(queue: &str, more: &Value) -> Value {
    let mut input = json!({"QueueUrl": queue, "MessageBody": "m"});
    for (name, value) in more.as_object().expect("an object") {
        input[name] = value.clone();
    }
    input
}

#[test]
fn long_error_messages_are_shortened_and_keep_their_reason() {
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        let group = "\"é".repeat(50_000);
        let single = server.refused("SendMessage", &send(&queue, &json!({"MessageGroupId": group}))).message;
        let entries = json!([{"Id": "a", "MessageBody": "m", "MessageGroupId": group}]);
        let batch = server.ok("SendMessageBatch", &json!({"QueueUrl": queue, "Entries": entries}));
        for message in [&single, batch["Failed"][0]["Message"].as_str().expect("it has failed")] {
            assert!(message.len() <= 1_024, "{} bytes", message.len());
            assert!(message.starts_with("Value \"é") && message.contains("MessageGroupId is invalid"), "{message}");
        }
    });
}

#[test]
fn fifo_queues_require_a_group_and_a_deduplication_id() {
    over_both(|server| {
        let queue = server.fifo("q", &json!({}));
        let no_group = "The request must contain the parameter MessageGroupId.";
        server.refuses("SendMessage", &send(&queue, &json!({})), (400, "MissingParameter", no_group));
        server.refuses_value(
            "SendMessageBatch",
            &json!({"QueueUrl": queue, "Entries": [
                {"Id": "a", "MessageBody": "m", "MessageGroupId": "g", "MessageDeduplicationId": "d"},
                {"Id": "b", "MessageBody": "m", "MessageDeduplicationId": "e"},
            ]}),
            no_group,
        );
        server.refuses_value(
            "SendMessage",
            &send(&queue, &json!({"MessageGroupId": "g"})),
            "The queue should either have ContentBasedDeduplication enabled or \
             MessageDeduplicationId provided explicitly",
        );
        assert_eq!(server.bodies(&queue), [""; 0]);
    });
}

#[test]
fn fifo_queues_reject_per_message_delays() {
    over_both(|server| {
        let queue = server.fifo("q", &json!({"ContentBasedDeduplication": "true"}));
        server.refuses_value(
            "SendMessage",
            &send(&queue, &json!({"MessageGroupId": "g", "DelaySeconds": 2})),
            "Value 2 for parameter DelaySeconds is invalid. Reason: The request include \
             parameter that is not valid for this queue type.",
        );
        server.send_with(&queue, &json!({"MessageGroupId": "g", "DelaySeconds": 0}));
        assert_eq!(server.bodies(&queue), ["m"]);
    });
}

#[test]
fn group_and_deduplication_ids_are_validated() {
    over_both(|server| {
        let queue = server.fifo("q", &json!({}));
        for (parameter, other) in
            [("MessageGroupId", "MessageDeduplicationId"), ("MessageDeduplicationId", "MessageGroupId")]
        {
            let longest = "x".repeat(128);
            let accepted = send(&queue, &json!({parameter: longest, other: "x-1!"}));
            server.ok("SendMessage", &accepted);
            for value in ["a b", "\u{e9}", &format!("{longest}x")] {
                let text = format!(
                    "Value {value} for parameter {parameter} is invalid. Reason: {parameter} can \
                     only include alphanumeric and punctuation characters. 1 to 128 in length."
                );
                server.refuses_value("SendMessage", &send(&queue, &json!({parameter: value, other: "x"})), &text);
            }
        }
    });
}

#[test]
fn standard_queues_reject_fifo_parameters() {
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        let text = |value: &str, parameter: &str| {
            format!(
                "Value {value} for parameter {parameter} is invalid. Reason: The request include \
                 parameter that is not valid for this queue type."
            )
        };
        server.refuses_value(
            "SendMessage",
            &send(&queue, &json!({"MessageDeduplicationId": "d"})),
            &text("d", "MessageDeduplicationId"),
        );
        for (name, value, text) in [
            ("ContentBasedDeduplication", "true", "Unknown Attribute ContentBasedDeduplication."),
            ("FifoQueue", "true", "Unknown Attribute FifoQueue."),
            (
                "DeduplicationScope",
                "queue",
                "You can specify the DeduplicationScope only when FifoQueue is set to true.",
            ),
            (
                "FifoThroughputLimit",
                "perQueue",
                "You can specify the FifoThroughputLimit only when FifoQueue is set to true.",
            ),
        ] {
            server.refuses(
                "SetQueueAttributes",
                &json!({"QueueUrl": queue, "Attributes": {name: value}}),
                (400, "InvalidAttributeName", text),
            );
            if name != "FifoQueue" {
                let create = json!({"QueueName": "new", "Attributes": {name: value}});
                server.refuses("CreateQueue", &create, (400, "InvalidAttributeName", text));
            }
        }
    });
}

#[test]
fn missing_queue_error_has_the_code_of_each_protocol() {
    over_both(|server| {
        let missing = json!({"QueueUrl": "http://sqs.test:9324/000000000000/missing"});
        let text = match server.protocol {
            Protocol::Json => "The specified queue does not exist.",
            Protocol::Query => "The specified queue does not exist for this wsdl version.",
        };
        let expected = (400, "AWS.SimpleQueueService.NonExistentQueue", text);
        for operation in [
            "DeleteQueue",
            "GetQueueAttributes",
            "ListDeadLetterSourceQueues",
            "ListQueueTags",
            "PurgeQueue",
            "ReceiveMessage",
        ] {
            server.refuses(operation, &missing, expected);
        }
        server.refuses("SendMessage", &send(missing["QueueUrl"].as_str().expect("text"), &json!({})), expected);
        server.refuses("GetQueueUrl", &json!({"QueueName": "missing"}), expected);
    });
}

#[test]
fn create_queue_with_an_existing_name_requires_the_same_attributes() {
    over_both(|server| {
        server.queue("q", &json!({"VisibilityTimeout": "10"}));
        server.queue("q", &json!({"VisibilityTimeout": "10"}));
        server.queue("q", &json!({}));
        server.refuses(
            "CreateQueue",
            &json!({"QueueName": "q", "Attributes": {"DelaySeconds": "1"}}),
            (
                400,
                "QueueAlreadyExists",
                "A queue already exists with the same name and a different value for attribute \
                 DelaySeconds",
            ),
        );
    });
}

#[test]
fn queue_cannot_change_between_standard_and_fifo() {
    over_both(|server| {
        let queue = server.fifo("q", &json!({}));
        let set = |value: &str| json!({"QueueUrl": queue, "Attributes": {"FifoQueue": value}});
        server.refuses(
            "SetQueueAttributes",
            &set("false"),
            (
                400,
                "InvalidAttributeValue",
                "Invalid value for the parameter FifoQueue. Reason: Modifying queue type is not \
                 supported.",
            ),
        );
        server.ok("SetQueueAttributes", &set("true"));
    });
}

#[test]
fn delete_and_purge_cooldown_errors_match_aws() {
    over_both(|server| {
        server.with_cooldowns();
        let queue = server.queue("q", &json!({}));
        let named = json!({"QueueUrl": queue});
        server.ok("PurgeQueue", &named);
        server.refuses(
            "PurgeQueue",
            &named,
            (
                403,
                "AWS.SimpleQueueService.PurgeQueueInProgress",
                "Only one PurgeQueue operation on q is allowed every 60 seconds.",
            ),
        );
        server.after_seconds(60);
        server.ok("PurgeQueue", &named);
        server.ok("DeleteQueue", &named);
        let create = json!({"QueueName": "q"});
        server.refuses(
            "CreateQueue",
            &create,
            (
                400,
                "AWS.SimpleQueueService.QueueDeletedRecently",
                "You must wait 60 seconds after deleting a queue before you can create another \
                 with the same name.",
            ),
        );
        server.after_seconds(60);
        server.ok("CreateQueue", &create);
    });
}

#[test]
fn labels_of_permissions_are_unique() {
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        let add = |label: &str, action: &str| {
            json!({
                "QueueUrl": queue,
                "Label": label,
                "AWSAccountIds": ["111111111111"],
                "Actions": [action],
            })
        };
        server.ok("AddPermission", &add("L", "SendMessage"));
        server.refuses_value(
            "AddPermission",
            &add("L", "SendMessage"),
            "Value L for parameter Label is invalid. Reason: Already exists.",
        );
        server.refuses_value(
            "RemovePermission",
            &json!({"QueueUrl": queue, "Label": "M"}),
            "Value M for parameter Label is invalid. Reason: can't find label.",
        );
        server.refuses_value(
            "AddPermission",
            &add("N", "CreateQueue"),
            "Value SQS:CreateQueue for parameter ActionName is invalid. Reason: Only the queue \
             owner is allowed to invoke this action.",
        );
        let many: Vec<&str> = vec!["SendMessage"; 8];
        server.refuses(
            "AddPermission",
            &json!({"QueueUrl": queue, "Label": "N", "AWSAccountIds": ["111111111111"], "Actions": many}),
            (403, "OverLimit", "8 Actions were found, maximum allowed is 7. "),
        );
    });
}

#[test]
fn invalid_move_tasks_are_rejected() {
    over_both(|server| {
        let source = json!({"SourceArn": arn("dead")});
        let no_source = "The resource that you specified for the SourceArn parameter doesn't exist.";
        for operation in ["StartMessageMoveTask", "ListMessageMoveTasks"] {
            server.refuses(operation, &source, (404, "ResourceNotFoundException", no_source));
        }
        let dead = server.queue("dead", &json!({}));
        server.refuses_value(
            "StartMessageMoveTask",
            &source,
            "Source queue must be configured as a Dead Letter Queue.",
        );
        let policy = json!({"deadLetterTargetArn": arn("dead"), "maxReceiveCount": 1}).to_string();
        server.queue("live", &json!({"RedrivePolicy": policy}));
        server.refuses(
            "StartMessageMoveTask",
            &json!({"SourceArn": arn("dead"), "DestinationArn": arn("nowhere")}),
            (
                404,
                "ResourceNotFoundException",
                "The resource that you specified for the DestinationArn parameter doesn't exist.",
            ),
        );
        server.send_with(&dead, &json!({}));
        let started = server.ok("StartMessageMoveTask", &source);
        server.refuses_value(
            "StartMessageMoveTask",
            &source,
            "There is already a task running. Only one active task is allowed for a source \
             queue arn at a given time.",
        );
        server.ok("CancelMessageMoveTask", &started);
        server.refuses_value("CancelMessageMoveTask", &started, "Only active tasks can be cancelled.");
        server.refuses_value(
            "CancelMessageMoveTask",
            &json!({"TaskHandle": "garbage"}),
            "Value for parameter TaskHandle is invalid.",
        );
    });
}

#[test]
fn redrive_policies_are_validated() {
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        server.fifo("dead", &json!({}));
        let set = |policy: &str| json!({"QueueUrl": queue, "Attributes": {"RedrivePolicy": policy}});
        for (policy, reason) in [
            (json!({"deadLetterTargetArn": "dummy", "maxReceiveCount": 3}), "Invalid value for deadLetterTargetArn."),
            (json!({"deadLetterTargetArn": arn("none"), "maxReceiveCount": 3}), "Dead letter target does not exist."),
            (
                json!({
                    "deadLetterTargetArn": "arn:aws:sqs:eu-west-1:000000000000:dead",
                    "maxReceiveCount": 3,
                }),
                "Dead letter target owner should be same as the source.",
            ),
            (
                json!({"deadLetterTargetArn": arn("dead.fifo"), "maxReceiveCount": 3}),
                "Dead-letter queue must be same type of queue as the source..",
            ),
            (
                json!({"deadLetterTargetArn": arn("none")}),
                "Redrive policy does not contain mandatory attribute: maxReceiveCount.",
            ),
            (
                json!({"maxReceiveCount": 3}),
                "Redrive policy does not contain mandatory attribute: deadLetterTargetArn.",
            ),
            (
                json!({"deadLetterTargetArn": arn("none"), "maxReceiveCount": 0}),
                "Invalid value for maxReceiveCount: 0, valid values are from 1 to 1000 both \
                 inclusive.",
            ),
            (json!("text"), "Redrive policy is not a valid JSON map."),
        ] {
            let policy = policy.to_string();
            let text = format!("Value {policy} for parameter RedrivePolicy is invalid. Reason: {reason}");
            server.refuses_value("SetQueueAttributes", &set(&policy), &text);
            let create = json!({"QueueName": "other", "Attributes": {"RedrivePolicy": policy}});
            server.refuses_value("CreateQueue", &create, &text);
        }
        assert_eq!(server.attributes(&queue).get("RedrivePolicy"), None);
    });
}

#[test]
fn a_missing_deduplication_id_rejects_the_whole_batch() {
    over_both(|server| {
        let fifo = server.fifo("f", &json!({}));
        let entries = json!([
            {"Id": "a", "MessageBody": "m", "MessageGroupId": "g", "MessageDeduplicationId": "d"},
            {"Id": "b", "MessageBody": "m", "MessageGroupId": "g"},
        ]);
        server.refuses_value(
            "SendMessageBatch",
            &json!({"QueueUrl": fifo, "Entries": entries}),
            "The queue should either have ContentBasedDeduplication enabled or \
             MessageDeduplicationId provided explicitly",
        );
        assert_eq!(server.bodies(&fifo), [""; 0]);
    });
}

#[test]
fn abandoned_request_gets_a_retryable_error() {
    over_both(|server| {
        let input = send(&url("q"), &json!({}));
        let given_up = server.respond_with("SendMessage", &input, Err(CommandError::RequestAbandoned));
        let unavailable =
            |text: &str| Refused { status: 503, code: "ServiceUnavailable".to_owned(), message: text.to_owned() };
        let text = "The request was cancelled before it was executed. Try again.";
        assert_eq!(given_up, Err(unavailable(text)));
        let request = request(server.protocol, "SendMessage", &input);
        let call = decoded(&request).expect("a call");
        let response = call.unavailable("no leader", "request-1");
        let answer = read(server.protocol, "SendMessage", &response);
        assert_eq!(answer, Err(unavailable("no leader")));
        let outcome = response.extensions().get();
        assert_eq!(outcome, Some(&OutcomeCode("ServiceUnavailable")));
    });
}

#[test]
fn unexpected_state_machine_reply_is_a_server_error() {
    over_both(|server| {
        let batch = json!({"QueueUrl": url("q"), "Entries": [{"Id": "a", "MessageBody": "m"}]});
        for (operation, input) in [("SendMessage", send(&url("q"), &json!({}))), ("SendMessageBatch", batch)] {
            let answer = server.respond_with(operation, &input, Ok(Outcome::Done));
            let refused = answer.expect_err("no answer to a send");
            assert_eq!((refused.status, &*refused.code), (500, "InternalFailure"));
        }
    });
}
