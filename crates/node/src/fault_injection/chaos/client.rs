//! What the headers of a request tell chaos about its sender.

use axum::http::Request;
use bytes::Bytes;
use zonemq_faults::chaos::SPARED_KEY;
use zonemq_sqs::shared::{INVOCATION_ID, claimed_access_key};

use super::ledger::fingerprint;

/// The sender of a request. Texts are stored as fingerprints, because each waiting receive keeps this value.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Client {
    pub(crate) access_key: u64,
    /// The id that all attempts of a call share.
    pub(crate) call: Option<u64>,
    pub(crate) is_spared: bool,
}

impl Client {
    pub(crate) fn of(request: &Request<Bytes>) -> Client {
        let key = claimed_access_key(request).unwrap_or_default();
        Client {
            access_key: fingerprint(key.as_bytes()),
            call: request.headers().get(INVOCATION_ID).map(|id| fingerprint(id.as_bytes())),
            is_spared: key == SPARED_KEY,
        }
    }
}
