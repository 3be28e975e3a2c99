//! Policies of topics.

use super::*;

#[test]
fn topic_policy_can_grant_access_to_other_accounts() {
    let as_guides_have_it = |part: &str| {
        format!(r#"{{"Effect": "Allow", "Resource": "arn:aws:sns:eu-west-1:111111111111:events", {part}}}"#)
    };
    for (part, requests) in [
        (
            r#""Principal": {"AWS": "222222222222"}, "Action": "sns:Publish""#,
            vec![allows(publish()), denies(delete_topic()), denies(publish()).of(THIRD, "eva")],
        ),
        (
            r#""Principal": {"AWS": "222222222222"}, "Action": "sns:Subscribe",
               "Condition": {"StringEquals": {"sns:Protocol": "https"}}"#,
            vec![
                allows(subscribe_url("https://shop.example/in")),
                denies(subscribe_url("http://shop.example/in")),
                denies(subscribe(Endpoint::Queue(queue()))),
            ],
        ),
        // The default policy of a new topic: services may use it for its owner.
        (
            r#""Principal": {"AWS": "*"}, "Action": ["SNS:Publish", "SNS:Subscribe"],
               "Condition": {"StringEquals": {"AWS:SourceOwner": "111111111111"}}"#,
            vec![denies(publish()), allows(publish()).of_owner()],
        ),
        // Services that do not exist here.
        (
            r#""Principal": {"Service": "s3.amazonaws.com"}, "Action": "sns:Publish",
               "Condition": {"StringEquals": {"aws:SourceAccount": "222222222222"}}"#,
            vec![denies(publish())],
        ),
        (
            r#""Principal": "*", "Action": "sns:Publish",
               "Condition": {"ArnLike": {"aws:SourceArn": "arn:aws:cloudwatch:*:222222222222:alarm:*"}}"#,
            vec![denies(publish())],
        ),
    ] {
        check(Of::Topic, &as_guides_have_it(part), None, requests);
    }
    check(
        Of::Topic,
        r#"{"Effect": "Deny", "Principal": "*", "Action": "SNS:Publish", "Resource": "*",
            "Condition": {"Bool": {"aws:SecureTransport": "false"}}}"#,
        None,
        vec![denies(publish()).of_owner(), allows(publish()).of_owner().over_tls()],
    );
}
