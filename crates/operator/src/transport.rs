//! The transport that carries requests to the nodes, and the parsing of their responses.

use std::collections::BTreeSet;

use http::{HeaderMap, StatusCode};
use serde::de::DeserializeOwned;
use zonemq_admin::refusals::{CODE_HEADER, NODES_HEADER, RefusalCode};

use crate::request::AdminRequest;

/// Delivers requests to a cluster. It chooses the node, signs, and limits the time of each request.
pub trait Transport {
    /// Why there is no answer.
    type Error;

    /// Sends a request, and returns the [`answer`] of a node.
    fn send(&mut self, request: &AdminRequest) -> impl Future<Output = Result<Answer, Self::Error>>;
}

/// The body of a successful response, or the refusal.
pub type Answer = Result<String, Refused>;

/// A response with an error. It is shown as the sentence of the node.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{sentence}")]
pub struct Refused {
    /// The status of the response.
    pub status: StatusCode,
    /// The machine-readable reason. Absent if the status is sufficient, or if the node runs a release without this
    /// code.
    pub code: Option<RefusalCode>,
    /// The nodes that the code is about.
    pub nodes: BTreeSet<u64>,
    /// The reason, for people.
    pub sentence: String,
}

/// Why a request has no result.
#[derive(Debug, thiserror::Error)]
pub enum CallError<E> {
    /// The error of the [`Transport`]. The request may have had an effect.
    #[error("{0}")]
    Unanswered(E),
    /// A node has refused the request.
    #[error(transparent)]
    Refused(Refused),
    /// The response is not the expected JSON.
    #[error("a node sent an unexpected response: {0}")]
    Unreadable(serde_json::Error),
}

/// Reads a response of the admin API.
pub fn answer(status: StatusCode, headers: &HeaderMap, body: String) -> Answer {
    if status.is_success() {
        return Ok(body);
    }
    let header = |name| headers.get(name).and_then(|value| value.to_str().ok());
    let nodes = header(NODES_HEADER).unwrap_or_default().split(',');
    Err(Refused {
        status,
        code: header(CODE_HEADER).and_then(RefusalCode::named),
        nodes: nodes.filter_map(|id| id.parse().ok()).collect(),
        sentence: body.trim().to_owned(),
    })
}

/// Sends a request whose response is JSON.
pub async fn call<R: DeserializeOwned, T: Transport>(
    transport: &mut T,
    request: &AdminRequest,
) -> Result<R, CallError<T::Error>> {
    let answer = transport.send(request).await;
    let body = answer.map_err(CallError::Unanswered)?.map_err(CallError::Refused)?;
    serde_json::from_str(&body).map_err(CallError::Unreadable)
}
