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
            QueueType::Standard => setting.reject_fifo_attribute()?,
            QueueType::Fifo => {}
        }
        setting.apply_to(&mut changes, queue, caller)?;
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
    let wants_fifo = input.iter().any(|(name, value)| {
        name.as_str() == QueueAttribute::FifoQueue.as_str() && equals_ignoring_case(value.as_str(), "true")
    });
    if wants_fifo { QueueType::Fifo } else { QueueType::Standard }
}

/// The part of these attributes that an error of the state repeats.
pub(crate) fn subject_of(input: &QueueAttributesInput<'_>) -> Subject {
    let mut policies = input
        .iter()
        .filter_map(|(name, value)| (name.as_str() == QueueAttribute::RedrivePolicy.as_str()).then_some(value));
    policies.next().map_or(Subject::Request, |policy| {
        let text = policy.as_str().to_owned();
        let short_form = redrive::short_form(&text);
        Subject::RedrivePolicy { text, short_form }
    })
}

/// An attribute and its new value.
struct Setting<'i> {
    attribute: QueueAttribute,
    text: &'i str,
    policies_apply: bool,
}

impl Setting<'_> {
    fn reject_fifo_attribute(&self) -> Result<(), Error> {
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

    fn apply_to(&self, changes: &mut AttributeChanges, queue: &QueueKey, caller: &Caller<'_>) -> Result<(), Error> {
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
                changes.content_based_deduplication = Some(self.boolean()?);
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
                if !equals_ignoring_case(self.text, "true") {
                    return Err(Error::invalid_attribute(
                        "Invalid value for the parameter FifoQueue. Reason: Modifying queue type \
                         is not supported.",
                    ));
                }
            }
            QueueAttribute::KmsMasterKeyId => {
                changes.kms_master_key_id = Some(self.set_or_remove(|id| Ok(id.to_owned()))?);
            }
            QueueAttribute::KmsDataKeyReusePeriodSeconds => {
                let (min, max) = limits::KMS_DATA_KEY_REUSE_SECONDS.into_inner();
                changes.kms_data_key_reuse_period = Some(self.seconds(min, max)?);
            }
            QueueAttribute::SqsManagedSseEnabled => {
                changes.sqs_managed_sse_enabled = Some(self.boolean()?);
            }
            QueueAttribute::Policy => {
                changes.policy = Some(self.set_or_remove(|_| self.policy())?);
            }
            QueueAttribute::RedrivePolicy => {
                changes.redrive_policy = Some(self.set_or_remove(|text| redrive::read_policy(text, queue, caller))?);
            }
            QueueAttribute::RedriveAllowPolicy => {
                changes.redrive_allow_policy = Some(self.set_or_remove(redrive::read_allow_policy)?);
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

    fn number(&self, min: u32, max: u32) -> Result<u32, Error> {
        let number = self.text.parse().ok();
        number.filter(|number| (min..=max).contains(number)).ok_or_else(|| self.invalid())
    }

    fn seconds(&self, min: u32, max: u32) -> Result<Seconds, Error> {
        self.number(min, max).map(Seconds)
    }

    fn boolean(&self) -> Result<bool, Error> {
        match () {
            () if equals_ignoring_case(self.text, "true") => Ok(true),
            () if equals_ignoring_case(self.text, "false") => Ok(false),
            () => Err(self.invalid()),
        }
    }

    fn one_of<T: Copy, const N: usize>(&self, values: [(&str, T); N]) -> Result<T, Error> {
        let too_many = values.iter().find(|(name, _)| *name == self.text);
        too_many.map(|(_, value)| *value).ok_or_else(|| self.invalid())
    }

    /// An empty value removes the attribute.
    fn set_or_remove<T>(&self, read: impl FnOnce(&str) -> Result<T, Error>) -> Result<Change<T>, Error> {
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
    let too_many = |count: usize, what: &str, max: usize| {
        format!("{count} {what} found in a statement from the submitted policy, max allowed is {max}")
    };
    if statements > limits::POLICY_STATEMENTS {
        return Err(over_limit(format!(
            "{statements} statements were found in the submitted policy, max allowed is {}",
            limits::POLICY_STATEMENTS
        )));
    }
    for (count, what, max) in
        [(actions, "actions were", limits::POLICY_ACTIONS), (conditions, "conditions were", limits::POLICY_CONDITIONS)]
    {
        if count > max {
            return Err(over_limit(too_many(count, what, max)));
        }
    }
    if principals > limits::POLICY_PRINCIPALS {
        let too_many = too_many(principals, "principals were", limits::POLICY_PRINCIPALS);
        return Err(Error::invalid_attribute(format!("Invalid value for the parameter {too_many}.")));
    }
    Ok(())
}

fn over_limit(message: impl Into<String>) -> Error {
    Error::new(ErrorCode::OverLimit, message)
}

/// Removes whitespace between the elements of JSON. Keys keep their order.
fn minified(json: &str) -> String {
    let mut in_string = false;
    let mut is_escaped = false;
    let is_kept = |character: &char| {
        let is_quote = *character == '"' && !is_escaped;
        is_escaped = in_string && *character == '\\' && !is_escaped;
        in_string ^= is_quote;
        in_string || !matches!(character, ' ' | '\t' | '\n' | '\r')
    };
    json.chars().filter(is_kept).collect()
}

fn equals_ignoring_case(text: &str, word: &str) -> bool {
    text.eq_ignore_ascii_case(word)
}
