//! `play`: runs one lesson or script, and prints what happened.

use std::path::Path;
use std::process::ExitCode;

use serde::Serialize;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;
use zonemq_bug_injection::Bug;
use zonemq_lessons::{BrokenGuarantee, EXERCISES, Elections, Exercise, Grade, Lesson, Rule, Story};
use zonemq_recording::Recording;

use super::BadScript;
use super::runner::LessonRunner;
use crate::args::PlayArgs;
use crate::case;
use crate::report::observer::Observer;

/// All that the page of the sandbox needs of a run.
#[derive(Serialize)]
struct ForPage<'a> {
    /// The file as data, to which the page adds steps.
    keys: toml::Table,
    lesson: &'a Lesson,
    story: &'a Story<Recording>,
    exercise: Option<&'a Exercise>,
    grade: Option<&'a Grade>,
}

/// Runs the script. The exit code is 1 if a guarantee was broken, or else 2 if a step missed its expectation. With an
/// exercise, it is 1 if the answer is wrong.
pub(crate) fn play(args: &PlayArgs) -> anyhow::Result<ExitCode> {
    let (text, mut lesson) = read(args)?;
    let exercise = args.exercise.as_deref().map(read_exercise).transpose()?;
    if let Some(exercise) = &exercise {
        exercise.apply_to(&mut lesson);
    }
    let story = run(&lesson, args.check_recording)?;
    let grade = exercise
        .as_ref()
        .map(|exercise| exercise.grade(&lesson, &story.broken));
    if args.for_page {
        let (keys, grade) = (toml::from_str(&text)?, grade.as_ref());
        println!(
            "{}",
            serde_json::to_string(&ForPage {
                keys,
                lesson: &lesson,
                story: &story,
                exercise: exercise.as_ref(),
                grade
            })?
        );
    } else if args.json {
        println!("{}", serde_json::to_string(&story)?);
    } else {
        print(&lesson, &story);
        if let Some(Grade { is_right, reason }) = &grade {
            println!("{}: {reason}", if *is_right { "right" } else { "wrong" });
        }
    }
    let is_missed = lesson.without.is_none() && story.steps.iter().any(|step| step.missed);
    Ok(ExitCode::from(match grade {
        Some(grade) => u8::from(!grade.is_right),
        None if !story.broken.is_empty() => 1,
        None if is_missed => 2,
        None => 0,
    }))
}

/// The name and the text of a bundled file, or else of the one with this path.
fn bundled_or_file(bundled: &[(&str, &str)], file: &str) -> Result<(String, String), BadScript> {
    let name = Path::new(file)
        .file_stem()
        .unwrap_or_default()
        .to_string_lossy();
    let text = match bundled.iter().find(|(known, _)| *known == file) {
        Some((_, text)) => (*text).to_owned(),
        None => case::read(file)
            .map_err(|error| BadScript(format!("{file} cannot be read: {error}")))?,
    };
    Ok((name.into_owned(), text))
}

fn read_exercise(file: &str) -> Result<Exercise, BadScript> {
    let (name, text) = bundled_or_file(EXERCISES, file).map_err(|error| {
        let names: Vec<&str> = EXERCISES.iter().map(|(name, _)| *name).collect();
        BadScript(format!(
            "the exercise {error}; the bundled ones are {}",
            names.join(", ")
        ))
    })?;
    Exercise::parse(&name, &text).map_err(|error| BadScript(format!("{file}: {error}")))
}

fn read(args: &PlayArgs) -> Result<(String, Lesson), BadScript> {
    let file = &args.script;
    let (name, text) = bundled_or_file(zonemq_lessons::BUNDLED, file)?;
    let mut lesson = zonemq_lessons::parse(&name, &text)
        .map_err(|error| BadScript(format!("{file}: {error}")))?;
    if let Some(name) = &args.without {
        lesson.without = Rule::named(name);
        if lesson.without.is_none() && name != "nothing" {
            let known = Rule::ALL.map(Rule::name).join(", ");
            return Err(BadScript(format!(
                "there is no rule {name}: use {known} or nothing"
            )));
        }
    }
    Ok((text, lesson))
}

fn bug_of(rule: Rule) -> Bug {
    match rule {
        Rule::WaitForCommit => Bug::AnsweredBeforeCommitted,
        Rule::SyncBeforeAnswering => Bug::SyncSkipped,
        Rule::StoreTheVote => Bug::VoteNotAwaited,
        Rule::CompareLogs => Bug::VoteIgnoresLog,
        Rule::VaryTimeouts => Bug::EqualElectionTimeouts,
        Rule::ConfirmLeadership => Bug::LeadershipNotConfirmed,
        Rule::SendSnapshots => Bug::SnapshotNotSent,
        Rule::PreVote => Bug::NoPreVote,
        Rule::CheckLogEnd => Bug::LostEndUnnoticed,
    }
}

fn run(lesson: &Lesson, check_recording: bool) -> anyhow::Result<Story<Recording>> {
    let observer = check_recording.then(Observer::default);
    tracing_subscriber::registry()
        .with(observer.as_ref().map(Observer::layer))
        .init();
    let mut runner = LessonRunner::enter(lesson, observer)?;
    // Only now, so that both runs of a contrast begin with the same cluster, whose queues are durable.
    if lesson.elections == Elections::Paper {
        zonemq_bug_injection::hold_paper_elections();
    }
    if let Some(rule) = lesson.without {
        zonemq_bug_injection::inject(bug_of(rule));
        runner.disks.is_sync_skipped = rule == Rule::SyncBeforeAnswering;
    }
    let mut steps = Vec::new();
    for (step, number) in lesson.steps.iter().zip(1..) {
        steps.push(
            runner
                .take(step, number)
                .map_err(|error| match error.downcast() {
                    Ok(BadScript(problem)) => BadScript(format!("step {number}: {problem}")).into(),
                    Err(error) => error.context(format!("step {number}")),
                })?,
        );
    }
    runner.check_recording()?;
    Ok(Story {
        steps,
        broken: runner.judge()?,
    })
}

fn print(lesson: &Lesson, story: &Story<Recording>) {
    for (step, number) in story.steps.iter().zip(1..) {
        let remark = if step.missed {
            " This is not what the step expects."
        } else {
            ""
        };
        println!("{number:>3}  {}{remark}", step.seen);
    }
    let rules = lesson.without.map_or("with all rules".to_owned(), |rule| {
        format!("without {}", rule.name())
    });
    let verdict = if story.broken.is_empty() {
        "pass"
    } else {
        "violation"
    };
    let elections = match lesson.elections {
        Elections::Zonemq => "",
        Elections::Paper => ", in the elections of the paper",
    };
    println!("{verdict}: {} steps {rules}{elections}", story.steps.len());
    for BrokenGuarantee {
        guarantee,
        evidence,
        ..
    } in &story.broken
    {
        println!("  {guarantee}: {evidence}");
    }
}
