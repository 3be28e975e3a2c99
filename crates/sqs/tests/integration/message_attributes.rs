//! Validation of message attributes.

use serde_json::{Value, json};

use crate::errors::{INVALID, send};
use crate::server::{Server, over_both};

fn string(value: &str) -> Value {
    json!({"DataType": "String", "StringValue": value})
}

/// The error message for a message with these attributes.
fn complaint(server: &mut Server, queue: &str, attributes: &Value) -> String {
    let input = send(queue, &json!({"MessageAttributes": attributes}));
    let refused = server.refused("SendMessage", &input);
    assert_eq!((refused.status, &*refused.code), (400, INVALID));
    refused.message
}

#[test]
fn a_message_has_at_most_ten_attributes() {
    let attributes = |count: u32| {
        let names = (0..count).map(|number| (format!("a{number}"), string("v")));
        Value::Object(names.collect())
    };
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        let ten = send(&queue, &json!({"MessageAttributes": attributes(10)}));
        server.ok("SendMessage", &ten);
        assert_eq!(
            complaint(server, &queue, &attributes(11)),
            "Number of message attributes [11] exceeds the allowed maximum [10]."
        );
    });
}

#[test]
fn message_attribute_names_are_validated() {
    let longest = "n".repeat(256);
    over_both(|server| {
        let queue = server.queue("q", &json!({"VisibilityTimeout": "0"}));
        for name in [&longest, "Name_1-a.b", "attr.1\u{f8}\u{df}\u{e4}"] {
            let attributes = json!({name: string("v")});
            server.send_with(&queue, &json!({"MessageAttributes": attributes}));
            let received = server.receive(&queue, &json!({"MessageAttributeNames": [name]}));
            let returned = received.iter().map(|message| &message["MessageAttributes"]);
            assert!(returned.into_iter().any(|returned| *returned == attributes));
        }
        for (name, expected) in [
            ("", "The request must contain non-empty message (user) attribute names."),
            (&*format!("{longest}n"), "Message (user) attribute name must be shorter than 256 bytes."),
            (".a", "Message (user) attribute name must not begin with character '.'."),
            ("a.", "Message (user) attribute name must not end with character '.'."),
            ("a..b", "Message (user) attribute name must not have successive '.' characters."),
        ] {
            let attributes = json!({name: string("v")});
            assert_eq!(complaint(server, &queue, &attributes), expected);
        }
        for name in ["with space", "a/b", "a\u{a7}"] {
            let returned = complaint(server, &queue, &json!({name: string("v")}));
            assert!(returned.contains("can only contain upper and lower score characters"));
        }
        for name in ["AWS.a", "aws.a", "Amazon.a", "amazon.a"] {
            let returned = complaint(server, &queue, &json!({name: string("v")}));
            assert!(returned.starts_with("You can't use message attribute names beginning with"));
        }
    });
}

#[test]
fn attribute_types_begin_with_string_number_or_binary() {
    let long = format!("String.{}", "x".repeat(250));
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        for data_type in ["string", "Text", "Strings", "String.", ".String"] {
            let attribute = json!({"a": {"DataType": data_type, "StringValue": "v"}});
            assert_eq!(
                complaint(server, &queue, &attribute),
                "The type of message (user) attribute 'a' is invalid. You must use only the \
                 following supported type prefixes: Binary, Number, String."
            );
        }
        for attribute in [json!({"StringValue": "v"}), json!({"DataType": "", "StringValue": "v"})] {
            assert_eq!(
                complaint(server, &queue, &json!({"a": attribute})),
                "The message (user) attribute 'a' must contain a non-empty message attribute type."
            );
        }
        let attribute = json!({"a": {"DataType": long, "StringValue": "v"}});
        assert_eq!(
            complaint(server, &queue, &attribute),
            "Message (user) attribute type must be shorter than 256 bytes."
        );
    });
}

#[test]
fn each_attribute_has_one_non_empty_value() {
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        for (attribute, base) in [
            (string(""), "String"),
            (json!({"DataType": "String"}), "String"),
            (json!({"DataType": "Number", "StringValue": ""}), "String"),
            (json!({"DataType": "Binary", "BinaryValue": ""}), "Binary"),
            (json!({"DataType": "Binary", "StringValue": "v"}), "Binary"),
        ] {
            assert_eq!(
                complaint(server, &queue, &json!({"X": attribute})),
                format!("Message (user) attribute 'X' must contain a non-empty value of type '{base}'.")
            );
        }
        let both = json!({"DataType": "String", "StringValue": "v", "BinaryValue": "AA=="});
        assert_eq!(
            complaint(server, &queue, &json!({"a": both})),
            "Message (user) attribute 'a' must have a single value."
        );
        let words = json!({"DataType": "Number", "StringValue": "Hello"});
        assert_eq!(
            complaint(server, &queue, &json!({"Age": words})),
            "Can't cast the value of message (user) attribute 'Age' to a number."
        );
        for (attribute, code) in [
            (json!({"DataType": "String", "StringListValues": ["v"]}), "AWS.SimpleQueueService.UnsupportedOperation"),
            (string("\u{1}"), INVALID),
        ] {
            let input = send(&queue, &json!({"MessageAttributes": {"a": attribute}}));
            assert_eq!(server.refused("SendMessage", &input).code, code);
        }
    });
}

#[test]
fn the_trace_header_is_the_only_system_attribute_in_requests() {
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        for (name, data_type, text) in [
            ("SenderId", "String", "Message system attribute name 'SenderId' is invalid."),
            ("AWSTraceHeader", "Number", "Message (system) attribute 'AWSTraceHeader' must be of type 'String'."),
        ] {
            let attributes = json!({name: {"DataType": data_type, "StringValue": "1"}});
            let input = send(&queue, &json!({"MessageSystemAttributes": attributes}));
            server.refuses_value("SendMessage", &input, text);
        }
    });
}
