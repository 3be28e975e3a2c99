//! The wire formats of requests and responses: AWS JSON 1.0 and the older query protocol.

pub(crate) mod json;
pub(crate) mod query;

use std::borrow::Cow;

use bytes::Bytes;
use http::header::{CONTENT_TYPE, HeaderName, HeaderValue};
use http::{Request, Response, StatusCode};
use serde::{Deserialize, Serialize};

use crate::error::{Error, ErrorCode};
use crate::operation_name::OperationName;

/// A protocol of SQS.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Protocol {
    Json,
    Query(query::Format),
}

/// The outcome of a call for metrics: an error code or `OK`. A response with an error has it among its extensions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct OutcomeCode(pub &'static str);

impl OutcomeCode {
    /// The outcome of the call that got this response.
    pub fn of<B>(response: &Response<B>) -> OutcomeCode {
        let error = response.extensions().get().copied();
        error.unwrap_or(OutcomeCode("OK"))
    }
}

pub(crate) const REQUEST_ID: HeaderName = HeaderName::from_static("x-amzn-requestid");
const QUERY_ERROR: HeaderName = HeaderName::from_static("x-amzn-query-error");

impl Protocol {
    /// The protocol of a request. Everything that is not recognized as JSON counts as the query protocol and gets an
    /// answer in XML.
    pub(crate) fn of(request: &Request<Bytes>) -> Protocol {
        if json::is_used_by(request) { Protocol::Json } else { Protocol::Query(query::Format::of(request)) }
    }

    /// The part of the request that holds the input and, in the query protocol, the name of the operation.
    pub(crate) fn input(self, request: &Request<Bytes>) -> Cow<'_, [u8]> {
        match self {
            Protocol::Json => Cow::Borrowed(request.body()),
            Protocol::Query(_) => query::parameters(request),
        }
    }

    /// The operation that is called.
    pub(crate) fn operation(self, request: &Request<Bytes>, input: &[u8]) -> Result<OperationName, Refusal> {
        match self {
            Protocol::Json => json::operation(request).map_err(Refusal::Json),
            Protocol::Query(format) => {
                query::operation(request, input).map_err(|refusal| Refusal::Query(refusal, format))
            }
        }
    }

    /// Deserializes the input of an operation.
    pub(crate) fn read<'b, T: Deserialize<'b>>(self, input: &'b [u8]) -> Result<T, Error> {
        match self {
            Protocol::Json => json::read(input),
            Protocol::Query(_) => query::read(input),
        }
    }

    /// The response to a successful call. `expected_bytes` is an estimate of the length of the output as JSON.
    pub(crate) fn success(
        self,
        operation: OperationName,
        output: &impl Serialize,
        expected_bytes: usize,
        request_id: &str,
    ) -> Response<Bytes> {
        let written = json::write(output, expected_bytes).and_then(|json| match self {
            Protocol::Json => Ok(json),
            Protocol::Query(format) => query::write(operation, &json, format, request_id),
        });
        match written {
            Ok(body) => self.respond(StatusCode::OK, body, request_id),
            Err(error) => self.refusal(error).into_response(request_id),
        }
    }

    /// Translates an error into this protocol.
    pub(crate) fn refusal(self, error: Error) -> Refusal {
        match self {
            Protocol::Json => Refusal::Json(error),
            Protocol::Query(format) => Refusal::Query(query::Refusal::of(error), format),
        }
    }

    pub(crate) fn respond(self, status: StatusCode, body: Bytes, request_id: &str) -> Response<Bytes> {
        let mut response = Response::new(body);
        *response.status_mut() = status;
        let headers = response.headers_mut();
        let content_type = match self {
            Protocol::Json => json::CONTENT_TYPE,
            Protocol::Query(format) => format.content_type(),
        };
        headers.insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
        if let Ok(request_id) = HeaderValue::from_str(request_id) {
            headers.insert(REQUEST_ID, request_id);
        }
        response
    }
}

/// An error in the form of its protocol.
#[derive(Debug)]
pub(crate) enum Refusal {
    Json(Error),
    Query(query::Refusal, query::Format),
}

impl Refusal {
    /// The code that SDKs report.
    pub(crate) fn code(&self) -> &'static str {
        match self {
            Refusal::Json(error) => error.code.query_code(),
            Refusal::Query(refusal, _) => refusal.code,
        }
    }

    pub(crate) fn message(&self) -> &str {
        match self {
            Refusal::Json(error) => &error.message,
            Refusal::Query(refusal, _) => &refusal.message,
        }
    }

    pub(crate) fn into_response(self, request_id: &str) -> Response<Bytes> {
        let outcome = OutcomeCode(self.code());
        let mut response = match self {
            Refusal::Json(error) => {
                let body = json::write_error(&error);
                let status = error.code.status();
                let mut response = Protocol::Json.respond(status, body, request_id);
                // At AWS, such a request does not reach the part of SQS that adds the header.
                if error.code != ErrorCode::UnknownService {
                    let headers = response.headers_mut();
                    headers.insert(QUERY_ERROR, query_error(error.code));
                }
                response
            }
            Refusal::Query(refusal, format) => {
                let (format, body) = refusal.write(format, request_id);
                let answer = Protocol::Query(format);
                let mut response = answer.respond(refusal.status, body, request_id);
                if refusal.is_unrecognised() {
                    response.headers_mut().remove(CONTENT_TYPE);
                }
                response
            }
        };
        response.extensions_mut().insert(outcome);
        response
    }
}

/// The `Type` of an error in the query protocol.
fn fault(status: StatusCode) -> &'static str {
    if status.is_server_error() { "Receiver" } else { "Sender" }
}

/// `<code>;<fault>`. SDKs report this code, so that programs see the same codes as with the query protocol.
fn query_error(code: ErrorCode) -> HeaderValue {
    let text = format!("{};{}", code.query_code(), fault(code.status()));
    // The fallback is never used: all codes are ASCII constants.
    HeaderValue::from_str(&text).unwrap_or(HeaderValue::from_static("InternalFailure;Receiver"))
}

pub(crate) fn content_type(request: &Request<Bytes>) -> Option<&str> {
    request.headers().get(CONTENT_TYPE)?.to_str().ok()
}
