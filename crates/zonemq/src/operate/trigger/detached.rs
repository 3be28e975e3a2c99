//! The process that calls the functions of a queue file and of `MiniStack` after `zonemq up --detach` has returned.

use anyhow::Context;

use super::mappings::Mappings;
use super::running::{Triggers, local_connection};
use crate::failure::Failure;
use crate::files::{durable_file, lock};
use crate::local::bridge::Bridge;
use crate::local::cluster::DataFolder;
use crate::local::launch;
use crate::local::parent_process::removed;
use crate::options::DataArgs;
use crate::setup::queue_file::Functions;
use crate::terminal::stop_signal::StopSignal;

/// Starts the process for the functions in the folder, and waits until `zonemq down` can find it.
pub(crate) async fn start(folder: &DataFolder) -> anyhow::Result<()> {
    let log = folder.functions_log();
    let mut command = launch::in_background("functions", &log)?;
    let child = command.arg("--data").arg(folder.path()).spawn();
    let mut child = child.context("the functions cannot be started")?;
    let is_found = || Ok(folder.functions_pid()?.is_some());
    let has_started = tokio::select! {
        found = launch::wait_until(launch::STOP_TIMEOUT, is_found) => found?,
        _ = child.wait() => false,
    };
    anyhow::ensure!(has_started, "the functions did not start: their log is {}", log.display());
    Ok(())
}

/// Stops the process, if there is one.
pub(crate) async fn stop(folder: &DataFolder) -> anyhow::Result<()> {
    launch::stop_holder(&folder.functions_lock()).await
}

/// The process itself. Runs until it is stopped, or the folder is removed.
pub(crate) async fn run(args: DataArgs) -> Result<(), Failure> {
    let (folder, cluster) = DataFolder::existing(&args.data)?;
    let functions = durable_file::read_json(&folder.functions_file(), "is not valid")?;
    let functions: Functions = functions.unwrap_or_default();
    let connection = local_connection(&folder, &cluster, None)?;
    let triggers = Triggers::check(functions.mappings(), &connection).await?;
    let mut stop = StopSignal::catch().context("cannot handle signals")?;
    let file = folder.functions_lock();
    let held = lock::take(&file).with_context(|| format!("{} cannot be locked", file.display()))?;
    let _held = held.context("another process calls the functions")?;
    let running = triggers.start();
    let mappings = Mappings::follow(Bridge::of(&folder, &cluster)?, &connection, false);
    tokio::select! {
        () = stop.received() => drop(tokio::join!(running.stop_soon(), mappings.stop_soon())),
        () = removed(Some(&file)) => {}
    }
    Ok(())
}
