//! The caller of a request. Account and region come from the signature's credential scope, everything else from the
//! request.

use bytes::Bytes;
use http::header::AUTHORIZATION;
use http::{HeaderMap, HeaderName, Request};
use memchr::{memchr2, memmem};
use zonemq_queue::cluster::requester::{Requester, VerifiedIdentity};
use zonemq_queue::command::Cooldown;
use zonemq_queue::ids::QueueKey;

use crate::arn::is_account;
use crate::defaults::Defaults;
use crate::endpoint::{Endpoint, host, transport};
use crate::limits;
use crate::shapes::split_last_segment;

const TRACE_ID: HeaderName = HeaderName::from_static("x-amzn-trace-id");

/// The identity behind a request, as far as the server has checked it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Identity {
    /// Signatures are not checked: account, key and region are what the request claims.
    Unverified,
    /// The request is not signed, although the server requires signatures.
    Anonymous,
    /// The request has a valid signature.
    Signed {
        /// The account id, twelve digits.
        account: String,
        /// The access key that signed the request.
        access_key: String,
        /// The region that the request was signed for.
        region: String,
        /// Whether the operator's key or a client's access key signed it.
        who: VerifiedIdentity,
    },
}

/// The caller, and how the request reached the service.
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(crate) struct Caller<'r> {
    pub(crate) account: &'r str,
    access_key: Option<&'r str>,
    pub(crate) region: &'r str,
    /// Whether the request has a signature, which names a region.
    pub(crate) names_region: bool,
    /// The queue to which the server has resolved the request, if any. It replaces the queue that the request names.
    pub(crate) resolved_queue: Option<&'r QueueKey>,
    /// Whether the server also accepts requests that AWS rejects but local emulators accept.
    pub(crate) is_for_tests: bool,
    pub(crate) path: &'r str,
    /// Whether access policies apply. They do if the server requires signatures.
    pub(crate) policies_apply: bool,
    /// The body of the request.
    pub(crate) body: &'r Bytes,
    pub(crate) cooldown: Cooldown,
    /// Whether an empty id counts as a missing id.
    pub(crate) sends_empty_ids: bool,
    /// The X-Ray trace header, which OpenTelemetry writes as well. It is stored with the messages that the request
    /// sends.
    pub(crate) trace_header: Option<&'r str>,
    request: &'r Request<Bytes>,
    defaults: &'r Defaults,
}

impl<'r> Caller<'r> {
    pub(crate) fn of(
        request: &'r Request<Bytes>,
        sends_empty_ids: bool,
        defaults: &'r Defaults,
        identity: &'r Identity,
    ) -> Caller<'r> {
        let (account, access_key, region) = match identity {
            Identity::Unverified => unverified(request, defaults),
            Identity::Anonymous => (defaults.account.as_str(), None, None),
            Identity::Signed { account, access_key, region, .. } => {
                let region = Some(region.as_str());
                (account.as_str(), Some(access_key.as_str()), region)
            }
        };
        Caller {
            access_key,
            account,
            region: region.unwrap_or(&defaults.region),
            names_region: region.is_some(),
            resolved_queue: None,
            is_for_tests: defaults.is_for_tests,
            path: request.uri().path(),
            policies_apply: *identity != Identity::Unverified,
            body: request.body(),
            cooldown: defaults.cooldown,
            sends_empty_ids,
            trace_header: trace_header(request.headers()),
            request,
            defaults,
        }
    }

    /// The queue with this account, region and name, unless the server has found that the request means another one.
    pub(crate) fn queue(&self, account: &str, region: &str, name: &str) -> QueueKey {
        self.resolved_queue.cloned().unwrap_or_else(|| QueueKey {
            account: account.to_owned(),
            region: region.to_owned(),
            name: name.to_owned(),
        })
    }

    /// Whether the server looks this queue up by its name alone, ignoring the region and the account.
    fn finds_by_name(&self, queue: &QueueKey) -> bool {
        !self.policies_apply && self.defaults.found_by_name.contains(&queue.name)
    }

    /// Whether the caller may name this queue by its ARN.
    pub(crate) fn reaches(&self, queue: &QueueKey) -> bool {
        queue.region == self.region || self.finds_by_name(queue)
    }

    /// Whether `source` may have `target` as its dead-letter queue. Usually both need the same account and region. A
    /// queue that is found by its name alone is exempt, provided that it or the source is in the default account.
    pub(crate) fn may_redrive(&self, source: &QueueKey, target: &QueueKey) -> bool {
        let is_default = |queue: &QueueKey| queue.account == self.defaults.account;
        (source.account == target.account && source.region == target.region)
            || (self.finds_by_name(source) && is_default(source))
            || (self.finds_by_name(target) && (is_default(source) || is_default(target)))
    }

    /// Where the caller reaches the service. Queue URLs in responses start with it.
    pub(crate) fn endpoint(&self) -> Endpoint {
        Endpoint::of(self.request, self.defaults)
    }

    /// The host to which the request was sent.
    pub(crate) fn host(&self) -> &'r str {
        host(self.request)
    }

    /// The caller's identity, for the audit trail of changes.
    pub(crate) fn requester(&self) -> Requester {
        let has_valid_length = |key: &&str| key.len() <= limits::ACCESS_KEY_BYTES;
        Requester {
            account: self.account.to_owned(),
            principal: self.access_key.filter(has_valid_length).map(str::to_owned),
            transport: transport(self.request),
            ..Requester::default()
        }
    }

    /// The host of the certificate in the envelopes that this caller receives, unless it is AWS's own host.
    pub(crate) fn certificate_host(&self) -> Option<&str> {
        self.defaults.certificate_host.as_deref()
    }
}

/// The account, access key and region that a request claims. Its signature is not checked.
pub(crate) fn unverified<'r>(
    request: &'r Request<Bytes>,
    defaults: &'r Defaults,
) -> (&'r str, Option<&'r str>, Option<&'r str>) {
    let scope = scope_of(request);
    let access_key = scope.map(|scope| scope.access_key);
    let account = access_key.filter(|access_key| is_account(access_key));
    (account.unwrap_or(&defaults.account), access_key, scope.map(|scope| scope.region))
}

/// The service for which a request claims to be signed.
pub fn signed_service(request: &Request<Bytes>) -> Option<&str> {
    scope_of(request).map(|scope| scope.service)
}

/// The header in which AWS SDKs send the same value with each attempt of a call.
pub const INVOCATION_ID: &str = "amz-sdk-invocation-id";

/// The access key that a request's signature names. The signature is not verified.
pub fn claimed_access_key(request: &Request<Bytes>) -> Option<&str> {
    scope_of(request).map(|scope| scope.access_key)
}

#[derive(Clone, Copy)]
struct CredentialScope<'r> {
    access_key: &'r str,
    region: &'r str,
    service: &'r str,
}

fn scope_of(request: &Request<Bytes>) -> Option<CredentialScope<'_>> {
    let presigned = || presigned_scope(request.uri().query()?);
    credential_scope(request.headers()).or_else(presigned)
}

/// Whether the header `Authorization` claims a signature for SQS.
pub(crate) fn is_signed_for_sqs(headers: &HeaderMap) -> bool {
    credential(headers).is_some_and(|it| it.ends_with(b"/sqs/aws4_request"))
}

/// The value of `Credential=` in the header `Authorization`.
fn credential(headers: &HeaderMap) -> Option<&[u8]> {
    const NAME: &[u8] = b"Credential=";
    let authorization = headers.get(AUTHORIZATION)?.as_bytes();
    // All SDKs begin like this, which saves the search.
    let usual = authorization.strip_prefix(b"AWS4-HMAC-SHA256 Credential=");
    let rest = usual.or_else(|| authorization.get(memmem::find(authorization, NAME)? + NAME.len()..))?;
    Some(&rest[..memchr2(b',', b' ', rest).unwrap_or(rest.len())])
}

/// Reads `Credential=<access key>/<date>/<region>/sqs/aws4_request`.
fn credential_scope(headers: &HeaderMap) -> Option<CredentialScope<'_>> {
    let credential = std::str::from_utf8(credential(headers)?).ok();
    let mut rest = credential.filter(|credential| credential.is_ascii());
    scope_in(std::iter::from_fn(|| {
        let text = rest.take()?;
        let Some((before, last)) = split_last_segment(text) else {
            return Some(text);
        };
        rest = Some(before);
        Some(last)
    }))
}

/// Reads the credential scope from a presigned URL.
fn presigned_scope(query: &str) -> Option<CredentialScope<'_>> {
    let mut parameters = query.split('&');
    let credential = parameters.find_map(|it| it.strip_prefix("X-Amz-Credential="))?;
    let separators = ["%2F", "%2f", "/"];
    let mut separators = separators.into_iter();
    scope_in(credential.rsplit(separators.find(|it| credential.contains(it))?))
}

/// Reads the parts of a credential, from the last to the first.
fn scope_in<'r>(mut parts: impl Iterator<Item = &'r str>) -> Option<CredentialScope<'r>> {
    let ("aws4_request", service, region, _date, access_key) =
        (parts.next()?, parts.next()?, parts.next()?, parts.next()?, parts.next()?)
    else {
        return None;
    };
    let is_region = !region.is_empty() && region.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
    is_region.then_some(CredentialScope { access_key, region, service })
}

fn trace_header(headers: &HeaderMap) -> Option<&str> {
    let trace = headers.get(TRACE_ID)?.to_str().ok()?;
    (1..=limits::TRACE_HEADER_BYTES).contains(&trace.len()).then_some(trace)
}
