//! The data folder of a local cluster: `cluster.json`, a folder for each node, and the locks of running processes.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context;
use nix::unistd::Pid;
use zonemq_keys::ClusterKey;
use zonemq_node::Setup;
use zonemq_world::{World, real::RealWorld};

use super::{Cluster, LocalNode};
use crate::failure::Failure;
use crate::files::durable_file;
use crate::files::key_file;
use crate::files::lock::{self, Held};
use crate::files::node_folder::{self, holder, is_placeholder};
use crate::options::EndpointArgs;

/// The data folder of a local cluster.
#[derive(Clone, Debug)]
pub(crate) struct DataFolder {
    path: PathBuf,
}

impl DataFolder {
    /// The folder at this path, which may not exist.
    pub(crate) fn at(path: &Path) -> Result<DataFolder, Failure> {
        // Absolute, so that nodes find it from any working directory.
        let path = std::path::absolute(path).with_context(|| format!("{} is not a valid path", path.display()))?;
        Ok(DataFolder { path })
    }

    /// Reads the cluster in this folder; fails if there is none.
    pub(crate) fn existing(path: &Path) -> Result<(DataFolder, Cluster), Failure> {
        let folder = DataFolder::at(path)?;
        match folder.load()? {
            Some(cluster) => Ok((folder, cluster)),
            None => Err(Failure::Usage(format!(
                "there is no cluster in {}: start one with `zonemq up`, or name its folder with --data or a \
                 node with --endpoint",
                folder.path.display()
            ))),
        }
    }

    /// The local cluster that the options mean, if they mean one.
    pub(crate) fn named_by(args: &EndpointArgs) -> Option<(DataFolder, Cluster)> {
        let local = DataFolder::existing(&args.data.data).ok();
        local.filter(|_| args.endpoint.is_none())
    }

    /// Creates the folder. An existing one must be empty or contain a cluster.
    pub(crate) fn prepare(&self) -> Result<(), Failure> {
        let shown = self.path.display();
        if self.path.exists() && !self.cluster_file().exists() {
            let mut entries = fs::read_dir(&self.path).with_context(|| format!("{shown} cannot be read"))?;
            let is_harmless =
                |entry: fs::DirEntry| entry.path() == self.up_lock() || is_placeholder(&entry.file_name());
            if !entries.all(|entry| entry.is_ok_and(is_harmless)) {
                return Err(Failure::Usage(format!(
                    "{shown} is not empty, and is not the data folder of a cluster: choose another folder with \
                     --data"
                )));
            }
        }
        let world = RealWorld::new();
        let made = world.disk().create_folder(&self.path);
        made.with_context(|| format!("{shown} cannot be created"))?;
        // Messages and the key must not end up in a git repository. A failure, as on a full disk, is not fatal.
        let git_ignore = self.path.join(".gitignore");
        if !git_ignore.exists() {
            let _ = durable_file::replace(world.disk(), &git_ignore, "*\n");
        }
        Ok(())
    }

    /// Deletes the cluster and all its data, if there is one.
    pub(crate) fn clear(&self) -> Result<(), Failure> {
        let Some(cluster) = self.load()? else {
            return Ok(());
        };
        // Deletes only files that zonemq created.
        let node_folders = cluster.nodes.iter().map(|node| self.node_folder(node));
        let of_users = [self.script_tools(), self.command_tools(), self.application(), self.run_folder()];
        for folder in node_folders.chain(of_users).chain([self.ministack().home().to_owned()]) {
            if folder.exists() {
                fs::remove_dir_all(&folder).with_context(|| format!("{} cannot be removed", folder.display()))?;
            }
        }
        let files = [
            self.key_file(),
            self.ca_file(),
            self.setup_file(),
            self.faults_file(),
            self.faults_lock(),
            self.fault_change_lock(),
            self.router_lock(),
            self.router_log(),
            self.functions_file(),
            self.functions_lock(),
            self.functions_log(),
            self.ministack().lock(),
            self.ministack().log(),
        ];
        for file in files {
            if file.exists() {
                fs::remove_file(&file).with_context(|| format!("{} cannot be removed", file.display()))?;
            }
        }
        fs::remove_file(self.cluster_file())
            .with_context(|| format!("{} cannot be removed", self.cluster_file().display()))?;
        Ok(())
    }

    /// Reads `cluster.json`.
    pub(crate) fn load(&self) -> Result<Option<Cluster>, Failure> {
        durable_file::read_json(&self.cluster_file(), "is not a valid cluster file")
    }

    /// Writes `cluster.json` atomically and durably.
    pub(crate) fn save(&self, cluster: &Cluster) -> anyhow::Result<()> {
        let text = serde_json::to_string_pretty(cluster)? + "\n";
        durable_file::write(RealWorld::new().disk(), &self.cluster_file(), &text)
    }

    /// Writes the setup for all nodes that start from now on.
    pub(crate) fn save_setup(&self, setup: &Setup) -> anyhow::Result<()> {
        let text = serde_json::to_string(setup)?;
        durable_file::write(RealWorld::new().disk(), &self.setup_file(), &text)
    }

    /// Creates the cluster key if there is none. No node may be running.
    pub(crate) fn make_key(&self) -> anyhow::Result<()> {
        if self.key_file().exists() {
            return Ok(());
        }
        self.save_key(&key_file::new_key())
    }

    /// Writes the cluster key.
    pub(crate) fn save_key(&self, key: &ClusterKey) -> anyhow::Result<()> {
        durable_file::write(RealWorld::new().disk(), &self.key_file(), &key.to_text())
    }

    /// Takes the lock of `up`, so that only one process starts or supervises this cluster.
    pub(crate) fn lock_for_up(&self) -> anyhow::Result<Option<Held>> {
        lock::take_when_released(&self.up_lock())
            .with_context(|| format!("{} cannot be locked", self.up_lock().display()))
    }

    /// The `up` process that supervises this cluster.
    pub(crate) fn up_pid(&self) -> anyhow::Result<Option<Pid>> {
        holder(&self.up_lock())
    }

    /// The process of the router, if it is running.
    pub(crate) fn router_pid(&self) -> anyhow::Result<Option<Pid>> {
        holder(&self.router_lock())
    }

    pub(crate) fn router_lock(&self) -> PathBuf {
        self.path.join("router.pid")
    }

    pub(crate) fn router_log(&self) -> PathBuf {
        self.path.join("router.log")
    }

    /// The process that calls the functions of a detached cluster, if it is running.
    pub(crate) fn functions_pid(&self) -> anyhow::Result<Option<Pid>> {
        holder(&self.functions_lock())
    }

    /// The functions of the last start.
    pub(crate) fn functions_file(&self) -> PathBuf {
        self.path.join("functions.json")
    }

    pub(crate) fn functions_lock(&self) -> PathBuf {
        self.path.join("functions.pid")
    }

    pub(crate) fn functions_log(&self) -> PathBuf {
        self.path.join("functions.log")
    }

    /// The process of `MiniStack`, if it is running.
    pub(crate) fn ministack_pid(&self) -> anyhow::Result<Option<Pid>> {
        holder(&self.ministack().lock())
    }

    pub(crate) fn ministack(&self) -> zonemq_ministack::Files {
        zonemq_ministack::Files::in_folder(&self.path)
    }

    /// The process of a node, if it is running.
    pub(crate) fn node_pid(&self, node: &LocalNode) -> anyhow::Result<Option<Pid>> {
        node_folder::node_pid(&self.node_folder(node))
    }

    /// The running nodes with their processes.
    pub(crate) fn living<'a>(
        &self,
        nodes: impl IntoIterator<Item = &'a LocalNode>,
    ) -> anyhow::Result<Vec<(&'a LocalNode, Pid)>> {
        let mut living = Vec::new();
        for node in nodes {
            if let Some(pid) = self.node_pid(node)? {
                living.push((node, pid));
            }
        }
        Ok(living)
    }

    pub(crate) fn node_folder(&self, node: &LocalNode) -> PathBuf {
        self.path.join(node.name())
    }

    /// Deletes the data of a node that was removed from the cluster.
    pub(crate) fn remove_node(&self, node: &LocalNode) -> anyhow::Result<()> {
        let folder = self.node_folder(node);
        // The folder may be missing: its loss can be the reason for removing the node.
        durable_file::ignore_missing(fs::remove_dir_all(&folder))
            .with_context(|| format!("{} cannot be removed", folder.display()))
    }

    /// The lock of `up`. Supervised nodes stop when it is released.
    pub(crate) fn up_lock(&self) -> PathBuf {
        self.path.join("up.pid")
    }

    pub(crate) fn key_file(&self) -> PathBuf {
        self.path.join("cluster.key")
    }

    /// The CA certificate for TLS clients.
    pub(crate) fn ca_file(&self) -> PathBuf {
        self.path.join("ca.pem")
    }

    /// The setup that nodes read, derived from `--queues` and `--init-scripts`.
    pub(crate) fn setup_file(&self) -> PathBuf {
        self.path.join("setup.json")
    }

    /// The folder with the commands and settings that init scripts get.
    pub(crate) fn script_tools(&self) -> PathBuf {
        self.path.join("script-tools")
    }

    /// The folder with the commands and certificates that the user's programs get.
    pub(crate) fn command_tools(&self) -> PathBuf {
        self.path.join("command")
    }

    /// The folder with the state and the logs of the application's copies. It exists only with a Procfile, or an observer.
    pub(crate) fn application(&self) -> PathBuf {
        self.path.join("application")
    }

    /// The processes that the cluster's router supervises.
    pub(crate) fn application_plan(&self) -> PathBuf {
        self.application().join("plan.json")
    }

    /// `ZONEMQ_RUN_DIR`: a folder for the user's programs, which lasts as long as the queues do.
    pub(crate) fn run_folder(&self) -> PathBuf {
        self.path.join("run")
    }

    /// Processes that were stopped by faults.
    pub(crate) fn faults_file(&self) -> PathBuf {
        self.path.join("faults.json")
    }

    /// Held while [`Self::faults_file`] changes.
    pub(crate) fn faults_lock(&self) -> PathBuf {
        self.path.join("faults.lock")
    }

    /// Held while a command injects or undoes faults.
    pub(crate) fn fault_change_lock(&self) -> PathBuf {
        self.path.join("fault-deeds.lock")
    }

    fn cluster_file(&self) -> PathBuf {
        self.path.join("cluster.json")
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }
}
