//! `play`: runs one lesson or script, and prints what happened.

use std::path::Path;
use std::process::ExitCode;

use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;
use zonemq_bug_injection::Bug;
use zonemq_lessons::{BrokenGuarantee, Lesson, Rule, Story};
use zonemq_recording::Recording;

use super::BadScript;
use super::runner::LessonRunner;
use crate::args::PlayArgs;
use crate::case;
use crate::observer::Observer;

/// Runs the script. The exit code is 1 if a guarantee was broken, or else 2 if a step missed its expectation.
pub(crate) fn play(args: &PlayArgs) -> anyhow::Result<ExitCode> {
    let lesson = read(args)?;
    let story = run(&lesson, args.check_recording)?;
    if args.json {
        println!("{}", serde_json::to_string(&story)?);
    } else {
        print(&lesson, &story);
    }
    let is_missed = lesson.without.is_none() && story.steps.iter().any(|step| step.missed);
    Ok(ExitCode::from(match (story.broken.is_empty(), is_missed) {
        (false, _) => 1,
        (true, true) => 2,
        (true, false) => 0,
    }))
}

fn read(args: &PlayArgs) -> Result<Lesson, BadScript> {
    let file = &args.script;
    let mut lesson = if let Some(bundled) = zonemq_lessons::named(file) {
        bundled
    } else {
        let text = case::read(file)
            .map_err(|error| BadScript(format!("{file} cannot be read: {error}")))?;
        let name = Path::new(file)
            .file_stem()
            .unwrap_or_default()
            .to_string_lossy();
        zonemq_lessons::parse(&name, &text)
            .map_err(|error| BadScript(format!("{file}: {error}")))?
    };
    if let Some(name) = &args.without {
        lesson.without = Rule::named(name);
        if lesson.without.is_none() && name != "nothing" {
            let known = Rule::ALL.map(Rule::name).join(", ");
            return Err(BadScript(format!(
                "there is no rule {name}: use {known} or nothing"
            )));
        }
    }
    Ok(lesson)
}

fn bug_of(rule: Rule) -> Bug {
    match rule {
        Rule::WaitForCommit => Bug::AnsweredBeforeCommitted,
        Rule::SyncBeforeAnswering => Bug::SyncSkipped,
        Rule::StoreTheVote => Bug::VoteNotAwaited,
        Rule::CompareLogs => Bug::VoteIgnoresLog,
    }
}

fn run(lesson: &Lesson, check_recording: bool) -> anyhow::Result<Story<Recording>> {
    let observer = check_recording.then(Observer::default);
    tracing_subscriber::registry()
        .with(observer.as_ref().map(Observer::layer))
        .init();
    let mut runner = LessonRunner::enter(lesson, observer)?;
    // Only now, so that both runs of a contrast begin with the same cluster, whose queues are durable.
    if let Some(rule) = lesson.without {
        zonemq_bug_injection::inject(bug_of(rule));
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
    println!("{verdict}: {} steps {rules}", story.steps.len());
    for BrokenGuarantee {
        guarantee,
        evidence,
        ..
    } in &story.broken
    {
        println!("  {guarantee}: {evidence}");
    }
}
