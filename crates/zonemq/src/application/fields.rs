//! Reads fields from requests and responses of SQS and SNS, in JSON, forms and XML. This module does no I/O.

use std::hash::{DefaultHasher, Hash, Hasher};

use ::http::Request;
use bytes::Bytes;
use percent_encoding::percent_decode_str;
use serde_json::Value;
use zonemq_sqs::named_operation;

/// The name of a request's operation. It has only letters, because it is printed.
pub(crate) fn operation(request: &Request<Bytes>) -> String {
    let name = named_operation(request).map(String::from);
    let is_name = |name: &String| name.len() < 64 && name.bytes().all(|it| it.is_ascii_alphabetic());
    name.filter(is_name).unwrap_or_else(|| "other requests".to_owned())
}

/// The values of a parameter of a request, or of the entries of its batch.
pub(crate) fn of_request(request: &Request<Bytes>, name: &str) -> Vec<String> {
    if let Ok(json) = serde_json::from_slice(request.body()) {
        return of_json(&json, "Entries", name);
    }
    let form = std::str::from_utf8(request.body()).unwrap_or_default();
    let query = request.uri().query().unwrap_or_default();
    let pairs = form.split('&').chain(query.split('&'));
    let pairs = pairs.filter_map(|pair| pair.split_once('='));
    let named = pairs.filter(|(key, _)| key.rsplit('.').next() == Some(name));
    let decoded = |text: String| percent_decode_str(&text).decode_utf8_lossy().into_owned();
    named.map(|(_, value)| decoded(value.replace('+', " "))).collect()
}

/// The value of an attribute that a request gives to its queue.
pub(crate) fn attribute(request: &Request<Bytes>, name: &str) -> Option<String> {
    if let Ok(json) = serde_json::from_slice::<Value>(request.body()) {
        return text(&json["Attributes"][name]);
    }
    let [names, values] = ["Name", "Value"].map(|it| of_request(request, it));
    let mut attributes = names.into_iter().zip(values);
    attributes.find_map(|(it, value)| (it == name).then_some(value))
}

/// The URL of the queue of a request, or else its path.
pub(crate) fn queue_url(request: &Request<Bytes>) -> String {
    of_request(request, "QueueUrl").pop().unwrap_or_else(|| request.uri().path().to_owned())
}

/// The name of the queue of a request; empty if it has none.
pub(crate) fn queue(request: &Request<Bytes>) -> String {
    let url = queue_url(request);
    let name = url.trim_end_matches('/').rsplit('/').next().unwrap_or_default();
    // A queue name has at most 80 characters.
    name.chars().take(80).collect()
}

/// The name of the topic of a request, or else of its queue.
pub(crate) fn queue_or_topic(request: &Request<Bytes>) -> String {
    let arn = ["TopicArn", "TargetArn"].into_iter().find_map(|name| of_request(request, name).pop());
    // A topic name has at most 256 characters.
    let name = |arn: String| arn.rsplit(':').next().unwrap_or_default().chars().take(256).collect();
    arn.map_or_else(|| queue(request), name)
}

pub(crate) const RECEIVE: &str = "ReceiveMessage";

/// Whether an operation adds messages.
pub(crate) fn is_send(operation: &str) -> bool {
    operation.starts_with("SendMessage") || operation.starts_with("Publish")
}

pub(crate) fn is_delete(operation: &str) -> bool {
    operation.starts_with("DeleteMessage")
}

/// Whether a batch has failed entries, although its status is 200.
pub(crate) fn has_failed_entries(response: &[u8]) -> bool {
    !of_entries(response, "Failed", "Code").is_empty()
}

/// A short stand-in for a text, for comparisons within this release.
pub(crate) fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// The bodies that a request sends or publishes.
pub(crate) fn bodies(request: &Request<Bytes>) -> Vec<String> {
    ["MessageBody", "Message"].map(|name| of_request(request, name)).concat()
}

/// The values of a field of the messages in a response.
pub(crate) fn of_messages(response: &[u8], name: &str) -> Vec<String> {
    of_entries(response, "Messages", name)
}

/// The values of a field of a response, or of the entries of its `list`.
pub(crate) fn of_entries(response: &[u8], list: &str, name: &str) -> Vec<String> {
    if let Ok(json) = serde_json::from_slice(response) {
        return of_json(&json, list, name);
    }
    let text = std::str::from_utf8(response).unwrap_or_default();
    let document = roxmltree::Document::parse(text);
    let elements = document.iter().flat_map(roxmltree::Document::descendants);
    let named = elements.filter(|it| it.tag_name().name() == name);
    named.filter_map(|it| it.text()).map(str::to_owned).collect()
}

fn of_json(json: &Value, list: &str, name: &str) -> Vec<String> {
    let objects = json[list].as_array().into_iter().flatten().chain([json]);
    objects.filter_map(|it| text(&it[name])).collect()
}

fn text(json: &Value) -> Option<String> {
    match json {
        Value::String(text) => Some(text.clone()),
        Value::Number(number) => Some(number.to_string()),
        _ => None,
    }
}

/// The text that was published, if a body is the envelope of a topic; otherwise the body.
pub(crate) fn without_envelope(body: String) -> String {
    let envelope: Value = serde_json::from_str(&body).unwrap_or_default();
    let message = envelope["Message"].as_str();
    message.filter(|_| envelope["TopicArn"].is_string()).map_or(body, str::to_owned)
}
