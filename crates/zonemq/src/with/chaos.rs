//! `zonemq with --chaos`: runs the command once for each behaviour that AWS allows, such as a duplicate delivery, and
//! reports which behaviours make it fail.
//!
//! 1. Each run gets a temporary cluster, whose nodes alone have `--allow-chaos`. The behaviour is posted to them as a fault.
//! 2. These nodes pass each command through `node/src/api/chaos.rs`, which changes it and its reply.
//!    `node/src/fault_injection/chaos/` remembers in memory what it has done, and what the client did next.
//! 3. After the run, this is read from `/admin/chaos`, judged (`verdict`) and explained (`behaviours`).
//!
//! The behaviour `crash` is the supervisor's instead (`application/crash.rs`), and has a run for each place.

mod behaviours;
mod crashes;
pub(super) mod selection;
mod series;
mod verdict;

use std::fs::File;
use std::io::Write;
use std::path::Path;

use anyhow::{Context, anyhow};
use zonemq_report::application::{ChaosFinding, ChaosReport};

use self::selection::{Choice, Selection};
use self::series::Series;
use self::verdict::{Evidence, Judgement, Verdict};
use super::command::Output;
use super::runner::{Faults, Run, Runner};
use crate::failure::Failure;
use crate::files::report_file;
use crate::files::text_file::quoted_lines;
use crate::terminal::output::{print_error, print_line};
use crate::terminal::paragraph::{shell_word, wrap};
use crate::terminal::style::escaped;

const WITHOUT_CHAOS: &str = "without chaos";

/// Makes the selected runs, writes their page to `report`, and returns the exit code.
pub(super) async fn run(runner: &mut Runner, selection: Selection, report: Option<&Path>) -> Result<u8, Failure> {
    let words: Vec<String> = runner.settings.command.iter().map(|it| shell_word(&it.to_string_lossy())).collect();
    let mut page = ChaosReport { command: words.join(" "), ..ChaosReport::default() };
    let code = match &selection.single {
        Some(faults) => {
            let output = if report.is_some() { Output::Recorded } else { Output::Terminal };
            run_once(runner, &selection, (faults, output), &mut page).await?
        }
        None => compare(runner, &selection, &mut page).await?,
    };
    if let Some(path) = report {
        page.passed = code == 0;
        report_file::write(path, &page.page())?;
        print_error!("{} shows the result in a browser", path.display());
    }
    Ok(code)
}

/// Runs the command once, with its normal output. The verdict goes to standard error.
async fn run_once(
    runner: &mut Runner,
    selection: &Selection,
    (faults, output): (&Faults<'_>, Output),
    page: &mut ChaosReport,
) -> Result<u8, Failure> {
    let choice = *selection.choices.first().context("no behaviour is selected")?;
    let run = runner.run(faults, output).await?;
    let verdict = Verdict::of(faults, &run);
    let Judgement { details, explanations, .. } = judge(faults, verdict, &run, Evidence::OneRun);
    let mut text = vec![add_row(page, &choice.to_string(), verdict.word(), &details)];
    text.extend(explanations.iter().map(|it| wrap(&format!("{choice}: {it}"))));
    let command = run.command_run();
    text.extend(Some(command.message_lines().join("\n")).filter(|it| !it.is_empty() && !run.has_passed()));
    // There is no other way to report that the output is closed.
    let _ = writeln!(std::io::stderr(), "\n{}", escaped(&text.join("\n\n")));
    page.findings.push(ChaosFinding { title: choice.to_string(), explanations, repeat: None, run: Some(command) });
    let has_failed = verdict == Verdict::Mistake || (selection.fails_untested && verdict == Verdict::Untested);
    Ok(run.code.unwrap_or(1).max(has_failed.into()))
}

fn judge(faults: &Faults<'_>, verdict: Verdict, run: &Run, evidence: Evidence) -> Judgement {
    match faults {
        Faults::Crash(place) => crashes::judge(place, verdict, run, evidence),
        Faults::Behaviour(rule) => behaviours::judge(rule.behaviour, verdict, run, evidence),
        Faults::None | Faults::Scenario(_) => unreachable!("a selection has only behaviours and crashes"),
    }
}

/// Adds a row to the page, and returns it as a line.
fn add_row(page: &mut ChaosReport, name: &str, verdict: &str, details: &str) -> String {
    page.rows.push([name, verdict, details].map(str::to_owned));
    format!("{name:<18} {verdict:<9} {details}")
}

/// Runs the command without chaos, and then with each behaviour that the command's requests could trigger.
async fn compare(runner: &mut Runner, selection: &Selection, page: &mut ChaosReport) -> Result<u8, Failure> {
    let folder =
        tempfile::Builder::new().prefix("zonemq-chaos-").tempdir().context("cannot create a temporary folder")?;
    let has_procfile = runner.settings.procfile.is_some();
    let mut series = Series::new(runner, folder.path());
    let (plain, output) = series.first().await?;
    let verdict = if plain.has_passed() { Verdict::Passed } else { Verdict::Failed };
    let details = format!("in {:.0} s", plain.took.as_secs_f64().ceil());
    print_line!("{}", add_row(page, WITHOUT_CHAOS, verdict.word(), &details));
    if !plain.has_passed() {
        // The exit code tells the result even if the output is closed, or the command never started.
        let _ = File::open(output).and_then(|mut it| std::io::copy(&mut it, &mut std::io::stdout()));
        let run = Some(plain.command_run());
        page.findings.push(ChaosFinding { title: WITHOUT_CHAOS.to_owned(), run, ..ChaosFinding::default() });
        return Ok(plain.code.unwrap_or(1));
    }
    if plain.chaos.is_whole && plain.chaos.report.requests == 0 {
        return Err(anyhow!(
            "no request of the command reached the cluster, so chaos can test nothing. Its clients may be mocked, or \
             have an endpoint of their own: remove that, or serve it with --port"
        )
        .into());
    }
    let mut has_failed = false;
    for &choice in &selection.choices {
        let runs = selection.runs(choice, &plain);
        let mut outcome = series.try_each(choice, runs).await?;
        let failing = outcome.worst.take_if(|it| choice != Choice::Crash || it.verdict > Verdict::Passed);
        let Judgement { verdict, details, explanations } = match (&failing, choice) {
            (Some(it), _) => judge(&it.faults, it.verdict, &it.run, it.evidence),
            (None, Choice::Crash) => crashes::judge_passed(&outcome.crashes, &plain, has_procfile),
            (None, Choice::Behaviour(behaviour)) => behaviours::skipped(behaviour, selection.fails_sends(&plain)),
        };
        print_line!("{}", add_row(page, &choice.to_string(), verdict.word(), &details));
        has_failed |= match verdict {
            Verdict::Skipped => selection.fails_untested && selection.are_named,
            Verdict::Untested => selection.fails_untested,
            other => other > Verdict::Passed,
        };
        if !explanations.is_empty() {
            let shown = failing.filter(|_| verdict != Verdict::Untested);
            let repeat = shown.as_ref().map(|it| repeating_command(choice, &it.faults));
            let run = shown.map(|it| it.run.command_run());
            page.findings.push(ChaosFinding { title: choice.to_string(), explanations, repeat, run });
        }
    }
    for finding in &page.findings {
        print_finding(finding);
    }
    if page.findings.iter().any(|it| it.run.is_some()) {
        print_line!("\nThe output of each run is in {}.", folder.keep().display());
    }
    Ok(has_failed.into())
}

fn print_finding(ChaosFinding { title, explanations, repeat, run }: &ChaosFinding) {
    for explanation in explanations {
        print_line!("\n{}", wrap(&format!("{title}: {explanation}")));
    }
    if let Some(line) = repeat {
        print_line!("  Repeat: {line}");
    }
    if let Some(run) = run.as_ref().filter(|it| !it.passed) {
        for line in run.message_lines() {
            print_line!("  {line}");
        }
        print_line!("  The end of its output:{}", quoted_lines(&run.last_output));
    }
}

/// This command line for one run with these faults, for a shell. It writes no report, which would replace that of the series.
fn repeating_command(choice: Choice, faults: &Faults<'_>) -> String {
    let mut given = std::env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned());
    let mut words = Vec::new();
    while let Some(word) = given.next() {
        match word.split('=').next() {
            Some("--chaos") => {
                words.push(format!("--chaos={choice}"));
                words.extend(selection::at(faults).map(|place| format!("--at={place}")));
            }
            Some("--except" | "--report") if !word.contains('=') => drop(given.next()),
            Some("--except" | "--report") => {}
            Some("--") => words.extend([word].into_iter().chain(&mut given)),
            _ => words.push(word),
        }
    }
    let words: Vec<String> = words.iter().map(|word| shell_word(word)).collect();
    format!("zonemq {}", words.join(" "))
}
