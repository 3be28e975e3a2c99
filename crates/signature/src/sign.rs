//! Signs requests, for zonemq's own clients.

use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE, HOST};
use http::{HeaderValue, Request};
use zonemq_keys::AccessKey;

use crate::time::UnixSeconds;
use crate::verification::{Claim, SIGNED_AT, Scope, SigningKey};

/// Signs the requests of a client.
#[derive(Clone, Debug)]
pub struct Signature<'k> {
    /// The access key.
    pub key: &'k AccessKey,
    /// The region, for example `us-east-1`.
    pub region: &'k str,
    /// The service, `sqs` or `sns`.
    pub service: &'k str,
}

impl Signature<'_> {
    /// Adds the signature to the headers of a request. All other headers must already be set.
    pub fn add_to(&self, request: &mut Request<Bytes>, now: UnixSeconds) {
        self.add_with_cached_key(&mut None, request, now);
    }

    /// Like [`add_to`](Self::add_to), for a client with many requests. `cached_key` keeps the signing key between
    /// calls, because deriving a key takes longer than signing.
    pub fn add_with_cached_key(
        &self,
        cached_key: &mut Option<(Scope, SigningKey)>,
        request: &mut Request<Bytes>,
        now: UnixSeconds,
    ) {
        let date = now.to_string();
        let day = date.split('T').next().unwrap_or_default().to_owned();
        if let Ok(date) = HeaderValue::from_str(&date) {
            request.headers_mut().insert(SIGNED_AT, date);
        }
        let names = [CONTENT_TYPE.as_str(), HOST.as_str(), "x-amz-date", "x-amz-target"];
        let signed = names.into_iter().filter(|name| request.headers().contains_key(*name));
        let signed: Vec<&str> = signed.collect();
        let claim = Claim {
            access_key: self.key.id.clone(),
            day,
            region: self.region.to_owned(),
            service: self.service.to_owned(),
            signed_headers: signed.join(";"),
            signature: String::new(),
            date,
            signed_at: now,
        };
        let scope = claim.scope();
        cached_key.take_if(|(cached_scope, _)| *cached_scope != scope);
        let (_, key) = cached_key.get_or_insert_with(|| (scope, claim.signing_key(self.key.secret.expose())));
        // An access key with characters that headers do not allow is not sent. The server then rejects the request.
        if let Ok(authorization) = HeaderValue::from_str(&claim.authorize(key, request)) {
            request.headers_mut().insert(AUTHORIZATION, authorization);
        }
    }
}
