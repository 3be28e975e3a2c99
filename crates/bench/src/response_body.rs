//! Parses the necessary parts of responses.

use std::borrow::Cow;

use serde::Deserialize;
use serde::de::IgnoredAny;

#[derive(Debug, Deserialize)]
struct Created {
    #[serde(rename = "QueueUrl")]
    queue_url: String,
}

#[derive(Debug, Deserialize)]
struct Received<'a> {
    #[serde(rename = "Messages", borrow, default)]
    messages: Option<Vec<ReceivedMessage<'a>>>,
}

/// A received message.
#[derive(Debug, Deserialize)]
pub(crate) struct ReceivedMessage<'a> {
    #[serde(rename = "ReceiptHandle", borrow)]
    pub(crate) receipt_handle: Cow<'a, str>,
    /// Begins with the time when it was sent.
    #[serde(rename = "Body", borrow)]
    pub(crate) body: Cow<'a, str>,
}

#[derive(Debug, Deserialize)]
struct BatchOutcome {
    #[serde(rename = "Successful", default)]
    successful: Option<Vec<IgnoredAny>>,
}

#[derive(Debug, Deserialize)]
struct ServiceError {
    #[serde(rename = "__type")]
    shape: String,
    #[serde(alias = "Message", default)]
    message: String,
}

/// The URL of a created queue.
pub(crate) fn queue_url(body: &[u8]) -> Option<String> {
    let created: Created = serde_json::from_slice(body).ok()?;
    Some(created.queue_url)
}

/// The queue's ARN, from a response to `GetQueueAttributes`.
pub(crate) fn queue_arn(body: &[u8]) -> Option<String> {
    let described: serde_json::Value = serde_json::from_slice(body).ok()?;
    let arn = described["Attributes"]["QueueArn"].as_str();
    arn.map(str::to_owned)
}

/// The received messages; `None` if the response has another format.
pub(crate) fn messages(body: &[u8]) -> Option<Vec<ReceivedMessage<'_>>> {
    let received: Received<'_> = serde_json::from_slice(body).ok()?;
    Some(received.messages.unwrap_or_default())
}

/// The number of successful entries of a batch.
pub(crate) fn successful(body: &[u8]) -> usize {
    let outcome = serde_json::from_slice::<BatchOutcome>(body).ok();
    let successful = outcome.and_then(|outcome| outcome.successful);
    successful.map_or(0, |successful| successful.len())
}

/// Code and text of an error, if it has the format of SQS.
pub(crate) fn error_code(body: &[u8]) -> Option<(String, String)> {
    let error: ServiceError = serde_json::from_slice(body).ok()?;
    let code = error.shape.split('#').next_back()?.to_owned();
    Some((code, error.message))
}

/// The start of a response, short enough for an error message.
pub(crate) fn start_of(body: &[u8]) -> String {
    const SHOWN_BYTES: usize = 200;
    String::from_utf8_lossy(&body[..body.len().min(SHOWN_BYTES)]).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn empty_receive_response_yields_no_messages() {
        assert_eq!(messages(b"{}").map(|them| them.len()), Some(0));
        assert_eq!(messages(b"<html>").map(|them| them.len()), None);
    }

    #[test]
    fn json_escapes_in_received_messages_are_handled() {
        let body = br#"{"Messages":[{"Body":"a\"b","ReceiptHandle":"h","MD5OfBody":"x"}]}"#;
        let messages = messages(body).expect("messages");
        assert_eq!(messages[0].body, "a\"b");
        assert_eq!(messages[0].receipt_handle, "h");
    }

    #[test]
    fn successful_batch_entries_are_counted() {
        let body = br#"{"Successful":[{"Id":"0"},{"Id":"1"}],"Failed":[{"Id":"2"}]}"#;
        assert_eq!(successful(body), 2);
        assert_eq!(successful(b"{}"), 0);
        assert_eq!(successful(b"no JSON"), 0);
    }

    #[test]
    fn error_response_is_parsed_into_code_and_message() {
        let body = br#"{"__type":"com.amazonaws.sqs#QueueDoesNotExist","message":"gone"}"#;
        let expected = Some(("QueueDoesNotExist".to_owned(), "gone".to_owned()));
        assert_eq!(error_code(body), expected);
        assert_eq!(error_code(b"Bad Gateway"), None);
    }
}
