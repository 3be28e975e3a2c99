//! Measures the time and the memory of a small and a large backup, and how much one reduces the throughput of sends.

use std::path::Path;
use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use clap::Args;
use zonemq_tests::binary;
use zonemq_tests::cluster::TestCluster;

use super::cases::{SEND_64, Scale, compared_with_reference};
use super::consoles::sends_per_second;
use super::rounds::median;
use crate::report::{Report, mib};
use crate::store::footprint::{of_each_node, peak_bytes_of};
use crate::store::load::Load;

const BODY_BYTES: usize = 10_000;
const MESSAGES_PER_MEGABYTE: u64 = 100;
const SAMPLE_PAUSE: Duration = Duration::from_millis(20);

#[derive(Args, Clone, Debug)]
pub struct BackupsArgs {
    /// Message bodies in the small backup. The large one has ten times as much
    #[arg(long, default_value_t = 200, value_name = "MEGABYTES")]
    pub size: u64,
    /// Rounds of sends, each with and without a backup; the result is the median
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..))]
    pub rounds: u32,
}

/// Backs up an idle cluster at both sizes, and then sends to it.
pub async fn run(args: &BackupsArgs, report: &mut Report) -> anyhow::Result<()> {
    let cluster = TestCluster::start();
    let load = Load::create(&cluster, "backlog", BODY_BYTES, &[]).await;
    let mut measured = Vec::new();
    for (size, added) in [(args.size, args.size), (10 * args.size, 9 * args.size)] {
        load.fill(added * MESSAGES_PER_MEGABYTE).await;
        cluster.caught_up().await;
        let before = of_each_node(&cluster);
        let (seconds, command) = measure(&cluster).await?;
        let after = of_each_node(&cluster);
        let grown = before.iter().zip(&after).map(|(one, other)| other.peak_bytes.saturating_sub(one.peak_bytes));
        report.note(&format!("backup of {size} MB"), format!("{seconds:.2} s"));
        report.note("  peak memory of the command", format!("{command:.0} MiB"));
        report.at_most("  growth of a node's peak memory", 32.0, mib(grown.max().unwrap_or(0)), "MiB");
        measured.push([seconds, command]);
    }
    let ratio = |at: usize| measured[1][at] / measured[0][at];
    report.at_most("time of the large backup to the small one", 15.0, ratio(0), "times");
    report.at_most("memory of the large backup to the small one", 1.5, ratio(1), "times");
    let share = share_of_sends(&cluster, args.rounds).await?;
    report.figure("sends during a backup, to those without", "at least 0.7", format!("{share:.2}"), share >= 0.7);
    Ok(())
}

fn begin(cluster: &TestCluster, folder: &Path) -> anyhow::Result<Child> {
    let mut command = binary::command();
    command.arg("backup").arg(folder.join("file")).arg("--data").arg(cluster.data());
    Ok(command.stdout(Stdio::null()).stderr(Stdio::null()).spawn()?)
}

/// The seconds of a whole backup, and the peak memory of its command in MiB.
async fn measure(cluster: &TestCluster) -> anyhow::Result<(f64, f64)> {
    let folder = tempfile::tempdir()?;
    let started = Instant::now();
    let mut peak = 0;
    let mut backup = begin(cluster, folder.path())?;
    loop {
        peak = peak_bytes_of(backup.id()).unwrap_or(peak);
        if let Some(status) = backup.try_wait()? {
            ensure!(status.success(), "the backup has failed");
            return Ok((started.elapsed().as_secs_f64(), mib(peak)));
        }
        tokio::time::sleep(SAMPLE_PAUSE).await;
    }
}

/// The order alternates between rounds, so that a change in the speed of the machine affects both alike.
async fn share_of_sends(cluster: &TestCluster, rounds: u32) -> anyhow::Result<f64> {
    let cases = compared_with_reference(&Scale { run: Duration::from_secs(4), ..Scale::full() });
    let case = cases.iter().find(|case| case.name == SEND_64).context("the case is in the set")?;
    let mut shares = Vec::new();
    let mut runs = 0;
    for round in 0..rounds {
        let mut rates = [0.0; 2];
        for is_backed_up in [round % 2 == 0, round % 2 == 1] {
            let folder = tempfile::tempdir()?;
            let backup = is_backed_up.then(|| begin(cluster, folder.path())).transpose()?;
            runs += 1;
            let rate = sends_per_second(cluster, case, 1, runs).await;
            if let Some(mut backup) = backup {
                let has_ended = backup.try_wait()?.is_some();
                backup.kill()?;
                backup.wait()?;
                ensure!(!has_ended, "the backup has ended before the sends");
            }
            rates[usize::from(is_backed_up)] = rate?;
        }
        shares.push(rates[1] / rates[0]);
    }
    median(&shares).context("there is a round")
}
