//! `zonemq down`: stops the local cluster, however it was started.

use std::time::Duration;

use anyhow::anyhow;
use nix::sys::signal::Signal;

use crate::failure::Failure;
use crate::local::cluster::DataFolder;
use crate::local::{copies, launch, ministack, router, stopped_nodes};
use crate::operate::trigger::detached;
use crate::options::DataArgs;
use crate::terminal::output::{print_error, print_line};

/// A supervising `up` stops its nodes first, and each can take some time.
const UP_STOP_TIMEOUT: Duration = Duration::from_secs(45);

pub(crate) async fn run(args: DataArgs) -> Result<(), Failure> {
    let folder = DataFolder::at(&args.data)?;
    let cluster = folder.load()?.ok_or_else(|| {
        Failure::Usage(format!(
            "there is no cluster in {}: name another folder with --data. Nodes whose folder was removed stop \
             by themselves within seconds",
            folder.path().display()
        ))
    })?;
    let running = folder.living(&cluster.nodes)?.len();
    let has_ministack = ministack::is_running(&folder)?;
    if let Some(up) = folder.up_pid()? {
        launch::signal(up, Signal::SIGTERM)?;
        ministack::until_ended(&folder).await?;
        if !launch::wait_until(UP_STOP_TIMEOUT, || Ok(folder.up_pid()? != Some(up))).await? {
            return Err(anyhow!("`zonemq up` (pid {up}) did not end").into());
        }
    }
    // The copies stop first, so that they can finish their messages.
    copies::stop(&folder).await?;
    detached::stop(&folder).await?;
    // MiniStack stops after the triggers, which call it, and before the nodes, which take its last events.
    ministack::stop(&folder).await?;
    stopped_nodes::forget(&folder)?;
    let killed = launch::stop(&folder, &cluster.nodes).await?;
    router::stop(&folder).await?;
    for name in &killed {
        print_error!("{name} did not stop in time and was killed");
    }
    if running == 0 {
        print_line!("No node was running.");
    } else {
        print_line!(
            "Stopped {running} of {} nodes. Their data remains in {}.",
            cluster.nodes.len(),
            folder.path().display()
        );
    }
    if has_ministack {
        folder.ministack().check_stop()?;
    }
    Ok(())
}
