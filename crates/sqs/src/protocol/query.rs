//! The query protocol: the operation and its input are form parameters in the body or in the URI, and the response is
//! XML.

mod input;
pub(crate) mod output;
mod parameters;

use std::borrow::Cow;

use bytes::Bytes;
use http::header::ACCEPT;
use http::{Method, Request, StatusCode};
use serde::Deserialize;
use serde_json::json;

use super::{content_type, fault};
use crate::arn::is_account;
use crate::error::{Error, ErrorCode};
use crate::error_text::shortened;
use crate::operation_name::OperationName;

pub use output::write_text;
pub(crate) use parameters::all;

/// The format of a response in the query protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    Xml,
    /// The elements of the XML as JSON. No SDK uses this.
    Json,
}

impl Format {
    pub(super) fn of(request: &Request<Bytes>) -> Format {
        let accept = request.headers().get(ACCEPT);
        let wants_json = accept.and_then(|accept| accept.to_str().ok()).is_some_and(|accept| accept.starts_with(JSON));
        if wants_json { Format::Json } else { Format::Xml }
    }

    pub(super) fn content_type(self) -> &'static str {
        match self {
            Format::Xml => "text/xml",
            Format::Json => JSON,
        }
    }
}

const JSON: &str = "application/json";
const FORM: &str = "application/x-www-form-urlencoded";
const NAMESPACE: &str = "http://queue.amazonaws.com/doc/2012-11-05/";
const UNRECOGNISED: &str = "UnknownOperationException";
/// How many characters of an unknown action the error message repeats.
const ACTION_CHARACTERS: usize = 100;

/// An error of this protocol, which has some codes and messages of its own.
#[derive(Debug)]
pub(crate) struct Refusal {
    pub(super) code: &'static str,
    pub(super) status: StatusCode,
    pub(super) message: String,
}

/// The parameters of a request, from its URI and its form.
pub(crate) fn parameters(request: &Request<Bytes>) -> Cow<'_, [u8]> {
    let uri_parameters = request.uri().query().unwrap_or_default().as_bytes();
    let form_parameters: &[u8] = if is_form(request) { request.body() } else { b"" };
    if form_parameters.is_empty() {
        Cow::Borrowed(uri_parameters)
    } else if uri_parameters.is_empty() {
        Cow::Borrowed(form_parameters)
    } else {
        Cow::Owned([uri_parameters, b"&", form_parameters].concat())
    }
}

fn is_form(request: &Request<Bytes>) -> bool {
    request.method() == Method::POST
        && content_type(request).is_some_and(|value| {
            let media_type = value.split(';').next().unwrap_or_default().trim();
            media_type.eq_ignore_ascii_case(FORM)
        })
}

/// The operation that is called.
pub(super) fn operation(request: &Request<Bytes>, parameters: &[u8]) -> Result<OperationName, Refusal> {
    let can_be_read = match *request.method() {
        Method::GET => true,
        // With all parameters in the URI, a request needs neither body nor content type.
        Method::POST => is_form(request) || request.body().is_empty(),
        _ => false,
    };
    if !can_be_read {
        return Err(Refusal::unrecognised());
    }
    match parameters::action(parameters).map_err(Refusal::of)? {
        Some(action) => OperationName::named(&action)
            .filter(|&operation| is_allowed_at_path(operation, request.uri().path()))
            .ok_or_else(|| Refusal::invalid_action(&action)),
        None if is_form(request) => Err(Refusal::missing_action()),
        None => Err(Refusal::unrecognised()),
    }
}

/// At the URL of a queue, AWS only accepts operations on queues.
fn is_allowed_at_path(operation: OperationName, path: &str) -> bool {
    let about_a_queue = !matches!(operation, OperationName::CreateQueue | OperationName::ListQueues);
    about_a_queue || !path.rsplit('/').nth(1).is_some_and(is_account)
}

/// Deserializes the input of an operation.
pub(super) fn read<'p, T: Deserialize<'p>>(parameters: &[u8]) -> Result<T, Error> {
    let operation = parameters::action(parameters)?
        .and_then(|action| OperationName::named(&action))
        .ok_or_else(|| Error::missing("Action"))?;
    let parameters = parameters::read(parameters, input::is_member)?;
    T::deserialize(input::read(operation, parameters)?).map_err(|error| parameters::malformed(error.to_string()))
}

pub(super) fn write(operation: OperationName, json: &[u8], format: Format, request_id: &str) -> Result<Bytes, Error> {
    let output =
        serde_json::from_slice(json).map_err(|error| Error::new(ErrorCode::InternalFailure, error.to_string()))?;
    Ok(Bytes::from(match format {
        Format::Xml => output::xml(operation, &output, request_id),
        Format::Json => output::json(operation, output, request_id),
    }))
}

impl Refusal {
    /// An error that both protocols have.
    pub(super) fn of(error: Error) -> Refusal {
        let code = match error.code {
            ErrorCode::Serialization => "MalformedInput",
            other => other.query_code(),
        };
        let message = match error.code {
            ErrorCode::QueueDoesNotExist => {
                let ending = "exist for this wsdl version.";
                error.message.replacen("exist.", ending, 1)
            }
            _ => error.message,
        };
        Refusal { code, status: error.code.status(), message }
    }

    fn invalid_action(action: &str) -> Refusal {
        let action: String = action.chars().take(ACTION_CHARACTERS).collect();
        Refusal {
            code: "InvalidAction",
            status: StatusCode::BAD_REQUEST,
            message: format!("The action {action} is not valid for this endpoint."),
        }
    }

    fn missing_action() -> Refusal {
        Refusal {
            code: "MissingAction",
            status: StatusCode::BAD_REQUEST,
            message: "The request must contain the parameter Action.".to_owned(),
        }
    }

    /// The request does not follow any protocol of SQS.
    fn unrecognised() -> Refusal {
        Refusal {
            code: UNRECOGNISED,
            status: StatusCode::NOT_FOUND,
            message: "The request does not contain an operation of SQS.".to_owned(),
        }
    }

    /// Whether the request did not follow any protocol of SQS.
    pub(super) fn is_unrecognised(&self) -> bool {
        self.code == UNRECOGNISED
    }

    /// The content type and the body of the response.
    pub(super) fn write(&self, format: Format, request_id: &str) -> (Format, Bytes) {
        // AWS's framework answers these requests itself, in a shorter form.
        if self.is_unrecognised() {
            return (Format::Xml, Bytes::from(format!("<{}/>", self.code)));
        }
        let body = match format {
            Format::Xml => self.xml(request_id),
            Format::Json => self.json(request_id),
        };
        (format, Bytes::from(body))
    }

    fn json(&self, request_id: &str) -> String {
        json!({
            "Error": {
                "Code": self.code,
                "Detail": null,
                "Message": shortened(&self.message),
                "Type": fault(self.status),
            },
            "RequestId": request_id,
        })
        .to_string()
    }

    fn xml(&self, request_id: &str) -> String {
        let mut xml = format!("<?xml version=\"1.0\"?><ErrorResponse xmlns=\"{NAMESPACE}\"><Error>");
        output::write_text(&mut xml, "Type", fault(self.status));
        output::write_text(&mut xml, "Code", self.code);
        output::write_text(&mut xml, "Message", &shortened(&self.message));
        xml.push_str("<Detail/></Error>");
        output::write_text(&mut xml, "RequestId", request_id);
        xml.push_str("</ErrorResponse>");
        xml
    }
}
