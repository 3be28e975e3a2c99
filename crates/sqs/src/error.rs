//! The errors of SQS: shape, code, HTTP status and message.

use http::StatusCode;
use zonemq_queue::command::{CommandError, MasterKeyError, OTHER_TAGS};
use zonemq_queue::messages::receipt_handle::ReceiptHandle;
use zonemq_queue::time::Seconds;

use crate::limits;

/// An error with AWS's code and message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Error {
    pub(crate) code: ErrorCode,
    pub(crate) message: String,
}

/// The kind of error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ErrorCode {
    AccessDenied,
    BatchEntryIdsNotDistinct,
    BatchRequestTooLong,
    EmptyBatchRequest,
    EmptyValue,
    IncompleteSignature,
    InternalFailure,
    InvalidAttributeName,
    InvalidAttributeValue,
    InvalidBatchEntryId,
    InvalidClientTokenId,
    InvalidMessageContents,
    InvalidParameterValue,
    KmsDisabled,
    KmsNotFound,
    MessageNotInflight,
    MissingParameter,
    OverLimit,
    PurgeQueueInProgress,
    QueueDeletedRecently,
    QueueDoesNotExist,
    QueueNameExists,
    ReceiptHandleIsInvalid,
    RequestThrottled,
    RequestTimeout,
    RequestTooLarge,
    ResourceNotFound,
    Serialization,
    ServiceUnavailable,
    SignatureDoesNotMatch,
    TooManyEntriesInBatchRequest,
    UnknownOperation,
    /// An operation whose target does not begin with the name of SQS.
    UnknownService,
    UnsupportedOperation,
}

const DISK_IS_FULL: &str = "The cluster's disks are full. Messages can still be received and deleted. Sending works again once there is space.";

/// AWS writes two full stops.
pub(crate) const DEAD_LETTER_QUEUE_OF_OTHER_TYPE: &str = "Dead-letter queue must be same type of queue as the source..";

/// Namespace of an error's shape. Errors outside the model of SQS come from the framework on which AWS built SQS.
const MODEL: &str = "com.amazonaws.sqs";
const FRAMEWORK: &str = "com.amazon.coral.service";

/// Namespace and shape (the `__type` of JSON), code (`<Code>` of the query protocol and
/// `x-amzn-query-error`), HTTP status.
type Row = (&'static str, &'static str, &'static str, StatusCode);

impl ErrorCode {
    #[rustfmt::skip] // A table.
    fn row(self) -> Row {
        const BAD_REQUEST: StatusCode = StatusCode::BAD_REQUEST;
        const FORBIDDEN: StatusCode = StatusCode::FORBIDDEN;
        const NOT_FOUND: StatusCode = StatusCode::NOT_FOUND;
        match self {
            ErrorCode::AccessDenied => (FRAMEWORK, "AccessDeniedException", "AccessDenied", FORBIDDEN),
            ErrorCode::BatchEntryIdsNotDistinct => (MODEL, "BatchEntryIdsNotDistinct", "AWS.SimpleQueueService.BatchEntryIdsNotDistinct", BAD_REQUEST),
            ErrorCode::BatchRequestTooLong => (MODEL, "BatchRequestTooLong", "AWS.SimpleQueueService.BatchRequestTooLong", BAD_REQUEST),
            ErrorCode::EmptyBatchRequest => (MODEL, "EmptyBatchRequest", "AWS.SimpleQueueService.EmptyBatchRequest", BAD_REQUEST),
            ErrorCode::EmptyValue => (MODEL, "EmptyValue", "EmptyValue", BAD_REQUEST),
            ErrorCode::IncompleteSignature => (FRAMEWORK, "IncompleteSignatureException", "IncompleteSignature", BAD_REQUEST),
            ErrorCode::InternalFailure => (FRAMEWORK, "InternalFailure", "InternalFailure", StatusCode::INTERNAL_SERVER_ERROR),
            ErrorCode::InvalidAttributeName => (MODEL, "InvalidAttributeName", "InvalidAttributeName", BAD_REQUEST),
            ErrorCode::InvalidAttributeValue => (MODEL, "InvalidAttributeValue", "InvalidAttributeValue", BAD_REQUEST),
            ErrorCode::InvalidBatchEntryId => (MODEL, "InvalidBatchEntryId", "AWS.SimpleQueueService.InvalidBatchEntryId", BAD_REQUEST),
            ErrorCode::InvalidClientTokenId => (FRAMEWORK, "UnrecognizedClientException", "InvalidClientTokenId", FORBIDDEN),
            ErrorCode::InvalidMessageContents => (MODEL, "InvalidMessageContents", "InvalidMessageContents", BAD_REQUEST),
            ErrorCode::InvalidParameterValue => (FRAMEWORK, "InvalidParameterValueException", "InvalidParameterValue", BAD_REQUEST),
            ErrorCode::KmsDisabled => (MODEL, "KmsDisabled", "KMS.DisabledException", BAD_REQUEST),
            ErrorCode::KmsNotFound => (MODEL, "KmsNotFound", "KMS.NotFoundException", BAD_REQUEST),
            ErrorCode::MessageNotInflight => (MODEL, "MessageNotInflight", "AWS.SimpleQueueService.MessageNotInflight", BAD_REQUEST),
            ErrorCode::MissingParameter => (FRAMEWORK, "MissingRequiredParameterException", "MissingParameter", BAD_REQUEST),
            ErrorCode::OverLimit => (MODEL, "OverLimit", "OverLimit", FORBIDDEN),
            ErrorCode::PurgeQueueInProgress => (MODEL, "PurgeQueueInProgress", "AWS.SimpleQueueService.PurgeQueueInProgress", FORBIDDEN),
            ErrorCode::QueueDeletedRecently => (MODEL, "QueueDeletedRecently", "AWS.SimpleQueueService.QueueDeletedRecently", BAD_REQUEST),
            ErrorCode::QueueDoesNotExist => (MODEL, "QueueDoesNotExist", "AWS.SimpleQueueService.NonExistentQueue", BAD_REQUEST),
            ErrorCode::QueueNameExists => (MODEL, "QueueNameExists", "QueueAlreadyExists", BAD_REQUEST),
            ErrorCode::ReceiptHandleIsInvalid => (MODEL, "ReceiptHandleIsInvalid", "ReceiptHandleIsInvalid", NOT_FOUND),
            ErrorCode::RequestThrottled => (MODEL, "RequestThrottled", "RequestThrottled", FORBIDDEN),
            ErrorCode::RequestTimeout => (FRAMEWORK, "RequestTimeoutException", "RequestTimeout", StatusCode::REQUEST_TIMEOUT),
            ErrorCode::RequestTooLarge => (FRAMEWORK, "RequestEntityTooLargeException", "RequestEntityTooLarge", StatusCode::PAYLOAD_TOO_LARGE),
            ErrorCode::ResourceNotFound => (MODEL, "ResourceNotFoundException", "ResourceNotFoundException", NOT_FOUND),
            ErrorCode::Serialization => (FRAMEWORK, "SerializationException", "MalformedInput", BAD_REQUEST),
            ErrorCode::ServiceUnavailable => (MODEL, "ServiceUnavailable", "ServiceUnavailable", StatusCode::SERVICE_UNAVAILABLE),
            ErrorCode::SignatureDoesNotMatch => (FRAMEWORK, "InvalidSignatureException", "SignatureDoesNotMatch", FORBIDDEN),
            ErrorCode::TooManyEntriesInBatchRequest => (MODEL, "TooManyEntriesInBatchRequest", "AWS.SimpleQueueService.TooManyEntriesInBatchRequest", BAD_REQUEST),
            ErrorCode::UnknownOperation | ErrorCode::UnknownService => (FRAMEWORK, "UnknownOperationException", "InvalidAction", BAD_REQUEST),
            ErrorCode::UnsupportedOperation => (MODEL, "UnsupportedOperation", "AWS.SimpleQueueService.UnsupportedOperation", BAD_REQUEST),
        }
    }

    /// The `__type` of the JSON protocol.
    pub(crate) fn json_type(self) -> String {
        let (namespace, shape, _, _) = self.row();
        format!("{namespace}#{shape}")
    }

    /// The code that SDKs report.
    pub(crate) fn query_code(self) -> &'static str {
        self.row().2
    }

    pub(crate) fn status(self) -> StatusCode {
        self.row().3
    }

    /// Whether the request itself is wrong, so that a retry without changes cannot succeed.
    pub(crate) fn is_senders_fault(self) -> bool {
        !self.status().is_server_error()
    }
}

impl Error {
    pub(crate) fn new(code: ErrorCode, message: impl Into<String>) -> Error {
        Error { code, message: message.into() }
    }

    fn throttled(why: &CommandError) -> Error {
        Error::new(ErrorCode::RequestThrottled, format!("Nothing was stored, because {why}. Try again later."))
    }

    pub(crate) fn missing(parameter: &str) -> Error {
        Error::new(ErrorCode::MissingParameter, format!("The request must contain the parameter {parameter}."))
    }

    pub(crate) fn invalid_parameter(message: impl Into<String>) -> Error {
        Error::new(ErrorCode::InvalidParameterValue, message)
    }

    pub(crate) fn invalid_value(value: impl std::fmt::Display, parameter: &str, reason: &str) -> Error {
        Error::invalid_parameter(format!("Value {value} for parameter {parameter} is invalid. Reason: {reason}"))
    }

    /// A parameter was set that only FIFO queues support.
    pub(crate) fn not_for_this_queue_type(value: impl std::fmt::Display, parameter: &str) -> Error {
        Error::invalid_value(value, parameter, "The request include parameter that is not valid for this queue type.")
    }

    pub(crate) fn unknown_attribute(name: &str) -> Error {
        Error::new(ErrorCode::InvalidAttributeName, format!("Unknown Attribute {name}."))
    }

    pub(crate) fn queue_does_not_exist() -> Error {
        Error::new(ErrorCode::QueueDoesNotExist, "The specified queue does not exist.")
    }

    /// Like [`queue_does_not_exist`](Self::queue_does_not_exist), but lists the first few regions and accounts that
    /// have a queue of that name.
    pub(crate) fn queue_is_elsewhere(others: &[zonemq_queue::ids::QueueKey]) -> Error {
        const MAX_LISTED: usize = 3;
        let locations = others.iter().take(MAX_LISTED);
        let locations = locations.map(|it| format!("region {} of account {}", it.region, it.account));
        let locations = locations.collect::<Vec<_>>().join(", and in ");
        let mut error = Error::queue_does_not_exist();
        error.message = format!(
            "{} A queue of this name exists in {locations}: set the region and the account of your client to match.",
            error.message
        );
        error
    }

    pub(crate) fn receipt_handle_is_invalid(text: &str) -> Error {
        Error::new(
            ErrorCode::ReceiptHandleIsInvalid,
            format!("The input receipt handle \"{text}\" is not a valid receipt handle."),
        )
    }

    pub(crate) fn invalid_attribute(message: impl Into<String>) -> Error {
        Error::new(ErrorCode::InvalidAttributeValue, message)
    }

    /// The ARN in this parameter refers to a resource that does not exist.
    pub(crate) fn resource_not_found(parameter: &str) -> Error {
        Error::new(
            ErrorCode::ResourceNotFound,
            format!("The resource that you specified for the {parameter} parameter doesn't exist."),
        )
    }

    pub(crate) fn service_unavailable(reason: &str) -> Error {
        Error::new(ErrorCode::ServiceUnavailable, reason)
    }

    /// The reply does not match the command, which is a bug in zonemq.
    pub(crate) fn unexpected_reply() -> Error {
        Error::new(ErrorCode::InternalFailure, "The reply of the replicated state does not match this request.")
    }
}

/// The part of the request that an error message repeats.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Subject {
    /// The message repeats nothing.
    Request,
    /// A message in a batch. AWS words the error for its size differently.
    BatchEntry,
    /// The receipt handle of a delivery.
    Delivery(ReceiptHandle),
    /// A receipt handle and the requested visibility timeout.
    Visibility(ReceiptHandle, Seconds),
    /// The name of a queue.
    Queue(String),
    /// A redrive policy as received, and in the short form that AWS repeats if the dead-letter queue does not permit
    /// it.
    RedrivePolicy { text: String, short_form: String },
    /// The label of a permission.
    Label(String),
}

impl Subject {
    /// The text to repeat.
    fn value(&self) -> String {
        match self {
            Subject::Delivery(handle) | Subject::Visibility(handle, _) => handle.to_string(),
            Subject::Queue(text) | Subject::RedrivePolicy { text, .. } | Subject::Label(text) => text.clone(),
            Subject::Request | Subject::BatchEntry => String::new(),
        }
    }

    fn redrive_policy_short_form(&self) -> &str {
        match self {
            Subject::RedrivePolicy { short_form, .. } => short_form,
            _ => "",
        }
    }

    fn visibility_timeout(&self) -> Seconds {
        match self {
            Subject::Visibility(_, timeout) => *timeout,
            Subject::Request
            | Subject::BatchEntry
            | Subject::Delivery(_)
            | Subject::Queue(_)
            | Subject::RedrivePolicy { .. }
            | Subject::Label(_) => Seconds(0),
        }
    }
}

fn queue_name_exists(attribute: &str) -> Error {
    let kind = if attribute == OTHER_TAGS { "" } else { "attribute " };
    let message = format!("A queue already exists with the same name and a different value for {kind}{attribute}");
    Error::new(ErrorCode::QueueNameExists, message)
}

/// Translates errors of the replicated state into those of SQS.
pub(crate) fn refused(error: CommandError, subject: &Subject) -> Error {
    let invalid_handle = |reason: &str| Error::invalid_value(subject.value(), "ReceiptHandle", reason);
    let invalid_redrive_policy = |reason: &str| Error::invalid_value(subject.value(), "RedrivePolicy", reason);
    let invalid = |message: &str| Error::invalid_parameter(message);
    let invalid_label = |reason: &str| Error::invalid_value(subject.value(), "Label", reason);
    match error {
        CommandError::QueueDoesNotExist => Error::queue_does_not_exist(),
        CommandError::QueueNameExists { attribute } => queue_name_exists(&attribute),
        CommandError::QueueDeletedRecently => Error::new(
            ErrorCode::QueueDeletedRecently,
            "You must wait 60 seconds after deleting a queue before you can create another with \
             the same name.",
        ),
        CommandError::PurgeQueueInProgress => purge_in_progress(&subject.value()),
        CommandError::ThroughputLimitNeedsGroupScope => Error::invalid_attribute(
            "Invalid value for the parameter FifoThroughputLimit. Reason: perMessageGroupId is \
             allowed only when the value of DeduplicationScope is messageGroup.",
        ),
        CommandError::DeadLetterQueueDoesNotExist => invalid_redrive_policy("Dead letter target does not exist."),
        CommandError::DeadLetterQueueOfOtherType => invalid_redrive_policy(DEAD_LETTER_QUEUE_OF_OTHER_TYPE),
        CommandError::DeadLetterQueueNotAllowed => Error::invalid_value(
            subject.redrive_policy_short_form(),
            "RedrivePolicy",
            "The value for the dead-letter queue's RedriveAllowPolicy attribute prevents you from \
             completing this request.",
        ),
        CommandError::TooManyTags => {
            Error::invalid_parameter(format!("Too many tags added for queue {}.", subject.value()))
        }
        CommandError::PermissionExists => invalid_label("Already exists."),
        CommandError::PermissionDoesNotExist => invalid_label("can't find label."),
        CommandError::TooManyPermissions => Error::new(
            ErrorCode::OverLimit,
            // AWS writes a trailing space.
            format!(
                "{} Statements were found, maximum allowed is {}. ",
                limits::POLICY_STATEMENTS + 1,
                limits::POLICY_STATEMENTS
            ),
        ),
        CommandError::DeduplicationIdMissing => Error::invalid_parameter(
            "The queue should either have ContentBasedDeduplication enabled or \
             MessageDeduplicationId provided explicitly",
        ),
        CommandError::MessageTooLong { limit } => message_too_long(limit as usize, subject),
        CommandError::ReceiptHandleIsInvalid | CommandError::ReceiptHandleOfAnotherQueue => {
            Error::receipt_handle_is_invalid(&subject.value())
        }
        CommandError::ReceiptHandleHasExpired => invalid_handle("The receipt handle has expired."),
        CommandError::MessageDoesNotExist => {
            invalid_handle("Message does not exist or is not available for visibility timeout change.")
        }
        CommandError::MessageNotInflight => {
            Error::new(ErrorCode::MessageNotInflight, "The specified message isn't in flight.")
        }
        CommandError::VisibilityBeyondLimit => Error::invalid_value(
            subject.visibility_timeout().0,
            "VisibilityTimeout",
            &format!(
                "Total VisibilityTimeout for the message is beyond the limit [{} seconds]",
                limits::VISIBILITY_TIMEOUT_SECONDS
            ),
        ),
        CommandError::OverLimit => {
            Error::new(ErrorCode::OverLimit, "The maximum number of in flight messages is reached.")
        }
        CommandError::MoveSourceDoesNotExist => Error::resource_not_found("SourceArn"),
        CommandError::MoveDestinationDoesNotExist => Error::resource_not_found("DestinationArn"),
        CommandError::MoveSourceIsNotDeadLetterQueue => {
            Error::invalid_parameter("Source queue must be configured as a Dead Letter Queue.")
        }
        CommandError::MoveDestinationOfOtherType => {
            invalid("Source queue and destination queue must be of the same type.")
        }
        CommandError::MoveTaskIsRunning => Error::invalid_parameter(
            "There is already a task running. Only one active task is allowed for a source queue \
             arn at a given time.",
        ),
        CommandError::MoveTaskDoesNotExist => Error::new(ErrorCode::ResourceNotFound, "Task does not exist."),
        CommandError::MoveTaskHasEnded => invalid("Only active tasks can be cancelled."),
        CommandError::StorageFull => Error::service_unavailable(DISK_IS_FULL),
        CommandError::Overloaded | CommandError::MemoryFull => Error::throttled(&error),
        CommandError::ChannelFull => Error::service_unavailable(
            "Nothing was changed, because too many messages are waiting for a partition of the queue whose nodes are unavailable or out of disk space. Try again later.",
        ),
        CommandError::CopiesPending => Error::service_unavailable(
            "The change is stored, but a partition of the queue has not confirmed it, and goes by the old settings until it does. See `zonemq status`.",
        ),
        CommandError::RequestAbandoned => {
            Error::service_unavailable("The request was cancelled before it was executed. Try again.")
        }
        CommandError::AccessDenied(why) => Error::new(ErrorCode::AccessDenied, why),
        CommandError::MasterKey(why) => master_key(why),
        CommandError::Topic(_)
        | CommandError::IsSpread(_)
        | CommandError::CannotBeSpread
        | CommandError::NeedsDirectory
        | CommandError::FiltersChanged
        | CommandError::AccessKey(_)
        | CommandError::Member(_) => Error::unexpected_reply(),
    }
}

/// Like [`refused`], for an entry of a batch. There AWS uses shorter messages, and a single code for
/// invalid receipt handles.
pub(crate) fn refused_entry(error: CommandError, subject: &Subject) -> Error {
    let message = match error {
        CommandError::ReceiptHandleHasExpired => "The receipt handle has expired".to_owned(),
        CommandError::MessageDoesNotExist => {
            "Message does not exist or is not available for visibility timeout change".to_owned()
        }
        CommandError::ReceiptHandleOfAnotherQueue => {
            format!("The receipt handle \"{}\" is not valid for this queue.", subject.value())
        }
        other => return refused(other, subject),
    };
    Error::new(ErrorCode::ReceiptHandleIsInvalid, message)
}

/// KMS's own error, which SQS passes on.
fn master_key(why: MasterKeyError) -> Error {
    match why {
        MasterKeyError::NotFound => Error::new(
            ErrorCode::KmsNotFound,
            "The KMS key of this queue, or of a message in it, is not among those that the nodes were given.",
        ),
        MasterKeyError::Disabled => {
            Error::new(ErrorCode::KmsDisabled, "The KMS key of this queue, or of a message in it, is disabled.")
        }
    }
}

fn purge_in_progress(queue_name: &str) -> Error {
    Error::new(
        ErrorCode::PurgeQueueInProgress,
        format!("Only one PurgeQueue operation on {queue_name} is allowed every 60 seconds."),
    )
}

/// A message exceeds the limit of its queue or of SQS.
pub(crate) fn message_too_long(limit_bytes: usize, subject: &Subject) -> Error {
    let complaint = if *subject == Subject::BatchEntry { "cannot be validated" } else { "are invalid" };
    Error::invalid_parameter(format!(
        "One or more parameters {complaint}. Reason: Message must be shorter than {limit_bytes} \
         bytes."
    ))
}
