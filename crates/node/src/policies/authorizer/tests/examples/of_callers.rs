//! Policies of access keys.

use super::*;

#[test]
fn access_key_policy_limits_the_permissions_of_the_key() {
    let owners = |requests: Vec<Sent>| requests.into_iter().map(Sent::of_owner).collect();
    for (statement, requests) in [
        // All queues with a common prefix.
        (
            r#"{"Effect": "Allow", "Action": "sqs:*", "Resource": "arn:aws:sqs:*:111111111111:ord*"}"#,
            vec![allows(send()), allows(create_queue("ord-2", &[])), denies(create_queue("mail", &[]))],
        ),
        (
            r#"{"Effect": "Allow", "Action": "sqs:GetQueueAttributes", "Resource": "*"}"#,
            vec![allows(sizes()), denies(send())],
        ),
        // By tags of queues and of requests.
        (
            r#"{"Effect": "Allow", "Action": "sqs:*", "Resource": "*",
                "Condition": {"StringEquals": {"aws:ResourceTag/Stage": "test"}}}"#,
            vec![allows(send()), denies(create_queue("new", &[("stage", "test")]))],
        ),
        (
            r#"{"Effect": "Allow", "Action": ["sqs:CreateQueue", "sqs:TagQueue"], "Resource": "*",
                "Condition": {"StringEquals": {"aws:RequestTag/stage": ["test", "build"]},
                    "ForAllValues:StringEquals": {"aws:TagKeys": ["stage", "team"]}}}"#,
            vec![
                allows(create_queue("new", &[("stage", "test"), ("team", "shop")])),
                denies(create_queue("new", &[("stage", "test"), ("cost", "1")])),
                denies(create_queue("new", &[("stage", "live")])),
                denies(create_queue("new", &[])),
            ],
        ),
        (
            r#"[{"Effect": "Allow", "Action": "*", "Resource": "*"},
                {"Effect": "Deny", "NotAction": "iam:*", "Resource": "*",
                    "Condition": {"StringNotEquals": {"aws:RequestedRegion": ["eu-west-1", "eu-central-1"]}}}]"#,
            vec![allows(send()), allows(publish())],
        ),
        (
            r#"[{"Effect": "Allow", "Action": "*", "Resource": "*"},
                {"Effect": "Deny", "Action": "*", "Resource": "*",
                    "Condition": {"StringNotEquals": {"aws:RequestedRegion": "us-east-1"}}}]"#,
            vec![denies(send()), denies(publish())],
        ),
        (
            r#"[{"Effect": "Allow", "Action": "*", "Resource": "*"},
                {"Effect": "Deny", "Action": "*", "Resource": "*",
                    "Condition": {"NotIpAddress": {"aws:SourceIp": ["198.51.100.0/24"]},
                        "Bool": {"aws:ViaAWSService": "false"}}}]"#,
            vec![allows(send()).from("198.51.100.7"), denies(send()).from("203.0.113.7")],
        ),
        (
            r#"{"Effect": "Allow", "Action": "sns:Subscribe", "Resource": "*",
                "Condition": {"StringLike": {"SNS:Endpoint": "https://*.example/*"},
                    "StringEquals": {"sns:Protocol": "https"}}}"#,
            vec![allows(subscribe_url("https://shop.example/in")), denies(subscribe_url("https://shop.test/in"))],
        ),
        // A partner may publish to one topic, and nothing else.
        (
            r#"[{"Effect": "Allow", "Action": "sns:Publish", "Resource": "arn:aws:sns:*:111111111111:events"},
                {"Effect": "Deny", "NotAction": "sns:Publish", "NotResource": "arn:aws:sns:*:111111111111:events"}]"#,
            vec![allows(publish()), denies(delete_topic()), denies(send())],
        ),
    ] {
        check(Of::Caller, statement, None, owners(requests));
    }
}
