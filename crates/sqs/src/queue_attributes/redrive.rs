//! `RedrivePolicy` and `RedriveAllowPolicy`, whose values are JSON.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use zonemq_queue::ids::QueueKey;
use zonemq_queue::queues::attributes::{RedriveAllowPolicy, RedrivePolicy};

use crate::arn::{arn_of, queue_of_arn};
use crate::caller::Caller;
use crate::error::{DEAD_LETTER_QUEUE_OF_OTHER_TYPE, Error};
use crate::json_size;
use crate::limits;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct PolicyInput {
    dead_letter_target_arn: Option<Value>,
    max_receive_count: Option<Value>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct PolicyOutput {
    dead_letter_target_arn: String,
    max_receive_count: u32,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct AllowPolicy {
    redrive_permission: Permission,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    source_queue_arns: Vec<String>,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
enum Permission {
    #[default]
    AllowAll,
    DenyAll,
    ByQueue,
}

pub(super) fn read_policy(text: &str, source: &QueueKey, caller: &Caller<'_>) -> Result<RedrivePolicy, Error> {
    let invalid = |reason: &str| Error::invalid_value(text, "RedrivePolicy", reason);
    let missing = |name: &str| invalid(&format!("Redrive policy does not contain mandatory attribute: {name}."));
    let policy = json_size::parse::<PolicyInput>(text.as_bytes())
        .ok_or_else(|| invalid("Redrive policy is not a valid JSON map."))?;
    let target = policy.dead_letter_target_arn.ok_or_else(|| missing("deadLetterTargetArn"))?;
    let dead_letter_queue =
        target.as_str().and_then(queue_of_arn).ok_or_else(|| invalid("Invalid value for deadLetterTargetArn."))?;
    if !caller.may_redrive(source, &dead_letter_queue) {
        return Err(invalid("Dead letter target owner should be same as the source."));
    }
    let count = policy.max_receive_count.ok_or_else(|| missing("maxReceiveCount"))?;
    // Numbers in quotes are accepted, because many templates contain them.
    let number = match &count {
        Value::String(digits) => digits.parse().ok(),
        other => other.as_u64(),
    };
    let max_receive_count = number
        .and_then(|number| u32::try_from(number).ok())
        .filter(|number| (1..=limits::MAX_RECEIVE_COUNT).contains(number))
        .ok_or_else(|| {
            let count = count.as_str().map_or_else(|| count.to_string(), str::to_owned);
            invalid(&format!(
                "Invalid value for maxReceiveCount: {count}, valid values are from 1 to {} both \
                 inclusive.",
                limits::MAX_RECEIVE_COUNT
            ))
        })?;
    if dead_letter_queue.is_fifo() != source.is_fifo() {
        return Err(invalid(DEAD_LETTER_QUEUE_OF_OTHER_TYPE));
    }
    Ok(RedrivePolicy { dead_letter_queue, max_receive_count })
}

/// The short form in which AWS repeats a policy that the dead-letter queue does not permit.
pub(super) fn short_form(policy: &str) -> String {
    let Some(policy) = json_size::parse::<PolicyInput>(policy.as_bytes()) else {
        return policy.to_owned();
    };
    let text = |value: Option<Value>| match value {
        Some(Value::String(text)) => text,
        other => other.map_or_else(String::new, |other| other.to_string()),
    };
    format!(
        "RedrivePolicy(maxReceiveCount={}, deadLetterTargetArn={})",
        text(policy.max_receive_count),
        text(policy.dead_letter_target_arn)
    )
}

pub(super) fn write_policy(policy: &RedrivePolicy) -> String {
    write(&PolicyOutput {
        dead_letter_target_arn: arn_of(&policy.dead_letter_queue),
        max_receive_count: policy.max_receive_count,
    })
}

pub(super) fn read_allow_policy(text: &str) -> Result<RedriveAllowPolicy, Error> {
    let invalid = |reason: &str| Error::invalid_value(text, "RedriveAllowPolicy", reason);
    let policy = json_size::parse::<AllowPolicy>(text.as_bytes()).ok_or_else(|| {
        invalid("Amazon SQS can't create the redrive allow policy, because it is in an unsupported format.")
    })?;
    let arns = &policy.source_queue_arns;
    match policy.redrive_permission {
        Permission::AllowAll | Permission::DenyAll if !arns.is_empty() => Err(invalid(
            "Amazon SQS can't create the redrive allow policy. When you specify redrivePermission \
             as allowAll or denyAll, you can't specify sourceQueueArns.",
        )),
        Permission::AllowAll => Ok(RedriveAllowPolicy::AllowAll),
        Permission::DenyAll => Ok(RedriveAllowPolicy::DenyAll),
        Permission::ByQueue if arns.is_empty() => Err(invalid(
            "Amazon SQS can't create the redrive allow policy. When you specify redrivePermission \
             as byQueue, you must specify sourceQueueArns.",
        )),
        Permission::ByQueue if arns.len() > limits::REDRIVE_SOURCE_QUEUES => Err(invalid(&format!(
            "Amazon SQS can't create the redrive allow policy. You can specify up to {} source \
             queue ARNs.",
            limits::REDRIVE_SOURCE_QUEUES
        ))),
        Permission::ByQueue => arns
            .iter()
            .map(|arn| queue_of_arn(arn))
            .collect::<Option<Vec<_>>>()
            .map(RedriveAllowPolicy::ByQueue)
            .ok_or_else(|| invalid("Invalid value for sourceQueueArns.")),
    }
}

pub(super) fn write_allow_policy(policy: &RedriveAllowPolicy) -> String {
    let (redrive_permission, sources) = match policy {
        RedriveAllowPolicy::AllowAll => (Permission::AllowAll, &[][..]),
        RedriveAllowPolicy::DenyAll => (Permission::DenyAll, &[][..]),
        RedriveAllowPolicy::ByQueue(sources) => (Permission::ByQueue, &sources[..]),
    };
    write(&AllowPolicy { redrive_permission, source_queue_arns: sources.iter().map(arn_of).collect() })
}

fn write(policy: &impl Serialize) -> String {
    // Never fails: there are only strings, numbers and lists of them.
    serde_json::to_string(policy).unwrap_or_default()
}
