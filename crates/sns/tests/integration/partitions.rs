//! ARNs in regions outside of the partition `aws`.

use serde_json::json;

use crate::server::Server;

#[test]
fn arns_have_the_partition_of_their_region_and_those_of_earlier_releases_stay_valid() {
    let mut server = Server::new();
    server.defaults.region = "eusc-de-east-1".to_owned();
    let arn = |partition, service, name| format!("arn:{partition}:{service}:eusc-de-east-1:000000000000:{name}");
    let topic = arn("aws-eusc", "sns", "orders");
    let created = server.ok("CreateTopic", &[("Name", "orders")]);
    assert_eq!(created, format!("TopicArn={topic}"));
    let attributes = server.ok("GetTopicAttributes", &[("TopicArn", &topic)]);
    assert!(!attributes.contains("arn:aws:"), "{attributes}");
    server.queue("q");
    let subscription = server.subscribe(&topic, "sqs", &arn("aws-eusc", "sqs", "q"), &[]);

    let earlier = arn("aws", "sns", "orders");
    let again = server.subscribe(&earlier, "sqs", &arn("aws", "sqs", "q"), &[]);
    assert_eq!(again, subscription);
    let subscription = subscription.replace("aws-eusc", "aws");
    let attributes = server.ok("GetSubscriptionAttributes", &[("SubscriptionArn", &subscription)]);
    assert!(!attributes.contains("arn:aws:"), "{attributes}");
    server.ok("Publish", &[("TopicArn", &earlier), ("Message", "m")]);
    assert!(server.bodies("q")[0].contains(&topic));
    let redrive = json!({"deadLetterTargetArn": arn("aws", "sqs", "q"), "maxReceiveCount": 1});
    let source = json!({"QueueName": "source", "Attributes": {"RedrivePolicy": redrive.to_string()}});
    server.queues("CreateQueue", &source);

    let other = arn("aws-cn", "sns", "orders");
    let refusal = (400, "InvalidParameter", "Invalid parameter: TopicArn");
    server.refuses("GetTopicAttributes", &[("TopicArn", &other)], refusal);
}
