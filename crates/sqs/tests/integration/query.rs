//! Tests specific to the query protocol: location of parameters and invalid requests.

use bytes::Bytes;
use http::{Method, Request, Response};
use serde_json::{Value, json};
use zonemq_queue::command::{Command, Outcome};
use zonemq_queue::ids::MessageId;
use zonemq_queue::message::SentMessage;
use zonemq_sqs::{OperationName, OutcomeCode};

use crate::server::{decoded, respond};
use crate::wire::set_header;

/// The reply of the state for a single accepted message.
fn accepted() -> Outcome {
    Outcome::Sent(vec![Ok(SentMessage { id: MessageId(1), sequence_number: None })])
}

fn get(uri: &str) -> Request<Bytes> {
    Request::get(uri).header("host", "127.0.0.1:9324").body(Bytes::new()).expect("a request")
}

fn post(uri: &str, form: &'static [u8]) -> Request<Bytes> {
    Request::post(uri)
        .header("host", "127.0.0.1:9324")
        .header("content-type", "application/x-www-form-urlencoded")
        .body(Bytes::from_static(form))
        .expect("a request")
}

fn command(request: &Request<Bytes>) -> Command {
    let mut call = decoded(request).expect("a call");
    call.take_command().expect("a command")
}

fn text(response: &Response<Bytes>) -> &str {
    std::str::from_utf8(response.body()).expect("UTF-8")
}

/// Status, content type and body of an error.
fn refused(request: &Request<Bytes>) -> (u16, String, String) {
    let response = respond(request);
    let content_type = response.headers().get("content-type");
    let content_type = content_type.map_or("", |value| value.to_str().expect("text"));
    (response.status().as_u16(), content_type.to_owned(), text(&response).to_owned())
}

fn error(code: &str, message: &str) -> (u16, String, String) {
    let body = format!(
        "<?xml version=\"1.0\"?>\
         <ErrorResponse xmlns=\"http://queue.amazonaws.com/doc/2012-11-05/\">\
         <Error><Type>Sender</Type><Code>{code}</Code><Message>{message}</Message><Detail/></Error>\
         <RequestId>request-1</RequestId></ErrorResponse>"
    );
    (400, "text/xml".to_owned(), body)
}

#[test]
fn query_parameters_are_read_from_the_body_the_uri_or_both() {
    for request in [
        get("/?Action=PurgeQueue&QueueUrl=http%3A%2F%2Fh%2F000000000000%2Forders"),
        get("/000000000000/orders?Action=PurgeQueue&Version=2012-11-05"),
        get("/queue/000000000000/orders?Action=PurgeQueue"),
        post("/000000000000/orders", b"Action=PurgeQueue"),
        post("/?Action=PurgeQueue", b"QueueUrl=http://h/000000000000/orders"),
    ] {
        let uri = request.uri().clone();
        let Command::PurgeQueue { queue, .. } = command(&request) else {
            panic!("another command: {uri}");
        };
        assert_eq!((&*queue.account, &*queue.name), ("000000000000", "orders"), "{uri}");
    }
}

#[test]
fn the_queue_url_takes_precedence_over_the_path() {
    let uri = "/000000000000/orders?Action=PurgeQueue&QueueUrl=http://h/111111111111/other";
    let Command::PurgeQueue { queue, .. } = command(&get(uri)) else {
        panic!("another command");
    };
    assert_eq!((&*queue.account, &*queue.name), ("111111111111", "other"));
}

#[test]
fn responses_are_xml_with_the_request_id() {
    let request = post("/000000000000/orders", b"Action=SendMessage&MessageBody=a+b%21");
    let mut call = decoded(&request).expect("a call");
    let Some(Command::SendMessages { messages, .. }) = call.take_command() else {
        panic!("another command");
    };
    assert_eq!(messages[0].content.body, "a b!");
    let response = call.answer(Some(Ok(accepted())), "request-1");
    assert_eq!(response.status(), 200);
    assert_eq!(response.headers()["content-type"], "text/xml");
    assert_eq!(response.headers()["x-amzn-requestid"], "request-1");
    assert_eq!(
        text(&response),
        "<?xml version=\"1.0\"?>\
         <SendMessageResponse xmlns=\"http://queue.amazonaws.com/doc/2012-11-05/\">\
         <SendMessageResult>\
         <MD5OfMessageBody>58f1010fb4b905cc69d374dabe4fba88</MD5OfMessageBody>\
         <MessageId>00000000-0000-0000-0000-000000000001</MessageId></SendMessageResult>\
         <ResponseMetadata><RequestId>request-1</RequestId></ResponseMetadata>\
         </SendMessageResponse>"
    );
}

#[test]
fn unknown_action_and_non_queue_action_on_a_queue_url_are_invalid() {
    let invalid = |action: &str| {
        let message = format!("The action {action} is not valid for this endpoint.");
        error("InvalidAction", &message)
    };
    assert_eq!(refused(&get("/?Action=FooBar")), invalid("FooBar"));
    assert_eq!(refused(&post("/", b"Action=sendmessage")), invalid("sendmessage"));
    assert_eq!(refused(&get("/000000000000/q?Action=ListQueues")), invalid("ListQueues"));
    assert_eq!(refused(&get("/000000000000/q?Action=CreateQueue")), invalid("CreateQueue"));
    assert_eq!(refused(&get("/?Action=")), invalid(""));
    assert!(decoded(&get("/?Action=ListQueues")).is_ok());
}

#[test]
fn query_request_without_an_action_is_rejected() {
    let missing = error("MissingAction", "The request must contain the parameter Action.");
    assert_eq!(refused(&post("/", b"Version=2012-11-05")), missing);
    assert_eq!(refused(&post("/", b"")), missing);
}

#[test]
fn requests_that_match_no_protocol_get_unknown_operation_exception() {
    let unknown = (404, String::new(), "<UnknownOperationException/>".to_owned());
    let with = |method: Method, content_type: &'static str| {
        let mut request = post("/?Action=ListQueues", b"Action=ListQueues");
        *request.method_mut() = method;
        set_header(&mut request, "content-type", content_type);
        request
    };
    for request in [
        get("/"),
        get("/000000000000/orders"),
        get("/?Version=2012-11-05"),
        with(Method::POST, "text/plain"),
        with(Method::POST, "application/json"),
        with(Method::PUT, "application/x-www-form-urlencoded"),
        with(Method::DELETE, "application/x-www-form-urlencoded"),
    ] {
        assert_eq!(refused(&request), unknown, "{request:?}");
    }
}

#[test]
fn missing_parameters_are_reported_by_name() {
    assert_eq!(
        refused(&get("/000000000000/q?Action=SendMessage")),
        error("MissingParameter", "The request must contain the parameter MessageBody.",)
    );
}

#[test]
fn clients_that_accept_json_get_json() {
    let mut request = get("/000000000000/q?Action=ListQueues");
    set_header(&mut request, "accept", "application/json");
    let (status, content_type, body) = refused(&request);
    assert_eq!((status, &*content_type), (400, "application/json"));
    let body: Value = serde_json::from_str(&body).expect("JSON");
    assert_eq!(
        body,
        json!({
            "Error": {
                "Code": "InvalidAction",
                "Detail": null,
                "Message": "The action ListQueues is not valid for this endpoint.",
                "Type": "Sender",
            },
            "RequestId": "request-1",
        })
    );
    let mut request = get("/?Action=GetQueueUrl&QueueName=q");
    set_header(&mut request, "accept", "application/json");
    let call = decoded(&request).expect("a call");
    let response = call.answer(Some(Ok(Outcome::Exists)), "request-1");
    let body: Value = serde_json::from_str(text(&response)).expect("JSON");
    assert_eq!(
        body,
        json!({"GetQueueUrlResponse": {
            "GetQueueUrlResult": {"QueueUrl": "http://127.0.0.1:9324/000000000000/q"},
            "ResponseMetadata": {"RequestId": "request-1"},
        }})
    );
}

/// Requests that cannot be parsed, collected from clients and fuzzers.
#[test]
fn malformed_query_requests_are_client_errors() {
    for form in [
        &b"Action=SendMessage&MessageBody=%"[..],
        b"Action=SendMessage&MessageBody=%zz",
        b"Action=SendMessage&MessageBody=%c3",
        b"Action=SendMessage&MessageBody=\xff",
        b"Action=%ff",
        b"Action=SendMessage&MessageBody=m&MessageBody=n",
        b"Action=SendMessage&MessageBody.1=m",
        b"Action=SendMessage&DelaySeconds=ten",
        b"Action=SendMessage&DelaySeconds=",
        b"Action=SendMessage&DelaySeconds=1e3",
        b"Action=SendMessage&MessageAttribute=x",
        b"Action=SendMessage&MessageAttribute.1.Name=x",
        b"Action=SendMessage&MessageAttribute.1.Value.DataType=String",
        b"Action=SendMessage&MessageAttribute.0.Name=x&MessageAttribute.0.Value.DataType=String",
        b"Action=SendMessage&MessageAttribute.99999999999.Name=x",
        b"Action=SendMessage&MessageAttribute.1.Name=x&MessageAttribute.1.Value=y",
        b"Action=SendMessageBatch&SendMessageBatchRequestEntry.1=x",
        b"Action=SendMessageBatch&SendMessageBatchRequestEntry.x.Id=x",
        b"Action=ReceiveMessage&AttributeName..1=All",
        b"Action=ReceiveMessage&MaxNumberOfMessages=99999999999999999999",
        b"Action=TagQueue&Tag.1.Key=a",
        b"Action=TagQueue&Tag.1.Key=a&Tag.1.Value=b&Tag.2.Key=a&Tag.2.Value=c",
    ] {
        let request = post("/000000000000/orders", form);
        let failure = decoded(&request).expect_err("refused");
        let response = failure.into_response("request-1");
        let form = String::from_utf8_lossy(form);
        assert_eq!(response.status(), 400, "{form}");
        assert!(text(&response).contains("<Type>Sender</Type>"), "{form}");
    }
}

#[test]
fn query_protocol_recognizes_every_sqs_operation() {
    for &operation in OperationName::ALL {
        let uri = format!("/?Action={operation}");
        if let Err(failure) = decoded(&get(&uri)) {
            assert_eq!(failure.operation, Some(operation));
            assert_eq!(failure.code(), "MissingParameter", "{operation}");
            let response = failure.into_response("r");
            assert_eq!(response.extensions().get(), Some(&OutcomeCode("MissingParameter")));
        }
    }
}
