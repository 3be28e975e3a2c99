//! Maps the parameters of the query protocol to the members of AWS's model.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use super::parameters::{Node, malformed};
use crate::error::Error;
use crate::operation_name::OperationName;

/// A member of an input, with its name in parameters and its name in the model. Both are accepted, because SDKs send
/// empty lists under the model's name.
struct Member {
    parameter: &'static str,
    name: &'static str,
    shape: &'static Shape,
}

/// The structure of a member, which determines the names of its parameters.
enum Shape {
    Text,
    Number,
    /// `Name.1`, `Name.2`
    List(&'static Shape),
    /// `Name.1.Key`, `Name.1.Value`
    Map {
        key: &'static str,
        value: &'static Shape,
    },
    /// `Name.Member`
    Structure(&'static [Member]),
}

const VALUE: &str = "Value";

/// The members of all operations. No name has two meanings.
#[rustfmt::skip] // A table.
static MEMBERS: &[Member] = &[
    member("AWSAccountId", "AWSAccountIds", &TEXTS),
    member("ActionName", "Actions", &TEXTS),
    member("Attribute", "Attributes", &TEXTS_BY_NAME),
    member("AttributeName", "AttributeNames", &TEXTS),
    member("ChangeMessageVisibilityBatchRequestEntry", "Entries", &Shape::List(&ENTRY)),
    member("DelaySeconds", "DelaySeconds", &Shape::Number),
    member("DeleteMessageBatchRequestEntry", "Entries", &Shape::List(&ENTRY)),
    member("DestinationArn", "DestinationArn", &Shape::Text),
    member("Label", "Label", &Shape::Text),
    member("MaxNumberOfMessages", "MaxNumberOfMessages", &Shape::Number),
    member("MaxNumberOfMessagesPerSecond", "MaxNumberOfMessagesPerSecond", &Shape::Number),
    member("MaxResults", "MaxResults", &Shape::Number),
    member("MessageAttribute", "MessageAttributes", &MESSAGE_ATTRIBUTES),
    member("MessageAttributeName", "MessageAttributeNames", &TEXTS),
    member("MessageBody", "MessageBody", &Shape::Text),
    member("MessageDeduplicationId", "MessageDeduplicationId", &Shape::Text),
    member("MessageGroupId", "MessageGroupId", &Shape::Text),
    member("MessageSystemAttribute", "MessageSystemAttributes", &MESSAGE_ATTRIBUTES),
    member("MessageSystemAttributeName", "MessageSystemAttributeNames", &TEXTS),
    member("NextToken", "NextToken", &Shape::Text),
    member("QueueName", "QueueName", &Shape::Text),
    member("QueueNamePrefix", "QueueNamePrefix", &Shape::Text),
    member("QueueOwnerAWSAccountId", "QueueOwnerAWSAccountId", &Shape::Text),
    member("QueueUrl", "QueueUrl", &Shape::Text),
    member("ReceiptHandle", "ReceiptHandle", &Shape::Text),
    member("ReceiveRequestAttemptId", "ReceiveRequestAttemptId", &Shape::Text),
    member("SendMessageBatchRequestEntry", "Entries", &Shape::List(&ENTRY)),
    member("SourceArn", "SourceArn", &Shape::Text),
    member("Tag", "Tags", &Shape::Map { key: "Key", value: &Shape::Text }),
    member("TagKey", "TagKeys", &TEXTS),
    member("TaskHandle", "TaskHandle", &Shape::Text),
    member("VisibilityTimeout", "VisibilityTimeout", &Shape::Number),
    member("WaitTimeSeconds", "WaitTimeSeconds", &Shape::Number),
];

static TEXTS: Shape = Shape::List(&Shape::Text);
static TEXTS_BY_NAME: Shape = Shape::Map { key: "Name", value: &Shape::Text };

/// An entry of any of the three batch operations.
#[rustfmt::skip] // A table.
static ENTRY: Shape = Shape::Structure(&[
    member("DelaySeconds", "DelaySeconds", &Shape::Number),
    member("Id", "Id", &Shape::Text),
    member("MessageAttribute", "MessageAttributes", &MESSAGE_ATTRIBUTES),
    member("MessageBody", "MessageBody", &Shape::Text),
    member("MessageDeduplicationId", "MessageDeduplicationId", &Shape::Text),
    member("MessageGroupId", "MessageGroupId", &Shape::Text),
    member("MessageSystemAttribute", "MessageSystemAttributes", &MESSAGE_ATTRIBUTES),
    member("ReceiptHandle", "ReceiptHandle", &Shape::Text),
    member("VisibilityTimeout", "VisibilityTimeout", &Shape::Number),
]);

static MESSAGE_ATTRIBUTES: Shape = Shape::Map {
    key: "Name",
    value: &Shape::Structure(&[
        member("BinaryListValue", "BinaryListValues", &TEXTS),
        member("BinaryValue", "BinaryValue", &Shape::Text),
        member("DataType", "DataType", &Shape::Text),
        member("StringListValue", "StringListValues", &TEXTS),
        member("StringValue", "StringValue", &Shape::Text),
    ]),
};

const fn member(parameter: &'static str, name: &'static str, shape: &'static Shape) -> Member {
    Member { parameter, name, shape }
}

/// Whether a parameter whose first segment is `name` belongs to an input.
pub(super) fn is_member(name: &str) -> bool {
    find(MEMBERS, name).is_some()
}

/// The input of an operation, with the members of the model.
pub(super) fn read(operation: OperationName, parameters: Node) -> Result<Value, Error> {
    let mut input = structure(MEMBERS, parameters, "")?;
    // The only member of the model that begins in lower case, and only in this operation.
    if operation == OperationName::CreateQueue
        && let Some(tags) = input.remove("Tags")
    {
        input.insert("tags".to_owned(), tags);
    }
    Ok(Value::Object(input))
}

fn find<'m>(members: &'m [Member], name: &str) -> Option<&'m Member> {
    members.iter().find(|member| member.parameter == name || member.name == name)
}

/// Reads the value at `path`, the name of the parameter up to here.
fn value(shape: &Shape, node: Node, path: &str) -> Result<Value, Error> {
    match shape {
        Shape::Text => text(node, path).map(Value::String),
        Shape::Number => number(&text(node, path)?, path),
        Shape::List(element) => list(element, node, path).map(Value::Array),
        Shape::Map { key, value } => map(key, value, node, path).map(Value::Object),
        Shape::Structure(members) => match node.text {
            Some(_) => Err(malformed(format!("{path} is a structure, which has members and no value of its own."))),
            None => structure(members, node, path).map(Value::Object),
        },
    }
}

fn text(node: Node, path: &str) -> Result<String, Error> {
    if !node.children.is_empty() {
        return Err(malformed(format!("Start of structure or map found where not expected: {path}.")));
    }
    // A node without children comes from a parameter, so it has a value.
    Ok(node.text.unwrap_or_default())
}

fn number(text: &str, path: &str) -> Result<Value, Error> {
    text.parse::<i64>()
        .map(Value::from)
        .map_err(|_| malformed(format!("The value of the parameter {path} is not an integer.")))
}

fn structure(members: &[Member], node: Node, path: &str) -> Result<Map<String, Value>, Error> {
    let mut read = Map::new();
    for (name, child) in node.children {
        // Unknown members are ignored, as in JSON.
        let Some(member) = find(members, &name) else {
            continue;
        };
        let path = child_path(path, &name);
        let value = value(member.shape, child, &path)?;
        if read.insert(member.name.to_owned(), value).is_some() {
            return Err(duplicate_key_error(&path));
        }
    }
    Ok(read)
}

fn list(element: &Shape, node: Node, path: &str) -> Result<Vec<Value>, Error> {
    let node = without_infix(node, "member");
    match node.text {
        None => numbered(node, path)?
            .into_iter()
            .map(|(number, child)| value(element, child, &child_path(path, number)))
            .collect(),
        Some(_) if !node.children.is_empty() => Err(value_and_members_error(path)),
        // SDKs write an empty list as an empty value.
        Some(text) if text.is_empty() => Ok(Vec::new()),
        // A single element may omit its number.
        Some(_) => Ok(vec![value(element, node, path)?]),
    }
}

fn map(key: &str, value_shape: &Shape, node: Node, path: &str) -> Result<Map<String, Value>, Error> {
    let mut node = without_infix(node, "entry");
    let mut read = Map::new();
    if let Some(text) = node.text.take() {
        return match (text.is_empty(), node.children.is_empty()) {
            (true, true) => Ok(read),
            (_, false) => Err(value_and_members_error(path)),
            (false, true) => Err(malformed(format!("{path} must have both {key} and {VALUE}."))),
        };
    }
    // A single entry may omit its number.
    let entries = if node.children.contains_key(key) {
        vec![(path.to_owned(), node)]
    } else {
        numbered(node, path)?.into_iter().map(|(number, child)| (child_path(path, number), child)).collect()
    };
    for (path, mut entry) in entries {
        let mut part = |name: &str| {
            let path = child_path(&path, name);
            match entry.children.remove(name) {
                Some(part) => Ok((part, path)),
                None => Err(Error::missing(&path)),
            }
        };
        let (name, name_path) = part(key)?;
        let (content, content_path) = part(VALUE)?;
        let name = text(name, &name_path)?;
        let content = value(value_shape, content, &content_path)?;
        if read.insert(name, content).is_some() {
            return Err(duplicate_key_error(&name_path));
        }
    }
    Ok(read)
}

/// Other AWS services write `Name.member.1` for lists and `Name.entry.1` for maps, which SQS accepts as well.
fn without_infix(mut node: Node, infix: &str) -> Node {
    match node.children.remove(infix) {
        Some(child) if node.children.is_empty() && node.text.is_none() => child,
        Some(child) => {
            node.children.insert(infix.to_owned(), child);
            node
        }
        None => node,
    }
}

/// The elements of a list or map, ordered by their numbers. Gaps are allowed.
fn numbered(node: Node, path: &str) -> Result<BTreeMap<u32, Node>, Error> {
    let mut elements = BTreeMap::new();
    for (name, child) in node.children {
        let number =
            name.parse::<u32>().ok().filter(|&number| number > 0 && number.to_string() == name).ok_or_else(|| {
                malformed(format!("{}: the elements of a list must be numbered from 1.", child_path(path, &name)))
            })?;
        elements.insert(number, child);
    }
    Ok(elements)
}

fn child_path(path: &str, name: impl std::fmt::Display) -> String {
    if path.is_empty() { name.to_string() } else { format!("{path}.{name}") }
}

fn duplicate_key_error(path: &str) -> Error {
    malformed(format!("{path} contains a duplicate key."))
}

fn value_and_members_error(path: &str) -> Error {
    malformed(format!("{path} has both a value and members."))
}

#[cfg(test)]
mod tests;
