//! `zonemq with --chaos`: runs the command with one behaviour after the other, and finds out which it does not survive.

use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::Context;
use zonemq_faults::chaos::Behaviour;

use super::runner::{Run, Runner, Unattended};
use super::verdicts::{self, Verdict};
use crate::failure::Failure;
use crate::terminal::output::print_line;
use crate::terminal::paragraph::shell_word;

/// A behaviour is blamed after so many failures that alternate with passes of plain runs.
const FAILURES: usize = 3;
/// A command that waits for a lost message never ends. It gets this many times the time of the plain run, and a minute.
const TIME_FACTOR: u32 = 10;

/// Runs the command once, with its normal output. What chaos has shown goes to the standard error.
pub(super) async fn run_one(mut runner: Runner, behaviour: Behaviour) -> Result<ExitCode, Failure> {
    let run = runner.run(Some(behaviour), None).await?;
    let verdict = Verdict::of(behaviour, &run);
    let mut text = vec![verdicts::line(behaviour, verdict, &run)];
    text.extend(verdicts::explanations(behaviour, verdict, &run));
    // There is no other way to report that the output is closed.
    let _ = writeln!(std::io::stderr(), "\n{}", text.join("\n\n"));
    Ok(run
        .code
        .unwrap_or(1)
        .max(u8::from(verdict == Verdict::Mistake))
        .into())
}

/// Runs the command without chaos, and then with each default behaviour that has a chance.
pub(super) async fn run_all(runner: Runner) -> Result<ExitCode, Failure> {
    let folder = tempfile::Builder::new()
        .prefix("zonemq-chaos-")
        .tempdir()
        .context("cannot create a temporary folder")?;
    let mut runs = Runs {
        runner,
        folder: folder.path(),
        count: 0,
        limit: Duration::MAX,
    };
    let (plain, output) = runs.next(None).await?;
    print_line!("{}", verdicts::plain_line(&plain));
    if !plain.has_passed() {
        let mut output = File::open(output).context("the output of the command cannot be read")?;
        // The exit code tells the result even if the output is closed.
        let _ = std::io::copy(&mut output, &mut std::io::stdout());
        return Ok(plain.code.unwrap_or(1).into());
    }
    runs.limit = plain.took * TIME_FACTOR + Duration::from_mins(1);
    let (mut explanations, mut is_bad) = (Vec::new(), false);
    // Most test suites poll once and expect a message, so `empty-poll` says little about their application.
    for behaviour in Behaviour::ALL
        .into_iter()
        .filter(|it| *it != Behaviour::EmptyPoll)
    {
        if plain.report.counts(behaviour).chances == 0 {
            print_line!("{}", verdicts::skipped_line(behaviour));
            continue;
        }
        let (run, _) = runs.next(Some(behaviour)).await?;
        let verdict = match Verdict::of(behaviour, &run) {
            Verdict::Failed if !runs.always_fails_with(behaviour).await? => Verdict::Unstable,
            verdict => verdict,
        };
        print_line!("{}", verdicts::line(behaviour, verdict, &run));
        is_bad |= !matches!(verdict, Verdict::Passed | Verdict::Untested);
        let mut own = verdicts::explanations(behaviour, verdict, &run);
        if let Some(last) = own.last_mut() {
            *last = format!("{last}\n  Repeat: {}", repeating_command(behaviour));
        }
        explanations.append(&mut own);
    }
    for explanation in &explanations {
        print_line!("\n{explanation}");
    }
    if !explanations.is_empty() {
        print_line!(
            "\nThe output of each run is in {}.",
            folder.keep().display()
        );
    }
    Ok(u8::from(is_bad).into())
}

/// A series of runs, each with a file for its output.
struct Runs<'f> {
    runner: Runner,
    folder: &'f Path,
    count: usize,
    limit: Duration,
}

impl Runs<'_> {
    async fn next(&mut self, behaviour: Option<Behaviour>) -> Result<(Run, PathBuf), Failure> {
        self.count += 1;
        let path = self.folder.join(format!(
            "{:02}-{}.txt",
            self.count,
            behaviour.map_or("plain", Behaviour::name)
        ));
        let output =
            File::create(&path).with_context(|| format!("{} cannot be written", path.display()))?;
        let run = self
            .runner
            .run(
                behaviour,
                Some(Unattended {
                    output,
                    limit: self.limit,
                }),
            )
            .await?;
        Ok((run, path))
    }

    /// After a first failure: whether the command goes on passing without the behaviour, and failing with it.
    async fn always_fails_with(&mut self, behaviour: Behaviour) -> Result<bool, Failure> {
        for _ in 1..FAILURES {
            if !self.next(None).await?.0.has_passed()
                || self.next(Some(behaviour)).await?.0.has_passed()
            {
                return Ok(false);
            }
        }
        // A suite that has broken for good during the last run would look the same.
        Ok(self.next(None).await?.0.has_passed())
    }
}

/// This command line with one behaviour, for a shell.
fn repeating_command(behaviour: Behaviour) -> String {
    let mut words: Vec<String> = std::env::args_os()
        .skip(1)
        .map(|word| word.to_string_lossy().into_owned())
        .collect();
    if let Some(option) = words.iter_mut().find(|word| *word == "--chaos") {
        *option = format!("--chaos={behaviour}");
    }
    let words: Vec<String> = words.iter().map(|word| shell_word(word)).collect();
    format!("zonemq {}", words.join(" "))
}
