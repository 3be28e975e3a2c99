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
}

impl Behaviour {
    /// All behaviours.
    pub const ALL: [Behaviour; 8] = [
        Behaviour::ServerError,
        Behaviour::Duplicate,
        Behaviour::FailedEntry,
        Behaviour::Redelivery,
        Behaviour::Reorder,
        Behaviour::FailedPublish,
        Behaviour::DuplicateWebhook,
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
        }
    }
}

impl fmt::Display for Behaviour {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}
