//! Subscriptions of e-mail addresses, which servers for tests accept and leave pending.

use zonemq_queue::time::Seconds;

use crate::server::{Server, TOPIC, server_with_a_topic};

const ADDRESS: &str = "ops+alerts@example.com";

fn server_for_development() -> Server {
    let mut server = server_with_a_topic();
    server.defaults.is_for_development = true;
    server
}

fn subscription<'a>(protocol: &'a str, address: &'a str) -> Vec<(&'a str, &'a str)> {
    vec![("TopicArn", TOPIC), ("Protocol", protocol), ("Endpoint", address), ("ReturnSubscriptionArn", "true")]
}

/// Returns the ARN.
fn subscribe(server: &mut Server, protocol: &str) -> String {
    let answer = server.ok("Subscribe", &subscription(protocol, ADDRESS));
    let arn = answer.strip_prefix(&format!("SubscriptionArn={TOPIC}:"));
    format!("{TOPIC}:{}", arn.expect("an ARN"))
}

#[track_caller]
fn assert_counts(server: &mut Server, pending: u32, deleted: u32) {
    let found = server.ok("GetTopicAttributes", &[("TopicArn", TOPIC)]);
    for (name, count) in [("Confirmed", 0), ("Pending", pending), ("Deleted", deleted)] {
        let entry = format!("key=Subscriptions{name} value={count}]");
        assert!(found.contains(&entry), "{entry} in {found}");
    }
}

#[test]
fn address_is_subscribed_once_for_each_protocol() {
    let mut server = server_for_development();
    let [text, json, again] = ["email", "email-json", "email"].map(|it| subscribe(&mut server, it));
    assert_eq!(text, again);
    assert_ne!(text, json);
    assert_counts(&mut server, 2, 0);
}

#[test]
fn any_server_shows_and_ends_a_pending_address_from_a_snapshot() {
    let mut server = server_for_development();
    let arn = subscribe(&mut server, "email-json");
    subscribe(&mut server, "email");
    server.logged.restore_from_snapshot();
    server.defaults.is_for_development = false;
    let listed = server.ok("ListSubscriptionsByTopic", &[("TopicArn", TOPIC)]);
    let member = format!("SubscriptionArn=PendingConfirmation Owner=000000000000 Protocol=email Endpoint={ADDRESS} ");
    assert!(listed.contains(&member), "{listed}");
    let found = server.ok("GetSubscriptionAttributes", &[("SubscriptionArn", &arn)]);
    for (name, value) in [
        ("Protocol", "email-json"),
        ("Endpoint", ADDRESS),
        ("PendingConfirmation", "true"),
        ("ConfirmationWasAuthenticated", "false"),
    ] {
        assert!(found.contains(&format!("key={name} value={value}]")), "{found}");
    }
    server.ok("Unsubscribe", &[("SubscriptionArn", &arn)]);
    assert_counts(&mut server, 1, 1);
    server.ok("DeleteTopic", &[("TopicArn", TOPIC)]);
    assert_eq!(server.ok("ListSubscriptions", &[]), "Subscriptions=");
}

#[test]
fn address_is_no_webhook_and_no_token_confirms_it() {
    let mut server = server_for_development();
    subscribe(&mut server, "email");
    let topics = server.logged.state.topics();
    assert_eq!(topics.webhooks().count(), 0);
    let mut subscribers = topics.details().flat_map(|it| it.subscribers);
    let stored = subscribers.find_map(|it| it.http_endpoint);
    let token = stored.expect("an address").token.to_string();
    drop(subscribers);
    server.refuses(
        "ConfirmSubscription",
        &[("TopicArn", TOPIC), ("Token", &token)],
        (400, "InvalidParameter", "Invalid parameter: Token"),
    );
}

#[test]
fn address_expires_after_two_days() {
    let mut server = server_for_development();
    let first = subscribe(&mut server, "email");
    server.now = server.now + Seconds(48 * 3_600);
    assert_ne!(subscribe(&mut server, "email"), first);
    assert_counts(&mut server, 1, 1);
}

#[test]
fn address_can_have_a_filter_but_no_raw_delivery_or_delivery_policy() {
    let mut server = server_for_development();
    let arn = subscribe(&mut server, "email");
    let set = |name, value| [("SubscriptionArn", &*arn), ("AttributeName", name), ("AttributeValue", value)];
    server.ok("SetSubscriptionAttributes", &set("RawMessageDelivery", "false"));
    server.ok("SetSubscriptionAttributes", &set("FilterPolicy", r#"{"a":[1]}"#));
    let found = server.ok("GetSubscriptionAttributes", &[("SubscriptionArn", &arn)]);
    assert!(found.contains(r#"value={"a":[1]}"#), "{found}");
    let no_raw = "Delivery protocol [email] does not support raw message delivery.";
    let no_policy = "DeliveryPolicy: only subscriptions of HTTP endpoints can have this attribute";
    for (name, value, why) in [("RawMessageDelivery", "true", no_raw), ("DeliveryPolicy", "{}", no_policy)] {
        let message = format!("Invalid parameter: {why}");
        server.refuses("SetSubscriptionAttributes", &set(name, value), (400, "InvalidParameter", &message));
        let mut input = subscription("email", "other@example.com");
        input.extend([("Attributes.entry.1.key", name), ("Attributes.entry.1.value", value)]);
        let message = format!("Invalid parameter: Attributes Reason: {why}");
        server.refuses("Subscribe", &input, (400, "InvalidParameter", &message));
    }
}

#[test]
fn invalid_addresses_and_fifo_topics_are_refused() {
    let mut server = server_for_development();
    let too_long = format!("{}@example.com", "a".repeat(243));
    for address in
        ["", "ops", "@example.com", "ops@", "a@b@example.com", "a b@example.com", "http://a@example.com", &too_long]
    {
        let refusal = (400, "InvalidParameter", "Invalid parameter: Email address");
        server.refuses("Subscribe", &subscription("email", address), refusal);
    }
    let fifo = format!("{TOPIC}.fifo");
    let input = [("TopicArn", &*fifo), ("Protocol", "email"), ("Endpoint", ADDRESS)];
    let why = "Invalid parameter: Protocol Reason: FIFO topics only deliver to queues";
    server.refuses("Subscribe", &input, (400, "InvalidParameter", why));
}
