//! Reads a lesson or a script from its file. `docs/scripts.md` describes the format.

use std::num::NonZero;

use serde::Deserialize;
use serde::de::DeserializeOwned;

use crate::step_file::ParsedStep;
use crate::{
    Action, Column, Contrast, Decision, Elections, GUARANTEES, Lesson, MAX_RULE_CHARS, Picture, Question, Rule, Step,
    WrittenRule,
};

/// The maximum size of a file.
pub const MAX_FILE_BYTES: usize = 256 << 10;
/// The maximum number of steps in a file. Each action in the sandbox runs all earlier ones again.
const MAX_STEPS: usize = 100;
/// The picture has no room for more nodes.
const MAX_NODES: usize = 7;
const DEFAULT_VOTERS: u8 = 3;

/// Why a file is not a lesson.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "plain data")]
pub enum FileError {
    /// A key or a step is wrong.
    #[error("line {line}: {problem}")]
    Wrong { line: usize, problem: String },
    /// The file exceeds [`MAX_FILE_BYTES`].
    #[error("it is longer than {} KiB", MAX_FILE_BYTES >> 10)]
    TooLarge,
    /// The file has too many steps.
    #[error("it has {0} steps, and at most {MAX_STEPS} are possible")]
    TooManySteps(usize),
    /// The steps add too many nodes.
    #[error("it adds more than {0} nodes")]
    TooManyNodes(usize),
    /// The cluster has another size than zonemq's clusters.
    #[error("`voters` is 3 or 5, or outside of exercises 1, and not {0}")]
    Voters(u8),
    /// The key `code` cannot become a link.
    #[error(
        "`code` is an address that begins with https://, or a path in zonemq's repository that begins with crates/"
    )]
    Code,
    /// The key `source` cannot become a link.
    #[error("`source` is an address that begins with https://")]
    Source,
    /// A step names a node that does not exist by then.
    #[error("step {step} names n{node}, but the nodes are n1 to n{nodes}")]
    NoSuchNode { step: usize, node: u64, nodes: usize },
    /// An exercise asks for something that is never judged.
    #[error("there is no guarantee {0:?}: `breaks` is one of {known}", known = GUARANTEES.join(", "))]
    NoSuchGuarantee(String),
    /// The steps of an exercise have titles, so an answer that began with them would count as a lesson.
    #[error("the steps of an exercise have no `title`: describe them in `task`")]
    TitleInExercise,
    /// The file has both `without` and a contrast, so both sides of the contrast would lack a rule.
    #[error("a lesson with [contrast] runs with all rules first: remove the key `without` at the top")]
    TwoRules,
    /// The file changes several rules, so a verdict could not say which change has done the harm.
    #[error("a script changes only one rule: keep one of `vote_rule`, `commit_rule`, `without` and [contrast]")]
    TwoChangedRules,
    /// A written rule has this many characters.
    #[error("the rule has {0} characters, and at most {MAX_RULE_CHARS} are possible")]
    RuleTooLong(usize),
    /// An exercise has the keys of neither kind, or of both.
    #[error(
        "an exercise has either `without`, `breaks` and `allowed`, or `write` and none of these, and no steps or `voters`"
    )]
    KindOfExercise,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WrittenLesson {
    title: Option<String>,
    #[serde(default)]
    goal: String,
    #[serde(default)]
    picture: Picture,
    shows: Option<Vec<Column>>,
    /// Whether the texts are true for clusters of any size.
    #[serde(default)]
    any_size: bool,
    voters: Option<u8>,
    entries_per_message: Option<NonZero<u8>>,
    #[serde(default)]
    take_detours: bool,
    code: Option<String>,
    source: Option<String>,
    seed: Option<u64>,
    #[serde(default)]
    elections: Elections,
    without: Option<Rule>,
    vote_rule: Option<String>,
    commit_rule: Option<String>,
    contrast: Option<Contrast>,
    #[serde(default)]
    step: Vec<toml::Spanned<toml::Table>>,
}

fn error_at(text: &str, start: usize, problem: &str) -> FileError {
    let before = text.bytes().take(start);
    FileError::Wrong { line: before.filter(|byte| *byte == b'\n').count() + 1, problem: problem.to_owned() }
}

/// Reads the keys of a file.
pub(crate) fn from_toml<T: DeserializeOwned>(text: &str) -> Result<T, FileError> {
    if text.len() > MAX_FILE_BYTES {
        return Err(FileError::TooLarge);
    }
    toml::from_str(text).map_err(|error| {
        let start = error.span().map_or(0, |span| span.start);
        error_at(text, start, error.message())
    })
}

/// Parses a file. `name` identifies the lesson in addresses.
pub fn parse(name: &str, text: &str) -> Result<Lesson, FileError> {
    let written: WrittenLesson = from_toml(text)?;
    if written.without.is_some() && written.contrast.is_some() {
        return Err(FileError::TwoRules);
    }
    let rule = match (written.vote_rule, written.commit_rule) {
        (None, None) => None,
        (Some(text), None) => Some(WrittenRule::new(Decision::Vote, text)?),
        (None, Some(text)) => Some(WrittenRule::new(Decision::Commit, text)?),
        (Some(_), Some(_)) => return Err(FileError::TwoChangedRules),
    };
    if rule.is_some() && (written.without.is_some() || written.contrast.is_some()) {
        return Err(FileError::TwoChangedRules);
    }
    let voters = match written.voters {
        Some(1) => 1,
        other => voters(other)?,
    };
    let is_link = |code: &String| code.starts_with("https://") || code.starts_with("crates/");
    if !written.code.iter().all(is_link) {
        return Err(FileError::Code);
    }
    if !written.source.iter().all(|it| it.starts_with("https://")) {
        return Err(FileError::Source);
    }
    let (steps, questions) = steps(text, written.step, voters)?;
    let mut queues: Vec<_> = steps.iter().filter_map(|step| step.act.queue()).collect();
    queues.sort_unstable();
    queues.dedup();
    Ok(Lesson {
        name: name.to_owned(),
        title: written.title.unwrap_or_else(|| name.to_owned()),
        goal: written.goal,
        nodes: (!written.any_size).then_some(voters.into()),
        voters,
        entries_per_message: written.entries_per_message,
        takes_detours: written.take_detours,
        code: written.code,
        source: written.source,
        is_simulated: written.without.is_some()
            || voters == 1
            || rule.is_some()
            || written.entries_per_message.is_some()
            || steps.iter().any(|step| step.via.is_some() || step.act.needs_simulator()),
        picture: written.picture,
        shows: written.shows.unwrap_or_else(|| Column::DEFAULT.into()),
        seed: written.seed.unwrap_or(1),
        elections: match rule {
            Some(_) => Elections::Paper,
            None => written.elections,
        },
        without: written.without,
        written_rule: rule,
        contrast: written.contrast,
        queues,
        questions,
        steps,
    })
}

/// The size of a replicated cluster, from the key `voters`.
pub(crate) fn voters(written: Option<u8>) -> Result<u8, FileError> {
    match written.unwrap_or(DEFAULT_VOTERS) {
        voters @ (3 | 5) => Ok(voters),
        other => Err(FileError::Voters(other)),
    }
}

/// Parses the `[[step]]` tables of this text, for a cluster that begins with this many nodes.
pub(crate) fn steps(
    text: &str,
    tables: Vec<toml::Spanned<toml::Table>>,
    voters: u8,
) -> Result<(Vec<Step>, Vec<Question>), FileError> {
    if tables.len() > MAX_STEPS {
        return Err(FileError::TooManySteps(tables.len()));
    }
    let mut steps = Vec::new();
    let mut questions = Vec::new();
    let mut nodes = usize::from(voters);
    for (table, number) in tables.into_iter().zip(1..) {
        let start = table.span().start;
        let parsed = ParsedStep::parse(table.into_inner());
        let parsed = parsed.map_err(|problem| error_at(text, start, &format!("step {number}: {problem}")))?;
        nodes += usize::from(matches!(parsed.step.act, Action::AddNode));
        if nodes > MAX_NODES {
            return Err(FileError::TooManyNodes(MAX_NODES - usize::from(voters)));
        }
        if let Some(&node) = parsed.nodes.iter().find(|id| !(1..=nodes as u64).contains(id)) {
            return Err(FileError::NoSuchNode { step: number, node, nodes });
        }
        questions.extend(parsed.question.map(|question| Question { step: number, ..question }));
        steps.push(parsed.step);
    }
    Ok((steps, questions))
}

#[cfg(test)]
mod tests {
    use zonemq_scenario::Kind;

    use super::*;

    #[test]
    fn every_name_of_a_fault_gives_the_action_that_pages_know() {
        let names = |kind: Kind| kind.names().collect::<Vec<_>>();
        let after_vote = ["power-loss-after-vote", "cut-power-after-vote"].map(String::from);
        for (names, keys, expected) in [
            (names(Kind::Kill), "target = 'n2'", r#""take_away","who":"n2""#),
            (names(Kind::Isolate), "target = 'all'", r#""cut_off","who":"all""#),
            (names(Kind::Isolate), "target = 'n1-n2'", r#""cut","one":"n1","other":"n2""#),
            (names(Kind::LoseResponses), "", r#""lose_answers""#),
            (names(Kind::PowerLoss), "target = 'n2'", r#""cut_power","who":"n2""#),
            (names(Kind::PowerLoss), "machines = 2", r#""power_failure","machines":2"#),
            (after_vote.into(), "target = 'n2'", r#""cut_power_after_vote","who":"n2""#),
            (vec!["swap-sides".to_owned()], "", r#""swap_sides""#),
        ] {
            for name in names {
                let lesson = parse("script", &format!("[[step]]\ndo = '{name}'\n{keys}"));
                let json = serde_json::to_string(&lesson.expect(&name).steps[0].act).unwrap();
                assert!(json.contains(&format!(r#"{{"kind":{expected}}}"#)), "{json}");
            }
        }
    }

    #[test]
    fn file_that_names_no_columns_shows_the_state_of_figure_2() {
        let shows = |text| serde_json::json!(parse("script", text).unwrap().shows).to_string();
        assert_eq!(shows(""), r#"["term","vote","commit","match"]"#);
        assert_eq!(shows("shows = []"), "[]");
    }

    #[test]
    fn malformed_or_endless_script_is_rejected_with_its_place_and_remedy() {
        let wait = "[[step]]\ndo = \"wait\"\n";
        let after_wait = |step: &str| format!("{wait}[[step]]\n{step}");
        let cases = [
            ("titel = 1".to_owned(), "line 1: unknown field `titel`"),
            ("without = \"raft\"".to_owned(), "`wait-for-commit`"),
            (after_wait("do = \"explode\""), "line 3: step 2: unknown variant `explode`"),
            (after_wait("do = \"send\""), "step 2: `body` is missing"),
            (after_wait("do = \"send\"\nbody = \"\""), "1 to 40 characters"),
            (after_wait("do = \"heal\"\ntarget = \"n1\""), "`target` has no meaning"),
            (after_wait("do = \"crash\"\ntarget = \"n4\""), "step 2 names n4, but the nodes are n1 to n3"),
            (after_wait("do = \"cut\"\ntarget = \"n1-n1\""), "two nodes, such as"),
            (after_wait("do = \"wait\"\nseconds = inf"), "at most 10"),
            (after_wait("do = \"wait\"\nexpect = \"acknowledged\""), "needs a step that sends"),
            (after_wait("do = \"wait\"\nquestion = \"?\"\nanswers = [\"a\"]\nright = \"b\""), "one of `answers`"),
            ("voters = 4".to_owned(), "`voters` is 3 or 5"),
            ("code = \"javascript:alert(1)\"".to_owned(), "begins with https://"),
            ("source = \"javascript:alert(1)\"".to_owned(), "`source` is an address"),
            ("shows = [\"zone\"]".to_owned(), "`term`, `vote`"),
            (after_wait("do = \"time-out\"\ntarget = \"n2,n4\""), "step 2 names n4"),
            (after_wait("do = \"hold\"\ntarget = \"n2->n2\""), "two nodes, such as"),
            (after_wait("do = \"crash\"\ntarget = \"n2\"\ncut = \"drop\""), "`cut` has no meaning"),
            ("vote_rule = 'true'\ncommit_rule = 'true'".to_owned(), "changes only one rule"),
            ("vote_rule = 'true'\nwithout = 'pre-vote'".to_owned(), "changes only one rule"),
            (format!("commit_rule = '{}'", "(".repeat(MAX_RULE_CHARS + 1)), "501 characters, and at most 500"),
            (wait.repeat(MAX_STEPS + 1), "it has 101 steps"),
            ("[[step]]\ndo = \"add-node\"\n".repeat(5), "more than 4 nodes"),
            ("#".repeat(MAX_FILE_BYTES + 1), "longer than 256 KiB"),
        ];
        for (text, expected) in cases {
            let error = parse("script", &text).expect_err(expected).to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
