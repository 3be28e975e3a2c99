//! Chaos: does what SQS and SNS are allowed to do, to show which assumptions a client makes.
//!
//! It changes commands and replies at the edge (`api/chaos.rs`), so it covers both protocols, and the replicated state
//! knows nothing of it. A queue or topic has at most one behaviour, which acts at every chance. Its only state is in
//! the memory of this node (`ledger`). Several nodes may each act once, which AWS may as well.

pub(crate) mod ledger;

use axum::http::Request;
use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use zonemq_queue::ids::MessageId;

use self::ledger::Ledger;
use zonemq_faults::chaos::{Behaviour, Example, Report};

/// Chaos on a node that allows it.
#[derive(Debug, Default)]
pub(crate) struct Chaos(Mutex<State>);

#[derive(Debug, Default)]
pub(crate) struct State {
    /// The behaviours that are on, each for the queue and topic of a name, or for all.
    active: Vec<(Behaviour, Option<String>)>,
    pub(crate) ledger: Ledger,
}

impl State {
    pub(crate) fn behaviour_of(&self, name: &str) -> Option<Behaviour> {
        let mut active = self.active.iter();
        active
            .find(|(_, only)| only.as_ref().is_none_or(|only| only == name))
            .map(|(behaviour, _)| *behaviour)
    }
}

impl Chaos {
    // Each critical section leaves the state consistent.
    pub(crate) fn locked(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }

    pub(super) fn set(&self, active: Vec<(Behaviour, Option<String>)>) {
        self.locked().active = active;
    }

    pub(super) fn report(&self) -> Report {
        Report {
            is_allowed: true,
            ..self.locked().ledger.report()
        }
    }

    /// Notes that all queues and topics were deleted.
    pub(crate) fn reset(&self) {
        self.locked().ledger.forget(|_| true);
    }

    /// Notes a call whose request shows a mistake that its command does not.
    pub(crate) fn decoded(&self, call: &zonemq_sqs::Call, request: &Request<Bytes>) {
        if call.repeats_entry_ids() {
            let text = format!(
                "{} {}",
                request.uri(),
                String::from_utf8_lossy(request.body())
            );
            self.locked()
                .ledger
                .rejected_batch(call.operation().as_str(), &text);
        }
    }

    /// Whether an HTTP endpoint that has just accepted a message of this topic is called again.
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

    /// Notes that the second call has reached its endpoint.
    pub(crate) fn webhook_answered_again(&self) {
        self.locked()
            .ledger
            .counts(Behaviour::DuplicateWebhook)
            .repeated += 1;
    }
}
