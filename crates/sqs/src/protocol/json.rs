//! AWS JSON 1.0: the operation is in `X-Amz-Target`, input and output are JSON, and `__type` holds the shape of an
//! error.

mod text;

use bytes::Bytes;
use http::{HeaderName, Method, Request};
use serde::{Deserialize, Serialize};

use super::content_type;
use crate::error::{Error, ErrorCode};
use crate::error_text::shortened;
use crate::json_size::{MAX_VALUES, has_too_many_values};
use crate::operation_name::OperationName;
use crate::shapes::Structure;
use text::TextFormatter;
pub(crate) use text::as_text;

pub(super) const CONTENT_TYPE: &str = "application/x-amz-json-1.0";

pub(crate) const TARGET: HeaderName = HeaderName::from_static("x-amz-target");
const TARGET_PREFIX: &str = "AmazonSQS.";

/// Whether the request uses this protocol. Only its content type decides.
pub(super) fn is_used_by(request: &Request<Bytes>) -> bool {
    content_type(request).is_some_and(|value| {
        let media_type = || value.split(';').next().unwrap_or_default();
        value == CONTENT_TYPE || media_type().trim().eq_ignore_ascii_case(CONTENT_TYPE)
    })
}

pub(crate) fn has_target_of_sqs(request: &Request<Bytes>) -> bool {
    let target = request.headers().get(TARGET);
    target.is_some_and(|it| it.as_bytes().starts_with(TARGET_PREFIX.as_bytes()))
}

pub(super) fn operation(request: &Request<Bytes>) -> Result<OperationName, Error> {
    if request.method() != Method::POST {
        return Err(unknown("Operations of SQS require the method POST."));
    }
    let target = request
        .headers()
        .get(TARGET)
        .and_then(|target| target.to_str().ok())
        .ok_or_else(|| unknown("The header X-Amz-Target must name the operation."))?;
    let refusal = |code| Error::new(code, format!("SQS has no operation {target}."));
    let name = target.strip_prefix(TARGET_PREFIX);
    let name = name.ok_or_else(|| refusal(ErrorCode::UnknownService))?;
    OperationName::named(name).ok_or_else(|| refusal(ErrorCode::UnknownOperation))
}

pub(super) fn read<'b, T: Deserialize<'b>>(body: &'b [u8]) -> Result<T, Error> {
    // An empty body is an input without members.
    let body: &[u8] = if body.is_empty() { b"{}" } else { body };
    if has_too_many_values(body) {
        let why = format!("A request can have at most {MAX_VALUES} values.");
        return Err(Error::new(ErrorCode::Serialization, why));
    }
    serde_json::from_slice(body).map(|Structure(input)| input).map_err(|error| {
        let mut message = error.to_string();
        // AWS does not report the position of a member with the wrong type.
        if error.is_data()
            && let Some(end) = message.find(" at line ")
        {
            message.truncate(end);
        }
        Error::new(ErrorCode::Serialization, message)
    })
}

/// `expected_bytes` is an estimate of the length.
pub(super) fn write(output: &impl Serialize, expected_bytes: usize) -> Result<Bytes, Error> {
    let mut json = Vec::with_capacity(expected_bytes);
    let mut serializer = serde_json::Serializer::with_formatter(&mut json, TextFormatter);
    let written = output.serialize(&mut serializer);
    written.map_err(|error| Error::new(ErrorCode::InternalFailure, error.to_string()))?;
    Ok(json.into())
}

pub(super) fn write_error(error: &Error) -> Bytes {
    #[derive(Serialize)]
    struct Body<'e> {
        __type: String,
        #[serde(skip_serializing_if = "Option::is_none")]
        message: Option<&'e str>,
        /// The same text, under the name that AWS's framework uses.
        #[serde(rename = "Message", skip_serializing_if = "Option::is_none")]
        framework_message: Option<&'e str>,
    }

    let message = shortened(&error.message);
    let message = Some(&*message);
    let (message, framework_message) = match error.code {
        ErrorCode::UnknownOperation | ErrorCode::UnknownService => (None, None),
        ErrorCode::AccessDenied | ErrorCode::Serialization => (None, message),
        _ => (message, None),
    };
    let body = Body { __type: error.code.json_type(), message, framework_message };
    // Never fails: there are only strings.
    serde_json::to_vec(&body).map_or_default(Bytes::from)
}

fn unknown(message: &str) -> Error {
    Error::new(ErrorCode::UnknownOperation, message)
}
