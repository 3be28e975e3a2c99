//! The process that serves the regional address and supervises the application under `zonemq up --procfile`. It takes the
//! place of the router's process, so it starts, stops and is restarted as that one is.

use std::num::NonZero;
use std::path::PathBuf;

use anyhow::Context;
use clap::Args;
use zonemq_world::AnyWorld;
use zonemq_world::real::RealWorld;

use super::plan::Plan;
use super::supervisor::{Duties, Supervisor, traffic_channel};
use crate::failure::Failure;
use crate::files::lock;
use crate::local::cluster::DataFolder;
use crate::local::parent_process::{parent_ended, removed};
use crate::local::router;
use crate::local::sdk_environment::SdkEnvironment;
use crate::options::DataArgs;
use crate::terminal::stop_signal::StopSignal;

#[derive(Args, Debug)]
pub(crate) struct HostArgs {
    #[command(flatten)]
    data: DataArgs,
    /// Number of threads that serve requests
    #[arg(long, value_name = "COUNT")]
    pub(crate) threads: Option<NonZero<usize>>,
    /// Stop when no process holds the lock of this file
    #[arg(long, value_name = "FILE")]
    stop_with: Option<PathBuf>,
}

pub(crate) async fn run(args: HostArgs) -> Result<(), Failure> {
    let (folder, cluster) = DataFolder::existing(&args.data.data)?;
    let plan = Plan::load(&folder)?.context("the cluster has no Procfile")?;
    let port = cluster.regional.context("the cluster has no regional address")?.port();
    let mut stop = StopSignal::catch().context("cannot handle signals")?;
    let orphaned = parent_ended(args.stop_with);
    let file = folder.router_lock();
    let held = lock::take(&file).with_context(|| format!("{} cannot be locked", file.display()))?;
    let _held = held.context("another router is running")?;
    let (sender, traffic) = traffic_channel();
    let router =
        router::start_here(&folder, &cluster, (AnyWorld::new(RealWorld::new()), port), true, Some(sender)).await?;
    let environment = SdkEnvironment::for_command(&folder, &cluster, cluster.regional.unwrap_or(router.address()))?;
    let supervisor = Supervisor::start((&folder, &cluster), &plan, &environment, traffic, Duties::default())?;
    tokio::select! {
        () = stop.received() => {}
        () = orphaned => {}
        () = removed(Some(&file)) => {}
    }
    supervisor.stop_copies().await?;
    router.shutdown().await;
    supervisor.finish().await?;
    Ok(())
}
