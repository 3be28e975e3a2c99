//! Records the traffic of a run, and starts the scenario's clock with the first request that counts.

use ::http::Request;
use ::http::header::USER_AGENT;
use bytes::Bytes;
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;
use zonemq_edge::emulator::bridge::AGENT_OF_SETTINGS;
use zonemq_edge::emulator::forwarding::ServiceCall;
use zonemq_regional::Exchange;
use zonemq_scenario::{Links, Target};
use zonemq_sqs::shared::signed_service;

use super::ledger::Ledger;
use super::traffic::Requests;
use crate::application::fields::{is_send, operation};
use crate::application::supervisor::{Client, Seen};

/// The clock of a scenario. It begins with the first request, so that the time in which the command starts does not count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Clock {
    BeforeCommand,
    BeforeFirstRequest,
    Began(Instant),
}

impl Clock {
    pub(super) fn origin(self) -> Option<Instant> {
        match self {
            Clock::Began(origin) => Some(origin),
            Clock::BeforeCommand | Clock::BeforeFirstRequest => None,
        }
    }
}

pub(super) struct Recording {
    pub(super) clock: watch::Sender<Clock>,
    /// The targets of the scenario's faults.
    pub(super) targets: Vec<Links>,
    pub(super) ledger: Ledger,
    /// `None` unless the requests are measured.
    pub(super) requests: Option<Requests>,
}

impl Recording {
    /// Records until the supervisor has finished.
    pub(super) async fn run(mut self, mut traffic: mpsc::Receiver<Seen>) -> Recording {
        while let Some(seen) = traffic.recv().await {
            match seen {
                // A call of another service starts the clock only if the scenario lets that service fail. Most such calls
                // belong to a deployment, which should not use up the scenario's time.
                Seen::OtherService(ServiceCall { service, has_failed }) => {
                    if self.targets.contains(&Links::Of(Target::Service(service.clone())))
                        && let Some(origin) = self.start_clock()
                    {
                        self.ledger.note_service_call(service, has_failed, origin.elapsed());
                    }
                }
                Seen::Began(request, client) => {
                    if Self::starts_clock(&request, &client) {
                        self.start_clock();
                    }
                }
                Seen::Ended(exchange, client) => self.note(*exchange, &client, false),
                Seen::Orphaned(exchange, client) => self.note(*exchange, &client, true),
            }
        }
        self
    }

    /// Triggers and copies poll from the start, whatever the command does. Tools such as the CDK ask for their identity long
    /// before the application runs.
    fn starts_clock(request: &Request<Bytes>, client: &Client) -> bool {
        match client {
            _ if signed_service(request) == Some("sts") || is_for_settings(request) => false,
            Client::Trigger => false,
            Client::Copy(..) | Client::Unknown => is_send(&operation(request)),
            _ => true,
        }
    }

    fn start_clock(&self) -> Option<Instant> {
        if *self.clock.borrow() == Clock::BeforeFirstRequest {
            self.clock.send_replace(Clock::Began(Instant::now()));
        }
        self.clock.borrow().origin()
    }

    fn note(&mut self, mut exchange: Exchange, client: &Client, is_orphaned: bool) {
        let Some(origin) = self.clock.borrow().origin().filter(|_| !is_for_settings(&exchange.request)) else {
            return;
        };
        // A long poll can be older than the clock.
        exchange.took = exchange.took.saturating_sub(origin.duration_since(exchange.began));
        let began = exchange.began.duration_since(origin);
        if is_orphaned {
            // The process has not given up, and has not got the response.
            exchange.response = None;
            self.ledger.note_span(&exchange, began);
        } else {
            self.ledger.note(&exchange, began);
        }
        if let Some(requests) = &mut self.requests {
            requests.note(&exchange, client.name(), began);
        }
    }
}

/// Whether the bridge to `MiniStack` has sent a request for a stack or an alarm. Events that the bridge delivers count
/// as requests of the application.
fn is_for_settings(request: &Request<Bytes>) -> bool {
    request.headers().get(USER_AGENT).is_some_and(|it| it.as_bytes().starts_with(AGENT_OF_SETTINGS.as_bytes()))
}
