//! FIFO topics: the same order in all queues, without duplicates.

use serde_json::Value;

use crate::server::Server;

const FIFO: &str = "arn:aws:sns:us-east-1:000000000000:orders.fifo";

fn fifo_attributes(content_based: &str) -> [(&str, &str); 5] {
    [
        ("Name", "orders.fifo"),
        ("Attributes.entry.1.key", "FifoTopic"),
        ("Attributes.entry.1.value", "true"),
        ("Attributes.entry.2.key", "ContentBasedDeduplication"),
        ("Attributes.entry.2.value", content_based),
    ]
}

/// Publishes to the FIFO topic, and returns the message id and the sequence number.
fn publish_in_order(server: &mut Server, message: &str, group: &str, id: Option<&str>) -> String {
    let mut publish = vec![("TopicArn", FIFO), ("Message", message), ("MessageGroupId", group)];
    publish.extend(id.map(|id| ("MessageDeduplicationId", id)));
    server.ok("Publish", &publish)
}

#[test]
fn fifo_topics_keep_order_and_deduplicate() {
    let mut server = Server::new();
    server.ok("CreateTopic", &fifo_attributes("true"));
    let raw = [("RawMessageDelivery", "true")];
    for (queue, attributes) in [("a.fifo", &raw[..]), ("b.fifo", &[]), ("plain", &raw)] {
        let queue = server.queue(queue);
        server.subscribe(FIFO, "sqs", &queue, attributes);
    }
    let first = publish_in_order(&mut server, "one", "g", None);
    assert!(first.contains(" SequenceNumber=10000000000000000000"), "{first}");
    server.logged.restore_from_snapshot();
    // The topic deduplicates across groups, and for queues without deduplication.
    assert_eq!(publish_in_order(&mut server, "one", "another", None), first);
    publish_in_order(&mut server, "two", "g", None);
    publish_in_order(&mut server, "one", "g", Some("2"));
    assert_eq!(server.bodies("plain"), ["one", "two", "one"]);
    let received = server.receive("a.fifo");
    let response = received.iter().map(|message| {
        let attributes = &message["Attributes"];
        let text = |name: &str| attributes[name].as_str().expect(name).to_owned();
        let body = message["Body"].as_str().expect("a body").to_owned();
        (body, text("MessageGroupId"), text("MessageDeduplicationId"))
    });
    let hash = |of: &str| match of {
        "one" => "7692c3ad3540bb803c020b3aee66cd8887123234ea0c6e7143c0add73ff431ed",
        _ => "3fc4ccfe745870e2c0d99f71f30ff0656c8dedd41cc1d7d3d376b0dbe685e2f3",
    };
    let expected = [("one", hash("one")), ("two", hash("two")), ("one", "2")];
    let expected = expected.map(|(body, id)| (body.to_owned(), "g".to_owned(), id.to_owned()));
    assert_eq!(response.collect::<Vec<_>>(), expected);
    let in_envelopes = server.receive("b.fifo");
    assert_eq!(in_envelopes[0]["Attributes"]["MessageDeduplicationId"], hash("one"));
    let envelope = in_envelopes[0]["Body"].as_str().expect("text");
    let envelope: Value = serde_json::from_str(envelope).expect("JSON");
    assert!(first.ends_with(envelope["SequenceNumber"].as_str().expect("a number")));
    assert_eq!((envelope.get("Signature"), envelope.get("SigningCertURL")), (None, None));
    let plain = &server.receive("plain");
    assert_eq!(plain.len(), 0, "all are in flight");
}

#[test]
fn fifo_topics_accept_true_in_any_case_and_an_archive_policy() {
    let mut server = Server::new();
    let mut attributes = fifo_attributes("True");
    attributes[2].1 = "True";
    server.ok("CreateTopic", &attributes);
    let set = |name, value| [("TopicArn", FIFO), ("AttributeName", name), ("AttributeValue", value)];
    server.defaults.is_for_development = true;
    // The forms that CloudFormation, SDKs and Terraform write.
    for policy in [r#"{"MessageRetentionPeriod":30}"#, r#"{"MessageRetentionPeriod":"365"}"#] {
        server.ok("SetTopicAttributes", &set("ArchivePolicy", policy));
        let response = server.ok("GetTopicAttributes", &[("TopicArn", FIFO)]);
        for expected in ["key=ContentBasedDeduplication value=true", &format!("key=ArchivePolicy value={policy}")] {
            assert!(response.contains(expected), "{response}");
        }
    }
    for wrong in ["30", "{", r#"{"MessageRetentionPeriod":366}"#, r#"{"Days":1}"#] {
        let refused = server.call("SetTopicAttributes", &set("ArchivePolicy", wrong));
        let (_, _, why) = refused.expect_err(wrong);
        assert!(why.starts_with("Invalid parameter: ArchivePolicy Reason: "), "{why}");
    }
    for none in ["{}", ""] {
        server.ok("SetTopicAttributes", &set("ArchivePolicy", none));
    }
    let response = server.ok("GetTopicAttributes", &[("TopicArn", FIFO)]);
    assert!(!response.contains("ArchivePolicy"), "{response}");
}

#[test]
fn fifo_topics_report_missing_parameters() {
    let mut server = Server::new();
    for name in ["orders.fifo", "orders"] {
        let is_fifo = if name == "orders" { "true" } else { "false" };
        let attributes =
            [("Name", name), ("Attributes.entry.1.key", "FifoTopic"), ("Attributes.entry.1.value", is_fifo)];
        let why = (400, "InvalidParameter", "Invalid parameter: Topic Name");
        server.refuses("CreateTopic", &attributes, why);
    }
    for _ in 0..2 {
        server.ok("CreateTopic", &fifo_attributes("false"));
        server.ok("CreateTopic", &fifo_attributes("false")[..3]);
    }
    let response = server.ok("GetTopicAttributes", &[("TopicArn", FIFO)]);
    for expected in ["key=FifoTopic value=true", "key=ContentBasedDeduplication value=false"] {
        assert!(response.contains(expected), "{response}");
    }
    let publish = [("TopicArn", FIFO), ("Message", "m"), ("MessageGroupId", "g")];
    let no_group = "Invalid parameter: The MessageGroupId parameter is required for FIFO topics";
    server.refuses("Publish", &publish[..2], (400, "InvalidParameter", no_group));
    let no_id = "Invalid parameter: The topic should either have ContentBasedDeduplication enabled or \
                 MessageDeduplicationId provided explicitly";
    server.refuses("Publish", &publish, (400, "InvalidParameter", no_id));
}
