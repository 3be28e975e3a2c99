//! LocalStack's way to look into a queue: a request that is answered like `ReceiveMessage`, but changes nothing.

use bytes::Bytes;
use http::{Request, Response, StatusCode};
use serde_json::{Value, json};
use zonemq_queue::command::Notified;
use zonemq_queue::ids::QueueKey;
use zonemq_queue::state::inspect::MessageState;

use crate::call::Failure;
use crate::caller::{Caller, Identity};
use crate::defaults::Defaults;
use crate::error::Error;
use crate::operation_name::OperationName;
use crate::operations::QueueInput;
use crate::operations::receive_message::Selection;
use crate::protocol::Protocol;
use crate::protocol::query::output::write_value;
use crate::protocol::query::{self, Format};
use crate::queue_address::{is_region_open, queue_of};

/// LocalStack's placeholder, with which no message can be deleted.
const RECEIPT_HANDLE: &str = "SQS/BACKDOOR/ACCESS";

/// A request for the messages of a queue.
#[derive(Debug)]
pub struct Peek {
    /// The queue that the request names.
    pub queue: QueueKey,
    /// Whether nothing in the request names the region of the queue.
    pub is_region_open: bool,
    /// Whether messages in flight are wanted, too.
    pub shows_in_flight: bool,
    /// Whether delayed messages are wanted, too.
    pub shows_delayed: bool,
    protocol: Protocol,
    selection: Selection,
}

impl Peek {
    /// Reads a request. Its `QueueUrl` names the queue, unless the server has found one `in_path`.
    pub fn decode(request: &Request<Bytes>, defaults: &Defaults, in_path: Option<QueueKey>) -> Result<Peek, Failure> {
        let protocol = Protocol::of(request);
        let failed = |error| Failure::of(protocol, error);
        let operation = protocol.operation(request, &protocol.input(request));
        if operation.is_ok_and(|it| it != OperationName::ReceiveMessage) {
            let why = "This path only answers ReceiveMessage: send other operations to the endpoint itself.";
            return Err(failed(Error::invalid_parameter(why)));
        }
        let parameters = query::all(&query::parameters(request)).map_err(failed)?;
        let as_json = match protocol {
            Protocol::Json => request.body().clone(),
            Protocol::Query(_) => {
                let input = json!({ "QueueUrl": parameters.get("QueueUrl") });
                input.to_string().into()
            }
        };
        let input: QueueInput<'_> = Protocol::Json.read(&as_json).map_err(failed)?;
        let queue_url = input.queue_url.as_ref();
        let mut caller = Caller::of(request, true, defaults, &Identity::Unverified);
        // The path names this operation, not a queue.
        caller.path = "";
        let is_enabled = |name| {
            let value = parameters.get(name);
            value.is_some_and(|it| it == "1" || it.eq_ignore_ascii_case("true"))
        };
        Ok(Peek {
            is_region_open: in_path.is_none() && is_region_open(queue_url, &caller),
            queue: in_path.map_or_else(|| queue_of(queue_url, &caller).map_err(failed), Ok)?,
            shows_in_flight: is_enabled("ShowInvisible"),
            shows_delayed: is_enabled("ShowDelayed"),
            protocol,
            selection: Selection::all(&caller),
        })
    }

    /// The response with these messages, whose states are in the same order. Its body is written one message at a time,
    /// because 10,000 messages would take 75 MiB as a tree of values. Notifications have no signature, which would take
    /// a millisecond each.
    pub fn answer(
        mut self,
        (messages, states): (Vec<Notified>, Vec<MessageState>),
        request_id: &str,
    ) -> Response<impl Iterator<Item = Bytes> + use<>> {
        // Encode a document with two placeholders. Splitting it at them gives the text before, between and after the
        // messages.
        let placeholder = Value::from("PLACEHOLDER");
        let output = match messages.len() {
            0 => json!({}),
            count => json!({ "Messages": vec![&placeholder; count.min(2)] }),
        };
        self.document(&output, request_id).map(|document| {
            let document = String::from_utf8_lossy(&document);
            let element = self.element(&placeholder);
            let mut separators: Vec<String> = document.split(&element).map(str::to_owned).collect();
            let end = separators.pop();
            let numbered = messages.into_iter().zip(states).enumerate();
            let written = numbered.map(move |(number, (message, state))| {
                let message = self.message(message, state);
                separators[number.min(1)].clone() + &self.element(&message)
            });
            written.chain(end).map(Bytes::from)
        })
    }

    fn message(&mut self, message: Notified, state: MessageState) -> Value {
        let output = self.selection.complete_notified(vec![message]);
        // The output serializes its texts in a special way, which only the JSON protocol's writer understands.
        let written = Protocol::Json.success(OperationName::ReceiveMessage, &output, 0, "");
        let mut output: Value = serde_json::from_slice(written.body()).unwrap_or_default();
        let message = output.pointer_mut("/Messages/0").map(Value::take);
        let mut message = message.unwrap_or_default();
        message["ReceiptHandle"] = RECEIPT_HANDLE.into();
        let attributes = &mut message["Attributes"];
        if attributes["ApproximateReceiveCount"] == "0" {
            attributes["ApproximateFirstReceiveTimestamp"] = "0".into();
        }
        if self.shows_in_flight {
            let is_in_flight = matches!(state, MessageState::InFlightUntil(_));
            attributes["IsVisible"] = (!is_in_flight).to_string().into();
        }
        if self.shows_delayed {
            let is_delayed = matches!(state, MessageState::DelayedUntil(_));
            attributes["IsDelayed"] = is_delayed.to_string().into();
        }
        message
    }

    /// The text that a message has in the [document](Self::document).
    fn element(&self, message: &Value) -> String {
        match self.protocol {
            Protocol::Json => message.to_string(),
            Protocol::Query(Format::Json) => as_elements(message).to_string(),
            Protocol::Query(Format::Xml) => {
                let mut xml = String::new();
                write_value(&mut xml, OperationName::ReceiveMessage, "Message", message);
                xml
            }
        }
    }

    fn document(&self, output: &Value, request_id: &str) -> Response<Bytes> {
        let protocol = self.protocol;
        if protocol != Protocol::Query(Format::Json) {
            return protocol.success(OperationName::ReceiveMessage, output, 0, request_id);
        }
        let document = json!({ "ReceiveMessageResponse": {
            "ReceiveMessageResult": as_elements(output),
            "ResponseMetadata": { "RequestId": request_id },
        }});
        protocol.respond(StatusCode::OK, document.to_string().into(), request_id)
    }

    /// The response if there is no such queue.
    pub fn queue_does_not_exist(self, request_id: &str) -> Response<Bytes> {
        Failure::of(self.protocol, Error::queue_does_not_exist()).into_response(request_id)
    }
}

/// LocalStack's JSON is a translation of the XML: members have the names of its elements, an element that is repeated
/// becomes a list, and one without content becomes null.
fn as_elements(output: &Value) -> Value {
    let Some(members) = output.as_object() else {
        return output.clone();
    };
    let repeated = |mut elements: Vec<Value>| match elements.len() {
        1 => elements.remove(0),
        _ => elements.into(),
    };
    let members = members.iter().map(|(name, value)| {
        let elements = match (name.as_str(), value) {
            ("Messages", Value::Array(messages)) => messages.iter().map(as_elements).collect(),
            ("Attributes" | "MessageAttributes", Value::Object(entries)) => {
                let entry = |(name, value)| json!({ "Name": name, "Value": value });
                entries.iter().map(entry).collect()
            }
            _ => return (name.clone(), value.clone()),
        };
        (name.trim_end_matches('s').to_owned(), repeated(elements))
    });
    match members.collect::<serde_json::Map<_, _>>() {
        members if members.is_empty() => Value::Null,
        members => members.into(),
    }
}
