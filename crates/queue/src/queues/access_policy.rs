//! AddPermission and RemovePermission, which add and remove statements of an access policy by label. The other
//! statements keep their content, but the JSON is formatted anew. Queues have no policy by default, topics have one.
//!
//! The [glossary](crate#glossary) explains *partition*.

use serde_json::{Value, json};

use crate::command::CommandError;
use crate::ids::{QueueKey, TopicKey};

/// The maximum number of statements in a policy, as in AWS.
const STATEMENT_LIMIT: usize = 20;

/// The statement that AddPermission adds.
#[derive(Clone, Copy)]
pub(crate) struct Permission<'c> {
    pub(crate) label: &'c str,
    pub(crate) accounts: &'c [String],
    pub(crate) actions: &'c [String],
    /// The AWS partition in the statement's ARNs, such as `aws-cn`.
    pub(crate) partition: &'c str,
}

/// Adds a statement to the policy of a queue.
pub(crate) fn with_statement(
    policy: Option<&str>,
    queue: &QueueKey,
    permission: Permission<'_>,
) -> Result<String, CommandError> {
    let arn = queue.arn_in(permission.partition);
    let policy = parsed(policy).unwrap_or_else(|| {
        json!({
            "Version": "2008-10-17",
            "Id": format!("{arn}/SQSDefaultPolicy"),
            "Statement": [],
        })
    });
    add_statement(policy, &arn, "SQS", permission)
}

/// Adds a statement to the policy of a topic.
pub(crate) fn topic_policy_with_statement(
    policy: Option<&str>,
    topic: &TopicKey,
    permission: Permission<'_>,
) -> Result<String, CommandError> {
    let arn = topic.arn_in(permission.partition);
    let policy = parsed(policy).unwrap_or_else(|| default_topic_policy(topic, &arn));
    add_statement(policy, &arn, "SNS", permission)
}

/// The default policy of a topic, which grants all access to its own account.
pub fn of_topic(topic: &TopicKey) -> Value {
    default_topic_policy(topic, &topic.arn())
}

fn default_topic_policy(topic: &TopicKey, arn: &str) -> Value {
    let actions = [
        "GetTopicAttributes",
        "SetTopicAttributes",
        "AddPermission",
        "RemovePermission",
        "DeleteTopic",
        "Subscribe",
        "ListSubscriptionsByTopic",
        "Publish",
    ];
    json!({
        "Version": "2008-10-17",
        "Id": "__default_policy_ID",
        "Statement": [{
            "Effect": "Allow",
            "Sid": "__default_statement_ID",
            "Principal": {"AWS": "*"},
            "Action": actions.map(|action| format!("SNS:{action}")),
            "Resource": arn,
            "Condition": {"StringEquals": {"AWS:SourceOwner": topic.account}},
        }],
    })
}

/// Adds a statement for `resource` to a policy. `service` is the prefix of its actions: `SQS` or `SNS`.
fn add_statement(
    mut policy: Value,
    resource: &str,
    service: &str,
    permission: Permission<'_>,
) -> Result<String, CommandError> {
    let Permission { label, accounts, actions, partition } = permission;
    let actions = actions.iter().map(|name| format!("{service}:{name}")).collect();
    let principals = accounts.iter().map(|account| format!("arn:{partition}:iam::{account}:root")).collect();
    let statement = json!({
        "Sid": label,
        "Effect": "Allow",
        "Principal": { "AWS": one_or_many(principals) },
        "Action": one_or_many(actions),
        "Resource": resource,
    });
    let mut statements = statements(&policy);
    if statements.iter().any(|statement| has_label(statement, label)) {
        return Err(CommandError::PermissionExists);
    }
    if statements.len() >= STATEMENT_LIMIT {
        return Err(CommandError::TooManyPermissions);
    }
    statements.push(statement);
    policy["Statement"] = Value::Array(statements);
    Ok(policy.to_string())
}

/// Removes the statement with this label. The policy is removed with its last statement.
pub(crate) fn without_statement(policy: Option<&str>, label: &str) -> Result<Option<String>, CommandError> {
    let mut policy = parsed(policy).ok_or(CommandError::PermissionDoesNotExist)?;
    let mut statements = statements(&policy);
    let before = statements.len();
    statements.retain(|statement| !has_label(statement, label));
    if statements.len() == before {
        return Err(CommandError::PermissionDoesNotExist);
    }
    if statements.is_empty() {
        return Ok(None);
    }
    policy["Statement"] = Value::Array(statements);
    Ok(Some(policy.to_string()))
}

/// A policy with the `Allow` statements that `before` has and `after` lacks. `None` if there are none.
pub(super) fn withdrawn(before: Option<&str>, after: Option<&str>) -> Option<String> {
    let mut policy = parsed(before)?;
    let kept = parsed(after).as_ref().map_or_default(statements);
    let mut removed = statements(&policy);
    removed.retain(|it| it["Effect"] == "Allow" && !kept.contains(it));
    if removed.is_empty() {
        return None;
    }
    policy["Statement"] = Value::Array(removed);
    Some(policy.to_string())
}

pub(super) fn has_deny(policy: Option<&str>) -> bool {
    parsed(policy).is_some_and(|it| statements(&it).iter().any(|it| it["Effect"] == "Deny"))
}

/// Parses a policy. The crates `sqs` and `sns` have checked that it is a JSON object.
fn parsed(policy: Option<&str>) -> Option<Value> {
    let policy: Value = serde_json::from_str(policy?).ok()?;
    policy.is_object().then_some(policy)
}

/// The statements of a policy, which can have a single statement instead of a list.
fn statements(policy: &Value) -> Vec<Value> {
    match policy.get("Statement") {
        Some(Value::Array(statements)) => statements.clone(),
        Some(statement @ Value::Object(_)) => vec![statement.clone()],
        Some(_) | None => Vec::new(),
    }
}

fn has_label(statement: &Value, label: &str) -> bool {
    statement.get("Sid").and_then(Value::as_str) == Some(label)
}

fn one_or_many(mut texts: Vec<String>) -> Value {
    match texts.len() {
        1 => Value::String(texts.remove(0)),
        _ => Value::from(texts),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn queue() -> QueueKey {
        QueueKey { account: "111111111111".to_owned(), region: "eu-west-1".to_owned(), name: "orders".to_owned() }
    }

    fn add(policy: Option<&str>, label: &str) -> Result<String, CommandError> {
        let accounts = ["222222222222".to_owned()];
        let permission =
            Permission { label, accounts: &accounts, actions: &["SendMessage".to_owned()], partition: "aws" };
        with_statement(policy, &queue(), permission)
    }

    #[test]
    fn add_permission_adds_a_statement_to_the_policy() {
        let policy: Value = serde_json::from_str(&add(None, "send").unwrap()).unwrap();
        let expected = json!({
            "Version": "2008-10-17",
            "Id": "arn:aws:sqs:eu-west-1:111111111111:orders/SQSDefaultPolicy",
            "Statement": [{
                "Sid": "send",
                "Effect": "Allow",
                "Principal": { "AWS": "arn:aws:iam::222222222222:root" },
                "Action": "SQS:SendMessage",
                "Resource": "arn:aws:sqs:eu-west-1:111111111111:orders",
            }],
        });
        assert_eq!(policy, expected);
    }

    #[test]
    fn permission_changes_keep_the_rest_of_the_policy() {
        let own = r#"{"Statement":{"Sid":"mine","Effect":"Deny"},"Version":"2012-10-17"}"#;
        let both = add(Some(own), "send").unwrap();
        assert_eq!(add(Some(&both), "mine"), Err(CommandError::PermissionExists));
        let mine = without_statement(Some(&both), "send").unwrap().unwrap();
        let mine: Value = serde_json::from_str(&mine).unwrap();
        assert_eq!(mine["Statement"], json!([{ "Sid": "mine", "Effect": "Deny" }]));
        assert_eq!(mine["Version"], "2012-10-17");
    }

    #[test]
    fn removing_the_last_permission_removes_the_policy() {
        let policy = add(None, "send").unwrap();
        let missing = Err(CommandError::PermissionDoesNotExist);
        assert_eq!(without_statement(Some(&policy), "other"), missing);
        assert_eq!(without_statement(None, "send"), missing);
        assert_eq!(without_statement(Some(&policy), "send"), Ok(None));
    }

    #[test]
    fn a_policy_has_at_most_twenty_statements() {
        let mut policy = add(None, "0").unwrap();
        for number in 1..STATEMENT_LIMIT {
            policy = add(Some(&policy), &number.to_string()).unwrap();
        }
        assert_eq!(add(Some(&policy), "x"), Err(CommandError::TooManyPermissions));
    }
}
