//! One *attempt* to deliver a message to an endpoint: the request, the decision on what happens next, and its event in
//! the history of the message.

use axum::http::{Request, StatusCode};
use bytes::Bytes;
use tokio::time::{Instant, timeout};
use zonemq_queue::command::{Command, Notified};
use zonemq_queue::ids::QueueKey;
use zonemq_queue::state::State;
use zonemq_queue::time::Seconds;
use zonemq_queue::topics::endpoint::HttpEndpoint;
use zonemq_queue::topics::report::CopyResult;

use super::{DeliveryPolicy, DeliverySettings, RESPONSE_TIMEOUT, Worker, published_id};
use crate::mistakes::Mistake;
use crate::routing::dispatcher::Unavailable;
use crate::statistics::endpoint_events::{AttemptEnd, GiveUpCause};
use crate::statistics::message_events::EventKind;
use crate::webhooks::concurrency_limit::Load;
use crate::webhooks::context::WebhookContext;
use crate::webhooks::failures::Moment;
use crate::webhooks::hosts::Permit;
use crate::webhooks::server_address::{AddressError, Server};

/// Why a message was not delivered.
pub(super) struct Refusal {
    pub(super) why: String,
    kind: RefusalKind,
    /// The status of the response, if the server has responded.
    status: Option<StatusCode>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum RefusalKind {
    /// The server is overloaded or does not respond. The message may be retried, and the concurrency limit may fall.
    Overloaded,
    /// A temporary failure. The message is retried if the delivery policy allows it, and it is not overdue (see
    /// `failures.rs`).
    Temporary,
    /// The server rejects the message permanently.
    Permanent,
}

impl RefusalKind {
    /// Classifies an error response.
    fn of(status: StatusCode) -> RefusalKind {
        match status {
            StatusCode::TOO_MANY_REQUESTS
            | StatusCode::BAD_GATEWAY
            | StatusCode::SERVICE_UNAVAILABLE
            | StatusCode::GATEWAY_TIMEOUT => RefusalKind::Overloaded,
            _ if status.is_server_error() => RefusalKind::Temporary,
            _ => RefusalKind::Permanent,
        }
    }
}

impl Worker {
    /// Makes one attempt with a received message. Then deletes the message, hides it until its retry, or gives it up.
    pub(super) async fn deliver(
        &self,
        received: Notified,
        settings: &DeliverySettings,
        permit: Permit,
    ) -> Result<(), Unavailable> {
        let queue = QueueKey::clone(&settings.subscriber.subscription.queue);
        let handle = received.message.receipt_handle;
        if let Some(request) = self.request(&received, settings).await {
            let body = request.body().clone();
            let sent_at = received.message.sent_at;
            let id = received.message.id;
            let given_up = self.given_up.lock().cause(sent_at, id);
            let outcome = if let Some(cause) = given_up {
                drop(permit);
                Err(cause)
            } else {
                self.attempt(&received, request, settings, permit).await
            };
            match outcome {
                Ok(None) => {}
                Ok(Some(retry)) => {
                    let changes = vec![(handle, retry)];
                    let command = Command::ChangeMessageVisibilities { queue, changes };
                    return self.execute(command).await.map(drop);
                }
                Err(cause) => {
                    return self.give_up_and_delete(received, body, cause, settings).await;
                }
            }
        }
        let handles = vec![handle];
        let delete = Command::DeleteMessages { queue, handles };
        self.execute(delete).await.map(drop)
    }

    /// Posts a message. Returns the time until its retry, `None` if it is delivered, or why it must be given up. The permit
    /// is released on return, so that the next message need not wait for the delete.
    async fn attempt(
        &self,
        received: &Notified,
        request: Request<Bytes>,
        settings: &DeliverySettings,
        permit: Permit,
    ) -> Result<Option<Seconds>, GiveUpCause> {
        let server = &settings.server;
        let chaos = self.node.config.chaos();
        let chaos = chaos.map(|chaos| (chaos, request.clone()));
        let begun = Instant::now();
        let began_at = self.now();
        let response = self.post(server, request).await;
        let took = begun.elapsed();
        let Err(refusal) = &response else {
            self.failures.lock().succeeded(self.now());
            self.count(&CopyResult::Delivered);
            self.record_attempt(received, &response, AttemptEnd::Delivered, settings);
            if let Some((chaos, repeated_request)) = chaos
                && chaos.repeats_webhook(&self.topic.name, received.message.id)
            {
                // Chaos delivers the message a second time. It counts as delivered whatever the response is.
                let response = Box::pin(self.post(server, repeated_request)).await;
                self.record_attempt(received, &response, AttemptEnd::Repeated, settings);
                if response.err().is_none_or(|it| it.status.is_some()) {
                    chaos.webhook_answered_again();
                }
            }
            permit.learn(Load::Answered(took));
            return Ok(None);
        };
        let now = self.now();
        self.failures.lock().failed(began_at, now, refusal.status.is_some());
        permit.learn(match refusal.kind {
            RefusalKind::Overloaded => Load::Overloaded,
            RefusalKind::Temporary | RefusalKind::Permanent => Load::Answered(took),
        });
        self.log_failure(server, "did not take a message", &refusal.why);
        self.last_refusal.lock().clone_from(&refusal.why);
        let counts = &self.service.statistics.topic_counts;
        counts.note_failed_call(&self.topic, self.subscription, refusal.why.clone());
        let retry = self.retry_after(received, refusal, &settings.policy);
        let end = retry.map_or(AttemptEnd::GivenUp, AttemptEnd::Retried);
        self.record_attempt(received, &response, end, settings);
        retry.map(Some)
    }

    /// The time until the next attempt with a refused message, or why there is none.
    fn retry_after(
        &self,
        received: &Notified,
        refusal: &Refusal,
        policy: &DeliveryPolicy,
    ) -> Result<Seconds, GiveUpCause> {
        debug_assert!(
            refusal.kind != RefusalKind::Permanent || refusal.status.is_some(),
            "only a response can reject a message permanently"
        );
        if let (RefusalKind::Permanent, Some(status)) = (refusal.kind, refusal.status) {
            return Err(GiveUpCause::Refused(status));
        }
        let tries = received.message.receive_count;
        let exhausted = GiveUpCause::Exhausted(u16::try_from(tries).unwrap_or(u16::MAX), refusal.status);
        let delay = policy.delay_after(tries).ok_or(exhausted)?;
        if self.overdue_until(policy) >= Some(received.message.sent_at) {
            return Err(GiveUpCause::Overdue);
        }
        Ok(Seconds(u32::try_from(delay.as_secs()).unwrap_or(u32::MAX)))
    }

    fn record_attempt(
        &self,
        received: &Notified,
        response: &Result<StatusCode, Refusal>,
        end: AttemptEnd,
        settings: &DeliverySettings,
    ) {
        let (status, failure) = match response {
            Ok(status) | Err(Refusal { status: Some(status), .. }) => (Some(*status), None),
            Err(Refusal { why, .. }) => {
                let events = &self.service.statistics.message_counters.events;
                let now = self.service.group.time().now();
                (None, events.explanation(now, why))
            }
        };
        let attempted = EventKind::Attempted {
            original: published_id(received),
            number: received.message.receive_count,
            status,
            failure,
            end,
        };
        self.record(settings, attempted);
    }

    fn now(&self) -> Moment {
        Moment {
            stamp: self.service.group.time().now(),
            advanced_millis: self.service.group.read(State::advanced_millis),
        }
    }

    /// Returns the status with which the endpoint has taken the request.
    pub(super) async fn post(&self, server: &HttpEndpoint, request: Request<Bytes>) -> Result<StatusCode, Refusal> {
        let refusal_of = |kind| move |why| Refusal { why, kind, status: None };
        let found = Server::find(&self.node, &server.url).await;
        if let Err(error @ AddressError::NotAllowed { .. }) = &found {
            let mistake = Mistake::NotCalled(self.topic.clone(), error.to_string());
            self.service.mistakes.note(mistake);
        }
        let found = found.map_err(|error| refusal_of(RefusalKind::Temporary)(error.to_string()))?;
        let WebhookContext { world, config, .. } = self.node.as_ref();
        let response = self.host.post(world, &config.webhooks_ca, found, request);
        let response = timeout(RESPONSE_TIMEOUT, response).await;
        let response = response.map_err(|_| "it does not answer".to_owned());
        let status = response.flatten();
        let status = status.map_err(refusal_of(RefusalKind::Overloaded))?;
        if status.is_success() {
            return Ok(status);
        }
        Err(Refusal { why: format!("it answers {status}"), kind: RefusalKind::of(status), status: Some(status) })
    }
}
