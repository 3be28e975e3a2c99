//! Delivery policies of topics and subscriptions are rejected unless they can be followed.

use serde_json::{Value, json};

use crate::server::{TOPIC, server_with_a_topic};

/// The errors, without their common beginning, of the four operations that set a policy with these retries.
fn errors(retries: &Value) -> [Option<String>; 4] {
    let mut server = server_with_a_topic();
    let of_topic = json!({"http": {"defaultHealthyRetryPolicy": retries}}).to_string();
    let own = json!({"healthyRetryPolicy": retries}).to_string();
    let subscribe = [("TopicArn", TOPIC), ("Protocol", "http"), ("ReturnSubscriptionArn", "true")];
    let first = [("Endpoint", "http://zonemq.test/first")];
    let subscription = server.ok("Subscribe", &[&subscribe[..], &first].concat());
    let subscription = subscription.trim_start_matches("SubscriptionArn=");
    let second = [&subscribe[..], &[("Endpoint", "http://zonemq.test/second")]].concat();
    let in_map = ["Attributes.entry.1.key", "Attributes.entry.1.value", "Attributes Reason: "];
    let alone = ["AttributeName", "AttributeValue", ""];
    let operations = [
        ("CreateTopic", vec![("Name", "new")], in_map, &of_topic),
        ("SetTopicAttributes", vec![("TopicArn", TOPIC)], alone, &of_topic),
        ("Subscribe", second, in_map, &own),
        ("SetSubscriptionAttributes", vec![("SubscriptionArn", subscription)], alone, &own),
    ];
    operations.map(|(operation, mut input, [name, value, prefix], policy)| {
        input.extend([(name, "DeliveryPolicy"), (value, policy.as_str())]);
        let (status, code, message) = server.call(operation, &input).err()?;
        assert_eq!((status, code.as_str()), (400, "InvalidParameter"));
        let why = message.strip_prefix(&format!("Invalid parameter: {prefix}DeliveryPolicy: "));
        Some(why.expect(&message).to_owned())
    })
}

#[test]
fn invalid_retry_policies_are_rejected() {
    for (change, error) in [
        (json!({"numRetries": 500}), "PATH.numRetries must be less than or equal to 100"),
        (json!({"numRetries": -1}), "PATH.numRetries must be greater than or equal to 0"),
        (json!({"numRetries": "5"}), "PATH.numRetries type mismatch, expecting integer, received a string"),
        (json!({"maxDelayTarget": 3_601}), "PATH.maxDelayTarget must be less than or equal to 3600"),
        (json!({"minDelayTarget": 11}), "PATH.maxDelayTarget must be greater than or equal to minDelayTarget"),
        (json!({"minDelayTarget": null}), "PATH.minDelayTarget must be specified"),
        (json!({"retries": 5}), "Unexpected JSON member: PATH.retries"),
        (
            json!({"numNoDelayRetries": 3, "numMaxDelayRetries": 3}),
            "PATH.numRetries must be greater than or equal to total of numMinDelayRetries, numNoDelayRetries and \
             numMaxDelayRetries",
        ),
        (
            json!({"numRetries": 50, "maxDelayTarget": 300}),
            "PATH: Total policy retry time cannot be greater than 3600 seconds",
        ),
        (
            json!({"backoffFunction": "cubic"}),
            "Invalid JSON member value [PATH.backoffFunction]: the value [cubic] is not a valid backoff function",
        ),
    ] {
        let mut retries = json!({"numRetries": 5, "minDelayTarget": 1, "maxDelayTarget": 10});
        for (name, value) in change.as_object().expect("an object") {
            retries[name] = value.clone();
        }
        let of_topic = "http.defaultHealthyRetryPolicy";
        let own = "healthyRetryPolicy";
        let expected = [of_topic, of_topic, own, own].map(|path| Some(error.replace("PATH", path)));
        assert_eq!(errors(&retries), expected);
    }
}

#[test]
fn retries_may_take_up_to_an_hour() {
    for retries in [
        json!({"numRetries": 100, "minDelayTarget": 36, "maxDelayTarget": 36}),
        json!({"numRetries": 50, "minDelayTarget": 1, "maxDelayTarget": 300, "backoffFunction": "exponential"}),
        json!({"numRetries": 0, "minDelayTarget": 3_600, "maxDelayTarget": 3_600}),
        Value::Null,
    ] {
        assert_eq!(errors(&retries), [const { None }; 4], "{retries}");
    }
}

#[test]
fn delivery_policy_fields_that_would_be_ignored_are_rejected() {
    let mut server = server_with_a_topic();
    for (policy, why) in [
        (json!({"throttlePolicy": {}}), "Unexpected JSON member: throttlePolicy"),
        (
            json!({"http": {"defaultThrottlePolicy": {"maxReceivesPerSecond": 0}}}),
            "http.defaultThrottlePolicy.maxReceivesPerSecond must be >= 1",
        ),
        (
            json!({"http": {"disableSubscriptionOverrides": "true"}}),
            "http.disableSubscriptionOverrides type mismatch, expecting boolean, received a string",
        ),
    ] {
        let policy = policy.to_string();
        let input = [("TopicArn", TOPIC), ("AttributeName", "DeliveryPolicy"), ("AttributeValue", &policy)];
        let message = format!("Invalid parameter: DeliveryPolicy: {why}");
        server.refuses("SetTopicAttributes", &input, (400, "InvalidParameter", &message));
    }
}
