//! Runs lessons and scripts of the sandbox, each on a simulated cluster of its own.
//!
//! `play` runs one of them and judges it. `lecture` plays all bundled lessons, and fails if one does not show what its
//! texts say. The recordings are those of the nodes themselves, and `lecture` also compares them with what the
//! simulator has seen: messages, roles and logs.

mod actions;
mod client;
mod controls;
mod destruction;
mod disks;
mod faults;
mod judge;
mod nodes;
mod overwriting;
mod play;
mod queues;
mod runner;
mod written_rule;

use std::ffi::OsStr;
use std::process::{Command, ExitCode};
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Context, bail, ensure};
use zonemq_lessons::{Course, Lesson, Rule, Story, named};
use zonemq_recording::Recording;

pub(crate) use self::play::play;
pub(crate) use self::written_rule::BadRule;
use crate::args::LectureArgs;
use crate::parallel;

/// A script cannot be run, for a reason that its author can correct.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct BadScript(String);

/// Runs lessons, and writes their recordings.
pub(crate) fn record(args: &LectureArgs) -> anyhow::Result<ExitCode> {
    let lessons: Vec<Lesson> = match args.lessons.as_slice() {
        [] => Course::bundled().lessons,
        names => names
            .iter()
            .map(|name| named(name).with_context(|| format!("there is no lesson {name}")))
            .collect::<anyhow::Result<_>>()?,
    };
    let has_failed = AtomicBool::new(false);
    parallel::for_each(None, lessons.iter(), |lesson| match record_one(args, lesson) {
        Ok(()) => println!("{}: shows what it says", lesson.name),
        Err(error) => {
            println!("{}: {error:#}", lesson.name);
            has_failed.store(true, Ordering::Relaxed);
        }
    });
    Ok(ExitCode::from(u8::from(has_failed.into_inner())))
}

fn record_one(args: &LectureArgs, lesson: &Lesson) -> anyhow::Result<()> {
    let write = |name: &str, json: String| {
        let Some(path) = args.out.as_ref().map(|folder| folder.join(format!("{name}.json"))) else {
            return Ok(());
        };
        std::fs::write(&path, json + "\n").with_context(|| format!("{} cannot be written", path.display()))
    };
    let story = play_lesson(lesson, None)?;
    if let Some((number, seen)) = story.first_miss() {
        bail!("step {number} does not show what it says: {seen}");
    }
    // The lesson with a single node shows why there are copies.
    let expected = (lesson.voters == 1).then_some("no loss");
    ensure!(
        story.broken.iter().map(|it| &it.guarantee).eq(expected),
        "it should break {expected:?}, and breaks {:?}",
        story.broken
    );
    write(&lesson.name, serde_json::to_string(&story.steps)?)?;
    if let Some(contrast) = &lesson.contrast {
        let story = play_lesson(lesson, Some(contrast.without))?;
        let expected = guarantee_of(contrast.without);
        ensure!(
            story.broken.iter().any(|it| it.guarantee == expected),
            "without its rule, it does not break {expected:?}"
        );
        write(&format!("{}-without", lesson.name), serde_json::to_string(&story)?)?;
    }
    Ok(())
}

/// The guarantee that breaks without this rule, according to the rule's bundled lesson.
fn guarantee_of(rule: Rule) -> &'static str {
    match rule {
        Rule::StoreTheVote => "election safety",
        Rule::VaryTimeouts | Rule::SendSnapshots => "liveness",
        Rule::ConfirmLeadership => "no stale read",
        Rule::PreVote => "stable leader",
        Rule::WaitForCommit | Rule::SyncBeforeAnswering | Rule::CompareLogs | Rule::CheckLogEnd => "no loss",
    }
}

/// Runs a lesson in its own process, because a process can run only one simulation.
fn play_lesson(lesson: &Lesson, disabled_rule: Option<Rule>) -> anyhow::Result<Story<Recording>> {
    let option = disabled_rule.map_or("--check-recording".to_owned(), |rule| format!("--without={}", rule.name()));
    play_in_new_process(lesson.name.as_ref(), &option)
}

/// Runs `play` on a file or a bundled lesson, with one option.
fn play_in_new_process(script: &OsStr, option: &str) -> anyhow::Result<Story<Recording>> {
    let program = std::env::current_exe().context("this program's own file is not known")?;
    let output = Command::new(program).arg("play").arg(script).args(["--json", option]).output()?;
    let story = serde_json::from_slice(&output.stdout);
    story.with_context(|| BadScript(String::from_utf8_lossy(&output.stderr).trim_end().to_owned()))
}
