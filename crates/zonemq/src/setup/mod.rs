//! Prepares a server before it becomes ready: the queues of a file, and the effects of init scripts. The nodes apply
//! the file. This module tells them when, runs the scripts, and reports the progress to all of them.
//!
//! 1. `zonemq up`, which `test` and `with` build on, reads the file (`queue_file/`), and gives its definitions to all nodes
//!    when it starts them. The container's default command does the same for its one node.
//! 2. Until the file is applied, the nodes are not healthy, and requests wait (`node/src/readiness.rs`).
//! 3. The first node applies it with ordinary SQS and SNS requests (`node/src/api/queue_file.rs`), as it does again after a
//!    reset. It responds with the stored settings that the file does not have.

pub(crate) mod image;
pub(crate) mod init_scripts;
pub(crate) mod other_emulators;
pub(crate) mod persistence;
pub(crate) mod queue_file;
pub(crate) mod services;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ::http::Method;
use anyhow::{Context, ensure};
use clap::Args;
use zonemq_node::{FILE_IS_PENDING, SETUP_PATH, ScriptState, Setup, SetupProgress, SetupStage};

use self::init_scripts::ScriptRunner;
use self::queue_file::{Functions, QueueFile};
use crate::failure::Failure;
use crate::http::{self, Client, Response};
use crate::options::service::{GivenNames, ServiceArgs};
use crate::terminal::output::print_error;

/// The time limit for applying a file: enough for the largest one on a slow disk.
const APPLY_TIMEOUT: Duration = Duration::from_mins(30);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Options for what a server has from its start.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct SetupArgs {
    /// File with queues and topics to create, and functions to call: TOML, or the .conf of ElasticMQ
    #[arg(long, value_name = "FILE")]
    pub(crate) queues: Option<PathBuf>,
    /// Script to run when the server is healthy, or a folder of them, such as LocalStack's ready.d
    #[arg(long, value_name = "PATH")]
    pub(crate) init_scripts: Option<PathBuf>,
}

#[derive(Debug)]
pub(crate) struct SetupPlan {
    file: Option<QueueFile>,
    scripts: Vec<PathBuf>,
}

pub(crate) struct WaitingNodes {
    pub(crate) client: Client,
    pub(crate) addresses: Vec<SocketAddr>,
}

impl SetupPlan {
    /// Reads the file and finds the scripts. Nothing has started if this fails.
    pub(crate) fn read(args: &SetupArgs) -> Result<SetupPlan, Failure> {
        let scripts = args.init_scripts.as_deref().map(init_scripts::find);
        let read = |path| QueueFile::read(path, args.init_scripts.is_some());
        Ok(SetupPlan {
            file: args.queues.as_deref().map(read).transpose()?,
            scripts: scripts.transpose()?.unwrap_or_default(),
        })
    }

    pub(crate) fn functions(&self) -> Functions {
        let file = self.file.as_ref();
        file.map_or_default(|it| it.functions().clone())
    }

    /// The setting of the file that asks to keep messages, with its line.
    pub(crate) fn storage(&self) -> Option<&str> {
        self.file.as_ref()?.storage()
    }

    pub(crate) fn has_scripts(&self) -> bool {
        !self.scripts.is_empty()
    }

    /// Takes region and account from the file, unless the user has `given` them, or there is `stored` data with them.
    pub(crate) fn choose_names(&self, service: &mut ServiceArgs, given: GivenNames, stored: Option<[&String; 2]>) {
        let Some(file) = &self.file else { return };
        let [region, account] = file.region_and_account();
        let names = [
            ("region", &mut service.region, given.region, region),
            ("account", &mut service.account, given.account, account),
        ];
        let stored = stored.map_or([None; 2], |names| names.map(Some));
        for ((option, chosen, is_given, in_file), stored) in names.into_iter().zip(stored) {
            let Some(in_file) = in_file.filter(|_| !is_given) else {
                continue;
            };
            chosen.clone_from(stored.unwrap_or(in_file));
            if chosen != in_file {
                print_error!(
                    "{} names the {option} {in_file}, but the existing queues have {chosen}, which stays: to change \
                     it, start without the existing data",
                    file.path().display()
                );
            }
        }
    }

    /// Warns if the variables of AWS name another region than the one in which the file's queues are created. This is a
    /// hint, so callers skip it with `--hints off`.
    pub(crate) fn check_region(&self, region: &str, given: GivenNames) {
        // The queues of ElasticMQ are found from any region.
        let file = self.file.as_ref().filter(|it| !given.region && !it.definitions().is_of_elasticmq);
        let mut variables = ["AWS_REGION", "AWS_DEFAULT_REGION", "DEFAULT_REGION"].into_iter();
        let is_other = |it: &String| !it.is_empty() && it != region;
        let other = variables.find_map(|name| Some((name, std::env::var(name).ok().filter(is_other)?)));
        if let Some((file, (name, other))) = file.zip(other) {
            print_error!(
                "warning: {name} is {other}, but the queues of {} are in {region}: add --region {other}, or set \
                 ZONEMQ_REGION={other}",
                file.path().display()
            );
        }
    }

    /// The setup that nodes get at startup. A server that replaces an emulator is for tests, even if it keeps its data.
    pub(crate) fn for_nodes(&self, is_for_tests: bool) -> Setup {
        let file = self.file.as_ref().map(QueueFile::definitions);
        let is_of_elasticmq = file.as_ref().is_some_and(|it| it.is_of_elasticmq);
        Setup {
            is_for_tests: is_for_tests || is_of_elasticmq || !self.scripts.is_empty(),
            is_for_development: true,
            replaces_localstack: image::replaces_localstack(),
            progress: match file {
                Some(_) => self.progress(SetupStage::File),
                None => self.progress_after_file(),
            },
            file,
            ..Setup::default()
        }
    }

    fn progress(&self, stage: SetupStage) -> SetupProgress {
        let name = |script: &Path| script.file_name().unwrap_or_default().display().to_string();
        let scripts = self.scripts.iter();
        let scripts = scripts.map(|it| (name(it), ScriptState::Unknown)).collect();
        SetupProgress { stage, scripts }
    }

    fn progress_after_file(&self) -> SetupProgress {
        self.progress(if self.scripts.is_empty() { SetupStage::Done } else { SetupStage::Scripts })
    }

    /// Has the first node apply the file. All nodes become healthy afterwards.
    pub(crate) async fn apply_file(&self, nodes: &WaitingNodes) -> Result<(), Failure> {
        let Some(file) = &self.file else {
            return Ok(());
        };
        let applied = nodes.call(nodes.addresses[0], Method::POST, None).await;
        let shown = file.path().display();
        let leftovers = applied.with_context(|| shown.to_string())?;
        if !leftovers.is_empty() {
            print_error!(
                "{shown} does not have the following, which is stored and stays in force. Set its value in the file, \
                 change it with an SDK, or start without the existing data:\n  {}",
                leftovers.replace('\n', "\n  ")
            );
        }
        nodes.report(&self.progress_after_file()).await
    }

    /// Runs the scripts in their order, and returns their results. As in LocalStack, a failed script does not stop the
    /// others.
    pub(crate) async fn run_scripts(
        &self,
        nodes: &WaitingNodes,
        runner: impl FnOnce() -> Result<ScriptRunner, Failure>,
    ) -> Result<SetupProgress, Failure> {
        let mut progress = self.progress_after_file();
        if self.scripts.is_empty() {
            return Ok(progress);
        }
        let runner = runner()?;
        for (at, script) in self.scripts.iter().enumerate() {
            progress.scripts[at].1 = ScriptState::Running;
            nodes.report(&progress).await?;
            progress.scripts[at].1 = match runner.run(script).await {
                Ok(()) => ScriptState::Successful,
                Err(why) => {
                    print_error!("the init script {} failed: {why:#}", script.display());
                    ScriptState::Error
                }
            };
        }
        progress.stage = SetupStage::Done;
        nodes.report(&progress).await?;
        Ok(progress)
    }
}

impl WaitingNodes {
    async fn report(&self, progress: &SetupProgress) -> Result<(), Failure> {
        for node in &self.addresses {
            let reported = self.call(*node, Method::PUT, Some(progress)).await;
            reported.with_context(|| format!("the node at {node} has not taken its setup"))?;
        }
        Ok(())
    }

    async fn call(&self, node: SocketAddr, method: Method, progress: Option<&SetupProgress>) -> anyhow::Result<String> {
        let json = progress.map(serde_json::to_string).transpose()?.unwrap_or_default();
        let client = self.client.with_timeout(APPLY_TIMEOUT);
        let response = client.send(method, &http::url(node, SETUP_PATH), json).await?;
        ensure!(response.status.is_success(), response.message());
        Ok(response.text)
    }
}

/// Waits until a node is healthy, or would be if its file had been applied.
pub(crate) async fn until_available(node: SocketAddr) {
    let url = http::url(node, "/health");
    let is_available = |it: Response| it.status.is_success() || it.text.starts_with(FILE_IS_PENDING);
    let client = Client::default();
    while !client.get(&url).await.is_ok_and(is_available) {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
