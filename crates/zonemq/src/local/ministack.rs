//! Starts and stops `MiniStack`, for `--other-services ministack`. Its process runs the bridge, which is Python:
//! `bridge/README.md` describes it.

use std::ffi::OsString;
use std::fs;
use std::io::ErrorKind;
use std::mem::DropGuard;
use std::net::{Ipv4Addr, TcpListener};
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow};
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use serde_json::json;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::process::Command;
use zonemq_world::World;
use zonemq_world::real::RealWorld;

use super::cluster::{ANY_KEY, Cluster, DataFolder};
use super::launch::{self, Lifetime};
use super::sdk_environment::in_path;
use crate::failure::Failure;
use crate::files::node_folder::holder;
use crate::files::{durable_file, key_file};
use crate::http;
use crate::options::other_services::RUN_CODE;
use crate::terminal::output::print_error;

/// The only version with which the bridge works. `packaging/localstack/ministack.txt` pins it too.
const VERSION: &str = "1.6.4";
/// The variables that Python and the runtimes of functions need. `MiniStack` reads many others as its settings.
const KEPT_VARIABLES: [&str; 8] =
    ["HOME", "LANG", "LC_ALL", "LD_LIBRARY_PATH", "PATH", "PYENV_VERSION", "PYTHONPATH", "PYTHONUSERBASE"];
/// A process that takes longer to stop is killed.
const STOP_TIMEOUT: Duration = Duration::from_mins(15);
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);
// The parts of its folder.
const BRIDGE: &str = "bridge";
const STATE: &str = "state";
const TEMPORARY: &str = "tmp";

macro_rules! sources {
    ($($name:literal),*) => {
        &[$(($name, include_str!(concat!("../../bridge/", $name)))),*]
    };
}
const SOURCES: &[(&str, &str)] = sources![
    "alarms.py",
    "api_queues.py",
    "apis.py",
    "async_calls.py",
    "call_queues.py",
    "client.py",
    "custom_resources.py",
    "events.py",
    "filters.py",
    "functions.py",
    "gate.py",
    "kept_data.py",
    "lines.py",
    "main.py",
    "mappings.py",
    "open_messages.py",
    "outbox.py",
    "patches.py",
    "pinned_version.py",
    "pipe_targets.py",
    "queue_pipes.py",
    "runtimes.py",
    "server.py",
    "stack_queues.py",
    "stack_topics.py",
    "stacks.py",
    "stand_ins.py",
    "state.py",
    "state_file.py",
    "stop.py",
    "streams.py",
    "targets.py",
    "tasks.py",
    "views.py"
];

/// The prepared command, socket and settings for starting the `MiniStack` process.
pub(crate) struct Launch {
    home: PathBuf,
    command: Command,
    /// Requests wait at this socket while Python starts.
    listener: TcpListener,
    settings: String,
    lifetime: Lifetime,
    is_on_demand: bool,
}

impl Launch {
    /// `None` unless the cluster's options ask for `MiniStack`. That option is then replaced by `MiniStack`'s address.
    pub(crate) fn prepare(
        folder: &DataFolder,
        cluster: &mut Cluster,
        lifetime: Lifetime,
    ) -> Result<Option<Launch>, Failure> {
        if !cluster.other_services.starts_ministack() {
            return Ok(None);
        }
        let mut command = python()?;
        let home = folder.ministack_folder();
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0));
        let listener = listener.context("no port is free for MiniStack")?;
        let address = listener.local_addr().context("MiniStack has no port")?;
        let others = &mut cluster.other_services;
        others.other_services = Some(address.to_string());
        others.other_services_bridged = true;
        let runs_code = !others.other_services_on_demand;
        // Saved schedules and pipes must go on without a call.
        others.other_services_on_demand &= !has_state(folder);
        command
            .arg(home.join(BRIDGE).join("main.py"))
            .envs(variables(cluster, &home))
            .stdin(Stdio::piped())
            .process_group(0);
        if lifetime == Lifetime::Detached {
            let file = folder.ministack_log();
            // The old log may show the cause of a crash. An error means that there is no log yet.
            let _ = fs::rename(&file, file.with_extension("log.old"));
            let log = durable_file::open_or_create(fs::OpenOptions::new().write(true).truncate(true), &file);
            command.stderr(log.with_context(|| format!("{} cannot be written", file.display()))?);
        }
        Ok(Some(Launch {
            settings: settings(folder, cluster, lifetime, runs_code)?,
            is_on_demand: cluster.other_services.other_services_on_demand,
            home,
            command,
            listener,
            lifetime,
        }))
    }

    /// Runs the process until it ends. Unless it is detached, it also ends with this future, or when this process ends in any
    /// way, since that closes its input.
    pub(crate) async fn run(mut self) -> anyhow::Result<ExitStatus> {
        if self.is_on_demand {
            // Socket activation: the connection of the first call makes the socket readable, and waits until MiniStack
            // accepts it. Only the streams of tokio can wait for that without accepting.
            self.listener.set_nonblocking(true)?;
            let socket = OwnedFd::from(self.listener.try_clone()?);
            TcpStream::from_std(socket.into())?.readable().await?;
        }
        let home = self.home.display();
        write_sources(&self.home).with_context(|| format!("{home} cannot be written"))?;
        let process = self.command.stdout(OwnedFd::from(self.listener)).spawn();
        // The command holds a copy of the socket, at which calls would wait for ever after the end of the process.
        drop(self.command);
        let mut process = process.context("its Python cannot be started")?;
        let group = process.id().and_then(|id| i32::try_from(id).ok());
        // The guard kills the process and its functions. An error means that all of them have ended.
        let kill = |group| _ = killpg(Pid::from_raw(group), Signal::SIGKILL);
        let _group = group.filter(|_| self.lifetime == Lifetime::FollowsUp).map(|it| DropGuard::new(it, kill));
        let mut input = process.stdin.take().context("it has no input")?;
        // If the process has ended already, its status says so.
        let _ = input.write_all(self.settings.as_bytes()).await;
        Ok(process.wait().await?)
    }
}

pub(crate) fn is_running(folder: &DataFolder) -> anyhow::Result<bool> {
    Ok(holder(&folder.ministack_lock())?.is_some())
}

/// Stops the process of a cluster that keeps its data, if there is one. [`check_stop`] tells whether it has saved everything.
pub(crate) async fn stop(folder: &DataFolder) -> anyhow::Result<()> {
    if let Some(process) = holder(&folder.ministack_lock())? {
        launch::signal(process, Signal::SIGTERM)?;
        launch::signal(process, Signal::SIGCONT)?;
    }
    until_ended(folder).await?;
    launch::stop_holder(&folder.ministack_lock()).await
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

/// Fails if the process that has just ended has lost something.
pub(crate) fn check_stop(folder: &DataFolder) -> anyhow::Result<()> {
    let file = losses_file(folder);
    match fs::read_to_string(&file) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error).with_context(|| format!("{} cannot be read", file.display())),
        // A full disk can leave the file empty.
        Ok(losses) if losses.is_empty() => Err(anyhow!("MiniStack has not stopped in order")),
        Ok(losses) => Err(anyhow!("MiniStack has not stopped in order: {losses}")),
    }
}

/// The process writes this file when it begins to serve, and removes it after a stop that has lost nothing.
fn losses_file(folder: &DataFolder) -> PathBuf {
    folder.ministack_folder().join(BRIDGE).join("losses")
}

/// Whether an earlier start has saved anything.
pub(crate) fn has_state(folder: &DataFolder) -> bool {
    state_folder(folder).exists()
}

pub(crate) fn state_folder(folder: &DataFolder) -> PathBuf {
    folder.ministack_folder().join(STATE)
}

pub(crate) fn how_to_install() -> String {
    format!(
        "Install it into an environment of its own, because it pins botocore: `pipx install --force \
         'ministack[full]=={VERSION}'`, or `uv tool install 'ministack[full]=={VERSION}'`"
    )
}

/// Fails if `MiniStack` is missing or has another version. This takes one start of Python.
pub(crate) async fn check_version() -> Result<(), Failure> {
    // `-c` puts the current folder first in the search path, where the user's files would replace modules of Python.
    let script = concat!("import sys; del sys.path[0]\n", include_str!("../../bridge/pinned_version.py"));
    let output = python()?.args(["-c", script, VERSION]).output().await;
    let output = output.context("the Python of MiniStack cannot be started")?;
    if output.status.success() {
        return Ok(());
    }
    Err(Failure::Usage(format!("{}. {}", String::from_utf8_lossy(&output.stderr).trim(), how_to_install())))
}

/// The interpreter of the program `ministack` in `PATH`, with only the [`KEPT_VARIABLES`].
pub(crate) fn python() -> Result<Command, Failure> {
    let program = in_path("ministack").and_then(|it| it.canonicalize().ok());
    let interpreter = program.and_then(|it| interpreter_of(&it)).ok_or_else(|| {
        Failure::Usage(format!("--other-services ministack needs the program ministack in PATH. {}", how_to_install()))
    })?;
    let kept = KEPT_VARIABLES.into_iter().filter_map(|name| Some((name, std::env::var_os(name)?)));
    let mut command = Command::new(interpreter);
    command.env_clear().envs(kept);
    Ok(command)
}

/// The first line of a script names Python. If the path is too long for that, or the script is a shim, Python is beside it.
fn interpreter_of(program: &Path) -> Option<PathBuf> {
    let script = fs::read_to_string(program).unwrap_or_default();
    let line = script.lines().next().and_then(|it| it.strip_prefix("#!"));
    let mut words = line.unwrap_or_default().split_whitespace();
    let is_python = |word: &&str| word.rsplit('/').next().is_some_and(|it| it.starts_with("python"));
    // `in_path` leaves an absolute path as it is.
    let named = words.find(is_python).and_then(in_path);
    named.or_else(|| Some(program.with_file_name("python3")).filter(|it| it.exists()))
}

/// Writes the bridge's Python files. Removes the files of an earlier process first, except its state.
fn write_sources(home: &Path) -> std::io::Result<()> {
    for folder in [BRIDGE, TEMPORARY].map(|it| home.join(it)) {
        durable_file::ignore_missing(fs::remove_dir_all(&folder))?;
        RealWorld::new().disk().create_folder(&folder)?;
    }
    SOURCES.iter().try_for_each(|(name, text)| fs::write(home.join(BRIDGE).join(name), text))
}

/// The environment of `MiniStack`. `bridge/runtimes.py` names the variables that its functions inherit.
fn variables(cluster: &Cluster, home: &Path) -> Vec<(&'static str, OsString)> {
    let service = &cluster.service;
    let address = cluster.regional.unwrap_or(cluster.first_address());
    let missing_path = home.join("none").display().to_string();
    let texts = [
        ("SERVICES", cluster.other_services.other_service_names.join(",")),
        ("MINISTACK_ACCOUNT_ID", service.account.clone()),
        ("MINISTACK_REGION", service.region.clone()),
        // MiniStack writes this port into URLs, and does not listen on it.
        ("GATEWAY_PORT", address.port().to_string()),
        ("S3_PERSIST", u8::from(!cluster.temporary).to_string()),
        ("BIND_HOST", "127.0.0.1".to_owned()),
        ("IOT_MTLS_ENABLED", "0".to_owned()),
        ("SFTP_ENABLED", "0".to_owned()),
        // With access to Docker, MiniStack would remove the containers of the user's own MiniStack.
        ("DOCKER_HOST", format!("unix://{missing_path}")),
        // No function may call AWS, or find the user's keys.
        ("AWS_ENDPOINT_URL", http::url(address, "")),
        ("AWS_ACCESS_KEY_ID", ANY_KEY.to_owned()),
        ("AWS_SECRET_ACCESS_KEY", ANY_KEY.to_owned()),
        ("AWS_CONFIG_FILE", missing_path.clone()),
        ("AWS_SHARED_CREDENTIALS_FILE", missing_path),
        ("AWS_EC2_METADATA_DISABLED", "true".to_owned()),
    ];
    let folders = [
        ("TMPDIR", home.join(TEMPORARY)),
        ("S3_DATA_DIR", home.join(STATE).join("s3")),
        ("STATE_DIR", home.join(STATE)),
    ];
    let texts = texts.into_iter().map(|(name, it)| (name, it.into()));
    texts.chain(folders.map(|(name, it)| (name, it.into()))).collect()
}

/// The line that the bridge reads first. A command line would show its secret to other users, and variables to functions.
fn settings(folder: &DataFolder, cluster: &Cluster, lifetime: Lifetime, runs_code: bool) -> Result<String, Failure> {
    let nodes = cluster.nodes.iter().map(|it| http::url(it.api, ""));
    let settings = json!({
        "version": VERSION,
        "advice": how_to_install(),
        "secret": key_file::read_file(&folder.key_file())?.bridge_secret().expose(),
        "nodes": nodes.collect::<Vec<_>>(),
        "regional": cluster.regional.map(|it| http::url(it, "")),
        "withheld": if runs_code { &[][..] } else { &RUN_CODE },
        "lock": folder.ministack_lock(),
        "losses": losses_file(folder),
        "is_detached": lifetime == Lifetime::Detached,
        "state": (!cluster.temporary).then(|| state_folder(folder)),
    });
    Ok(format!("{settings}\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn image_and_manual_name_the_tested_version() {
        let pin = format!("ministack=={VERSION}");
        let full = format!("ministack[full]=={VERSION}");
        assert!(include_str!("../../../../packaging/localstack/ministack.txt").contains(&pin));
        assert!(include_str!("../../../../docs/emulators.md").contains(&full));
    }

    #[test]
    fn interpreter_is_named_in_the_first_line_of_the_program_or_stands_beside_it() {
        let folder = tempfile::tempdir().unwrap();
        let [program, beside, named] = ["ministack", "python3", "python3.13"].map(|it| folder.path().join(it));
        let interpreter = |script: String| {
            fs::write(&program, script).unwrap();
            interpreter_of(&program)
        };
        assert_eq!(interpreter("#!/bin/sh\n".to_owned()), None);
        for python in [&beside, &named] {
            std::os::unix::fs::symlink("/bin/sh", python).unwrap();
        }
        assert_eq!(interpreter("#!/bin/sh\n".to_owned()), Some(beside));
        assert_eq!(interpreter(format!("#!{} -E\n", named.display())), Some(named));
    }
}
