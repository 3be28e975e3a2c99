//! Decides from the response of a function which messages have failed, and what becomes of these. Pure.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::remarks::Remarks;

/// The runtime interface emulator, and SAM with warm containers, report a timeout with status 200 and this text.
const TIMED_OUT: &str = "Task timed out";

/// A response of the Invoke API.
#[derive(Debug)]
pub(crate) struct Response {
    pub(crate) status: u16,
    /// Whether it has the header `X-Amz-Function-Error`.
    pub(crate) has_error_header: bool,
    pub(crate) body: String,
    pub(crate) remarks: Remarks,
}

/// What a call has done with its batch.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Succeeded,
    /// It counts as a success although the response lists failures, because partial failures are off.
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
        let body = self.body.trim();
        let json = serde_json::from_str(if body.is_empty() { "null" } else { body }).ok();
        if let Some(error) = self.error(json.as_ref()) {
            return Outcome::Failed(error);
        }
        match (listed_failures(json.as_ref(), ids), partial_failures) {
            (Ok(failed), _) if failed.is_empty() => Outcome::Succeeded,
            (Ok(failed), true) => Outcome::Partial(failed),
            (Ok(_), false) => Outcome::IgnoredFailures,
            (Err(mistake), true) => Outcome::Failed(format!("{mistake}: {body}")),
            (Err(_), false) => Outcome::Succeeded,
        }
    }

    /// Whether this looks like the success of a handler without a result.
    pub(crate) fn is_empty_success(&self) -> bool {
        self.body.trim().is_empty() && self.error(None).is_none()
    }

    /// The error of the function. Each local server reports it in another way, and AWS only by the header.
    fn error(&self, json: Option<&Value>) -> Option<String> {
        let text = |key: &str| json?.get(key)?.as_str();
        let body = self.body.trim();
        match (text("errorType"), text("errorMessage")) {
            (Some(kind), Some(message)) => Some(format!("{kind}: {message}")),
            _ if self.status != 200 => {
                Some(format!("status {} instead of 200 {body}", self.status))
            }
            (_, message) if self.has_error_header => Some(match message.unwrap_or(body) {
                "" => "the function reported an error".to_owned(),
                message => message.to_owned(),
            }),
            _ => body.starts_with(TIMED_OUT).then(|| body.to_owned()),
        }
    }
}

/// The ids in `batchItemFailures`, or why the response is not valid.
fn listed_failures(
    json: Option<&Value>,
    ids: &BTreeSet<&str>,
) -> Result<BTreeSet<String>, &'static str> {
    let json = json.ok_or("the response is not JSON")?;
    // AWS does not say what other JSON means. Keeping the messages loses none.
    if !json.is_object() && !json.is_null() {
        return Err("the response is neither an object nor null");
    }
    let entries = match &json["batchItemFailures"] {
        Value::Null => return Ok(BTreeSet::new()),
        Value::Array(entries) => entries,
        _ => return Err("batchItemFailures is not a list"),
    };
    let id_of = |entry: &Value| {
        let only = entry.as_object().filter(|it| it.len() == 1);
        let id = only.and_then(|it| it.get("itemIdentifier"));
        let id =
            id.ok_or("an entry of batchItemFailures must have itemIdentifier as its only key")?;
        let id = id.as_str().filter(|it| ids.contains(it));
        id.map(str::to_owned)
            .ok_or("an itemIdentifier is not a messageId of this batch")
    };
    entries.iter().map(id_of).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome(status: u16, has_error_header: bool, body: &str, partial: bool) -> Outcome {
        let response = Response {
            remarks: Remarks::default(),
            status,
            has_error_header,
            body: body.to_owned(),
        };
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
        assert_eq!(
            outcome(200, false, &id(r#""b""#), false),
            Outcome::IgnoredFailures
        );
    }
}
