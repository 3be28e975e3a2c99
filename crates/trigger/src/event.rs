//! The events that Lambda gives a function, built from received messages. This module does no I/O.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::{Map, Value, json};

/// The maximum size of an event, and of the response to it.
pub(crate) const MAX_PAYLOAD_BYTES: usize = 6 << 20;
const EMPTY_EVENT: &str = r#"{"Records":[]}"#;

/// A message in a response of `ReceiveMessage`.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct Message {
    #[serde(rename = "MessageId")]
    id: String,
    receipt_handle: String,
    body: String,
    #[serde(rename = "MD5OfBody")]
    md5_of_body: String,
    #[serde(default, rename = "Attributes")]
    system_attributes: BTreeMap<String, String>,
    #[serde(default, rename = "MessageAttributes")]
    attributes: BTreeMap<String, Attribute>,
    #[serde(rename = "MD5OfMessageAttributes")]
    md5_of_attributes: Option<String>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Attribute {
    data_type: String,
    string_value: Option<String>,
    /// In Base64.
    binary_value: Option<String>,
}

/// A message as a part of an event.
#[derive(Clone, Debug)]
pub(crate) struct Record {
    /// The id that the sender or publisher got in its response.
    pub(crate) id: String,
    /// Its id in the queue, which differs for the copy of a published message.
    pub(crate) id_in_queue: String,
    pub(crate) receipt_handle: String,
    pub(crate) receive_count: u32,
    pub(crate) group: Option<String>,
    json: String,
}

impl Record {
    pub(crate) fn size_bytes(&self) -> usize {
        self.json.len()
    }
}

impl Message {
    /// The record in the event of the queue with this ARN.
    pub(crate) fn into_queue_record(self, arn: &str) -> Record {
        let attributes = self.attributes.iter().map(|(name, it)| {
            let mut attribute = json!({ "dataType": it.data_type, "stringListValues": [], "binaryListValues": [] });
            match &it.binary_value {
                Some(bytes) => attribute["binaryValue"] = json!(bytes),
                None => attribute["stringValue"] = json!(it.string_value),
            }
            (name.clone(), attribute)
        });
        let mut record = json!({
            "messageId": self.id,
            "receiptHandle": self.receipt_handle,
            "body": self.body,
            "md5OfBody": self.md5_of_body,
            "attributes": self.system_attributes,
            "messageAttributes": attributes.collect::<Map<_, _>>(),
            "eventSource": "aws:sqs",
            "eventSourceARN": arn,
            "awsRegion": arn.split(':').nth(3),
        });
        if let Some(sum) = &self.md5_of_attributes {
            record["md5OfMessageAttributes"] = json!(sum);
        }
        self.into_record(&record)
    }

    /// The record in the event of a topic. A body that is not an SNS envelope is used as the message text.
    pub(crate) fn into_topic_record(self) -> Record {
        let envelope = serde_json::from_str::<Map<String, Value>>(&self.body).ok();
        let mut sns = envelope
            .filter(|it| it.contains_key("TopicArn"))
            .unwrap_or_else(|| Map::from_iter([("Message".to_owned(), json!(self.body))]));
        for (in_envelope, in_event) in [("SigningCertURL", "SigningCertUrl"), ("UnsubscribeURL", "UnsubscribeUrl")] {
            let url = sns.remove(in_envelope).unwrap_or_default();
            sns.insert(in_event.to_owned(), url);
        }
        sns.entry("Subject").or_insert(Value::Null);
        let attributes = sns.entry("MessageAttributes").or_insert(json!({}));
        let attributes = attributes.as_object_mut().into_iter().flatten();
        for kind in attributes.filter_map(|(_, it)| it.get_mut("Type")) {
            if kind.as_str().is_some_and(is_passed_as_string) {
                *kind = json!("String");
            }
        }
        let id = sns.get("MessageId").and_then(Value::as_str);
        let id = id.unwrap_or(&self.id).to_owned();
        let link = sns["UnsubscribeUrl"].as_str().unwrap_or_default();
        let record = json!({
            "EventSource": "aws:sns",
            "EventVersion": "1.0",
            "EventSubscriptionArn": link.rsplit("SubscriptionArn=").next(),
            "Sns": sns,
        });
        Record { id, ..self.into_record(&record) }
    }

    fn into_record(self, json: &Value) -> Record {
        let count = self.system_attributes.get("ApproximateReceiveCount");
        Record {
            id: self.id.clone(),
            id_in_queue: self.id,
            receipt_handle: self.receipt_handle,
            receive_count: count.and_then(|it| it.parse().ok()).unwrap_or(1),
            group: self.system_attributes.get("MessageGroupId").cloned(),
            json: json.to_string(),
        }
    }
}

/// Whether SNS gives Lambda an attribute of this type as a `String`.
fn is_passed_as_string(kind: &str) -> bool {
    kind == "String.Array" || kind.split('.').next() == Some("Number")
}

/// The JSON of an event with these records.
pub(crate) fn event(records: &[Record]) -> String {
    let records: Vec<&str> = records.iter().map(|it| it.json.as_str()).collect();
    format!(r#"{{"Records":[{}]}}"#, records.join(","))
}

/// How many of the first records fit into one event. The first one always counts, so that no message blocks the others.
pub(crate) fn count_fitting(records: &[Record]) -> usize {
    let sizes = records.iter().scan(EMPTY_EVENT.len(), |bytes, record| {
        *bytes += record.json.len() + 1;
        Some(*bytes)
    });
    let count = sizes.take_while(|it| *it <= MAX_PAYLOAD_BYTES).count();
    count.max(1).min(records.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    const ARN: &str = "arn:aws:sqs:eu-west-1:000000000000:orders";

    fn message(body: &str, mut more: Value) -> Message {
        more["MessageId"] = json!("id");
        more["ReceiptHandle"] = json!("handle");
        more["MD5OfBody"] = json!("sum");
        more["Body"] = json!(body);
        serde_json::from_value(more).unwrap()
    }

    fn parsed(record: Record) -> Value {
        serde_json::from_str::<Value>(&event(&[record])).unwrap()["Records"][0].take()
    }

    #[test]
    fn event_of_a_queue_has_the_keys_of_lambda_and_the_body_as_a_string() {
        let mut expected = json!({
            "messageId": "id", "receiptHandle": "handle", "body": r#"{"a": 1}"#, "md5OfBody": "sum",
            "attributes": {}, "messageAttributes": {},
            "eventSource": "aws:sqs", "eventSourceARN": ARN, "awsRegion": "eu-west-1",
        });
        let record = |more| parsed(message(r#"{"a": 1}"#, more).into_queue_record(ARN));
        assert_eq!(record(json!({})), expected);

        let with_attributes = record(json!({
            "Attributes": { "ApproximateReceiveCount": "2" },
            "MD5OfMessageAttributes": "other",
            "MessageAttributes": {
                "price": { "DataType": "Number", "StringValue": "12" },
                "photo": { "DataType": "Binary", "BinaryValue": "AAE=" },
            },
        }));
        expected["attributes"] = json!({ "ApproximateReceiveCount": "2" });
        expected["md5OfMessageAttributes"] = json!("other");
        expected["messageAttributes"] = json!({
            "price": { "dataType": "Number", "stringValue": "12", "stringListValues": [], "binaryListValues": [] },
            "photo": { "dataType": "Binary", "binaryValue": "AAE=", "stringListValues": [], "binaryListValues": [] },
        });
        assert_eq!(with_attributes, expected);
    }

    #[test]
    fn event_of_a_topic_is_the_envelope_in_the_spelling_of_lambda() {
        let link = "http://host/?Action=Unsubscribe&SubscriptionArn=topic:1";
        let envelope = json!({
            "MessageId": "published", "TopicArn": "topic", "Message": "paid",
            "SigningCertURL": "certificate", "UnsubscribeURL": link,
        });
        let record = message(&envelope.to_string(), json!({})).into_topic_record();
        assert_eq!(record.id, "published");
        let expected = json!({
            "EventSource": "aws:sns", "EventVersion": "1.0", "EventSubscriptionArn": "topic:1",
            "Sns": {
                "MessageId": "published", "TopicArn": "topic", "Message": "paid", "Subject": null,
                "MessageAttributes": {}, "SigningCertUrl": "certificate", "UnsubscribeUrl": link,
            },
        });
        assert_eq!(parsed(record), expected);
    }

    #[test]
    fn event_of_a_topic_has_numbers_and_arrays_as_strings() {
        for (published, value, passed) in [
            ("Number", "12", "String"),
            ("Number.float", "1.5", "String"),
            ("String.Array", r#"["a", 1]"#, "String"),
            ("String", "a", "String"),
            ("Binary", "AAE=", "Binary"),
        ] {
            let attributes = |kind| json!({ "a": { "Type": kind, "Value": value } });
            let envelope = json!({ "TopicArn": "topic", "MessageAttributes": attributes(published) });
            let record = parsed(message(&envelope.to_string(), json!({})).into_topic_record());
            assert_eq!(record["Sns"]["MessageAttributes"], attributes(passed));
        }
    }

    #[test]
    fn event_holds_as_many_records_as_fit_into_six_megabytes() {
        let record = |body: &str| message(body, json!({})).into_queue_record(ARN);
        let records = vec![record(&"x".repeat(1 << 20)); 10];
        assert_eq!(count_fitting(&records), 5);
        assert!(event(&records[..5]).len() <= MAX_PAYLOAD_BYTES);
        assert_eq!(count_fitting(&[record(&"x".repeat(7 << 20)), record("x")]), 1);
        assert_eq!(count_fitting(&[]), 0);
    }
}
