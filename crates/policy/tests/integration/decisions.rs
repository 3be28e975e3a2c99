//! Decisions of policies, after the guides of IAM and SQS.

use proptest::prelude::*;
use zonemq_policy::{Caller, ConditionKey, ContextValue, Decision, Kind, Policy, Request};

const OWNER: &str = "111111111111";
const OTHER: &str = "222222222222";
const QUEUE: &str = "arn:aws:sqs:us-east-1:111111111111:orders";

/// The condition keys of a SendMessage request from a user of another account.
fn context(key: &ConditionKey) -> Option<ContextValue> {
    let value = match key {
        ConditionKey::SourceIp => "203.0.113.7",
        ConditionKey::CurrentTime => "20260102T150000Z",
        ConditionKey::SecureTransport => "false",
        ConditionKey::UserName => "billing",
        ConditionKey::EpochTime => "1767366000",
        ConditionKey::TagKeys => {
            let keys = ["team", "stage"].map(str::to_owned);
            return Some(ContextValue::Many(keys.to_vec()));
        }
        _ => return None,
    };
    Some(value.into())
}

fn decision_for(caller: Caller<'_>, action: &str, statement: &str) -> Decision {
    let policy = format!(r#"{{"Version": "2012-10-17", "Statement": {statement}}}"#);
    let policy = Policy::parse(&policy).expect(statement);
    policy.evaluate(&Request { caller, action, resource: QUEUE, context: &context })
}

const USER: Caller<'_> = Caller::User { account: OTHER, name: "billing" };

/// Whether the request is allowed by a statement with this condition.
fn holds(condition: &str) -> bool {
    let statement = format!(r#"{{"Effect": "Allow", "Principal": "*", "Action": "sqs:*", "Condition": {condition}}}"#);
    decision_for(USER, "sqs:SendMessage", &statement) == Decision::Allow(None)
}

#[test]
fn principals_are_everyone_an_account_or_a_user() {
    let decision = |caller, principal: &str| {
        let statement = format!(r#"{{"Sid": "s", "Effect": "Allow", "Action": "SQS:SendMessage", {principal}}}"#);
        decision_for(caller, "sqs:SendMessage", &statement)
    };
    let sid = || Some("s".to_owned());
    let root = Caller::Root { account: OTHER };
    let neighbour = Caller::User { account: OTHER, name: "neighbour" };
    for everybody in [r#""Principal": "*""#, r#""Principal": {"AWS": ["*"]}"#] {
        for caller in [Caller::Anonymous, root, USER] {
            assert_eq!(decision(caller, everybody), Decision::Allow(sid()));
        }
    }
    for account in
        [r#""Principal": {"AWS": "222222222222"}"#, r#""Principal": {"AWS": ["arn:aws:iam::222222222222:root"]}"#]
    {
        assert_eq!(decision(Caller::Anonymous, account), Decision::Nothing);
        assert_eq!(decision(USER, account), Decision::AllowAccount(sid()));
        assert_eq!(decision(root, account), Decision::AllowAccount(sid()));
    }
    let user = r#""Principal": {"AWS": "arn:aws:iam::222222222222:user/billing"}"#;
    assert_eq!(decision(USER, user), Decision::Allow(sid()));
    assert_eq!(decision(neighbour, user), Decision::Nothing);
    let service = r#""Principal": {"Service": "sns.amazonaws.com"}"#;
    assert_eq!(decision(USER, service), Decision::Nothing);
    assert_eq!(decision(Caller::Service("sns.amazonaws.com"), service), Decision::Allow(sid()));
    assert_eq!(decision(Caller::Service("s3.amazonaws.com"), service), Decision::Nothing);
}

#[test]
fn not_principal_exempts_a_user_only_if_its_account_is_listed_too() {
    let root = Caller::Root { account: OTHER };
    let neighbour = Caller::User { account: OTHER, name: "neighbour" };
    let other_user = Caller::User { account: OWNER, name: "billing" };
    let account = "arn:aws:iam::222222222222:root";
    let user = "arn:aws:iam::222222222222:user/billing";
    for (excepted, let_through, earlier_let_through) in [
        (vec![account, user], vec![USER, root], vec![USER, root]),
        (vec![user], vec![], vec![USER]),
        (vec![account], vec![root], vec![USER, neighbour, root]),
    ] {
        let statement = serde_json::json!({"Statement": {
            "Effect": "Deny", "NotPrincipal": {"AWS": excepted}, "Action": "*"
        }});
        let policy = Policy::read_new(Kind::Resource, &statement.to_string()).expect("a policy");
        for (policy, let_through) in [(policy.clone(), let_through), (policy.legacy(), earlier_let_through)] {
            for caller in [USER, neighbour, root, other_user, Caller::Anonymous] {
                let request = Request { caller, action: "sqs:SendMessage", resource: QUEUE, context: &context };
                let wanted = if let_through.contains(&caller) { Decision::Nothing } else { Decision::Deny(None) };
                assert_eq!(policy.evaluate(&request), wanted, "{excepted:?} {caller:?}");
            }
        }
    }
}

#[test]
fn deny_takes_precedence_over_allow() {
    let allow = r#"{"Effect": "Allow", "Principal": "*", "Action": "sqs:*"}"#;
    let deny = r#"{"Sid": "no", "Effect": "Deny", "Principal": "*", "NotAction": "sqs:Receive*"}"#;
    for both in [format!("[{allow}, {deny}]"), format!("[{deny}, {allow}]")] {
        let no = Decision::Deny(Some("no".to_owned()));
        assert_eq!(decision_for(USER, "sqs:SendMessage", &both), no);
        assert_eq!(decision_for(USER, "sqs:ReceiveMessage", &both), Decision::Allow(None));
    }
}

#[test]
fn resources_are_case_sensitive_and_actions_are_not() {
    let is_allowed = |action: &str, resource: &str| {
        let statement =
            format!(r#"{{"Effect": "Allow", "Principal": "*", "Action": "{action}", "Resource": "{resource}"}}"#);
        decision_for(USER, "sqs:SendMessage", &statement) == Decision::Allow(None)
    };
    assert!(is_allowed("SQS:sendmessage", QUEUE));
    assert!(is_allowed("sqs:Send*", "arn:aws:sqs:*:111111111111:ord*"));
    assert!(!is_allowed("sqs:SendMessage", "arn:aws:sqs:us-east-1:111111111111:Orders"));
    assert!(!is_allowed("sns:*", "*"));
}

#[test]
fn every_policy_condition_must_match_at_least_one_of_its_values() {
    for holding in [
        r#"{"StringEquals": {"AWS:UserName": ["other", "billing"]}}"#,
        r#"{"StringLike": {"aws:username": "bill*"}, "Bool": {"aws:SecureTransport": "FALSE"}}"#,
        r#"{"IpAddress": {"aws:SourceIp": "203.0.113.0/24"}}"#,
        r#"{"NotIpAddress": {"aws:SourceIp": ["10.0.0.0/8", "203.0.113.8"]}}"#,
        r#"{"DateGreaterThan": {"aws:CurrentTime": "2026-01-02T12:00:00Z"},
            "DateLessThan": {"aws:CurrentTime": "2026-01-02T18:00:00Z"}}"#,
        r#"{"NumericLessThanEquals": {"aws:EpochTime": 1767366000}}"#,
        r#"{"StringEqualsIgnoreCase": {"aws:username": "BILLING"}}"#,
        r#"{"StringEquals": {"aws:username": "${aws:username}"}}"#,
    ] {
        assert!(holds(holding), "{holding}");
    }
    for failing in [
        r#"{"StringEquals": {"aws:username": "Billing"}}"#,
        r#"{"StringNotEquals": {"aws:username": ["other", "billing"]}}"#,
        r#"{"Bool": {"aws:SecureTransport": "true"}}"#,
        r#"{"StringLike": {"aws:username": "bill*"}, "Bool": {"aws:SecureTransport": "true"}}"#,
        r#"{"IpAddress": {"aws:SourceIp": "203.0.113.8"}}"#,
        r#"{"DateLessThan": {"aws:CurrentTime": "2026-01-02T12:00:00Z"}}"#,
        r#"{"StringEquals": {"aws:username": "${aws:missing}"}}"#,
    ] {
        assert!(!holds(failing), "{failing}");
    }
}

#[test]
fn only_negated_conditions_hold_for_absent_keys() {
    for (operator, is_true) in [
        ("StringEquals", false),
        ("StringNotEquals", true),
        ("ArnNotLike", true),
        ("StringEqualsIfExists", true),
        ("ForAllValues:StringEquals", true),
        ("ForAnyValue:StringEquals", false),
    ] {
        let condition = format!(r#"{{"{operator}": {{"aws:PrincipalOrgID": "o-1"}}}}"#);
        assert_eq!(holds(&condition), is_true, "{operator}");
    }
    assert!(holds(r#"{"Null": {"aws:PrincipalOrgID": "true", "aws:SourceIp": "false"}}"#));
    assert!(!holds(r#"{"Null": {"aws:SourceIp": true}}"#));
}

#[test]
fn for_all_values_and_for_any_value_apply_to_multivalued_condition_keys() {
    for (operator, values, is_true) in [
        ("ForAllValues:StringEquals", r#"["team", "stage", "cost"]"#, true),
        ("ForAllValues:StringEquals", r#"["team"]"#, false),
        ("ForAnyValue:StringEquals", r#"["team"]"#, true),
        ("ForAnyValue:StringEquals", r#"["cost"]"#, false),
        ("ForAllValues:StringNotEquals", r#"["team"]"#, false),
        ("ForAnyValue:StringNotEquals", r#"["team"]"#, true),
        ("StringEquals", r#"["team", "stage"]"#, false),
        ("StringNotEquals", r#"["cost"]"#, false),
    ] {
        let condition = format!(r#"{{"{operator}": {{"aws:TagKeys": {values}}}}}"#);
        assert_eq!(holds(&condition), is_true, "{condition}");
    }
}

#[test]
fn new_condition_keys_do_not_weaken_legacy_policies() {
    let region = |key: &ConditionKey| match key {
        ConditionKey::RequestedRegion => Some("us-east-1".into()),
        ConditionKey::ViaAwsService => Some("false".into()),
        key => context(key),
    };
    let denied = Decision::Deny(None);
    for (effect, condition, now, earlier) in [
        (
            "Allow",
            r#"{"StringEquals": {"aws:RequestedRegion": "us-east-1"}}"#,
            Decision::Allow(None),
            Decision::Nothing,
        ),
        ("Deny", r#"{"StringNotEquals": {"aws:RequestedRegion": "us-east-1"}}"#, Decision::Nothing, denied.clone()),
        (
            "Deny",
            r#"{"NotIpAddress": {"aws:SourceIp": "10.0.0.0/8"}, "Bool": {"aws:ViaAWSService": "false"}}"#,
            denied.clone(),
            denied.clone(),
        ),
        ("Allow", r#"{"StringEquals": {"aws:username": "billing"}}"#, Decision::Allow(None), Decision::Allow(None)),
    ] {
        let statement = format!(
            r#"{{"Statement": {{"Effect": "{effect}", "Principal": "*", "Action": "*", "Condition": {condition}}}}}"#
        );
        let policy = Policy::parse(&statement).expect("a policy");
        let request = Request { caller: USER, action: "sqs:SendMessage", resource: QUEUE, context: &region };
        assert_eq!(policy.evaluate(&request), now, "{condition}");
        assert_eq!(policy.legacy().evaluate(&request), earlier, "{condition}");
    }
}

#[test]
fn legacy_not_principal_does_not_allow_unsigned_requests() {
    let statement = r#"{"Effect": "Allow", "NotPrincipal": {"AWS": "111111111111"}, "Action": "*"}"#;
    assert_eq!(decision_for(USER, "sqs:SendMessage", statement), Decision::Allow(None));
    let anonymous = decision_for(Caller::Anonymous, "sqs:SendMessage", statement);
    assert_eq!(anonymous, Decision::Nothing);
}

#[test]
fn wildcards_in_values_of_the_request_are_literal() {
    let policy = r#"{"Version": "2012-10-17", "Statement": {"Effect": "Allow", "Principal": "*", "Action": "*",
        "Resource": "arn:aws:sqs:*:*:${aws:UserAgent}"}}"#;
    let policy = Policy::parse(policy).expect("a policy");
    for (agent, decision) in [("orders", Decision::Allow(None)), ("*", Decision::Nothing)] {
        let request = Request {
            caller: USER,
            action: "sqs:SendMessage",
            resource: QUEUE,
            context: &|key| (*key == ConditionKey::UserAgent).then(|| agent.into()),
        };
        assert_eq!(policy.evaluate(&request), decision, "{agent}");
    }
}

#[test]
fn policy_without_statements_neither_allows_nor_denies() {
    assert_eq!(decision_for(Caller::Root { account: OWNER }, "sqs:SendMessage", "[]"), Decision::Nothing);
}

#[test]
fn date_conditions_compare_dates_in_different_formats() {
    for (condition, is_true) in [
        (r#"{"DateGreaterThan": {"aws:CurrentTime": "2026-01-02T16:30:00+02:00"}}"#, true),
        (r#"{"DateGreaterThan": {"aws:CurrentTime": "2026-01-02T16:30:00Z"}}"#, false),
        (r#"{"DateEquals": {"aws:CurrentTime": "1767366000"}}"#, true),
        (r#"{"DateLessThan": {"aws:EpochTime": "2026-01-03"}}"#, true),
    ] {
        assert_eq!(holds(condition), is_true, "{condition}");
    }
}

#[test]
fn identity_policies_name_resources_but_no_principals() {
    let policy = |statement: &str| {
        let policy = format!(r#"{{"Version": "2012-10-17", "Statement": [{statement}]}}"#);
        Policy::read(Kind::Identity, &policy)
    };
    let send =
        policy(r#"{"Effect": "Allow", "Action": "sqs:SendMessage", "Resource": "arn:aws:sqs:*:*:${aws:username}-*"}"#);
    let send = send.expect("a policy");
    let decision = |resource: &str| {
        send.evaluate(&Request { caller: USER, action: "sqs:SendMessage", resource, context: &context })
    };
    let own = "arn:aws:sqs:us-east-1:111111111111:billing-in";
    assert_eq!(decision(own), Decision::Allow(None));
    assert_eq!(decision(QUEUE), Decision::Nothing);
    for (statement, expected) in [
        (r#"{"Effect": "Allow", "Action": "*"}"#, "Resource in statement 1: it is missing"),
        (
            r#"{"Effect": "Allow", "Principal": "*", "Action": "*", "Resource": "*"}"#,
            "only policies of queues and topics can have it",
        ),
    ] {
        let refused = policy(statement).expect_err(statement).to_string();
        assert!(refused.contains(expected), "{refused}");
    }
}

/// All operators of IAM, in each form.
fn operators() -> impl Strategy<Value = String> {
    let names = prop::sample::select(vec![
        "StringEquals",
        "StringNotEquals",
        "StringEqualsIgnoreCase",
        "StringNotEqualsIgnoreCase",
        "StringLike",
        "StringNotLike",
        "NumericEquals",
        "NumericNotEquals",
        "NumericLessThan",
        "NumericLessThanEquals",
        "NumericGreaterThan",
        "NumericGreaterThanEquals",
        "DateEquals",
        "DateNotEquals",
        "DateLessThan",
        "DateLessThanEquals",
        "DateGreaterThan",
        "DateGreaterThanEquals",
        "Bool",
        "BinaryEquals",
        "IpAddress",
        "NotIpAddress",
        "ArnEquals",
        "ArnLike",
        "ArnNotEquals",
        "ArnNotLike",
        "Null",
    ]);
    let quantifiers = prop::sample::select(vec!["", "ForAnyValue:", "ForAllValues:"]);
    let endings = prop::sample::select(vec!["", "IfExists"]);
    (quantifiers, names, endings).prop_map(|(quantifier, name, ending)| format!("{quantifier}{name}{ending}"))
}

/// Valid and invalid values.
fn values() -> impl Strategy<Value = String> {
    prop_oneof![
        "\\PC{0,20}",
        "[0-9]{1,22}",
        "(true|false|TRUE)",
        "[0-9.:a-f]{1,20}(/[0-9]{1,3})?",
        "[0-9]{4}-[01][0-9](-[0-3][0-9](T[0-2][0-9]:[0-5][0-9](:[0-9]{2}(\\.[0-9]{1,30})?)?(Z|[+-][0-9]{2}:[0-9]{2}))?)?",
        "arn:aws:[a-z*?]{0,5}:[a-z*]{0,5}:[0-9*]{0,12}:[a-z*:?]{0,9}",
        "(\\$\\{(aws:username|aws:none|\\*|\\$|[a-z]{0,5})\\}?){0,3}",
    ]
}

proptest! {
    #[test]
    fn arbitrary_conditions_never_panic(operator in operators(), value in values(), found in values()) {
        let condition = serde_json::json!({operator: {"aws:UserAgent": [value]}});
        let statement = serde_json::json!({
            "Effect": "Allow", "Principal": "*", "Action": "*", "Condition": condition,
        });
        let policy = serde_json::json!({"Version": "2012-10-17", "Statement": statement});
        if let Ok(policy) = Policy::parse(&policy.to_string()) {
            for found in [Some(found), None] {
                let request = Request {
                    caller: USER,
                    action: "sqs:SendMessage",
                    resource: QUEUE,
                    context: &|key| match key {
                        ConditionKey::UserAgent => found.clone().map(ContextValue::One),
                        key => context(key),
                    },
                };
                let _ = policy.evaluate(&request);
            }
        }
    }

    #[test]
    fn arbitrary_policy_text_never_panics(text in "\\PC{0,200}", value in "\\PC{0,40}") {
        let _ = Policy::parse(&text);
        let value = value.replace(['"', '\\'], "");
        for element in ["Principal", "Action", "Resource"] {
            let statement = format!(r#"{{"Statement": {{"Effect": "Deny", "{element}": "{value}", "Action": "*", "Principal": "*"}}}}"#);
            if let Ok(policy) = Policy::parse(&statement) {
                let _ = policy.evaluate(&Request { caller: USER, action: &value, resource: &value, context: &context });
            }
        }
    }
}
