//! The bundled lessons with their recordings, which are shown where no fault can be injected.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::rule::GLOSSARY;
use crate::{Definition, Lesson, Rule, parse};

/// The minimum number of nodes: fewer have no majority to lose.
pub const LEAST_NODES: usize = 3;
/// The timeout of senders.
pub const SENDER_WAITS_SECONDS: u64 = 2;
/// The message group of all messages in the FIFO queue.
pub const MESSAGE_GROUP: &str = "one-group";
/// The note that is shown when a lesson with `elections = "paper"` runs on a real cluster.
const REAL_ELECTIONS: &str = "Unlike in the Raft paper, a real node holds a trial election, the pre-vote, before it \
                              becomes a candidate.";

macro_rules! files {
    ($folder:literal, $end:literal: $($name:literal)+) => {
        &[$(($name, include_str!(concat!("../", $folder, "/", $name, $end)))),+]
    };
}
pub(crate) use files;

/// The name and the file of each bundled lesson, in their recommended order.
pub const BUNDLED: &[(&str, &str)] = files! { "course", ".toml":
    "single-node" "quorum" "leader-loss" "minority" "election" "power" "replacement" "vote" "split-vote"
    "log-repair" "old-term" "own-term" "stale-read" "snapshot" "partial-partition" "truncated-log"
    "visibility" "duplicate" "lost-response" "fifo"
};

const PARTS: [Part; 2] =
    [Part { title: "Part 1: Raft", first: "single-node" }, Part { title: "Part 2: Queues", first: "visibility" }];

const RECORDINGS: &[(&str, &str)] = files! { "recorded", ".json":
    "quorum" "leader-loss" "minority" "election" "visibility" "duplicate" "lost-response" "fifo" "power"
    "replacement" "vote" "minority-without" "election-without" "power-without" "vote-without"
    "split-vote" "log-repair" "old-term" "stale-read" "snapshot" "split-vote-without" "stale-read-without"
    "snapshot-without" "partial-partition" "partial-partition-without" "truncated-log" "truncated-log-without"
    "single-node" "own-term"
};

/// A sequence of lessons with its own heading. It ends where the next part begins.
#[derive(Clone, Copy, Debug, Serialize)]
struct Part {
    title: &'static str,
    /// The name of its first lesson.
    first: &'static str,
}

/// Lessons with their common settings, for a page.
#[derive(Clone, Debug, Serialize)]
pub struct Course {
    least_nodes: usize,
    sender_waits_seconds: u64,
    message_group: &'static str,
    /// The title of each rule.
    rules: BTreeMap<&'static str, &'static str>,
    /// The terms that are defined where the course first uses them.
    pub glossary: &'static [Definition],
    /// The sentence for a lesson that uses the elections of the Raft paper, and runs on a real cluster.
    pub real_elections: &'static str,
    /// Only the bundled course has parts.
    parts: &'static [Part],
    /// The lessons, in their recommended order.
    pub lessons: Vec<Lesson>,
}

impl Course {
    /// A course of these lessons.
    pub fn of(lessons: Vec<Lesson>) -> Course {
        Course {
            least_nodes: LEAST_NODES,
            sender_waits_seconds: SENDER_WAITS_SECONDS,
            message_group: MESSAGE_GROUP,
            rules: Rule::ALL.map(|rule| (rule.name(), rule.title())).into(),
            glossary: &GLOSSARY,
            real_elections: REAL_ELECTIONS,
            parts: &[],
            lessons,
        }
    }

    /// The bundled lessons.
    pub fn bundled() -> Course {
        Course { parts: &PARTS, ..Course::of(BUNDLED.iter().filter_map(|(name, _)| named(name)).collect()) }
    }

    /// The heading of the part that begins with this lesson.
    pub fn heading_before(&self, lesson: &Lesson) -> Option<&'static str> {
        let part = self.parts.iter().find(|part| part.first == lesson.name);
        part.map(|part| part.title)
    }
}

pub(crate) fn find(files: &[(&str, &'static str)], name: &str) -> Option<&'static str> {
    files.iter().find(|(known, _)| *known == name).map(|(_, text)| *text)
}

/// The bundled lesson with this name.
pub fn named(name: &str) -> Option<Lesson> {
    // No error is lost here: a test parses all bundled lessons.
    parse(name, find(BUNDLED, name)?).ok()
}

/// The recorded steps of a bundled lesson as JSON. `NAME-without` is the [`Story`](crate::Story) of its contrast.
pub fn recording(name: &str) -> Option<&'static str> {
    find(RECORDINGS, name)
}

#[cfg(test)]
mod tests {
    use serde::de::IgnoredAny;

    use super::*;
    use crate::{Action, Check, Control, Elections, Picture, RecordedStep, Step, Story, Timing};

    fn lessons() -> Vec<Lesson> {
        BUNDLED.iter().map(|(name, text)| parse(name, text).expect(name)).collect()
    }

    fn steps() -> impl Iterator<Item = Step> {
        lessons().into_iter().flat_map(|lesson| lesson.steps)
    }

    fn words(text: &str) -> usize {
        text.split_whitespace().count()
    }

    #[test]
    fn each_step_of_each_lesson_is_recorded_and_its_contrast_breaks_a_guarantee() {
        for Lesson { name, steps, contrast, .. } in lessons() {
            let recorded: Vec<RecordedStep<IgnoredAny>> = serde_json::from_str(recording(&name).expect(&name)).unwrap();
            assert_eq!(recorded.len(), steps.len(), "{name}");
            let without = recording(&format!("{name}-without"));
            let without = without.map(|text| serde_json::from_str::<Story<IgnoredAny>>(text).unwrap());
            let shown = without.map(|story| (story.steps.len(), story.broken.is_empty()));
            assert_eq!(shown, contrast.map(|_| (steps.len(), false)), "{name}");
        }
    }

    #[test]
    fn lessons_use_each_defined_term_and_show_each_rule() {
        for definition in GLOSSARY {
            let uses = |step: Step| [step.title, step.says, step.why].iter().any(|text| definition.is_used_in(text));
            assert!(steps().any(uses), "{}", definition.term);
        }
        let shown: Vec<Rule> = lessons().into_iter().filter_map(|lesson| Some(lesson.contrast?.without)).collect();
        assert!(Rule::ALL.iter().all(|rule| shown.contains(rule)), "{shown:?}");
    }

    #[test]
    fn lessons_on_queues_are_the_second_part() {
        let course = Course::bundled();
        let mut heading = None;
        for lesson in &course.lessons {
            heading = course.heading_before(lesson).or(heading);
            let part = &PARTS[usize::from(lesson.picture == Picture::Queue)];
            assert_eq!(heading, Some(part.title), "{}", lesson.name);
        }
    }

    #[test]
    fn clusters_hold_the_elections_of_the_paper_until_a_lesson_explains_the_pre_vote() {
        let explains = |lesson: &Lesson| {
            let mut steps = lesson.steps.iter();
            steps.any(|step| format!("{} {}", step.says, step.why).contains("pre-vote"))
        };
        let lessons = lessons();
        let first = lessons.iter().position(explains).unwrap();
        assert_eq!(lessons[first].name, "partial-partition");
        for lesson in lessons[..first].iter().filter(|it| it.voters > 1) {
            assert_eq!(lesson.elections, Elections::Paper, "{}", lesson.name);
        }
    }

    #[test]
    fn lesson_steps_have_a_title_and_texts_of_at_most_30_words() {
        for step in steps() {
            assert!((1..=12).contains(&words(&step.title)), "{}", step.title);
            for text in [&step.says, &step.why] {
                assert!((1..=30).contains(&words(text)), "{text}");
            }
        }
    }

    #[test]
    fn step_with_its_new_definitions_has_at_most_70_words_and_40_in_the_first_lesson() {
        let mut undefined = GLOSSARY.to_vec();
        for (place, lesson) in lessons().iter().enumerate() {
            for (step, number) in lesson.steps.iter().zip(1..) {
                let text = format!("{} {} {}", step.title, step.says, step.why);
                let new = undefined.extract_if(.., |it| it.is_used_in(&text));
                let defined: usize = new.map(|it| words(it.term) + words(it.means)).sum();
                let asked = lesson.question(number).map_or(0, |it| words(&it.asks) + words(&it.answers.join(" ")));
                let read = words(&text) + defined + asked;
                let most = if place == 0 { 40 } else { 70 };
                assert!(read <= most, "{}/{number}: {read} words", lesson.name);
            }
        }
    }

    #[test]
    fn each_lesson_asks_its_first_question_within_80_words() {
        for lesson in lessons() {
            let first = &lesson.questions[0];
            let before = lesson.steps[..first.step - 1]
                .iter()
                .map(|step| words(&step.title) + words(&step.says) + words(&step.why));
            let step = &lesson.steps[first.step - 1];
            let asked = words(&step.title) + words(&step.says) + words(&first.asks);
            let read = before.sum::<usize>() + asked;
            assert!(read <= 80, "{}: {read} words", lesson.name);
        }
    }

    #[test]
    fn every_lesson_step_that_sends_a_message_checks_the_acknowledgement() {
        for step in steps() {
            let looks = matches!(step.check, Check::Acknowledged | Check::NotAcknowledged);
            let sends = !step.act.messages().is_empty();
            assert_eq!(sends, looks, "{step:?}");
        }
    }

    #[test]
    fn every_lesson_heals_its_faults_before_it_ends() {
        for lesson in lessons() {
            let mut is_broken = false;
            for step in lesson.steps {
                match step.act {
                    // The power returns by itself.
                    Action::Fault { fault, .. } => {
                        is_broken = !matches!(fault.timing, Timing::Brief { .. });
                    }
                    Action::Heal => is_broken = false,
                    Action::Control(Control::Hold { .. } | Control::StopTimers) => is_broken = true,
                    _ => {}
                }
            }
            assert!(!is_broken, "{}", lesson.name);
        }
    }

    #[test]
    fn lessons_are_serialized_in_the_format_that_the_console_reads() {
        let json = serde_json::to_value(Course::bundled()).unwrap();
        assert_eq!(json["least_nodes"], 3);
        assert_eq!(json["lessons"][0]["steps"][1]["act"], serde_json::json!({ "kind": "destroy_disk", "who": "n1" }));
        let quorum = &json["lessons"][1];
        assert_eq!(quorum["name"], "quorum");
        let letters = serde_json::json!({ "name": "letters", "fifo": false, "visibility_seconds": 2 });
        assert_eq!(quorum["queues"][0], letters);
        let message = |body| serde_json::json!({ "queue": letters, "body": body, "through": "former" });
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
        assert_eq!(quorum["steps"][4]["act"], serde_json::json!({ "kind": "receive", "how": "all", "queue": letters }));
        let check = &quorum["steps"][4]["check"];
        assert_eq!(check["kind"], "came_at_least");
        assert_eq!(check["bodies"][1], "bread");
    }
}
