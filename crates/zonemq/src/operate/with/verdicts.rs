//! The verdict on a run with chaos, and its explanation. Only the traffic can prove a mistake of the application: a
//! failed run may just as well be the fault of its tests.

use zonemq_faults::chaos::{Behaviour, Counts, Example, Finding, FindingKind};

use super::runner::Run;
use crate::terminal::paragraph::wrap;

/// What a run says about the command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Passed,
    /// It passed, but never saw the behaviour.
    Untested,
    Failed,
    /// It failed, but not because of the behaviour.
    Unstable,
    /// The traffic proves a mistake, whether or not it passed.
    Mistake,
}

impl Verdict {
    pub(super) fn of(behaviour: Behaviour, run: &Run) -> Verdict {
        let Counts {
            acted, repeated, ..
        } = run.report.counts(behaviour);
        if run.report.findings.iter().any(|finding| finding.is_proven) {
            return Verdict::Mistake;
        }
        match (run.has_passed(), acted) {
            (false, 0) => Verdict::Unstable,
            (false, _) => Verdict::Failed,
            (true, 0) => Verdict::Untested,
            (true, _) if behaviour == Behaviour::Redelivery && repeated == 0 => Verdict::Untested,
            (true, _) => Verdict::Passed,
        }
    }
}

fn row(name: &str, verdict: &str, details: &str) -> String {
    format!("{name:<18} {verdict:<9} {details}")
}

pub(super) fn plain_line(run: &Run) -> String {
    let verdict = if run.has_passed() { "passed" } else { "FAILED" };
    row(
        "without chaos",
        verdict,
        &format!("in {:.0} s", run.took.as_secs_f64().ceil()),
    )
}

pub(super) fn skipped_line(behaviour: Behaviour) -> String {
    let missing = match behaviour {
        Behaviour::ServerError => "no message was sent or received",
        Behaviour::Duplicate => "no response from a standard queue had room for a copy",
        Behaviour::FailedEntry => "no SendMessageBatch",
        Behaviour::Redelivery => "no message was deleted from a standard queue",
        Behaviour::Reorder | Behaviour::EmptyPoll => {
            "no message was received from a standard queue"
        }
        Behaviour::FailedPublish => "no PublishBatch",
        Behaviour::DuplicateWebhook => "no HTTP endpoint was called",
    };
    row(behaviour.name(), "skipped", missing)
}

fn counted(count: u64, one: &str, many: &str) -> String {
    format!("{count} {}", if count == 1 { one } else { many })
}

/// The verdict, and what the behaviour has done.
pub(super) fn line(behaviour: Behaviour, verdict: Verdict, run: &Run) -> String {
    let Counts {
        acted, repeated, ..
    } = run.report.counts(behaviour);
    let messages = counted(acted, "message", "messages");
    let again = counted(repeated, "was", "were");
    let done = match behaviour {
        _ if acted == 0 => "it had no chance to act".to_owned(),
        Behaviour::ServerError => format!(
            "{} failed; {again} repeated",
            counted(acted, "request", "requests")
        ),
        Behaviour::Duplicate => format!("{messages} came twice in one response"),
        Behaviour::FailedEntry | Behaviour::FailedPublish => format!(
            "{} failed; {again} sent again",
            counted(acted, "entry", "entries")
        ),
        Behaviour::Redelivery => {
            format!("{messages} returned after the delete; {again} received again")
        }
        Behaviour::Reorder => format!(
            "{} out of order",
            counted(acted, "response was", "responses were")
        ),
        Behaviour::DuplicateWebhook => format!("{messages} reached an HTTP endpoint twice"),
        Behaviour::EmptyPoll => format!(
            "{} empty",
            counted(acted, "short poll was", "short polls were")
        ),
    };
    let word = match verdict {
        Verdict::Passed => "passed",
        Verdict::Untested => "untested",
        Verdict::Failed => "FAILED",
        Verdict::Unstable => "UNSTABLE",
        Verdict::Mistake => "MISTAKE",
    };
    let end = if run.code.is_none() {
        "; the command did not end, and was killed"
    } else {
        ""
    };
    row(behaviour.name(), word, &(done + end))
}

/// A paragraph for a failure and for each finding.
pub(super) fn explanations(behaviour: Behaviour, verdict: Verdict, run: &Run) -> Vec<String> {
    let failure = match (verdict, run.report.counts(behaviour).first) {
        (Verdict::Failed, Some(first)) => Some(assumption(behaviour, &first)),
        (Verdict::Unstable, _) => Some(
            "the command failed, but not only or not always because of this behaviour, so it is not blamed. Make the tests repeatable first.".to_owned(),
        ),
        _ => None,
    };
    let paragraphs = failure
        .into_iter()
        .chain(run.report.findings.iter().map(finding));
    paragraphs
        .map(|text| wrap(&format!("{behaviour}: {text}")))
        .collect()
}

/// The first characters of the id, and the queue.
fn place(
    Example {
        queue, message_id, ..
    }: &Example,
) -> String {
    let id = message_id.as_ref().map(|id| format!("message {id:.8} "));
    format!("{}in {queue:?}", id.unwrap_or_default())
}

fn assumption(behaviour: Behaviour, first: &Example) -> String {
    let (assumed, allowed, advice) = match behaviour {
        Behaviour::ServerError => (
            "a request never fails",
            "AWS can answer any request with status 500 or 503",
            "Leave the retries of the SDK on, or repeat failed requests yourself",
        ),
        Behaviour::Duplicate => (
            "a response never has a message twice",
            "AWS allows this in standard queues",
            "Make the handler idempotent, also while it still works on the first copy; if a test counts deliveries, check the result instead",
        ),
        Behaviour::FailedEntry | Behaviour::FailedPublish => (
            "status 200 means that all entries of a batch were accepted",
            "AWS can fail single entries",
            "Send the entries in `Failed` again, unless they have `SenderFault`",
        ),
        Behaviour::Redelivery => (
            "a deleted message never returns",
            "AWS allows this in standard queues",
            "Make the handler idempotent; if a test counts deliveries, check the result instead",
        ),
        Behaviour::Reorder => (
            "messages arrive in the order in which they were sent",
            "Standard queues keep it only most of the time",
            "Use a FIFO queue, or put a version into each message; if a test compares lists, sort them",
        ),
        Behaviour::DuplicateWebhook => (
            "an HTTP endpoint gets each message once",
            "SNS delivers at least once",
            "Remember the MessageId of each notification that was handled",
        ),
        Behaviour::EmptyPoll => (
            "an empty response means an empty queue",
            "A short poll of SQS asks only some of its servers",
            "Set WaitTimeSeconds, or poll again",
        ),
    };
    format!(
        "the application or its tests assume that {assumed}. The first case was {}. {allowed}. {advice}.",
        place(first)
    )
}

fn finding(
    Finding {
        kind,
        is_proven,
        count,
        first,
    }: &Finding,
) -> String {
    let Example {
        queue, operation, ..
    } = first;
    match kind {
        FindingKind::BatchIdsNotDistinct => format!(
            "the application derives the ids of batch entries from the messages. A response held {} twice, so the whole \
             {operation} was rejected. AWS allows duplicates in standard queues. Number the entries instead.",
            place(first)
        ),
        FindingKind::RequestNotRepeated if *is_proven => format!(
            "the application does not repeat a request after status 503. A {operation} to {queue:?} failed, and nothing \
             was sent there again. Leave the retries of the SDK on, or repeat failed requests yourself."
        ),
        FindingKind::RequestNotRepeated => format!(
            "warning: {} not repeated after status 503, the first a {operation} of {queue:?}. That is fine if the client \
             was being stopped, or has sent the message again with another body.",
            counted(*count, "request was", "requests were")
        ),
        FindingKind::EntryNotRepeated => format!(
            "warning: {} not sent again, the first in a {operation} to {queue:?}. That loses messages, unless the code \
             that called it was told.",
            counted(*count, "failed entry was", "failed entries were")
        ),
    }
}
