//! Explains the verdict on a behaviour of the queues.

use zonemq_faults::chaos::{Behaviour, Counts, Example, Finding, FindingKind};

use super::verdict::{Evidence, Judgement, Verdict, counted, is_unseen};
use crate::with::runner::Run;

/// The judgement on a behaviour that had no chance in the run without chaos. `fails_sends` says whether it could have failed
/// sends.
pub(super) fn skipped(behaviour: Behaviour, fails_sends: bool) -> Judgement {
    let missing = match behaviour {
        Behaviour::ServerError => "no message was sent or received",
        Behaviour::Duplicate => "no response from a standard queue had room for a copy",
        Behaviour::FailedEntry => "the application made no SendMessageBatch",
        Behaviour::Redelivery => "no first delivery from a standard queue was deleted",
        Behaviour::Reorder | Behaviour::EmptyPoll | Behaviour::Overlap => {
            "no message was received from a standard queue"
        }
        Behaviour::FailedPublish => "the application made no PublishBatch",
        Behaviour::DuplicateWebhook => "no HTTP endpoint was called",
        Behaviour::FailedSend if !fails_sends => "only on request, since it could hit the sends of the tests too",
        Behaviour::FailedSend => "the application sent no message",
        Behaviour::LostResponse if fails_sends => "the application sent and deleted no message",
        Behaviour::FailedDelete | Behaviour::LostResponse => "no message was deleted",
    };
    Judgement::skipped(missing)
}

pub(super) fn judge(behaviour: Behaviour, verdict: Verdict, run: &Run, evidence: Evidence) -> Judgement {
    Judgement {
        verdict,
        details: details(behaviour, run),
        explanations: explanations(behaviour, verdict, run, evidence),
    }
}

/// What the behaviour has done.
fn details(behaviour: Behaviour, run: &Run) -> String {
    let Counts { acted, repeated, first, .. } = run.chaos.report.counts(behaviour);
    let calls = counted(acted, "call", "calls");
    let first_call = first.map_or_default(|it| format!("; the first was a {} in {:?}", it.operation, it.queue));
    let messages = counted(acted, "message", "messages");
    let repeated_count = counted(repeated, "was", "were");
    let done = match behaviour {
        _ if acted == 0 && !run.chaos.is_whole => "it is unknown whether it has acted".to_owned(),
        Behaviour::Overlap if acted == 0 => "no second receiver asked for a message in time".to_owned(),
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
        Behaviour::FailedSend | Behaviour::FailedDelete => format!("{calls} failed in all attempts{first_call}"),
        Behaviour::LostResponse => format!("{calls} took effect, but failed{first_call}"),
        Behaviour::Overlap => format!("{messages} went to two receivers at once"),
    };
    let remarks = [
        (!run.chaos.is_whole, "; a node was stopped, and its counts are lost"),
        (run.chaos.was_switched_off, "; the command has switched chaos off"),
        (run.code.is_none(), "; the command did not end, and was killed"),
    ];
    let end: String = remarks.into_iter().filter_map(|(condition, text)| condition.then_some(text)).collect();
    done + &end
}

fn explanations(behaviour: Behaviour, verdict: Verdict, run: &Run, evidence: Evidence) -> Vec<String> {
    let counts = run.chaos.report.counts(behaviour);
    let is_unseen = is_unseen(behaviour, &counts) && run.chaos.is_whole;
    let verdict_paragraph = match (verdict, evidence, &counts.first) {
        (Verdict::Failed, Evidence::Repeated { .. }, first) => {
            let cause = match first {
                Some(first) if is_unseen && behaviour == Behaviour::Redelivery => format!(
                    "The deleted {} returned, but was not received again, so no handler saw a copy. A test may have \
                     found it in the counts of the queue.",
                    place(first)
                ),
                _ => possible_cause(behaviour, first.as_ref()),
            };
            evidence.describe(verdict).map(|text| format!("{text} {cause}"))
        }
        (Verdict::Failed | Verdict::Unstable, ..) => evidence.describe(verdict),
        (Verdict::Untested, ..) if !run.chaos.is_whole => None,
        (Verdict::Untested, ..) if is_unseen && behaviour == Behaviour::DuplicateWebhook => Some(
            "the endpoint did not answer a second call, so its handler may not have been tested. Keep it running for a moment after the first one, and check the result after that.".to_owned(),
        ),
        (Verdict::Untested, ..) if is_unseen => Some(
            "the command ended before it received a copy, so its handler was not tested. Let the test receive until the queue is empty, and check the result after that.".to_owned(),
        ),
        (Verdict::Untested, ..) if behaviour == Behaviour::Reorder => Some(
            "no message could be overtaken. Let a test send several before it receives them. If it receives one at a time, the queue needs a visibility timeout, and a maxReceiveCount of at least 3 or none.".to_owned(),
        ),
        (Verdict::Untested, ..) if behaviour == Behaviour::Overlap => Some(
            "a race needs two receivers. Run two workers at once, for example with --procfile and --scale worker=2.".to_owned(),
        ),
        _ => None,
    };
    verdict_paragraph.into_iter().chain(run.chaos.report.findings.iter().map(finding)).collect()
}

/// The first characters of the id, or else the operation, and the queue.
fn place(Example { queue, message_id, operation }: &Example) -> String {
    let id = message_id.as_ref().map(|id| format!("message {id:.8} "));
    format!("{}in {queue:?}", id.unwrap_or_else(|| format!("a {operation} ")))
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
        Behaviour::FailedSend => (
            "a send always succeeds in the end",
            "An outage of AWS can outlast all retries of the SDK",
            "Store the message in the transaction that commits its cause, and send it from there until that succeeds (a \
             transactional outbox); a worker can instead leave its own message undeleted. If you have an outbox, let the test wait \
             for its next poll, with `zonemq wait --quiet`",
        ),
        Behaviour::FailedDelete => (
            "a delete always succeeds",
            "An outage of AWS can outlast all retries of the SDK, and the message returns",
            "Make all effects of the handler idempotent, and go on after the error. In a FIFO queue, the test must wait for \
             the visibility timeout",
        ),
        Behaviour::LostResponse => (
            "a call that has failed had no effect",
            "A response can be lost after its request has taken effect",
            "Delete a message only after its work is committed, and send a message again with the same idempotency key, \
             which its receiver checks",
        ),
        Behaviour::Overlap => (
            "only one worker has a message at a time",
            "AWS can give a message of a standard queue to a second worker while the first is at work",
            "A check before the work does not prevent this race: let a unique key or a conditional write in the database \
             reject the second result",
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
