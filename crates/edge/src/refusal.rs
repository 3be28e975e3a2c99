//! The error of the node's own endpoints.

use std::fmt::Display;

use axum::body::{Body, HttpBody, to_bytes};
use axum::http::StatusCode;
use axum::http::header::{CONTENT_LENGTH, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use zonemq_admin::refusals::{CODE_HEADER, NODES_HEADER, RefusalCode};
use zonemq_queue::command::CommandError;
use zonemq_sqs::error_text::{MAX_ERROR_BYTES, shortened};

/// Why a request is not served. The response has the reason as one line of text, and its code in headers.
#[derive(Debug, PartialEq, Eq)]
pub struct Refusal {
    /// The status of the response.
    pub status: StatusCode,
    /// The reason, as a sentence for the caller.
    pub why: String,
    code: Option<RefusalCode>,
    nodes: Vec<u64>,
}

impl Refusal {
    /// A refusal with any status.
    pub fn new(status: StatusCode, why: impl Display) -> Refusal {
        Refusal { status, why: why.to_string(), code: None, nodes: Vec::new() }
    }

    /// Adds a machine-readable code for the reason, and the ids of the nodes that the refusal is about.
    #[must_use]
    pub fn with_code(self, code: RefusalCode, nodes: impl IntoIterator<Item = u64>) -> Refusal {
        Refusal { code: Some(code), nodes: nodes.into_iter().collect(), ..self }
    }

    /// A refusal with status 400 (Bad Request).
    pub fn bad_request(why: impl Display) -> Refusal {
        Refusal::new(StatusCode::BAD_REQUEST, why)
    }

    /// A refusal with status 403 (Forbidden).
    pub fn forbidden(why: impl Display) -> Refusal {
        Refusal::new(StatusCode::FORBIDDEN, why)
    }

    /// A refusal with status 404 (Not Found).
    pub fn not_found(why: impl Display) -> Refusal {
        Refusal::new(StatusCode::NOT_FOUND, why)
    }

    /// A refusal with status 409 (Conflict).
    pub fn conflict(why: impl Display) -> Refusal {
        Refusal::new(StatusCode::CONFLICT, why)
    }

    /// A refusal with status 500 (Internal Server Error).
    pub fn internal(why: impl Display) -> Refusal {
        Refusal::new(StatusCode::INTERNAL_SERVER_ERROR, why)
    }

    /// A refusal with status 503 (Service Unavailable).
    pub fn unavailable(why: impl Display) -> Refusal {
        Refusal::new(StatusCode::SERVICE_UNAVAILABLE, why)
    }
}

impl From<CommandError> for Refusal {
    fn from(error: CommandError) -> Refusal {
        Refusal::conflict(error)
    }
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        let code = self.code.map(|code| [(CODE_HEADER, code.as_str())]);
        let nodes: Vec<String> = self.nodes.iter().map(u64::to_string).collect();
        let nodes = (!nodes.is_empty()).then(|| [(NODES_HEADER, nodes.join(","))]);
        (self.status, code, nodes, format!("{}\n", shortened(&self.why))).into_response()
    }
}

/// Shortens an error in plain text that is not a [`Refusal`]. The errors of axum's extractors, for example, repeat an
/// invalid value in full.
pub async fn shorten_error(response: Response) -> Response {
    let is_error = response.status().is_client_error() || response.status().is_server_error();
    let is_text = response.headers().get(CONTENT_TYPE).is_some_and(|it| it.as_bytes().starts_with(b"text/plain"));
    let is_long = response.body().size_hint().exact().is_some_and(|bytes| bytes > MAX_ERROR_BYTES as u64);
    if !(is_error && is_text && is_long) {
        return response;
    }
    let (mut head, body) = response.into_parts();
    let text = to_bytes(body, usize::MAX).await.unwrap_or_default();
    head.headers.remove(CONTENT_LENGTH);
    Response::from_parts(head, Body::from(shortened(&String::from_utf8_lossy(&text)).into_owned()))
}
