//! The verdict of the judge.

use std::fmt;

use crate::history::{End, History};
use crate::invariants;
use crate::messages::Messages;

/// A guarantee that was broken.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Invariant {
    /// An acknowledged message is delivered until it is deleted, purged or expired.
    NoLoss,
    /// No message is delivered that was not sent, or whose send failed.
    NoPhantom,
    /// A message keeps its id, and an id has one message.
    Integrity,
    /// A message is not delivered again during its visibility timeout.
    VisibilityExclusivity,
    /// A deleted message is not delivered again.
    NoResurrection,
    /// Messages of a group are delivered in order, and none while an earlier one is in flight.
    GroupOrder,
    /// A message that becomes visible again waits behind all other groups that were waiting at its delivery.
    GroupTurns,
    /// Sequence numbers of a group increase.
    SequenceNumbers,
    /// A deduplication id identifies one message for five minutes.
    Deduplication,
    /// Each delivery increases the receive count by one.
    ReceiveCounts,
    /// A message is moved to the dead-letter queue after exactly as many receives as its queue allows.
    DeadLetters,
    /// A message is in one queue at a time.
    OneQueue,
    /// A delayed message is hidden until its time.
    Delay,
    /// A message is deleted after its retention period.
    Retention,
    /// Purged messages are not delivered.
    Purge,
    /// A receipt handle belongs to one delivery.
    Handles,
    /// A cluster without faults answers each request in time.
    AnswersInTime,
    /// A receive is not empty while a message is available.
    EmptyReceives,
    /// An acknowledged change of a setting or permission holds.
    Settings,
    /// A receive that repeats an attempt id gets the same messages.
    AttemptIds,
    /// A request that was answered with a server error does not take effect much later.
    LateRequests,
}

impl Invariant {
    /// The invariant's name in reports.
    pub fn as_str(self) -> &'static str {
        match self {
            Invariant::NoLoss => "no loss",
            Invariant::NoPhantom => "no phantom",
            Invariant::Integrity => "integrity",
            Invariant::VisibilityExclusivity => "visibility exclusivity",
            Invariant::NoResurrection => "no resurrection",
            Invariant::GroupOrder => "group order",
            Invariant::GroupTurns => "group turns",
            Invariant::SequenceNumbers => "sequence numbers",
            Invariant::Deduplication => "deduplication",
            Invariant::ReceiveCounts => "receive counts",
            Invariant::DeadLetters => "dead letters",
            Invariant::OneQueue => "one queue",
            Invariant::Delay => "delay",
            Invariant::Retention => "retention",
            Invariant::Purge => "purge",
            Invariant::Handles => "handles",
            Invariant::AnswersInTime => "answers in time",
            Invariant::EmptyReceives => "empty receives",
            Invariant::Settings => "settings",
            Invariant::AttemptIds => "attempt ids",
            Invariant::LateRequests => "late requests",
        }
    }
}

/// A broken guarantee with its proof.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The guarantee.
    pub invariant: Invariant,
    /// The shortest sequence of events that proves the violation, in words.
    pub story: String,
    /// The time at which the violation was certain, in microseconds.
    pub at: u64,
    /// The numbers of the calls that have sent or delivered the messages in the story.
    pub calls: Vec<u64>,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.invariant.as_str(), self.story)
    }
}

/// The verdict of the judge.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// All guarantees were kept.
    Pass(Summary),
    /// These guarantees were broken, in order of time.
    Violated(Summary, Vec<Violation>),
    /// The history does not show whether all guarantees were kept.
    Unknown(String),
}

/// Counts of what was judged.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[allow(missing_docs, reason = "plain data")]
pub struct Summary {
    /// Successful calls.
    pub answered: u64,
    /// Failed calls.
    pub refused: u64,
    /// Calls with an unknown result.
    pub unknown: u64,
    pub acknowledged: u64,
    /// Messages that were delivered at least once.
    pub delivered: u64,
    pub redeliveries: u64,
    /// Messages whose result is certain, because their queue was drained.
    pub accounted_for: u64,
    /// Acknowledged messages that are lost. The verdict lists only the first ones.
    pub lost: u64,
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} calls answered, {} refused, {} unknown; {} messages acknowledged, {} delivered \
             ({} redeliveries), {} accounted for in drained queues",
            self.answered,
            self.refused,
            self.unknown,
            self.acknowledged,
            self.delivered,
            self.redeliveries,
            self.accounted_for,
        )
    }
}

/// Judges a history.
pub fn judge(history: &History) -> Verdict {
    if history.calls().is_empty() {
        return Verdict::Unknown("the history has no calls".to_owned());
    }
    let messages = Messages::of(history);
    let mut violations = invariants::check(&messages);
    violations.sort_by_key(|violation| (violation.at, violation.invariant));
    let summary = summary(&messages);
    if !violations.is_empty() {
        return Verdict::Violated(summary, violations);
    }
    if summary.acknowledged > 0 && summary.accounted_for == 0 {
        return Verdict::Unknown(
            "no queue was drained at the end, so it is unknown whether messages were lost".to_owned(),
        );
    }
    Verdict::Pass(summary)
}

fn summary(messages: &Messages<'_>) -> Summary {
    let mut summary = Summary { lost: invariants::loss::lost(messages).count() as u64, ..Summary::default() };
    for call in messages.history.calls() {
        *match call.end {
            End::Ok(_) => &mut summary.answered,
            End::Failed(_) => &mut summary.refused,
            End::Unknown => &mut summary.unknown,
        } += 1;
    }
    for message in messages.by_body.values() {
        let deliveries = message.deliveries.len() as u64;
        if let Some(send) = message.acknowledged() {
            summary.acknowledged += 1;
            let is_drained = messages.history.drained_at(send.queue).is_some();
            summary.accounted_for += u64::from(is_drained);
        }
        summary.delivered += u64::from(deliveries > 0);
        summary.redeliveries += deliveries.saturating_sub(1);
    }
    summary
}
