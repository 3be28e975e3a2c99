//! `zonemq learn`: lessons in the terminal, on the learner's own cluster.
//!
//! A [`Lesson`] is data: what to read, what to do, what must come of it, and why. The learner presses
//! Enter to have each step done ([`actions`]), or does it in another terminal; then the lesson looks at the
//! cluster, and says what it saw.
//!
//! The same lessons run in two other places:
//!
//! - In the console (`console/page/learn.js`), which cuts the links of a node where the terminal kills its process.
//! - In the simulator (`sim/src/lessons/`), whose recordings the console and the lecture file play.
//!
//! A script of the sandbox is a lesson without texts. For each click, the page posts the whole script to `lab/sandbox.rs`,
//! which returns the simulator's recording and verdict. A rule of Raft is switched off by injecting the bug that breaks it.
//! Nodes record their reasons as fields (`recording/src/event.rs`), and the page puts them into words (`moments.js`,
//! `explanations.js`).

mod actions;
mod args;
mod lecture;
mod runner;

use std::io::{self, BufRead, IsTerminal};

use std::time::Duration;

use anyhow::{Context, anyhow};
use tokio::sync::mpsc;
use tokio::time::sleep;
use zonemq_lessons::{Course, Elections, Lesson, Step};

pub(crate) use self::args::LearnArgs;
use self::runner::LessonRunner;
use crate::failure::Failure;
use crate::lab::play::Script;
use crate::terminal::output::{self, print_line};
use crate::terminal::paragraph::labelled;
use crate::terminal::stop_signal::StopSignal;

/// At this pace, most people can read a text that is new to them.
const TIME_PER_WORD: Duration = Duration::from_millis(250);
/// The learner types this after carrying out a step in another terminal.
const DONE: &str = "done";

/// How steps are carried out.
enum Mode {
    /// By the learner, or after Enter.
    Learner(mpsc::Receiver<String>),
    /// Without waiting for the learner, but long enough to read if somebody watches.
    Demo { is_watched: bool },
}

/// Lists the lessons, or runs one.
pub(crate) async fn run(args: LearnArgs) -> Result<(), Failure> {
    if let Some(path) = &args.lecture {
        return lecture::write(path, &args.lesson).await;
    }
    let name = match args.lesson.as_slice() {
        [] => {
            list(&args.data.as_option());
            return Ok(());
        }
        [name] => name,
        _ => {
            return Err(Failure::usage("name one lesson, or write several to a file with --lecture"));
        }
    };
    let lesson = &Script::read(name)?.lesson;
    if lesson.is_simulated {
        return Err(Failure::Usage(format!(
            "this lesson needs the simulator, for example for a power cut, `via` or `without`: run \
         `zonemq learn {name} --lecture lecture.html`, and open that file"
        )));
    }
    let mode = if args.demo {
        Mode::Demo { is_watched: io::stdout().is_terminal() }
    } else if io::stdin().is_terminal() {
        Mode::Learner(typed_lines())
    } else {
        return Err(Failure::usage("a lesson needs a terminal: use --demo to run it without one"));
    };
    let mut stop = StopSignal::catch().context("cannot handle signals")?;
    let mut runner = LessonRunner::start(&args.data, lesson).await?;
    let lesson_result = tokio::select! {
        lesson_result = run_lesson(lesson, mode, &mut runner) => lesson_result,
        () = stop.received() => Err(anyhow!("the lesson was interrupted").into()),
    };
    // The learner's cluster must be left without faults, however the lesson ended.
    let cleanup_result = runner.clean_up().await;
    lesson_result.and(cleanup_result)
}

fn list(data_option: &str) {
    let course = Course::bundled();
    for lesson in &course.lessons {
        if let Some(heading) = course.heading_before(lesson) {
            print_line!("{heading}\n");
        }
        print_line!("{}: {}\n{}\n", lesson.name, lesson.title, labelled("", &lesson.goal));
    }
    let first = course.lessons.iter().find(|lesson| !lesson.is_simulated);
    print_line!(
        "Start a lesson with `zonemq learn LESSON{data_option}` while the cluster of `zonemq up` is running. The \
         first one for it is `{}`.",
        first.map_or("", |lesson| &lesson.name)
    );
}

async fn run_lesson(lesson: &Lesson, mut mode: Mode, runner: &mut LessonRunner) -> Result<(), Failure> {
    print_line!("{}\n{}\n", lesson.title, labelled("Goal:", &lesson.goal));
    if let Some(source) = &lesson.source {
        print_line!("{}\n", labelled("Source:", source));
    }
    let course = Course::bundled();
    if lesson.elections == Elections::Paper {
        print_line!("{}\n", labelled("Note:", course.real_elections));
    }
    let mut undefined = course.glossary.to_vec();
    let mut define = |text: &str| {
        for new in undefined.extract_if(.., |definition| definition.is_used_in(text)) {
            print_line!("{}", labelled("", &format!("({}: {})", new.term, new.means)));
        }
    };
    for (number, step) in lesson.steps.iter().enumerate() {
        let margin = format!("{} of {}", number + 1, lesson.steps.len());
        print_line!("{}", labelled(&margin, &step.title));
        print_line!("{}", labelled("", &step.says));
        define(&format!("{} {}", step.title, step.says));
        if let Some(question) = lesson.question(number + 1) {
            let answers = question.answers.join(" / ");
            print_line!("{}", labelled("Guess:", &format!("{} {answers}", question.asks)));
        }
        mode.pause_to_read(&step.says).await;
        actions::prepare(&step.act, runner).await?;
        while !try_step(step, &mut mode, runner).await? {
            print_line!("{}", labelled("", "Not yet."));
        }
        if let Some(question) = lesson.question(number + 1) {
            let right = &question.answers[question.right];
            print_line!("{}", labelled("Answer:", right));
        }
        print_line!("{}", labelled("Why:", &step.why));
        define(&step.why);
        print_line!("");
        mode.pause_to_read(&step.why).await;
    }
    print_line!("The end of the lesson. Its queues are deleted, and its faults are undone.");
    if let Some(contrast) = &lesson.contrast {
        print_line!(
            "The same steps without the rule {}: see the end of this lesson in the console or the lecture file.",
            contrast.without.name()
        );
    }
    let mut following = course.lessons.iter();
    following.find(|known| known.name == lesson.name);
    if let Some(next) = following.find(|lesson| !lesson.is_simulated) {
        print_line!("Next: `zonemq learn {}{}`.", next.name, runner.data.as_option());
    }
    Ok(())
}

/// Carries out a step, or lets the learner do it, and checks the result. Returns `false` if the learner has not
/// finished it.
async fn try_step(step: &Step, mode: &mut Mode, runner: &mut LessonRunner) -> Result<bool, Failure> {
    let is_done_by_lesson = mode.should_run_step(step, runner).await?;
    if is_done_by_lesson {
        actions::perform(&step.act, runner).await?;
    }
    let seen = runner.evaluate(&step.check).await?;
    let (Ok(message) | Err(message)) = &seen;
    print_line!("{}", labelled("Seen:", message));
    if seen.is_err() && is_done_by_lesson {
        return Err(anyhow!("the lesson expected something else, and ends here; all faults are undone").into());
    }
    Ok(seen.is_ok())
}

fn typed_lines() -> mpsc::Receiver<String> {
    let (sender, lines) = mpsc::channel(1);
    // Lines are read in a separate thread, because reading from a terminal cannot be cancelled, and Ctrl-C must not
    // wait for it.
    std::thread::spawn(move || {
        for line in io::stdin().lock().lines().map_while(Result::ok) {
            if sender.blocking_send(line).is_err() {
                return;
            }
        }
    });
    lines
}

impl Mode {
    async fn pause_to_read(&self, text: &str) {
        if let Mode::Demo { is_watched: true } = self {
            let words = text.split_whitespace().map(|_| TIME_PER_WORD);
            sleep(words.sum()).await;
        }
    }

    /// Asks the learner who carries out the step. Returns `true` if the lesson does.
    async fn should_run_step(&mut self, step: &Step, runner: &LessonRunner) -> Result<bool, Failure> {
        for command in actions::commands(&step.act, runner) {
            // The command is not wrapped, so that it can be copied.
            print_line!("Command:  {command}");
        }
        let Mode::Learner(lines) = self else {
            return Ok(true);
        };
        let is_manual_allowed = actions::works_in_another_terminal(&step.act);
        let mut question = if is_manual_allowed {
            format!("Press Enter to run it; or run it in another terminal, and then type `{DONE}` here: ")
        } else {
            "Press Enter to run it: ".to_owned()
        };
        loop {
            output::prompt(&format!("          {question}")).context("the terminal was closed")?;
            let line = lines.recv().await;
            let line = line.ok_or_else(|| anyhow!("the lesson was interrupted"))?;
            match line.trim() {
                "" => return Ok(true),
                DONE if is_manual_allowed => return Ok(false),
                _ => "Press Enter to continue, or Ctrl-C to end the lesson: ".clone_into(&mut question),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lab::fault::FaultArgs;

    #[test]
    fn every_lesson_fault_is_a_valid_command_and_is_healed() {
        for lesson in Course::bundled().lessons.iter().filter(|lesson| !lesson.is_simulated) {
            let steps = lesson.steps.iter();
            let words: Vec<String> = steps.flat_map(|step| actions::fault_commands(&step.act, None)).collect();
            for words in &words {
                FaultArgs::parse_words(words).unwrap_or_else(|failure| panic!("{words}: {failure}"));
            }
            assert!(words.last().is_none_or(|last| *last == "heal"), "{words:?}");
        }
    }
}
