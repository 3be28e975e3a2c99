//! Validation of sent messages: bodies, size, delays and groups.

use serde_json::json;

use crate::errors::{INVALID, send};
use crate::server::over_both;

#[test]
fn the_maximum_message_size_includes_attributes() {
    over_both(|server| {
        let largest = server.queue("largest", &json!({}));
        let mebibyte = json!({"MessageBody": "x".repeat(1_048_576)});
        server.send_with(&largest, &mebibyte);
        let queue = server.queue("q", &json!({"MaximumMessageSize": "1024"}));
        // Name, type and value of the attribute are 1 + 6 + 1 bytes. System attributes do not count.
        let more = json!({
            "MessageAttributes": {"a": {"DataType": "String", "StringValue": "v"}},
            "MessageSystemAttributes":
                {"AWSTraceHeader": {"DataType": "String", "StringValue": "Root=1"}},
        });
        let with_body = |body: String| {
            let mut input = send(&queue, &more);
            input["MessageBody"] = json!(body);
            input
        };
        server.ok("SendMessage", &with_body("x".repeat(1016)));
        server.ok("SendMessage", &with_body("\u{e9}".repeat(508)));
        let too_long =
            (400, INVALID, "One or more parameters are invalid. Reason: Message must be shorter than 1024 bytes.");
        server.refuses("SendMessage", &with_body("x".repeat(1017)), too_long);
        server.refuses("SendMessage", &with_body("\u{e9}".repeat(509)), too_long);
    });
}

#[test]
fn bodies_must_consist_of_xml_characters() {
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        let with_body = |body: &str| send(&queue, &json!({"MessageBody": body}));
        let missing = "The request must contain the parameter MessageBody.";
        server.refuses("SendMessage", &with_body(""), (400, "MissingParameter", missing));
        for body in ["a\u{0}", "\u{1}", "\u{b}", "\u{1f}", "\u{e9}\u{FFFF}"] {
            server.refuses(
                "SendMessage",
                &with_body(body),
                (
                    400,
                    "InvalidMessageContents",
                    "Invalid characters found. Valid unicode characters are #x9 | #xA | #xD | #x20 \
                     to #xD7FF | #xE000 to #xFFFD | #x10000 to #x10FFFF",
                ),
            );
        }
        let all = "\t\n\r \u{7f}\"/&<\u{D7FF}\u{E000}\u{FFFD}\u{10000}\u{10FFFF}";
        server.ok("SendMessage", &with_body(all));
        assert_eq!(server.bodies(&queue), [all]);
    });
}

#[test]
fn delays_are_limited_to_900_seconds() {
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        for delay in [0, 900] {
            server.send_with(&queue, &json!({"DelaySeconds": delay}));
        }
        for delay in [-1, 901, 54_524] {
            let text = format!(
                "Value {delay} for parameter DelaySeconds is invalid. Reason: DelaySeconds must be \
                 >= 0 and <= 900."
            );
            let input = send(&queue, &json!({"DelaySeconds": delay}));
            server.refuses_value("SendMessage", &input, &text);
        }
    });
}

#[test]
fn unknown_request_fields_are_ignored() {
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        let input = send(&queue, &json!({"Color": {"deep": "red"}}));
        server.ok("SendMessage", &input);
        assert_eq!(server.bodies(&queue), ["m"]);
    });
}
