//! AWS's test suite for signatures from awslabs/aws-c-auth (Apache-2.0), as included in the crate `aws-sigv4`. Each
//! request is signed both in a header and in its URI.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use bytes::Bytes;
use http::Request;
use serde_json::Value;
use zonemq_signature::{Claim, Refusal, UnixSeconds};

const SECRET: &str = "wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY";
/// 30 August 2015, 12:36.
const SIGNED_AT: UnixSeconds = UnixSeconds(1_440_938_160);
/// Here, the session token is added to the URI after signing. Some services require that, SQS does not.
const OTHER_SERVICE_CASES: (&str, &str) = ("post-sts-header-after", "query");
/// HTTP does not allow spaces in the path.
const INVALID_HTTP_CASES: [&str; 2] = ["get-space-normalized", "get-space-unnormalized"];

fn suite() -> PathBuf {
    let metadata = Command::new(env!("CARGO"))
        .args(["metadata", "--format-version", "1", "--locked"])
        .output()
        .expect("cargo runs");
    let metadata: Value = serde_json::from_slice(&metadata.stdout).expect("it writes JSON");
    let packages = metadata["packages"].as_array().expect("a list");
    let signer = packages.iter().find(|package| package["name"] == "aws-sigv4");
    let manifest = signer.expect("the SDK is built in tests")["manifest_path"].as_str();
    let folder = Path::new(manifest.expect("a path")).parent().expect("a folder");
    folder.join("aws-signing-test-suite/v4")
}

/// Parses a request of the test suite.
fn parsed(text: &str) -> Request<Bytes> {
    // The value of a header may continue on the next line.
    let (head, body) = text.split_once("\n\n").unwrap_or((text, ""));
    let head = head.replace("\n ", " ");
    let mut lines = head.lines();
    let first = lines.next().expect("a first line");
    let (method, rest) = first.split_once(' ').expect("a method");
    let mut request = Request::builder().method(method).uri(rest.trim_suffix(" HTTP/1.1"));
    for line in lines.filter(|line| !line.is_empty()) {
        let (name, value) = line.split_once(':').expect("a header");
        request = request.header(name, value.trim());
    }
    request.body(Bytes::from(body.to_owned())).expect(text)
}

fn check(request: &Request<Bytes>) -> Result<String, Refusal> {
    let claim = Claim::read(request)?.expect("it is signed");
    let key = claim.signing_key(SECRET);
    let signer = claim.check(&key, request, None, "service", SIGNED_AT)?;
    Ok(signer.access_key().to_owned())
}

#[test]
fn requests_of_the_aws_test_suite_are_accepted() {
    let mut taken = 0;
    for case in fs::read_dir(suite()).expect("the suite") {
        let case = case.expect("a folder").path();
        let name = case.file_name().expect("a name").to_string_lossy().into_owned();
        if INVALID_HTTP_CASES.contains(&name.as_str()) {
            continue;
        }
        // Cases that the crate has added lack the data for signing.
        if !case.join("context.json").exists() {
            continue;
        }
        let forms = ["header", "query"].into_iter();
        for form in forms.filter(|form| (name.as_str(), *form) != OTHER_SERVICE_CASES) {
            let Ok(text) = fs::read_to_string(case.join(format!("{form}-signed-request.txt"))) else {
                continue;
            };
            let signer = check(&parsed(&text));
            assert_eq!(signer.as_deref(), Ok("AKIDEXAMPLE"), "{name}, {form}: {text}");
            taken += 1;
        }
    }
    assert!(taken > 70, "{taken}");
}
