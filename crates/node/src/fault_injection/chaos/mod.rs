//! Chaos: does what SQS and SNS are allowed to do but rarely do, to show which wrong assumptions a client makes.
//!
//! Chaos changes commands and replies in front of the dispatcher (`api/chaos.rs`), so it covers both wire protocols, and the
//! replicated state knows nothing of it. A queue or topic has at most one behaviour at a time. Past faults are recorded
//! only in the `ledger`, in this node's memory. So each node of a cluster may cause a one-time fault once, which AWS may do
//! as well.

pub(crate) mod client;
pub(crate) mod holdings;
pub(crate) mod ledger;
pub(crate) mod overlap;

use std::sync::atomic::{AtomicBool, Ordering};

use axum::http::Request;
use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use zonemq_faults::chaos::{Behaviour, Calls, Example, Report, Rule};
use zonemq_queue::ids::MessageId;

use self::holdings::Holdings;
use self::ledger::Ledger;

/// The active behaviours and the ledger of a node that allows chaos.
#[derive(Debug, Default)]
pub(crate) struct Chaos {
    state: Mutex<State>,
    /// Whether a behaviour is active. Requests read this without the lock.
    is_on: AtomicBool,
    /// Whether the ledger also counts the opportunities for behaviours while none is active.
    observes: bool,
}

#[derive(Debug, Default)]
pub(crate) struct State {
    active: Vec<Rule>,
    pub(crate) ledger: Ledger,
    /// Recorded only while a behaviour fails calls.
    pub(crate) holdings: Holdings,
}

impl State {
    pub(crate) fn rule_of(&self, name: &str) -> Option<&Rule> {
        self.active.iter().find(|rule| rule.queue.as_ref().is_none_or(|affected| affected == name))
    }

    pub(crate) fn behaviour_of(&self, name: &str) -> Option<Behaviour> {
        self.rule_of(name).map(|rule| rule.behaviour)
    }

    /// Whether a behaviour fails calls on any queue or topic.
    pub(crate) fn fails_calls(&self) -> bool {
        self.active.iter().any(|rule| rule.fails(Calls::Sends) || rule.fails(Calls::Deletes))
    }
}

impl Chaos {
    pub(super) fn new(observes: bool) -> Chaos {
        Chaos { observes, ..Chaos::default() }
    }

    pub(crate) fn locked(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    pub(super) fn set(&self, active: Vec<Rule>) {
        let mut state = self.locked();
        let was_on = self.is_on.swap(!active.is_empty(), Ordering::Relaxed);
        if !(was_on || self.observes || active.is_empty()) {
            // The ledger has missed the requests since chaos was last active, and the one-time failures must happen
            // again.
            state.ledger = Ledger::default();
        }
        state.active = active;
        if !state.fails_calls() {
            state.holdings = Holdings::default();
        }
    }

    pub(crate) fn is_on(&self) -> bool {
        self.is_on.load(Ordering::Relaxed)
    }

    /// Whether requests pass through chaos. If they do not, chaos adds no overhead.
    pub(crate) fn is_awake(&self) -> bool {
        self.observes || self.is_on()
    }

    pub(super) fn report(&self) -> Report {
        Report { is_allowed: true, ..self.locked().ledger.report() }
    }

    /// Notes that all queues and topics were deleted.
    pub(crate) fn reset(&self) {
        self.locked().ledger.forget(|_| true);
    }

    /// Lets chaos inspect a decoded call. A batch with repeated entry ids is recorded here, since its command does not
    /// show that.
    pub(crate) fn decoded(&self, call: &zonemq_sqs::Call, request: &Request<Bytes>) {
        if call.repeats_entry_ids() {
            let text = format!("{} {}", request.uri(), String::from_utf8_lossy(request.body()));
            self.locked().ledger.rejected_batch(call.operation().as_str(), &text);
        }
    }

    /// Decides whether an HTTP endpoint that has just accepted a message of this topic gets it a second time.
    pub(crate) fn repeats_webhook(&self, topic: &str, message: MessageId) -> bool {
        let mut state = self.locked();
        state.ledger.counts(Behaviour::DuplicateWebhook).chances += 1;
        let repeats = state.behaviour_of(topic) == Some(Behaviour::DuplicateWebhook);
        if repeats {
            let example = Example {
                queue: topic.to_owned(),
                operation: "Publish".to_owned(),
                message_id: Some(message.to_string()),
            };
            state.ledger.acted(Behaviour::DuplicateWebhook, example);
        }
        repeats
    }

    /// Records that the endpoint has responded to the second delivery.
    pub(crate) fn webhook_answered_again(&self) {
        self.locked().ledger.counts(Behaviour::DuplicateWebhook).repeated += 1;
    }
}
