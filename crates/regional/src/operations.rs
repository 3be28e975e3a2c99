//! Recognizes the operations that a router treats specially, without decoding their requests.

use axum::http::Request;
use bytes::Bytes;
use zonemq_edge::body_memory::SMALL_BYTES;
use zonemq_edge::early_close::SENDS;
use zonemq_sqs::shared::signed_service;

/// Whether a request names the operation ReceiveMessage, and no other.
pub(crate) fn is_receive(request: &Request<Bytes>) -> bool {
    if let Some(target) = request.headers().get("x-amz-target") {
        return target == "AmazonSQS.ReceiveMessage";
    } else if request.body().len() as u64 > SMALL_BYTES {
        return false;
    }
    let forms = [request.uri().query().unwrap_or_default().as_bytes(), request.body()];
    let mut actions =
        forms.into_iter().flat_map(form_urlencoded::parse).filter(|(name, _)| name == "Action").peekable();
    actions.peek().is_some() && actions.all(|(_, action)| action == "ReceiveMessage")
}

/// Whether a request says in its headers that it is for SQS or SNS.
pub(crate) fn is_for_queues_or_topics(request: &Request<Bytes>) -> bool {
    match request.headers().get("x-amz-target") {
        Some(target) => target.as_bytes().starts_with(b"AmazonSQS."),
        None => matches!(signed_service(request), Some("sqs" | "sns")),
    }
}

/// Whether a request names an operation that adds messages. A form is not decoded, since it can have megabytes.
pub(crate) fn is_send(request: &Request<Bytes>) -> bool {
    let query = request.uri().query().unwrap_or_default().as_bytes();
    let operation = match request.headers().get("x-amz-target") {
        Some(target) => target.as_bytes().strip_prefix(b"AmazonSQS."),
        None => [query, request.body()]
            .into_iter()
            .flat_map(|form| form.split(|byte| *byte == b'&'))
            .find_map(|parameter| parameter.strip_prefix(b"Action=")),
    };
    SENDS.iter().any(|it| Some(it.as_bytes()) == operation)
}
