//! Compares zonemq with other brokers on the same machine, under the same load: `scripts/bench-peers`.
//!
//! [`rabbitmq`], [`nats`] and [`zonemq`] each start three nodes and run a [`load`], and [`servers`] ensures that no
//! process outlives this program. [`rounds`] measures the brokers in turn, [`record`] computes ratios, and [`table`]
//! prints them. [`bad_day`] measures failures and a long backlog instead.
//!
//! Exit codes: 0 zonemq is faster than all brokers with the same durability, 1 it is not, 101 the benchmark itself
//! failed, 130 and 143 it was interrupted.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::Parser;
use tokio::signal::unix::{SignalKind, signal};
use zonemq_checks::speed::BODY_BYTES;
use zonemq_checks::speed::machine::Machine;
use zonemq_checks::speed::rounds::RecordArgs;
use zonemq_tests::binary;

mod bad_day;
mod load;
mod nats;
mod rabbitmq;
mod record;
mod rounds;
mod servers;
mod table;
mod zonemq;

use rabbitmq::Installation;
use record::{Record, rows};
use rounds::{Brokers, Scale};

/// Compares zonemq with RabbitMQ and NATS, with three nodes each, the same bodies and the same concurrency.
///
/// `ZONEMQ_BIN` names the program under test.
#[derive(Debug, Parser)]
#[command(name = "bench-peers")]
#[expect(clippy::struct_excessive_bools, reason = "independent options")]
struct Cli {
    #[command(flatten)]
    output: RecordArgs,
    /// The folder into which Debian's packages were unpacked
    #[arg(long, value_name = "FOLDER")]
    tools: PathBuf,
    /// Only check that the benchmark runs: one short round, which ignores the targets
    #[arg(long, conflicts_with_all = ["rounds", "seconds"])]
    quick: bool,
    /// How often each broker is measured; the result is the median
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=100))]
    rounds: u32,
    /// The duration of each measurement
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u64).range(1..=600))]
    seconds: u64,
    /// Messages in flight; each value is a separate load
    #[arg(long, value_delimiter = ',', value_parser = some, default_values_t = [4, 64, 256])]
    in_flight: Vec<usize>,
    /// Let half of the clients receive and acknowledge, and count these messages. Senders keep the backlog at 1,000
    #[arg(long)]
    receive: bool,
    /// Send this many messages per second on a schedule, and compare the time from send to receiver. Implies --receive
    #[arg(long, value_name = "MESSAGES", value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    rate: Option<u32>,
    /// Messages that a sender sends before it waits for their acknowledgements
    #[arg(long, default_value_t = 1, conflicts_with_all = ["receive", "rate"], value_parser = clap::value_parser!(u8).range(1..=10))]
    batch: u8,
    /// Queues among which the clients are distributed
    #[arg(long, default_value_t = 1, value_parser = some)]
    queues: usize,
    /// Instead of rates: the pause when the leader is killed, in each round, and memory and restart time with a million
    /// waiting messages
    #[arg(long, conflicts_with_all = ["seconds", "in_flight", "receive", "rate", "batch", "queues"])]
    bad_day: bool,
    /// Send to the leader of zonemq instead of its regional address
    #[arg(long, conflicts_with = "bad_day")]
    at_leader: bool,
    /// An environment with `rabbitmq-server` of conda-forge [default: the RabbitMQ of Debian sid]
    #[arg(long, value_name = "FOLDER")]
    rabbitmq: Option<PathBuf>,
    /// A nats-server of version 2.10 or later [default: that of Debian sid]
    #[arg(long, value_name = "PROGRAM")]
    nats: Option<PathBuf>,
    /// Connections that the clients of RabbitMQ share; 4 is its fastest [default: one for each client]
    #[arg(long, value_parser = some)]
    rabbitmq_connections: Option<usize>,
    /// Connections that the clients of NATS share; 1 is its fastest [default: one for each client]
    #[arg(long, value_parser = some)]
    nats_connections: Option<usize>,
}

/// Parses a number of clients or connections, which must not be zero.
fn some(word: &str) -> Result<usize, String> {
    match word.parse() {
        Ok(number @ 1..=1000) => Ok(number),
        _ => Err("a number from 1 to 1000".to_owned()),
    }
}

impl Cli {
    fn scale(&self) -> Scale {
        let (rounds, warm_up, run) = if self.quick {
            (1, Duration::from_millis(300), Duration::from_secs(1))
        } else {
            let run = Duration::from_secs(self.seconds);
            (self.rounds, Duration::from_secs(1), run)
        };
        Scale {
            rounds,
            warm_up,
            run,
            in_flight: self.in_flight.clone(),
            receive: self.receive || self.rate.is_some(),
            batch: self.batch.into(),
            rate: self.rate,
            queues: self.queues,
            body_bytes: BODY_BYTES,
            at_leader: self.at_leader,
            rabbitmq_connections: self.rabbitmq_connections,
            nats_connections: self.nats_connections,
        }
    }
}

fn main() -> ExitCode {
    let cli = Cli::parse();
    run(&cli).unwrap_or_else(|error| {
        eprintln!("bench-peers: {error:#}");
        // Exit code 1 is reserved for the verdict.
        ExitCode::from(101)
    })
}

fn run(cli: &Cli) -> anyhow::Result<ExitCode> {
    // Fails early if the program is missing.
    binary::path();
    // The clients of other brokers get one thread, like those of zonemq.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        let mut terminate = signal(SignalKind::terminate())?;
        let mut hang_up = signal(SignalKind::hangup())?;
        // An interrupt drops the clusters, which stops their processes and removes their files.
        let is_ahead = tokio::select! {
            is_ahead = measure(cli) => is_ahead?,
            _ = tokio::signal::ctrl_c() => return Ok(ExitCode::from(130)),
            _ = terminate.recv() => return Ok(ExitCode::from(143)),
            _ = hang_up.recv() => return Ok(ExitCode::from(129)),
        };
        if cli.quick {
            println!("These results are not meaningful: the run was short.");
            return Ok(ExitCode::SUCCESS);
        }
        Ok(ExitCode::from(u8::from(!is_ahead)))
    })
}

/// Measures, saves and prints the results. Returns whether they meet the targets, of which the bad day has none.
async fn measure(cli: &Cli) -> anyhow::Result<bool> {
    let folder = cli.output.data_folder()?;
    // Some servers change their working directory.
    let tools = std::path::absolute(&cli.tools)?;
    let machine = Machine::this(folder.path());
    let scale = cli.scale();
    let nats = cli.nats.clone().unwrap_or_else(|| tools.join("usr/sbin/nats-server"));
    let rabbitmq = match &cli.rabbitmq {
        Some(prefix) => Installation::of_conda(&std::path::absolute(prefix)?),
        None => Installation::of_debian(&tools)?,
    };
    let brokers = Brokers::start(&scale, &rabbitmq, &nats, &cli.output.revision, folder.path()).await?;
    if cli.bad_day {
        let messages = if cli.quick { 10_000 } else { 1_000_000 };
        let days = brokers.bad_days(scale.rounds, messages).await?;
        cli.output.save(&days, &bad_day::render(&days))?;
        return Ok(true);
    }
    let runs = brokers.run(&scale).await?;
    let record = Record {
        revision: cli.output.revision.clone(),
        machine,
        rows: rows(brokers.subjects.len(), &scale, &runs),
        subjects: brokers.subjects.clone(),
        scale,
        runs,
    };
    cli.output.save(&record, &table::render(&record))?;
    Ok(record.is_ahead())
}
