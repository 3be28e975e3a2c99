//! The error of the node's own endpoints.

use std::fmt::Display;

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use zonemq_queue::command::CommandError;

/// Why a request is not served. The response has the reason as one line of text.
#[derive(Debug, PartialEq, Eq)]
pub struct Refusal {
    pub(crate) status: StatusCode,
    pub(crate) why: String,
}

impl Refusal {
    pub(crate) fn new(status: StatusCode, why: impl Display) -> Refusal {
        let why = why.to_string();
        Refusal { status, why }
    }

    /// Status 400.
    pub fn bad_request(why: impl Display) -> Refusal {
        Refusal::new(StatusCode::BAD_REQUEST, why)
    }

    pub(crate) fn forbidden(why: impl Display) -> Refusal {
        Refusal::new(StatusCode::FORBIDDEN, why)
    }

    pub(crate) fn not_found(why: impl Display) -> Refusal {
        Refusal::new(StatusCode::NOT_FOUND, why)
    }

    pub(crate) fn conflict(why: impl Display) -> Refusal {
        Refusal::new(StatusCode::CONFLICT, why)
    }

    /// Status 500.
    pub fn internal(why: impl Display) -> Refusal {
        Refusal::new(StatusCode::INTERNAL_SERVER_ERROR, why)
    }

    /// Status 503.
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
        (self.status, self.why + "\n").into_response()
    }
}
