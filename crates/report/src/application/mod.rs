//! The run of a user's command: whether it passed, what became of the messages that need attention, and what each copy of the
//! application did.

mod event;
mod lanes;
mod messages;
mod page;

use serde::{Deserialize, Serialize};

pub use self::event::{Ending, Event, EventKind, MessageName};
pub use self::lanes::{Lane, Span, SpanKind};
pub use self::messages::{CopyEnd, Delivery, DeliveryEnd, MessageHistory, message_histories};
pub use self::page::{ChaosFinding, ChaosReport};

/// The maximum number of messages in a report, and in a terminal.
const MAX_MESSAGES: usize = 200;
const MAX_PRINTED_MESSAGES: usize = 10;

/// One run of a command. Times are milliseconds since the run's clock began.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommandRun {
    /// Whether the exit code was 0.
    pub passed: bool,
    /// `None` if the command did not end, and was killed.
    pub exit_code: Option<u8>,
    /// Whether a second run without faults passed; `None` if there was none.
    pub passed_without_faults: Option<bool>,
    /// The last lines of the output, if the command failed.
    pub last_output: Vec<String>,
    /// The first messages that were received twice, never deleted, or deleted just before their copy ended.
    pub messages: Vec<MessageHistory>,
    /// The number of further such messages.
    pub more_messages: usize,
    /// Whether the run had too many events, so that its first ones are missing.
    pub is_incomplete: bool,
    /// What each copy did, and each other client that has received a message.
    pub lanes: Vec<Lane>,
    /// The end of the run.
    pub took_millis: u64,
}

impl CommandRun {
    /// The run with these events and copies, each with its zone. Its clock began and ended at these times of the events.
    pub fn of(events: &[Event], copies: &[(String, String)], [began, ended]: [u64; 2]) -> CommandRun {
        let mut messages = message_histories(events, began);
        let took_millis = ended.saturating_sub(began);
        let lanes = lanes::of(events, copies, &messages, [began, took_millis]);
        messages.retain(MessageHistory::needs_attention);
        // A message that has met the end of a copy explains most failures, and must not be among those left out.
        messages.sort_by_key(|it| it.deliveries.iter().all(|it| it.copy_ended.is_none()));
        let more_messages = messages.len().saturating_sub(MAX_MESSAGES);
        messages.truncate(MAX_MESSAGES);
        CommandRun { messages, more_messages, lanes, took_millis, ..CommandRun::default() }
    }

    /// Whether the command passed, and whether the faults are the reason if it did not.
    pub fn outcome(&self) -> String {
        let failure = match self.exit_code {
            Some(0) => return "The command passed.".to_owned(),
            Some(code) => format!("The command FAILED with exit code {code}."),
            None => "The command FAILED: it did not end, and was killed.".to_owned(),
        };
        match self.passed_without_faults {
            Some(true) => format!("{failure} It passed in a second run without faults."),
            Some(false) => {
                format!("{failure} It also failed in a second run without faults, so the faults are not blamed.")
            }
            None => failure,
        }
    }

    /// The outcome, the last output and the messages for a terminal.
    pub fn lines(&self) -> Vec<String> {
        let mut lines = vec![self.outcome()];
        if !self.last_output.is_empty() {
            lines.push("The end of its output:".to_owned());
            lines.extend(self.last_output.iter().map(|line| format!("  | {line}")));
        }
        lines.extend(self.message_lines());
        lines
    }

    /// The messages that need attention, for a terminal.
    pub fn message_lines(&self) -> Vec<String> {
        let mut lines = Vec::from_iter((!self.messages.is_empty()).then(|| format!("{}:", Self::MESSAGES_TITLE)));
        for message in self.messages.iter().take(MAX_PRINTED_MESSAGES) {
            lines.push(format!("  {} in {:?}", message.id, message.queue));
            lines.extend(message.sentences().iter().map(|it| format!("    {it}")));
        }
        if let more @ 1.. = self.messages.len().saturating_sub(MAX_PRINTED_MESSAGES) + self.more_messages {
            lines.push(format!("  and {more} more"));
        }
        lines.extend(self.is_incomplete.then(|| format!("warning: {}", Self::INCOMPLETE)));
        lines
    }

    const MESSAGES_TITLE: &str = "Messages that were received twice, never deleted, or deleted just before a crash";
    const INCOMPLETE: &str = "the run had too many events, so its first receives and deletes are missing here";
}

fn seconds(millis: u64) -> String {
    format!("{:.2} s", std::time::Duration::from_millis(millis).as_secs_f64())
}
