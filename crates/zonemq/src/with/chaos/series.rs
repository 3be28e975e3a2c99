//! A series of unattended runs, in which a failure is repeated until chance is ruled out.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context;
use indicatif::{ProgressBar, ProgressStyle};
use zonemq_faults::chaos::Calls;

use super::selection::Choice;
use super::verdict::{Evidence, Verdict};
use crate::application::crash::Crash;
use crate::failure::Failure;
use crate::terminal::output::print_error;
use crate::with::command::Output;
use crate::with::runner::{Faults, Run, Runner};

/// How often a behaviour must fail in how many runs, which alternate with passes of runs without chaos.
const ALWAYS: (usize, usize) = (3, 3);
/// The same for a behaviour whose effect depends on timing.
const OFTEN: (usize, usize) = (2, 5);
/// A run in which a call fails gets this much more time, for the pauses between the SDK's retries.
const TIME_FOR_RETRIES: Duration = Duration::from_mins(2);

/// A run with its verdict.
pub(super) struct Judged {
    pub(super) faults: Faults<'static>,
    pub(super) verdict: Verdict,
    pub(super) evidence: Evidence,
    pub(super) run: Run,
}

/// The result of all runs of a behaviour.
#[derive(Default)]
pub(super) struct Outcome {
    /// The first run with the highest verdict. If all have passed, it has the counts of all.
    pub(super) worst: Option<Judged>,
    /// What has happened at the place of each run.
    pub(super) crashes: Vec<Option<Crash>>,
}

pub(super) struct Series<'s> {
    runner: &'s mut Runner,
    /// Has a file with the output of each run.
    folder: &'s Path,
    count: usize,
    limit: Duration,
}

impl<'s> Series<'s> {
    pub(super) fn new(runner: &'s mut Runner, folder: &'s Path) -> Series<'s> {
        Series { runner, folder, count: 0, limit: Duration::MAX }
    }

    /// Makes the run without chaos from which the others get their time limit. Also returns the file of its output.
    pub(super) async fn first(&mut self) -> Result<(Run, PathBuf), Failure> {
        let run = self.next(None).await?;
        self.limit = run.limit_of_next_runs();
        Ok((run, self.file(None)))
    }

    /// Makes the runs of a behaviour, until one is to blame.
    pub(super) async fn try_each(&mut self, choice: Choice, runs: Vec<Faults<'static>>) -> Result<Outcome, Failure> {
        let mut outcome = Outcome::default();
        for faults in runs {
            let run = self.next(Some((choice, &faults))).await?;
            outcome.crashes.push(run.observations.crash.clone());
            let mut judged = Judged {
                verdict: Verdict::of(&faults, &run),
                evidence: Evidence::Repeated { failures: 1, runs: 1 },
                faults,
                run,
            };
            if judged.verdict == Verdict::Failed {
                match self.rule_out_chance(choice, &judged.faults).await? {
                    Some(evidence) => judged.evidence = evidence,
                    None => judged.verdict = Verdict::Unstable,
                }
            }
            let is_blamed = judged.verdict >= Verdict::Failed;
            match &mut outcome.worst {
                Some(worst) if worst.verdict.max(judged.verdict) <= Verdict::Passed => {
                    worst.verdict = worst.verdict.max(judged.verdict);
                    worst.run.chaos.report.merge(judged.run.chaos.report);
                }
                Some(worst) if worst.verdict >= judged.verdict => {}
                worst => *worst = Some(judged),
            }
            if is_blamed {
                break;
            }
        }
        Ok(outcome)
    }

    /// After a first failure: the evidence, if the command goes on passing without the faults, and failing with them.
    async fn rule_out_chance(&mut self, choice: Choice, faults: &Faults<'_>) -> Result<Option<Evidence>, Failure> {
        let (needed, max_runs) = if choice.is_timed() { OFTEN } else { ALWAYS };
        print_error!("the command failed with {choice}: up to {} more runs rule out chance", 2 * max_runs - 1);
        let (mut failures, mut runs) = (1, 1);
        // The last run is without chaos too, because a suite that has broken for good would look the same.
        while failures + (max_runs - runs) >= needed && self.next(None).await?.has_passed() {
            if failures == needed {
                return Ok(Some(Evidence::Repeated { failures, runs }));
            }
            let run = self.next(Some((choice, faults))).await?;
            failures += usize::from(Verdict::of(faults, &run) >= Verdict::Failed && !run.has_passed());
            runs += 1;
        }
        Ok(None)
    }

    fn file(&self, choice: Option<Choice>) -> PathBuf {
        self.folder.join(format!("{:02}-{}.txt", self.count, choice.map_or("plain".to_owned(), |it| it.to_string())))
    }

    async fn next(&mut self, chaos: Option<(Choice, &Faults<'_>)>) -> Result<Run, Failure> {
        self.count += 1;
        let (choice, faults) = chaos.unzip();
        let fails_calls =
            matches!(faults, Some(Faults::Behaviour(it)) if it.fails(Calls::Sends) || it.fails(Calls::Deletes));
        let limit = self.limit.saturating_add(if fails_calls { TIME_FOR_RETRIES } else { Duration::ZERO });
        // The progress appears only in a terminal.
        let style = ProgressStyle::with_template("run {msg}, for {elapsed}").context("the template of the progress")?;
        let with = choice.map_or("without chaos".to_owned(), |it| format!("with {it}"));
        let progress = ProgressBar::new_spinner().with_style(style).with_message(format!("{} {with}", self.count));
        progress.enable_steady_tick(Duration::from_secs(1));
        let output = Output::File { path: self.file(choice), limit };
        let run = self.runner.run(faults.unwrap_or(&Faults::None), output).await;
        progress.finish_and_clear();
        run
    }
}
