//! Lessons as data: what to read, what to do, the expected result, and the reason.
//!
//! `zonemq learn` shows them in the terminal, the console shows them in a browser, and the simulator records them. Each
//! carries out the actions of a [`Step`] itself. [`Notes::look`] checks the results for the terminal and the simulator.

mod lesson;
mod lessons;
mod outcome;
mod recorded;

use serde::Serialize;

pub use self::lesson::{
    Action, Check, EntryNode, Fault, Lesson, Message, Question, Queue, Receive, Step, Target,
};
pub use self::outcome::{Answer, Asked, ClientNotes, NodeView, Notes, Outcome, Received, Sent};
pub use self::recorded::{RecordedReceive, RecordedSend, RecordedStep, recording};

/// All lessons and their common settings.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct Course {
    /// The minimum number of nodes: fewer have no majority to lose.
    pub least_nodes: usize,
    /// The timeout of senders.
    pub sender_waits_seconds: u64,
    /// The message group of all messages in the FIFO queue.
    pub message_group: &'static str,
    /// The lessons, in their recommended order.
    pub lessons: &'static [Lesson],
}

/// The course.
pub const COURSE: Course = Course {
    least_nodes: 3,
    sender_waits_seconds: 2,
    message_group: "one-group",
    lessons: &lessons::ALL,
};

/// The lesson with this name.
pub fn named(name: &str) -> Option<&'static Lesson> {
    COURSE.lessons.iter().find(|lesson| lesson.name == name)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn steps() -> impl Iterator<Item = &'static Step> {
        COURSE.lessons.iter().flat_map(|lesson| lesson.steps)
    }

    fn words(text: &str) -> usize {
        text.split_whitespace().count()
    }

    #[test]
    fn lesson_names_are_unique() {
        let mut names: Vec<&str> = COURSE.lessons.iter().map(|lesson| lesson.name).collect();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), COURSE.lessons.len());
        for lesson in COURSE.lessons {
            let found = named(lesson.name).map(|found| found.title);
            assert_eq!(found, Some(lesson.title));
        }
    }

    #[test]
    fn lesson_steps_have_a_title_and_texts_of_at_most_30_words() {
        for step in steps() {
            assert!((1..=12).contains(&words(step.title)), "{}", step.title);
            for text in [step.says, step.why] {
                assert!((1..=30).contains(&words(text)), "{text}");
            }
        }
    }

    #[test]
    fn each_lesson_asks_its_first_question_within_80_words() {
        for lesson in COURSE.lessons {
            let first = &lesson.questions[0];
            let before = lesson.steps[..first.step - 1]
                .iter()
                .map(|step| words(step.title) + words(step.says) + words(step.why));
            let step = &lesson.steps[first.step - 1];
            let asked = words(step.title) + words(step.says) + words(first.asks);
            let read = before.sum::<usize>() + asked;
            assert!(read <= 80, "{}: {read} words", lesson.name);
        }
    }

    #[test]
    fn every_lesson_question_refers_to_an_existing_step_and_answer() {
        for lesson in COURSE.lessons {
            for question in lesson.questions {
                assert!((1..=lesson.steps.len()).contains(&question.step));
                assert!(question.right < question.answers.len(), "{question:?}");
                assert!(lesson.question(question.step).is_some());
            }
        }
    }

    #[test]
    fn every_lesson_step_that_sends_a_message_checks_the_acknowledgement() {
        for step in steps() {
            let looks = matches!(step.check, Check::Acknowledged | Check::NotAcknowledged);
            let sends = matches!(
                step.act,
                Action::Send(_) | Action::SendAll { .. } | Action::Fault { send: Some(_), .. }
            );
            assert_eq!(sends, looks, "{step:?}");
        }
    }

    #[test]
    fn every_lesson_heals_its_faults_before_it_ends() {
        for lesson in COURSE.lessons {
            let mut is_broken = false;
            for step in lesson.steps {
                match step.act {
                    // The power returns by itself.
                    Action::Fault { fault, .. } => {
                        is_broken = !matches!(fault, Fault::PowerFailure { .. });
                    }
                    Action::Heal => is_broken = false,
                    _ => {}
                }
            }
            assert!(!is_broken, "{}", lesson.name);
        }
    }

    #[test]
    fn lesson_steps_use_only_the_declared_queues() {
        for lesson in COURSE.lessons {
            for step in lesson.steps {
                let used = match step.act {
                    Action::Send(message)
                    | Action::Fault {
                        send: Some(message),
                        ..
                    } => message.queue,
                    Action::Receive(how) => how.queue(),
                    Action::SendAll { queue, .. } | Action::Delete { queue, .. } => queue,
                    _ => continue,
                };
                assert!(lesson.queues.contains(&used), "{step:?}");
            }
        }
    }

    #[test]
    fn lessons_are_serialized_in_the_format_that_the_console_reads() {
        let json = serde_json::to_value(COURSE).unwrap();
        assert_eq!(json["least_nodes"], 3);
        let quorum = &json["lessons"][0];
        assert_eq!(quorum["name"], "quorum");
        let letters =
            serde_json::json!({ "name": "letters", "fifo": false, "visibility_seconds": 2 });
        assert_eq!(quorum["queues"][0], letters);
        let message =
            |body| serde_json::json!({ "queue": letters, "body": body, "through": "former" });
        let mut send = message("apple");
        send["kind"] = "send".into();
        assert_eq!(quorum["steps"][0]["act"], send);
        assert_eq!(
            quorum["steps"][1]["act"],
            serde_json::json!({
                "kind": "fault",
                "fault": { "kind": "take_away", "who": "follower" },
                "send": message("bread"),
            })
        );
        assert_eq!(
            quorum["steps"][4]["act"],
            serde_json::json!({ "kind": "receive", "how": "all", "queue": letters })
        );
        let check = &quorum["steps"][4]["check"];
        assert_eq!(check["kind"], "came_at_least");
        assert_eq!(check["bodies"][1], "bread");
    }
}
