//! Starts and stops the process of the crate `ministack` for a local cluster.

use std::fs::{self, File};
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Context;
use nix::sys::signal::Signal;
use zonemq_ministack::{Launch, Python, Settings};

use super::cluster::{ANY_KEY, Cluster, DataFolder};
use super::launch::{self, Lifetime};
use super::sdk_environment::in_path;
use crate::failure::Failure;
use crate::files::{durable_file, key_file};
use crate::http;
use crate::terminal::output::print_error;

/// A process that takes longer to stop is killed.
const STOP_TIMEOUT: Duration = Duration::from_mins(15);
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

pub(crate) fn python() -> Result<Python, Failure> {
    Ok(Python::find(in_path)?)
}

/// `None` unless the cluster's options ask for MiniStack. That option is then replaced by MiniStack's address.
pub(crate) fn prepare(
    folder: &DataFolder,
    cluster: &mut Cluster,
    lifetime: Lifetime,
) -> Result<Option<Launch>, Failure> {
    if !cluster.other_services.starts_ministack() {
        return Ok(None);
    }
    let (python, files) = (python()?, folder.ministack());
    let runs_code = !cluster.other_services.other_services_on_demand;
    // Saved schedules and pipes must go on without a call.
    cluster.other_services.other_services_on_demand &= !files.has_state();
    let address = cluster.regional.unwrap_or(cluster.first_address());
    let settings = Settings {
        secret: key_file::read_file(&folder.key_file())?.bridge_secret(),
        nodes: cluster.nodes.iter().map(|it| http::url(it.api, "")).collect(),
        regional: cluster.regional.map(|it| http::url(it, "")),
        endpoint: http::url(address, ""),
        port: address.port(),
        key: ANY_KEY,
        account: cluster.service.account.clone(),
        region: cluster.service.region.clone(),
        services: cluster.other_services.other_service_names.clone(),
        runs_code,
        keeps_state: !cluster.temporary,
        is_on_demand: cluster.other_services.other_services_on_demand,
        detached_log: (lifetime == Lifetime::Detached).then(|| new_log(&files.log())).transpose()?,
        files,
    };
    let launch = Launch::prepare(&python, settings)?;
    cluster.other_services.other_services = Some(launch.address().to_string());
    cluster.other_services.other_services_bridged = true;
    Ok(Some(launch))
}

fn new_log(file: &Path) -> anyhow::Result<File> {
    // The old log may show the cause of a crash. An error means that there is no log yet.
    let _ = fs::rename(file, file.with_extension("log.old"));
    let log = durable_file::open_or_create(fs::OpenOptions::new().write(true).truncate(true), file);
    log.with_context(|| format!("{} cannot be written", file.display()))
}

pub(crate) fn is_running(folder: &DataFolder) -> anyhow::Result<bool> {
    Ok(folder.ministack_pid()?.is_some())
}

/// Stops the process of a cluster that keeps its data, if there is one. `Files::check_stop` tells whether it has saved everything.
pub(crate) async fn stop(folder: &DataFolder) -> anyhow::Result<()> {
    if let Some(process) = folder.ministack_pid()? {
        launch::signal(process, Signal::SIGTERM)?;
        launch::signal(process, Signal::SIGCONT)?;
    }
    until_ended(folder).await?;
    launch::stop_holder(&folder.ministack().lock()).await
}

/// Waits while the process saves its state, which takes longer the more data it has. Returns after [`STOP_TIMEOUT`] in any case.
pub(crate) async fn until_ended(folder: &DataFolder) -> anyhow::Result<()> {
    let began = Instant::now();
    while !launch::wait_until(PROGRESS_INTERVAL, || Ok(!is_running(folder)?)).await? && began.elapsed() < STOP_TIMEOUT {
        let seconds = began.elapsed().as_secs();
        print_error!("waiting for MiniStack to save its state and deliver its events ({seconds} s)");
    }
    Ok(())
}
