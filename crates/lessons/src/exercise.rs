//! Exercises and their grading. An answer is a script. It either breaks a guarantee while one rule of Raft is switched
//! off, or contains a rule that the student has written.

use serde::{Deserialize, Serialize};

use crate::course::{files, find};
use crate::file::{self, from_toml};
use crate::{
    BrokenGuarantee, Decision, Elections, FileError, GUARANTEES, Lesson, Rule, RuleVerdict, Step, Story, Verb,
};

/// The name and the file of each bundled exercise, from easy to hard.
pub const EXERCISES: &[(&str, &str)] = files! { "exercises", ".toml":
    "lost-in-memory" "early-answer" "stale-log" "two-leaders" "endless-election" "empty-queue" "left-behind"
    "needless-election" "forgetful-voter" "vote-rule" "commit-rule"
};

/// An exercise, with the keys of its file.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "plain data")]
pub struct Exercise {
    /// The name in commands and addresses.
    #[serde(skip_deserializing)]
    pub name: String,
    #[serde(default)]
    pub title: String,
    #[serde(default)]
    pub task: String,
    #[serde(default)]
    pub hint: String,
    /// The rule that is switched off, whatever the answer says.
    pub without: Option<Rule>,
    /// The rule that the answer must write. An exercise has either this or `without`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub write: Option<Decision>,
    /// The kind of elections, whatever the answer says.
    #[serde(default)]
    pub elections: Elections,
    /// The number of nodes with which an answer must begin; `None` accepts three and five.
    pub voters: Option<u8>,
    /// The steps with which an answer must begin, with the keys of their file.
    #[serde(default)]
    pub step: Vec<toml::Spanned<toml::Table>>,
    #[serde(skip)]
    given: Vec<Step>,
    /// With `without`: the guarantee that must break.
    pub breaks: Option<String>,
    /// With `without`: the actions that an answer may use after the given steps.
    pub allowed: Option<Vec<Verb>>,
}

/// Whether an answer is right.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct Grade {
    pub is_right: bool,
    /// Why, in one sentence.
    pub reason: String,
}

fn wrong(reason: String) -> Grade {
    Grade { is_right: false, reason }
}

impl Exercise {
    /// Parses the file of an exercise.
    pub fn parse(name: &str, text: &str) -> Result<Exercise, FileError> {
        let exercise: Exercise = from_toml(text)?;
        let has_no_given_setup = exercise.step.is_empty() && exercise.voters.is_none();
        match (exercise.write, exercise.without, &exercise.breaks, &exercise.allowed) {
            (Some(_), None, None, None) if has_no_given_setup => {}
            (None, Some(_), Some(breaks), Some(_)) if GUARANTEES.contains(&breaks.as_str()) => {}
            (None, Some(_), Some(breaks), Some(_)) => {
                return Err(FileError::NoSuchGuarantee(breaks.clone()));
            }
            _ => return Err(FileError::KindOfExercise),
        }
        let voters = file::voters(exercise.voters)?;
        let (given, _) = file::steps(text, exercise.step.clone(), voters)?;
        if given.iter().any(|step| !step.title.is_empty()) {
            return Err(FileError::TitleInExercise);
        }
        let name = name.to_owned();
        Ok(Exercise { name, given, ..exercise })
    }

    /// Gives an answer the rules under which it is graded. The answer keeps its written rule only if the exercise asks
    /// for one.
    pub fn apply_to(&self, answer: &mut Lesson) {
        answer.without = self.without;
        answer.elections = match self.write {
            Some(_) => Elections::Paper,
            None => self.elections,
        };
        answer.written_rule.take_if(|rule| Some(rule.decision) != self.write);
    }

    /// The bundled exercise with this name.
    pub fn named(name: &str) -> Option<Exercise> {
        // No error is lost here: a test parses all bundled exercises.
        Exercise::parse(name, find(EXERCISES, name)?).ok()
    }

    /// Grades an answer by its run under [the rules of this exercise](Self::apply_to).
    pub fn grade<R>(&self, answer: &Lesson, story: &Story<R>) -> Grade {
        match (self.write, &story.rule) {
            (None, _) => self.grade_steps(answer, &story.broken),
            (Some(decision), None) => wrong(format!("The answer has no `{}`.", decision.key())),
            (Some(_), Some(verdict)) => {
                Grade { is_right: matches!(verdict, RuleVerdict::Agrees { .. }), reason: verdict.words() }
            }
        }
    }

    fn grade_steps(&self, answer: &Lesson, broken: &[BrokenGuarantee]) -> Grade {
        if answer.contrast.is_some() || answer.steps.iter().any(|step| !step.title.is_empty()) {
            return wrong("This is a lesson. An answer is a script without titles.".to_owned());
        }
        if let Some(voters) = self.voters.filter(|it| *it != answer.voters) {
            return wrong(format!(
                "The exercise needs `voters = {voters}`, and the answer has {} nodes.",
                answer.voters
            ));
        }
        if answer.voters == 1 {
            return wrong("An answer needs three or five nodes.".to_owned());
        }
        let matches_given_step = |at: usize, given: &Step| {
            answer.steps.get(at).is_some_and(|it| (&it.act, it.via) == (&given.act, given.via))
        };
        if let Some((at, _)) = self.given.iter().enumerate().find(|(at, given)| !matches_given_step(*at, given)) {
            return wrong(format!("Step {} is not the one that the exercise gives.", at + 1));
        }
        let mut steps = answer.steps.iter().zip(1..).skip(self.given.len());
        let allowed = self.allowed.as_deref().unwrap_or_default();
        if let Some((step, number)) = steps.find(|(step, _)| !allowed.contains(&step.verb)) {
            return wrong(format!("Step {number} is `{}`, which this exercise does not allow.", step.verb));
        }
        let wanted = self.breaks.as_deref().unwrap_or_default();
        match (broken.iter().find(|it| it.guarantee == wanted), broken.first()) {
            (Some(found), _) => Grade { is_right: true, reason: found.evidence.clone() },
            (None, Some(other)) => {
                wrong(format!("The script breaks “{}”, but the exercise asks for “{wanted}”.", other.guarantee))
            }
            (None, None) => wrong("All guarantees are kept.".to_owned()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_rule_has_a_bundled_exercise() {
        let parsed = EXERCISES.iter().map(|(name, text)| Exercise::parse(name, text).expect(name));
        let rules: Vec<Rule> = parsed.filter_map(|exercise| exercise.without).collect();
        assert!(Rule::ALL.iter().all(|rule| rules.contains(rule)), "{rules:?}");
    }

    #[test]
    fn answer_must_have_the_size_and_the_first_steps_of_its_exercise_but_not_its_elections() {
        let rules = "without = 'compare-logs'\nbreaks = 'no loss'\nallowed = ['heal']";
        let kill = "{ do = 'kill', target = 'n1' }";
        let heal = "{ do = 'heal' }";
        let hard = format!("voters = 5\nelections = 'paper'\nstep = [{kill}]");
        for (keys, answer, reason) in [
            ("", format!("voters = 5\nelections = 'paper'\nstep = [{heal}]"), "All guarantees"),
            ("", format!("step = [{heal}]"), "All guarantees"),
            ("", "voters = 1".to_owned(), "An answer needs three or five"),
            (&hard, format!("voters = 5\nstep = [{{ do = 'crash', target = 'n1' }}, {heal}]"), "All guarantees"),
            (&hard, format!("step = [{kill}]"), "The exercise needs `voters = 5`"),
            (&hard, "voters = 5".to_owned(), "Step 1 is not the one"),
            (&hard, "voters = 5\nstep = [{ do = 'kill', target = 'n2' }]".to_owned(), "Step 1 is not the one"),
            (&hard, format!("voters = 5\nstep = [{kill}, {kill}]"), "Step 2 is `kill`"),
        ] {
            let exercise = Exercise::parse("", &format!("{rules}\n{keys}")).unwrap();
            let mut answer = crate::parse("", &answer).unwrap();
            exercise.apply_to(&mut answer);
            assert_eq!(answer.elections == Elections::Paper, !keys.is_empty());
            let grade = exercise.grade_steps(&answer, &[]);
            assert!(grade.reason.starts_with(reason), "{grade:?}");
        }
    }

    #[test]
    fn exercise_that_no_answer_could_pass_is_rejected() {
        let parse = |breaks: &str, allowed: &str| {
            let text = format!("without = 'compare-logs'\nbreaks = '{breaks}'\nallowed = ['{allowed}']");
            Exercise::parse("mine", &text).map_err(|error| error.to_string())
        };
        assert_eq!(parse("no loss", "crash").unwrap().allowed, Some(vec![Verb::Kill]));
        assert!(parse("no los", "crash").unwrap_err().contains("election safety"));
        assert!(parse("no loss", "explode").unwrap_err().contains("line 3"));
    }

    #[test]
    fn exercise_is_of_exactly_one_kind() {
        assert!(Exercise::parse("", "write = 'vote'").is_ok());
        for text in [
            "",
            "without = 'compare-logs'\nbreaks = 'no loss'",
            "write = 'vote'\nwithout = 'compare-logs'",
            "write = 'vote'\nvoters = 5",
        ] {
            let error = Exercise::parse("", text).unwrap_err();
            assert_eq!(error, FileError::KindOfExercise, "{text}");
        }
    }

    #[test]
    fn answer_keeps_its_written_rule_only_in_the_exercise_that_asks_for_it() {
        for (name, matches_given_step) in [("vote-rule", true), ("commit-rule", false), ("lost-in-memory", false)] {
            let mut answer = crate::parse("", "vote_rule = 'true'").unwrap();
            Exercise::named(name).unwrap().apply_to(&mut answer);
            assert_eq!(answer.written_rule.is_some(), matches_given_step, "{name}");
        }
    }
}
