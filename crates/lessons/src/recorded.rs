//! Recordings of the lessons, which the simulator makes. They are shown where no fault can be injected.

use serde::{Deserialize, Serialize};

/// A recorded step of a lesson. `R` is the recording of the nodes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RecordedStep<R> {
    /// What was seen, in one sentence.
    pub seen: String,
    /// The messages that were sent during the step.
    pub sends: Vec<RecordedSend>,
    /// The requests for messages during the step.
    pub receives: Vec<RecordedReceive>,
    /// What the nodes did.
    pub recording: R,
}

/// A message that was sent during a step. Times are microseconds since the start of its recording.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct RecordedSend {
    pub queue: String,
    pub body: String,
    /// The id of the node that received the request.
    pub through: u64,
    /// `acknowledged`, `unknown`, or the error.
    pub answer: String,
    /// When the request was sent.
    pub began: u64,
    /// When the response arrived, or the client gave up.
    pub ended: u64,
}

/// A request for messages during a step. Times are microseconds since the start of its recording.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RecordedReceive {
    /// The id of the node that received the request.
    pub through: u64,
    /// The bodies of the received messages.
    pub bodies: Vec<String>,
    /// When the request was sent.
    pub began: u64,
    /// When the response arrived.
    pub ended: u64,
}

macro_rules! recordings {
    ($($name:literal),* $(,)?) => {
        [$(($name, include_str!(concat!("../recorded/", $name, ".json")))),*]
    };
}

const RECORDINGS: [(&str, &str); 10] = recordings![
    "quorum",
    "leader-loss",
    "minority",
    "election",
    "visibility",
    "duplicate",
    "lost-response",
    "fifo",
    "power",
    "replacement",
];

/// The recorded steps of a lesson, as JSON.
pub fn recording(lesson: &str) -> Option<&'static str> {
    let mut all = RECORDINGS.iter();
    all.find(|(name, _)| *name == lesson).map(|(_, text)| *text)
}

#[cfg(test)]
mod tests {
    use serde::de::IgnoredAny;

    use super::*;
    use crate::COURSE;

    #[test]
    fn each_step_of_each_lesson_is_recorded() {
        for lesson in COURSE.lessons {
            let text = recording(lesson.name).expect("a recording");
            let steps: Vec<RecordedStep<IgnoredAny>> = serde_json::from_str(text).expect("steps");
            assert_eq!(steps.len(), lesson.steps.len(), "{}", lesson.name);
        }
    }
}
