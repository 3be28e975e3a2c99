//! Rejects a request with an error in the format of the service that it addresses, so that the client's SDK can show it.

use axum::http::{Request, Response};
use bytes::Bytes;
use zonemq_queue::ids::MessageId;
use zonemq_sqs::{CallerIdentity, Denial};
use zonemq_world::Random;

use crate::request_body::NotRead;

/// Why a request is rejected, in the terms of the called service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Denied {
    /// The kind of error, which decides its code and status.
    pub denial: Denial,
    /// The message of the error.
    pub why: String,
}

/// A rejected request to one of the services.
pub enum Failure {
    /// An error of SQS.
    Queues(zonemq_sqs::Failure),
    /// An error of SNS.
    Topics(zonemq_sns::Failure),
    /// The request is for an AWS service that zonemq does not implement.
    OtherService(zonemq_sqs::OtherService),
    /// An error of CloudWatch.
    Metrics(zonemq_cloudwatch::Failure),
}

impl Failure {
    /// Rejects a request with an error in the format of the service that it addresses.
    pub fn denied(request: &Request<Bytes>, Denied { denial, why }: Denied) -> Failure {
        if zonemq_cloudwatch::is_cloudwatch_request(request) {
            Failure::Metrics(zonemq_cloudwatch::Failure::denied(request, denial, &why))
        } else if zonemq_sns::is_sns_request(request) {
            Failure::Topics(zonemq_sns::Failure::denied(denial, &why))
        } else {
            Failure::Queues(zonemq_sqs::Failure::denied(request, denial, &why))
        }
    }

    /// Rejects a request whose body was not read.
    pub fn not_read(request: &Request<Bytes>, why: NotRead) -> Failure {
        match why {
            NotRead::Unreadable(why) => Failure::Queues(zonemq_sqs::Failure::unreadable(request, why)),
            NotRead::NoMemory => {
                let why = "Nothing was stored, because too many large requests are open. Try again later.".to_owned();
                Failure::denied(request, Denied { denial: Denial::Throttled, why })
            }
        }
    }

    /// Replaces this failure if the request is for another AWS service, whose SDK could not parse an error of SQS.
    #[must_use]
    pub fn or_other_service(self, request: &Request<Bytes>) -> Failure {
        if self.operation().is_some() || matches!(self, Failure::Metrics(_)) || CallerIdentity::is_requested(request) {
            return self;
        }
        zonemq_sqs::OtherService::of(request).map_or(self, Failure::OtherService)
    }

    /// Label for logs and metrics, if the operation is known.
    pub fn operation(&self) -> Option<&'static str> {
        match self {
            Failure::Queues(failure) => failure.operation.map(zonemq_sqs::OperationName::as_str),
            Failure::Topics(failure) => failure.operation.map(zonemq_sns::Operation::as_str),
            Failure::OtherService(_) | Failure::Metrics(_) => None,
        }
    }

    /// Whether the failed request should go to the other emulator, if there is one.
    pub fn is_unserved(&self, request: &Request<Bytes>) -> bool {
        match self {
            Failure::OtherService(_) => true,
            Failure::Metrics(failure) => failure.is_unsupported(),
            // Forward the request only if nothing in it says that it was meant for SQS.
            Failure::Queues(failure) => {
                failure.operation.is_none()
                    && !zonemq_sqs::OtherService::is_signed(request)
                    && !request.headers().contains_key("x-amz-target")
            }
            Failure::Topics(_) => zonemq_sns::needs_no_topic(request),
        }
    }

    /// Encodes the error in the protocol of its request.
    pub fn into_response(self, request_id: &str) -> Response<Bytes> {
        match self {
            Failure::Queues(failure) => failure.into_response(request_id),
            Failure::Topics(failure) => failure.into_response(request_id),
            Failure::OtherService(refusal) => refusal.into_response(request_id),
            Failure::Metrics(failure) => failure.into_response(request_id),
        }
    }
}

/// Creates a random request id in the form of a UUID, as AWS does.
pub fn request_id(random: &impl Random) -> String {
    MessageId(random.next_label()).to_string()
}
