//! Permissions of an access key: converts `--may` and its options to an IAM policy, and a policy to short text.

use std::collections::BTreeSet;
use std::path::PathBuf;

use anyhow::Context;
use clap::{Args, ValueEnum};
use serde_json::{Value, json};

use crate::failure::Failure;
use crate::files::text_file;
use crate::terminal::output::print_error;

/// Permissions of an access key. Without options, it has full access to its account.
#[derive(Args, Debug)]
pub(super) struct GrantArgs {
    /// Allow only these operations [default: everything in the account]
    #[arg(long, value_enum, value_delimiter = ',', value_name = "WORDS")]
    may: Vec<Grant>,
    /// Queues to which --may applies: names such as 'orders*', separated by commas, or ARNs of other accounts
    /// [default: all, without --topic]
    #[arg(long = "queue", value_delimiter = ',', value_name = "NAMES", requires = "may")]
    queues: Vec<String>,
    /// Topics to which --may applies, in the same form [default: all, without --queue]
    #[arg(long = "topic", value_delimiter = ',', value_name = "NAMES", requires = "may")]
    topics: Vec<String>,
    /// File with the permissions as an IAM policy, instead of --may
    #[arg(long, value_name = "FILE", conflicts_with = "may")]
    policy: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Grant {
    /// Send messages to queues
    Send,
    /// Receive messages from queues, hide and delete them
    Receive,
    /// Delete all messages of a queue
    Purge,
    /// Publish to topics
    Publish,
    /// Subscribe to topics, and unsubscribe
    Subscribe,
    /// Do everything with the given queues and topics, including creating and deleting them
    Manage,
}

const QUEUE_GRANTS: [(Grant, &[&str]); 4] = [
    (Grant::Send, &["sqs:SendMessage", "sqs:GetQueueAttributes", "sqs:GetQueueUrl"]),
    (
        Grant::Receive,
        &[
            "sqs:ReceiveMessage",
            "sqs:DeleteMessage",
            "sqs:ChangeMessageVisibility",
            "sqs:GetQueueAttributes",
            "sqs:GetQueueUrl",
        ],
    ),
    (Grant::Purge, &["sqs:PurgeQueue", "sqs:GetQueueAttributes", "sqs:GetQueueUrl"]),
    (Grant::Manage, &["sqs:*"]),
];
const TOPIC_GRANTS: [(Grant, &[&str]); 3] = [
    (Grant::Publish, &["sns:Publish"]),
    (
        Grant::Subscribe,
        &[
            "sns:Subscribe",
            "sns:ConfirmSubscription",
            "sns:Unsubscribe",
            "sns:ListSubscriptionsByTopic",
            "sns:GetSubscriptionAttributes",
            "sns:SetSubscriptionAttributes",
            "sns:GetTopicAttributes",
        ],
    ),
    (Grant::Manage, &["sns:*"]),
];

impl GrantArgs {
    /// The policy for a key of this account; `None` for full access.
    pub(super) fn policy(&self, account: &str) -> Result<Option<String>, Failure> {
        if let Some(file) = &self.policy {
            let policy = text_file::read(file);
            let policy = policy.with_context(|| format!("cannot read {}", file.display()))?;
            for warning in zonemq_node::unknown_actions(&policy) {
                print_error!("warning: {}: {warning}", file.display());
            }
            return Ok(Some(policy));
        }
        if self.may.is_empty() {
            return Ok(None);
        }
        // If only queues or only topics are named, the permissions apply only to these.
        let applies = |named: &[String], others: &[String]| !named.is_empty() || others.is_empty();
        let queues = applies(&self.queues, &self.topics);
        let topics = applies(&self.topics, &self.queues);
        let statements =
            [(queues, "sqs", &self.queues, &QUEUE_GRANTS[..]), (topics, "sns", &self.topics, &TOPIC_GRANTS[..])];
        let mut policy = Vec::new();
        for (is_selected, service, named, grants) in statements {
            let actions = self.actions(grants, is_selected);
            if is_selected && !actions.is_empty() {
                policy.push(json!({
                    "Effect": "Allow",
                    "Action": actions,
                    "Resource": resources(service, account, named),
                }));
            } else if !actions.is_empty() || !named.is_empty() {
                return Err(Failure::usage(
                    "the operations in --may do not fit the other options: send, receive and purge apply to \
                     queues (--queue), publish and subscribe to topics (--topic)",
                ));
            }
        }
        Ok(Some(json!({"Version": "2012-10-17", "Statement": policy}).to_string()))
    }

    /// The allowed actions for queues or topics. `manage` applies only to what is named.
    fn actions(&self, table: &[(Grant, &[&'static str])], is_selected: bool) -> BTreeSet<&'static str> {
        let granted =
            table.iter().filter(|(grant, _)| self.may.contains(grant) && (is_selected || *grant != Grant::Manage));
        granted.flat_map(|(_, actions)| *actions).copied().collect()
    }
}

fn resources(service: &str, account: &str, named: &[String]) -> Vec<String> {
    let arn = |name: &str| format!("arn:aws:{service}:*:{account}:{name}");
    if named.is_empty() {
        return vec![arn("*")];
    }
    let resource = |name: &String| {
        if name.starts_with("arn:") { name.clone() } else { arn(name) }
    };
    named.iter().map(resource).collect()
}

/// A short description of a policy for a table.
pub(super) fn summary(policy: Option<&str>) -> String {
    let Some(policy) = policy else {
        return "everything".to_owned();
    };
    let policy: Value = serde_json::from_str(policy).unwrap_or_default();
    let statements = match &policy["Statement"] {
        Value::Array(statements) => statements.iter().collect(),
        statement => vec![statement],
    };
    let statements: Vec<String> = statements.into_iter().map(statement).collect();
    statements.join("\n")
}

fn statement(statement: &Value) -> String {
    let texts = |name: &str| -> Vec<String> {
        let text = |value: &Value| value.as_str().map(str::to_owned);
        match &statement[name] {
            Value::Array(values) => values.iter().filter_map(text).collect(),
            value => text(value).into_iter().collect(),
        }
    };
    let actions = texts("Action");
    let resources = texts("Resource");
    let is_simple = statement["Effect"] == "Allow" && statement.get("Condition").is_none();
    if !is_simple || actions.is_empty() || resources.is_empty() {
        return statement.to_string();
    }
    let has_action = |wanted: &&str| actions.iter().any(|action| action == wanted);
    let words = QUEUE_GRANTS.iter().chain(&TOPIC_GRANTS);
    let (words, covered): (Vec<_>, Vec<_>) = words
        .filter(|(_, wanted)| wanted.iter().all(has_action))
        .filter_map(|(grant, wanted)| Some((grant.to_possible_value()?.get_name().to_owned(), *wanted)))
        .unzip();
    let is_uncovered = |action: &&String| !covered.concat().contains(&action.as_str());
    let others = actions.iter().filter(is_uncovered).cloned();
    let may: Vec<String> = words.into_iter().chain(others).collect();
    let name = |arn: &String| arn.rsplit(':').next().unwrap_or_default().to_owned();
    let names: Vec<String> = resources.iter().map(name).collect();
    let kind = if resources.iter().all(|arn| arn.starts_with("arn:aws:sns:")) { "topics" } else { "queues" };
    format!("{}: {kind} {}", may.join(", "), names.join(", "))
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Command {
        #[command(flatten)]
        grants: GrantArgs,
    }

    fn policy(words: &str) -> Result<Option<String>, String> {
        let words = ["keys"].into_iter().chain(words.split_whitespace());
        let command = Command::try_parse_from(words).map_err(|error| error.to_string())?;
        let policy = command.grants.policy("111111111111");
        policy.map_err(|failure| format!("{failure:?}"))
    }

    #[test]
    fn grant_options_convert_to_an_iam_policy_and_back() {
        for (words, expected) in [
            ("", "everything"),
            ("--may send", "send: queues *"),
            ("--may send,receive --queue orders*", "send, receive: queues orders*"),
            ("--may publish --topic a,b", "publish: topics a, b"),
            ("--may manage --queue own-*", "manage: queues own-*"),
            ("--may receive,subscribe --queue q --topic t", "receive: queues q\nsubscribe: topics t"),
            ("--may manage", "manage: queues *\nmanage: topics *"),
        ] {
            let policy = policy(words).expect(words);
            assert_eq!(summary(policy.as_deref()), expected, "{words}");
        }
        let send = policy("--may purge --queue arn:aws:sqs:*:222222222222:q").expect("a policy");
        let wanted = json!({"Version": "2012-10-17", "Statement": [{
            "Effect": "Allow",
            "Action": ["sqs:GetQueueAttributes", "sqs:GetQueueUrl", "sqs:PurgeQueue"],
            "Resource": ["arn:aws:sqs:*:222222222222:q"],
        }]});
        assert_eq!(send, Some(wanted.to_string()));
    }

    #[test]
    fn invalid_grant_options_are_rejected() {
        for words in [
            "--queue orders",
            "--may send --topic events",
            "--may send,publish --queue orders",
            "--may publish --queue orders --topic events",
            "--may fly",
            "--may send --policy file",
        ] {
            assert!(policy(words).is_err(), "{words}");
        }
    }

    #[test]
    fn policy_without_matching_grant_options_is_summarized_literally() {
        let summary = |statement: &str| summary(Some(&format!(r#"{{"Statement": {statement}}}"#)));
        let deny = r#"{"Action":"*","Effect":"Deny","Resource":"*"}"#;
        assert_eq!(summary(deny), deny);
        let tag = r#"{"Effect": "Allow", "Action": "sqs:TagQueue", "Resource": "arn:aws:sqs:*:*:a"}"#;
        assert_eq!(summary(tag), "sqs:TagQueue: queues a");
    }
}
