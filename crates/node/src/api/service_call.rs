//! SQS, SNS, the metrics of CloudWatch and one operation of STS share one port. [`Call`] lets the handler
//! treat a request to any of these services in the same way.

use axum::http::{Request, Response};
use bytes::Bytes;
use zonemq_edge::failure::{Denied, Failure};
use zonemq_queue::cluster::requester::Requester;
use zonemq_queue::command::{Command, Reply};
use zonemq_sqs::shared::Signatures;
use zonemq_sqs::{CallerIdentity, Defaults, Denial, Identity};

/// A valid call to one of the services. Boxed, since it passes through several futures.
pub(crate) enum Call {
    Queues(Box<zonemq_sqs::Call>),
    Topics(Box<zonemq_sns::Call>),
    /// `GetCallerIdentity`, with its answer.
    Identity(Box<CallerIdentity>),
    Metrics(Box<zonemq_cloudwatch::Call>),
}

/// Decodes a request for the service that it addresses.
pub(crate) fn decode(request: &Request<Bytes>, defaults: &Defaults, identity: &Identity) -> Result<Call, Failure> {
    let for_queues = || {
        let call = zonemq_sqs::decode(request, defaults, identity);
        call.map(Box::new).map(Call::Queues).map_err(Failure::Queues)
    };
    if zonemq_sqs::is_certainly_sqs_request(request) {
        for_queues()
    } else if CallerIdentity::is_requested(request) {
        let caller = CallerIdentity::of(request, defaults, identity);
        caller.map(Box::new).map(Call::Identity).ok_or_else(|| {
            let why = "Request is missing Authentication Token".to_owned();
            let denial = Denial::IncompleteSignature;
            Failure::denied(request, Denied { denial, why })
        })
    } else if zonemq_cloudwatch::is_cloudwatch_request(request) {
        let call = zonemq_cloudwatch::decode(request, defaults, identity);
        call.map(Box::new).map(Call::Metrics).map_err(Failure::Metrics)
    } else if zonemq_sns::is_sns_request(request) {
        let call = zonemq_sns::decode(request, defaults, identity);
        call.map(Box::new).map(Call::Topics).map_err(Failure::Topics)
    } else {
        for_queues()
    }
}

impl Call {
    /// Label for logs and metrics.
    pub(crate) fn operation(&self) -> &'static str {
        match self {
            Call::Queues(call) => call.operation().as_str(),
            Call::Topics(call) => call.operation().as_str(),
            Call::Identity(_) => CallerIdentity::OPERATION,
            Call::Metrics(call) => call.operation(),
        }
    }

    /// Whether the call should go to the other emulator, if there is one: it lists the metrics of another service.
    pub(crate) fn is_unserved(&self) -> bool {
        match self {
            Call::Metrics(call) => matches!(call.question, zonemq_cloudwatch::Question::ListOtherNamespace),
            Call::Queues(_) | Call::Topics(_) | Call::Identity(_) => false,
        }
    }

    /// The command of a call to SQS.
    pub(crate) fn command(&self) -> Option<&Command> {
        match self {
            Call::Queues(call) => call.command(),
            Call::Topics(_) | Call::Identity(_) | Call::Metrics(_) => None,
        }
    }

    pub(crate) fn take_command(&mut self) -> Option<Command> {
        match self {
            Call::Queues(call) => call.take_command(),
            Call::Topics(call) => call.take_command(),
            Call::Identity(_) | Call::Metrics(_) => None,
        }
    }

    pub(crate) fn take_requester(&mut self) -> Option<Requester> {
        match self {
            Call::Queues(call) => call.take_requester(),
            Call::Topics(call) => call.take_requester(),
            Call::Identity(_) | Call::Metrics(_) => None,
        }
    }

    /// Adds the signatures of received messages.
    pub(crate) fn sign(&mut self, signatures: Signatures) {
        if let Call::Queues(call) = self {
            call.sign(signatures);
        }
    }

    /// Encodes the reply; `None` for a call without a command.
    pub(crate) fn answer(self, reply: Option<Reply>, request_id: &str) -> Response<Bytes> {
        match (self, reply) {
            (Call::Queues(call), reply) => call.answer(reply, request_id),
            (Call::Topics(call), Some(reply)) => call.answer(reply, request_id),
            (Call::Topics(call), None) => call.unavailable("nothing was asked", request_id),
            (Call::Identity(caller), _) => caller.into_response(request_id),
            (Call::Metrics(call), _) => call.unavailable("nothing was asked", request_id),
        }
    }

    pub(crate) fn unavailable(self, reason: &str, request_id: &str) -> Response<Bytes> {
        match self {
            Call::Queues(call) => call.unavailable(reason, request_id),
            Call::Topics(call) => call.unavailable(reason, request_id),
            Call::Identity(caller) => caller.into_response(request_id),
            Call::Metrics(call) => call.unavailable(reason, request_id),
        }
    }
}

#[cfg(test)]
mod tests;
