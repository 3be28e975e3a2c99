//! The node processes that `zonemq up` has started.

use std::process::ExitStatus;

use anyhow::Context;
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::local::cluster::{Cluster, DataFolder, LocalNode};
use crate::local::launch::{self, Lifetime};
use crate::local::router;

#[derive(Debug)]
pub(crate) struct Children {
    processes: JoinSet<(LocalNode, std::io::Result<ExitStatus>)>,
    /// Processes that are still running are killed when this is dropped.
    keep_running: watch::Sender<()>,
}

impl Children {
    /// Starts all nodes of a cluster.
    pub(crate) fn start(folder: &DataFolder, cluster: &Cluster, lifetime: Lifetime) -> anyhow::Result<Children> {
        let (keep_running, _) = watch::channel(());
        let mut processes = JoinSet::new();
        for node in &cluster.nodes {
            let mut child = launch::start(folder, cluster, node, lifetime, &[])?;
            let node = node.clone();
            let mut kill_signal = keep_running.subscribe();
            processes.spawn(async move {
                let ended = tokio::select! {
                    ended = child.wait() => ended,
                    _ = kill_signal.changed() => match child.start_kill() {
                        Ok(()) => child.wait().await,
                        Err(error) => Err(error),
                    },
                };
                (node, ended)
            });
        }
        Ok(Children { processes, keep_running })
    }

    /// Waits until another process ends; `None` if all have ended.
    pub(crate) async fn next_ended(&mut self) -> anyhow::Result<Option<(LocalNode, ExitStatus)>> {
        let Some(ended) = self.processes.join_next().await else {
            return Ok(None);
        };
        let (node, status) = ended.context("cannot wait for a node")?;
        Ok(Some((node, status.context("cannot wait for a node")?)))
    }

    /// Stops all nodes, and kills those that are too early in their start to handle a signal. Afterwards none of them
    /// writes anything.
    pub(crate) async fn give_up(self, folder: &DataFolder, cluster: &Cluster) -> anyhow::Result<()> {
        launch::stop(folder, &cluster.nodes).await?;
        router::stop(folder).await?;
        drop(self.keep_running);
        self.processes.join_all().await;
        Ok(())
    }
}
