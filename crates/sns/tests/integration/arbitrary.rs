//! Arbitrary requests get a response, and never a server error.

use bytes::Bytes;
use http::Request;
use proptest::collection::{btree_map, vec};
use proptest::prelude::*;
use proptest::sample::select;
use zonemq_sns::Operation;

use crate::server::Server;

/// Known and unknown parameters.
const NAMES: [&str; 26] = [
    "AWSAccountId.member.1",
    "ActionName.member.1",
    "AttributeName",
    "AttributeValue",
    "Attributes.entry.1.key",
    "Attributes.entry.1.value",
    "Attributes.entry.99999999999.key",
    "Endpoint",
    "Label",
    "Message",
    "MessageAttributes.entry.1.Name",
    "MessageAttributes.entry.1.Value.BinaryValue",
    "MessageAttributes.entry.1.Value.DataType",
    "MessageAttributes.entry.1.Value.StringValue",
    "MessageDeduplicationId",
    "MessageGroupId",
    "MessageStructure",
    "Name",
    "NextToken",
    "Protocol",
    "PublishBatchRequestEntries.member.1.Id",
    "PublishBatchRequestEntries.member.1.Message",
    "SubscriptionArn",
    "Tags.member.1.Key",
    "Token",
    "TopicArn",
];

/// Valid values, which reach more code than random text does.
const VALUES: [&str; 22] = [
    "arn:aws:sns:us-east-1:000000000000:orders",
    "arn:aws:sns:us-east-1:000000000000:orders.fifo",
    "arn:aws:sns:us-east-1:000000000000:orders:123e4567-e89b-42d3-a456-426614174000",
    "arn:aws:sqs:us-east-1:000000000000:q",
    "Contract",
    "DeliveryPolicy",
    "FilterPolicy",
    "FilterPolicyScope",
    "MessageBody",
    "RedrivePolicy",
    "String",
    "Binary",
    "http",
    "http://user@[::1]:99999/x",
    "http://127.0.0.1:1/",
    "json",
    "orders",
    "orders.fifo",
    "sqs",
    "true",
    r#"{"mode":"enforce","schema":{"properties":{"a":{"pattern":"(a*)*b"}}}}"#,
    r#"{"a":[{"numeric":[">",1e308]}],"$or":[{"a":[null]},{"b":["c"]}]}"#,
];

fn value() -> impl Strategy<Value = String> {
    prop_oneof![
        3 => select(&VALUES[..]).prop_map(str::to_owned),
        1 => any::<String>(),
        1 => r#"[{}\[\]":,a-c0-9$.-]{0,40}"#,
    ]
}

fn request(form: Vec<u8>) -> Request<Bytes> {
    let request = Request::post("/").header("content-type", "application/x-www-form-urlencoded");
    request.body(Bytes::from(form)).expect("a request")
}

proptest! {
    #[test]
    fn random_parameters_never_cause_a_server_error(
        calls in vec((select(Operation::ALL), btree_map(select(&NAMES[..]), value(), 0..8)), 1..12)
    ) {
        let mut server = Server::new();
        for (operation, parameters) in &calls {
            let parameters: Vec<(&str, &str)> =
                parameters.iter().map(|(name, value)| (*name, value.as_str())).collect();
            if let Err((status, code, message)) = server.call(operation.as_str(), &parameters) {
                prop_assert!(status < 500, "{operation} {parameters:?}: {code} {message}");
            }
        }
    }

    #[test]
    fn random_request_bodies_never_cause_a_server_error(form in vec(any::<u8>(), 0..200)) {
        let request = request([b"Version=2010-03-31&Action=Publish&".to_vec(), form].concat());
        if let Err(failure) = zonemq_sns::decode(&request, &zonemq_sqs::Defaults::default(), &zonemq_sqs::Identity::Unverified) {
            let status = failure.into_response("r").status();
            prop_assert!(status.is_client_error(), "{status}");
        }
    }
}
