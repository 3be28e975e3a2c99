//! `zonemq play`: runs a script of the sandbox or a lesson in the simulator. Also reads and records such files for
//! `zonemq sandbox` and `zonemq learn`.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, anyhow};
use clap::Args;
use clap::builder::{PossibleValue, PossibleValuesParser};
use tempfile::NamedTempFile;
use zonemq_lessons::{BUNDLED, Exercise, Lesson, LinkedExercise, Rule, exercise_in_link, script_in_link};

use super::{grading, simulator};
use crate::failure::Failure;
use crate::files::text_file;
use crate::terminal::output::print_error;

/// The time limit for the simulator, which needs some seconds for the longest script.
const TIMEOUT: Duration = Duration::from_mins(2);

/// Options of `zonemq play`.
#[derive(Args, Clone, Debug)]
#[command(
    after_help = "Exit codes: 0 if all guarantees were kept, 1 if one was broken, 2 if a step did not have its expected result, 3 if nothing was judged. With a rule that you have written: 0 if it agrees with the paper, 1 if it is broken, 2 if it differs and no script shows harm. With --exercise: 0 if all answers are right, 1 if one is not"
)]
pub(crate) struct PlayArgs {
    /// File with the steps, a link from the sandbox, or a bundled lesson. With --exercise, several are graded in a table
    #[arg(value_name = "SCRIPT", required_unless_present = "links")]
    script: Vec<String>,
    /// Switch off this rule of Raft, instead of the one that the file names
    #[arg(long, value_name = "RULE", value_parser = rules())]
    without: Option<String>,
    /// Grade the script as the answer to this bundled exercise, or to the one in your own file or link
    #[arg(long, conflicts_with = "without")]
    exercise: Option<String>,
    /// Grade the links in this file. Each row has the name of a student and a link, as in the export of a form
    #[arg(long, value_name = "FILE", requires = "exercise")]
    links: Option<PathBuf>,
    /// Print the table, which is CSV, even for a single answer
    #[arg(long, requires = "exercise")]
    table: bool,
}

fn rules() -> PossibleValuesParser {
    let rules = Rule::ALL.map(|rule| PossibleValue::new(rule.name()).help(rule.title()));
    PossibleValuesParser::new(rules.into_iter().chain([PossibleValue::new("nothing").help("Keep all rules")]))
}

/// Runs the script, and prints its steps and the verdict.
pub(crate) async fn run(args: &PlayArgs) -> Result<ExitCode, Failure> {
    let exercise = args.exercise.as_deref().map(ExerciseOption::of_argument).transpose()?;
    let name = match (&args.script[..], &exercise) {
        ([name], _) if args.links.is_none() && !args.table => name,
        (answers, Some(exercise)) => {
            return grading::run(answers, args.links.as_deref(), exercise).await;
        }
        (_, None) => {
            return Err(Failure::usage("several scripts can only be graded: add --exercise, or play one at a time"));
        }
    };
    let file = temporary_copy(&Script::read(name)?.text)?;
    let mut command = simulator::command("play")?;
    command
        .arg(file.path())
        .args(args.without.iter().map(|rule| format!("--without={rule}")))
        .args(exercise.as_ref().map(|it| &it.option));
    let code = simulator::forward(command).await?;
    if let (None, Some(Ok(linked))) = (&exercise, exercise_in_link(name)) {
        print_error!("note: {}", how_to_grade(&linked));
    }
    Ok(code)
}

/// Advice on how to grade a link that names an exercise. That exercise is not used by itself, because the student can
/// change it.
fn how_to_grade(linked: &LinkedExercise) -> String {
    match linked {
        LinkedExercise::Named(name) if Exercise::named(name).is_some() => {
            format!("this link answers the exercise {name}, and was not graded. To grade it, add --exercise {name}")
        }
        _ => {
            "this link answers an exercise, and was not graded. To grade it, add --exercise with your own file or link \
              of that exercise"
                .to_owned()
        }
    }
}

/// The option that gives the simulator an exercise.
pub(super) struct ExerciseOption {
    pub(super) option: String,
    /// The exercise as the links of its answers contain it, if that is known.
    pub(super) in_links: Option<LinkedExercise>,
    /// The file that the option names, if it was made for that.
    _file: Option<NamedTempFile>,
}

impl ExerciseOption {
    /// A bundled exercise, a file, or the exercise of a link.
    fn of_argument(argument: &str) -> Result<ExerciseOption, Failure> {
        match exercise_in_link(argument).filter(|_| !Path::new(argument).exists()) {
            Some(linked) => Self::of_link(&linked.map_err(|it| Failure::Usage(it.to_string()))?),
            None => Ok(Self::with_name(argument, None)),
        }
    }

    pub(super) fn of_link(linked: &LinkedExercise) -> Result<ExerciseOption, Failure> {
        match linked {
            // The simulator would take any other name for a file.
            LinkedExercise::Named(name) => match Exercise::named(name) {
                Some(_) => Ok(Self::with_name(name, None)),
                None => Err(Failure::Usage("there is no such exercise".to_owned())),
            },
            LinkedExercise::Own(text) => {
                Exercise::parse("", text)
                    .map_err(|error| Failure::Usage(format!("the exercise in the link: {error}")))?;
                let file = temporary_copy(text)?;
                Ok(Self::with_name(&file.path().display().to_string(), Some(file)))
            }
        }
    }

    fn with_name(name: &str, file: Option<NamedTempFile>) -> ExerciseOption {
        // Only regular files are read here, because a pipe can be read only once.
        let in_links = match Exercise::named(name) {
            Some(_) => Some(LinkedExercise::Named(name.to_owned())),
            None => Some(Path::new(name))
                .filter(|path| path.is_file())
                .and_then(|path| text_file::read(path).ok())
                .map(LinkedExercise::Own),
        };
        ExerciseOption { in_links, option: format!("--exercise={name}"), _file: file }
    }
}

/// The simulator gets a copy of each file, because the original may be a pipe or a link.
fn temporary_copy(text: &str) -> anyhow::Result<NamedTempFile> {
    let mut file = NamedTempFile::new().context("cannot create a temporary file")?;
    file.write_all(text.as_bytes()).context("cannot write a temporary file")?;
    Ok(file)
}

/// A valid script or lesson.
pub(super) struct Script {
    pub(super) text: String,
    pub(super) lesson: Lesson,
}

impl Script {
    /// A bundled lesson, or else the file with this name, or else the script in this link.
    pub(super) fn read(name: &str) -> Result<Script, Failure> {
        if let Some(text) = script_in_link(name).filter(|_| !Path::new(name).exists()) {
            let text = text.map_err(|error| Failure::Usage(error.to_string()))?;
            let lesson = zonemq_lessons::parse("script", &text)
                .map_err(|error| Failure::Usage(format!("the script in the link: {error}")))?;
            return Ok(Script { text, lesson });
        }
        let text = match BUNDLED.iter().find(|(known, _)| *known == name) {
            Some((_, text)) => (*text).to_owned(),
            None => text_file::read(Path::new(name))
                .map_err(|error| Failure::Usage(format!("{name} cannot be read: {error}")))?,
        };
        let stem = Path::new(name).file_stem().unwrap_or_default().to_string_lossy();
        let lesson = zonemq_lessons::parse(&stem, &text).map_err(|error| Failure::Usage(format!("{name}: {error}")))?;
        let script = Script { text, lesson };
        if script.is_blank() {
            print_error!("warning: {name} is empty: it has no steps, so nothing is tested");
        }
        Ok(script)
    }

    /// Whether the script has neither steps nor a written rule.
    pub(super) fn is_blank(&self) -> bool {
        self.lesson.steps.is_empty() && self.lesson.written_rule.is_none()
    }

    /// A script without steps.
    pub(super) fn empty() -> Result<Script, Failure> {
        let lesson = zonemq_lessons::parse("", "").map_err(Failure::usage)?;
        Ok(Script { text: String::new(), lesson })
    }

    /// Runs the script, and returns its [`Story`](zonemq_lessons::Story) as JSON. `without` replaces its rule.
    pub(super) async fn record(&self, without: Option<Rule>) -> Result<String, Failure> {
        let without = without.map(|rule| format!("--without={}", rule.name()));
        // Trial 0 tries a written rule only in the script's own steps, and not in the prepared scripts.
        let trial = self.lesson.written_rule.as_ref().map(|_| "--trial=0".to_owned());
        self.capture("--json", without.into_iter().chain(trial)).await
    }

    /// Runs the script with options of the simulator, and returns what that prints in this format.
    pub(super) async fn capture(
        &self,
        format: &str,
        options: impl IntoIterator<Item = String>,
    ) -> Result<String, Failure> {
        let file = temporary_copy(&self.text)?;
        let mut command = simulator::command("play")?;
        command.arg(file.path()).arg(format).args(options);
        let recorded = tokio::time::timeout(TIMEOUT, simulator::capture(command)).await;
        recorded.map_err(|_| {
            anyhow!("the simulation took more than {} minutes: remove some steps", TIMEOUT.as_secs() / 60)
        })?
    }
}
