//! The verdict on a run with chaos, and its explanation. Only the traffic can prove a mistake of the application: a
//! failed run may just as well be the fault of its tests.

use zonemq_faults::chaos::{Behaviour, Counts, Example, Finding, FindingKind};

use super::runner::Run;
use crate::terminal::paragraph::wrap;

/// The result of running the command with one behaviour.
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
        let counts = run.report.counts(behaviour);
        if run.report.findings.iter().any(|finding| finding.is_proven) {
            return Verdict::Mistake;
        }
        match (run.has_passed(), counts.acted) {
            (false, 0) if run.is_report_whole => Verdict::Unstable,
            (false, _) => Verdict::Failed,
            (true, 0) => Verdict::Untested,
            (true, _) if is_unseen(behaviour, &counts) => Verdict::Untested,
            (true, _) => Verdict::Passed,
        }
    }
}

/// Whether the behaviour has made copies, none of which is known to have reached the command.
fn is_unseen(behaviour: Behaviour, counts: &Counts) -> bool {
    let makes_copies = matches!(behaviour, Behaviour::Redelivery | Behaviour::DuplicateWebhook);
    makes_copies && counts.acted > 0 && counts.repeated == 0
}

fn row(name: &str, verdict: &str, details: &str) -> String {
    format!("{name:<18} {verdict:<9} {details}")
}

pub(super) fn plain_line(run: &Run) -> String {
    let verdict = if run.has_passed() { "passed" } else { "FAILED" };
    row("without chaos", verdict, &format!("in {:.0} s", run.took.as_secs_f64().ceil()))
}

pub(super) fn skipped_line(behaviour: Behaviour) -> String {
    let missing = match behaviour {
        Behaviour::ServerError => "no message was sent or received",
        Behaviour::Duplicate => "no response from a standard queue had room for a copy",
        Behaviour::FailedEntry => "no SendMessageBatch",
        Behaviour::Redelivery => "no first delivery from a standard queue was deleted",
        Behaviour::Reorder | Behaviour::EmptyPoll => "no message was received from a standard queue",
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
    let Counts { acted, repeated, .. } = run.report.counts(behaviour);
    let messages = counted(acted, "message", "messages");
    let repeated_count = counted(repeated, "was", "were");
    let done = match behaviour {
        _ if acted == 0 && !run.is_report_whole => "it is unknown whether it has acted".to_owned(),
        _ if acted == 0 => "it had no chance to act".to_owned(),
        Behaviour::ServerError => {
            format!("{} failed; {repeated_count} repeated", counted(acted, "request", "requests"))
        }
        Behaviour::Duplicate => format!("{messages} came twice in one response"),
        Behaviour::FailedEntry | Behaviour::FailedPublish => {
            format!("{} failed; {repeated_count} followed by the same body", counted(acted, "entry", "entries"))
        }
        Behaviour::Redelivery => {
            format!("{messages} returned after the delete; {repeated_count} received again")
        }
        Behaviour::Reorder => format!("{} out of order", counted(acted, "response was", "responses were")),
        Behaviour::DuplicateWebhook => {
            format!("{messages} went to an HTTP endpoint twice; {repeated_count} answered twice")
        }
        Behaviour::EmptyPoll => format!("{} empty", counted(acted, "short poll was", "short polls were")),
    };
    let word = match verdict {
        Verdict::Passed => "passed",
        Verdict::Untested => "untested",
        Verdict::Failed => "FAILED",
        Verdict::Unstable => "UNSTABLE",
        Verdict::Mistake => "MISTAKE",
    };
    let remarks = [
        (!run.is_report_whole, "; a node was stopped, and its counts are lost"),
        (run.was_switched_off, "; the command has switched chaos off"),
        (run.code.is_none(), "; the command did not end, and was killed"),
    ];
    let end: String = remarks.into_iter().filter_map(|(condition, text)| condition.then_some(text)).collect();
    row(behaviour.name(), word, &(done + &end))
}

/// The runs that support blaming a behaviour for a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Evidence {
    OneRun,
    /// This many runs with the behaviour have failed, and those without it before, between and after them have passed.
    Repeated(usize),
}

/// A paragraph for the verdict, if it needs one, and for each finding.
pub(super) fn explanations(behaviour: Behaviour, verdict: Verdict, run: &Run, evidence: Evidence) -> Vec<String> {
    let counts = run.report.counts(behaviour);
    let is_unseen = is_unseen(behaviour, &counts) && run.is_report_whole;
    let verdict_paragraph = match (verdict, evidence, &counts.first) {
        (Verdict::Failed | Verdict::Unstable, Evidence::OneRun, _) => Some(
            "the command failed. One run does not show whether this behaviour is the reason: --chaos without a name compares several runs.".to_owned(),
        ),
        (Verdict::Failed, Evidence::Repeated(times), first) => {
            let cause = match first {
                Some(first) if is_unseen && behaviour == Behaviour::Redelivery => format!(
                    "The deleted {} returned, but was not received again, so no handler saw a copy. A test may have \
                     found it in the counts of the queue.",
                    place(first)
                ),
                _ => possible_cause(behaviour, first.as_ref()),
            };
            Some(format!("the command failed {times} times with this behaviour, and never without it. {cause}"))
        }
        (Verdict::Unstable, ..) => Some(
            "the command failed, but not only or not always because of this behaviour, so it is not blamed. Make the tests repeatable first.".to_owned(),
        ),
        (Verdict::Untested, ..) if !run.is_report_whole => None,
        (Verdict::Untested, ..) if is_unseen && behaviour == Behaviour::DuplicateWebhook => Some(
            "the endpoint did not answer a second call, so its handler may not have been tested. Keep it running for a moment after the first one, and check the result after that.".to_owned(),
        ),
        (Verdict::Untested, ..) if is_unseen => Some(
            "the command ended before it received a copy, so its handler was not tested. Let the test receive until the queue is empty, and check the result after that.".to_owned(),
        ),
        (Verdict::Untested, ..) if behaviour == Behaviour::Reorder => Some(
            "no message could be overtaken. Let a test send several before it receives them. If it receives one at a time, the queue needs a visibility timeout, and a maxReceiveCount of at least 3 or none.".to_owned(),
        ),
        _ => None,
    };
    let paragraphs = verdict_paragraph.into_iter().chain(run.report.findings.iter().map(finding));
    paragraphs.map(|text| wrap(&format!("{behaviour}: {text}"))).collect()
}

/// The first characters of the id, and the queue.
fn place(Example { queue, message_id, .. }: &Example) -> String {
    let id = message_id.as_ref().map(|id| format!("message {id:.8} "));
    format!("{}in {queue:?}", id.unwrap_or_default())
}

fn possible_cause(behaviour: Behaviour, first: Option<&Example>) -> String {
    let (assumed, allowed, advice) = match behaviour {
        Behaviour::ServerError => (
            "a request never fails",
            "AWS can answer any request with status 500 or 503",
            "Leave the retries of the SDK on, or repeat failed requests yourself; a library may also pass the error on",
        ),
        Behaviour::Duplicate => (
            "a response never has a message twice",
            "AWS allows this in standard queues",
            "Make the handler idempotent, also while it still works on the first copy; if a test counts deliveries, check the result instead",
        ),
        Behaviour::FailedEntry | Behaviour::FailedPublish => (
            "status 200 means that all entries of a batch were accepted",
            "AWS can fail single entries",
            "Send the entries in `Failed` again, unless they have `SenderFault`; a library may also report them to its caller",
        ),
        Behaviour::Redelivery => (
            "a deleted message never returns",
            "AWS allows this in standard queues",
            "Make the handler idempotent; if a test counts deliveries, check the result instead",
        ),
        Behaviour::Reorder => (
            "messages arrive in the order in which they were sent",
            "Standard queues keep the order only most of the time",
            "Use a FIFO queue, or put a version into each message; if a test compares lists, sort them. With a redrive policy, an overtaken message has also lost one of its receives",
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
    let case = first.map(|it| format!("The first case was {}. ", place(it)));
    format!(
        "{}{allowed}. The traffic does not show why the command failed. Check whether the application, or only a \
         test, assumes that {assumed}. {advice}.",
        case.unwrap_or_default()
    )
}

fn finding(Finding { kind, count, first, is_proven }: &Finding) -> String {
    let Example { queue, operation, .. } = first;
    match kind {
        FindingKind::BatchIdsNotDistinct if !is_proven => format!(
            "warning: a response held {} twice, and the whole {operation} was rejected for equal ids. Unless the \
             client makes up for that, its messages come again. Numbered entries avoid it.",
            place(first)
        ),
        FindingKind::BatchIdsNotDistinct => format!(
            "the application derives the ids of batch entries from the messages. A response held {} twice, so the whole \
             {operation} was rejected, and not made up for. AWS allows duplicates in standard queues. Number the entries instead.",
            place(first)
        ),
        FindingKind::RequestNotRepeated => format!(
            "warning: {} not repeated after status 503, the first a {operation} of {queue:?}. That is fine if the client \
             has told its caller, was being stopped, or has sent the message elsewhere or with another body.",
            counted(*count, "request was", "requests were")
        ),
        FindingKind::EntryNotRepeated => format!(
            "warning: {} not sent again, the first in a {operation} to {queue:?}. That loses messages, unless the code \
             that called it was told, or the entry was sent again with another body.",
            counted(*count, "failed entry was", "failed entries were")
        ),
    }
}
