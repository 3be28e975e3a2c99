//! The command line of the benchmarks and long checks.
//!
//! Exit codes: 0 all targets were met, 1 a target was missed, 2 the check cannot run on this machine, 101 the check
//! itself failed, 130 and 143 it was interrupted.

use std::os::unix::process::CommandExt;
use std::process::{Command, ExitCode};

use clap::{Parser, Subcommand};
use tokio::signal::unix::{SignalKind, signal};
use zonemq_checks::reference_server;
use zonemq_checks::report::Report;
use zonemq_checks::speed::{backups, command, consoles, elections, failovers, stalls, test_suites};
use zonemq_checks::store::{backlog, full_disk, memory, pauses, restart, soak};
use zonemq_checks::upgrade::rolling;

/// Measures real clusters, and compares each result with its target.
///
/// `ZONEMQ_BIN` names the program under test. The default is the `zonemq` in the folder of this program.
#[derive(Debug, Parser)]
enum Cli {
    /// Throughput, latency and CPU time in comparison with the reference server
    Bench(command::BenchArgs),
    /// Checks of speed that take minutes
    #[command(subcommand)]
    Speed(SpeedCheck),
    /// Checks of memory, restarts and full disks
    #[command(subcommand)]
    Store(StoreCheck),
    /// Upgrades from earlier releases, which `scripts/earlier-release` builds
    #[command(subcommand)]
    Upgrade(UpgradeCheck),
    /// One node of the reference server, as `bench` starts it
    ReferenceServer(reference_server::NodeArgs),
}

#[derive(Debug, Subcommand)]
enum SpeedCheck {
    /// How long sends pause when the leader dies
    Failovers(failovers::FailoversArgs),
    /// Unnecessary elections under full load
    Elections(elections::ElectionsArgs),
    /// How long sends pause with millions of messages or message groups, or with many queues
    Stalls(stalls::StallsArgs),
    /// How much open consoles slow down senders
    Consoles(consoles::ConsolesArgs),
    /// Time and memory of a small and a large backup, and the throughput of sends during one
    Backups(backups::BackupsArgs),
    /// What the tests of an application wait for, and the CPU time of an idle cluster
    TestSuites(test_suites::TestSuitesArgs),
}

#[derive(Debug, Subcommand)]
enum UpgradeCheck {
    /// Upgrades one node at a time, under load
    Rolling(rolling::RollingArgs),
}

#[derive(Debug, Subcommand)]
enum StoreCheck {
    /// Memory of each node at a large backlog
    Memory(memory::MemoryArgs),
    /// Memory, disk and the drain's rate at a backlog far larger than memory
    Backlog(backlog::BacklogArgs),
    /// Time until killed nodes serve again with a large backlog
    Restart(restart::RestartArgs),
    /// Sends beside checkpoints and compactions against sends without
    Pauses(pauses::PausesArgs),
    /// Full disks under load, then space again; needs root or user namespaces
    FullDisk(full_disk::FullDiskArgs),
    /// Random sends, receives and deletes at a large backlog, with kills
    Soak(soak::SoakArgs),
}

/// Set in a process that was started in its own namespaces.
const UNSHARED: &str = "ZONEMQ_STORE_CHECKS_UNSHARED";

fn main() -> anyhow::Result<ExitCode> {
    let cli = Cli::parse();
    if let Cli::ReferenceServer(args) = &cli {
        return reference_server::run(args).map(|()| ExitCode::SUCCESS);
    }
    if matches!(cli, Cli::Store(StoreCheck::FullDisk(_))) && !full_disk::can_mount() {
        if std::env::var_os(UNSHARED).is_none() {
            // `exec` returns only if it fails.
            let error = Command::new("unshare")
                .args(["--user", "--map-root-user", "--mount"])
                .arg(std::env::current_exe()?)
                .args(std::env::args_os().skip(1))
                .env(UNSHARED, "1")
                .exec();
            eprintln!("unshare cannot be started: {error}");
        }
        eprintln!("No tmpfs can be mounted here, neither as this user nor in a user namespace.");
        return Ok(ExitCode::from(2));
    }
    tokio::runtime::Runtime::new()?.block_on(async {
        let mut terminate = signal(SignalKind::terminate())?;
        // An interrupt drops the check, which stops its processes and removes its files.
        Ok(ExitCode::from(tokio::select! {
            passed = Box::pin(run(&cli)) => u8::from(!passed?),
            _ = tokio::signal::ctrl_c() => 130,
            _ = terminate.recv() => 143,
        }))
    })
}

/// Runs a check, and returns whether all targets were met.
async fn run(cli: &Cli) -> anyhow::Result<bool> {
    if let Cli::Bench(args) = cli {
        return command::run(args).await;
    }
    let report = &mut Report::begin(&format!("{cli:?}"));
    match cli {
        Cli::Speed(SpeedCheck::Failovers(args)) => failovers::run(args, report).await,
        Cli::Speed(SpeedCheck::Elections(args)) => elections::run(args, report).await,
        Cli::Speed(SpeedCheck::Stalls(args)) => stalls::run(args, report).await,
        Cli::Speed(SpeedCheck::Consoles(args)) => consoles::run(args, report).await?,
        Cli::Speed(SpeedCheck::Backups(args)) => backups::run(args, report).await?,
        Cli::Speed(SpeedCheck::TestSuites(args)) => test_suites::run(args, report).await?,
        Cli::Store(StoreCheck::Memory(args)) => memory::run(args, report).await,
        Cli::Store(StoreCheck::Backlog(args)) => backlog::run(args, report).await,
        Cli::Store(StoreCheck::Restart(args)) => restart::run(args, report).await,
        Cli::Store(StoreCheck::Pauses(args)) => pauses::run(args, report).await,
        Cli::Store(StoreCheck::FullDisk(args)) => full_disk::run(args, report).await?,
        Cli::Store(StoreCheck::Soak(args)) => soak::run(args, report).await,
        Cli::Upgrade(UpgradeCheck::Rolling(args)) => rolling::run(args, report).await?,
        Cli::Bench(_) | Cli::ReferenceServer(_) => unreachable!("these have no report"),
    }
    Ok(report.end())
}
