//! Reads attributes that are really the properties of a CloudFormation queue.
//!
//! With `autoCreate`, serverless-offline-sqs sends every property of `AWS::SQS::Queue` as an attribute of
//! `CreateQueue`. It finds the resource by its `QueueName`, so that attribute is always present, and marks such a
//! request. Objects arrive as JSON, and the list of tags as `[object Object]`. Of the intrinsic functions, it resolves
//! only the ARN of a queue, and only outside of lists.

use serde_json::Value;

use super::{QueueAttribute, QueueAttributesInput};
use crate::json_size;

/// The attributes that were removed from a request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Ignored {
    /// The request is not from a template.
    #[default]
    Nothing,
    /// `QueueName`, and values that are the defaults.
    Name,
    /// Also tags or unresolved values, so the queue differs from the template.
    Properties,
}

/// Removes the properties that SQS does not accept as attributes, if the request is from a template.
pub(crate) fn remove_properties(attributes: &mut QueueAttributesInput<'_>, name: &str) -> Ignored {
    if !attributes.keys().any(|it| it.as_str() == "QueueName") {
        return Ignored::Nothing;
    }
    let is_standard = name.strip_suffix(".fifo").is_none();
    let mut ignored = Ignored::Name;
    attributes.retain(|property, value| {
        let property = property.as_str();
        let value = value.as_str();
        let is_dropped = match QueueAttribute::named(property) {
            None if property == "QueueName" => return false,
            None => property == "Tags",
            Some(QueueAttribute::FifoQueue | QueueAttribute::ContentBasedDeduplication)
                if is_standard && value == "false" =>
            {
                return false;
            }
            // Any text is a valid key id, and a policy is no property of a queue.
            Some(QueueAttribute::KmsMasterKeyId | QueueAttribute::Policy) => false,
            Some(_) => json_size::parse(value.as_bytes()).is_some_and(|it| is_unresolved(&it)),
        };
        if is_dropped {
            ignored = Ignored::Properties;
        }
        !is_dropped
    });
    ignored
}

/// Whether a value contains an intrinsic function, or the ARN that the plugin writes for a queue without a name.
fn is_unresolved(value: &Value) -> bool {
    match value {
        Value::Object(members) => {
            members.iter().any(|(key, it)| key == "Ref" || key.starts_with("Fn::") || is_unresolved(it))
        }
        Value::Array(items) => items.iter().any(is_unresolved),
        Value::String(text) => text.ends_with(":undefined") || text.ends_with(":[object Object]"),
        _ => false,
    }
}
