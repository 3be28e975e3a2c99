//! Reads the signature of a request from a header or from its URI, and verifies it.

use std::time::UNIX_EPOCH;

use bytes::Bytes;
use http::header::{AUTHORIZATION, DATE, HOST};
use http::{HeaderMap, HeaderName, Request};
use ring::{digest, hmac};

use crate::canonical::{Canonical, decode};
use crate::forwarded::candidate_urls;
use crate::refusal::Refusal;
use crate::time::UnixSeconds;

const ALGORITHM: &str = "AWS4-HMAC-SHA256";
const SCOPE_TERMINATOR: &str = "aws4_request";
/// Perl's AWS::Signature4 uses this service name if it does not recognize the host.
const FALLBACK_SERVICE: &str = "s3";
/// The tolerance for clock differences, and the lifetime of a signature.
const VALID_SECONDS: u64 = 15 * 60;
const CONTENT_HASH: HeaderName = HeaderName::from_static("x-amz-content-sha256");
pub(crate) const SIGNED_AT: HeaderName = HeaderName::from_static("x-amz-date");
/// The maximum length of a credential scope, which exceeds any valid combination of access key, region and service.
const MAX_SCOPE_BYTES: usize = 512;

/// The signature of a request and the identity that it claims, which must not be trusted before [`Claim::check`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claim {
    pub(crate) access_key: String,
    pub(crate) day: String,
    pub(crate) region: String,
    pub(crate) service: String,
    pub(crate) signed_headers: String,
    pub(crate) signature: String,
    /// The date as written in the request, which is part of the signed text.
    pub(crate) date: String,
    pub(crate) signed_at: UnixSeconds,
}

/// The verified signer of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Signer {
    access_key: String,
    region: String,
}

/// The key that signs requests of one day, region and service.
#[derive(Clone, Debug)]
pub struct SigningKey(hmac::Key);

/// The scope in which a [`SigningKey`] is valid.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Scope([String; 4]);

impl Signer {
    /// The access key that signed the request.
    pub fn access_key(&self) -> &str {
        &self.access_key
    }

    /// The region for which the request was signed.
    pub fn region(&self) -> &str {
        &self.region
    }
}

/// The parts of an `Authorization` header or of a presigned URI.
struct Parts {
    location: Location,
    credential: Option<String>,
    signed_headers: Option<String>,
    signature: Option<String>,
    signed_at: Option<String>,
}

/// The location of a signature.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Location {
    Header,
    Uri,
}

impl Claim {
    /// Reads the signature of a request, if it has one. Ignores the body.
    pub fn read(request: &Request<Bytes>) -> Result<Option<Claim>, Refusal> {
        let uri_parts = parse_uri(request.uri().query().unwrap_or_default())?;
        let mut headers = request.headers().get_all(AUTHORIZATION).iter();
        let found = match (headers.next(), uri_parts) {
            (None, None) => return Ok(None),
            (Some(_), Some(_)) => {
                return Err(incomplete("The request has signatures in both its URI and a header."));
            }
            (None, Some(found)) => found,
            (Some(header), None) => {
                let text = header.to_str().ok().filter(|_| headers.next().is_none());
                let text = text.ok_or_else(|| incomplete("The request has more than one Authorization header."))?;
                parse_header(text, request.headers())?
            }
        };
        found.into_claim(request.headers()).map(Some)
    }

    /// The access key whose secret is needed to verify the signature.
    pub fn access_key(&self) -> &str {
        &self.access_key
    }

    /// The service for which the request was signed.
    pub fn service(&self) -> &str {
        &self.service
    }

    /// The scope of the signing key: access key, day, region and service.
    pub fn scope(&self) -> Scope {
        Scope([self.access_key.clone(), self.day.clone(), self.region.clone(), self.service.clone()])
    }

    /// Derives the signing key for this [scope](Claim::scope) from a secret. This takes longer than signing.
    pub fn signing_key(&self, secret: &str) -> SigningKey {
        let first = hmac::Key::new(hmac::HMAC_SHA256, format!("AWS4{secret}").as_bytes());
        let parts = [&self.day, &self.region, &self.service, SCOPE_TERMINATOR];
        let last = parts.into_iter().fold(first, |key, part: &str| {
            let signed = hmac::sign(&key, part.as_bytes());
            hmac::Key::new(hmac::HMAC_SHA256, signed.as_ref())
        });
        SigningKey(last)
    }

    /// Verifies that the request was signed with this key, for this service, and recently.
    ///
    /// Since proxies may change host and path, the signature may also cover the host and path in the proxy's headers or
    /// in the service's public URL.
    pub fn check(
        self,
        key: &SigningKey,
        request: &Request<Bytes>,
        public_url: Option<&str>,
        service: &str,
        now: UnixSeconds,
    ) -> Result<Signer, Refusal> {
        self.check_service(service)?;
        self.check_time(now)?;
        let body_hash = hex::encode(digest::digest(&digest::SHA256, request.body()).as_ref());
        let signature = hex::decode(&self.signature).unwrap_or_default();
        let has_valid_hash = body_hash_matches(request.headers(), &body_hash);
        let check = |canonical_request: String| {
            let string_to_sign = self.string_to_sign(&canonical_request);
            // Compares in constant time.
            let verified = hmac::verify(&key.0, string_to_sign.as_bytes(), &signature);
            if verified.is_ok() && has_valid_hash {
                return Ok(());
            }
            Err(Refusal::Mismatch { canonical_request, string_to_sign })
        };
        let mut refusal = None;
        let canonical = Canonical::of(request, &self.signed_headers, &body_hash);
        let is_valid = canonical.requests().any(|it| match check(it) {
            Ok(()) => true,
            Err(mismatch) => {
                refusal.get_or_insert(mismatch);
                false
            }
        }) || candidate_urls(request, public_url)
            .iter()
            .any(|url| canonical.with_url(request, url).requests().any(|it| check(it).is_ok()));
        if is_valid {
            return Ok(Signer { access_key: self.access_key, region: self.region });
        }
        Err(refusal.unwrap_or_else(|| incomplete("The request has no path.")))
    }

    /// The `Authorization` header for this request, signed with this key. All signed headers, including `Host`,
    /// must already be set.
    pub(crate) fn authorize(&self, key: &SigningKey, request: &Request<Bytes>) -> String {
        let body_hash = hex::encode(digest::digest(&digest::SHA256, request.body()).as_ref());
        let canonical = Canonical::of(request, &self.signed_headers, &body_hash);
        let string_to_sign = canonical.requests().next().map(|it| self.string_to_sign(&it));
        let string_to_sign = string_to_sign.unwrap_or_default();
        let signature = hmac::sign(&key.0, string_to_sign.as_bytes());
        let Claim { access_key, day, region, service, signed_headers, .. } = self;
        format!(
            "{ALGORITHM} Credential={access_key}/{day}/{region}/{service}/{SCOPE_TERMINATOR}, \
             SignedHeaders={signed_headers}, Signature={}",
            hex::encode(signature.as_ref())
        )
    }

    fn check_service(&self, service: &str) -> Result<(), Refusal> {
        if self.service == service || self.service == FALLBACK_SERVICE {
            return Ok(());
        }
        let why = format!("Credential should be scoped to correct service: '{service}'. ");
        Err(Refusal::Scope(why))
    }

    /// Checks that the request was signed recently, which does not require its body.
    pub fn check_time(&self, now: UnixSeconds) -> Result<(), Refusal> {
        let signed = self.signed_at;
        let earliest = UnixSeconds(now.0.saturating_sub(VALID_SECONDS));
        let latest = UnixSeconds(now.0.saturating_add(VALID_SECONDS));
        if signed < earliest {
            return Err(Refusal::Expired { signed, earliest, now });
        }
        if signed > latest {
            return Err(Refusal::NotYetCurrent { signed, latest, now });
        }
        Ok(())
    }

    fn string_to_sign(&self, canonical_request: &str) -> String {
        let hash = digest::digest(&digest::SHA256, canonical_request.as_bytes());
        let Claim { date, day, region, service, .. } = self;
        let hash = hex::encode(hash.as_ref());
        [ALGORITHM, "\n", date, "\n", day, "/", region, "/", service, "/", SCOPE_TERMINATOR, "\n", &hash].concat()
    }
}

impl Parts {
    fn empty(location: Location) -> Parts {
        Parts { location, credential: None, signed_headers: None, signature: None, signed_at: None }
    }

    fn into_claim(self, headers: &HeaderMap) -> Result<Claim, Refusal> {
        let location = self.location;
        let parts = [
            ("Credential", self.credential),
            ("Signature", self.signature),
            ("SignedHeaders", self.signed_headers),
            ("Date", self.signed_at),
        ];
        let parts = parts.map(|(name, part)| (name, part.filter(|part| !part.is_empty())));
        let missing = parts.iter().filter(|(_, part)| part.is_none());
        let missing: Vec<&str> = missing.map(|(name, _)| *name).collect();
        let [(_, Some(credential)), (_, Some(signature)), (_, Some(signed_headers)), (_, Some(date))] = parts else {
            return Err(location.missing_parts_error(&missing));
        };
        let signed_at = UnixSeconds::parse(&date).ok_or_else(|| {
            incomplete(&format!(
                "Date must be in ISO-8601 'basic format'. Got '{date}'. See http://en.wikipedia.org/wiki/ISO_8601"
            ))
        })?;
        if !signed_headers.split(';').any(|name| name == HOST) {
            let why = "'Host' or ':authority' must be a 'SignedHeader' in the AWS Authorization.";
            return Err(Refusal::Scope(why.to_owned()));
        }
        if headers.get_all(HOST).iter().count() > 1 {
            return Err(incomplete("The request has more than one host."));
        }
        if credential.len() > MAX_SCOPE_BYTES {
            return Err(incomplete("The credential is too long."));
        }
        // Access keys may contain slashes.
        let mut parts = credential.rsplitn(5, '/');
        let mut next = || parts.next().filter(|part| !part.is_empty());
        let scope = (next(), next(), next(), next(), next());
        let (Some(terminator), Some(service), Some(region), Some(day), Some(access_key)) = scope else {
            return Err(incomplete(&format!(
                "Credential must have exactly 5 slash-delimited elements, e.g. keyid/date/region/service/term, \
                 got '{credential}'"
            )));
        };
        if terminator != SCOPE_TERMINATOR {
            return Err(Refusal::Scope(format!(
                "Credential should be scoped with a valid terminator: '{SCOPE_TERMINATOR}', not '{terminator}'. "
            )));
        }
        if !date.starts_with(day) || day.len() != 8 {
            return Err(Refusal::Scope(format!(
                "Date in Credential scope does not match YYYYMMDD from ISO-8601 version of date from HTTP: \
                 '{day}' != '{}', from '{date}'.",
                &date[..8]
            )));
        }
        let is_region = region.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
        if !is_region {
            let why = "Credential should be scoped to a valid region. ";
            return Err(Refusal::Scope(why.to_owned()));
        }
        Ok(Claim {
            access_key: access_key.to_owned(),
            day: day.to_owned(),
            region: region.to_owned(),
            service: service.to_owned(),
            signed_headers,
            signature,
            date,
            signed_at,
        })
    }
}

impl Location {
    /// Lists all missing parts, each in its own sentence, as AWS does.
    fn missing_parts_error(self, missing: &[&str]) -> Refusal {
        let mut sentences: Vec<String> = missing
            .iter()
            .map(|name| match (self, *name) {
                (Location::Uri, name) => {
                    format!("AWS query-string parameters must include 'X-Amz-{name}'.")
                }
                (Location::Header, "Date") => "Authorization header requires existence of either a 'X-Amz-Date' \
                                            or a 'Date' header."
                    .to_owned(),
                (Location::Header, name) => {
                    format!("Authorization header requires '{name}' parameter.")
                }
            })
            .collect();
        if self == Location::Uri {
            sentences.push("Re-examine the query-string parameters.".to_owned());
        }
        Refusal::Incomplete(sentences.join(" "))
    }
}

/// Parses `AWS4-HMAC-SHA256 Credential=…, SignedHeaders=…, Signature=…`, in any order.
fn parse_header(text: &str, headers: &HeaderMap) -> Result<Parts, Refusal> {
    let parts = text.strip_prefix(ALGORITHM).ok_or_else(|| {
        incomplete("Only Signature Version 4 is supported, whose Authorization header begins with AWS4-HMAC-SHA256.")
    })?;
    let text = |name| headers.get(name)?.to_str().ok();
    let date = text(SIGNED_AT).map(str::to_owned);
    let mut found =
        Parts { signed_at: date.or_else(|| text(DATE).map(to_basic_format)), ..Parts::empty(Location::Header) };
    for part in parts.split(',').map(str::trim) {
        if part.is_empty() {
            continue;
        }
        let (name, value) = part.split_once('=').ok_or_else(|| {
            incomplete(&format!("'{part}' not a valid key=value pair (missing equal-sign) in Authorization header."))
        })?;
        let location = match name {
            "Credential" => &mut found.credential,
            "SignedHeaders" => &mut found.signed_headers,
            "Signature" => &mut found.signature,
            _ => {
                return Err(incomplete("The Authorization header has an unknown part."));
            }
        };
        set_once(location, value, name)?;
    }
    Ok(found)
}

/// Reads the signature of a presigned URI. It has the same lifetime as other signatures.
fn parse_uri(query: &str) -> Result<Option<Parts>, Refusal> {
    if query.is_empty() {
        return Ok(None);
    }
    let mut found = Parts::empty(Location::Uri);
    let mut is_signed = false;
    for pair in query.split('&') {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        let location = match name {
            "X-Amz-Credential" => &mut found.credential,
            "X-Amz-SignedHeaders" => &mut found.signed_headers,
            "X-Amz-Signature" => &mut found.signature,
            "X-Amz-Date" => &mut found.signed_at,
            _ => continue,
        };
        is_signed = true;
        set_once(location, &String::from_utf8_lossy(&decode(value)), name)?;
    }
    Ok(is_signed.then_some(found))
}

fn set_once(location: &mut Option<String>, value: &str, name: &str) -> Result<(), Refusal> {
    match location.replace(value.to_owned()) {
        None => Ok(()),
        Some(_) => Err(incomplete(&format!("The signature has more than one '{name}'."))),
    }
}

/// Converts an HTTP `Date` to the format in which it is signed. Returns other text unchanged.
fn to_basic_format(date: &str) -> String {
    // botocore writes `-0000` instead of `GMT`.
    let http_date = date.replace("-0000", "GMT");
    let moment = httpdate::parse_http_date(&http_date).ok();
    let since_1970 = moment.and_then(|moment| moment.duration_since(UNIX_EPOCH).ok());
    since_1970.map_or_else(|| date.to_owned(), |since| UnixSeconds(since.as_secs()).to_string())
}

fn incomplete(why: &str) -> Refusal {
    Refusal::Incomplete(why.to_owned())
}

/// Whether the hash in the headers, if any, matches the body.
fn body_hash_matches(headers: &HeaderMap, body_hash: &str) -> bool {
    let mut found = headers.get_all(CONTENT_HASH).iter();
    found.all(|found| found.as_bytes().eq_ignore_ascii_case(body_hash.as_bytes()))
}
