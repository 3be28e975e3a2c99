//! Tests specific to the JSON protocol: headers, types of members and invalid requests.

use bytes::Bytes;
use http::{Request, Response};
use serde_json::{Value, json};
use zonemq_queue::command::Outcome;
use zonemq_sqs::{Failure, OperationName, Unreadable};

use crate::errors::send;
use crate::server::{decoded, over_both, respond, url};
use crate::wire::{self, Protocol, Refused};

/// A request with this body.
pub(crate) fn request(operation: &str, body: impl Into<Bytes>) -> Request<Bytes> {
    let (parts, _) = wire::request(Protocol::Json, operation, &json!({})).into_parts();
    Request::from_parts(parts, body.into())
}

fn refused(request: &Request<Bytes>) -> Refused {
    let result = wire::read(Protocol::Json, "any", &respond(request));
    result.expect_err("refused")
}

/// The shape of the error with its namespace.
fn shape(response: &Response<Bytes>) -> String {
    let body: Value = serde_json::from_slice(response.body()).expect("JSON");
    body["__type"].as_str().expect("text").to_owned()
}

#[test]
fn responses_have_a_request_id_and_a_content_type() {
    for body in ["{}", "{"] {
        let request = request("GetQueueUrl", body);
        let response = match decoded(&request) {
            Ok(call) => call.answer(Some(Ok(Outcome::Exists)), "id-of-request"),
            Err(failure) => failure.into_response("id-of-request"),
        };
        let headers = response.headers();
        assert_eq!(headers["x-amzn-requestid"], "id-of-request");
        assert_eq!(headers["content-type"], "application/x-amz-json-1.0");
    }
    let call = decoded(&request("ListQueues", "{}")).expect("a call");
    let response = call.answer(None, "line\nbreak");
    assert_eq!(response.headers().get("x-amzn-requestid"), None);
}

#[test]
fn escapes_in_bodies_are_decoded() {
    over_both(|server| {
        if server.protocol == Protocol::Query {
            return;
        }
        let queue = server.queue("q", &json!({}));
        for (escaped, text) in [(r#""a\u00e9\n\"\/""#, "a\u{e9}\n\"/"), (r#""\ud83d\ude00""#, "\u{1F600}")] {
            let body = format!(r#"{{"QueueUrl":"{queue}","MessageBody":{escaped}}}"#);
            let sent = server.send("SendMessage", &request("SendMessage", body));
            assert!(sent.is_ok(), "{sent:?}");
            assert_eq!(server.bodies(&queue), [text]);
        }
    });
}

#[test]
fn json_error_types_use_the_sqs_or_the_framework_namespace() {
    for (body, expected) in [
        ("\u{1}", "com.amazonaws.sqs#InvalidMessageContents"),
        ("", "com.amazon.coral.service#MissingRequiredParameterException"),
    ] {
        let input = send(&url("q"), &json!({"MessageBody": body}));
        let response = respond(&request("SendMessage", input.to_string()));
        assert_eq!(shape(&response), expected);
    }
}

#[test]
fn parameters_of_the_content_type_are_allowed() {
    let mut request = request("ListQueues", "{}");
    let value = "Application/X-Amz-Json-1.0; charset=utf-8";
    wire::set_header(&mut request, "content-type", value);
    assert!(decoded(&request).is_ok());
}

#[test]
fn empty_request_body_is_treated_as_an_empty_json_object() {
    assert!(decoded(&request("ListQueues", "")).is_ok());
}

#[test]
fn unreadable_bodies_are_reported_in_the_callers_protocol() {
    for (why, status, expected) in [
        (Unreadable::TooLarge { limit_bytes: 8 }, 413, "RequestEntityTooLargeException"),
        (Unreadable::Incomplete, 400, "SerializationException"),
        (Unreadable::TooSlow, 408, "RequestTimeoutException"),
    ] {
        let failure = Failure::unreadable(&request("SendMessage", ""), why);
        let response = failure.into_response("request-1");
        assert_eq!(response.status(), status);
        assert!(shape(&response).ends_with(expected), "{response:?}");
    }
}

#[test]
fn invalid_json_and_wrong_types_are_serialization_errors() {
    for body in [
        "{",
        "[]",
        "null",
        "\"text\"",
        "{\"MessageBody\":5}",
        "{\"MessageBody\":{\"a\":1}}",
        "{\"MessageBody\":\"\\ud800\"}",
        "{\"DelaySeconds\":\"5\"}",
        "{\"DelaySeconds\":1.5}",
        "{\"DelaySeconds\":true}",
        "{\"MessageAttributes\":[]}",
        "{\"MessageAttributes\":{\"a\":\"b\"}}",
        "{\"MessageAttributes\":{\"a\":[\"String\",\"b\"]}}",
        "{} {}",
    ] {
        let response = respond(&request("SendMessage", body));
        assert!(shape(&response).ends_with("#SerializationException"), "{body}");
        let refused = refused(&request("SendMessage", body));
        assert_eq!((refused.status, &*refused.code), (400, "MalformedInput"));
    }
    let invalid_utf8 = Bytes::from_static(b"{\"MessageBody\":\"\xff\"}");
    let result = refused(&request("SendMessage", invalid_utf8));
    assert_eq!(result.code, "MalformedInput");
    let text_for_number = refused(&request("ReceiveMessage", "{\"WaitTimeSeconds\":\"5\"}"));
    let sentence = "STRING_VALUE cannot be converted to Integer";
    assert_eq!(text_for_number.message, sentence);
}

#[test]
fn inputs_must_be_json_objects() {
    let deep = "[".repeat(100_000);
    let deep_object = "{\"x\":".repeat(100_000);
    for operation in OperationName::ALL {
        for body in ["{", "}", "{\"QueueName\":\"a\"}}", "{'QueueName':'a'}", "5", &deep, &deep_object] {
            let refused = refused(&request(operation.as_str(), body.to_owned()));
            assert_eq!(refused.code, "MalformedInput", "{operation}");
        }
    }
}

#[test]
fn members_with_a_wrong_type_are_rejected() {
    let queue = url("q");
    let wrong = [
        ("CreateQueue", json!({ "QueueName": 5 })),
        ("CreateQueue", json!({ "QueueName": ["a"] })),
        ("CreateQueue", json!({ "QueueName": "a", "Attributes": [] })),
        ("CreateQueue", json!({ "QueueName": "a", "Attributes": { "DelaySeconds": {} } })),
        ("CreateQueue", json!({ "QueueName": "a", "tags": "red" })),
        ("GetQueueUrl", json!({ "QueueName": {} })),
        ("ListQueues", json!({ "MaxResults": {} })),
        ("ListQueues", json!({ "QueueNamePrefix": 7 })),
        ("SendMessage", json!({ "QueueUrl": queue, "MessageBody": 5 })),
        ("SendMessage", json!({ "QueueUrl": [queue], "MessageBody": "a" })),
        ("SendMessage", json!({ "QueueUrl": queue, "MessageBody": "a", "DelaySeconds": [] })),
        ("SendMessage", json!({ "QueueUrl": queue, "MessageBody": "a", "MessageAttributes": [] })),
        ("SendMessage", json!({ "QueueUrl": queue, "MessageBody": "a", "MessageAttributes": { "a": "b" } })),
        (
            "SendMessage",
            json!({
                "QueueUrl": queue,
                "MessageBody": "a",
                "MessageAttributes": { "a": { "DataType": "Binary", "BinaryValue": "no base64!" } },
            }),
        ),
        ("SendMessageBatch", json!({ "QueueUrl": queue, "Entries": {} })),
        ("SendMessageBatch", json!({ "QueueUrl": queue, "Entries": ["a"] })),
        ("ReceiveMessage", json!({ "QueueUrl": queue, "MaxNumberOfMessages": "many" })),
        ("ReceiveMessage", json!({ "QueueUrl": queue, "WaitTimeSeconds": [1] })),
        ("ReceiveMessage", json!({ "QueueUrl": queue, "AttributeNames": "All" })),
        ("DeleteMessage", json!({ "QueueUrl": queue, "ReceiptHandle": 5 })),
        ("ChangeMessageVisibility", json!({ "QueueUrl": queue, "ReceiptHandle": "a", "VisibilityTimeout": {} })),
        ("TagQueue", json!({ "QueueUrl": queue, "Tags": ["red"] })),
        ("UntagQueue", json!({ "QueueUrl": queue, "TagKeys": "red" })),
        ("SetQueueAttributes", json!({ "QueueUrl": queue, "Attributes": "none" })),
        ("AddPermission", json!({ "QueueUrl": queue, "Label": "l", "Actions": "*" })),
        ("StartMessageMoveTask", json!({ "SourceArn": 5 })),
        ("CancelMessageMoveTask", json!({ "TaskHandle": true })),
    ];
    for (operation, input) in wrong {
        let refused = refused(&request(operation, input.to_string()));
        assert_eq!(refused.code, "MalformedInput", "{operation} {input}");
    }
}

#[test]
fn huge_numbers_are_out_of_range() {
    let body = format!(r#"{{"QueueUrl":"{}","WaitTimeSeconds":18446744073709551615}}"#, url("q"));
    let refused = refused(&request("ReceiveMessage", body));
    assert_eq!(refused.code, "InvalidParameterValue");
}

#[test]
fn missing_or_unknown_x_amz_target_is_an_unknown_operation() {
    let post = |headers: &[(&str, &str)]| {
        let mut builder = Request::post("/").header("host", "h");
        for (name, value) in headers {
            builder = builder.header(*name, *value);
        }
        builder.body(Bytes::from_static(b"{}")).expect("a request")
    };
    let json = ("content-type", "application/x-amz-json-1.0");
    for request in [request("Teleport", "{}"), request("sendmessage", "{}"), post(&[json])] {
        assert!(shape(&respond(&request)).ends_with("UnknownOperationException"));
        let expected = Refused { status: 400, code: "InvalidAction".to_owned(), message: String::new() };
        assert_eq!(refused(&request), expected);
    }
    for target in ["SendMessage", "AmazonSNS.ListQueues", "DynamoDB_20120810.GetItem"] {
        let response = respond(&post(&[json, ("x-amz-target", target)]));
        assert_eq!(response.status(), 400);
        assert!(shape(&response).ends_with("UnknownOperationException"));
        assert_eq!(response.headers().get("x-amzn-query-error"), None, "{target}");
    }
    let target = ("x-amz-target", "AmazonSQS.ListQueues");
    for request in [
        post(&[target]),
        post(&[("content-type", "text/plain"), target]),
        post(&[("content-type", "application/x-amz-json-1.1"), target]),
    ] {
        let response = respond(&request);
        assert_eq!(response.status(), 404);
        assert_eq!(response.headers().get("content-type"), None);
        assert_eq!(response.body(), "<UnknownOperationException/>");
    }
}

#[test]
fn the_value_of_a_tag_may_not_be_null() {
    for (operation, input) in [
        ("TagQueue", json!({"QueueUrl": url("q"), "Tags": {"a": null, "b": ""}})),
        ("CreateQueue", json!({"QueueName": "q", "tags": {"a": null}})),
    ] {
        let expected = Refused {
            status: 400,
            code: "InvalidParameterValue".to_owned(),
            message: "the parameter 'value' may not be null".to_owned(),
        };
        assert_eq!(refused(&request(operation, input.to_string())), expected);
    }
}
