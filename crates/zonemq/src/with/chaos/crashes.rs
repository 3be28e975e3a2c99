//! Explains the verdict on the behaviour `crash`.

use zonemq_report::application::Ending;

use super::verdict::{Evidence, Judgement, Verdict, counted};
use crate::application::crash::{Crash, Moment, Place};
use crate::application::fields::is_delete;
use crate::with::runner::Run;

/// The judgement on a run that has failed, or was the only one.
pub(super) fn judge(place: &Place, verdict: Verdict, run: &Run, evidence: Evidence) -> Judgement {
    let mut sentences = Vec::from_iter(evidence.describe(verdict));
    let mut details = match &run.observations.crash {
        Some(Crash::Killed { copy, ending }) => {
            let killed = format!("{copy} was killed {}", place.describe());
            if verdict != Verdict::Passed {
                sentences.extend([format!("{killed}."), ending.describe_messages("It")]);
            }
            sentences.extend((verdict == Verdict::Failed).then(|| remedy(place, ending).to_owned()));
            killed
        }
        Some(Crash::Spared { queue }) => spared(queue),
        None => format!("{} was to be killed {}, but never got there", place.process, place.describe()),
    };
    if run.code.is_none() {
        details += "; the command did not end, and was killed";
    }
    Judgement { verdict, details, explanations: Vec::from_iter((!sentences.is_empty()).then(|| sentences.join(" "))) }
}

/// The judgement if the command has passed at all places, with what has happened at each.
pub(super) fn judge_passed(crashes: &[Option<Crash>], plain: &Run, has_procfile: bool) -> Judgement {
    let silent = Vec::from_iter(plain.observations.silent_processes.iter().cloned()).join(", ");
    if plain.observations.survey.has_unknown_client && !silent.is_empty() {
        return Judgement {
            verdict: Verdict::Untested,
            details: format!("no request had the access key of {silent}, but some had another one"),
            explanations: vec![format!(
                "zonemq recognizes a process by the key that it sets in AWS_ACCESS_KEY_ID. If {silent} has a key in its code \
                 or its settings, remove that, so that the SDK takes the key from the environment."
            )],
        };
    }
    if crashes.is_empty() {
        return Judgement::skipped(if has_procfile { "no process sent or deleted a message" } else { "no --procfile" });
    }
    let killed = crashes.iter().filter(|it| matches!(it, Some(Crash::Killed { .. }))).count() as u64;
    let mut details =
        vec![format!("a process was killed in {}, each time at another place", counted(killed, "run", "runs"))];
    if let missed @ 1.. = crashes.iter().filter(|it| it.is_none()).count() as u64 {
        details.push(format!("{} not reached again", counted(missed, "place was", "places were")));
    }
    details.extend(crashes.iter().find_map(|it| match it {
        Some(Crash::Spared { queue }) => Some(spared(queue)),
        _ => None,
    }));
    let verdict = if killed > 0 { Verdict::Passed } else { Verdict::Untested };
    Judgement { verdict, details: details.join("; "), explanations: Vec::new() }
}

fn spared(queue: &str) -> String {
    format!("no process was killed while it held a message of {queue:?}, whose maxReceiveCount is 1")
}

/// The usual cause of a failure at this place, and its remedy.
fn remedy(place: &Place, ending: &Ending) -> &'static str {
    match (place.moment, is_delete(&place.operation)) {
        (Moment::After, true) => {
            "A deleted message never returns, so any work that was to follow the delete is lost. Delete a message only after \
             its work is committed; in Celery, set acks_late."
        }
        (Moment::Before, true) => {
            "A message that is not deleted returns, and its work is done again. Make the handler idempotent: commit all of \
             its effects in one transaction, together with a unique key of the message."
        }
        (Moment::Working(_), _) => {
            "A message that is not deleted returns, and finds its work half done. Record it as handled in the transaction \
             that commits its effects, and not before."
        }
        (Moment::Before, false) if ending.held.is_empty() && !ending.deleted.is_empty() => {
            "The message was not sent, and the one that caused it never returns. Send first, and delete afterwards."
        }
        (Moment::Before, false) => {
            "The message was not sent, and nobody sends it if the process had already committed its cause. Store the message \
             in that transaction, and send it from there (a transactional outbox). If you have one, let the test wait for its next \
             poll, with `zonemq wait --quiet`."
        }
        (Moment::After, false) => {
            "The message was sent, but the process never learned that, so it may send it again under a new id. Give the \
             message an idempotency key that is the same in each attempt, and let the receiver ignore a known key."
        }
    }
}
