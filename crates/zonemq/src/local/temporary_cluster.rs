//! A cluster for a single command: `zonemq up` in a temporary folder and on free ports. It is removed however the
//! command ends.

use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, anyhow};
use serde::Deserialize;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, ChildStdout, Command};

use crate::failure::Failure;
use crate::files::durable_file::ignore_missing;
use crate::local::cluster::{Cluster, DataFolder};
use crate::terminal::stop_signal::StopSignal;

/// How long to wait for `up` to end. It stops its nodes first, and each can take some time.
const STOP_TIMEOUT: Duration = Duration::from_secs(45);

/// The `zonemq up` process. It ends when its standard input is closed: when this value is dropped, or this process
/// ends.
#[derive(Debug)]
pub(crate) struct TemporaryCluster {
    up: Child,
    /// Keeps the pipe open for further output of `up`.
    _reader: BufReader<ChildStdout>,
    data: PathBuf,
}

/// The part of the output of `up --json` that is needed here.
#[derive(Deserialize)]
struct UpOutput {
    data: PathBuf,
}

impl TemporaryCluster {
    /// Starts a cluster with these options for `up`, and waits until it is ready. If this fails or is interrupted,
    /// the cluster is removed.
    pub(crate) async fn start(
        arguments: impl IntoIterator<Item = impl AsRef<OsStr>>,
        stop: &mut StopSignal,
    ) -> Result<(TemporaryCluster, Cluster), Failure> {
        let mut up = up(arguments)?;
        let reader = up.stdout.take().context("cannot read the output of `zonemq up`")?;
        let mut reader = BufReader::new(reader);
        let mut line = String::new();
        let read_result = tokio::select! {
            read_result = reader.read_line(&mut line) => read_result,
            () = stop.received() => {
                end(up).await?;
                return Err(anyhow!("the command was interrupted").into());
            }
        };
        read_result.context("cannot read the output of `zonemq up`")?;
        if line.is_empty() {
            let status = up.wait().await.context("cannot wait for `zonemq up`")?;
            return Err(anyhow!("the cluster did not start ({status})").into());
        }
        let output: UpOutput = serde_json::from_str(&line).context("the output of `zonemq up` is not valid")?;
        let (_, cluster) = DataFolder::existing(&output.data)?;
        let temporary = TemporaryCluster { up, _reader: reader, data: output.data };
        Ok((temporary, cluster))
    }

    pub(crate) fn data(&self) -> &Path {
        &self.data
    }

    /// Stops the cluster gracefully, and removes its folder.
    pub(crate) async fn end(self) -> anyhow::Result<()> {
        end(self.up).await?;
        // `up` removes the folder, unless it was killed.
        ignore_missing(fs::remove_dir_all(&self.data)).context("the temporary folder was not removed")
    }
}

async fn end(mut up: Child) -> anyhow::Result<()> {
    drop(up.stdin.take());
    let exited = tokio::time::timeout(STOP_TIMEOUT, up.wait()).await;
    exited.context("the cluster did not stop")?.context("cannot wait for the cluster")?;
    Ok(())
}

fn up(arguments: impl IntoIterator<Item = impl AsRef<OsStr>>) -> anyhow::Result<Child> {
    let program = std::env::current_exe().context("cannot find the zonemq program")?;
    let arguments: Vec<_> = arguments.into_iter().collect();
    let has_port = arguments.iter().any(|word| word.as_ref() == "--port");
    Command::new(program)
        .args(["up", "--temporary", "--json"])
        .args((!has_port).then_some("--port=0"))
        .args(arguments)
        // The user's public URL cannot name this cluster's random port, so SDKs would follow queue URLs to another
        // cluster.
        .env_remove("ZONEMQ_PUBLIC_URL")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        // Ctrl-C in the terminal must reach only this process, which stops the cluster gracefully.
        .process_group(0)
        .spawn()
        .context("the cluster cannot be started")
}
