//! Decides from the response of a function which messages have failed. This module does no I/O.

use std::collections::BTreeSet;
use std::fmt;

use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;
use tokio::sync::OwnedSemaphorePermit;

use crate::remarks::Remarks;

/// The runtime interface emulator, and SAM with warm containers, report a timeout with status 200 and this text.
const TIMED_OUT: &str = "Task timed out";
/// How much of a response the reason for a failure quotes.
const QUOTED_BYTES: usize = 4 << 10;
/// The limit of `batchItemFailures`. The entries of the largest batch take half as much.
const MAX_LIST_BYTES: usize = 2 << 20;

/// A response of the Invoke API.
#[derive(Debug)]
pub(crate) struct Response {
    pub(crate) status: u16,
    /// Whether it has the header `X-Amz-Function-Error`.
    pub(crate) has_error_header: bool,
    pub(crate) body: Vec<u8>,
    pub(crate) remarks: Remarks,
    /// Counts a large body in the [memory](crate::memory).
    pub(crate) _room: Option<OwnedSemaphorePermit>,
}

/// The members of a response that matter, as JSON text. Parsing the whole response could take eighty times its size in
/// memory.
#[derive(Default)]
struct Members<'b> {
    error_type: Option<&'b RawValue>,
    error_message: Option<&'b RawValue>,
    failures: Option<&'b RawValue>,
}

/// Reads [`Members`] from an object. A derived `Deserialize` would also accept a list, and refuse a repeated name.
impl<'b> Visitor<'b> for Members<'b> {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<M: MapAccess<'b>>(mut self, mut map: M) -> Result<Self, M::Error> {
        while let Some((name, value)) = map.next_entry::<String, _>()? {
            match name.as_str() {
                "errorType" => self.error_type = value,
                "errorMessage" => self.error_message = value,
                "batchItemFailures" => self.failures = value,
                _ => {}
            }
        }
        Ok(self)
    }
}

/// An entry of `batchItemFailures`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct Entry<'b> {
    #[serde(borrow)]
    item_identifier: &'b RawValue,
}

/// The outcome of a call for the messages of its batch.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Succeeded,
    /// The call counts as a success although the response lists failures, because partial failures are off.
    IgnoredFailures,
    /// The messages with these ids have failed, and the others have succeeded.
    Partial(BTreeSet<String>),
    /// All messages have failed, for this reason.
    Failed(String),
}

impl Outcome {
    pub(crate) fn has_failed(&self, id: &str) -> bool {
        match self {
            Outcome::Succeeded | Outcome::IgnoredFailures => false,
            Outcome::Partial(failed) => failed.contains(id),
            Outcome::Failed(_) => true,
        }
    }
}

impl Response {
    /// The outcome for a batch of messages with these `ids`.
    pub(crate) fn outcome(&self, ids: &BTreeSet<&str>, partial_failures: bool) -> Outcome {
        let members = self.members();
        if let Some(error) = self.error(members.as_ref().unwrap_or(&Members::default())) {
            return Outcome::Failed(error);
        }
        let listed = members.and_then(|it| listed_failures(it.failures, ids));
        match (listed, partial_failures) {
            (Ok(failed), _) if failed.is_empty() => Outcome::Succeeded,
            (Ok(failed), true) => Outcome::Partial(failed),
            (Ok(_), false) => Outcome::IgnoredFailures,
            (Err(mistake), true) => Outcome::Failed(format!("{mistake}: {}", quoted(&self.body))),
            (Err(_), false) => Outcome::Succeeded,
        }
    }

    /// Whether this looks like the success of a handler without a result.
    pub(crate) fn is_empty_success(&self) -> bool {
        self.body.trim_ascii().is_empty() && self.error(&Members::default()).is_none()
    }

    /// The members of the body, or why it is no valid response.
    fn members(&self) -> Result<Members<'_>, &'static str> {
        let body = self.body.trim_ascii();
        if body.is_empty() || body == b"null" {
            return Ok(Members::default());
        }
        let json: &RawValue = serde_json::from_slice(body).map_err(|_| "the response is not JSON")?;
        // AWS does not say what other JSON means. Keeping the messages loses none.
        json.deserialize_map(Members::default()).map_err(|_| "the response is neither an object nor null")
    }

    /// The error of the function. Each local server reports it in another way, and AWS only by the header.
    fn error(&self, members: &Members<'_>) -> Option<String> {
        let text = |json: Option<&RawValue>| Some(quoted(string(json?)?.as_bytes()));
        let body = quoted(&self.body);
        match (text(members.error_type), text(members.error_message)) {
            (Some(kind), Some(message)) => Some(format!("{kind}: {message}")),
            _ if self.status != 200 => Some(format!("status {} instead of 200 {body}", self.status)),
            (_, message) if self.has_error_header => Some(match message.unwrap_or(body) {
                none if none.is_empty() => "the function reported an error".to_owned(),
                message => message,
            }),
            _ => body.starts_with(TIMED_OUT).then_some(body),
        }
    }
}

fn string(json: &RawValue) -> Option<String> {
    String::deserialize(json).ok()
}

/// The beginning of a text.
fn quoted(text: &[u8]) -> String {
    let text = text.trim_ascii();
    String::from_utf8_lossy(&text[..text.len().min(QUOTED_BYTES)]).into_owned()
}

/// The ids in `batchItemFailures`, or why that is not valid.
fn listed_failures(list: Option<&RawValue>, ids: &BTreeSet<&str>) -> Result<BTreeSet<String>, &'static str> {
    let Some(list) = list else {
        return Ok(BTreeSet::new());
    };
    if list.get().len() > MAX_LIST_BYTES {
        return Err("batchItemFailures is longer than any batch");
    }
    let entries = Vec::<&RawValue>::deserialize(list).map_err(|_| "batchItemFailures is not a list")?;
    let id_of = |entry: &RawValue| {
        let object = Some(entry).filter(|it| it.get().starts_with('{'));
        let entry = object.and_then(|it| Entry::deserialize(it).ok());
        let entry = entry.ok_or("an entry of batchItemFailures must have itemIdentifier as its only key")?;
        let id = string(entry.item_identifier).filter(|it| ids.contains(it.as_str()));
        id.ok_or("an itemIdentifier is not a messageId of this batch")
    };
    entries.into_iter().map(id_of).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome(status: u16, has_error_header: bool, body: &str, partial: bool) -> Outcome {
        let response =
            Response { remarks: Remarks::default(), status, has_error_header, body: body.into(), _room: None };
        response.outcome(&BTreeSet::from(["a", "b"]), partial)
    }

    #[test]
    fn failure_is_recognized_in_the_form_of_each_local_server() {
        let thrown = r#"{"errorMessage": "no card", "errorType": "Error", "trace": []}"#;
        let exited = r#"{"errorType": "Runtime.ExitError", "errorMessage": "exit status 1"}"#;
        let timeout = "Task timed out after 3.00 seconds";
        for (status, has_header, body, reason) in [
            // AWS and serverless-offline.
            (200, true, thrown, "Error: no card"),
            (200, true, r#"{"errorMessage": "late"}"#, "late"),
            (200, true, "", "the function reported an error"),
            // cargo lambda.
            (500, false, thrown, "Error: no card"),
            // The runtime interface emulator, and SAM with warm containers.
            (200, false, thrown, "Error: no card"),
            (200, false, timeout, timeout),
            // The runtime interface emulator, after the handler has exited.
            (502, false, exited, "Runtime.ExitError: exit status 1"),
            // Other servers.
            (429, false, "{}", "status 429 instead of 200 {}"),
            (202, false, "", "status 202 instead of 200 "),
        ] {
            for partial in [false, true] {
                let failed = Outcome::Failed(reason.to_owned());
                assert_eq!(outcome(status, has_header, body, partial), failed);
            }
        }
    }

    #[test]
    fn partial_response_keeps_the_listed_messages_and_an_invalid_one_keeps_all() {
        let list = |entries: &str| format!(r#"{{"batchItemFailures": {entries}}}"#);
        let id = |id: &str| list(&format!(r#"[{{"itemIdentifier": {id}}}]"#));
        for (body, kept) in [
            (String::new(), ""),
            ("null".to_owned(), ""),
            ("{}".to_owned(), ""),
            (r#"{"errorMessage": "only one of two keys"}"#.to_owned(), ""),
            (list("null"), ""),
            (list("[]"), ""),
            (id(r#""b""#), "b"),
            (id(r#""b"}, {"itemIdentifier": "b""#), "b"),
            ("{".to_owned(), "ab"),
            (r#""done""#.to_owned(), "ab"),
            (list(r#""b""#), "ab"),
            (list(r#"["b"]"#), "ab"),
            (list(r#"[["b"]]"#), "ab"),
            ("[null, null, []]".to_owned(), "ab"),
            (list(r#"[{"messageId": "b"}]"#), "ab"),
            (id(r#""b", "reason": "late""#), "ab"),
            (id(r#""""#), "ab"),
            (id("null"), "ab"),
            (id(r#""b"}, {"itemIdentifier": "c""#), "ab"),
        ] {
            let failed = |partial| -> String {
                let outcome = outcome(200, false, &body, partial);
                let ids = ["a", "b"].into_iter();
                ids.filter(|it| outcome.has_failed(it)).collect()
            };
            assert_eq!(failed(true), kept, "{body}");
            assert_eq!(failed(false), "", "{body}");
        }
        assert_eq!(outcome(200, false, &id(r#""b""#), false), Outcome::IgnoredFailures);
    }
}
