//! Topics, published messages and errors.

use serde_json::{Value, json};

use crate::server::{TOPIC, server_with_a_topic};

#[test]
fn a_publish_reaches_all_queues_raw_or_in_an_envelope() {
    let mut server = server_with_a_topic();
    let subscription = server.subscribed("told", &[]);
    server.subscribed("raw", &[("RawMessageDelivery", "True")]);
    let publish = [
        ("TopicArn", TOPIC),
        ("Message", "caf\u{e9} & <more>"),
        ("Subject", "an order"),
        ("MessageAttributes.entry.1.Name", "price"),
        ("MessageAttributes.entry.1.Value.DataType", "Number"),
        ("MessageAttributes.entry.1.Value.StringValue", "12"),
    ];
    let published = server.ok("Publish", &publish);
    let state = &server.logged.state;
    let contents: std::collections::BTreeSet<_> = state.content_locations().collect();
    assert_eq!((state.messages(), contents.len()), (2, 1));
    // The resulting state must survive a snapshot.
    server.logged.restore_from_snapshot();
    let raw = server.receive("raw");
    assert_eq!(raw.len(), 1);
    assert_eq!(raw[0]["Body"], "caf\u{e9} & <more>");
    assert_eq!(raw[0]["MessageAttributes"]["price"]["StringValue"], "12");
    let response = server.receive("told");
    assert_eq!(response.len(), 1);
    assert_eq!(response[0].get("MessageAttributes"), None);
    assert_ne!(response[0]["MessageId"], raw[0]["MessageId"]);
    let envelope = response[0]["Body"].as_str().expect("text");
    let names = ["\"Type\"", "\"MessageId\"", "\"TopicArn\"", "\"Subject\"", "\"Message\":", "\"Timestamp\""];
    assert!(names.map(|name| envelope.find(name)).is_sorted(), "{envelope}");
    let envelope: Value = serde_json::from_str(envelope).expect("JSON");
    assert_eq!(published, format!("MessageId={}", envelope["MessageId"].as_str().expect("text")));
    assert_eq!(envelope["Message"], "caf\u{e9} & <more>");
    assert_eq!(envelope["Subject"], "an order");
    assert_eq!(envelope["TopicArn"], TOPIC);
    assert_eq!(envelope["Timestamp"], "2023-11-14T22:13:20.000Z");
    // There is no signing key.
    assert_eq!(envelope["Signature"], "");
    let certificate = "https://sns.us-east-1.amazonaws.com/SimpleNotificationService.pem";
    assert_eq!(envelope["SigningCertURL"], certificate);
    assert_eq!(envelope["MessageAttributes"], json!({"price": {"Type": "Number", "Value": "12"}}));
    let unsubscribe = format!("http://zonemq.test/?Action=Unsubscribe&SubscriptionArn={subscription}");
    assert_eq!(envelope["UnsubscribeURL"], unsubscribe);
}

#[test]
fn a_subject_has_up_to_a_hundred_characters() {
    let mut server = server_with_a_topic();
    let publish = |subject| [("TopicArn", TOPIC), ("Message", "m"), ("Subject", subject)];
    let longest = "\u{e9}".repeat(100);
    let longer = "x".repeat(101);
    server.ok("Publish", &publish(&longest));
    let refused = (400, "InvalidParameter", "Invalid parameter: Subject");
    server.refuses("Publish", &publish(&longer), refused);
}

#[test]
fn batches_return_a_result_for_each_entry() {
    let mut server = server_with_a_topic();
    server.subscribed("q", &[("RawMessageDelivery", "true")]);
    let entry = |number: usize, member: &str| format!("PublishBatchRequestEntries.member.{number}.{member}");
    let names = [entry(1, "Id"), entry(1, "Message"), entry(2, "Id"), entry(2, "Message")];
    let batch = |ids: [&'static str; 2]| {
        let values = [ids[0], "one", ids[1], "two"];
        let pairs = names.iter().map(String::as_str).zip(values);
        [("TopicArn", TOPIC)].into_iter().chain(pairs).collect::<Vec<_>>()
    };
    let response = server.ok("PublishBatch", &batch(["a", "b"]));
    assert!(response.starts_with("Successful=[member=[Id=a MessageId="), "{response}");
    assert!(response.ends_with("Failed="), "{response}");
    assert_eq!(server.bodies("q"), ["one", "two"]);
    let twice = "Two or more batch entries in the request have the same Id.";
    server.refuses("PublishBatch", &batch(["a", "a"]), (400, "BatchEntryIdsNotDistinct", twice));
}

#[test]
fn topic_permissions_are_stored_as_policy_statements() {
    let mut server = server_with_a_topic();
    let add = [
        ("TopicArn", TOPIC),
        ("Label", "partner"),
        ("AWSAccountId.member.1", "111111111111"),
        ("ActionName.member.1", "Publish"),
    ];
    server.ok("AddPermission", &add);
    let response = server.ok("GetTopicAttributes", &[("TopicArn", TOPIC)]);
    for expected in ["__default_statement_ID", "arn:aws:iam::111111111111:root"] {
        assert!(response.contains(expected), "{response}");
    }
    let why = "Invalid parameter: Statement already exists";
    server.refuses("AddPermission", &add, (400, "InvalidParameter", why));
    for _ in 0..2 {
        server.ok("RemovePermission", &add[..2]);
    }
    let response = server.ok("GetTopicAttributes", &[("TopicArn", TOPIC)]);
    assert!(!response.contains("111111111111"), "{response}");
}

#[test]
fn oversized_and_missing_values_are_rejected() {
    let mut server = server_with_a_topic();
    let long = "x".repeat(262_145);
    let publish = [("TopicArn", TOPIC), ("Message", long.as_str())];
    let why = "Invalid parameter: Message too long";
    server.refuses("Publish", &publish, (400, "InvalidParameter", why));
    let batch = [
        ("TopicArn", TOPIC),
        ("PublishBatchRequestEntries.member.1.Id", "a"),
        ("PublishBatchRequestEntries.member.1.Message", &long),
    ];
    let why = "The length of all the messages put together is more than the limit.";
    server.refuses("PublishBatch", &batch, (400, "BatchRequestTooLong", why));
    let larger = [("TopicArn", TOPIC), ("AttributeName", "MaximumMessageSize"), ("AttributeValue", "262145")];
    server.ok("SetTopicAttributes", &larger);
    server.ok("Publish", &publish);
    let text =
        "The operation CreatePlatformEndpoint is not supported. See docs/events.md for the supported features of SNS.";
    server.refuses("CreatePlatformEndpoint", &[], (400, "InvalidAction", text));
}

#[test]
fn tag_and_tag_key_lists_are_required_but_may_be_empty() {
    let mut server = server_with_a_topic();
    for (operation, list, path) in [("TagResource", "Tags", "tags"), ("UntagResource", "TagKeys", "tagKeys")] {
        let message = format!(
            "1 validation error detected: Value null at '{path}' failed to satisfy constraint: Member must not be null"
        );
        server.refuses(operation, &[("ResourceArn", TOPIC)], (400, "ValidationError", &message));
        server.ok(operation, &[("ResourceArn", TOPIC), (list, "")]);
    }
}

#[test]
fn unknown_attribute_of_a_new_topic_or_subscription_is_named() {
    let mut server = server_with_a_topic();
    let subscription = [("TopicArn", TOPIC), ("Protocol", "http"), ("Endpoint", "http://localhost/")];
    for (operation, input, name) in [
        ("CreateTopic", &[("Name", "new")][..], "Colour"),
        ("CreateTopic", &[("Name", "new")], "FifoThroughputScope"),
        ("Subscribe", &subscription, "RawDelivery"),
    ] {
        let attribute = [("Attributes.entry.1.key", name), ("Attributes.entry.1.value", "true")];
        let why = format!("Invalid parameter: Attributes Reason: Unknown attribute {name}");
        let input = [input, &attribute].concat();
        server.refuses(operation, &input, (400, "InvalidParameter", &why));
    }
}

#[test]
fn tag_keys_of_topics_cannot_have_the_reserved_prefix() {
    let mut server = server_with_a_topic();
    let message = "Invalid parameter: Tags Reason: Caller is an end user and not allowed to mutate system tags";
    for (operation, resource) in [("TagResource", ("ResourceArn", TOPIC)), ("CreateTopic", ("Name", "new"))] {
        for key in ["aws:team", "AWS:team"] {
            let input = [resource, ("Tags.member.1.Key", key), ("Tags.member.1.Value", "shop")];
            server.refuses(operation, &input, (400, "InvalidParameter", message));
        }
    }
}

#[test]
fn long_error_messages_of_sns_are_shortened() {
    let protocol = "\"".repeat(100_000);
    let refused = server_with_a_topic().call("Subscribe", &[("TopicArn", TOPIC), ("Protocol", &protocol)]);
    let (_, _, message) = refused.expect_err("no such protocol");
    assert!(message.contains("does not support this protocol") && message.len() <= 1_024, "{} bytes", message.len());
}
