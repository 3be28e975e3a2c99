//! Valid and invalid signatures.

use std::assert_matches;

use bytes::Bytes;
use http::{HeaderValue, Request};
use proptest::prelude::*;
use ring::hmac;
use zonemq_keys::{AccessKey, Secret};
use zonemq_signature::{Claim, Refusal, Signature, UnixSeconds};

const NOW: UnixSeconds = UnixSeconds(1_800_000_000);
const SECRET: &str = "secret";

fn signed(path: &str, body: &str) -> Request<Bytes> {
    let mut request = Request::post(path)
        .header("host", "localhost:9324")
        .header("content-type", "application/x-amz-json-1.0")
        .header("x-amz-target", "AmazonSQS.SendMessage")
        .body(Bytes::from(body.to_owned()))
        .expect("a request");
    let signature = Signature {
        key: &AccessKey { id: "key".to_owned(), secret: Secret::new(SECRET.to_owned()) },
        region: "eu-west-1",
        service: "sqs",
    };
    signature.add_to(&mut request, NOW);
    request
}

/// Verifies the signature at this time.
fn signer(request: &Request<Bytes>, now: UnixSeconds) -> Result<String, Refusal> {
    let claim = Claim::read(request)?.expect("it is signed");
    let signer = claim.clone().check(&claim.signing_key(SECRET), request, None, "sqs", now)?;
    Ok(format!("{} in {}", signer.access_key(), signer.region()))
}

/// A request with a presigned URI. The valid signature comes from the error for a wrong one.
fn presigned(path: &str) -> Request<Bytes> {
    let signed_with = |signature: &str| {
        let uri = format!(
            "{path}&X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=key%2F20270115%2Feu-west-1%2Fsqs%2Faws4_request&\
             X-Amz-Date=20270115T080000Z&X-Amz-SignedHeaders=host&X-Amz-Signature={signature}"
        );
        let request = Request::get(uri).header("host", "localhost:9324");
        request.body(Bytes::new()).expect("a request")
    };
    let refusal = signer(&signed_with("00"), NOW).expect_err("it is not signed yet");
    let Refusal::Mismatch { string_to_sign, .. } = refusal else {
        panic!("{refusal}");
    };
    let sign = |key: &[u8], text: &str| {
        let key = hmac::Key::new(hmac::HMAC_SHA256, key);
        hmac::sign(&key, text.as_bytes()).as_ref().to_vec()
    };
    let parts = ["20270115", "eu-west-1", "sqs", "aws4_request"];
    let first = format!("AWS4{SECRET}").into_bytes();
    let key = parts.iter().fold(first, |key, part| sign(&key, part));
    signed_with(&hex::encode(sign(&key, &string_to_sign)))
}

fn refused(change: impl FnOnce(&mut Request<Bytes>)) -> Refusal {
    let mut request = signed("/000000000000/orders?a=b", "{}");
    assert_eq!(signer(&request, NOW).as_deref(), Ok("key in eu-west-1"));
    change(&mut request);
    signer(&request, NOW).expect_err("refused")
}

fn set(request: &mut Request<Bytes>, name: &'static str, value: &'static str) {
    request.headers_mut().insert(name, HeaderValue::from_static(value));
}

/// Replaces a part of the Authorization header.
fn edit_authorization(request: &mut Request<Bytes>, old: &str, instead: &str) {
    let header_value = request.headers()["authorization"].to_str().expect("text");
    assert!(header_value.contains(old), "{header_value}");
    let header_value = HeaderValue::from_str(&header_value.replacen(old, instead, 1)).expect("a header");
    request.headers_mut().insert("authorization", header_value);
}

#[test]
fn changing_one_signed_byte_invalidates_the_signature() {
    let changes: [fn(&mut Request<Bytes>); 8] = [
        |request| *request.body_mut() = Bytes::from_static(b"{ "),
        |request| *request.method_mut() = http::Method::PUT,
        |request| *request.uri_mut() = http::Uri::from_static("/000000000000/orders?a=c"),
        |request| *request.uri_mut() = http::Uri::from_static("/000000000000/order?a=b"),
        |request| set(request, "host", "localhost:9325"),
        |request| set(request, "x-amz-target", "AmazonSQS.DeleteQueue"),
        |request| set(request, "x-amz-date", "20270115T080001Z"),
        |request| edit_authorization(request, "eu-west-1", "eu-west-2"),
    ];
    for (index, change) in changes.into_iter().enumerate() {
        let refusal = refused(change);
        assert_matches!(refusal, Refusal::Mismatch { .. }, "{index}: {refusal}");
    }
    let message = refused(|request| set(request, "host", "proxy")).to_string();
    assert!(message.contains("host:proxy"), "what a proxy has changed is seen: {message}");
}

#[test]
fn a_wrong_body_hash_is_rejected() {
    let refusal = refused(|request| set(request, "x-amz-content-sha256", "UNSIGNED-PAYLOAD"));
    assert_matches!(refusal, Refusal::Mismatch { .. });
}

#[test]
fn signatures_are_valid_for_fifteen_minutes_before_and_after() {
    let request = signed("/", "{}");
    for (minutes, is_taken) in [(-16, false), (-14, true), (14, true), (16, false)] {
        let now = UnixSeconds(NOW.0.checked_add_signed(minutes * 60).expect("a time"));
        let signer = signer(&request, now);
        assert_eq!(signer.is_ok(), is_taken, "{minutes} min: {signer:?}");
    }
    let at = |minutes: u64| signer(&request, UnixSeconds(NOW.0 + minutes * 60));
    let message = at(16).expect_err("refused").to_string();
    assert_eq!(
        message,
        "Signature expired: 20270115T080000Z is now earlier than 20270115T080100Z (20270115T081600Z - 15 min.)"
    );
}

#[test]
fn missing_and_duplicate_parts_are_reported() {
    for (change, named) in [
        (("Credential=", "Signature="), "Signature"),
        (("Signature=", "Credential="), "Credential"),
        (("AWS4-HMAC-SHA256", "AWS3"), "Signature Version 4"),
        (("/aws4_request", ""), "5 slash-delimited"),
    ] {
        let refusal = refused(|request| edit_authorization(request, change.0, change.1));
        assert_matches!(refusal, Refusal::Incomplete(_), "{refusal}");
        assert!(refusal.to_string().contains(named), "{refusal}");
    }
    let twice = refused(|request| {
        let header_value = request.headers()["authorization"].clone();
        request.headers_mut().append("authorization", header_value);
    });
    assert_matches!(twice, Refusal::Incomplete(_));
    let both = refused(|request| {
        *request.uri_mut() = http::Uri::from_static("/?X-Amz-Signature=00");
    });
    assert_matches!(both, Refusal::Incomplete(_));
}

#[test]
fn signatures_for_another_scope_are_rejected() {
    for ((old, instead), message) in [
        (("/sqs/", "/ec2/"), "Credential should be scoped to correct service: 'sqs'. "),
        (
            ("/aws4_request", "/aws5_request"),
            "Credential should be scoped with a valid terminator: 'aws4_request', not 'aws5_request'. ",
        ),
        (
            ("SignedHeaders=content-type;host;", "SignedHeaders="),
            "'Host' or ':authority' must be a 'SignedHeader' in the AWS Authorization.",
        ),
    ] {
        let refusal = refused(|request| edit_authorization(request, old, instead));
        assert_eq!(refusal, Refusal::Scope(message.to_owned()));
    }
}

#[test]
fn the_date_header_can_replace_x_amz_date() {
    let mut request = signed("/", "{}");
    request.headers_mut().remove("x-amz-date");
    let claimed = |request: &Request<Bytes>| Claim::read(request).expect("whole").expect("signed");
    for date in ["Fri, 15 Jan 2027 08:00:00 GMT", "Fri, 15 Jan 2027 08:00:00 -0000"] {
        set(&mut request, "date", date);
        assert_eq!(claimed(&request), claimed(&signed("/", "{}")), "{date}");
    }
}

#[test]
fn unsigned_requests_yield_no_credentials() {
    let request = Request::post("/?Action=ListQueues").body(Bytes::new()).expect("a request");
    assert_eq!(Claim::read(&request), Ok(None));
}

proptest! {
    #[test]
    fn requests_signed_by_this_crate_are_accepted(
        name in "[ -~]{0,20}",
        value in "\\PC{0,20}",
        body in "\\PC{0,200}",
    ) {
        let encode = |text: &str| text.bytes().fold(String::new(), |all, byte| format!("{all}%{byte:02x}"));
        let path = format!("/{}?{}={}", encode(&value), encode(&name), encode(&value));
        let request = signed(&path, &body);
        prop_assert_eq!(signer(&request, NOW), Ok("key in eu-west-1".to_owned()));
        let mut request = presigned(&path);
        prop_assert_eq!(signer(&request, NOW), Ok("key in eu-west-1".to_owned()));
        *request.method_mut() = http::Method::POST;
        prop_assert!(signer(&request, NOW).is_err());
    }

    #[test]
    fn arbitrary_signatures_never_panic(
        authorization in "(AWS4-HMAC-SHA256)?[ -~]{0,80}",
        query in "(X-Amz-(Signature|Date|Credential|SignedHeaders)=[!$-;=@-~]{0,30}&){0,5}",
        date in "[ -~]{0,20}|2[0-9]{7}T[0-9]{6}Z",
    ) {
        for authorization in [Some(authorization), None] {
            let mut request = signed("/", "{}");
            match authorization {
                Some(header_value) => {
                    let header_value = HeaderValue::from_str(&header_value).expect("a header");
                    request.headers_mut().insert("authorization", header_value);
                }
                None => {
                    request.headers_mut().remove("authorization");
                }
            }
            request.headers_mut().insert("x-amz-date", HeaderValue::from_str(&date).expect("a header"));
            if let Ok(uri) = format!("/?{query}").parse() {
                *request.uri_mut() = uri;
            }
            if let Ok(Some(claim)) = Claim::read(&request) {
                prop_assert!(claim.clone().check(&claim.signing_key(SECRET), &request, None, "sqs", NOW).is_err());
            }
        }
    }
}

/// A request that was signed for `https://queues.example:8443/sqs`, as it arrives through a proxy.
fn proxied(path: &str, host: &'static str, added: &[(&'static str, &'static str)]) -> Request<Bytes> {
    let key = AccessKey { id: "key".to_owned(), secret: Secret::new(SECRET.to_owned()) };
    let mut request = Request::post("/sqs/000000000000/orders")
        .header("host", "queues.example:8443")
        .body(Bytes::from_static(b"{}"))
        .expect("a request");
    let signature = Signature { key: &key, region: "eu-west-1", service: "sqs" };
    signature.add_to(&mut request, NOW);
    *request.uri_mut() = path.parse().expect("a path");
    set(&mut request, "host", host);
    for (name, value) in added {
        set(&mut request, name, value);
    }
    request
}

#[test]
fn signatures_are_verified_with_the_headers_of_a_proxy() {
    let whole = "/sqs/000000000000/orders";
    let stripped = "/000000000000/orders";
    for (path, host, added) in [
        (whole, "queues.example:8443", &[][..]),
        (whole, "queues.example", &[("x-forwarded-port", "8443")]),
        (whole, "127.0.0.1:9324", &[("x-forwarded-host", "queues.example:8443, inner")]),
        (
            stripped,
            "127.0.0.1:9324",
            &[("x-forwarded-host", "queues.example"), ("x-forwarded-port", "8443"), ("x-forwarded-prefix", "/sqs/")],
        ),
    ] {
        let request = proxied(path, host, added);
        let found = signer(&request, NOW);
        assert_eq!(found.as_deref(), Ok("key in eu-west-1"), "{host} {added:?}");
        let mut changed = request;
        *changed.body_mut() = Bytes::from_static(b"{ }");
        assert!(signer(&changed, NOW).is_err(), "{host} {added:?}");
    }
    for (path, host, added) in [
        (whole, "queues.example", &[][..]),
        (stripped, "queues.example:8443", &[]),
        (stripped, "queues.example:8443", &[("x-forwarded-prefix", "/other")]),
    ] {
        let refused = signer(&proxied(path, host, added), NOW);
        let refused = refused.expect_err("nobody says what was called");
        assert_matches!(refused, Refusal::Mismatch { .. }, "{refused}");
    }
}

#[test]
fn signatures_are_verified_with_the_public_url() {
    let check = |public_url| {
        let request = proxied("/000000000000/orders", "127.0.0.1:9324", &[]);
        let claim = Claim::read(&request).expect("read").expect("signed");
        let key = claim.signing_key(SECRET);
        claim.check(&key, &request, public_url, "sqs", NOW).is_ok()
    };
    assert!(check(Some("https://queues.example:8443/sqs")));
    assert!(!check(Some("https://queues.example:8443")));
    assert!(!check(None));
}
