//! Options of `zonemq run`.

use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};
use zonemq_bug_injection::Bug;

use crate::failure::Failure;
use crate::options::{DurationArg, queue_groups};

pub(crate) const DEFAULT_SEED: u64 = 1;

/// Options of `zonemq run`.
#[derive(Args, Clone, Debug)]
#[command(
    after_help = "Exit codes: 0 if all guarantees were kept, 1 if one was broken, 2 if the run does not show it, 3 if nothing was judged, 4 if an expectation was missed"
)]
pub(crate) struct RunArgs {
    /// Bundled scenario such as `leader-kill`, a kind of fault such as `kind:pause`, or a file that ends in .toml
    /// [default: list the bundled scenarios]
    pub(crate) scenario: Option<String>,
    /// Run real processes, or the simulator, which has more faults and repeats a run by its seed
    #[arg(long, value_enum, default_value_t = Engine::Real)]
    pub(crate) engine: Engine,
    /// Seed of all random choices [default: 1]. With real processes, the same seed has the same faults, but runs
    /// differ in detail
    #[arg(long)]
    pub(crate) seed: Option<u64>,
    /// Let clients work for this time, for example `10s`, instead of the time in the scenario
    #[arg(long, value_name = "TIME")]
    duration: Option<DurationArg>,
    /// The same as a number of seconds
    #[arg(long, conflicts_with = "duration")]
    seconds: Option<f64>,
    /// Write a report for the browser to this file
    #[arg(long, value_name = "FILE")]
    pub(crate) report: Option<PathBuf>,
    /// Write the requests of clients and their results to this file, for `zonemq check`
    #[arg(long, value_name = "FILE")]
    pub(crate) history: Option<PathBuf>,
    /// Print the text of the scenario instead of running it, as a start for your own
    #[arg(long, requires = "scenario")]
    pub(crate) print: bool,
    /// Print the verdict and the figures as JSON
    #[arg(long)]
    pub(crate) json: bool,
    /// Use the running cluster in this folder, with separate queues, and undo all faults at the end [default: a
    /// temporary cluster]
    #[arg(long, value_name = "FOLDER")]
    pub(crate) data: Option<PathBuf>,
    /// Divide the queues among this many Raft groups. Targets such as `leader`, and the report, then refer to the
    /// cluster's own group
    #[arg(long, value_name = "COUNT", value_parser = queue_groups(), conflicts_with = "data")]
    pub(crate) queue_groups: Option<u32>,
    #[command(flatten)]
    pub(crate) bug: PlantArgs,
}

/// A bug in the simulated nodes.
#[derive(Args, Clone, Debug)]
pub(crate) struct PlantArgs {
    /// Inject a bug such as `sync-skipped` into the nodes of the simulator. `zonemq-sim bugs --help` lists them
    #[arg(long, value_name = "BUG", value_parser = bug)]
    pub(super) plant: Option<Bug>,
}

fn bug(name: &str) -> Result<Bug, &'static str> {
    Bug::named(name).ok_or("there is no bug with this name: `zonemq-sim bugs --help` lists them")
}

impl PlantArgs {
    /// Fails if there is a bug, and the engine cannot inject it.
    pub(crate) fn check(&self, engine: Engine) -> Result<(), Failure> {
        if self.plant.is_some() && engine == Engine::Real {
            return Err(Failure::usage("the real server contains no bugs to inject: add --engine sim"));
        }
        Ok(())
    }
}

impl RunArgs {
    /// Options for a run on a temporary cluster that prints no progress.
    pub(crate) fn quiet(scenario: &Path, engine: Engine, seed: u64, report: PathBuf, bug: &PlantArgs) -> RunArgs {
        RunArgs {
            scenario: Some(scenario.display().to_string()),
            engine,
            seed: Some(seed),
            duration: None,
            seconds: None,
            report: Some(report),
            history: None,
            print: false,
            json: true,
            data: None,
            queue_groups: None,
            bug: bug.clone(),
        }
    }

    pub(super) fn seed(&self) -> u64 {
        self.seed.unwrap_or(DEFAULT_SEED)
    }

    /// The time for which clients work, if an option sets it.
    pub(super) fn seconds(&self) -> Option<f64> {
        self.duration.map(|it| it.0.as_secs_f64()).or(self.seconds)
    }

    pub(super) fn name(&self) -> &str {
        self.scenario.as_deref().unwrap_or_default()
    }

    /// Whether this is a failure that the simulator saved.
    pub(super) fn is_failure(&self) -> bool {
        self.name().ends_with(".failure.toml")
    }
}

/// Where a scenario runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Engine {
    /// Processes on this machine
    Real,
    /// The program `zonemq-sim`
    Sim,
}
