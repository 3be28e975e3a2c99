//! Partitions and default values of variables apply to new policies, and leave the decisions of stored ones unchanged.

use zonemq_policy::{Caller, ConditionKey, Decision, Kind, Policy, Request};

/// Whether a statement with these elements applies to a user in China: in a new policy, and in a stored one.
fn applies(elements: &str) -> [bool; 2] {
    let text = format!(r#"{{"Version": "2012-10-17", "Statement": {{"Effect": "Allow", "Action": "*", {elements}}}}}"#);
    let policy = Policy::read_new(Kind::Resource, &text).expect(elements);
    let request = Request {
        caller: Caller::User { account: "222222222222", name: "shop" },
        action: "sqs:SendMessage",
        resource: "arn:aws-cn:sqs:cn-north-1:111111111111:orders",
        context: &|key| match key {
            ConditionKey::PrincipalArn => Some("arn:aws-cn:iam::222222222222:user/shop".into()),
            ConditionKey::UserName => Some("shop".into()),
            _ => None,
        },
    };
    let stored = policy.clone().without_partitions();
    assert_eq!(policy.clone().legacy().evaluate(&request), stored.evaluate(&request));
    [policy, stored].map(|policy| policy.evaluate(&request) == Decision::Allow(None))
}

#[test]
fn arn_partition_aws_always_matches_and_the_regional_one_only_in_new_policies() {
    for (partition, matches) in [("aws", [true, true]), ("aws-cn", [true, false]), ("aws-us-gov", [false, false])] {
        let queue = format!(r#""arn:{partition}:sqs:*:111111111111:orders""#);
        let user = format!(r#""arn:{partition}:iam::222222222222:user/shop""#);
        let condition =
            |operator| format!(r#""Principal": "*", "Condition": {{"{operator}": {{"aws:PrincipalArn": {user}}}}}"#);
        for elements in [
            format!(r#""Principal": "*", "Resource": {queue}"#),
            format!(r#""Principal": {{"AWS": {user}}}"#),
            condition("ArnEquals"),
            condition("StringEquals"),
        ] {
            assert_eq!(applies(&elements), matches, "{elements}");
        }
        for elements in [format!(r#""Principal": "*", "NotResource": {queue}"#), condition("ArnNotEquals")] {
            assert_eq!(applies(&elements), matches.map(|it| !it), "{elements}");
        }
    }
}

#[test]
fn absent_variables_have_their_default_values_only_in_new_policies() {
    for (name, expected) in [
        ("${aws:PrincipalTag/team}", [false, false]),
        ("${aws:PrincipalTag/team, 'orders'}", [true, false]),
        ("${aws:PrincipalTag/team, '*'}", [false, false]),
        ("${aws:username, 'orders'}", [false, false]),
    ] {
        let elements = format!(r#""Principal": "*", "Resource": "arn:aws:sqs:*:*:{name}""#);
        assert_eq!(applies(&elements), expected, "{name}");
    }
}
