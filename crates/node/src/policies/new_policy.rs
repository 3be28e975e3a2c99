//! Checks a policy that is being set for unknown actions and condition keys.

use zonemq_policy::{Kind, Policy, likely_meant};
use zonemq_queue::cluster::access_keys::AccessKeyCommand;
use zonemq_queue::command::Command;
use zonemq_queue::queues::attributes::Change;
use zonemq_queue::topics::command::TopicCommand;

/// The maximum number of unknown actions that are reported for one policy.
const MAX_WARNINGS: usize = 20;

/// Returns a warning for each action in a policy that matches no request to zonemq, up to twenty.
pub fn unknown_actions(policy: &str) -> Vec<String> {
    let queue_actions = zonemq_sqs::OperationName::ALL.iter().map(|it| format!("sqs:{}", it.as_str()));
    let topic_actions = zonemq_sns::Operation::ALL.iter().map(|it| format!("sns:{it}"));
    // Batch operations are not actions: they need the action of their entries. `sns:Receive` is in AWS's default topic
    // policy.
    let operations = queue_actions.chain(topic_actions).filter(|it| !it.ends_with("Batch"));
    let known: Vec<String> = operations.chain(["sns:Receive", "sts:GetCallerIdentity"].map(str::to_owned)).collect();
    let sentence = |action: String| {
        let hint = if action.to_ascii_lowercase().starts_with("cloudwatch:") {
            ": metrics need sqs:GetQueueAttributes and sqs:ListQueues".to_owned()
        } else {
            let suggestion = likely_meant(&action, known.iter().map(String::as_str));
            suggestion.map_or_else(String::new, |it| format!(": did you mean {it}?"))
        };
        format!("the action {action:.80} matches no request to zonemq{hint}")
    };
    let mut unknown = Vec::from_iter(Policy::actions_besides(policy, &known));
    // Actions of other services are rarely mistakes, so they come last.
    unknown.sort_by_key(|it| !it.starts_with("sqs:") && !it.starts_with("sns:"));
    unknown.into_iter().take(MAX_WARNINGS).map(sentence).collect()
}

/// A policy that a command sets.
#[derive(Clone, Copy)]
pub(crate) struct NewPolicy<'c> {
    kind: Kind,
    text: &'c str,
    /// The name of the queue, topic or user that gets the policy.
    owner: &'c str,
}

impl<'c> NewPolicy<'c> {
    pub(crate) fn of(command: &'c Command) -> Option<NewPolicy<'c>> {
        let (kind, text, owner) = match command {
            Command::CreateQueue { queue, attributes: changes, .. }
            | Command::SetQueueAttributes { queue, changes } => match &changes.policy {
                Some(Change::Set(text)) => (Kind::Resource, text, &queue.name),
                _ => return None,
            },
            Command::Topic(command) => match &**command {
                TopicCommand::Create { topic, attributes, .. } => {
                    (Kind::Resource, attributes.get("Policy")?, &topic.name)
                }
                TopicCommand::SetAttribute { topic, name, value } if name == "Policy" => {
                    (Kind::Resource, value.as_ref()?, &topic.name)
                }
                _ => return None,
            },
            Command::AccessKey(command) => match &**command {
                AccessKeyCommand::CreateWithPolicy { policy, user, .. } => (Kind::Identity, policy, user),
                _ => return None,
            },
            _ => return None,
        };
        Some(NewPolicy { kind, text, owner })
    }

    /// Logs the actions and condition keys that no request has. The client gets no error for them, as in AWS.
    pub(crate) fn warn(self) {
        for warning in unknown_actions(self.text) {
            tracing::warn!(of = self.owner, warning, "a policy has an unknown action");
        }
        let Ok(policy) = Policy::read(self.kind, self.text) else {
            return;
        };
        let keys: Vec<&str> = policy.absent_keys().collect();
        if !keys.is_empty() {
            tracing::warn!(
                of = self.owner,
                ?keys,
                "a policy has condition keys that are never present in a request: they are evaluated as absent"
            );
        }
    }
}
