//! `zonemq play --exercise` with many answers: grades a class, and prints a table for a spreadsheet.

mod export;
mod html;
#[cfg(test)]
mod tests;

use std::io::{self, IsTerminal};
use std::path::Path;
use std::process::ExitCode;

use indicatif::ProgressBar;
use serde::Deserialize;
use zonemq_lessons::{Grade, LinkedExercise, exercise_in_link};
use zonemq_report::Table;

use super::play::{ExerciseOption, Script};
use crate::failure::Failure;
use crate::terminal::output::{self, print_error};

/// Excel reads a file as UTF-8 only if it begins with this mark.
const BYTE_ORDER_MARK: &str = "\u{feff}";

/// The submission of one student.
#[derive(Debug, PartialEq, Eq)]
struct Answer {
    name: String,
    /// A file, or all links in the student's row.
    scripts: Vec<String>,
}

/// The exit code is 0 if all answers are right.
pub(super) async fn run(
    scripts: &[String],
    links: Option<&Path>,
    exercise: &ExerciseOption,
) -> Result<ExitCode, Failure> {
    let named = scripts.iter().map(|it| Answer { name: it.clone(), scripts: vec![it.clone()] });
    let mut answers: Vec<Answer> = named.collect();
    if let Some(path) = links {
        let text = export::read(path)
            .map_err(|error| Failure::Usage(format!("{} cannot be read: {error}", path.display())))?;
        let (headings, listed) = export::answers(&text);
        for (line, text) in headings {
            let text = text.escape_debug();
            print_error!("note: line {line} has no link, and counts as a title, the header or totals: {text}");
        }
        answers.extend(listed);
    }
    if answers.is_empty() {
        return Err(Failure::usage("the file of --links has no answers"));
    }
    // Try the exercise with an empty script first, so that a mistake in it is not reported for each student.
    grade(&Script::empty()?, exercise).await?;
    let mut rows = Vec::new();
    let progress = ProgressBar::new(answers.len() as u64);
    for Answer { name, mut scripts } in answers {
        // The link that the teacher has handed out may stand beside the answer.
        let is_blank = |it: &String| Script::read(it).is_ok_and(|it| it.is_blank());
        if scripts.len() > 1 && !scripts.iter().all(is_blank) {
            scripts.retain(|it| !is_blank(it));
        }
        let scripts = to_grade(&scripts, exercise.in_links.as_ref());
        rows.push(match best_grade(scripts, exercise).await {
            Ok((Grade { is_right, reason }, steps)) => {
                vec![name, if is_right { "right" } else { "wrong" }.to_owned(), steps.to_string(), reason]
            }
            Err(why) => vec![name, "invalid".to_owned(), String::new(), why.to_string()],
        });
        progress.inc(1);
    }
    progress.finish_and_clear();
    let are_all_right = rows.iter().all(|row| row[1] == "right");
    let header = ["answer", "grade", "steps", "reason"].map(str::to_owned).into();
    let mark = if io::stdout().is_terminal() { "" } else { BYTE_ORDER_MARK };
    output::text(&format!("{mark}{}", Table { header, rows }.csv()));
    Ok(u8::from(!are_all_right).into())
}

/// The scripts of a row that may answer the exercise: the last link that names it, or else all of them.
fn to_grade<'s>(scripts: &'s [String], exercise: Option<&LinkedExercise>) -> &'s [String] {
    let names_exercise = |link: &String| match (exercise_in_link(link), exercise) {
        // A browser changes the line ends of a pasted file.
        (Some(Ok(LinkedExercise::Own(linked))), Some(LinkedExercise::Own(own))) => {
            linked.split_whitespace().eq(own.split_whitespace())
        }
        (Some(Ok(linked)), Some(exercise)) => linked == *exercise,
        _ => false,
    };
    let last = scripts.iter().rposition(names_exercise);
    last.map_or(scripts, |at| &scripts[at..=at])
}

/// The grade and the number of steps of a right script, or else of the last one.
async fn best_grade(scripts: &[String], exercise: &ExerciseOption) -> Result<(Grade, usize), Failure> {
    let mut last = None;
    for script in scripts.iter().rev() {
        let graded = async {
            let script = Script::read(script)?;
            Ok((grade(&script, exercise).await?, script.lesson.steps.len()))
        };
        match graded.await {
            right @ Ok((Grade { is_right: true, .. }, _)) => return right,
            other => last = last.or(Some(other)),
        }
    }
    last.unwrap_or_else(|| Err(Failure::usage("the line has no link from the sandbox")))
}

async fn grade(script: &Script, exercise: &ExerciseOption) -> Result<Grade, Failure> {
    #[derive(Deserialize)]
    struct Played {
        grade: Grade,
    }
    let printed = script.capture("--for-page", Some(exercise.option.clone())).await?;
    Ok(serde_json::from_str::<Played>(&printed)?.grade)
}
