//! `zonemq with --chaos`: runs the command once for each behaviour that AWS allows, such as a duplicate delivery, and
//! reports which behaviours make it fail.
//!
//! 1. Each run gets a temporary cluster, whose nodes alone have `--allow-chaos`. The behaviour is posted to them as a fault.
//! 2. These nodes pass each command through `node/src/api/chaos.rs`, which changes it and its reply.
//!    `node/src/fault_injection/chaos/` remembers in memory what it has done, and what the client did next.
//! 3. After the run, this is read from `/admin/chaos`, and explained (`verdicts.rs`).

use std::fs::File;
use std::io::{Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, anyhow};
use indicatif::{ProgressBar, ProgressStyle};
use zonemq_faults::chaos::Behaviour;

use super::runner::{Run, Runner, Unattended};
use super::verdicts::{self, Evidence, Verdict};
use crate::failure::Failure;
use crate::terminal::output::{print_error, print_line};
use crate::terminal::paragraph::shell_word;

/// A behaviour is blamed after this many failures that alternate with passes of plain runs.
const REQUIRED_FAILURES: usize = 3;
/// A command that waits for a lost message never ends. It gets this many times the time of the plain run, and a minute.
const TIME_FACTOR: u32 = 10;

/// The end of a failing output, where test runners list what has failed.
const TAIL_LINES: usize = 30;
const TAIL_BYTES: u64 = 16 << 10;

/// Runs the command once, with its normal output. The verdict goes to standard error.
pub(super) async fn run_one(
    mut runner: Runner,
    behaviour: Behaviour,
    fails_untested: bool,
) -> Result<ExitCode, Failure> {
    let run = runner.run(Some(behaviour), None).await?;
    let verdict = Verdict::of(behaviour, &run);
    let mut text = vec![verdicts::line(behaviour, verdict, &run)];
    text.extend(verdicts::explanations(behaviour, verdict, &run, Evidence::OneRun));
    // There is no other way to report that the output is closed.
    let _ = writeln!(std::io::stderr(), "\n{}", text.join("\n\n"));
    let has_failed = verdict == Verdict::Mistake || (fails_untested && verdict == Verdict::Untested);
    Ok(run.code.unwrap_or(1).max(has_failed.into()).into())
}

/// Which behaviours are compared with runs without chaos.
pub(super) struct Series {
    pub(super) behaviours: Vec<Behaviour>,
    /// Whether the user has named them.
    pub(super) are_named: bool,
    pub(super) fails_untested: bool,
}

/// Runs the command without chaos, and then with each behaviour that the command's requests could trigger.
pub(super) async fn run_all(mut runner: Runner, series: Series) -> Result<ExitCode, Failure> {
    let ended = compare(&mut runner, series).await;
    for warning in &runner.unprinted_warnings {
        print_error!("{warning}");
    }
    ended
}

async fn compare(runner: &mut Runner, series: Series) -> Result<ExitCode, Failure> {
    let folder =
        tempfile::Builder::new().prefix("zonemq-chaos-").tempdir().context("cannot create a temporary folder")?;
    let mut runs = Runs { runner, folder: folder.path(), count: 0, limit: Duration::MAX };
    let (plain, output) = runs.next(None).await?;
    print_line!("{}", verdicts::plain_line(&plain));
    if !plain.has_passed() {
        let mut output = File::open(output).context("the output of the command cannot be read")?;
        // The exit code tells the result even if the output is closed.
        let _ = std::io::copy(&mut output, &mut std::io::stdout());
        return Ok(plain.code.unwrap_or(1).into());
    }
    if plain.is_report_whole && plain.report.requests == 0 {
        return Err(anyhow!(
            "no request of the command reached the cluster, so chaos can test nothing. Its clients may be mocked, or \
             have an endpoint of their own: remove that, or serve it with --port"
        )
        .into());
    }
    runs.limit = plain.took * TIME_FACTOR + Duration::from_mins(1);
    let mut explanations = Vec::new();
    let mut has_failed = false;
    let mut keeps_output = false;
    for behaviour in series.behaviours {
        if plain.is_report_whole && plain.report.counts(behaviour).chances == 0 {
            print_line!("{}", verdicts::skipped_line(behaviour));
            has_failed |= series.fails_untested && series.are_named;
            continue;
        }
        let (run, output) = runs.next(Some(behaviour)).await?;
        let verdict = match Verdict::of(behaviour, &run) {
            Verdict::Failed if !runs.always_fails_with(behaviour).await? => Verdict::Unstable,
            verdict => verdict,
        };
        print_line!("{}", verdicts::line(behaviour, verdict, &run));
        has_failed |= verdict != Verdict::Passed && (verdict != Verdict::Untested || series.fails_untested);
        let mut behaviour_explanations =
            verdicts::explanations(behaviour, verdict, &run, Evidence::Repeated(REQUIRED_FAILURES));
        if let Some(last) = behaviour_explanations.last_mut().filter(|_| verdict != Verdict::Untested) {
            *last = format!("{last}\n  Repeat: {}", repeating_command(behaviour));
            if !run.has_passed() {
                *last = format!("{last}\n  The end of its output:{}", tail(&output)?);
            }
            keeps_output = true;
        }
        explanations.append(&mut behaviour_explanations);
    }
    for explanation in &explanations {
        print_line!("\n{explanation}");
    }
    if keeps_output {
        print_line!("\nThe output of each run is in {}.", folder.keep().display());
    }
    Ok(u8::from(has_failed).into())
}

/// A series of runs, each with a file for its output.
struct Runs<'f> {
    runner: &'f mut Runner,
    folder: &'f Path,
    count: usize,
    limit: Duration,
}

impl Runs<'_> {
    async fn next(&mut self, behaviour: Option<Behaviour>) -> Result<(Run, PathBuf), Failure> {
        self.count += 1;
        let path = self.folder.join(format!("{:02}-{}.txt", self.count, behaviour.map_or("plain", Behaviour::name)));
        let output = File::create(&path).with_context(|| format!("{} cannot be written", path.display()))?;
        // The progress appears only in a terminal.
        let style = ProgressStyle::with_template("run {msg}, for {elapsed}").context("the template of the progress")?;
        let with = behaviour.map_or("without chaos".to_owned(), |it| format!("with {it}"));
        let progress = ProgressBar::new_spinner().with_style(style).with_message(format!("{} {with}", self.count));
        progress.enable_steady_tick(Duration::from_secs(1));
        let run = self.runner.run(behaviour, Some(Unattended { output, limit: self.limit })).await;
        progress.finish_and_clear();
        Ok((run?, path))
    }

    /// After a first failure: whether the command goes on passing without the behaviour, and failing with it.
    async fn always_fails_with(&mut self, behaviour: Behaviour) -> Result<bool, Failure> {
        print_error!(
            "the command failed with {behaviour}: up to {} more runs rule out chance",
            2 * REQUIRED_FAILURES - 1
        );
        for _ in 1..REQUIRED_FAILURES {
            if !self.next(None).await?.0.has_passed() || self.next(Some(behaviour)).await?.0.has_passed() {
                return Ok(false);
            }
        }
        // One more run without chaos, because a suite that has broken for good during the last run would look the same.
        Ok(self.next(None).await?.0.has_passed())
    }
}

/// The last lines of a file that are not empty, each after a line break.
fn tail(path: &Path) -> anyhow::Result<String> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|mut file| {
        file.seek(SeekFrom::Start(file.metadata()?.len().saturating_sub(TAIL_BYTES)))?;
        file.take(TAIL_BYTES).read_to_end(&mut bytes)
    });
    read.context("the output of the command cannot be read")?;
    let text = String::from_utf8_lossy(&bytes);
    let lines: Vec<&str> = text.lines().filter(|line| !line.trim().is_empty()).collect();
    let last = &lines[lines.len().saturating_sub(TAIL_LINES)..];
    Ok(last.iter().flat_map(|line| ["\n    | ", line]).collect())
}

/// This command line with one behaviour, for a shell.
fn repeating_command(behaviour: Behaviour) -> String {
    let mut given = std::env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned());
    let mut words = Vec::new();
    while let Some(word) = given.next() {
        match word.split('=').next() {
            Some("--chaos") => words.push(format!("--chaos={behaviour}")),
            Some("--except") if word == "--except" => drop(given.next()),
            Some("--except") => {}
            Some("--") => words.extend([word].into_iter().chain(&mut given)),
            _ => words.push(word),
        }
    }
    let words: Vec<String> = words.iter().map(|word| shell_word(word)).collect();
    format!("zonemq {}", words.join(" "))
}
