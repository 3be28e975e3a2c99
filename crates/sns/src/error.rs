//! The errors of SNS.

use std::fmt;

use http::StatusCode;
use zonemq_filter::PolicyError;
use zonemq_queue::command::{CommandError, MasterKeyError};
use zonemq_queue::topics::command::TopicError;

use crate::operation::Operation;

/// A marker in the extensions of a response: a topic or subscription exists with other attributes. SNS has no error
/// code for that.
#[derive(Clone, Copy, Debug)]
pub struct HasOtherAttributes;

/// An error with its code and message.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}: {message}", self.code())]
pub(crate) struct Error {
    pub(crate) kind: Kind,
    pub(crate) message: String,
}

/// The kind of error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    AuthorizationError,
    BatchEntryIdsNotDistinct,
    BatchRequestTooLong,
    EmptyBatchRequest,
    HasOtherAttributes,
    IncompleteSignature,
    InternalError,
    InvalidAction,
    InvalidBatchEntryId,
    InvalidClientTokenId,
    InvalidParameter,
    KmsDisabled,
    KmsNotFound,
    MissingAuthenticationToken,
    NotFound,
    ParameterValueInvalid,
    ResourceNotFound,
    ServiceUnavailable,
    SignatureDoesNotMatch,
    SubscriptionLimitExceeded,
    TagLimitExceeded,
    Throttling,
    TooManyEntriesInBatchRequest,
    TopicLimitExceeded,
    ValidationError,
}

impl Error {
    pub(crate) fn new(kind: Kind, message: impl Into<String>) -> Error {
        let message = message.into();
        Error { kind, message }
    }

    pub(crate) fn invalid(what: impl fmt::Display) -> Error {
        Error::new(Kind::InvalidParameter, format!("Invalid parameter: {what}"))
    }

    fn other_attributes(resource: &str) -> Error {
        let why = format!("Attributes Reason: {resource} already exists with different attributes");
        Error { kind: Kind::HasOtherAttributes, ..Error::invalid(why) }
    }

    /// A required member is missing. `path` is its name in AWS's model, which begins in lower case.
    pub(crate) fn missing(path: &str) -> Error {
        let message = format!(
            "1 validation error detected: Value null at '{path}' failed to satisfy constraint: Member must not be null"
        );
        Error::new(Kind::ValidationError, message)
    }

    /// The reply does not match the command, which is a bug in zonemq.
    pub(crate) fn unexpected_reply() -> Error {
        Error::new(Kind::InternalError, "The reply does not match the request.")
    }

    pub(crate) fn code(&self) -> &'static str {
        match self.kind {
            Kind::AuthorizationError => "AuthorizationError",
            Kind::BatchEntryIdsNotDistinct => "BatchEntryIdsNotDistinct",
            Kind::BatchRequestTooLong => "BatchRequestTooLong",
            Kind::EmptyBatchRequest => "EmptyBatchRequest",
            Kind::IncompleteSignature => "IncompleteSignature",
            Kind::InternalError => "InternalError",
            Kind::InvalidAction => "InvalidAction",
            Kind::InvalidBatchEntryId => "InvalidBatchEntryId",
            Kind::InvalidClientTokenId => "InvalidClientTokenId",
            Kind::InvalidParameter | Kind::HasOtherAttributes => "InvalidParameter",
            Kind::KmsDisabled => "KMSDisabled",
            Kind::KmsNotFound => "KMSNotFound",
            Kind::MissingAuthenticationToken => "MissingAuthenticationToken",
            Kind::NotFound => "NotFound",
            Kind::ParameterValueInvalid => "ParameterValueInvalid",
            Kind::ResourceNotFound => "ResourceNotFound",
            Kind::ServiceUnavailable => "ServiceUnavailable",
            Kind::SignatureDoesNotMatch => "SignatureDoesNotMatch",
            Kind::SubscriptionLimitExceeded => "SubscriptionLimitExceeded",
            Kind::Throttling => "Throttling",
            Kind::TagLimitExceeded => "TagLimitExceeded",
            Kind::TooManyEntriesInBatchRequest => "TooManyEntriesInBatchRequest",
            Kind::TopicLimitExceeded => "TopicLimitExceeded",
            Kind::ValidationError => "ValidationError",
        }
    }

    pub(crate) fn status(&self) -> StatusCode {
        match self.kind {
            Kind::NotFound | Kind::ResourceNotFound => StatusCode::NOT_FOUND,
            Kind::SubscriptionLimitExceeded
            | Kind::TopicLimitExceeded
            | Kind::AuthorizationError
            | Kind::InvalidClientTokenId
            | Kind::MissingAuthenticationToken
            | Kind::SignatureDoesNotMatch => StatusCode::FORBIDDEN,
            Kind::InternalError => StatusCode::INTERNAL_SERVER_ERROR,
            Kind::ServiceUnavailable => StatusCode::SERVICE_UNAVAILABLE,
            _ => StatusCode::BAD_REQUEST,
        }
    }
}

/// Translates an error of the replicated state for this operation.
pub(crate) fn refused(error: CommandError, operation: Operation) -> Error {
    match error {
        CommandError::Topic(error) => from_topic_error(*error, operation),
        CommandError::PermissionExists => Error::invalid("Statement already exists"),
        CommandError::TooManyPermissions => Error::invalid("Policy Reason: too many statements"),
        CommandError::StorageFull => Error::new(
            Kind::ServiceUnavailable,
            "The cluster's disks are full. Messages can still be received and deleted. Publishing works again once there is space.",
        ),
        // The API's model has the code `Throttled` for this, but boto3 does not retry that code in its standard mode.
        CommandError::Overloaded | CommandError::MemoryFull => {
            Error::new(Kind::Throttling, format!("Nothing was published, because {error}. Try again later."))
        }
        CommandError::ChannelFull => Error::new(
            Kind::ServiceUnavailable,
            "Nothing was published, because too many messages are waiting for a subscribed queue whose nodes are unavailable or out of disk space. Try again later.",
        ),
        CommandError::FiltersChanged => {
            Error::new(Kind::ServiceUnavailable, format!("The publish was not completed, because {error}. Try again."))
        }
        CommandError::RequestAbandoned => {
            Error::new(Kind::ServiceUnavailable, "The request was cancelled before it was executed. Try again.")
        }
        CommandError::MasterKey(MasterKeyError::NotFound) => {
            Error::new(Kind::KmsNotFound, "The KMS key of this topic is not among those that the nodes were given.")
        }
        CommandError::MasterKey(MasterKeyError::Disabled) => {
            Error::new(Kind::KmsDisabled, "The KMS key of this topic is disabled.")
        }
        CommandError::AccessDenied(why) => Error::new(Kind::AuthorizationError, why),
        _ => Error::unexpected_reply(),
    }
}

fn from_topic_error(error: TopicError, operation: Operation) -> Error {
    let reason_prefix = match operation {
        Operation::Subscribe => "Attributes Reason: ",
        _ => "",
    };
    match error {
        TopicError::DoesNotExist if operation.is_tag_operation() => {
            Error::new(Kind::ResourceNotFound, "Resource does not exist")
        }
        TopicError::DoesNotExist => Error::new(Kind::NotFound, "Topic does not exist"),
        TopicError::HasOtherAttributes => Error::other_attributes("Topic"),
        TopicError::HasOtherTags => Error::invalid("Tags Reason: Topic already exists with different tags"),
        TopicError::SubscriptionDoesNotExist => Error::new(Kind::NotFound, "Subscription does not exist"),
        TopicError::SubscriptionExists => Error::other_attributes("Subscription"),
        TopicError::FilterPolicyIsInvalid { why } => Error::invalid(filter_policy(&why)),
        TopicError::TooManyTopics => {
            Error::new(Kind::TopicLimitExceeded, "The maximum number of topics has been reached.")
        }
        TopicError::TooManySubscriptions => Error::new(
            Kind::SubscriptionLimitExceeded,
            "The maximum number of subscriptions for this topic has been reached.",
        ),
        TopicError::TooManyTags => {
            Error::new(Kind::TagLimitExceeded, "Could not complete request: tag quota of per resource exceeded")
        }
        TopicError::DeduplicationIdMissing => Error::invalid(
            "The topic should either have ContentBasedDeduplication enabled or MessageDeduplicationId provided \
             explicitly",
        ),
        TopicError::MessageTooLong { .. } if operation == Operation::PublishBatch => batch_too_long(),
        TopicError::MessageTooLong { .. } => Error::invalid("Message too long"),
        TopicError::TokenIsUnknown => Error::invalid("Token"),
        TopicError::TokenIsOfOtherTopic => Error::invalid("Topic"),
        TopicError::ContractIsInvalid { why } => Error::invalid(format!("Contract Reason: {why}")),
        TopicError::ContractIsBroken { why } => Error::invalid(format!("Message Reason: {why}")),
        TopicError::NoHttpEndpoint => {
            Error::invalid("DeliveryPolicy: only subscriptions of HTTP endpoints can have this attribute")
        }
        TopicError::DeadLetterQueueOfOtherType => Error::invalid(format!(
            "{reason_prefix}RedrivePolicy: must use a FIFO queue as DLQ for a FIFO Subscription to a FIFO Topic."
        )),
        TopicError::NoRawDelivery(protocol) => Error::invalid(format!(
            "{reason_prefix}Delivery protocol [{}] does not support raw message delivery.",
            protocol.as_str()
        )),
    }
}

pub(crate) fn batch_too_long() -> Error {
    Error::new(Kind::BatchRequestTooLong, "The length of all the messages put together is more than the limit.")
}

/// The message for an invalid filter policy. Leaders send the reason as text.
pub(crate) fn filter_policy(why: &str) -> String {
    if why == PolicyError::Nested.to_string() { why.to_owned() } else { format!("FilterPolicy: {why}") }
}
