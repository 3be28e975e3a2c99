//! Starts the process of MiniStack, with its environment and the settings of the bridge.

use std::ffi::OsString;
use std::fs::File;
use std::io;
use std::mem::DropGuard;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::os::fd::OwnedFd;
use std::process::{ExitStatus, Stdio};

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use serde_json::json;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::process::Command;
use zonemq_keys::Secret;

use crate::installation::VERSION;
use crate::{Error, Files, Python, RUN_CODE, how_to_install, sources};

/// The settings of the cluster that MiniStack's process needs.
#[derive(Debug)]
pub struct Settings {
    /// The files in the cluster's folder.
    pub files: Files,
    /// The secret without which the bridge refuses a request.
    pub secret: Secret<String>,
    /// The URL of each node.
    pub nodes: Vec<String>,
    /// The regional URL, if the cluster has one yet.
    pub regional: Option<String>,
    /// The URL at which functions call all services.
    pub endpoint: String,
    /// The port of that URL.
    pub port: u16,
    /// The access key and secret key of functions.
    pub key: &'static str,
    /// The account of a request that names none.
    pub account: String,
    /// The region of a request that names none.
    pub region: String,
    /// The services to offer, or none for all.
    pub services: Vec<String>,
    /// Whether the services of [`RUN_CODE`] are offered.
    pub runs_code: bool,
    /// Whether the state is saved.
    pub keeps_state: bool,
    /// Whether the process starts only at its first call.
    pub is_on_demand: bool,
    /// The standard error of a process that outlives this one.
    pub detached_log: Option<File>,
}

/// The prepared command, socket and settings for starting the process.
#[derive(Debug)]
pub struct Launch {
    command: Command,
    /// Requests wait at this socket while Python starts.
    listener: TcpListener,
    address: SocketAddr,
    settings: Settings,
}

impl Launch {
    /// Opens the socket of the process.
    pub fn prepare(python: &Python, settings: Settings) -> Result<Launch, Error> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).map_err(Error::Socket)?;
        let address = listener.local_addr().map_err(Error::Socket)?;
        let mut command = python.command();
        command
            .arg(settings.files.bridge().join("main.py"))
            .envs(variables(&settings))
            .stdin(Stdio::piped())
            .process_group(0);
        Ok(Launch { command, listener, address, settings })
    }

    /// The address at which MiniStack will serve.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Runs the process until it ends. Unless it is detached, it also ends with this future, or when this process ends in any
    /// way, since that closes its input.
    pub async fn run(self) -> Result<ExitStatus, Error> {
        let Launch { mut command, listener, settings, .. } = self;
        if settings.is_on_demand {
            until_called(&listener).await.map_err(Error::Socket)?;
        }
        sources::write(&settings.files).map_err(|why| Error::Write(settings.files.home().to_owned(), why))?;
        let (line, is_detached) = (first_line(&settings), settings.detached_log.is_some());
        if let Some(log) = settings.detached_log {
            command.stderr(log);
        }
        let process = command.stdout(OwnedFd::from(listener)).spawn();
        // The command holds a copy of the socket, at which calls would wait for ever after the end of the process.
        drop(command);
        let mut process = process.map_err(Error::Process)?;
        let group = process.id().and_then(|id| i32::try_from(id).ok());
        // The guard kills the process and its functions. An error means that all of them have ended.
        let kill = |group| _ = killpg(Pid::from_raw(group), Signal::SIGKILL);
        let _group = group.filter(|_| !is_detached).map(|it| DropGuard::new(it, kill));
        // `wait` would close an input that is still in the process's handle.
        let mut input = process.stdin.take();
        if let Some(input) = &mut input {
            // If the process has ended already, its status says so.
            let _ = input.write_all(line.as_bytes()).await;
        }
        process.wait().await.map_err(Error::Process)
    }
}

/// Socket activation: the connection of the first call makes the socket readable, and waits until MiniStack accepts it.
/// Only the streams of tokio can wait for that without accepting.
async fn until_called(listener: &TcpListener) -> io::Result<()> {
    listener.set_nonblocking(true)?;
    let socket = OwnedFd::from(listener.try_clone()?);
    TcpStream::from_std(socket.into())?.readable().await
}

/// The environment of MiniStack. `bridge/runtimes.py` names the variables that its functions inherit.
fn variables(settings: &Settings) -> Vec<(&'static str, OsString)> {
    let files = &settings.files;
    let missing_path = files.home().join("none").display().to_string();
    let texts = [
        ("SERVICES", settings.services.join(",")),
        ("MINISTACK_ACCOUNT_ID", settings.account.clone()),
        ("MINISTACK_REGION", settings.region.clone()),
        // MiniStack writes this port into URLs, and does not listen on it.
        ("GATEWAY_PORT", settings.port.to_string()),
        ("S3_PERSIST", u8::from(settings.keeps_state).to_string()),
        ("BIND_HOST", "127.0.0.1".to_owned()),
        ("IOT_MTLS_ENABLED", "0".to_owned()),
        ("SFTP_ENABLED", "0".to_owned()),
        // With access to Docker, MiniStack would remove the containers of the user's own MiniStack.
        ("DOCKER_HOST", format!("unix://{missing_path}")),
        // No function may call AWS, or find the user's keys.
        ("AWS_ENDPOINT_URL", settings.endpoint.clone()),
        ("AWS_ACCESS_KEY_ID", settings.key.to_owned()),
        ("AWS_SECRET_ACCESS_KEY", settings.key.to_owned()),
        ("AWS_CONFIG_FILE", missing_path.clone()),
        ("AWS_SHARED_CREDENTIALS_FILE", missing_path),
        ("AWS_EC2_METADATA_DISABLED", "true".to_owned()),
    ];
    let folders =
        [("TMPDIR", files.temporary()), ("S3_DATA_DIR", files.state().join("s3")), ("STATE_DIR", files.state())];
    let texts = texts.into_iter().map(|(name, it)| (name, it.into()));
    texts.chain(folders.map(|(name, it)| (name, it.into()))).collect()
}

/// The line that the bridge reads first. A command line would show its secret to other users, and variables to functions.
fn first_line(settings: &Settings) -> String {
    let line = json!({
        "version": VERSION,
        "advice": how_to_install(),
        "secret": settings.secret.expose(),
        "nodes": settings.nodes,
        "regional": settings.regional,
        "withheld": if settings.runs_code { &[][..] } else { &RUN_CODE },
        "lock": settings.files.lock(),
        "losses": settings.files.losses(),
        "is_detached": settings.detached_log.is_some(),
        "state": settings.keeps_state.then(|| settings.files.state()),
    });
    format!("{line}\n")
}
