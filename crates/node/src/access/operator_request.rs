//! Requests with the operator's signature.

use std::sync::Arc;

use axum::body::{Body, to_bytes};
use axum::extract::FromRequest;
use axum::http::Request;
use bytes::Bytes;
use zonemq_edge::refusal::Refusal;

use super::authentication::Authenticator;

const MAX_BODY_BYTES: usize = 32 << 10;

/// A request whose signature by the operator was verified. Handlers that take this argument are called for no other
/// request.
pub(crate) struct OperatorRequest(pub(crate) Request<Bytes>);

impl<C: AsRef<Authenticator> + Send + Sync> FromRequest<Arc<C>> for OperatorRequest {
    type Rejection = Refusal;

    async fn from_request(request: Request<Body>, context: &Arc<C>) -> Result<OperatorRequest, Refusal> {
        let (head, body) = request.into_parts();
        let body = to_bytes(body, MAX_BODY_BYTES)
            .await
            .map_err(|_| Refusal::bad_request("the request is too long or incomplete"))?;
        let request = Request::from_parts(head, body);
        let checked = C::as_ref(context).check_operator(&request);
        checked.map_err(Refusal::forbidden)?;
        Ok(OperatorRequest(request))
    }
}
