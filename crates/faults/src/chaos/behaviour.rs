//! Behaviours that AWS's documentation permits SQS and SNS, and that zonemq shows only on request.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A rare but permitted behaviour of SQS or SNS, which chaos mode shows to clients on purpose.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[allow(missing_docs, reason = "`description` documents each")]
pub enum Behaviour {
    ServerError,
    Duplicate,
    FailedEntry,
    Redelivery,
    Reorder,
    FailedPublish,
    DuplicateWebhook,
    EmptyPoll,
    FailedSend,
    FailedDelete,
    LostResponse,
    Overlap,
}

/// A kind of call that chaos can fail. A *call* is a request with all of the SDK's retries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Calls {
    /// Sends and publishes, also in batches.
    Sends,
    /// Deletes of messages, also in batches.
    Deletes,
}

impl Calls {
    /// The behaviour that fails these calls without an effect.
    pub const fn failing_behaviour(self) -> Behaviour {
        match self {
            Calls::Sends => Behaviour::FailedSend,
            Calls::Deletes => Behaviour::FailedDelete,
        }
    }
}

/// A behaviour, and where it acts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rule {
    /// The behaviour.
    pub behaviour: Behaviour,
    /// The name of the queue or topic; `None` for all.
    #[serde(default)]
    pub queue: Option<String>,
    /// The only calls whose responses `lost-response` loses; `None` for both kinds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub only: Option<Calls>,
}

impl Rule {
    /// The behaviour on all queues and topics.
    pub const fn everywhere(behaviour: Behaviour) -> Rule {
        Rule { behaviour, queue: None, only: None }
    }

    /// Whether it answers the first of these calls with a server error.
    pub fn fails(&self, calls: Calls) -> bool {
        match self.behaviour {
            Behaviour::LostResponse => self.only.is_none_or(|it| it == calls),
            other => other == calls.failing_behaviour(),
        }
    }
}

impl Behaviour {
    /// All behaviours.
    pub const ALL: [Behaviour; 12] = [
        Behaviour::ServerError,
        Behaviour::Duplicate,
        Behaviour::FailedEntry,
        Behaviour::Redelivery,
        Behaviour::Reorder,
        Behaviour::FailedPublish,
        Behaviour::DuplicateWebhook,
        Behaviour::FailedSend,
        Behaviour::FailedDelete,
        Behaviour::LostResponse,
        Behaviour::Overlap,
        Behaviour::EmptyPoll,
    ];

    /// The behaviour's name in options and JSON.
    pub const fn name(self) -> &'static str {
        match self {
            Behaviour::ServerError => "server-error",
            Behaviour::Duplicate => "duplicate",
            Behaviour::FailedEntry => "failed-entry",
            Behaviour::Redelivery => "redelivery",
            Behaviour::Reorder => "reorder",
            Behaviour::FailedPublish => "failed-publish",
            Behaviour::DuplicateWebhook => "duplicate-webhook",
            Behaviour::EmptyPoll => "empty-poll",
            Behaviour::FailedSend => "failed-send",
            Behaviour::FailedDelete => "failed-delete",
            Behaviour::LostResponse => "lost-response",
            Behaviour::Overlap => "overlap",
        }
    }

    /// What clients see, in a sentence without its full stop.
    pub const fn description(self) -> &'static str {
        match self {
            Behaviour::ServerError => {
                "The first send, receive, delete, change of visibility and publish get status 503"
            }
            Behaviour::Duplicate => "A response from a standard queue has a message twice",
            Behaviour::FailedEntry => "The last entry of a SendMessageBatch fails once",
            Behaviour::Redelivery => "A message in a standard queue returns once after it was deleted",
            Behaviour::Reorder => "Messages in a standard queue overtake each other",
            Behaviour::FailedPublish => "The last entry of a PublishBatch fails once",
            Behaviour::DuplicateWebhook => "An HTTP endpoint is called twice for each message",
            Behaviour::EmptyPoll => "Every second short poll of a standard queue is empty, although messages wait",
            Behaviour::FailedSend => "The first send or publish gets status 503 in all its attempts, and has no effect",
            Behaviour::FailedDelete => "The first delete gets status 503 in all its attempts, and has no effect",
            Behaviour::LostResponse => {
                "The first send, publish and delete take effect, but get status 503 in all their attempts"
            }
            Behaviour::Overlap => "Two receivers of a standard queue get the same message at the same time",
        }
    }
}

impl fmt::Display for Behaviour {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}
