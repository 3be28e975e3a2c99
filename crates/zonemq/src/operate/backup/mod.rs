//! `zonemq backup`, `restore` and `webhooks`. A backup is a file with a whole cluster, or the folder of one node.
//!
//! 1. `zonemq backup` posts to `/admin/backup` of one node, and checks the file while it arrives.
//! 2. That node has the leader of each group capture its state, until all are from one moment (`node/src/backup/cut.rs`). It
//!    then streams one group after the other, in the parts of a snapshot.
//! 3. A restore checks the file and the key, and writes the data of a node that is the only voter of every group, under a
//!    new cluster id (`raft/src/backup/restore.rs`). The others get their copies as in any membership change.
//!
//! The copy of a folder keeps its cluster id instead. It is marked (`node/src/folder_marks.rs`), so that it does not call
//! the addresses in its data.

mod download;
mod folder;
pub(super) mod new_cluster;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use ::http::{Method, StatusCode};
use anyhow::anyhow;
use clap::{Args, Subcommand};
use zonemq_node::RESUME_WEBHOOKS_PATH;

use crate::client::status::best_node;
use crate::client::view::View;
use crate::failure::Failure;
use crate::http::{forbidden, no_response};
use crate::options::ClusterArgs;
use crate::terminal::output::print_line;

/// The time limit of `webhooks resume`, which is long enough for an election.
const RESUME_TIMEOUT: Duration = Duration::from_secs(15);

#[derive(Args, Debug)]
#[command(
    after_help = "Exit codes: 0 if the backup is complete and intact, 1 if not, 2 if it was not begun",
    override_usage = "zonemq backup [OPTIONS] <FILE>\n       zonemq backup <NODE_FOLDER> <BACKUP>"
)]
pub(crate) struct BackupArgs {
    /// New file for the backup of the running cluster. With BACKUP, the data folder of a stopped node instead
    #[arg(value_name = "FILE")]
    first: PathBuf,
    /// Folder for the copy of the stopped node. It must be empty, or not exist
    #[arg(value_name = "BACKUP", conflicts_with_all = ["endpoint", "cluster_key", "ca", "data"])]
    folder: Option<PathBuf>,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Args, Debug)]
#[command(after_help = "Exit codes: 0 if the restored data is intact, 1 if not, 2 if the folder or the key is wrong")]
pub(crate) struct RestoreArgs {
    /// File or folder that `zonemq backup` has written. A file becomes node 1 of a new cluster, and a folder the same
    /// node as before
    #[arg(value_name = "BACKUP")]
    backup: PathBuf,
    /// Data folder of the node, for example `/var/lib/zonemq`. It must be empty, or not exist. Its owner becomes the
    /// owner of the files
    #[arg(value_name = "NODE_FOLDER")]
    node: PathBuf,
    /// File with the cluster key of the original, against which a backup file is checked
    #[arg(long, value_name = "FILE", env = "ZONEMQ_CLUSTER_KEY")]
    cluster_key: Option<PathBuf>,
}

#[derive(Args, Debug)]
pub(crate) struct WebhooksArgs {
    #[command(subcommand)]
    command: WebhooksCommand,
}

#[derive(Debug, Subcommand)]
enum WebhooksCommand {
    /// Let a restored cluster call the HTTP endpoints that were subscribed in its backup. This cannot be undone
    Resume(ClusterArgs),
}

pub(crate) async fn backup(args: BackupArgs) -> Result<ExitCode, Failure> {
    match &args.folder {
        Some(backup) => folder::backup(&args.first, backup).await,
        None => download::run(&args.first, &args.cluster).await.map(|()| ExitCode::SUCCESS),
    }
}

pub(crate) async fn restore(args: RestoreArgs) -> Result<ExitCode, Failure> {
    if !args.backup.is_file() {
        return folder::restore(&args.backup, &args.node).await;
    }
    new_cluster::run(&args.backup, &args.node, args.cluster_key.as_deref()).await?;
    Ok(ExitCode::SUCCESS)
}

pub(crate) async fn webhooks(args: WebhooksArgs) -> Result<(), Failure> {
    let WebhooksCommand::Resume(cluster) = args.command;
    let view = View::of(&cluster).await?;
    cluster.announce().await?;
    let url = best_node(&view).await?.url(RESUME_WEBHOOKS_PATH);
    let client = view.client.with_timeout(RESUME_TIMEOUT);
    let response = client.send(Method::POST, &url, String::new()).await;
    let response = response.map_err(|error| no_response(&url, error))?;
    match response.status {
        StatusCode::NO_CONTENT => {
            print_line!("The cluster calls all HTTP endpoints that are subscribed.");
        }
        StatusCode::FORBIDDEN => return Err(forbidden(&response.message())),
        status => {
            return Err(anyhow!("the node responds with {status}: {}", response.message()).into());
        }
    }
    Ok(())
}
