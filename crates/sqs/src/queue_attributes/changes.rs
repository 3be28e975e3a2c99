//! Validates the attributes that `CreateQueue` and `SetQueueAttributes` set.

use zonemq_policy::{Kind, Policy, PolicyError, Size};
use zonemq_queue::ids::QueueKey;
use zonemq_queue::queues::attributes::{AttributeChanges, Change, DeduplicationScope, FifoThroughputLimit};
use zonemq_queue::time::Seconds;

use super::{QueueAttribute, QueueAttributesInput, redrive};
use crate::caller::Caller;
use crate::error::{Error, ErrorCode, Subject};
use crate::limits;

/// The type of a queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum QueueType {
    Standard,
    Fifo,
}

impl QueueType {
    pub(crate) fn of(queue: &QueueKey) -> QueueType {
        if queue.is_fifo() { QueueType::Fifo } else { QueueType::Standard }
    }
}

/// Validates the attributes for a queue of this type.
pub(crate) fn changes(
    input: &QueueAttributesInput<'_>,
    queue: &QueueKey,
    caller: &Caller<'_>,
) -> Result<AttributeChanges, Error> {
    let mut changes = AttributeChanges::default();
    for (name, text) in input {
        let name = name.as_str();
        let attribute = QueueAttribute::named(name).ok_or_else(|| Error::unknown_attribute(name))?;
        let setting = Setting { attribute, text: text.as_str(), policies_apply: caller.policies_apply };
        match QueueType::of(queue) {
            QueueType::Standard => setting.check_is_no_fifo_attribute()?,
            QueueType::Fifo => {}
        }
        setting.put_into(&mut changes, queue, caller)?;
    }
    if changes.sqs_managed_sse_enabled == Some(true) && matches!(changes.kms_master_key_id, Some(Change::Set(_))) {
        return Err(Error::new(
            ErrorCode::InvalidAttributeName,
            "You can use one type of server-side encryption (SSE) at one time. You can either \
             enable KMS SSE or SQS SSE.",
        ));
    }
    Ok(changes)
}

/// The type of queue that `CreateQueue` asks for.
pub(crate) fn wanted_type(input: &QueueAttributesInput<'_>) -> QueueType {
    let wants_fifo = input
        .iter()
        .any(|(name, value)| name.as_str() == QueueAttribute::FifoQueue.as_str() && is(value.as_str(), "true"));
    if wants_fifo { QueueType::Fifo } else { QueueType::Standard }
}

/// The part of these attributes that an error of the state repeats.
pub(crate) fn subject_of(input: &QueueAttributesInput<'_>) -> Subject {
    let mut policies = input
        .iter()
        .filter_map(|(name, value)| (name.as_str() == QueueAttribute::RedrivePolicy.as_str()).then_some(value));
    policies.next().map_or(Subject::Request, |policy| {
        let text = policy.as_str().to_owned();
        let in_short = redrive::in_short(&text);
        Subject::RedrivePolicy { text, in_short }
    })
}

/// An attribute and its new value.
struct Setting<'i> {
    attribute: QueueAttribute,
    text: &'i str,
    policies_apply: bool,
}

impl Setting<'_> {
    fn check_is_no_fifo_attribute(&self) -> Result<(), Error> {
        let name = self.attribute.as_str();
        match self.attribute {
            QueueAttribute::ContentBasedDeduplication | QueueAttribute::FifoQueue => {
                Err(Error::unknown_attribute(name))
            }
            QueueAttribute::DeduplicationScope | QueueAttribute::FifoThroughputLimit => Err(Error::new(
                ErrorCode::InvalidAttributeName,
                format!("You can specify the {name} only when FifoQueue is set to true."),
            )),
            _ => Ok(()),
        }
    }

    fn put_into(&self, changes: &mut AttributeChanges, queue: &QueueKey, caller: &Caller<'_>) -> Result<(), Error> {
        match self.attribute {
            QueueAttribute::DelaySeconds => {
                changes.delay = Some(self.seconds(0, limits::DELAY_SECONDS)?);
            }
            QueueAttribute::MaximumMessageSize => {
                changes.maximum_message_size = Some(self.number(1024, 1_048_576)?);
            }
            QueueAttribute::MessageRetentionPeriod => {
                changes.message_retention_period = Some(self.seconds(60, 1_209_600)?);
            }
            QueueAttribute::ReceiveMessageWaitTimeSeconds => {
                let wait_time = self.seconds(0, limits::WAIT_TIME_SECONDS)?;
                changes.receive_message_wait_time = Some(wait_time);
            }
            QueueAttribute::VisibilityTimeout => {
                let timeout = self.seconds(0, limits::VISIBILITY_TIMEOUT_SECONDS)?;
                changes.visibility_timeout = Some(timeout);
            }
            QueueAttribute::ContentBasedDeduplication => {
                changes.content_based_deduplication = Some(self.truth()?);
            }
            QueueAttribute::DeduplicationScope => {
                changes.deduplication_scope = Some(self.one_of([
                    ("queue", DeduplicationScope::Queue),
                    ("messageGroup", DeduplicationScope::MessageGroup),
                ])?);
            }
            QueueAttribute::FifoThroughputLimit => {
                changes.fifo_throughput_limit = Some(self.one_of([
                    ("perQueue", FifoThroughputLimit::PerQueue),
                    ("perMessageGroupId", FifoThroughputLimit::PerMessageGroupId),
                ])?);
            }
            // The name of the queue determines its type, which never changes.
            QueueAttribute::FifoQueue => {
                if !is(self.text, "true") {
                    return Err(Error::invalid_attribute(
                        "Invalid value for the parameter FifoQueue. Reason: Modifying queue type \
                         is not supported.",
                    ));
                }
            }
            QueueAttribute::KmsMasterKeyId => {
                changes.kms_master_key_id = Some(self.or_nothing(|id| Ok(id.to_owned()))?);
            }
            QueueAttribute::KmsDataKeyReusePeriodSeconds => {
                let (least, most) = limits::KMS_DATA_KEY_REUSE_SECONDS.into_inner();
                changes.kms_data_key_reuse_period = Some(self.seconds(least, most)?);
            }
            QueueAttribute::SqsManagedSseEnabled => {
                changes.sqs_managed_sse_enabled = Some(self.truth()?);
            }
            QueueAttribute::Policy => {
                changes.policy = Some(self.or_nothing(|_| self.policy())?);
            }
            QueueAttribute::RedrivePolicy => {
                changes.redrive_policy = Some(self.or_nothing(|text| redrive::read_policy(text, queue, caller))?);
            }
            QueueAttribute::RedriveAllowPolicy => {
                changes.redrive_allow_policy = Some(self.or_nothing(redrive::read_allow_policy)?);
            }
            // Read-only attributes.
            QueueAttribute::ApproximateNumberOfMessages
            | QueueAttribute::ApproximateNumberOfMessagesDelayed
            | QueueAttribute::ApproximateNumberOfMessagesNotVisible
            | QueueAttribute::CreatedTimestamp
            | QueueAttribute::LastModifiedTimestamp
            | QueueAttribute::QueueArn => {
                return Err(Error::unknown_attribute(self.attribute.as_str()));
            }
        }
        Ok(())
    }

    fn number(&self, least: u32, most: u32) -> Result<u32, Error> {
        let number = self.text.parse().ok();
        number.filter(|number| (least..=most).contains(number)).ok_or_else(|| self.invalid())
    }

    fn seconds(&self, least: u32, most: u32) -> Result<Seconds, Error> {
        self.number(least, most).map(Seconds)
    }

    fn truth(&self) -> Result<bool, Error> {
        match () {
            () if is(self.text, "true") => Ok(true),
            () if is(self.text, "false") => Ok(false),
            () => Err(self.invalid()),
        }
    }

    fn one_of<T: Copy, const N: usize>(&self, values: [(&str, T); N]) -> Result<T, Error> {
        let found = values.iter().find(|(name, _)| *name == self.text);
        found.map(|(_, value)| *value).ok_or_else(|| self.invalid())
    }

    /// An empty value removes the attribute.
    fn or_nothing<T>(&self, read: impl FnOnce(&str) -> Result<T, Error>) -> Result<Change<T>, Error> {
        if self.text.is_empty() { Ok(Change::Remove) } else { read(self.text).map(Change::Set) }
    }

    /// The policy is stored as written, without whitespace between its elements. Policies with unsupported elements
    /// are rejected, since ignoring an element could grant access that it denies.
    fn policy(&self) -> Result<String, Error> {
        if self.text.len() > limits::POLICY_BYTES {
            return Err(over_limit("Submitted policy is over max allowed size."));
        }
        let policy = match Policy::read_new(Kind::Resource, self.text) {
            Err(error @ PolicyError::ConditionKey { .. }) if self.policies_apply => {
                let invalid = self.invalid().message;
                return Err(Error::invalid_attribute(format!("{invalid} Reason: {error}.")));
            }
            // AWS may have added this condition key, and policies do not apply here anyway.
            Err(PolicyError::ConditionKey { .. }) => Policy::parse(self.text),
            policy => policy,
        };
        let policy = policy.map_err(|_| self.invalid())?;
        check_size(policy.size())?;
        Ok(minified(self.text))
    }

    fn invalid(&self) -> Error {
        Error::invalid_attribute(format!("Invalid value for the parameter {}.", self.attribute.as_str()))
    }
}

fn check_size(size: Size) -> Result<(), Error> {
    let Size { statements, actions, conditions, principals } = size;
    let found = |count: usize, what: &str, most: usize| {
        format!("{count} {what} found in a statement from the submitted policy, max allowed is {most}")
    };
    if statements > limits::POLICY_STATEMENTS {
        return Err(over_limit(format!(
            "{statements} statements were found in the submitted policy, max allowed is {}",
            limits::POLICY_STATEMENTS
        )));
    }
    for (count, what, most) in
        [(actions, "actions were", limits::POLICY_ACTIONS), (conditions, "conditions were", limits::POLICY_CONDITIONS)]
    {
        if count > most {
            return Err(over_limit(found(count, what, most)));
        }
    }
    if principals > limits::POLICY_PRINCIPALS {
        let found = found(principals, "principals were", limits::POLICY_PRINCIPALS);
        return Err(Error::invalid_attribute(format!("Invalid value for the parameter {found}.")));
    }
    Ok(())
}

fn over_limit(message: impl Into<String>) -> Error {
    Error::new(ErrorCode::OverLimit, message)
}

/// Removes whitespace between the elements of JSON. Keys keep their order.
fn minified(json: &str) -> String {
    let mut in_text = false;
    let mut is_escaped = false;
    let is_part = |character: &char| {
        let ends = *character == '"' && !is_escaped;
        is_escaped = in_text && *character == '\\' && !is_escaped;
        in_text ^= ends;
        in_text || !matches!(character, ' ' | '\t' | '\n' | '\r')
    };
    json.chars().filter(is_part).collect()
}

fn is(text: &str, word: &str) -> bool {
    text.eq_ignore_ascii_case(word)
}
