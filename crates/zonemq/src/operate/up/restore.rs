//! `zonemq up --restore`: a local cluster that begins with the contents of a backup file.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context;
use clap::Args;
use tokio::time::{Instant, sleep};
use zonemq_admin::diagnosis::GroupState;

use super::UpArgs;
use crate::client::status;
use crate::failure::Failure;
use crate::local::cluster::{Cluster, DataFolder};
use crate::operate::backup::new_cluster::CheckedFile;
use crate::options::Auth;
use crate::terminal::output::print_error;

/// Nodes that have their copy get their votes within some seconds.
const VOTERS_TIMEOUT: Duration = Duration::from_mins(1);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Args, Debug, Default)]
pub(crate) struct RestoreArgs {
    /// Begin with the contents of a file of `zonemq backup`, as a new cluster with any number of nodes
    #[arg(long, value_name = "FILE")]
    restore: Option<PathBuf>,
    /// File with the cluster key of the original, for --restore
    #[arg(long, value_name = "FILE", requires = "restore")]
    cluster_key: Option<PathBuf>,
}

/// Checks the backup, if there is one, before anything is deleted. Options that were not given become those of the
/// original, so that its clients work unchanged.
pub(super) async fn check(args: &mut UpArgs, folder: &DataFolder) -> Result<Option<CheckedFile>, Failure> {
    let Some(file) = &args.restore.restore else {
        return Ok(None);
    };
    if folder.load()?.is_some() && !args.fresh {
        return Err(Failure::Usage(format!(
            "{} has a cluster already: choose another folder with --data, or delete its data with --fresh",
            folder.path().display()
        )));
    }
    let backup = CheckedFile::read(file, args.restore.cluster_key.as_deref()).await?;
    let header = &backup.contents.summary().header;
    let service = &mut args.service;
    let mut taken = Vec::new();
    for (option, is_given, value, original) in [
        ("--region", &mut args.given.region, &mut service.region, &header.region),
        ("--account", &mut args.given.account, &mut service.account, &header.account),
    ] {
        if !std::mem::replace(is_given, true) && value != original {
            value.clone_from(original);
            taken.push(format!("{option} {original}"));
        }
    }
    if service.auth.is_none() && backup.contents.requires_signatures() {
        service.auth = Some(Auth::On);
        taken.push("--auth on".to_owned());
    }
    if !taken.is_empty() {
        print_error!("like the original, the cluster runs with {}: add that to later starts", taken.join(" "));
    }
    Ok(Some(backup))
}

/// Writes the data of the first node, and the key.
pub(super) async fn write(backup: CheckedFile, folder: &DataFolder, cluster: &Cluster) -> Result<(), Failure> {
    let first = cluster.nodes.first().context("the cluster has no nodes")?;
    let remarks = backup.remarks();
    let key = backup.key.clone();
    backup.restore(&folder.node_folder(first)).await?;
    if let Some(key) = key {
        folder.save_key(&key)?;
    }
    for remark in remarks {
        print_error!("{remark}");
    }
    Ok(())
}

/// Waits until each group has all its voters. A restored cluster begins with the first node as its only voter, and would
/// stop if that one failed.
pub(super) async fn until_all_vote(folder: &DataFolder, cluster: &Cluster) -> anyhow::Result<()> {
    let deadline = Instant::now() + VOTERS_TIMEOUT;
    while Instant::now() < deadline {
        let groups = status::collect(folder, cluster).await?.diagnosis.groups;
        if groups.iter().all(|group| group.state == GroupState::Available) {
            return Ok(());
        }
        sleep(POLL_INTERVAL).await;
    }
    print_error!("the cluster may not outlast the loss of a node yet: see `zonemq status`");
    Ok(())
}
