//! `zonemq sweep`: repeats a scenario with different values of its keys, and plots the figures of the runs.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::Context;
use clap::builder::PossibleValuesParser;
use clap::{Args, ValueEnum};
use zonemq_report::{EXPECTATION_MISSED, Plot, Sweep, SweepRun, Timeline, Verdict, figure_keys, series_keys};
use zonemq_scenario::{NO_DURATION, Scenario, Variant, Variation};

use super::run::{self, Engine, PlantArgs, RunArgs};
use crate::failure::Failure;
use crate::files::report_file;
use crate::terminal::output::{print_error, print_line};
use crate::terminal::stop_signal::StopSignal;
use crate::terminal::table;

/// The maximum number of runs in a sweep. On real processes, this many take a night.
const MAX_RUNS: usize = 2_000;
/// The limit for the texts of all variants, which are checked before the first run, and stay in memory.
const MAX_VARIANTS_BYTES: usize = 64 << 20;

/// Options of `zonemq sweep`.
#[derive(Args, Clone, Debug)]
#[command(
    after_help = "Exit codes: 0 if all guarantees were kept, 1 if a run broke one, 2 if a run does not show it, 3 if the sweep did not finish, 4 if a run missed an expectation"
)]
pub(crate) struct SweepArgs {
    /// Bundled scenario, or a file that ends in .toml
    scenario: String,
    /// A key of the scenario and its values, such as fault.0.amount=1,5,20. Can be repeated: the first key is the
    /// horizontal axis, and each combination of the others is a curve
    #[arg(long, value_name = "KEY=VALUES")]
    set: Vec<Variation>,
    /// Number of runs for each value, each with the next seed
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..))]
    repeat: u16,
    /// Seed of the first run of each value
    #[arg(long, default_value_t = run::DEFAULT_SEED)]
    seed: u64,
    /// Run real processes, or the simulator
    #[arg(long, value_enum, default_value_t = Engine::Real)]
    engine: Engine,
    #[command(flatten)]
    bug: PlantArgs,
    /// How to draw the runs with the same values
    #[arg(long, value_enum, default_value_t = PlotArg::Median)]
    plot: PlotArg,
    /// Show only these figures in tables and plots, separated by commas [default: all]
    #[arg(long, value_name = "KEYS", value_delimiter = ',', value_parser = PossibleValuesParser::new(figure_keys()))]
    figures: Vec<String>,
    /// Headline of the plots [default: the scenario and the engine]
    #[arg(long, value_name = "TEXT")]
    title: Option<String>,
    /// Name of the horizontal axis [default: the first key]
    #[arg(long, value_name = "TEXT")]
    x_title: Option<String>,
    /// Write the report to this file. NAME.csv, NAME.svg and the folder NAME.runs are written beside it
    #[arg(long, value_name = "NAME.html", default_value = "sweep.html")]
    report: PathBuf,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum PlotArg {
    /// Their median and range, over the first key
    Median,
    /// Their cumulative distribution, with a curve for each combination of values
    Cdf,
    /// The course of the first one, with a curve for each combination of values
    Time,
}

/// Runs the sweep. The worst run decides the exit code.
pub(crate) async fn run(args: &SweepArgs) -> Result<ExitCode, Failure> {
    let mut stop = StopSignal::catch().context("cannot handle signals")?;
    args.bug.check(args.engine)?;
    check_plot(args)?;
    let variants = variants(args)?;
    let [page, csv, svg, folder] = ["html", "csv", "svg", "runs"].map(|end| args.report.with_extension(end));
    if page != args.report {
        return Err(Failure::usage("the file of --report must end in .html"));
    }
    for output in [&page, &csv, &svg] {
        report_file::check_output(output, [&args.scenario])?;
    }
    let variant_file = |number: usize| folder.join(format!("variant-{number}.toml"));
    let is_source = |file: PathBuf| report_file::is_same(&file, Path::new(&args.scenario));
    if (1..=variants.len()).map(variant_file).any(is_source) {
        return Err(Failure::Usage(format!("the sweep would replace {}: choose another --report", args.scenario)));
    }
    fs::create_dir_all(&folder).with_context(|| format!("{} cannot be created", folder.display()))?;
    let location = match args.engine {
        Engine::Real => "on real processes",
        Engine::Sim => "in the simulator",
    };
    let mut sweep = Sweep {
        title: args.title.clone().unwrap_or_else(|| format!("{} {location}", args.scenario)),
        x_title: args.x_title.clone(),
        teaches: variants.first().map_or_default(|it| format!("{} {}", it.scenario.question, it.scenario.teaches)),
        keys: args.set.iter().map(|it| it.key().to_owned()).collect(),
        figures: args.figures.clone(),
        plot: match args.plot {
            PlotArg::Median => Plot::Medians,
            PlotArg::Cdf => Plot::Distributions,
            PlotArg::Time => Plot::OverTime,
        },
        runs: Vec::new(),
    };
    let count = variants.len() * usize::from(args.repeat);
    print_line!("{}: {count} runs", sweep.title);
    // The values take turns, so that a machine whose speed changes affects all of them alike.
    for round in 0..args.repeat {
        let seed = args.seed.wrapping_add(round.into());
        for (variant, number) in variants.iter().zip(1..) {
            let scenario = variant_file(number);
            report_file::write(&scenario, &variant.text)?;
            let name = format!("variant-{number}-seed-{seed}.html");
            let run_args = RunArgs::quiet(&scenario, args.engine, seed, folder.join(&name), &args.bug);
            let mut timeline = run::once(&run_args, &mut stop).await?;
            retitle(&folder.join(&name), &args.scenario, &variant.settings)?;
            accept_baseline(&mut timeline, &args.set, variant);
            let report = Path::new(folder.file_name().unwrap_or_default()).join(name);
            let finished = SweepRun {
                values: variant.values.clone(),
                seed,
                verdict: timeline.verdict,
                measurements: timeline.measurements,
                expectations: timeline.expectations,
                warnings: [run::warnings(&variant.scenario), timeline.warnings].concat(),
                report: report.display().to_string(),
            };
            print_line!("{}/{count}  {}", sweep.runs.len() + 1, sweep.describe(&finished));
            for missed in finished.expectations.iter().filter(|it| !it.met) {
                print_line!("  {}", missed.line());
            }
            // Each warning is printed only once here. The final results say how many runs had it.
            let is_new = |it: &&String| sweep.runs.iter().all(|run| !run.warnings.contains(it));
            for warning in finished.warnings.iter().filter(is_new) {
                print_line!("  warning: {warning}");
            }
            sweep.runs.push(finished);
            // After each run, so that an interrupted sweep keeps its results.
            report_file::write(&csv, &sweep.csv())?;
            report_file::write(&svg, &sweep.svg())?;
            report_file::write(&page, &sweep.page())?;
        }
    }
    print_results(&sweep);
    print_line!("The results are in {}, {} and {}.", page.display(), csv.display(), svg.display());
    Ok(exit_code(&sweep).into())
}

/// Names the report of a run by its values, in place of the file of its variant.
fn retitle(report: &Path, scenario: &str, settings: &str) -> anyhow::Result<()> {
    let settings = Some(settings).filter(|it| !it.is_empty());
    let page = fs::read_to_string(report).ok();
    let page = page.and_then(|page| zonemq_report::with_settings(&page, scenario, settings));
    let page = page.with_context(|| format!("{} cannot be read", report.display()))?;
    report_file::write(report, &page)
}

fn print_results(sweep: &Sweep) {
    for medians in [sweep.table()].into_iter().chain(sweep.tables_of_parts().into_iter().map(|(_, it)| it)) {
        // One word in each line keeps the table narrow.
        let mut table = table::with_header(medians.header.iter().map(|it| it.replace(' ', "\n")));
        print_line!("{}\n", table.add_rows(medians.rows));
    }
    for warning in sweep.warnings() {
        print_line!("warning: {warning}");
    }
    print_line!("{}", sweep.verdicts());
}

fn check_plot(args: &SweepArgs) -> Result<(), Failure> {
    let has_series = |key: &String| series_keys().any(|it| it == key);
    if matches!(args.plot, PlotArg::Time) && !args.figures.is_empty() && !args.figures.iter().any(has_series) {
        let keys = series_keys().collect::<Vec<_>>().join(", ");
        return Err(Failure::Usage(format!("--plot time needs one of the figures {keys}")));
    }
    Ok(())
}

fn exit_code(sweep: &Sweep) -> u8 {
    let worst = sweep.runs.iter().map(|run| &run.verdict).max_by_key(|verdict| match verdict {
        Verdict::Pass | Verdict::NotJudged => 0,
        Verdict::Unknown { .. } => 1,
        Verdict::Violation { .. } => 2,
    });
    let has_missed = sweep.runs.iter().any(|run| !run.missed().is_empty());
    match worst.map_or(0, Verdict::exit_code) {
        0 if has_missed => EXPECTATION_MISSED,
        code => code,
    }
}

/// Accepts a run whose fault hit nothing because the sweep set `lasts=0`: that run is the experiment's baseline.
fn accept_baseline(run: &mut Timeline, set: &[Variation], variant: &Variant) {
    let is_zero = |value: &str| !value.contains(|it| matches!(it, '1'..='9'));
    if set.iter().zip(&variant.values).any(|(it, value)| it.key().contains("lasts") && is_zero(value)) {
        run.warnings.retain(|it| !it.ends_with(NO_DURATION));
        if matches!(&run.verdict, Verdict::Unknown { reason, .. } if reason.ends_with(NO_DURATION)) {
            run.verdict = Verdict::Pass;
        }
    }
}

/// Checks all variants before the first one runs.
fn variants(args: &SweepArgs) -> Result<Vec<Variant>, Failure> {
    let counts = args.set.iter().map(Variation::count);
    let runs = counts.fold(args.repeat.into(), usize::saturating_mul);
    if runs > MAX_RUNS {
        return Err(Failure::Usage(format!(
            "a sweep has at most {MAX_RUNS} runs, and this one has {runs}: use fewer values or repeats"
        )));
    }
    let (mut text, original) = run::load(&args.scenario)?;
    // The time limits of these checks suit only the values that a bundled scenario has itself.
    if !args.set.is_empty() && run::is_bundled(&args.scenario) {
        for check in ["progress", "backpressure"] {
            text = text.replace(&format!("{check} = true"), &format!("{check} = false"));
        }
    }
    if text.len().saturating_mul(runs / usize::from(args.repeat)) > MAX_VARIANTS_BYTES {
        return Err(Failure::Usage(format!(
            "the scenarios of a sweep have at most {} MiB in all: use fewer values, or a shorter file",
            MAX_VARIANTS_BYTES >> 20
        )));
    }
    let variants = zonemq_scenario::variants(&text, &args.set).map_err(Failure::usage)?;
    for Variant { scenario, .. } in &variants {
        run::check_possible(scenario, args.engine)?;
    }
    let added = variants.iter().flat_map(|it| names(&it.scenario));
    let known: BTreeSet<String> = names(&original).collect();
    for name in added.filter(|it| !known.contains(it)).collect::<BTreeSet<_>>() {
        print_error!("warning: --set adds the {name}, which {} does not have: check its spelling", args.scenario);
    }
    Ok(variants)
}

/// The subscribers and tenants of a scenario, in words.
fn names(scenario: &Scenario) -> impl Iterator<Item = String> {
    let jobs = scenario.workload.jobs.iter();
    let queues = jobs.clone().filter(|it| it.has_topic).flat_map(|it| &it.queues);
    let tenants = jobs.flat_map(|it| &it.sources).filter_map(|it| it.tenant.as_ref());
    let subscribers = queues.map(|it| format!("subscriber {}", it.name.trim_end_matches(".fifo")));
    subscribers.chain(tenants.map(|it| format!("tenant {it}")))
}
