//! Accounts, regions and queue URLs, in the forms that clients use.

use bytes::Bytes;
use http::Request;
use serde_json::{Value, json};
use zonemq_queue::cluster::requester::{Transport, VerifiedIdentity};
use zonemq_queue::command::{Command, Outcome};
use zonemq_queue::ids::QueueKey;
use zonemq_sqs::{Defaults, Identity, decode, is_certainly_sqs_request};

use crate::json;
use crate::server::{decoded, over_both};
use crate::wire::{Protocol, request, set_header};

fn key(account: &str, region: &str, name: &str) -> QueueKey {
    QueueKey { account: account.to_owned(), region: region.to_owned(), name: name.to_owned() }
}

/// The queue to which a request refers.
fn asked_for(request: &Request<Bytes>) -> QueueKey {
    let mut call = decoded(request).expect("a call");
    match call.take_command().expect("a command") {
        Command::SendMessages { queue, .. }
        | Command::PurgeQueue { queue, .. }
        | Command::CreateQueue { queue, .. } => queue,
        other => panic!("{other:?}"),
    }
}

/// The queue that a caller with this Authorization header creates.
fn created(authorization: &str) -> QueueKey {
    let mut create = request(Protocol::Json, "CreateQueue", &json!({"QueueName": "q"}));
    set_header(&mut create, "authorization", authorization);
    asked_for(&create)
}

fn get(uri: &str) -> Request<Bytes> {
    let request = Request::get(uri).header("host", "h:9324");
    request.body(Bytes::new()).expect("a request")
}

#[test]
fn request_region_is_taken_from_the_credential_scope() {
    assert_eq!(
        created(
            "AWS4-HMAC-SHA256 Credential=test/20260101/eu-west-3/sqs/aws4_request, \
             SignedHeaders=host;x-amz-date, Signature=00"
        ),
        key("000000000000", "eu-west-3", "q")
    );
}

#[test]
fn twelve_digit_access_key_is_used_as_the_account_id() {
    assert_eq!(
        created("AWS4-HMAC-SHA256 Credential=123456789012/20260101/us-west-2/sqs/aws4_request"),
        key("123456789012", "us-west-2", "q")
    );
    for access_key in ["12345678901", "1234567890123", "12345678901a", "AKIDEXAMPLE"] {
        let scope = format!("Credential={access_key}/20260101/us-west-2/sqs/aws4_request");
        assert_eq!(created(&scope).account, "000000000000");
    }
}

#[test]
fn unreadable_credentials_are_ignored() {
    for authorization in [
        "",
        "Basic dXNlcjpwYXNz",
        "AWS4-HMAC-SHA256 Credential=",
        "AWS4-HMAC-SHA256 Credential=a/b/c",
        "AWS4-HMAC-SHA256 Credential=a/20260101/us east/sqs/aws4_request",
        "AWS4-HMAC-SHA256 Credential=123456789012/20260101//sqs/aws4_request",
        "AWS4-ECDSA-P256-SHA256 Credential=test/20260101/sqs/aws4_request",
    ] {
        let queue = created(authorization);
        assert_eq!(queue, key("000000000000", "us-east-1", "q"), "{authorization}");
    }
}

#[test]
fn queue_urls_work_with_any_host() {
    for url in [
        "http://127.0.0.1:9324/123456789012/orders",
        "https://sqs.eu-west-1.amazonaws.com/123456789012/orders",
        "http://proxy/deep/er/123456789012/orders",
    ] {
        let expected = key("123456789012", "us-east-1", "orders");
        assert_eq!(asked_for(&request(Protocol::Json, "PurgeQueue", &json!({"QueueUrl": url}))), expected);
    }
}

/// An Authorization header for this region.
fn scope_of(region: &str) -> String {
    format!("AWS4-HMAC-SHA256 Credential=a/20261220/{region}/sqs/aws4_request")
}

#[test]
fn queue_urls_have_the_path_of_aws_in_every_region_and_may_name_the_region() {
    over_both(|server| {
        let mut ask = |operation: &str, input: &Value, region: Option<&str>| {
            let mut asked = request(server.protocol, operation, input);
            match region {
                Some(region) => set_header(&mut asked, "authorization", &scope_of(region)),
                None => drop(asked.headers_mut().remove("authorization")),
            }
            server.send(operation, &asked).expect(operation)
        };
        let queue = json!({"QueueName": "orders"});
        let urls = ["us-east-1", "eu-west-1"].map(|region| {
            let returned = ask("CreateQueue", &queue, Some(region))["QueueUrl"].take();
            assert_eq!(ask("GetQueueUrl", &queue, Some(region))["QueueUrl"], returned);
            let listed = ask("ListQueues", &json!({}), Some(region));
            assert_eq!(listed["QueueUrls"], json!([returned]));
            returned
        });
        let [here, elsewhere] = &urls;
        assert_eq!(here, elsewhere);
        let url = here.as_str().expect("text");
        let endpoint = url.strip_suffix("/000000000000/orders").expect("as in AWS");
        assert_eq!(endpoint.matches('/').count(), 2, "{url}");
        let with_region = format!("{endpoint}/queue/eu-west-1/000000000000/orders");
        let message = json!({"QueueUrl": with_region, "MessageBody": "m"});
        ask("SendMessage", &message, None);
        for (url, region, count) in [(here, "us-east-1", 0), (elsewhere, "eu-west-1", 1)] {
            let received = ask("ReceiveMessage", &json!({"QueueUrl": url}), Some(region));
            let messages = received["Messages"].as_array().map_or(0, Vec::len);
            assert_eq!(messages, count, "{url}");
        }
    });
}

#[test]
fn region_in_a_queue_url_wins_unless_signatures_are_required() {
    let signed = Identity::Signed {
        account: "000000000000".to_owned(),
        access_key: "k".to_owned(),
        region: "us-west-1".to_owned(),
        who: VerifiedIdentity::Root,
    };
    for (host, path) in [
        ("sqs.eu-west-2.localhost.localstack.cloud:4566", "/000000000000/orders"),
        ("eu-west-2.queue.localhost.localstack.cloud:4566", "/000000000000/orders"),
        ("sqs.eu-west-2.localstack:4566", "/000000000000/orders"),
        ("localhost:4566", "/queue/eu-west-2/000000000000/orders"),
    ] {
        let in_body = request(Protocol::Json, "PurgeQueue", &json!({"QueueUrl": format!("http://{host}{path}")}));
        let mut at_url = get(&format!("{path}?Action=PurgeQueue"));
        set_header(&mut at_url, "host", host);
        for mut purge in [in_body, at_url] {
            set_header(
                &mut purge,
                "authorization",
                "AWS4-HMAC-SHA256 Credential=k/20260101/us-west-1/sqs/aws4_request",
            );
            assert_eq!(asked_for(&purge).region, "eu-west-2", "{host}{path}");
            let verified = decode(&purge, &Defaults::default(), &signed).expect("a call");
            assert_eq!(verified.command().and_then(Command::queue).expect("a queue").region, "us-west-1");
        }
    }
}

#[test]
fn path_prefixes_of_proxies_are_not_regions() {
    for path in ["/queue/prod", "/queue/eu-west", "/queue/1", "/queue"] {
        let url = format!("https://queues.example{path}/000000000000/orders");
        let mut purge = request(Protocol::Query, "PurgeQueue", &json!({"QueueUrl": url}));
        purge.headers_mut().remove("authorization");
        assert_eq!(asked_for(&purge).region, "us-east-1", "{path}");
    }
}

#[test]
fn invalid_queue_urls_are_reported_as_missing_queues() {
    let too_long = format!("http://h/123456789012/{}", "x".repeat(81));
    over_both(|server| {
        for url in [
            "123456789012/orders",
            "/123456789012/orders",
            "ftp://h/123456789012/orders",
            "http://h",
            "http://h/",
            "http://h/orders",
            "http://h/queue/orders",
            "http://",
            "http://h/123456789012/with%20space",
            "http://h/123456789012/a.b",
            &too_long,
        ] {
            let refused = server.refused("PurgeQueue", &json!({"QueueUrl": url}));
            let code = "AWS.SimpleQueueService.NonExistentQueue";
            assert_eq!((refused.status, &*refused.code), (400, code), "{url}");
        }
    });
}

#[test]
fn queue_urls_of_emulators_are_accepted_only_by_test_servers() {
    let for_tests = Defaults { is_for_tests: true, ..Defaults::default() };
    let in_body = |url| request(Protocol::Json, "PurgeQueue", &json!({"QueueUrl": url}));
    for asked in [
        in_body("http://h:9324/queue/orders"),
        in_body("http://h:9324/orders/"),
        in_body("http://h:9324/context/account1/orders"),
        in_body("h:9324/queue/orders"),
        in_body("/queue/orders"),
        get("/queue/orders?Action=PurgeQueue"),
    ] {
        let call = decode(&asked, &for_tests, &Identity::Unverified).expect("a call");
        let queue = call.command().and_then(Command::queue);
        assert_eq!(queue, Some(&key("000000000000", "us-east-1", "orders")));
        let strict = decoded(&asked);
        assert!(strict.is_err(), "{asked:?}");
    }
}

#[test]
fn without_a_queue_url_the_path_names_the_queue() {
    let at = |path: &str, body: &str| {
        let mut request = json::request("PurgeQueue", body.to_owned());
        *request.uri_mut() = path.parse().expect("a path");
        request
    };
    let in_path = key("123456789012", "us-east-1", "orders");
    assert_eq!(asked_for(&at("/123456789012/orders", "{}")), in_path);
    assert_eq!(asked_for(&at("/123456789012/orders?x=y", "")), in_path);
    let body = r#"{"QueueUrl":"http://h/000000000000/other"}"#;
    let in_body = key("000000000000", "us-east-1", "other");
    assert_eq!(asked_for(&at("/123456789012/orders", body)), in_body);
}

#[test]
fn queue_urls_may_end_with_a_slash() {
    let sent = get("/000000000000/q/?Action=SendMessage&MessageBody=hi");
    assert_eq!(asked_for(&sent).name, "q");
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        server.ok("PurgeQueue", &json!({"QueueUrl": format!("{queue}/")}));
    });
}

#[test]
fn the_content_type_selects_the_protocol() {
    let mut form = request(Protocol::Query, "PurgeQueue", &json!({"QueueUrl": "q"}));
    set_header(&mut form, "x-amz-target", "AmazonSQSv20121105.PurgeQueue");
    assert_eq!(asked_for(&form).name, "q");
}

#[test]
fn the_region_of_a_presigned_url_is_read() {
    let uri = "/000000000000/q?Action=PurgeQueue&X-Amz-Credential=AKIA%2F20261220%2Feu-north-1%2Fsqs%2F\
               aws4_request&X-Amz-Signature=0";
    assert_eq!(asked_for(&get(uri)).region, "eu-north-1");
}

/// The URL of a queue that is created with these headers.
fn queue_url(defaults: &Defaults, headers: &[(&'static str, &str)]) -> String {
    let mut create = request(Protocol::Json, "CreateQueue", &json!({"QueueName": "q"}));
    for (name, value) in headers {
        set_header(&mut create, name, value);
    }
    returned_url(&create, defaults)
}

fn returned_url(create: &Request<Bytes>, defaults: &Defaults) -> String {
    let call = decode(create, defaults, &Identity::Unverified).expect("a call");
    let response = call.answer(Some(Ok(Outcome::Exists)), "request-1");
    let returned: Value = serde_json::from_slice(response.body()).expect("JSON");
    let url = returned["QueueUrl"].as_str().expect("a URL");
    let endpoint = url.strip_suffix("/000000000000/q");
    endpoint.expect("the queue's account and name").to_owned()
}

#[test]
fn queue_urls_start_with_the_address_that_the_caller_used() {
    let node = Defaults { address: Some(([10, 0, 0, 1], 9324).into()), ..Defaults::default() };
    for (headers, expected) in [
        (&[("host", "queues.example")][..], "http://queues.example"),
        (&[("host", "localhost:9999")], "http://localhost:9999"),
        // Older clients for Perl and Ruby omit the port.
        (&[("host", "localhost")], "http://localhost:9324"),
        (&[("host", "127.0.0.1")], "http://127.0.0.1:9324"),
        (&[("host", "[::1]")], "http://[::1]:9324"),
        (&[("host", "10.0.0.1")], "http://10.0.0.1:9324"),
        (&[("host", "10.0.0.2")], "http://10.0.0.2"),
        (&[("host", "queues.example"), ("x-forwarded-proto", "https")], "https://queues.example"),
        (
            &[
                ("host", "10.0.0.1:9324"),
                ("x-forwarded-proto", "https, http"),
                ("x-forwarded-host", "queues.example, inner"),
            ],
            "https://queues.example",
        ),
    ] {
        assert_eq!(queue_url(&node, headers), expected, "{headers:?}");
    }
    let named = Defaults { public_url: Some("https://queues.example/sqs".to_owned()), ..node };
    let url = queue_url(&named, &[("host", "10.0.0.1:9324")]);
    assert_eq!(url, "https://queues.example/sqs");
}

#[test]
fn queue_urls_keep_the_scheme() {
    let mut create = request(Protocol::Json, "CreateQueue", &json!({"QueueName": "q"}));
    create.extensions_mut().insert(Transport::Tls);
    set_header(&mut create, "host", "queues.example:9324");
    let url = returned_url(&create, &Defaults::default());
    assert_eq!(url, "https://queues.example:9324");
}

#[test]
fn messages_keep_the_trace_header_of_their_request() {
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        let trace = "Root=1-5759e988-bd862e3fe1be46a994272793;Sampled=1";
        let own = json!({"AWSTraceHeader": {"DataType": "String", "StringValue": "Root=own"}});
        for (attributes, returned) in [(json!({}), trace), (own, "Root=own")] {
            let input = json!({
                "QueueUrl": queue, "MessageBody": "m", "MessageSystemAttributes": attributes,
            });
            let mut send = request(server.protocol, "SendMessage", &input);
            set_header(&mut send, "x-amzn-trace-id", trace);
            server.send("SendMessage", &send).expect("sent");
            let asked = json!({"AttributeNames": ["AWSTraceHeader"]});
            let received = server.receive(&queue, &asked);
            assert_eq!(received[0]["Attributes"]["AWSTraceHeader"], returned);
        }
    });
}

#[test]
fn a_request_is_certainly_for_sqs_only_if_target_path_and_signature_agree() {
    let is_certain = |target: &str, path: &str, service: &str| {
        let scope = format!("key/20260101/eu-west-1/{service}/aws4_request");
        let signature = format!("AWS4-HMAC-SHA256 Credential={scope}, SignedHeaders=host");
        let request = Request::post(path).header("x-amz-target", target).header("authorization", signature);
        is_certainly_sqs_request(&request.body(Bytes::new()).expect("a request"))
    };
    assert!(is_certain("AmazonSQS.SendMessage", "/", "sqs"));
    assert!(!is_certain("AmazonSQS.SendMessage", "/", "sns"));
    assert!(!is_certain("AmazonSQS.SendMessage", "/service/x", "sqs"));
    assert!(!is_certain("GraniteServiceVersion20100801.X", "/", "sqs"));
}
