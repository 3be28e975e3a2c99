//! Stops, kills, resumes and restarts the node processes of the local cluster.

use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, anyhow};
use nix::sys::signal::Signal;
use tokio::process::{Child, Command};
use tokio::task::JoinSet;
use zonemq_admin::prediction::names;
use zonemq_faults::Fault;

use crate::failure::Failure;
use crate::http;
use crate::local::cluster::{Cluster, DataFolder, LocalNode};
use crate::local::launch::{self, Lifetime};

/// How long to wait for a killed process to end. That takes milliseconds, unless it is in a slow disk operation.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);
/// A node responds to `/admin/status` only after it has read its log.
const START_TIMEOUT: Duration = Duration::from_secs(30);
/// A resumed process may need to catch up on a busy machine.
const RESUME_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(15);

/// The node processes of a local cluster.
#[derive(Clone, Debug)]
pub(crate) struct Processes {
    pub(crate) folder: DataFolder,
    pub(crate) cluster: Cluster,
}

impl Processes {
    pub(crate) fn nodes(&self, ids: &[u64]) -> Vec<LocalNode> {
        let nodes = self.cluster.nodes.iter();
        nodes.filter(|node| ids.contains(&node.id)).cloned().collect()
    }

    /// Kills processes, and waits until they have ended.
    pub(crate) async fn kill(&self, ids: &[u64]) -> Result<(), Failure> {
        self.signal(ids, Signal::SIGKILL)?;
        let nodes = self.nodes(ids);
        if !launch::wait_until_gone(&self.folder, &nodes, STOP_TIMEOUT).await? {
            return Err(anyhow!("{} could not be killed", names(ids)).into());
        }
        Ok(())
    }

    /// Sends a signal to the running processes of these nodes; fails if there is none.
    pub(crate) fn signal(&self, ids: &[u64], signal: Signal) -> Result<(), Failure> {
        let nodes = self.nodes(ids);
        let living = self.folder.living(&nodes)?;
        if living.is_empty() {
            return Err(anyhow!("{} is not running: start it with `zonemq fault restart`", names(ids)).into());
        }
        for (_, pid) in living {
            launch::signal(pid, signal)?;
        }
        Ok(())
    }

    /// Restarts nodes with these faults, and waits until they respond.
    pub(crate) async fn restart(&self, ids: &[u64], faults: &[Fault]) -> Result<(), Failure> {
        let nodes = self.nodes(ids);
        launch::stop(&self.folder, &nodes).await?;
        self.start(&nodes, faults).await
    }

    /// Starts those of these nodes that are not running, with these faults. Returns their number.
    pub(crate) async fn start_dead(&self, nodes: &[LocalNode], faults: &[Fault]) -> Result<usize, Failure> {
        let mut dead = Vec::new();
        for node in nodes {
            if self.folder.node_pid(node)?.is_none() {
                dead.push(node.clone());
            }
        }
        self.start(&dead, faults).await?;
        Ok(dead.len())
    }

    /// Waits until resumed nodes respond. Returns whether all did in time.
    pub(crate) async fn wait_for_answers(&self, ids: &[u64]) -> bool {
        let nodes = self.nodes(ids);
        let polls: JoinSet<()> = nodes.iter().map(Self::wait_for_status).collect();
        let all = tokio::time::timeout(RESUME_TIMEOUT, polls.join_all());
        all.await.is_ok()
    }

    /// Resolves when the node responds.
    fn wait_for_status(node: &LocalNode) -> impl Future<Output = ()> + use<> {
        let api = node.api;
        async move {
            let client = http::Client::default();
            while client.status(api).await.is_err() {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        }
    }

    /// Starts these nodes with these faults, and waits until they respond.
    pub(crate) async fn start(&self, nodes: &[LocalNode], faults: &[Fault]) -> Result<(), Failure> {
        let lifetime = Lifetime::in_running(&self.folder)?;
        let mut started = Vec::new();
        for node in nodes {
            let child = launch::start(&self.folder, &self.cluster, node, lifetime, faults)?;
            started.push((node, child));
        }
        for (node, child) in &mut started {
            self.wait_for_answer(node, child).await?;
        }
        Ok(())
    }

    async fn wait_for_answer(&self, node: &LocalNode, child: &mut Child) -> Result<(), Failure> {
        let log = launch::log_file(&self.folder, node);
        tokio::select! {
            () = Self::wait_for_status(node) => Ok(()),
            ended = child.wait() => {
                let status = ended.context("cannot wait for the process")?;
                Err(anyhow!(
                    "{} ended immediately ({status}); its log is {}", node.name(), log.display()
                ).into())
            }
            () = tokio::time::sleep(START_TIMEOUT) => Err(anyhow!(
                "{} is running, but does not respond; its log is {}", node.name(), log.display()
            ).into()),
        }
    }

    /// Starts a process that undoes the fault when its time is over. A stopped node cannot do that itself.
    pub(crate) fn undo_when_expired(&self, number: u64) -> anyhow::Result<()> {
        let program = std::env::current_exe().context("cannot find the zonemq program")?;
        Command::new(program)
            .args(["fault", "undo", &number.to_string(), "--when-due", "--no-watch"])
            .arg("--data")
            .arg(self.folder.path())
            .env_remove("ZONEMQ_ENDPOINT")
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            // Ctrl-C in the terminal must not reach it.
            .process_group(0)
            .spawn()
            .context("cannot start the process that undoes the fault")?;
        Ok(())
    }
}
