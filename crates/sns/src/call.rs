//! From an HTTP request to a validated call, and from the state's reply to an HTTP response.

use std::fmt::Write as _;

use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE, HeaderName, HeaderValue};
use http::{Method, Request, Response, StatusCode};
use zonemq_queue::cluster::requester::Requester;
use zonemq_queue::command::{Command, Reply};
use zonemq_queue::topics::command::TopicCommand;
use zonemq_sqs::error_text::shortened;
use zonemq_sqs::shared::{caller_of, parameters, write_text};
use zonemq_sqs::{Defaults, Denial, Identity, OutcomeCode};

use crate::answer::ResponseEncoder;
use crate::error::{Error, HasOtherAttributes, Kind, refused};
use crate::operation::Operation;
use crate::parameters::Parameters;
use crate::{permissions, publish, subscriptions, topics};

const NAMESPACE: &str = "http://sns.amazonaws.com/doc/2010-03-31/";
const VERSION: &str = "2010-03-31";
const REQUEST_ID: HeaderName = HeaderName::from_static("x-amzn-requestid");

/// Whether a request is for SNS. The service in its signature decides, or the API version. Links in messages have
/// neither, but use actions that only SNS has.
pub fn is_sns_request(request: &Request<Bytes>) -> bool {
    let authorization = request.headers().get(AUTHORIZATION);
    if let Some(authorization) = authorization.and_then(|authorization| authorization.to_str().ok()) {
        return authorization.contains("/sns/aws4_request");
    }
    if request.headers().contains_key("x-amz-target") {
        return false;
    }
    let version = format!("Version={VERSION}");
    let parameters = [request.uri().query().unwrap_or_default().as_bytes(), request.body()];
    let mut parameters = parameters.into_iter().flat_map(|text| text.split(|byte| *byte == b'&'));
    parameters.any(|pair| pair == version.as_bytes() || is_sns_only_action(pair))
}

/// Whether a request is for a part of SNS that needs no topic, such as text messages or mobile push.
pub fn needs_no_topic(request: &Request<Bytes>) -> bool {
    let Ok(input) = parameters(request).map(Parameters) else {
        return false;
    };
    let is_to_device = input.given("PhoneNumber").is_some()
        || input.given("TargetArn").is_some_and(crate::publish::is_mobile_endpoint);
    match input.given("Action").map(Operation::named) {
        Some(Some(Operation::Publish)) => is_to_device && input.given("TopicArn").is_none(),
        Some(None) => input.given("ResourceArn").is_none(),
        _ => false,
    }
}

/// Whether a form parameter names an action that only SNS has. AddPermission and RemovePermission exist in SQS as well.
fn is_sns_only_action(pair: &[u8]) -> bool {
    let action = pair.strip_prefix(b"Action=");
    let action = action.and_then(|action| std::str::from_utf8(action).ok());
    let operation = action.and_then(Operation::named);
    operation.is_some_and(|it| !matches!(it, Operation::AddPermission | Operation::RemovePermission))
}

/// Decodes and validates a complete HTTP request.
pub fn decode(request: &Request<Bytes>, defaults: &Defaults, identity: &Identity) -> Result<Call, Failure> {
    let failed = |operation| move |error| Failure { operation, error };
    let input = parameters(request).map_err(|why| Error::new(Kind::ValidationError, why));
    let input = Parameters(input.map_err(failed(None))?);
    let operation = operation(&input).map_err(failed(None))?;
    let mut caller = caller_of(request, defaults, identity);
    if request.method() == Method::GET && !request.headers().contains_key(AUTHORIZATION) {
        // Requests from links have no region, so it comes from the ARN.
        let named = input.text("SubscriptionArn").or(input.text("TopicArn"));
        if let Some(region) = named.and_then(|arn| arn.split(':').nth(3)) {
            region.clone_into(&mut caller.region);
        }
    }
    let plan = match operation {
        Operation::AddPermission => permissions::add,
        Operation::RemovePermission => permissions::remove,
        Operation::ConfirmSubscription => subscriptions::confirm,
        Operation::CreateTopic => topics::create,
        Operation::DeleteTopic => topics::delete,
        Operation::GetTopicAttributes => topics::describe,
        Operation::ListTagsForResource => topics::list_tags,
        Operation::ListTopics => topics::list,
        Operation::SetTopicAttributes => topics::set,
        Operation::TagResource => topics::tag,
        Operation::UntagResource => topics::untag,
        Operation::GetSubscriptionAttributes => subscriptions::describe,
        Operation::ListSubscriptions => subscriptions::list,
        Operation::ListSubscriptionsByTopic => subscriptions::list_by_topic,
        Operation::SetSubscriptionAttributes => subscriptions::set,
        Operation::Subscribe => subscriptions::subscribe,
        Operation::Unsubscribe => subscriptions::unsubscribe,
        Operation::Publish => publish::single,
        Operation::PublishBatch => publish::batch,
    };
    let (command, answer) = plan(&input, &caller).map_err(failed(Some(operation)))?;
    Ok(Call {
        operation,
        is_unsigned: *identity == Identity::Anonymous,
        requester: command.changes_queues().then_some(caller.requester),
        command: Some(command),
        answer,
    })
}

fn operation(input: &Parameters) -> Result<Operation, Error> {
    let Some(action) = input.given("Action") else {
        let message = "The request must contain the parameter Action.";
        return Err(Error::new(Kind::ValidationError, message));
    };
    Operation::named(action).ok_or_else(|| {
        let action: String = action.chars().take(100).collect();
        Error::new(
            Kind::InvalidAction,
            format!("The operation {action} is not supported. See docs/events.md for the supported features of SNS."),
        )
    })
}

/// A validated call: the command for the replicated state, and how to encode its reply.
#[derive(Debug)]
pub struct Call {
    operation: Operation,
    is_unsigned: bool,
    command: Option<Command>,
    requester: Option<Requester>,
    answer: ResponseEncoder,
}

impl Call {
    /// The operation that was called.
    pub fn operation(&self) -> Operation {
        self.operation
    }

    /// Keeps a subscription of an HTTP endpoint from storing the URL at which the request reached the service. This is
    /// for requests that the server makes itself. The endpoint then gets links to the node that delivers.
    pub fn forget_called_address(&mut self) {
        if let Some(Command::Topic(command)) = &mut self.command
            && let TopicCommand::SubscribeHttpEndpoint { topic, subscriber, .. } = &**command
        {
            let topic = topic.clone();
            let subscriber = subscriber.clone();
            **command = TopicCommand::SubscribeWith { topic, subscriber };
        }
    }

    /// Moves the command out, to be proposed.
    pub fn take_command(&mut self) -> Option<Command> {
        self.command.take()
    }

    /// Moves the caller's identity out. Present for management commands only.
    pub fn take_requester(&mut self) -> Option<Requester> {
        self.requester.take()
    }

    /// The response for this reply of the state.
    pub fn answer(self, reply: Reply, request_id: &str) -> Response<Bytes> {
        let outcome = reply.map_err(|error| refused(error, self.operation));
        match outcome.and_then(|outcome| self.answer.encode(outcome)) {
            Ok(result_xml) => {
                let operation = self.operation;
                let mut xml = format!("<{operation}Response xmlns=\"{NAMESPACE}\">");
                if let Some(result) = result_xml.0 {
                    let _ = write!(xml, "<{operation}Result>{result}</{operation}Result>");
                }
                xml.push_str("<ResponseMetadata>");
                write_text(&mut xml, "RequestId", request_id);
                let _ = write!(xml, "</ResponseMetadata></{operation}Response>");
                respond(StatusCode::OK, "OK", xml, request_id)
            }
            // Links to unsubscribe need no signature, unless the subscription requires authentication.
            Err(error)
                if self.is_unsigned
                    && error.kind == Kind::AuthorizationError
                    && self.operation != Operation::Unsubscribe =>
            {
                let why = "Request is missing Authentication Token";
                error_response(&Error::new(Kind::MissingAuthenticationToken, why), request_id)
            }
            Err(error) => error_response(&error, request_id),
        }
    }

    /// The response if the command was not executed, or if its outcome is unknown.
    pub fn unavailable(self, reason: &str, request_id: &str) -> Response<Bytes> {
        error_response(&Error::new(Kind::ServiceUnavailable, reason), request_id)
    }
}

/// A request that was rejected before it reached the state.
#[derive(Debug, thiserror::Error)]
#[error("{error}")]
pub struct Failure {
    /// The operation, if the request could be read that far.
    pub operation: Option<Operation>,
    error: Error,
}

impl Failure {
    /// The error for a request that is denied regardless of its operation.
    pub fn denied(denial: Denial, why: &str) -> Failure {
        let kind = match denial {
            Denial::Access => Kind::AuthorizationError,
            Denial::UnknownKey => Kind::InvalidClientTokenId,
            Denial::Signature => Kind::SignatureDoesNotMatch,
            Denial::IncompleteSignature => Kind::IncompleteSignature,
            Denial::Throttled => Kind::Throttling,
            Denial::Undecided => Kind::ServiceUnavailable,
        };
        Failure { operation: None, error: Error::new(kind, why) }
    }

    /// The HTTP response with this error.
    pub fn into_response(self, request_id: &str) -> Response<Bytes> {
        error_response(&self.error, request_id)
    }
}

fn error_response(error: &Error, request_id: &str) -> Response<Bytes> {
    let status = error.status();
    let fault = if status.is_server_error() { "Receiver" } else { "Sender" };
    let mut xml = format!("<ErrorResponse xmlns=\"{NAMESPACE}\"><Error>");
    write_text(&mut xml, "Type", fault);
    write_text(&mut xml, "Code", error.code());
    write_text(&mut xml, "Message", &shortened(&error.message));
    xml.push_str("</Error>");
    write_text(&mut xml, "RequestId", request_id);
    xml.push_str("</ErrorResponse>");
    let mut response = respond(status, error.code(), xml, request_id);
    if error.kind == Kind::HasOtherAttributes {
        response.extensions_mut().insert(HasOtherAttributes);
    }
    response
}

fn respond(status: StatusCode, outcome: &'static str, xml: String, request_id: &str) -> Response<Bytes> {
    let mut response = Response::new(Bytes::from(xml));
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("text/xml"));
    if let Ok(request_id) = HeaderValue::from_str(request_id) {
        headers.insert(REQUEST_ID, request_id);
    }
    response.extensions_mut().insert(OutcomeCode(outcome));
    response
}
