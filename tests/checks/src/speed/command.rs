//! The command `bench`: runs the benchmark, and writes and prints its record.

use std::path::PathBuf;
use std::time::Duration;

use super::cases::Scale;
use super::figures::figures;
use super::machine::Machine;
use super::record::Record;
use super::rounds::RecordArgs;
use crate::speed::{self, table};

/// Options of the benchmark.
#[derive(Debug, clap::Args)]
pub struct BenchArgs {
    #[command(flatten)]
    output: RecordArgs,
    /// A record to compare with
    #[arg(long, value_name = "FILE")]
    before: Option<PathBuf>,
    /// Only check that the benchmark runs. This takes a few seconds, and ignores the targets
    #[arg(long, conflicts_with_all = ["rounds", "seconds", "long_backlog"])]
    quick: bool,
    /// How often each case is measured; the result is the median [default: 3]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=100))]
    rounds: Option<u32>,
    /// The duration of each measurement [default: 3]
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=600))]
    seconds: Option<u64>,
    /// Messages in the long backlog [default: 1000000]
    #[arg(long, value_name = "MESSAGES", value_parser = clap::value_parser!(u64).range(1..=10_000_000))]
    long_backlog: Option<u64>,
}

impl BenchArgs {
    fn scale(&self) -> Scale {
        if self.quick {
            return Scale::quick();
        }
        let full = Scale::full();
        Scale {
            rounds: self.rounds.unwrap_or(full.rounds),
            run: self.seconds.map_or(full.run, Duration::from_secs),
            backlogs: (full.backlogs.0, self.long_backlog.unwrap_or(full.backlogs.1)),
            ..full
        }
    }
}

/// Runs the benchmark, and returns whether all targets were met.
pub async fn run(args: &BenchArgs) -> anyhow::Result<bool> {
    let before = args.before.as_deref().map(Record::read).transpose()?;
    let record = measure(args).await?;
    args.output.save(&record, &table::render(&record, before.as_ref()))?;
    if args.quick || record.profile != "release" {
        println!("These results are not meaningful: the run was short, or the build was not optimized.");
        return Ok(true);
    }
    Ok(record.figures.iter().all(|figure| figure.holds))
}

async fn measure(args: &BenchArgs) -> anyhow::Result<Record> {
    let folder = args.output.data_folder()?;
    let machine = Machine::this(folder.path());
    let scale = args.scale();
    let least = speed::minimum_duration(&scale).as_secs();
    eprintln!("This takes at least {least} s, and what the long queue takes to be filled.");
    let runs = speed::run(&scale, &std::env::current_exe()?, folder.path()).await?;
    Ok(Record {
        revision: args.output.revision.clone(),
        profile: if cfg!(debug_assertions) { "debug".to_owned() } else { "release".to_owned() },
        machine,
        scale,
        figures: figures(&runs),
        runs,
    })
}
