//! `GET /SimpleNotificationService.pem`: the certificate that verifies signatures. Its name may contain its
//! fingerprint, since clients cache certificates by URL.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Path, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use zonemq_edge::own_paths::SNS_CERTIFICATE_PREFIX;
use zonemq_edge::refusal::Refusal;
use zonemq_sqs::shared::CERTIFICATE;

use super::key::path_of;
use super::signer::Signer;

pub(crate) fn routes(signer: &Arc<Signer>) -> Router {
    Router::new().route("/{certificate}", get(certificate)).with_state(signer.clone())
}

async fn certificate(State(signer): State<Arc<Signer>>, Path(name): Path<String>) -> Response {
    let path = format!("/{name}");
    if !path.starts_with(SNS_CERTIFICATE_PREFIX) {
        return StatusCode::NOT_FOUND.into_response();
    }
    let Some(key) = signer.signing_key().await else {
        let why = "Messages of topics are not signed here: the cluster has no key, or no majority now.";
        return Refusal::not_found(why).into_response();
    };
    if path != CERTIFICATE && path != path_of(key) {
        return Refusal::not_found("The cluster signs with another key.").into_response();
    }
    let content_type = [(header::CONTENT_TYPE, "application/x-pem-file")];
    (content_type, key.certificate.clone()).into_response()
}
