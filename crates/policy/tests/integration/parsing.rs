//! Accepted policies, and the errors for others.

use std::assert_matches;

use zonemq_policy::{Kind, Policy, PolicyError};

#[test]
fn new_policies_with_unintended_effects_are_rejected() {
    for (statement, expected) in [
        (
            r#"{"Effect": "Deny", "Effect": "Allow", "Principal": "*", "Action": "*"}"#,
            r#"the key "Effect" occurs twice in the same object"#,
        ),
        (
            r#"{"Effect": "Allow", "NotPrincipal": {"AWS": "222222222222"}, "Action": "*"}"#,
            "NotPrincipal in statement 1: only Deny statements can have it",
        ),
        (
            r#"{"Effect": "Deny", "Principal": "*", "Action": "*",
                "Condition": {"StringNotEquals": {"aws:SourceVpcEndpoint": "vpce-1"}}}"#,
            "Condition in statement 1: requests never have the key aws:SourceVpcEndpoint",
        ),
        (
            r#"{"Effect": "Deny", "Principal": "*", "Action": "*", "Resource": "arn:aws:sqs:*:*:${aws:user}-*"}"#,
            "Condition in statement 1: requests never have the key aws:user",
        ),
    ] {
        let policy = format!(r#"{{"Version": "2012-10-17", "Statement": {statement}}}"#);
        let refused = Policy::read_new(Kind::Resource, &policy).expect_err(statement);
        assert_eq!(refused.to_string(), expected);
        assert!(Policy::parse(&policy).is_ok(), "one in force stays: {statement}");
    }
}

#[test]
fn unsupported_elements_are_rejected_with_their_position() {
    let refused = |statement: &str| {
        let policy = format!(r#"{{"Statement": [{statement}]}}"#);
        Policy::parse(&policy).expect_err(statement).to_string()
    };
    for (statement, expected) in [
        (r#"{"Effect": "allow", "Principal": "*", "Action": "*"}"#, "Effect in statement 1"),
        (r#"{"Effect": "Allow", "Action": "*"}"#, "Principal in statement 1: it is missing"),
        (r#"{"Effect": "Allow", "Principal": "x", "Action": "*"}"#, "Principal"),
        (r#"{"Effect": "Allow", "Principal": "*", "Acton": "*"}"#, "Acton"),
        (
            r#"{"Effect": "Deny", "Principal": {"AWS": "arn:aws:iam::111111111111:user/*"}, "Action": "*"}"#,
            "has a wildcard",
        ),
        (
            r#"{"Effect": "Deny", "Principal": "*", "Action": "*", "Condition": {"StringIs": {"a": "b"}}}"#,
            "StringIs of a: there is no such operator",
        ),
    ] {
        let message = refused(statement);
        assert!(message.contains(expected), "{message}");
    }
    assert_matches!(Policy::parse("{"), Err(PolicyError::Json(_)));
    assert_matches!(Policy::parse("{}"), Err(PolicyError::Shape(_)));
}

/// Policies that AWS accepts, in the form in which common tools write them.
const TOOL_POLICIES: [(&str, &str); 9] = [
    (
        "SQS's console, and AddPermission",
        r#"{"Version": "2012-10-17", "Id": "__default_policy_ID", "Statement": [{"Sid": "__owner_statement",
            "Effect": "Allow", "Principal": {"AWS": "arn:aws:iam::111111111111:root"}, "Action": "SQS:*",
            "Resource": "arn:aws:sqs:us-east-1:111111111111:orders"}]}"#,
    ),
    (
        "SNS's console",
        r#"{"Statement": [{"Effect": "Allow", "Principal": {"Service": "sns.amazonaws.com"},
            "Action": "sqs:SendMessage", "Resource": "arn:aws:sqs:us-east-1:111111111111:orders",
            "Condition": {"ArnEquals": {"aws:SourceArn": "arn:aws:sns:us-east-1:111111111111:events"}}}]}"#,
    ),
    (
        "Terraform's aws_iam_policy_document",
        r#"{"Version": "2012-10-17", "Statement": [{"Sid": "", "Effect": "Allow", "Principal": "*",
            "Action": ["sqs:SendMessage", "sqs:ReceiveMessage"], "Resource": "*",
            "Condition": {"ArnLike": {"aws:SourceArn": ["arn:aws:s3:::bucket"]}}}]}"#,
    ),
    (
        "the CDK, with enforceSSL",
        r#"{"Version": "2012-10-17", "Statement": [{"Action": "sqs:*", "Effect": "Deny", "Principal": {"AWS": "*"},
            "Condition": {"Bool": {"aws:SecureTransport": "false"}},
            "Resource": "arn:aws:sqs:us-east-1:111111111111:orders"}]}"#,
    ),
    (
        "CloudFormation, whose YAML has numbers and truths",
        r#"{"Version": "2008-10-17", "Statement": [{"Effect": "Allow", "Principal": {"Service": ["events.amazonaws.com"]},
            "Action": ["SQS:SendMessage"], "Resource": ["*"],
            "Condition": {"StringEquals": {"aws:SourceAccount": 111111111111}, "Bool": {"aws:SecureTransport": true}}}]}"#,
    ),
    (
        "the SDKs that subscribe queues to topics",
        r#"{"Version": "2012-10-17", "Statement": [{"Sid": "topic-subscription-arn:aws:sns:us-east-1:1:t",
            "Effect": "Allow", "Principal": {"AWS": "*"}, "Action": "sqs:SendMessage", "Resource": "*",
            "Condition": {"ArnLike": {"aws:SourceArn": "arn:aws:sns:us-east-1:111111111111:events"}}}]}"#,
    ),
    (
        "a policy that names somebody who was deleted, an organisation and a path",
        r#"{"Statement": [{"Effect": "Allow", "Principal": {"AWS": ["AROACKCEVSQ6C2EXAMPLE",
            "arn:aws:iam::111111111111:role/service-role/worker", "arn:aws:sts::111111111111:assumed-role/a/b"]},
            "Action": "*", "Resource": "*", "Condition": {"StringEquals": {"aws:PrincipalOrgID": ["o-a", "o-b"]},
            "ForAnyValue:StringLike": {"aws:PrincipalOrgPaths": "o-a/*"}}}]}"#,
    ),
    (
        "a policy that holds for some time",
        r#"{"Statement": {"Effect": "Allow", "Principal": "*", "Action": "sqs:*", "Condition": {
            "DateLessThan": {"aws:CurrentTime": "2030-06-30"}, "DateGreaterThan": {"aws:EpochTime": 1262304000},
            "IpAddress": {"aws:SourceIp": ["203.0.113.0/24", "2001:DB8:1234:5678::/64"]},
            "BinaryEquals": {"key": "QmluYXJ5VmFsdWVJbkJhc2U2NA=="}}}}"#,
    ),
    (
        "a policy that refuses all but some",
        r#"{"Statement": [{"Effect": "Deny", "NotPrincipal": {"AWS": ["111111111111"]}, "NotAction": "sqs:Get*",
            "NotResource": "arn:aws:sqs:*:*:public-*", "Condition": {"Null": {"aws:PrincipalArn": true},
            "StringNotEqualsIfExists": {"aws:SourceVpce": "vpce-1"}}}]}"#,
    ),
];

#[test]
fn policies_written_by_common_tools_are_accepted() {
    for (tool, policy) in TOOL_POLICIES {
        let read = Policy::parse(policy);
        assert!(read.is_ok(), "{tool}: {read:?}");
    }
}

#[test]
fn unsupported_aws_condition_keys_are_accepted_and_listed() {
    let policy = |key: &str| {
        let statement = format!(
            r#"{{"Effect": "Deny", "Principal": "*", "Action": "*", "Resource": "arn:aws:sqs:*:*:${{{key}}}",
                "Condition": {{"StringNotEquals": {{"{key}": "a", "aws:username": "b"}}}}}}"#
        );
        let policy = format!(r#"{{"Version": "2012-10-17", "Statement": {statement}}}"#);
        Policy::read_new(Kind::Resource, &policy)
    };
    for key in [
        "aws:sourceVpce",
        "aws:PrincipalOrgID",
        "aws:PrincipalTag/team",
        "aws:MultiFactorAuthPresent",
        "lambda:SourceFunctionArn",
        "token.actions.githubusercontent.com:sub",
    ] {
        let policy = policy(key).expect(key);
        assert_eq!(policy.absent_keys().collect::<Vec<_>>(), [key]);
    }
    for key in ["aws:PrincipalTag", "sns:Colour", "SourceVpce", "ec2:"] {
        let refused = policy(key).expect_err(key);
        assert_matches!(refused, PolicyError::ConditionKey { .. }, "{key}");
    }
}
