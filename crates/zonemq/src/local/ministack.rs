//! Starts and stops `MiniStack`, for `--other-services ministack`. Its process runs the bridge, which is Python:
//! `bridge/README.md` describes it.

use std::ffi::OsString;
use std::fs;
use std::net::{Ipv4Addr, TcpListener};
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};

use anyhow::{Context, anyhow};
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use serde::de::IgnoredAny;
use serde_json::json;
use tokio::io::AsyncWriteExt;
use tokio::process::{Child, ChildStdin, Command};

use super::bridge::Bridge;
use super::cluster::{ANY_KEY, Cluster, DataFolder};
use super::sdk_environment::in_path;
use crate::failure::Failure;
use crate::files::key_file;
use crate::http;

/// The only version with which the bridge works. `packaging/localstack/ministack.txt` pins it too.
const VERSION: &str = "1.5.33";
/// The variables that Python and the runtimes of functions need. `MiniStack` reads many others as its settings.
const KEPT_VARIABLES: [&str; 8] = [
    "HOME",
    "LANG",
    "LC_ALL",
    "LD_LIBRARY_PATH",
    "PATH",
    "PYENV_VERSION",
    "PYTHONPATH",
    "PYTHONUSERBASE",
];

macro_rules! sources {
    ($($name:literal),*) => {
        &[$(($name, include_str!(concat!("../../bridge/", $name)))),*]
    };
}
const SOURCES: &[(&str, &str)] = sources![
    "alarms.py",
    "client.py",
    "events.py",
    "functions.py",
    "gate.py",
    "lines.py",
    "main.py",
    "mappings.py",
    "outbox.py",
    "patches.py",
    "pipe_targets.py",
    "server.py",
    "stack_queues.py",
    "stack_topics.py",
    "stacks.py",
    "stand_ins.py",
    "tasks.py",
    "views.py"
];

/// The process of `MiniStack`. It ends with its functions when this is dropped, or when this process ends in any way,
/// since that closes its input.
#[derive(Debug)]
pub(crate) struct Ministack {
    process: Child,
    /// The process group, until it has been killed.
    group: Option<Pid>,
    _input: ChildStdin,
}

impl Ministack {
    /// Starts it if the cluster's options ask for that, and replaces them by its address.
    pub(crate) async fn start_for(
        folder: &DataFolder,
        cluster: &mut Cluster,
    ) -> Result<Option<Ministack>, Failure> {
        if !cluster.other_services.starts_ministack() {
            return Ok(None);
        }
        let (python, home) = (python()?, folder.path().join("ministack"));
        write_sources(&home).with_context(|| format!("{} cannot be written", home.display()))?;
        // Requests wait at this socket while Python starts.
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0));
        let listener = listener.context("no port is free for MiniStack")?;
        let address = listener.local_addr().context("MiniStack has no port")?;
        cluster.other_services.other_services = Some(address.to_string());
        cluster.other_services.other_services_bridged = true;
        let kept = KEPT_VARIABLES
            .into_iter()
            .filter_map(|name| Some((name, std::env::var_os(name)?)));
        let spawned = Command::new(&python)
            .arg(home.join("main.py"))
            .env_clear()
            .envs(kept)
            .envs(variables(cluster, &home))
            .stdin(Stdio::piped())
            .stdout(OwnedFd::from(listener))
            .process_group(0)
            .spawn();
        let mut process =
            spawned.with_context(|| format!("{} cannot be started", python.display()))?;
        let mut input = process.stdin.take().context("MiniStack has no input")?;
        // If the process has ended already, `until_ready` says so.
        let _ = input.write_all(settings(folder, cluster)?.as_bytes()).await;
        let group = process.id().and_then(|id| i32::try_from(id).ok());
        Ok(Some(Ministack {
            process,
            group: group.map(Pid::from_raw),
            _input: input,
        }))
    }

    /// Waits until `MiniStack` answers.
    pub(crate) async fn until_ready(&mut self, bridge: &Bridge) -> Result<(), Failure> {
        match bridge.call::<IgnoredAny>("ready", &()).await {
            Ok(_) => Ok(()),
            Err(error) if error.downcast_ref().is_some_and(reqwest::Error::is_timeout) => {
                Err(error.context("MiniStack did not start").into())
            }
            // The process has printed the reason.
            Err(_) if self.ended().await.code() == Some(Failure::USAGE.into()) => {
                Err(Failure::usage("MiniStack did not start"))
            }
            Err(_) => Err(anyhow!("MiniStack did not start. {}", how_to_install()).into()),
        }
    }

    /// Waits until the process ends by itself, and ends its functions.
    pub(crate) async fn ended(&mut self) -> ExitStatus {
        let status = self.process.wait().await.unwrap_or_default();
        self.kill();
        status
    }

    fn kill(&mut self) {
        if let Some(group) = self.group.take() {
            // An error means that all of its processes have ended.
            let _ = killpg(group, Signal::SIGKILL);
        }
    }
}

impl Drop for Ministack {
    fn drop(&mut self) {
        // At once, because its folder is removed next.
        self.kill();
    }
}

fn how_to_install() -> String {
    format!(
        "Install it into an environment of its own, because it pins botocore: `pipx install --force \
         'ministack[full]=={VERSION}'`, or `uv tool install 'ministack[full]=={VERSION}'`"
    )
}

/// The interpreter of the program `ministack` in `PATH`.
pub(crate) fn python() -> Result<PathBuf, Failure> {
    let program = in_path("ministack").and_then(|it| it.canonicalize().ok());
    program.and_then(|it| interpreter_of(&it)).ok_or_else(|| {
        Failure::Usage(format!(
            "--other-services ministack needs the program ministack in PATH. {}",
            how_to_install()
        ))
    })
}

/// The first line of a script names Python. If the path is too long for that, or the script is a shim, Python is beside it.
fn interpreter_of(program: &Path) -> Option<PathBuf> {
    let script = fs::read_to_string(program).unwrap_or_default();
    let line = script.lines().next().and_then(|it| it.strip_prefix("#!"));
    let mut words = line.unwrap_or_default().split_whitespace();
    let is_python = |word: &&str| {
        word.rsplit('/')
            .next()
            .is_some_and(|it| it.starts_with("python"))
    };
    // `in_path` leaves an absolute path as it is.
    let named = words.find(is_python).and_then(in_path);
    named.or_else(|| Some(program.with_file_name("python3")).filter(|it| it.exists()))
}

fn write_sources(folder: &Path) -> std::io::Result<()> {
    fs::create_dir_all(folder)?;
    SOURCES
        .iter()
        .try_for_each(|(name, text)| fs::write(folder.join(name), text))
}

/// The environment of `MiniStack`, which its functions inherit.
fn variables(cluster: &Cluster, home: &Path) -> Vec<(&'static str, OsString)> {
    let (service, address) = (&cluster.service, cluster.first_address());
    let nowhere = home.join("none").display().to_string();
    let texts = [
        (
            "SERVICES",
            cluster.other_services.other_service_names.join(","),
        ),
        ("MINISTACK_ACCOUNT_ID", service.account.clone()),
        ("MINISTACK_REGION", service.region.clone()),
        // It writes this port into URLs, and does not listen on it.
        ("GATEWAY_PORT", address.port().to_string()),
        ("BIND_HOST", "127.0.0.1".to_owned()),
        ("IOT_MTLS_ENABLED", "0".to_owned()),
        ("SFTP_ENABLED", "0".to_owned()),
        // At its start, it would remove the containers of the user's own MiniStack.
        ("DOCKER_HOST", format!("unix://{nowhere}")),
        // No function may call AWS, or find the user's keys.
        ("AWS_ENDPOINT_URL", http::url(address, "")),
        ("AWS_ACCESS_KEY_ID", ANY_KEY.to_owned()),
        ("AWS_SECRET_ACCESS_KEY", ANY_KEY.to_owned()),
        ("AWS_CONFIG_FILE", nowhere.clone()),
        ("AWS_SHARED_CREDENTIALS_FILE", nowhere),
        ("AWS_EC2_METADATA_DISABLED", "true".to_owned()),
    ];
    let folders = [
        ("TMPDIR", home.to_owned()),
        ("S3_DATA_DIR", home.join("s3")),
        ("STATE_DIR", home.join("state")),
    ];
    let texts = texts.into_iter().map(|(name, it)| (name, it.into()));
    texts
        .chain(folders.map(|(name, it)| (name, it.into())))
        .collect()
}

/// The line that the bridge reads first. A command line would show its secrets to other users, and variables to functions.
fn settings(folder: &DataFolder, cluster: &Cluster) -> Result<String, Failure> {
    let key = cluster.credentials(folder)?.map(|it| it.key);
    let nodes = cluster.nodes.iter().map(|it| http::url(it.api, ""));
    let settings = json!({
        "version": VERSION,
        "advice": how_to_install(),
        "secret": key_file::read_file(&folder.key_file())?.bridge_secret().expose(),
        "nodes": nodes.collect::<Vec<_>>(),
        "regional": cluster.regional.map(|it| http::url(it, "")),
        "key": key.as_ref().map(|it| [&it.id, it.secret.expose()]),
    });
    Ok(format!("{settings}\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn image_and_manual_name_the_tested_version() {
        let (pin, full) = (
            format!("ministack=={VERSION}"),
            format!("ministack[full]=={VERSION}"),
        );
        assert!(include_str!("../../../../packaging/localstack/ministack.txt").contains(&pin));
        assert!(include_str!("../../../../docs/emulators.md").contains(&full));
    }

    #[test]
    fn interpreter_is_named_in_the_first_line_of_the_program_or_stands_beside_it() {
        let folder = tempfile::tempdir().unwrap();
        let [program, beside, named] =
            ["ministack", "python3", "python3.13"].map(|it| folder.path().join(it));
        let interpreter = |script: String| {
            fs::write(&program, script).unwrap();
            interpreter_of(&program)
        };
        assert_eq!(interpreter("#!/bin/sh\n".to_owned()), None);
        for python in [&beside, &named] {
            std::os::unix::fs::symlink("/bin/sh", python).unwrap();
        }
        assert_eq!(interpreter("#!/bin/sh\n".to_owned()), Some(beside));
        assert_eq!(
            interpreter(format!("#!{} -E\n", named.display())),
            Some(named)
        );
    }
}
