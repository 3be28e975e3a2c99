//! Subscriptions: filters, delivery formats, dead letters and confirmation.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use zonemq_queue::testing;

use crate::server::{Server, TOPIC, server_with_a_topic};

#[test]
fn queues_receive_messages_that_match_their_filter() {
    let mut server = server_with_a_topic();
    server.subscribed("all", &[("RawMessageDelivery", "true")]);
    let by_attribute = [("RawMessageDelivery", "true"), ("FilterPolicy", r#"{"store":["london"]}"#)];
    server.subscribed("london", &by_attribute);
    let by_body = [
        ("RawMessageDelivery", "true"),
        ("FilterPolicyScope", "MessageBody"),
        ("FilterPolicy", r#"{"price":[{"numeric":[">",100]}]}"#),
    ];
    let dear = server.subscribed("dear", &by_body);
    for (store, body) in [("london", r#"{"price":5}"#), ("paris", r#"{"price":500}"#)] {
        server.ok(
            "Publish",
            &[
                ("TopicArn", TOPIC),
                ("Message", body),
                ("MessageAttributes.entry.1.Name", "store"),
                ("MessageAttributes.entry.1.Value.DataType", "String"),
                ("MessageAttributes.entry.1.Value.StringValue", store),
            ],
        );
    }
    server.logged.restore_from_snapshot();
    assert_eq!(server.bodies("all").len(), 2);
    assert_eq!(server.bodies("london"), [r#"{"price":5}"#]);
    assert_eq!(server.bodies("dear"), [r#"{"price":500}"#]);
    let response = server.ok("GetSubscriptionAttributes", &[("SubscriptionArn", &dear)]);
    for expected in ["key=PendingConfirmation value=false", "key=FilterPolicyScope value=MessageBody"] {
        assert!(response.contains(expected), "{response}");
    }
    let nested = [
        ("SubscriptionArn", dear.as_str()),
        ("AttributeName", "FilterPolicy"),
        ("AttributeValue", r#"{"a":{"b":["c"]}}"#),
    ];
    server.ok("SetSubscriptionAttributes", &nested);
    let scope = [
        ("SubscriptionArn", dear.as_str()),
        ("AttributeName", "FilterPolicyScope"),
        ("AttributeValue", "MessageAttributes"),
    ];
    let why = "Invalid parameter: Filter policy scope MessageAttributes does not support nested filter policy";
    server.refuses("SetSubscriptionAttributes", &scope, (400, "InvalidParameter", why));
}

#[test]
fn messages_without_attributes_match_no_attribute_filter() {
    let mut server = server_with_a_topic();
    let filter = [("RawMessageDelivery", "true"), ("FilterPolicy", r#"{"store":[{"exists":false}]}"#)];
    server.subscribed("q", &filter);
    let plain = [("TopicArn", TOPIC), ("Message", "plain")];
    server.ok("Publish", &plain);
    let with_another = [
        ("TopicArn", TOPIC),
        ("Message", "with another"),
        ("MessageAttributes.entry.1.Name", "price"),
        ("MessageAttributes.entry.1.Value.DataType", "Number"),
        ("MessageAttributes.entry.1.Value.StringValue", "5"),
    ];
    server.ok("Publish", &with_another);
    assert_eq!(server.bodies("q"), ["with another"]);
}

#[test]
fn creating_and_deleting_topics_and_subscriptions_is_idempotent() {
    let mut server = server_with_a_topic();
    server.ok("CreateTopic", &[("Name", "orders")]);
    let first = server.subscribed("q", &[("RawMessageDelivery", "false")]);
    // Subscribing again without attributes changes nothing.
    assert_eq!(server.subscribed("q", &[]), first);
    let listed = server.ok("ListSubscriptionsByTopic", &[("TopicArn", TOPIC)]);
    assert!(listed.contains(&first), "{listed}");
    assert_eq!(server.ok("ListSubscriptions", &[]), listed);
    assert_eq!(server.ok("ListTopics", &[]), format!("Topics=[member=[TopicArn={TOPIC}]]"));
    for _ in 0..2 {
        server.ok("Unsubscribe", &[("SubscriptionArn", &first)]);
    }
    let response = server.ok("GetTopicAttributes", &[("TopicArn", TOPIC)]);
    for expected in ["key=SubscriptionsConfirmed value=0", "key=SubscriptionsDeleted value=1"] {
        assert!(response.contains(expected), "{response}");
    }
    server.ok("Publish", &[("TopicArn", TOPIC), ("Message", "to nobody")]);
    assert_eq!(server.bodies("q"), [""; 0]);
    for _ in 0..2 {
        server.ok("DeleteTopic", &[("TopicArn", TOPIC)]);
    }
    let missing = (404, "NotFound", "Topic does not exist");
    server.refuses("Publish", &[("TopicArn", TOPIC), ("Message", "m")], missing);
    server.refuses("GetTopicAttributes", &[("TopicArn", TOPIC)], missing);
}

#[test]
fn undeliverable_messages_go_to_the_dead_letter_queue() {
    let mut server = server_with_a_topic();
    let letters = server.queue("letters");
    let policy = json!({"deadLetterTargetArn": letters}).to_string();
    let gone = "arn:aws:sqs:us-east-1:000000000000:gone";
    let subscription = server.subscribe(TOPIC, "sqs", gone, &[("RedrivePolicy", &policy)]);
    server.logged.restore_from_snapshot();
    server.ok("Publish", &[("TopicArn", TOPIC), ("Message", "m")]);
    let letter: Value = serde_json::from_str(&server.bodies("letters")[0]).expect("an envelope");
    assert_eq!(letter["Message"], "m");
    let response = server.ok("GetSubscriptionAttributes", &[("SubscriptionArn", &subscription)]);
    assert!(response.contains(&format!("key=RedrivePolicy value={policy}")), "{response}");
    let set = |value| {
        [("SubscriptionArn", subscription.as_str()), ("AttributeName", "RedrivePolicy"), ("AttributeValue", value)]
    };
    let why = "Invalid parameter: RedrivePolicy: deadLetterTargetArn is an invalid arn";
    let wrong = r#"{"deadLetterTargetArn": "letters"}"#;
    server.refuses("SetSubscriptionAttributes", &set(wrong), (400, "InvalidParameter", why));
    server.ok("SetSubscriptionAttributes", &set(""));
    server.ok("Publish", &[("TopicArn", TOPIC), ("Message", "lost")]);
    assert_eq!(server.bodies("letters"), [""; 0]);
}

#[test]
fn http_endpoints_receive_nothing_until_they_confirm() {
    let mut server = server_with_a_topic();
    let url = "http://127.0.0.1:8080/orders";
    for _ in 0..2 {
        let response = server.subscribe(TOPIC, "http", url, &[]);
        assert_eq!(response, "pending confirmation");
    }
    let listed = server.ok("ListSubscriptions", &[]);
    assert!(listed.contains("SubscriptionArn=PendingConfirmation"), "{listed}");
    server.ok("Publish", &[("TopicArn", TOPIC), ("Message", "too early")]);
    assert_eq!(server.logged.state.messages(), 0);
    let waiting = server.logged.state.topics().webhooks().next().expect("a subscription");
    let token = waiting.http_endpoint.expect("a server").token.to_string();
    let confirm = |token| [("TopicArn", TOPIC), ("Token", token)];
    let unknown = "0".repeat(32);
    for (token, why) in [("abc", "Invalid parameter: Token"), (&*unknown, "Invalid parameter: Token")] {
        server.refuses("ConfirmSubscription", &confirm(token), (400, "InvalidParameter", why));
    }
    for _ in 0..2 {
        server.ok("ConfirmSubscription", &confirm(&token));
    }
    server.ok("Publish", &[("TopicArn", TOPIC), ("Message", "m")]);
    server.logged.restore_from_snapshot();
    assert_eq!(server.logged.state.messages(), 1);
    assert_eq!(server.queues("ListQueues", &json!({})), json!({}), "its queue is nobody's");
    server.ok("DeleteTopic", &[("TopicArn", TOPIC)]);
    assert_eq!(server.logged.state.messages(), 0);
}

#[test]
fn subscriptions_can_require_authentication_to_unsubscribe() {
    let mut server = server_with_a_topic();
    let url = "http://127.0.0.1:8080/orders";
    server.subscribe(TOPIC, "http", url, &[]);
    let subscriber = server.logged.state.topics().webhooks().next().expect("it is there");
    let token = subscriber.http_endpoint.expect("a server").token.to_string();
    let arn = format!("{TOPIC}:{}", subscriber.id);
    // A confirmation without the flag does not reset it.
    for (flag, response) in [("false", "false"), ("true", "true"), ("false", "true")] {
        let confirm = [("TopicArn", TOPIC), ("Token", &token), ("AuthenticateOnUnsubscribe", flag)];
        server.ok("ConfirmSubscription", &confirm);
        server.logged.restore_from_snapshot();
        let attributes = server.ok("GetSubscriptionAttributes", &[("SubscriptionArn", &arn)]);
        let response = format!("key=ConfirmationWasAuthenticated value={response}");
        assert!(attributes.contains(&response), "{attributes}");
    }
}

#[test]
fn http_endpoints_can_restore_a_subscription_within_two_days() {
    let mut server = server_with_a_topic();
    server.subscribe(TOPIC, "https", "https://127.0.0.1:8080/orders", &[]);
    let subscriber = |server: &Server| {
        let found = server.logged.state.topics().webhooks().next();
        found.map(|it| (it.id, it.http_endpoint.expect("a server").token.to_string()))
    };
    let (id, token) = subscriber(&server).expect("a subscription");
    let arn = format!("{TOPIC}:{id}");
    let confirm = [("TopicArn", TOPIC), ("Token", token.as_str())];
    let refused = (400, "InvalidParameter", "Invalid parameter: Token");
    server.ok("Unsubscribe", &[("SubscriptionArn", &arn)]);
    server.refuses("ConfirmSubscription", &confirm, refused);

    server.subscribe(TOPIC, "https", "https://127.0.0.1:8080/orders", &[]);
    let (id, token) = subscriber(&server).expect("a subscription");
    let arn = format!("{TOPIC}:{id}");
    let confirm = [("TopicArn", TOPIC), ("Token", token.as_str())];
    server.ok("ConfirmSubscription", &confirm);
    let topic = testing::topic_key("orders");
    let mut tokens = BTreeSet::from([token.clone()]);
    for _ in 0..2 {
        server.ok("Unsubscribe", &[("SubscriptionArn", &arn)]);
        assert_eq!(subscriber(&server), None);
        server.ok("Publish", &[("TopicArn", TOPIC), ("Message", "to nobody")]);
        server.logged.restore_from_snapshot();
        server.refuses("ConfirmSubscription", &confirm, refused);
        let topics = server.logged.state.topics();
        assert_eq!(topics.called_at(&topic, id), Some("http://zonemq.test"));
        let ended = topics.ended(&topic, id).expect("it may come back");
        let new = ended.http_endpoint.expect("a server").token.to_string();
        server.ok("ConfirmSubscription", &[("TopicArn", TOPIC), ("Token", &new)]);
        assert_eq!(subscriber(&server), Some((id, new.clone())));
        assert!(tokens.insert(new), "each end has a token of its own");
    }
    assert_eq!(server.logged.state.messages(), 0);
    server.ok("Publish", &[("TopicArn", TOPIC), ("Message", "m")]);
    assert_eq!(server.logged.state.messages(), 1);

    server.ok("Unsubscribe", &[("SubscriptionArn", &arn)]);
    server.ok("DeleteTopic", &[("TopicArn", TOPIC)]);
    server.ok("CreateTopic", &[("Name", "orders")]);
    server.refuses("ConfirmSubscription", &confirm, refused);
}

#[test]
fn confirm_subscription_accepts_a_token_with_any_topic_arn_of_its_region() {
    let mut server = server_with_a_topic();
    server.subscribe(TOPIC, "http", "http://127.0.0.1:8080/orders", &[]);
    let subscriber = |server: &Server| server.logged.state.topics().webhooks().next().expect("one");
    let token = subscriber(&server).http_endpoint.expect("a server").token.to_string();
    let elsewhere = TOPIC.replace("us-east-1", "eu-west-1");
    for (region, topic) in
        [("eu-west-1", elsewhere.as_str()), ("us-east-1", elsewhere.as_str()), ("us-east-1", "orders")]
    {
        server.defaults.region = region.to_owned();
        let refusal = (400, "InvalidParameter", "Invalid parameter: Topic");
        server.refuses("ConfirmSubscription", &[("TopicArn", topic), ("Token", &token)], refusal);
    }
    assert!(!subscriber(&server).is_confirmed());
    let missing = TOPIC.replace("orders", "missing");
    let confirmed = server.ok("ConfirmSubscription", &[("TopicArn", &missing), ("Token", &token)]);
    assert!(confirmed.starts_with(&format!("SubscriptionArn={TOPIC}:")), "{confirmed}");
    assert!(subscriber(&server).is_confirmed());
}

#[test]
fn filters_with_wildcards_select_messages_after_a_restart() {
    let mut server = server_with_a_topic();
    let filter = [
        ("FilterPolicy", r#"{"file": [{"wildcard": "*.png"}]}"#),
        ("FilterPolicyScope", "MessageBody"),
        ("RawMessageDelivery", "true"),
    ];
    server.subscribed("pictures", &filter);
    server.logged.restore_from_snapshot();
    let [picture, text] = [r#"{"file": "a.png"}"#, r#"{"file": "a.txt"}"#];
    for message in [picture, text] {
        server.ok("Publish", &[("TopicArn", TOPIC), ("Message", message)]);
    }
    assert_eq!(server.bodies("pictures"), [picture]);
}
