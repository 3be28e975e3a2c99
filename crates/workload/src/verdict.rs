//! The verdict of a run, which combines the judge's verdict with the violations that the engine has seen itself.

use zonemq_history::Verdict as Judged;
use zonemq_report::{Verdict, Violation};

/// The verdict, the counts of the judge in one sentence, and the number of acknowledged messages that are lost. The
/// `violations` by nodes come before those that clients noticed.
pub fn verdict(judged: Judged, mut violations: Vec<Violation>) -> (Verdict, String, u64) {
    let (summary, lost) = match judged {
        Judged::Pass(counts) => (counts.to_string(), 0),
        Judged::Violated(counts, broken) => {
            violations.extend(broken.into_iter().map(|broken| Violation {
                promise: broken.invariant.as_str().to_owned(),
                story: broken.story,
                at: Some(broken.at),
                calls: broken.calls,
            }));
            (counts.to_string(), counts.lost)
        }
        Judged::Unknown(reason) if violations.is_empty() => {
            return (Verdict::unknown(reason), String::new(), 0);
        }
        Judged::Unknown(_) => (String::new(), 0),
    };
    if violations.is_empty() {
        return (Verdict::Pass, summary, lost);
    }
    (Verdict::Violation { violations }, summary, lost)
}
