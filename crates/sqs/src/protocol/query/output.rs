//! Writes outputs as XML, or as JSON if the caller asks for it.

use std::fmt::Write as _;

use serde_json::{Map, Value};

use super::NAMESPACE;
use crate::operation_name::OperationName;

/// `<OpResponse>` with the output of the operation and the request id.
pub(super) fn xml(operation: OperationName, output: &Value, request_id: &str) -> String {
    let mut xml = format!("<?xml version=\"1.0\"?><{operation}Response xmlns=\"{NAMESPACE}\">");
    // A buffer that doubles would take up to three times the size of a large response.
    xml.reserve(expected_bytes(output));
    if has_result(operation) {
        let _ = write!(xml, "<{operation}Result>");
        let start = xml.len();
        if let Value::Object(output) = output {
            write_members(&mut xml, operation, output);
        }
        if xml.len() == start {
            xml.insert(start - 1, '/');
        } else {
            let _ = write!(xml, "</{operation}Result>");
        }
    }
    xml.push_str("<ResponseMetadata>");
    write_text(&mut xml, "RequestId", request_id);
    let _ = write!(xml, "</ResponseMetadata></{operation}Response>");
    xml
}

/// An upper estimate of the size of a value in XML.
fn expected_bytes(value: &Value) -> usize {
    /// The estimated size of the tags around each value.
    const TAG_BYTES: usize = 64;
    TAG_BYTES
        + match value {
            Value::String(text) => text.len() + escaped_characters(text.as_bytes()) * ESCAPE_GROWTH_BYTES,
            Value::Array(elements) => elements.iter().map(expected_bytes).sum(),
            Value::Object(members) => {
                let sizes = members.iter().map(|(name, it)| name.len() + expected_bytes(it));
                sizes.sum()
            }
            Value::Null | Value::Bool(_) | Value::Number(_) => 0,
        }
}

/// The most bytes that escaping adds to a character, as in `&quot;`.
pub(crate) const ESCAPE_GROWTH_BYTES: usize = 5;

/// The number of characters in a text that XML or JSON escapes.
pub(crate) fn escaped_characters(text: &[u8]) -> usize {
    let is_escaped = |byte: &&u8| matches!(byte, ..b' ' | b'"' | b'&' | b'<' | b'>' | b'\\');
    text.iter().filter(is_escaped).count()
}

/// Like [`xml`], but writes JSON, with maps as lists of entries.
pub(super) fn json(operation: OperationName, output: Value, request_id: &str) -> String {
    let mut response = Map::new();
    if has_result(operation) {
        response.insert(format!("{operation}Result"), with_maps_as_lists(output));
    }
    let metadata = serde_json::json!({ "RequestId": request_id });
    response.insert("ResponseMetadata".to_owned(), metadata);
    let mut answer = Map::new();
    answer.insert(format!("{operation}Response"), Value::Object(response));
    Value::Object(answer).to_string()
}

fn with_maps_as_lists(value: Value) -> Value {
    match value {
        Value::Array(elements) => elements.into_iter().map(with_maps_as_lists).collect(),
        Value::Object(members) => {
            let members = members.into_iter().map(|(name, value)| {
                let value = match (entry_of(&name), value) {
                    (Some((_, key_member)), Value::Object(entries)) => entries
                        .into_iter()
                        .map(|(key, value)| serde_json::json!({ key_member: key, "Value": with_maps_as_lists(value) }))
                        .collect(),
                    (_, value) => with_maps_as_lists(value),
                };
                (name, value)
            });
            Value::Object(members.collect())
        }
        plain @ (Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_)) => plain,
    }
}

/// Whether the operation has a result element. SDKs expect it even if it is empty.
fn has_result(operation: OperationName) -> bool {
    match operation {
        OperationName::AddPermission
        | OperationName::ChangeMessageVisibility
        | OperationName::DeleteMessage
        | OperationName::DeleteQueue
        | OperationName::PurgeQueue
        | OperationName::RemovePermission
        | OperationName::SetQueueAttributes
        | OperationName::TagQueue
        | OperationName::UntagQueue => false,
        OperationName::CancelMessageMoveTask
        | OperationName::ChangeMessageVisibilityBatch
        | OperationName::CreateQueue
        | OperationName::DeleteMessageBatch
        | OperationName::GetQueueAttributes
        | OperationName::GetQueueUrl
        | OperationName::ListDeadLetterSourceQueues
        | OperationName::ListMessageMoveTasks
        | OperationName::ListQueueTags
        | OperationName::ListQueues
        | OperationName::ReceiveMessage
        | OperationName::SendMessage
        | OperationName::SendMessageBatch
        | OperationName::StartMessageMoveTask => true,
    }
}

/// The name of the XML element for each element of a list.
fn element_of(operation: OperationName, list: &str) -> &str {
    match (list, operation) {
        ("QueueUrls" | "queueUrls", _) => "QueueUrl",
        ("Messages", _) => "Message",
        ("Results", _) => "ListMessageMoveTasksResultEntry",
        ("Failed", _) => "BatchResultErrorEntry",
        ("Successful", OperationName::SendMessageBatch) => "SendMessageBatchResultEntry",
        ("Successful", OperationName::DeleteMessageBatch) => "DeleteMessageBatchResultEntry",
        ("Successful", OperationName::ChangeMessageVisibilityBatch) => "ChangeMessageVisibilityBatchResultEntry",
        (other, _) => other,
    }
}

/// The XML elements for the entries of a map and for their keys. Returns nothing for structures.
fn entry_of(member: &str) -> Option<(&'static str, &'static str)> {
    match member {
        "Attributes" => Some(("Attribute", "Name")),
        "MessageAttributes" => Some(("MessageAttribute", "Name")),
        "Tags" => Some(("Tag", "Key")),
        _ => None,
    }
}

fn write_members(xml: &mut String, operation: OperationName, members: &Map<String, Value>) {
    for (name, value) in members {
        match value {
            Value::Array(elements) => {
                let name = element_of(operation, name);
                for element in elements {
                    write_value(xml, operation, name, element);
                }
            }
            Value::Object(entries) => match entry_of(name) {
                Some((element, key_element)) => {
                    for (key, value) in entries {
                        let _ = write!(xml, "<{element}>");
                        write_text(xml, key_element, key);
                        write_value(xml, operation, "Value", value);
                        let _ = write!(xml, "</{element}>");
                    }
                }
                None => write_value(xml, operation, name, value),
            },
            _ => write_value(xml, operation, name, value),
        }
    }
}

/// Writes a value as an XML element. Null is omitted.
pub(crate) fn write_value(xml: &mut String, operation: OperationName, element: &str, value: &Value) {
    match value {
        Value::Null => {}
        Value::Bool(flag) => write_text(xml, element, if *flag { "true" } else { "false" }),
        Value::Number(number) => write_text(xml, element, &number.to_string()),
        Value::String(text) => write_text(xml, element, text),
        // No output contains nested lists.
        Value::Array(elements) => {
            for inner in elements {
                write_value(xml, operation, element, inner);
            }
        }
        Value::Object(members) => {
            let _ = write!(xml, "<{element}>");
            write_members(xml, operation, members);
            let _ = write!(xml, "</{element}>");
        }
    }
}

/// Writes an XML element that contains text.
pub fn write_text(xml: &mut String, element: &str, text: &str) {
    let _ = write!(xml, "<{element}>");
    escape(xml, text);
    let _ = write!(xml, "</{element}>");
}

/// Escapes text for XML. Characters that XML does not allow become U+FFFD.
fn escape(xml: &mut String, text: &str) {
    for character in text.chars() {
        match character {
            '&' => xml.push_str("&amp;"),
            '<' => xml.push_str("&lt;"),
            '>' => xml.push_str("&gt;"),
            '"' => xml.push_str("&quot;"),
            // XML parsers turn a bare carriage return into a line feed, and the MD5 of the body would not match.
            '\r' => xml.push_str("&#xD;"),
            '\u{FFFE}' | '\u{FFFF}' => xml.push('\u{FFFD}'),
            '\t' | '\n' => xml.push(character),
            _ if character < ' ' => xml.push('\u{FFFD}'),
            _ => xml.push(character),
        }
    }
}

#[cfg(test)]
mod tests;
