//! Records the lessons: each runs on a simulated cluster of its own, and fails if it does not show what its texts say.
//!
//! The recordings are those of the nodes themselves. They are also compared with what the simulator has seen: messages,
//! roles and logs.

mod faults;
mod nodes;
mod runner;

use std::process::{Command, ExitCode};
use std::sync::Mutex;

use anyhow::{Context, bail};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;
use zonemq_lessons::{COURSE, Lesson, RecordedStep, named};
use zonemq_recording::Recording;

use self::runner::LessonRunner;
use crate::args::LectureArgs;
use crate::observer::Observer;

/// Runs lessons, and writes their recordings.
pub(crate) fn record(args: &LectureArgs) -> anyhow::Result<ExitCode> {
    if let Some(name) = &args.print {
        let steps = run(lesson(name)?)?;
        println!("{}", serde_json::to_string(&steps)?);
        return Ok(ExitCode::SUCCESS);
    }
    let lessons: Vec<&Lesson> = match args.lessons.as_slice() {
        [] => COURSE.lessons.iter().collect(),
        names => names
            .iter()
            .map(|name| lesson(name))
            .collect::<anyhow::Result<_>>()?,
    };
    let waiting = Mutex::new(lessons.iter());
    let failed = Mutex::new(0);
    let next = || waiting.lock().ok()?.next();
    let work = || {
        while let Some(lesson) = next() {
            let name = lesson.name;
            match record_one(args, lesson) {
                Ok(bytes) => println!("{name}: shows what it says ({bytes} bytes)"),
                Err(error) => {
                    println!("{name}: {error:#}");
                    if let Ok(mut failed) = failed.lock() {
                        *failed += 1;
                    }
                }
            }
        }
    };
    let jobs = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| {
        for _ in 0..jobs {
            scope.spawn(work);
        }
    });
    let is_failed = failed.lock().map_or(true, |failed| *failed > 0);
    Ok(ExitCode::from(u8::from(is_failed)))
}

fn lesson(name: &str) -> anyhow::Result<&'static Lesson> {
    named(name).with_context(|| format!("there is no lesson {name}"))
}

/// Runs a lesson in its own process, because a process can run only one simulation. Returns the size of its recording.
fn record_one(args: &LectureArgs, lesson: &Lesson) -> anyhow::Result<usize> {
    let program = std::env::current_exe().context("this program's own file is not known")?;
    let output = Command::new(program)
        .args(["lecture", "--print", lesson.name])
        .output()?;
    if !output.status.success() {
        bail!("{}", String::from_utf8_lossy(&output.stderr).trim_end());
    }
    if let Some(folder) = &args.out {
        let path = folder.join(format!("{}.json", lesson.name));
        let written = std::fs::write(&path, &output.stdout);
        written.with_context(|| format!("{} cannot be written", path.display()))?;
    }
    Ok(output.stdout.len())
}

fn run(lesson: &Lesson) -> anyhow::Result<Vec<RecordedStep<Recording>>> {
    let observer = Observer::default();
    tracing_subscriber::registry().with(observer.layer()).init();
    let mut runner = LessonRunner::enter(lesson, observer)?;
    let mut steps = Vec::new();
    for (number, step) in lesson.steps.iter().enumerate() {
        let recorded = runner.take(step);
        steps.push(recorded.with_context(|| format!("step {}", number + 1))?);
    }
    runner.check_recording()?;
    Ok(steps)
}
