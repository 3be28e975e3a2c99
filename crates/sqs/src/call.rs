//! From an HTTP request to a validated call, and from the state's reply to an HTTP response.

use bytes::Bytes;
use http::{Request, Response};
use zonemq_queue::cluster::requester::Requester;
use zonemq_queue::command::{Command, Outcome, Reply};
use zonemq_queue::ids::QueueKey;
use zonemq_queue::message::{AttributeContent, Content, ReceivedMessage};

use crate::caller::{Caller, Identity, is_signed_for_sqs};
use crate::defaults::Defaults;
use crate::error::{Error, ErrorCode};
use crate::md5::shared::SharedMd5;
use crate::operation_name::OperationName;
use crate::operations::{Completion, Plan, QueueInput, plan, plan_refusal};
use crate::protocol::query::Format;
use crate::protocol::query::output::{ESCAPE_GROWTH_BYTES, escaped_characters};
use crate::protocol::{Protocol, Refusal, json};
use crate::queue_address::is_region_open;
use crate::queue_attributes::Ignored;
use crate::topic_signatures::Signatures;

/// Whether the target, the path and the signature of a request all show that it is for SQS, as with all current SDKs.
/// No other service then needs to look at the request.
pub fn is_certainly_sqs_request(request: &Request<Bytes>) -> bool {
    json::has_target_of_sqs(request) && request.uri() == "/" && is_signed_for_sqs(request.headers())
}

/// Decodes and validates a complete HTTP request.
pub fn decode(request: &Request<Bytes>, defaults: &Defaults, identity: &Identity) -> Result<Call, Failure> {
    decode_for(request, defaults, identity, None)
}

/// Whether a request addresses a queue by its URL, and neither the path of that URL nor a signature names the region.
pub fn leaves_region_open(request: &Request<Bytes>, defaults: &Defaults) -> bool {
    let protocol = Protocol::of(request);
    let input = protocol.input(request);
    let operation = protocol.operation(request, &input);
    let caller = Caller::of(request, false, defaults, &Identity::Unverified);
    let addressed: Result<QueueInput<'_>, Error> = protocol.read(&input);
    operation.is_ok_and(OperationName::takes_queue_url)
        && addressed.is_ok_and(|input| is_region_open(input.queue_url.as_ref(), &caller))
}

/// Like [`decode`], but `resolved_queue` takes the place of the queue that the request names.
pub fn decode_for(
    request: &Request<Bytes>,
    defaults: &Defaults,
    identity: &Identity,
    resolved_queue: Option<&QueueKey>,
) -> Result<Call, Failure> {
    let protocol = Protocol::of(request);
    let input = protocol.input(request);
    let operation = protocol.operation(request, &input).map_err(|refusal| Failure { operation: None, refusal })?;
    let sends_empty_ids = protocol != Protocol::Json;
    let mut caller = Caller::of(request, sends_empty_ids, defaults, identity);
    caller.resolved_queue = resolved_queue;
    let planned = plan(operation, protocol, &input, &caller)
        .or_else(|error| plan_refusal(operation, protocol, &input, &caller, error));
    let Plan { command, completion } =
        planned.map_err(|error| Failure { operation: Some(operation), refusal: protocol.refusal(error) })?;
    let is_management_command = command.as_ref().is_some_and(Command::changes_queues);
    let in_other_region = command.as_ref().and_then(Command::queue).filter(|queue| queue.region != caller.region);
    let in_callers_region = in_other_region
        .filter(|_| operation.takes_queue_url() && !caller.policies_apply)
        .map(|queue| Box::new(QueueKey { region: caller.region.to_owned(), ..queue.clone() }));
    let is_unsigned = *identity == Identity::Anonymous;
    Ok(Call {
        protocol,
        operation,
        names_region: caller.names_region,
        in_callers_region,
        unsigned_url: is_unsigned.then(|| format!("{}{}", caller.endpoint(), caller.path)),
        requester: is_management_command.then(|| caller.requester()),
        command,
        completion,
    })
}

/// A validated call: the command for the replicated state, and everything needed to encode the response in the
/// caller's protocol.
#[derive(Debug)]
pub struct Call {
    protocol: Protocol,
    operation: OperationName,
    names_region: bool,
    in_callers_region: Option<Box<QueueKey>>,
    /// The URL of an unsigned request, which AWS repeats when it denies access.
    unsigned_url: Option<String>,
    command: Option<Command>,
    requester: Option<Requester>,
    completion: Completion,
}

impl Call {
    /// The operation that was called.
    pub fn operation(&self) -> OperationName {
        self.operation
    }

    /// Whether the request has a signature that names a region.
    pub fn names_region(&self) -> bool {
        self.names_region
    }

    /// The queue of the same name in the caller's region, if the queue URL has selected another region.
    pub fn queue_in_callers_region(&self) -> Option<&QueueKey> {
        self.in_callers_region.as_deref()
    }

    /// The command for the replicated state. Absent if the request alone determines the response (no entry of a batch
    /// is valid), and after [`Call::take_command`].
    pub fn command(&self) -> Option<&Command> {
        self.command.as_ref()
    }

    /// Whether this is a `GetQueueAttributes` that names none of the counts of messages.
    pub fn asks_only_for_settings(&self) -> bool {
        matches!(&self.completion, Completion::GetQueueAttributes(it) if !it.has_counts())
    }

    /// Whether this is a batch that will be rejected because two of its entries have the same id.
    pub fn repeats_entry_ids(&self) -> bool {
        matches!(&self.completion, Completion::Refused(error) if error.code == ErrorCode::BatchEntryIdsNotDistinct)
    }

    /// Whether this is a `CreateQueue` with the properties of a CloudFormation queue. A server for tests has dropped
    /// its attribute `QueueName`, which AWS refuses.
    pub fn is_from_template(&self) -> bool {
        matches!(self.completion, Completion::QueueUrl { ignored, .. } if ignored != Ignored::Nothing)
    }

    /// Whether tags or unresolved values of the template were dropped too.
    pub fn ignores_properties(&self) -> bool {
        matches!(self.completion, Completion::QueueUrl { ignored, .. } if ignored == Ignored::Properties)
    }

    /// The approximate size of the response to a receive, if escaping makes it more than twice as large as its
    /// messages. A quote takes six bytes in XML, and one more in the envelope of a topic.
    pub fn escaped_bytes(&self, outcome: &Outcome) -> Option<u64> {
        let is_xml = self.protocol == Protocol::Query(Format::Xml);
        let growth = match (is_xml, matches!(outcome, Outcome::Notified(_))) {
            (true, is_in_envelope) => ESCAPE_GROWTH_BYTES + usize::from(is_in_envelope),
            // JSON in JSON: a quote gets three backslashes.
            (false, true) => 3,
            (false, false) => return None,
        };
        let escaped = outcome.received_bytes(|content| {
            let texts = content.attributes.values().filter_map(|it| match &it.value {
                AttributeContent::Text(text) => Some(text.as_bytes()),
                AttributeContent::Binary(_) => None,
            });
            texts.chain([&*content.body]).map(escaped_characters).sum()
        });
        let plain = outcome.received_bytes(Content::size_bytes);
        let added = escaped * growth as u64;
        (added > plain).then_some(plain + added)
    }

    /// Moves the command out, to be proposed. The call can still encode the response.
    pub fn take_command(&mut self) -> Option<Command> {
        self.command.take()
    }

    /// Moves the caller's identity out. Present for management commands only.
    pub fn take_requester(&mut self) -> Option<Requester> {
        self.requester.take()
    }

    /// Lets a send compute the MD5 sum of its body together with concurrent ones, which is faster.
    pub fn share_sums(&mut self, shared: &SharedMd5) {
        if let Completion::SendMessage(sums) = &mut self.completion {
            sums.body.share(shared);
        }
    }

    /// Like [`share_sums`](Self::share_sums), for a receive, which must then be answered with these messages.
    pub fn share_sums_of(&mut self, messages: &[ReceivedMessage], shared: &SharedMd5) {
        if let Completion::ReceiveMessage(selection) = &mut self.completion {
            selection.share_sums(messages, shared);
        }
    }

    /// Adds the signatures of the received messages.
    pub fn sign(&mut self, signatures: Signatures) {
        if let Completion::ReceiveMessage(selection) = &mut self.completion {
            selection.signatures = signatures;
        }
    }

    /// The response for this reply of the state. A call without a command has no reply.
    pub fn answer(self, reply: Option<Reply>, request_id: &str) -> Response<Bytes> {
        match self.completion.complete(reply) {
            Ok(output) => {
                let bytes = output.expected_bytes();
                self.protocol.success(self.operation, &output, bytes, request_id)
            }
            Err(mut error) => {
                if let (ErrorCode::AccessDenied, Some(url)) = (error.code, self.unsigned_url) {
                    error.message = format!("Access to the resource {url} is denied.");
                }
                self.protocol.refusal(error).into_response(request_id)
            }
        }
    }

    /// The response if the queue does not exist, but `others` with the same name exist in other accounts or regions.
    pub fn queue_is_elsewhere(self, others: &[QueueKey], request_id: &str) -> Response<Bytes> {
        let error = Error::queue_is_elsewhere(others);
        self.protocol.refusal(error).into_response(request_id)
    }

    /// The response if the command was not executed, or if its outcome is unknown.
    pub fn unavailable(self, reason: &str, request_id: &str) -> Response<Bytes> {
        self.protocol.refusal(Error::service_unavailable(reason)).into_response(request_id)
    }
}

/// A request that was rejected before it reached the state, with the error in the caller's protocol.
#[derive(Debug, thiserror::Error)]
#[error("{}: {}", self.code(), self.refusal.message())]
pub struct Failure {
    /// The operation, if the request could be read that far.
    pub operation: Option<OperationName>,
    refusal: Refusal,
}

/// Why a request is denied regardless of its operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Denial {
    /// The caller does not have the permission.
    Access,
    /// The access key does not exist.
    UnknownKey,
    /// The signature has expired, or does not match the secret key or the request.
    Signature,
    /// A part of the signature is missing.
    IncompleteSignature,
    /// The permission cannot be checked at the moment.
    Undecided,
    /// The server has too many open requests.
    Throttled,
}

/// Why the body of a request was not read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unreadable {
    /// The body exceeds the server's limit, which is far above the size of any message.
    TooLarge {
        /// The limit of the server.
        limit_bytes: usize,
    },
    /// The connection ended before the body was complete.
    Incomplete,
    /// The body did not arrive in time.
    TooSlow,
}

impl Failure {
    pub(crate) fn of(protocol: Protocol, error: Error) -> Failure {
        Failure { operation: None, refusal: protocol.refusal(error) }
    }

    /// The error for a request that is denied regardless of its operation.
    pub fn denied(request: &Request<Bytes>, denial: Denial, why: &str) -> Failure {
        let code = match denial {
            Denial::Access => ErrorCode::AccessDenied,
            Denial::UnknownKey => ErrorCode::InvalidClientTokenId,
            Denial::Signature => ErrorCode::SignatureDoesNotMatch,
            Denial::IncompleteSignature => ErrorCode::IncompleteSignature,
            Denial::Throttled => ErrorCode::RequestThrottled,
            Denial::Undecided => ErrorCode::ServiceUnavailable,
        };
        Failure::of(Protocol::of(request), Error::new(code, why))
    }

    /// The error for a request whose body could not be read. The body in `request` is ignored.
    pub fn unreadable(request: &Request<Bytes>, why: Unreadable) -> Failure {
        let error = match why {
            Unreadable::TooLarge { limit_bytes } => {
                Error::new(ErrorCode::RequestTooLarge, format!("The request must be shorter than {limit_bytes} bytes."))
            }
            Unreadable::Incomplete => {
                Error::new(ErrorCode::Serialization, "The connection was closed before the body was complete.")
            }
            Unreadable::TooSlow => {
                Error::new(ErrorCode::RequestTimeout, "The body of the request did not arrive in time.")
            }
        };
        Failure::of(Protocol::of(request), error)
    }

    /// The code that SDKs report.
    pub fn code(&self) -> &'static str {
        self.refusal.code()
    }

    /// The HTTP response with this error.
    pub fn into_response(self, request_id: &str) -> Response<Bytes> {
        self.refusal.into_response(request_id)
    }
}
