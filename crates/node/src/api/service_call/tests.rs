//! Error responses for rejected callers, compared with responses recorded from AWS.

use serde_json::Value;
use zonemq_keys::{AccessKey, Secret};
use zonemq_queue::cluster::access_keys::AccessKeyCommand;
use zonemq_queue::cluster::requester::{Transport, VerifiedIdentity};
use zonemq_queue::command::Batch;
use zonemq_queue::state::State;
use zonemq_queue::testing;
use zonemq_queue::time::Millis;
use zonemq_signature::{Signature, UnixSeconds};

use super::*;
use crate::access::authentication::{check_signature, read_claim, unknown_key, verified_caller};
use crate::policies::authorizer::Authorizer;

const NOW: UnixSeconds = UnixSeconds(1_800_000_000);
const SECRET: &str = "secret";
const OWNER: &str = "111111111111";
const OTHER: &str = "222222222222";
const QUEUE: &str = "http://localhost:9324/111111111111/orders";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Protocol {
    Json,
    Query,
    Sns,
}

/// Error as a client sees it: status, code, JSON's `__type`, and text.
type ExpectedError<'t> = (u16, &'t str, &'t str, String);

fn request(protocol: Protocol, operation: &str, input: &[(&str, &str)]) -> Request<Bytes> {
    let post = Request::post("/").header("host", "localhost:9324");
    let request = if protocol == Protocol::Json {
        let input: serde_json::Map<String, Value> =
            input.iter().map(|(name, value)| ((*name).to_owned(), Value::from(*value))).collect();
        post.header("content-type", "application/x-amz-json-1.0")
            .header("x-amz-target", format!("AmazonSQS.{operation}"))
            .body(Bytes::from(Value::from(input).to_string()))
    } else {
        let input = input.iter().map(|(name, value)| format!("&{name}={value}"));
        let form = format!("Action={operation}{}", input.collect::<String>());
        post.header("content-type", "application/x-www-form-urlencoded").body(Bytes::from(form))
    };
    request.expect("a request")
}

/// The response to a rejected caller.
fn error_parts(protocol: Protocol, response: &Response<Bytes>) -> (u16, String, String, String) {
    let body = std::str::from_utf8(response.body()).expect("text");
    let status = response.status().as_u16();
    if protocol == Protocol::Json {
        let header = response.headers()["x-amzn-query-error"].to_str();
        let code = header.expect("text").strip_suffix(";Sender");
        let body: Value = serde_json::from_str(body).expect("JSON");
        let text = |name: &str| body[name].as_str().unwrap_or_default().to_owned();
        // Placeholders in the recordings.
        let name = if code == Some("AccessDenied") { "Message" } else { "message" };
        let code = code.expect("the sender is at fault").to_owned();
        return (status, code, text("__type"), text(name));
    }
    assert!(body.contains("<Type>Sender</Type>"), "{body}");
    let text = |name: &str| {
        let (_, rest) = body.split_once(&format!("<{name}>")).expect(body);
        let (text, _) = rest.split_once(&format!("</{name}>")).expect(body);
        text.replace("&apos;", "'").replace("&quot;", "\"")
    };
    (status, text("Code"), String::new(), text("Message"))
}

fn check(protocol: Protocol, response: &Response<Bytes>, wanted: &ExpectedError<'_>, what: &str) {
    let (status, code, shape, text) = error_parts(protocol, response);
    let shape = shape.strip_prefix("com.amazon.coral.service#");
    let is_shape = protocol != Protocol::Json || shape == Some(wanted.2);
    assert!(is_shape, "{what}: {shape:?}");
    assert_eq!((status, &*code), (wanted.0, wanted.1), "{what}: {text}");
    assert_eq!(text, wanted.3, "{what}");
}

/// A valid request with a known access key, after this change.
fn refused(protocol: Protocol, change: impl Fn(&mut Request<Bytes>)) -> Response<Bytes> {
    let mut request = request(protocol, "ListQueues", &[]);
    let service = if protocol == Protocol::Sns { "sns" } else { "sqs" };
    let key = AccessKey { id: "key".to_owned(), secret: Secret::new(SECRET.to_owned()) };
    let signature = Signature { key: &key, region: "eu-west-1", service };
    signature.add_to(&mut request, NOW);
    change(&mut request);
    let identified = read_claim(&request, NOW.into()).and_then(|claim| {
        let claim = claim.expect("it is signed");
        if claim.access_key() != "key" {
            return Err(unknown_key());
        }
        let key = claim.signing_key(SECRET);
        check_signature(claim, &key, &request, None, NOW.into())
    });
    let denied = identified.expect_err("refused");
    Failure::denied(&request, denied).into_response("id")
}

fn set(request: &mut Request<Bytes>, name: &'static str, value: &str) {
    let value = value.parse().expect("a header");
    request.headers_mut().insert(name, value);
}

/// Replaces a part of the `Authorization` header.
fn say(request: &mut Request<Bytes>, what: &str, instead: &str) {
    let authorization = request.headers()["authorization"].to_str().expect("text");
    assert!(authorization.contains(what), "{authorization}");
    let authorization = authorization.replacen(what, instead, 1);
    set(request, "authorization", &authorization);
}

/// A change of a valid request, and the resulting error.
type Row = (&'static str, fn(&mut Request<Bytes>), (u16, &'static str, &'static str, &'static str));

const SIGNATURES: [Row; 9] = [
    (
        "too old",
        |request| set(request, "x-amz-date", "20270115T074400Z"),
        (
            403,
            "SignatureDoesNotMatch",
            "InvalidSignatureException",
            "Signature expired: 20270115T074400Z is now earlier than 20270115T074500Z (20270115T080000Z - 15 min.)",
        ),
    ),
    (
        "not yet current",
        |request| set(request, "x-amz-date", "20270115T081600Z"),
        (
            403,
            "SignatureDoesNotMatch",
            "InvalidSignatureException",
            "Signature not yet current: 20270115T081600Z is still later than 20270115T081500Z (20270115T080000Z + \
             15 min.)",
        ),
    ),
    (
        "unknown key",
        |request| say(request, "Credential=key", "Credential=other"),
        (
            403,
            "InvalidClientTokenId",
            "UnrecognizedClientException",
            "The security token included in the request is invalid.",
        ),
    ),
    (
        "parts are missing",
        |request| {
            set(request, "authorization", "AWS4-HMAC-SHA256 Credential=key");
            request.headers_mut().remove("x-amz-date");
        },
        (
            400,
            "IncompleteSignature",
            "IncompleteSignatureException",
            "Authorization header requires 'Signature' parameter. Authorization header requires 'SignedHeaders' \
             parameter. Authorization header requires existence of either a 'X-Amz-Date' or a 'Date' header.",
        ),
    ),
    (
        "parts are missing in a URI",
        |request| {
            request.headers_mut().remove("authorization");
            let uri = "/?X-Amz-Credential=key&X-Amz-Signature=0&X-Amz-Date=20270115T080000Z";
            *request.uri_mut() = uri.parse().expect("a URI");
        },
        (
            400,
            "IncompleteSignature",
            "IncompleteSignatureException",
            "AWS query-string parameters must include 'X-Amz-SignedHeaders'. Re-examine the query-string parameters.",
        ),
    ),
    (
        "malformed",
        |request| set(request, "authorization", "AWS4-HMAC-SHA256 Credential"),
        (
            400,
            "IncompleteSignature",
            "IncompleteSignatureException",
            "'Credential' not a valid key=value pair (missing equal-sign) in Authorization header.",
        ),
    ),
    (
        "no date",
        |request| set(request, "x-amz-date", "today"),
        (
            400,
            "IncompleteSignature",
            "IncompleteSignatureException",
            "Date must be in ISO-8601 'basic format'. Got 'today'. See http://en.wikipedia.org/wiki/ISO_8601",
        ),
    ),
    (
        "another day",
        |request| say(request, "/20270115/", "/20270114/"),
        (
            403,
            "SignatureDoesNotMatch",
            "InvalidSignatureException",
            "Date in Credential scope does not match YYYYMMDD from ISO-8601 version of date from HTTP: '20270114' != \
             '20270115', from '20270115T080000Z'.",
        ),
    ),
    (
        "no region",
        |request| say(request, "/eu-west-1/", "/_/"),
        (403, "SignatureDoesNotMatch", "InvalidSignatureException", "Credential should be scoped to a valid region. "),
    ),
];

#[test]
fn errors_for_invalid_signatures_match_aws() {
    for protocol in [Protocol::Json, Protocol::Query, Protocol::Sns] {
        for (what, change, (status, code, shape, text)) in SIGNATURES {
            let wanted = (status, code, shape, text.to_owned());
            check(protocol, &refused(protocol, change), &wanted, what);
        }
        // With another secret, or changed in transit: the error then includes the string to sign.
        let mismatch = refused(protocol, |request| set(request, "host", "proxy"));
        let (status, code, shape, text) = error_parts(protocol, &mismatch);
        assert_eq!((status, &*code), (403, "SignatureDoesNotMatch"));
        assert!(protocol != Protocol::Json || shape.ends_with("#InvalidSignatureException"));
        let first = "The request signature we calculated does not match the signature you provided. Check your AWS \
                     Secret Access Key and signing method. Consult the service documentation for details.";
        assert_eq!(text.lines().next(), Some(first));
        assert!(text.contains("host:proxy"), "{text}");
    }
}

/// A caller with a verified signature, and an anonymous one.
fn identity(account: &str, name: &str) -> Identity {
    Identity::Signed {
        account: account.to_owned(),
        access_key: "key".to_owned(),
        region: "us-east-1".to_owned(),
        who: VerifiedIdentity::User(name.to_owned()),
    }
}

/// A state in which their access key is valid.
fn state() -> State {
    let key = AccessKeyCommand::Create {
        id: "key".to_owned(),
        user: "somebody".to_owned(),
        account: OWNER.to_owned(),
        sealed_secret: Vec::new(),
    };
    let mut state = State::default();
    let reply = apply(&mut state, Command::AccessKey(Box::new(key)));
    assert!(reply.is_ok());
    state
}

fn apply(state: &mut State, command: Command) -> Reply {
    // A new id each time: a repeated one would get the first reply.
    let batch = Batch { stamp: Millis(1), nonce: 1, requests: vec![testing::request(state.hash(), 1, 0, command)] };
    let reply = state.apply(&batch, &[]).replies.remove(0);
    reply.map(|outcome| outcome.with_contents(Vec::new()))
}

/// Executes a request if its caller is authorized.
fn ask(state: &mut State, request: &Request<Bytes>, who: Identity) -> Response<Bytes> {
    let defaults = Defaults::default();
    let call = decode(request, &defaults, &who);
    let mut call = call.unwrap_or_else(|failure| panic!("{:?}", failure.into_response("id")));
    let command = call.take_command().expect("a command");
    let by = verified_caller(who, Transport::Plain, &defaults).expect("it is known who asks");
    let allowed = Authorizer::default().check(&*state, &by, &command, Millis(1));
    let reply = allowed.and_then(|()| apply(state, command));
    call.answer(Some(reply), "id")
}

#[test]
fn errors_for_missing_permissions_match_aws() {
    let owner = || identity(OWNER, "owner");
    let shut = r#"{"Statement":{"Effect":"Deny","Principal":"*","Action":"sqs:SendMessage"}}"#;
    for protocol in [Protocol::Json, Protocol::Query] {
        let mut state = state();
        let create = request(protocol, "CreateQueue", &[("QueueName", "orders")]);
        assert_eq!(ask(&mut state, &create, owner()).status(), 200);
        let send = [("QueueUrl", QUEUE), ("MessageBody", "m")];
        let send = request(protocol, "SendMessage", &send);
        let denied = |text: &str| (403, "AccessDenied", "AccessDeniedException", text.to_owned());
        let error = ask(&mut state, &send, Identity::Anonymous);
        let wanted = denied("Access to the resource http://localhost:9324/ is denied.");
        check(protocol, &error, &wanted, "nobody has signed");
        let other = ask(&mut state, &send, identity(OTHER, "shop"));
        let wanted = denied(
            "User: arn:aws:iam::222222222222:user/shop is not authorized to perform: sqs:sendmessage on resource: \
             arn:aws:sqs:us-east-1:111111111111:orders because no resource-based policy allows the sqs:sendmessage \
             action",
        );
        check(protocol, &other, &wanted, "no policy allows it");

        let json = request(Protocol::Json, "SetQueueAttributes", &[("QueueUrl", QUEUE), ("Attributes", "")]);
        let (head, _) = json.into_parts();
        let input = serde_json::json!({"QueueUrl": QUEUE, "Attributes": {"Policy": shut}});
        let set = Request::from_parts(head, Bytes::from(input.to_string()));
        assert_eq!(ask(&mut state, &set, owner()).status(), 200);
        let wanted = denied(
            "User: arn:aws:iam::111111111111:user/owner is not authorized to perform: sqs:sendmessage on resource: \
             arn:aws:sqs:us-east-1:111111111111:orders with an explicit deny in a resource-based policy",
        );
        check(protocol, &ask(&mut state, &send, owner()), &wanted, "denied");
    }
    let mut state = state();
    let create = request(Protocol::Sns, "CreateTopic", &[("Name", "orders")]);
    assert_eq!(ask(&mut state, &create, owner()).status(), 200);
    let topic = "arn:aws:sns:us-east-1:111111111111:orders";
    let publish = request(Protocol::Sns, "Publish", &[("TopicArn", topic), ("Message", "m")]);
    let error = ask(&mut state, &publish, Identity::Anonymous);
    let text = "Request is missing Authentication Token".to_owned();
    let wanted = (403, "MissingAuthenticationToken", "", text);
    check(Protocol::Sns, &error, &wanted, "nobody has signed");
    let other = ask(&mut state, &publish, identity(OTHER, "shop"));
    let text = format!(
        "User: arn:aws:iam::222222222222:user/shop is not authorized to perform: SNS:Publish on resource: {topic} \
         because no resource-based policy allows the SNS:Publish action"
    );
    let wanted = (403, "AuthorizationError", "", text);
    check(Protocol::Sns, &other, &wanted, "no policy allows it");
}
